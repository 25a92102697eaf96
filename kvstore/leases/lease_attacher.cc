#include "kvstore/leases/lease_attacher.h"

#include <limits>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/lease_id.h"
#include "kvstore/keyspace/split_error.h"

namespace troupe::leases {
namespace {

// No row has this version.
constexpr uint64_t kImpossibleVersion = std::numeric_limits<uint64_t>::max();

// Whatever became of the lease's own rows, the caller's write has not been sent.
absl::Status NotAttached(uint64_t lease, ShardId shard, const absl::Status& why) {
  if (IsSplit(why)) return SplitError(shard);
  if (!absl::IsUnknown(why) && !absl::IsDeadlineExceeded(why)) return why;
  return absl::UnavailableError(
      absl::StrCat("lease ", FormatLeaseId(lease), " could not be checked in time; nothing was done; try again"));
}

}  // namespace

Future<WriteKey> LeaseAttacher::GuardFor(uint64_t lease, ShardId shard, Duration timeout) {
  const Participant participant(lease, shard);
  if (const std::optional<uint64_t> version = versions_.Find(participant)) {
    return ResolvedFuture<WriteKey>(Guard(lease, shard, *version));
  }
  const Instant deadline = table_.Now() + timeout;
  auto [guard, reply] = MakeFuture<WriteKey>();
  {
    // Concurrent callers share a Join that ends in the second half of their own time.
    MutexLock lock(mutex_);
    auto join = joins_.lower_bound({participant, deadline + -absl::AbsDuration(timeout / 2)});
    const bool shares = join != joins_.end() && join->first <= std::pair(participant, deadline);
    (shares ? join->second : joins_[{participant, deadline}]).push_back(std::move(reply));
    if (shares) return std::move(guard);
  }
  runner_.Start(Join(lease, shard, deadline), deadline)
      .Then([this, participant, deadline](const absl::StatusOr<uint64_t>& version) {
        FinishJoin(participant, deadline, version);
      });
  return std::move(guard);
}

void LeaseAttacher::FinishJoin(Participant participant, Instant deadline, const absl::StatusOr<uint64_t>& version) {
  const auto [lease, shard] = participant;
  if (version.ok()) versions_.Put(participant, *version);
  absl::StatusOr<WriteKey> guard = Guard(lease, shard, version.value_or(kImpossibleVersion));
  if (!version.ok() && !absl::IsNotFound(version.status())) guard = NotAttached(lease, shard, version.status());
  ReleasableMutexLock lock(mutex_);
  const Joins::node_type join = joins_.extract({participant, deadline});
  lock.Unlock();
  for (Reply<WriteKey>& reply : join.mapped()) reply(guard);
}

Task<uint64_t> LeaseAttacher::Join(uint64_t lease, ShardId shard, Instant deadline) const {
  // This spares the writes for a lease that never existed, and rejects one from before a recovery.
  if (!table_.seen().Find(lease).has_value()) {
    const absl::StatusOr<LeaseTable::LiveLease> live = co_await table_.Find(lease, "", deadline);
    if (!live.ok()) co_return live.status();
  }

  const std::string cluster_id = table_.cluster_id();
  WriteKey create = LeaseRowWrite(table_.ParticipantIn(shard, lease), cluster_id, Condition::IfAbsent());
  const absl::StatusOr<WriteOutcome> row = co_await table_.Write(shard, std::move(create), deadline);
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

}  // namespace troupe::leases
