#include "kvstore/store/node_scan.h"

#include <algorithm>
#include <cstddef>
#include <memory>

#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/reads/skipping_scan.h"
#include "kvstore/store/fan_in.h"

namespace troupe {

Future<ConfirmedShards> ConfirmReads(const std::vector<std::pair<ShardId, Address<Replica>>>& replicas,
                                     const ScanRequest& request) {
  auto [all, reply] = MakeFuture<ConfirmedShards>();
  const auto confirmed = std::make_shared<FanIn<ConfirmedShards>>(
      ConfirmedShards(), [reply = std::move(reply)](ConfirmedShards shards) mutable { reply(std::move(shards)); });
  for (const auto& [shard, replica] : replicas) {
    replica.Ask(ConfirmRead{BoundsOf(request), request.kind}, kConfirmTimeout)
        .Then([confirmed, shard = shard](const absl::StatusOr<ConfirmedState>& state) {
          if (state.ok()) confirmed->Update([&](ConfirmedShards& shards) { shards.emplace_back(shard, *state); });
        });
  }
  return std::move(all);
}

ShardScans ScanConfirmed(StateStore& states, const ShardMap& map, ConfirmedShards shards, const ScanRequest& request,
                         const SkipHint& skip, absl::FunctionRef<bool()> has_time) {
  if (!has_time()) return {};
  // The iterators then move forward only.
  std::ranges::sort(shards, {}, [](const auto& each) { return each.second.state; });
  std::vector<StateId> ids;
  ids.reserve(shards.size());
  for (const auto& [shard, confirmed] : shards) ids.push_back(confirmed.state);
  const absl::StatusOr<std::vector<std::unique_ptr<StateView>>> views = states.OpenViews(ids);
  ShardScans scans;
  size_t bytes = 0;
  for (size_t i = 0; views.ok() && i < shards.size() && bytes < kMaxPageBytes && has_time(); ++i) {
    const auto& [shard, confirmed] = shards[i];
    StateView& view = *(*views)[i];
    // A leader has applied something, so its state was dropped meanwhile, and would read as empty.
    if (view.applied().point.index == raft::LogIndex()) continue;
    absl::StatusOr<ScanResult> scan = ScanSkipping(view, map.RangeOf(shard), request, skip);
    if (!scan.ok()) continue;
    // TTLs run down even while nothing is applied.
    scan->clock = std::max(scan->clock, confirmed.clock);
    for (const KeyRecord& entry : scan->entries) bytes += sizeof(entry) + entry.key.size() + entry.record.value.size();
    scans.emplace_back(shard, *std::move(scan));
  }
  return scans;
}

}  // namespace troupe
