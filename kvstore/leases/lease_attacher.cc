#include "kvstore/leases/lease_attacher.h"

#include <limits>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/lease_id.h"

namespace troupe::leases {
namespace {

constexpr size_t kGuardsPerGeneration = 16384;
// No row has this version.
constexpr uint64_t kImpossibleVersion = std::numeric_limits<uint64_t>::max();

// Whatever became of the lease's own rows, the caller's write has not been sent.
absl::Status NotAttached(uint64_t lease, const absl::Status& why) {
  if (!absl::IsUnknown(why) && !absl::IsDeadlineExceeded(why)) return why;
  return absl::UnavailableError(
      absl::StrCat("lease ", FormatLeaseId(lease), " could not be checked in time; nothing was done; try again"));
}

}  // namespace

Future<WriteKey> LeaseAttacher::GuardFor(uint64_t lease, ShardId shard, Duration timeout) {
  if (const std::optional<uint64_t> version = Cached({lease, shard})) {
    return ResolvedFuture<WriteKey>(Guard(lease, shard, *version));
  }
  const Instant deadline = table_.Now() + timeout;
  return runner_.Start(JoinAndGuard(lease, shard, deadline), deadline);
}

Task<WriteKey> LeaseAttacher::JoinAndGuard(uint64_t lease, ShardId shard, Instant deadline) {
  const absl::StatusOr<uint64_t> version = co_await Join(lease, shard, deadline);
  if (absl::IsNotFound(version.status())) co_return Guard(lease, shard, kImpossibleVersion);
  if (!version.ok()) co_return NotAttached(lease, version.status());
  MutexLock lock(mutex_);
  Remember({lease, shard}, *version);
  co_return Guard(lease, shard, *version);
}

Task<uint64_t> LeaseAttacher::Join(uint64_t lease, ShardId shard, Instant deadline) const {
  // This spares the writes for a lease that never existed.
  const absl::StatusOr<LeaseTable::LiveLease> live = co_await table_.Find(lease, "", deadline);
  if (!live.ok()) co_return live.status();

  const std::string& cluster_id = live->lease.terms.cluster_id;
  WriteKey create = LeaseRowWrite(table_.ParticipantIn(shard, lease), cluster_id, Condition::IfAbsent());
  const absl::StatusOr<WriteOutcome> row = co_await table_.Write(std::move(create), deadline);
  if (!row.ok()) co_return row.status();
  if (row->before.has_value() && row->before->value != cluster_id) co_return LeaseEnded(lease);

  const absl::Status recorded = co_await table_.RecordShard(lease, shard, deadline);
  if (recorded.ok()) co_return row->before.has_value() ? row->before->version : row->version;
  // If this fails, the shard's leader removes the row later.
  if (absl::IsNotFound(recorded)) (co_await cleaner_.Release(lease, shard, deadline)).IgnoreError();
  co_return recorded;
}

WriteKey LeaseAttacher::Guard(uint64_t lease, ShardId shard, uint64_t version) const {
  WriteKey guard = LeaseRowWrite(table_.ParticipantIn(shard, lease), std::nullopt, Condition::IfVersion(version));
  guard.step.role = TxnStep::Role::kGuard;
  return guard;
}

std::optional<uint64_t> LeaseAttacher::Cached(Participant participant) {
  MutexLock lock(mutex_);
  if (const auto found = recent_.find(participant); found != recent_.end()) return found->second;
  const Versions::node_type old = older_.extract(participant);
  if (old.empty()) return std::nullopt;
  Remember(participant, old.mapped());
  return old.mapped();
}

void LeaseAttacher::Remember(Participant participant, uint64_t version) {
  if (recent_.size() == kGuardsPerGeneration) older_ = std::exchange(recent_, {});
  recent_[participant] = version;
}

}  // namespace troupe::leases
