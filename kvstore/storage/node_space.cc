#include "kvstore/storage/node_space.h"

#include <algorithm>

namespace troupe {
namespace {

// RocksDB keeps one compaction below this, however large the store is.
constexpr uint64_t kMaxCompactionHeadroom = uint64_t{2} << 30;

StateSize MedianOf(std::vector<StateSize> sizes) {
  if (sizes.empty()) return {};
  std::ranges::sort(sizes, {}, &StateSize::bytes);
  return sizes[sizes.size() / 2];
}

const SpaceClaim* FindClaim(const std::vector<SpaceClaim>& claims, SpaceUse use, ShardId shard) {
  const auto found =
      std::ranges::find_if(claims, [&](const SpaceClaim& claim) { return claim.use == use && claim.shard == shard; });
  return found == claims.end() ? nullptr : &*found;
}

}  // namespace

uint64_t PeakBytes(uint64_t state_bytes) { return state_bytes + std::min(state_bytes / 4, kMaxCompactionHeadroom); }

uint64_t SplitPeakBytes(const StateSize& parent) { return PeakBytes(parent.bytes + parent.history_bytes); }

uint64_t NodeSpace::MissingFor(uint64_t bytes) const {
  if (!spare_bytes.has_value()) return 0;
  return static_cast<uint64_t>(std::max<int64_t>(static_cast<int64_t>(bytes + reserved_bytes) - *spare_bytes, 0));
}

StateSize NodeSpace::SizeOf(ShardId shard) const {
  const auto found = replicas.find(shard);
  return found == replicas.end() ? StateSize() : found->second;
}

const SpaceClaim* NodeSpace::WaitingTransferOf(ShardId shard) const {
  return FindClaim(waiting, SpaceUse::kTransfer, shard);
}

const SpaceClaim* NodeSpace::WaitingSplitOf(ShardId shard) const { return FindClaim(waiting, SpaceUse::kSplit, shard); }

bool NodeSpace::HasTransferOf(ShardId shard) const {
  return FindClaim(running, SpaceUse::kTransfer, shard) != nullptr || WaitingTransferOf(shard) != nullptr;
}

std::map<ShardId, StateSize> TypicalSizes(const SpaceByNode& nodes) {
  std::map<ShardId, std::vector<StateSize>> reported;
  for (const auto& [node, space] : nodes) {
    for (const auto& [shard, size] : space->replicas) reported[shard].push_back(size);
  }
  std::map<ShardId, StateSize> typical;
  for (auto& [shard, sizes] : reported) typical[shard] = MedianOf(std::move(sizes));
  return typical;
}

StateSize TypicalSize(const SpaceByNode& nodes, ShardId shard) {
  std::vector<StateSize> sizes;
  for (const auto& [node, space] : nodes) {
    if (space->replicas.contains(shard)) sizes.push_back(space->replicas.at(shard));
  }
  return MedianOf(std::move(sizes));
}

}  // namespace troupe
