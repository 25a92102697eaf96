#include "kvstore/etcd/snapshot_progress.h"

#include <glog/logging.h>

#include "absl/strings/str_cat.h"
#include "support/text.h"

namespace troupe::etcd {

std::string SnapshotProgress::Text() const {
  const std::string subject = "an etcd snapshot of keyspace " + keyspace;
  if (phase == Phase::kWaiting) return subject + " waits for its turn";
  if (phase == Phase::kMeasuring) return absl::StrCat(subject, " has measured ", SizeText(total_bytes));
  return absl::StrCat(subject, " has sent ", 100 * sent_bytes / total_bytes, "% of ", SizeText(total_bytes));
}

uint64_t RunningSnapshots::Begin(const std::string& keyspace, Instant now) {
  const MutexLock lock(mutex_);
  entries_[++last_id_] = {{.keyspace = keyspace}, now};
  return last_id_;
}

void RunningSnapshots::Update(uint64_t id, const SnapshotProgress& progress, Instant now) {
  constexpr Duration kLogPeriod = absl::Seconds(5);
  const MutexLock lock(mutex_);
  Entry& entry = entries_.at(id);
  entry.progress = progress;
  if (now - entry.logged < kLogPeriod) return;
  entry.logged = now;
  LOG(INFO) << progress.Text();
}

void RunningSnapshots::End(uint64_t id) {
  const MutexLock lock(mutex_);
  const SnapshotProgress last = entries_.extract(id).mapped().progress;
  LOG_IF(INFO, last.phase != SnapshotProgress::Phase::kWaiting) << last.Text() << ", and has ended";
}

std::vector<SnapshotProgress> RunningSnapshots::List() const {
  const MutexLock lock(mutex_);
  std::vector<SnapshotProgress> list;
  list.reserve(entries_.size());
  for (const auto& [id, entry] : entries_) list.push_back(entry.progress);
  return list;
}

}  // namespace troupe::etcd
