// The mailbox: where messages wait for their actor, in a user queue and a system queue. The front door of
// actor/mailbox.
//
//   Threads:  any thread may push; only the actor's turn calls Pop, EndTurn and Close.
//   Ordering: within a queue items keep the order of their pushes. The system queue comes before the user queue.
//   Limits:   the user queue holds `capacity` items, at most kMaxMailboxCapacity. Past it Push hands back the new item
//             or the oldest one, as the overflow policy says. A sender that wants to wait for room pushes with may_drop
//             false, asks for room by a system message, and is told when the turn finds the queue HalfEmpty. The
//             holder and another thread that push at the same moment may both take the last place; no item is refused
//             while there is room. The system queue has no limit: the protocols that use it must bound themselves.
//   Lifetime: Close is final and returns the unread items, so that each asker can be told.
//
// The path of a message: a sender's Push puts it on a stack that both queues share. If the actor was idle, Push says
// so, and the sender schedules it. In the actor's turn Pop takes the whole stack at once and turns it over into the
// turn's own two queues, from which the items come oldest first.
//
// A thread that holds the actor, because it has it in its queue or runs its turn, can do without the stack: PushHeld
// appends to the turn's own queues, at no atomic operation. So messages between actors of one worker cost little.
//
// One word holds all that senders and the turn agree on: the newest item of the stack, a count of the user items that
// were pushed there, and whether the actor is scheduled, closed, or not open for user items. One compare-and-swap is
// therefore the push, the check of the limit, the check for the end, and the right to schedule. Nobody ever takes a
// single item off the stack, so an item that comes back at the same address (ABA) does no harm.
//
// The holder keeps a second count, of what it has taken out, and the depth is the difference. Both counts wrap around
// and are never set back: no thread could set both at once, and a sender would see a wrong depth in between.
//
// Memory order: each compare-and-swap of the word is acq_rel, and nothing else writes it. So a push publishes its item,
// and the end of a turn publishes the actor's state to whoever wakes it. A push and the end of a turn swap the same
// word, so one always sees the other, and no fence is needed. A relaxed load only chooses a path: no item is read until
// a swap has acquired it.
//
// Read next: mailbox_item.h (what can wait here), ../cell/local_cell.h (the turn that reads it).
#ifndef TROUPE_ACTOR_MAILBOX_MAILBOX_H_
#define TROUPE_ACTOR_MAILBOX_MAILBOX_H_

#include <glog/logging.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "actor/base/block_allocator.h"
#include "actor/base/mutex.h"
#include "actor/mailbox/mailbox_item.h"
#include "actor/mailbox/mailbox_word.h"

namespace troupe {

// The treatment of a Tell or an Ask that finds the mailbox full. A sender that would rather wait for room uses
// Address::TellWait.
enum class Overflow : uint8_t {
  kReject,      // the new message is refused, and its sender is told
  kDropNewest,  // the new message is dropped; only its asker, if any, is told
  kDropOldest,  // the message that has waited longest is dropped, and its asker is told
};

inline constexpr size_t kMaxMailboxCapacity = (size_t{1} << 17) - 1;

// `Atomic` and `Mutex` are std::atomic and troupe::Mutex, or a test's replacements, which try out the possible
// schedules.
template <template <typename> class Atomic, typename Mutex = troupe::Mutex>
class BasicMailbox {
 public:
  struct PushResult {
    enum { kAccepted, kFull, kClosed } outcome = kAccepted;
    // Whether the actor was idle. If so, the caller must schedule it.
    bool wake = false;
  };

  // The mailbox begins as within a turn: scheduled, and with its user queue not open.
  BasicMailbox(size_t capacity, Overflow overflow) : capacity_(static_cast<uint32_t>(capacity)), overflow_(overflow) {
    CHECK(capacity > 0 && capacity <= kMaxMailboxCapacity) << "a mailbox holds 1 to " << kMaxMailboxCapacity;
    if (drops_oldest()) {
      new (&dropping_) std::shared_ptr<DroppingQueue>(std::make_shared<DroppingQueue>());
    } else {
      new (&user_) ItemQueue();
    }
  }
  ~BasicMailbox() {
    if (word_.load(std::memory_order_relaxed) != Word::kClosed) Close();
    drops_oldest() ? dropping_.~shared_ptr() : user_.~ItemQueue();
  }

