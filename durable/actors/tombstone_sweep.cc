#include "durable/actors/tombstone_sweep.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "actor/message/await.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/reserved_types.h"
#include "durable/actors/rows/tombstones.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/leases/shard_scan.h"
#include "kvstore/service/router.h"

namespace troupe::durable {
namespace {

// Each may take two deletes of a write.
constexpr size_t kSweptHeadsPerPage = 400;
constexpr size_t kMaxTombstoneBytes = kMaxInlineReceiptBytes + 1024;
// A stale read leaves a quiescent shard as it is.
constexpr uint64_t kTombstoneScanAgeMs = 60'000;

struct ExpiredTombstone {
  std::string actor;
  uint64_t number = 0;
  uint64_t version = 0;
  uint64_t last_event = 0;
};

// By the key of their table.
std::map<std::string, std::vector<ExpiredTombstone>> ExpiredTombstonesIn(const ScanResult& page, const ActorTime& now) {
  std::map<std::string, std::vector<ExpiredTombstone>> found;
  pb::ActorHead head;
  for (const KeyRecord& row : page.entries) {
    const std::optional<std::string> actor = ActorOfKey(row.key);
    if (!actor.has_value() || row.left_out_bytes != 0 || !head.ParseFromString(row.record.value)) continue;
    const std::optional<uint64_t> number = NumberOfTombstone(*actor, head);
    if (!number.has_value() || !now.IsOlder(head.written(), kReceiptRetention)) continue;
    found[TombstoneTable::KeyFor(*actor)].push_back({*actor, *number, row.record.version, head.journal().last()});
  }
  return found;
}

void AddTombstoneDeletes(const ExpiredTombstone& tombstone, WriteKeys& write) {
  const ActorKeys keys(tombstone.actor);
  write.writes.push_back(
      {.key = keys.Head(), .condition = Condition::IfVersion(tombstone.version), .kind = SystemKind::kActor});
  if (tombstone.last_event == 0) return;
  write.writes.push_back({.key = keys.Event(tombstone.last_event), .kind = SystemKind::kActor});
}

Task<absl::Status> MoveIntoTable(Router& router, ShardId shard, const std::string& key,
                                 const std::vector<ExpiredTombstone>& tombstones) {
  const ReadKey read{.key = key, .kind = SystemKind::kActor};
  const absl::StatusOr<KeyReading> stored = co_await router.Read(read, kDefaultTimeout);
  if (!stored.ok()) co_return stored.status();
  const std::optional<Record>& row = stored->record;
  std::optional<TombstoneTable> table = row.has_value() ? TombstoneTable::Decode(row->value) : TombstoneTable();
  // A damaged table must not stop the sweep of the others.
  if (!table.has_value()) co_return absl::OkStatus();
  WriteKeys write{.all_or_none = true, .adds_data = false};
  for (const ExpiredTombstone& tombstone : tombstones) {
    // The purge of a damaged pool can miss rows. Only its head keeps a successor from taking them for its own.
    ScanShard scan = ScanOfActorRows(ActorKeys(tombstone.actor).DataPrefix(), std::nullopt, 1);
    scan.freshness.min_revision = stored->revision;
    const absl::StatusOr<ScanResult> data =
        co_await ScanWithRetry(router, shard, scan, router.executor().Now() + kDefaultTimeout);
    if (!data.ok()) co_return data.status();
    if (!data->entries.empty()) continue;
    table->Add(tombstone.actor, tombstone.number);
    AddTombstoneDeletes(tombstone, write);
  }
  if (write.writes.empty()) co_return absl::OkStatus();
  write.writes.push_back({.key = key,
                          .value = table->Encode(),
                          .condition = row.has_value() ? Condition::IfVersion(row->version) : Condition::IfAbsent(),
                          .kind = SystemKind::kActor});
  const auto written = co_await router.WriteLocally(shard, std::move(write), kDefaultTimeout);
  co_return written.status();
}

Task<absl::Status> SweepTombstonesOf(Router& router, ShardId shard, const char* type) {
  ScanShard scan = ScanOfActorRows(HeadPrefix(type), std::nullopt, kSweptHeadsPerPage);
  scan.request.max_value_bytes = kMaxTombstoneBytes;
  scan.freshness.max_age_ms = kTombstoneScanAgeMs;
  while (true) {
    const absl::StatusOr<ScanResult> page =
        co_await ScanWithRetry(router, shard, scan, router.executor().Now() + kDefaultTimeout);
    if (!page.ok()) co_return page.status();
    const auto by_table = ExpiredTombstonesIn(*page, {absl::ToUnixMillis(router.executor().WallTime()), page->clock});
    for (const auto& group : by_table) {
      const absl::Status moved = co_await MoveIntoTable(router, shard, group.first, group.second);
      if (!moved.ok()) co_return moved;
    }
    if (!page->more || page->entries.empty()) co_return absl::OkStatus();
    scan.request.after = page->entries.back().key;
  }
}

}  // namespace

Task<absl::Status> SweepTombstones(Router& router, ShardId shard) {
  const absl::Status topics = co_await SweepTombstonesOf(router, shard, kTopicActorType);
  if (!topics.ok()) co_return topics;
  co_return co_await SweepTombstonesOf(router, shard, kStatePoolActorType);
}

}  // namespace troupe::durable
