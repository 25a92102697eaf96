#include "kvstore/placement/version_raise.h"

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/cluster_version.h"

namespace troupe {

absl::Status EarlierReleaseError(const std::string& peer) {
  return absl::FailedPreconditionError(absl::StrCat(
      peer.empty() ? "another node" : "node " + peer, " runs an earlier release, and the cluster is below version ",
      kOldestServingVersion,
      "\n  stop all nodes, copy their data directories, and start them all with this release; to avoid that downtime, "
      "first upgrade all nodes to release ",
      kPreviousRelease, " and run `troupe upgrade finalize`"));
}

absl::Status VersionRaise::OnEarlierRelease(const std::string& peer) {
  MutexLock lock(mutex_);
  last_earlier_peer_ = peer;
  if (step_ == Step::kDone) return absl::OkStatus();
  step_ = Step::kRefused;
  return EarlierReleaseError(peer);
}

std::string VersionRaise::last_earlier_peer() const {
  MutexLock lock(mutex_);
  return last_earlier_peer_;
}

void VersionRaise::OnMap() {
  MutexLock lock(mutex_);
  if (step_ != Step::kRefused) step_ = Step::kDone;
}

bool VersionRaise::done() const {
  MutexLock lock(mutex_);
  return step_ == Step::kDone;
}

bool VersionRaise::MayRun(ShardId shard) const {
  MutexLock lock(mutex_);
  return step_ == Step::kDone || (step_ == Step::kRaisingMap && shard == kMapShard);
}

bool VersionRaise::Advance(Step from, Step to) {
  MutexLock lock(mutex_);
  if (step_ != from) return false;
  step_ = to;
  return true;
}

}  // namespace troupe