  // Takes the item. If `item` is not null afterwards, it holds an item that has no place: the same one if that was
  // refused, the oldest one under kDropOldest. With may_drop false a full user queue refuses the item, whatever the
  // policy.
  PushResult Push(std::unique_ptr<MailboxItem>& item, MailboxQueue queue, bool may_drop = true);
  // For the thread that holds the actor: takes the item. Returns false, and does not take it, if only Push can say what
  // is to happen.
  bool PushHeld(MailboxItem* item, MailboxQueue queue);
  // Takes the item if the actor is idle, the item would wake it, and the caller may hold it. The caller then does so,
  // and must schedule the actor.
  template <typename MayHold>
  bool PushIdle(MailboxItem* item, MailboxQueue queue, MayHold may_hold);

  // The turn's next item, or null if there is none. With user_queue false, only the system queue is read.
  std::unique_ptr<MailboxItem> Pop(bool user_queue);

  // For the turn: the next user item, even if the system queue is not empty, provided that `wanted` accepts it;
  // otherwise null, and the item stays.
  std::unique_ptr<MailboxItem> PopUserIf(absl::FunctionRef<bool(MailboxItem&)> wanted);

  // Does what Pop does, as long as nothing has to be taken from the stack and the policy is not kDropOldest.
  std::unique_ptr<MailboxItem> PopAtHand() {
    if (system_hint_.load(std::memory_order_relaxed) || !system_.empty()) [[unlikely]] {
      return Pop(/*user_queue=*/true);
    }
    if (user_.empty()) return nullptr;
    CountTaken(1);
    return user_.Pop();
  }

  // Returns what depth() does, at less cost, if the policy is not kDropOldest and the mailbox is not closed.
  uint32_t DepthInTurn() const { return DepthOf(word_.load(std::memory_order_relaxed)); }

  // Ends a turn. If it returns true, there is more to do, and the caller must schedule the actor again. If it returns
  // false, the actor is idle until a push says wake; that may have happened already, so the caller must not touch the
  // actor any more. user_queue means what it means in Pop: if it is false, waiting user items do not wake the actor.
  bool EndTurn(bool user_queue);
  // Does the same for a user queue that is open, if the policy is not kDropOldest.
  bool EndOrdinaryTurn() { return EndTurnBeside(nullptr, /*user_queue=*/true); }

  // For the turn: whether the user queue is at most half full, which is the time to tell the senders that wait for
  // room. If it holds more, there will be another turn.
  bool HalfEmpty() const { return depth() <= capacity_ / 2; }

  // Refuses every later push, and returns the unread items, those of the system queue first.
  std::vector<std::unique_ptr<MailboxItem>> Close();

  size_t depth() const;
  size_t capacity() const { return capacity_; }
  Overflow overflow() const { return overflow_; }

 private:
  using Word = internal::MailboxWord;
  static_assert(Word::kMostCounted > kMaxMailboxCapacity, "the last place may be taken twice");

  // The user queue of a mailbox that drops its oldest item. Senders remove from the far end, which a stack does not
  // allow.
  struct DroppingQueue {
    Mutex mutex;
    ItemQueue items TROUPE_GUARDED_BY(mutex);
    size_t size TROUPE_GUARDED_BY(mutex) = 0;
  };

