#include "kvstore/store/node_scan.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <memory>
#include <set>

#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/reads/skipping_scan.h"
#include "kvstore/store/fan_in.h"

namespace troupe {
namespace {

struct TentativeScans {
  ShardScans TakeConfirmed() {
    std::erase_if(scans, [this](const auto& scan) { return !confirmed.contains(scan.first); });
    return std::move(scans);
  }

  ShardScans scans;
  std::set<ShardId> confirmed;
};

}  // namespace

Future<ShardScans> ScanReplicas(Executor& executor, StateStore& states, const ShardMap& map,
                                const std::vector<std::pair<ShardId, Address<Replica>>>& replicas, ScanShards scan) {
  const ConfirmRead read{BoundsOf(scan.request), scan.request.kind};
  auto [answer, reply] = MakeFuture<ShardScans>();
  const auto result = std::make_shared<FanIn<TentativeScans>>(
      TentativeScans(), [reply = std::move(reply)](TentativeScans all) mutable { reply(all.TakeConfirmed()); });
  auto run = [&executor, &states, map, result = result, scan = std::move(scan),
              end = executor.Now() + kLastScanBegins](const ConfirmedShards& shards) {
    ShardScans scans =
        ScanConfirmed(states, map, shards, scan.request, scan.skip, [&] { return executor.Now() < end; });
    result->Update([&](TentativeScans& all) { all.scans = std::move(scans); });
  };
  const auto readable = std::make_shared<FanIn<ConfirmedShards>>(
      ConfirmedShards(), [&executor, run = std::move(run)](ConfirmedShards shards) mutable {
        // If the queue is full, the answer leaves out all shards.
        (void)executor.RunInBackground(std::bind_front(std::move(run), std::move(shards)));
      });
  for (const auto& [shard, replica] : replicas) {
    replica.Ask(BeginTentativeRead{read}, kConfirmTimeout)
        .Then([readable, result, shard = shard](absl::StatusOr<TentativeRead> begun) {
          if (!begun.ok()) return;
          readable->Update([&](ConfirmedShards& shards) { shards.emplace_back(shard, std::move(begun->state)); });
          std::move(begun->confirmed).Then([result, shard](const absl::StatusOr<raft::LogIndex>& confirmed) {
            if (confirmed.ok()) result->Update([shard](TentativeScans& all) { all.confirmed.insert(shard); });
          });
        });
  }
  return std::move(answer);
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
    // The replica has applied something, so its state was dropped meanwhile, and would read as empty.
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
