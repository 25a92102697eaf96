// Tells which shard a key lives in. Pure arithmetic, the same on every node. The front door of this folder.
//
//   key -> slot:   a hash of 16 bits, fixed for ever (slots.h).
//   slot -> shard: a shard holds a contiguous range of slots. Ranges are cut only between buckets (the top 10 bits of
//                  the slot), so that state kept by bucket never has to be cut apart.
//
// Shards split in a fixed order, as in linear hashing: the lowest number is retired, and its two children get the next
// unused numbers. So two counts identify a map, and a number never changes its slots. From three founding shards:
//
//   3 shards   |       0       |       1       |       2       |
//   4 shards   |   3   |   4   |       1       |       2       |
//   7 shards   | 9 |10 |   4   |   5   |   6   |   7   |   8   |
//
// This folder knows keys, slots, shards and records, but neither disk nor network. Storage and router use its types.
//
// Read next: slots.h, ids.h, record.h (what a shard holds), limits.h (what a request may ask for).
#ifndef TROUPE_KVSTORE_KEYSPACE_SHARD_MAP_H_
#define TROUPE_KVSTORE_KEYSPACE_SHARD_MAP_H_

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "kvstore/keyspace/ids.h"
#include "kvstore/keyspace/slots.h"

namespace troupe {

// Every shard's number is below this, except kMapShard.
inline constexpr int kShardIdLimit = 2 * kBuckets;

// ShardMap is a small value, and may be copied freely.
class ShardMap {
 public:
  // The map of a new cluster: epoch 1, the slots cut into `shards` (1 to kBuckets) ranges that differ by at most one
  // bucket. The ranges are equal when `shards` is a power of two.
  static ShardMap Founding(int shards);
  // The map of a cluster that has split from `founding` shards to `size`. Empty if no cluster can have these counts.
  static std::optional<ShardMap> FromCounts(int64_t founding, int64_t size);
  // An earlier or later map of the same cluster. `size` must be from founding() to max_size().
  ShardMap WithSize(int size) const;

  // The number of live shards. It is no bound of their IDs.
  int size() const { return size_; }
  int founding() const { return founding_; }
  // Splitting ends at the last doubling of founding() within kBuckets.
  int max_size() const;
  // Grows with each change of the map.
  uint64_t epoch() const { return 1 + static_cast<uint64_t>(size_ - founding_); }

  ShardId ShardOf(std::string_view key) const { return ShardOfSlot(SlotOf(key)); }
  ShardId ShardOfSlot(uint16_t slot) const;

  // The live shards in the order of their slots. A shard's position is its index in this list.
  std::vector<ShardId> shards() const;
  ShardId ShardAt(int position) const;
  // `shard` must be live.
  int PositionOf(ShardId shard) const;

  // These take any number, so they can check input. A valid shard is retired, live, or the result of a later split.
  bool IsLive(uint64_t shard) const { return shard >= next_to_split() && shard < end(); }
  bool IsRetired(uint64_t shard) const { return shard < next_to_split(); }
  bool IsValid(uint64_t shard) const { return shard < WithSize(max_size()).end(); }
  // The live shards have the IDs from next_to_split() to end() - 1.
  ShardId next_to_split() const { return static_cast<ShardId>(size_ - founding_); }
  ShardId end() const { return static_cast<ShardId>(2 * size_ - founding_); }

  // The following take any valid shard, and only LiveShardsOf depends on size().
  SlotRange RangeOf(ShardId shard) const;
  // Empty for a founding shard.
  std::optional<ShardId> ParentOf(ShardId shard) const;
  // In slot order. They are not valid if `shard` is too narrow to split.
  std::array<ShardId, 2> ChildrenOf(ShardId shard) const;
  // The size of the first map that has `shard`.
  int FirstSizeWith(ShardId shard) const;
  // The live shards that hold the slots of `shard`, in slot order: itself, its descendants, or one ancestor.
  std::vector<ShardId> LiveShardsOf(ShardId shard) const;

  bool operator==(const ShardMap&) const = default;

 private:
  ShardMap(int founding, int size);

  int founding_;
  int size_;
  int generation_size_;  // the size after the last complete doubling
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_KEYSPACE_SHARD_MAP_H_
