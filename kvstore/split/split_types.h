// What the cluster map and the replicas of a shard tell each other about its split.
#ifndef TROUPE_KVSTORE_SPLIT_SPLIT_TYPES_H_
#define TROUPE_KVSTORE_SPLIT_SPLIT_TYPES_H_

#include <cstdint>

namespace troupe::split {

enum class SplitOrder : uint8_t {
  kNone,
  kWanted,
  kPaused,
  kWithdrawing,  // as kPaused, until the shard's log has the withdrawal or the seal
  kPublished,    // the map has the shard's children in its place
};

// How far a replica has copied its rows. Heartbeats carry the numbers.
enum class CopyStatus : uint8_t { kNone, kCopying, kNeedsSpace, kCopied };

constexpr CopyStatus ToCopyStatus(uint32_t number) {
  return number <= static_cast<uint32_t>(CopyStatus::kCopied) ? static_cast<CopyStatus>(number) : CopyStatus::kNone;
}

}  // namespace troupe::split

#endif  // TROUPE_KVSTORE_SPLIT_SPLIT_TYPES_H_
