#include "durable/actors/owner/expiry_sweeper.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "durable/actors/actor_reader.h"
#include "durable/actors/tombstone_sweep.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/leases/shard_scan.h"
#include "kvstore/service/router.h"

namespace troupe::durable {

Task<> ExpirySweeper::Handle(SweepShards, Context& context) {
  // The next pass makes up for one that fails.
  for (const ShardId shard : owners_.Shards()) (co_await Sweep(shard, context)).IgnoreError();
  for (const ShardId shard : owners_.Shards()) (co_await SweepTombstones(router_, shard)).IgnoreError();
  context.After(kInterval, SweepShards{});
}

Task<absl::Status> ExpirySweeper::Sweep(ShardId shard, Context& context) {
  // A stale read leaves a quiescent shard as it is, and each delete compares the row's version.
  ScanShard scan{.request = {.prefix = kExpiringPrefix,
                             .max_entries = kMaxPageEntries,
                             .max_bytes = kMaxPageBytes,
                             .kind = SystemKind::kActor},
                 .freshness = {.max_age_ms = 60'000}};
  while (owners_.Find(shard)) {
    const absl::StatusOr<ScanResult> page =
        co_await ScanWithRetry(router_, shard, scan, context.Now() + kDefaultTimeout);
    if (!page.ok()) co_return page.status();
    const ActorTime now{absl::ToUnixMillis(router_.executor().WallTime()), page->clock};
    WriteKeys deletes;
    for (const KeyRecord& row : page->entries) {
      const absl::StatusOr<bool> expired = co_await HasExpired(row, now);
      if (!expired.value_or(false)) continue;
      deletes.writes.push_back(
          {.key = row.key, .condition = Condition::IfVersion(row.record.version), .kind = row.kind});
    }
    const bool many = deletes.writes.size() * 10 >= page->entries.size();
    if (!deletes.writes.empty()) {
      const auto deleted = co_await router_.WriteLocally(shard, std::move(deletes), kDefaultTimeout);
      if (!deleted.ok()) co_return deleted.status();
    }
    if (!page->more || page->entries.empty()) break;
    scan.request.after = page->entries.back().key;
    co_await context.Sleep(absl::Milliseconds(many ? 10 : 250));
  }
  co_return absl::OkStatus();
}

Task<bool> ExpirySweeper::HasExpired(const KeyRecord& row, ActorTime now) {
  pb::ExpiringRow parsed;
  if (!parsed.ParseFromString(row.record.value) || !now.IsOlder(parsed.written(), RetentionOfKey(row.key)))
    co_return false;
  const std::optional<std::string> sender = SenderOfMarkKey(row.key);
  if (!sender.has_value()) co_return true;
  // Age is not enough for a mark: after a long outage or a restore, its sender may still repeat a delivery.
  const absl::StatusOr<std::vector<pb::QueuedMessage>> oldest =
      co_await ReadQueue(router_, ActorKeys(*sender).OutboxPrefix(), 0, 1, router_.executor().Now() + kDefaultTimeout);
  if (!oldest.ok()) co_return oldest.status();
  co_return oldest->empty() || oldest->front().sequence() > parsed.mark();
}

}  // namespace troupe::durable
