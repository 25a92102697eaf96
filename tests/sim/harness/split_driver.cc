#include "tests/sim/harness/split_driver.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe::sim {
namespace {

constexpr Duration kCheckInterval = absl::Milliseconds(20);
constexpr Duration kOrderInterval = absl::Milliseconds(500);

}  // namespace

void SplitDriver::Request(int shards) {
  if (shards <= wanted_) return;
  wanted_ = shards;
  Order();
  if (!std::exchange(polling_, true)) Poll();
}

ShardMap SplitDriver::Newest() {
  for (const std::string& node : ReadyNodes()) {
    const ShardMap known = machines_.node(node)->kv().router().map();
    if (known.size() > newest_.size()) newest_ = known;
  }
  return newest_;
}

std::string SplitDriver::Unfinished() {
  if (wanted_ == machines_.shards) return "";
  const ShardMap map = Newest();
  if (map.size() < wanted_) return absl::StrCat("split: shard ", map.next_to_split(), " is not sealed");
  for (const auto& [node, disk] : machines_.disks_by_node()) {
    if (!machines_.up(node)) continue;
    const int published = machines_.node(node)->kv().router().routes().shared_map()->shards();
    if (published < wanted_) return absl::StrCat("split: the map on ", node, " has only ", published, " shards");
    for (const auto& [shard, replica] : machines_.open_disk(node).logs.Copies()) {
      if (map.IsRetired(shard)) return absl::StrCat("leftover: shard ", shard, " on ", node);
    }
    if (disk == nullptr) continue;
    if (const std::string left = FindLeftover(map, *disk); !left.empty()) return absl::StrCat(left, " on ", node);
  }
  return "";
}

void SplitDriver::Poll() {
  Simulator& simulator = machines_.simulator();
  std::vector<const MemoryDisk*> disks = machines_.disks();
  std::erase(disks, nullptr);
  checker_.Look(disks);
  if (simulator.Now() >= next_order_) {
    Order();
    // A node that is down may still divide its replica when it returns.
    const auto is_down = [this](const auto& each) { return !machines_.up(each.first) && !machines_.left(each.first); };
    polling_ = std::ranges::any_of(machines_.disks_by_node(), is_down) || !Unfinished().empty();
  }
  if (polling_) simulator.At(simulator.Now() + kCheckInterval, /*node=*/0, Simulator::Kind::kEvent, [this] { Poll(); });
}

void SplitDriver::Order() {
  next_order_ = machines_.simulator().Now() + kOrderInterval;
  const std::vector<std::string> ready = ReadyNodes();
  if (ready.empty()) return;
  TroupeNode& node = *machines_.node(ready[random_.Below(ready.size())]);
  if (node.kv().router().routes().shared_map()->ShardsWanted() >= wanted_) return;
  cluster::v1::ConfigurePlacementRequest request;
  request.set_shards(static_cast<uint32_t>(wanted_));
  node.placement_service().ConfigurePlacement(request, absl::Seconds(5), [](const auto&) {});
}

std::vector<std::string> SplitDriver::ReadyNodes() {
  std::vector<std::string> ready;
  for (const auto& [node, disk] : machines_.disks_by_node()) {
    if (machines_.ready(node)) ready.push_back(node);
  }
  return ready;
}

}  // namespace troupe::sim
