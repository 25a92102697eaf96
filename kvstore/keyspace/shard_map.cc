#include "kvstore/keyspace/shard_map.h"

#include <glog/logging.h>

#include <bit>

// A generation is the n shards of one doubling. They divide the slots evenly, and their IDs begin at n - founding.
namespace troupe {
namespace {

// The bucket that shard `index` of `shards` begins with; kBuckets for index == shards.
int FirstBucket(int index, int shards) { return index * kBuckets / shards; }

// The inverse of FirstBucket: the last shard whose first bucket is not past this one.
int IndexOfBucket(int bucket, int shards) { return ((bucket + 1) * shards - 1) / kBuckets; }

int LastDoublingWithin(int founding, int limit) {
  return founding * static_cast<int>(std::bit_floor(static_cast<unsigned>(limit / founding)));
}

}  // namespace

ShardMap::ShardMap(int founding, int size)
    : founding_(founding), size_(size), generation_size_(LastDoublingWithin(founding, size)) {}

ShardMap ShardMap::Founding(int shards) {
  CHECK_GE(shards, 1);
  CHECK_LE(shards, kBuckets) << "a shard has at least one bucket";
  return ShardMap(shards, shards);
}

std::optional<ShardMap> ShardMap::FromCounts(int64_t founding, int64_t size) {
  if (founding < 1 || founding > kBuckets) return std::nullopt;
  const ShardMap first = Founding(static_cast<int>(founding));
  if (size < founding || size > first.max_size()) return std::nullopt;
  return first.WithSize(static_cast<int>(size));
}

ShardMap ShardMap::WithSize(int size) const {
  CHECK_GE(size, founding_);
  CHECK_LE(size, max_size());
  return ShardMap(founding_, size);
}

int ShardMap::max_size() const { return LastDoublingWithin(founding_, kBuckets); }

ShardId ShardMap::ShardOfSlot(uint16_t slot) const {
  const auto in_generation = [&](int shards) {
    return static_cast<ShardId>(shards - founding_ + IndexOfBucket(slot / kSlotsPerBucket, shards));
  };
  const ShardId older = in_generation(generation_size_);
  return IsRetired(older) ? in_generation(2 * generation_size_) : older;
}

std::vector<ShardId> ShardMap::shards() const {
  std::vector<ShardId> all;
  all.reserve(static_cast<size_t>(size_));
  for (int position = 0; position < size_; ++position) all.push_back(ShardAt(position));
  return all;
}

// Slot order is the order of the IDs, rotated so that the newer generation comes first.
ShardId ShardMap::ShardAt(int position) const {
  CHECK_GE(position, 0);
  CHECK_LT(position, size_);
  const int older = 2 * generation_size_ - size_;
  return static_cast<ShardId>(next_to_split() + (position + older) % size_);
}

int ShardMap::PositionOf(ShardId shard) const {
  CHECK(IsLive(shard)) << shard;
  const int newer = 2 * (size_ - generation_size_);
  return (shard - next_to_split() + newer) % size_;
}

SlotRange ShardMap::RangeOf(ShardId shard) const {
  const int shards = LastDoublingWithin(founding_, founding_ + shard);
  CHECK_LE(shards, kBuckets) << "no split yields shard " << shard;
  const int index = founding_ + shard - shards;
  return {.first = static_cast<uint16_t>(FirstBucket(index, shards) * kSlotsPerBucket),
          .last = static_cast<uint16_t>(FirstBucket(index + 1, shards) * kSlotsPerBucket - 1)};
}

std::optional<ShardId> ShardMap::ParentOf(ShardId shard) const {
  if (shard < founding_) return std::nullopt;
  return static_cast<ShardId>((shard - founding_) / 2);
}

std::array<ShardId, 2> ShardMap::ChildrenOf(ShardId shard) const {
  return {static_cast<ShardId>(founding_ + 2 * shard), static_cast<ShardId>(founding_ + 2 * shard + 1)};
}

int ShardMap::FirstSizeWith(ShardId shard) const {
  const std::optional<ShardId> parent = ParentOf(shard);
  return parent.has_value() ? founding_ + *parent + 1 : founding_;
}

std::vector<ShardId> ShardMap::LiveShardsOf(ShardId shard) const {
  const SlotRange slots = RangeOf(shard);
  const int last = PositionOf(ShardOfSlot(slots.last));
  std::vector<ShardId> live;
  for (int position = PositionOf(ShardOfSlot(slots.first)); position <= last; ++position) {
    live.push_back(ShardAt(position));
  }
  return live;
}

}  // namespace troupe
