#include "kvstore/leases/lease_cleaner.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "kvstore/keyspace/limits.h"
#include "kvstore/leases/shard_scan.h"

namespace troupe::leases {
namespace {

constexpr size_t kMaxReleases = 4096;
// Waiting longer for a shard that seems to have no quorum would hold up the cleanup of other leases.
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

LeaseCleaner::LeaseCleaner(ActorSystem& system, const LeaseTable& table)
    : table_(table), runner_(system, kMaxReleases) {}

Task<absl::Status> LeaseCleaner::CleanUp(uint64_t lease, Instant deadline) const {
  const absl::StatusOr<std::vector<ShardId>> shards = co_await table_.RecordedShards(lease, deadline);
  if (!shards.ok()) co_return shards.status();
  std::vector<Future<WriteOutcome>> releases;
  for (const ShardId shard : *shards) {
    releases.push_back(runner_.Start(ReleaseAndForget(lease, shard, deadline), deadline));
  }
  absl::Status status;
  for (Future<WriteOutcome>& release : releases) {
    const absl::StatusOr<WriteOutcome> released = co_await std::move(release);
    status.Update(released.status());
  }
  co_return status;
}

Task<WriteOutcome> LeaseCleaner::ReleaseAndForget(uint64_t lease, ShardId shard, Instant deadline) const {
  const absl::Status released = co_await Release(lease, shard, deadline);
  if (!released.ok()) co_return released;
  WriteKey forget = LeaseRowWrite(ShardRecordKey(lease, shard), std::nullopt);
  co_return co_await table_.Write(std::move(forget), deadline);
}

Task<absl::Status> LeaseCleaner::Release(uint64_t lease, ShardId shard, Instant deadline) const {
  Router& router = table_.router();
  if (!router.routes().MissingForQuorum(shard).empty()) {
    deadline = std::min(deadline, table_.Now() + kTimeoutWithoutQuorum);
  }
  const std::string participant = table_.ParticipantIn(shard, lease);
  WriteKey close = LeaseRowWrite(participant, kClosedParticipant, Condition::IfPresent());
  const absl::StatusOr<WriteOutcome> closed = co_await table_.Write(std::move(close), deadline);
  // Without a participant row there are no keys.
  if (!closed.ok() || !closed->condition_held) co_return closed.status();

  // One step is for the row, and a scan may exceed its bytes by one key.
  const ScanShard scan{
      .request = {.max_entries = kMaxTxnRangeKeys - 1, .max_bytes = kMaxTxnRangeKeyBytes - kMaxKeyBytes},
      .lease = lease};
  while (true) {
    absl::StatusOr<ScanResult> keys = co_await ScanWithRetry(router, shard, scan, deadline);
    if (!keys.ok()) co_return keys.status();
    WriteKeys request = ReleaseSteps(lease, std::move(keys->entries));
    if (!keys->more) request.writes.push_back(LeaseRowWrite(participant, std::nullopt));
    const absl::StatusOr<std::vector<WriteOutcome>> released =
        co_await router.Write(std::move(request), deadline - table_.Now());
    if (!released.ok() || !keys->more) co_return released.status();
  }
}

}  // namespace troupe::leases
