#include "kvstore/watch/watch_scope.h"

#include <utility>

#include "kvstore/keyspace/content_hash.h"

namespace troupe {
namespace {

void FindWatchedShards(WatchScope& scope) {
  scope.front_shard = scope.map.ShardOfSlot(scope.slot.value_or(0));
  scope.first_shard = scope.slot.has_value() ? scope.front_shard : scope.map.next_to_split();
  scope.end_shard = scope.slot.has_value() ? static_cast<ShardId>(scope.front_shard + 1) : scope.map.end();
}

}  // namespace

WatchScope WatchScope::Of(KeyFilter filter, std::string_view cluster_id, const ShardMap& map) {
  const std::optional<uint16_t> slot = filter.is_prefix ? SlotOfPrefix(filter.key) : SlotOf(filter.key);
  const uint64_t filter_hash = ChecksumOf((filter.is_prefix ? "p" : "k") + filter.key);
  WatchScope scope{.filter = std::move(filter),
                   .slot = slot,
                   .map = map,
                   .cluster_hash = ChecksumOf(cluster_id),
                   .filter_hash = filter_hash};
  FindWatchedShards(scope);
  return scope;
}

std::optional<size_t> WatchScope::SplitNext() {
  const ShardId first_child = map.ChildrenOf(map.next_to_split()).front();
  map = map.WithSize(map.size() + 1);
  FindWatchedShards(*this);
  return slot.has_value() ? std::nullopt : std::optional(IndexOf(first_child));
}

}  // namespace troupe
