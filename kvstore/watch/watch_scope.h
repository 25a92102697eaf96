// The keys of a watch, and their shards: one, or all.
#ifndef TROUPE_KVSTORE_WATCH_WATCH_SCOPE_H_
#define TROUPE_KVSTORE_WATCH_WATCH_SCOPE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "kvstore/keyspace/shard_map.h"
#include "kvstore/replica/commands/changes.h"

namespace troupe {

struct WatchScope {
  static WatchScope Of(KeyFilter filter, std::string_view cluster_id, const ShardMap& map);

  bool Contains(ShardId shard) const { return shard >= first_shard && shard < end_shard; }
  size_t size() const { return end_shard - first_shard; }
  // A shard's index is its position among these shards, in slot order.
  size_t IndexOf(ShardId shard) const { return (shard < front_shard ? size() : 0) + shard - front_shard; }
  ShardId ShardAt(size_t index) const {
    return static_cast<ShardId>(front_shard + index - (front_shard + index < end_shard ? 0 : size()));
  }

  // Moves on to the next map. If that adds a shard, returns the parent's index, where its two children are now.
  std::optional<size_t> SplitNext();

  KeyFilter filter;
  std::optional<uint16_t> slot;  // if all keys have the same
  ShardMap map;
  // The shards' IDs are consecutive. Slot order begins with `front_shard`, and wraps around.
  ShardId first_shard = 0;
  ShardId end_shard = 0;
  ShardId front_shard = 0;
  // These tie a cursor to its watch and its cluster.
  uint64_t cluster_hash = 0;
  uint64_t filter_hash = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_WATCH_WATCH_SCOPE_H_
