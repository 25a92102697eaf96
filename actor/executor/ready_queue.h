// The actors that are ready to run and wait for one worker, in the order in which they became ready.
#ifndef TROUPE_ACTOR_EXECUTOR_READY_QUEUE_H_
#define TROUPE_ACTOR_EXECUTOR_READY_QUEUE_H_

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <deque>

#include "actor/executor/owner_lock.h"

namespace troupe {

// A ring that its owner, the worker, fills at the tail, and that the owner and thieves empty at the head. The owner
// takes from the head too: if it took from the tail, a flooded actor would run for ever.
//
// What is in the ring, and what was taken from it last, is held by its worker: SetHolder tells each T the lock that
// stands for the worker. While the worker has locked it, what it holds stays where it is.
//   Threads:  only the owner may call Push, Pop and Spill; any other thread may call Steal, and any thread the rest.
//   Limits:   kCapacity items; kCapacity is a power of two.
template <typename Platform, typename T, uint32_t kCapacity>
class BasicReadyQueue {
 public:
  // Returns false if the queue is full.
  bool Push(T* item) {
    const uint32_t tail = tail_.load(std::memory_order_relaxed);
    if (IsFull(tail)) return false;
    item->SetHolder(&lock_);
    Slot(tail) = item;
    tail_.store(tail + 1, std::memory_order_release);
    return true;
  }

  // Returns null if the queue is empty.
  [[gnu::always_inline]] T* Pop() {
    const uint32_t tail = tail_.load(std::memory_order_relaxed);
    if (head_.load(std::memory_order_relaxed) == tail) return nullptr;
    T* item = nullptr;
    lock_.AsOwner([&] {
      const uint32_t head = head_.load(std::memory_order_relaxed);
      if (head == tail) return;
      item = Slot(head);
      head_.store(head + 1, std::memory_order_release);
    });
    return item;
  }

  // Moves all but the oldest `keep` items to the end of `to`, where no worker holds them.
  void Spill(uint32_t keep, std::deque<T*>& to) {
    lock_.AsOwner([&] {
      const uint32_t kept_end = head() + std::min(keep, size());
      for (uint32_t position = kept_end, end = tail(); position != end; ++position) {
        Slot(position)->SetHolder(nullptr);
        to.push_back(Slot(position));
      }
      tail_.store(kept_end, std::memory_order_release);
    });
  }

  // For the owner of `thief`: takes the oldest items, `most` at most. Returns the first, and moves the others into
  // `thief`, as far as it has room. Returns null if there was nothing, or if the owner was at its queue at the same
  // time.
  T* Steal(BasicReadyQueue& thief, uint32_t most) {
    if (most == 0 || size() == 0) return nullptr;
    T* oldest = nullptr;
    lock_.TryAsOther([&] {
      uint32_t head = head_.load(std::memory_order_relaxed);
      const uint32_t end = head + std::min(most, tail() - head);
      if (head == end) return;
      oldest = Slot(head++);
      oldest->SetHolder(&thief.lock_);
      while (head != end && thief.Push(Slot(head))) ++head;
      head_.store(head, std::memory_order_release);
    });
    return oldest;
  }

  // Positions count up from 0 over the queue's whole life. All that was queued when the tail was at `tail` has been
  // taken once the head has reached `tail`. Only Spill sets the tail back.
  uint32_t head() const { return head_.load(std::memory_order_acquire); }
  uint32_t tail() const { return tail_.load(std::memory_order_acquire); }
  uint32_t size() const {
    const uint32_t first = head();  // read before the tail, which it could otherwise have passed
    return tail() - first;
  }
  BasicOwnerLock<Platform>& lock() { return lock_; }

 private:
  static_assert((kCapacity & (kCapacity - 1)) == 0);

  bool IsFull(uint32_t tail) const { return tail - head_.load(std::memory_order_acquire) >= kCapacity; }
  T*& Slot(uint32_t position) { return slots_[position & (kCapacity - 1)]; }

  BasicOwnerLock<Platform> lock_;
  typename Platform::template Atomic<uint32_t> head_{0};
  typename Platform::template Atomic<uint32_t> tail_{0};
  std::array<T*, kCapacity> slots_{};
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_READY_QUEUE_H_