  bool drops_oldest() const { return overflow_ == Overflow::kDropOldest; }
  // Any thread but the holder may rely on the result only if word_ is still `word` afterwards.
  uint32_t DepthOf(uint64_t word) const {
    return (Word::CountOf(word) - taken_.load(std::memory_order_acquire)) & Word::kMostCounted;
  }
  bool IsFull(uint64_t word) const { return DepthOf(word) >= capacity_; }
  // Reads word_ into `word` again, and returns whether it is still the same.
  bool IsStill(uint64_t& word) const {
    const uint64_t before = std::exchange(word, word_.load(std::memory_order_acquire));
    return word == before;
  }
  void CountTaken(int32_t items) {
    taken_.store(taken_.load(std::memory_order_relaxed) + static_cast<uint32_t>(items), std::memory_order_release);
  }
  void AppendOwn(MailboxItem* item, MailboxQueue queue) {
    item->next_ = nullptr;
    if (queue == MailboxQueue::kSystem) return system_.AppendChain(item, item);
    CountTaken(-1);
    user_.AppendChain(item, item);
  }
  static MailboxItem* Newest(uint64_t word) { return reinterpret_cast<MailboxItem*>(Word::AddressOf(word)); }
  static bool IsClosed(uint64_t word) { return Word::StateOf(word) == Word::kClosed; }
  static bool Wakes(uint64_t word, MailboxQueue queue) {
    return Word::StateOf(word) <= (queue == MailboxQueue::kSystem ? Word::kIdleAndShut : Word::kIdle);
  }

  // Ends the turn. The caller holds the lock of `dropping`, if that is not null, which clang cannot check.
  bool EndTurnBeside(const DroppingQueue* dropping, bool user_queue) TROUPE_NO_THREAD_SAFETY_ANALYSIS;
  PushResult PushDropping(std::unique_ptr<MailboxItem>& item, bool may_drop);
  std::unique_ptr<MailboxItem> PopDropping();
  // Sorts a stack, which must not be empty, into the turn's queues.
  void TakeStack(MailboxItem* newest);
  // Takes what was pushed since the last call into the turn's queues.
  void Refill();

