// A shard's limits follow its share of the slots, so that a program behaves alike with few shards and with many.
//
// Each limit is stated for one of 64 shards. A wider shard multiplies it by its width in 64ths, rounded up, and a
// narrower one keeps it. A node with little memory divides fewer than 64 shares among the slots.
#ifndef TROUPE_KVSTORE_KEYSPACE_LIMIT_SCALE_H_
#define TROUPE_KVSTORE_KEYSPACE_LIMIT_SCALE_H_

#include <algorithm>
#include <cstddef>

#include "kvstore/keyspace/slots.h"

namespace troupe {

struct LimitScale {
  static constexpr size_t kShares = 64;
  // With this budget, memory lowers neither factor.
  static constexpr size_t kFullBudget = 512 << 20;

  // `budget` is StoreBudget::shard_queue_bytes. What decides the outcome of a log entry must use the default, which is
  // the same on all replicas. Changing that result needs a new command format.
  static constexpr LimitScale Of(SlotRange slots, size_t budget = kFullBudget) {
    const size_t width = size_t{slots.last} - slots.first + 1;
    const auto share_of = [width](size_t shares) {
      return (width * std::clamp<size_t>(shares, 1, kShares) + kSlots - 1) / kSlots;
    };
    const size_t affordable = budget / (kFullBudget / kShares);
    return {.requests = share_of(4 * affordable), .memory = share_of(affordable)};
  }

  size_t requests = 1;  // for numbers of requests, whose bytes have other limits
  size_t memory = 1;    // for bytes, and for numbers of what may be large

  bool operator==(const LimitScale&) const = default;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_KEYSPACE_LIMIT_SCALE_H_
