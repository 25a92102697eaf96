// The hash that places keys in 65,536 slots, and the part of a key that decides about its slot.
#ifndef TROUPE_KVSTORE_KEYSPACE_SLOTS_H_
#define TROUPE_KVSTORE_KEYSPACE_SLOTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace troupe {

inline constexpr int kSlots = 65536;
inline constexpr int kBuckets = 1024;
inline constexpr int kSlotsPerBucket = kSlots / kBuckets;

// The slot is the top 16 bits of XXH3-64 (seed 0) of the key's tag. It never changes: data on disk is placed by it.
uint16_t SlotOf(std::string_view key);

// Returns the part of the key that is hashed: the text between the first '{' and the first '}' after it, so that users
// can keep keys together ("{user:1}:name" and "{user:1}:mail"). Returns the whole key when there is no such pair or
// nothing between the two.
std::string_view TagOf(std::string_view key);

// The slots from `first` to `last`, both included.
struct SlotRange {
  uint16_t first = 0;
  uint16_t last = 0;

  bool Contains(uint16_t slot) const { return first <= slot && slot <= last; }
  bool operator==(const SlotRange&) const = default;
};

// The slot of all keys that begin with `prefix`, if that contains a complete tag.
std::optional<uint16_t> SlotOfPrefix(std::string_view prefix);

// A short tag, with its braces, whose slot is in the range. It routes a system row to the shard with these slots, and
// never changes.
std::string TagWithin(SlotRange slots);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_KEYSPACE_SLOTS_H_