  // The order of the members leaves no gaps, since there may be a million mailboxes.
  Atomic<uint64_t> word_{Word::kScheduled};
  const uint32_t capacity_;
  // The user items that were popped, less those that came without the stack. Written by the holder, read by all.
  Atomic<uint32_t> taken_{0};
  // Touched only by the thread that holds the actor.
  ItemRing system_;
  union {
    ItemQueue user_;
    // In place of user_ if the policy is kDropOldest. The turn shares it while the turn ends, since the mailbox may be
    // destroyed before the turn has released the lock.
    std::shared_ptr<DroppingQueue> dropping_;
  };
  // Set when a system item may be on the stack.
  Atomic<bool> system_hint_{false};
  const Overflow overflow_;
};

template <template <typename> class Atomic, typename Mutex>
inline typename BasicMailbox<Atomic, Mutex>::PushResult BasicMailbox<Atomic, Mutex>::Push(
    std::unique_ptr<MailboxItem>& item, MailboxQueue queue, bool may_drop) {
  if (queue == MailboxQueue::kSystem) {
    // Set before the swap: after the swap the actor may be gone.
    system_hint_.store(true, std::memory_order_relaxed);
  } else if (drops_oldest()) [[unlikely]] {
    return PushDropping(item, may_drop);
  }
  MailboxItem* const pushed = item.get();
  pushed->queue_ = queue;
  const uint64_t counted = queue == MailboxQueue::kUser ? Word::kOneMore : 0;
  uint64_t word = word_.load(std::memory_order_acquire);
  while (true) {
    if (IsClosed(word)) return {PushResult::kClosed};
    if (counted != 0 && IsFull(word)) [[unlikely]] {
      if (IsStill(word)) return {PushResult::kFull};
      continue;
    }
    pushed->next_ = Newest(word);
    const bool wake = Wakes(word, queue);
    const uint64_t next = Word::WithAddress(word, reinterpret_cast<uint64_t>(pushed)) | (wake ? Word::kScheduled : 0);
    if (word_.compare_exchange_weak(word, next + counted, std::memory_order_acq_rel, std::memory_order_acquire)) {
      item.release();
      return {PushResult::kAccepted, wake};
    }
  }
}

template <template <typename> class Atomic, typename Mutex>
inline bool BasicMailbox<Atomic, Mutex>::PushHeld(MailboxItem* item, MailboxQueue queue) {
  const uint64_t word = word_.load(std::memory_order_relaxed);
  // What is on the stack may be this sender's, from when it ran elsewhere, and must stay ahead.
  if (Newest(word) != nullptr || IsClosed(word)) return false;
  if (queue == MailboxQueue::kUser && (drops_oldest() || IsFull(word))) return false;
  AppendOwn(item, queue);
  return true;
}

template <template <typename> class Atomic, typename Mutex>
template <typename MayHold>
inline bool BasicMailbox<Atomic, Mutex>::PushIdle(MailboxItem* item, MailboxQueue queue, MayHold may_hold) {
  uint64_t word = word_.load(std::memory_order_relaxed);
  if (!Wakes(word, queue)) return false;
  if ((queue == MailboxQueue::kUser && drops_oldest()) || !may_hold()) return false;
  // The item overtakes nothing and finds room: any other item of its queue would have woken the actor.
  if (!word_.compare_exchange_strong(word, word | Word::kScheduled, std::memory_order_acq_rel,
                                     std::memory_order_relaxed)) {
    return false;
  }
  AppendOwn(item, queue);
  return true;
}

template <template <typename> class Atomic, typename Mutex>
typename BasicMailbox<Atomic, Mutex>::PushResult BasicMailbox<Atomic, Mutex>::PushDropping(
    std::unique_ptr<MailboxItem>& item, bool may_drop) {
  BasicMutexLock lock(dropping_->mutex);
  const bool full = dropping_->size == capacity_;
  uint64_t word = word_.load(std::memory_order_relaxed);
  bool wake = false;
  do {
    if (IsClosed(word)) return {PushResult::kClosed};
    if (full && !may_drop) return {PushResult::kFull};
    wake = Wakes(word, MailboxQueue::kUser);
  } while (wake && !word_.compare_exchange_weak(word, word | Word::kScheduled, std::memory_order_acq_rel,
                                                std::memory_order_relaxed));
  dropping_->items.Append(std::move(item));
  ++dropping_->size;
  if (!full) return {PushResult::kAccepted, wake};
  item = dropping_->items.Pop();
  --dropping_->size;
  return {PushResult::kFull, wake};
}

template <template <typename> class Atomic, typename Mutex>
void BasicMailbox<Atomic, Mutex>::TakeStack(MailboxItem* newest) {
  if (newest->next_ == nullptr) {
    if (newest->queue_ == MailboxQueue::kSystem) return system_.AppendChain(newest, newest);
    return user_.AppendChain(newest, newest);
  }
  MailboxItem* first[2] = {};
  MailboxItem* last[2] = {};
  while (newest != nullptr) {
    MailboxItem* item = std::exchange(newest, newest->next_);
    const auto queue = static_cast<size_t>(item->queue_);
    item->next_ = first[queue];
    first[queue] = item;
    if (last[queue] == nullptr) last[queue] = item;
  }
  if (first[0] != nullptr) user_.AppendChain(first[0], last[0]);
  if (first[1] != nullptr) system_.AppendChain(first[1], last[1]);
}

template <template <typename> class Atomic, typename Mutex>
[[gnu::noinline]] void BasicMailbox<Atomic, Mutex>::Refill() {
  uint64_t word = word_.load(std::memory_order_relaxed);
  if (Newest(word) == nullptr) return;
  while (!word_.compare_exchange_weak(word, word & ~Word::kAddress, std::memory_order_acq_rel,
                                      std::memory_order_relaxed)) {
  }
  TakeStack(Newest(word));
}

template <template <typename> class Atomic, typename Mutex>
std::unique_ptr<MailboxItem> BasicMailbox<Atomic, Mutex>::Pop(bool user_queue) {
  if (system_hint_.load(std::memory_order_relaxed)) {
    // Cleared before Refill, so that an item pushed from here on sets the hint again. An item whose sender has set the
    // hint but not yet pushed is found at the end of the turn, if not before.
    system_hint_.store(false, std::memory_order_relaxed);
    Refill();
  }
  if (!system_.empty()) return system_.Pop();
  if (!user_queue) return nullptr;
  if (drops_oldest()) return PopDropping();
  if (user_.empty()) {
    Refill();
    if (!system_.empty()) return system_.Pop();
    if (user_.empty()) return nullptr;
  }
  CountTaken(1);
  return user_.Pop();
}

template <template <typename> class Atomic, typename Mutex>
std::unique_ptr<MailboxItem> BasicMailbox<Atomic, Mutex>::PopDropping() {
  BasicMutexLock lock(dropping_->mutex);
  if (dropping_->size == 0) return nullptr;
  --dropping_->size;
  return dropping_->items.Pop();
}

template <template <typename> class Atomic, typename Mutex>
std::unique_ptr<MailboxItem> BasicMailbox<Atomic, Mutex>::PopUserIf(absl::FunctionRef<bool(MailboxItem&)> wanted) {
  if (drops_oldest()) {
    BasicMutexLock lock(dropping_->mutex);
    if (dropping_->size == 0 || !wanted(dropping_->items.front())) return nullptr;
    --dropping_->size;
    return dropping_->items.Pop();
  }
  if (user_.empty()) Refill();
  if (user_.empty() || !wanted(user_.front())) return nullptr;
  CountTaken(1);
  return user_.Pop();
}

template <template <typename> class Atomic, typename Mutex>
bool BasicMailbox<Atomic, Mutex>::EndTurn(bool user_queue) {
  if (!drops_oldest()) [[likely]] {
    return EndTurnBeside(nullptr, user_queue);
  }
  // Held across the swap, so that a dropping push sees the turn either running or over.
  const std::shared_ptr<DroppingQueue> dropping = dropping_;
  BasicMutexLock lock(dropping->mutex);
  return EndTurnBeside(dropping.get(), user_queue);
}

template <template <typename> class Atomic, typename Mutex>
bool BasicMailbox<Atomic, Mutex>::EndTurnBeside(const DroppingQueue* dropping, bool user_queue) {
  uint64_t word = word_.load(std::memory_order_relaxed);
  while (true) {
    const bool user_waits = dropping != nullptr ? dropping->size > 0 : !user_.empty();
    if (!system_.empty() || (user_queue && user_waits)) break;
    if (Newest(word) != nullptr) {
      Refill();
      word = word_.load(std::memory_order_relaxed);
      continue;
    }
    if (IsClosed(word)) return false;
    const uint64_t idle = (word & ~Word::kState) | (user_queue ? Word::kIdle : Word::kIdleAndShut);
    if (word_.compare_exchange_weak(word, idle, std::memory_order_acq_rel, std::memory_order_relaxed)) return false;
  }
  // The next turn begins with a look at what has come meanwhile. There may be a system item whose hint was cleared
  // before the item was pushed.
  if (Newest(word) != nullptr) system_hint_.store(true, std::memory_order_relaxed);
  return true;
}

template <template <typename> class Atomic, typename Mutex>
std::vector<std::unique_ptr<MailboxItem>> BasicMailbox<Atomic, Mutex>::Close() {
  uint64_t word = word_.load(std::memory_order_relaxed);
  while (!word_.compare_exchange_weak(word, Word::kClosed, std::memory_order_acq_rel, std::memory_order_relaxed)) {
  }
  if (Newest(word) != nullptr) TakeStack(Newest(word));
  std::vector<std::unique_ptr<MailboxItem>> unread;
  while (!system_.empty()) unread.push_back(system_.Pop());
  if (drops_oldest()) {
    while (std::unique_ptr<MailboxItem> item = PopDropping()) unread.push_back(std::move(item));
  } else {
    while (!user_.empty()) unread.push_back(user_.Pop());
  }
  return unread;
}

template <template <typename> class Atomic, typename Mutex>
size_t BasicMailbox<Atomic, Mutex>::depth() const {
  if (drops_oldest()) {
    BasicMutexLock lock(dropping_->mutex);
    return dropping_->size;
  }
  for (uint64_t word = word_.load(std::memory_order_acquire); !IsClosed(word);) {
    const uint32_t depth = DepthOf(word);
    if (IsStill(word)) return depth;
  }
  return 0;
}

template <typename T>
using StdAtomic = std::atomic<T>;
using Mailbox = BasicMailbox<StdAtomic>;

}  // namespace troupe

#endif  // TROUPE_ACTOR_MAILBOX_MAILBOX_H_
