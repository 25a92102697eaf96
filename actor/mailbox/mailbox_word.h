// The layout of the one word that a mailbox's senders and its turn share. From the low bits up: 2 bits of state, the
// 44 bits of the newest item's address that alignment leaves open, and an 18-bit count of pushes that wraps around.
#ifndef TROUPE_ACTOR_MAILBOX_MAILBOX_WORD_H_
#define TROUPE_ACTOR_MAILBOX_MAILBOX_WORD_H_

#include <cstdint>

#include "actor/base/block_allocator.h"

namespace troupe::internal {

struct MailboxWord {
  static constexpr uint64_t kState = 3;
  static constexpr uint64_t kIdle = 0;
  static constexpr uint64_t kIdleAndShut = 1;  // idle, and only a system item wakes the actor
  static constexpr uint64_t kClosed = 2;
  // A turn runs or is queued with the executor. It has all bits of the state, so that an OR sets it.
  static constexpr uint64_t kScheduled = 3;

  static constexpr int kAddressShift = 2;
  static_assert((kState + 1) << kAddressShift == kBlockGrain, "the state takes the bits that alignment leaves zero");
  static constexpr int kCountShift = kBlockAddressBits - kAddressShift;
  static constexpr uint64_t kOneMore = uint64_t{1} << kCountShift;
  static constexpr uint64_t kAddress = (kOneMore - 1) & ~kState;
  static constexpr uint32_t kMostCounted = ~uint64_t{0} >> kCountShift;

  static constexpr uint64_t StateOf(uint64_t word) { return word & kState; }
  static constexpr uint64_t AddressOf(uint64_t word) { return (word & kAddress) << kAddressShift; }
  static constexpr uint32_t CountOf(uint64_t word) { return static_cast<uint32_t>(word >> kCountShift); }

  // `address` is that of a block, or 0.
  static constexpr uint64_t WithAddress(uint64_t word, uint64_t address) {
    return (word & ~kAddress) | address >> kAddressShift;
  }
};

}  // namespace troupe::internal

#endif  // TROUPE_ACTOR_MAILBOX_MAILBOX_WORD_H_
