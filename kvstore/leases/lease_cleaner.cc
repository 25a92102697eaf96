#include "kvstore/leases/lease_cleaner.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "kvstore/keyspace/limits.h"
#include "kvstore/service/replan.h"

namespace troupe::leases {
namespace {

// Waiting longer for the first answer of a shard that seems to have no quorum would hold up the cleanup of other
// leases.
constexpr Duration kTimeoutWithoutQuorum = absl::Milliseconds(500);

WriteKeys ReleaseSteps(uint64_t lease, std::vector<KeyRecord> keys) {
  WriteKeys request;
  for (KeyRecord& entry : keys) {
    request.writes.push_back(
        {.key = std::move(entry.key), .lease = lease, .step = {.action = TxnStep::Action::kReleaseLease}});
  }
  return request;
}

}  // namespace

Task<absl::Status> LeaseCleaner::CleanUp(uint64_t lease, Instant deadline) const {
  absl::StatusOr<std::vector<ShardId>> shards = co_await table_.RecordedShards(lease, deadline);
  if (!shards.ok()) co_return shards.status();
  co_return co_await ReleaseAll(lease, *std::move(shards), Until::kRecordDeleted, deadline);
}

Task<absl::Status> LeaseCleaner::DeleteKeys(uint64_t lease, std::vector<ShardId> shards, Instant deadline) const {
  return ReleaseAll(lease, std::move(shards), Until::kKeysDeleted, deadline);
}

Task<absl::Status> LeaseCleaner::ReleaseAll(uint64_t lease, std::vector<ShardId> shards, Until until,
                                            Instant deadline) const {
  return ReplanTask<absl::Status>(table_.router(),
                                  [this, lease, shards = std::move(shards), until, deadline](ShardMap map) {
                                    return ReleaseIn(map, lease, shards, until, deadline);
                                  });
}

Task<absl::Status> LeaseCleaner::ReleaseIn(ShardMap map, uint64_t lease, std::vector<ShardId> recorded, Until until,
                                           Instant deadline) const {
  std::vector<Future<void>> releases;
  for (const ShardId shard : LiveShardsOfRecords(recorded, map)) {
    const bool has_own_record = std::erase(recorded, shard) > 0;
    releases.push_back(runner_.Start(
        has_own_record ? ReleaseAndForget(lease, shard, until, deadline) : ReleaseIfParticipant(lease, shard, deadline),
        deadline));
  }
  absl::Status status;
  for (Future<void>& release : releases) {
    const absl::Status released = co_await std::move(release);
    status.Update(released);
  }
  for (const ShardId ancestor : recorded) {
    if (status.ok()) status = co_await Forget(lease, ancestor, until, deadline);
  }
  co_return status;
}

Task<absl::Status> LeaseCleaner::ReleaseAndForget(uint64_t lease, ShardId shard, Until until, Instant deadline) const {
  const absl::Status released = co_await Release(lease, shard, deadline);
  if (!released.ok()) co_return released;
  co_return co_await Forget(lease, shard, until, deadline);
}

Task<absl::Status> LeaseCleaner::Forget(uint64_t lease, ShardId shard, Until until, Instant deadline) const {
  WriteKeys forget = OneWrite(LeaseRowWrite(ShardRecordKey(lease, shard), std::nullopt));
  Future<std::vector<WriteOutcome>> forgetting = table_.router().Write(std::move(forget), deadline - table_.Now());
  if (until == Until::kKeysDeleted) co_return absl::OkStatus();
  const absl::StatusOr<std::vector<WriteOutcome>> forgotten = co_await std::move(forgetting);
  co_return forgotten.status();
}

Instant LeaseCleaner::FirstAnswerBy(ShardId shard, Instant deadline) const {
  const bool has_quorum = table_.router().routes().MissingForQuorum(shard).empty();
  return has_quorum ? deadline : std::min(deadline, table_.Now() + kTimeoutWithoutQuorum);
}

// This scans, because a read would follow the row's tag into one child if the shard has split again, and find nothing.
Task<absl::Status> LeaseCleaner::ReleaseIfParticipant(uint64_t lease, ShardId shard, Instant deadline) const {
  const ScanShard scan = LeaseRowScan(table_.ParticipantIn(shard, lease));
  const absl::StatusOr<ScanResult> row =
      co_await ScanWithRetry(table_.router(), shard, scan, FirstAnswerBy(shard, deadline));
  if (!row.ok() || row->entries.empty()) co_return row.status();
  co_return co_await Release(lease, shard, deadline);
}

Task<absl::Status> LeaseCleaner::Release(uint64_t lease, ShardId shard, Instant deadline) const {
  Router& router = table_.router();
  const Instant close_by = FirstAnswerBy(shard, deadline);
  // One step is for the row, and a scan may exceed its bytes by one key.
  const ScanShard scan{
      .request = {.max_entries = kMaxTxnRangeKeys - 1, .max_bytes = kMaxTxnRangeKeyBytes - kMaxKeyBytes},
      .lease = lease};
  const std::string participant = table_.ParticipantIn(shard, lease);
  WriteKeys close = OneWrite(LeaseRowWrite(participant, kClosedParticipant, Condition::IfPresent()));
  absl::StatusOr<LeaseTable::WrittenAndScanned> step =
      co_await table_.WriteAndScan(shard, std::move(close), scan, close_by);
  // Without a participant row there are no keys.
  if (!step.ok() || !step->outcome.condition_held) co_return step.status();

  while (step->page.ok() && step->page->more) {
    WriteKeys some = ReleaseSteps(lease, std::move(step->page->entries));
    if (some.writes.empty()) co_return absl::InternalError("a shard has more keys of a lease, but lists none");
    step = co_await table_.WriteAndScan(shard, std::move(some), scan, deadline);
    if (!step.ok()) co_return step.status();
  }
  if (!step->page.ok()) co_return step->page.status();
  WriteKeys last = ReleaseSteps(lease, std::move(step->page->entries));
  last.writes.push_back(LeaseRowWrite(participant, std::nullopt));
  const absl::StatusOr<std::vector<WriteOutcome>> released =
      co_await router.WriteToShard(shard, std::move(last), deadline - table_.Now());
  co_return released.status();
}

}  // namespace troupe::leases
