// The stand-ins for atomics, locks, futexes and the clock when the schedule explorer runs the code of threads.
#ifndef TROUPE_ACTOR_TESTING_MODEL_PLATFORM_H_
#define TROUPE_ACTOR_TESTING_MODEL_PLATFORM_H_

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <utility>
#include <vector>

#include "actor/testing/schedule_explorer.h"

namespace troupe::testing {

// Stands in for std::atomic.
template <typename T>
class ModelAtomic {
 public:
  ModelAtomic() = default;
  explicit ModelAtomic(T value) : value_(value) {}

  T load(std::memory_order) const {
    ScheduleExplorer::Step();
    return value_;
  }
  void store(T value, std::memory_order) {
    ScheduleExplorer::Step();
    value_ = value;
  }
  T fetch_add(T value, std::memory_order) {
    ScheduleExplorer::Step();
    return std::exchange(value_, value_ + value);
  }
  T fetch_sub(T value, std::memory_order) {
    ScheduleExplorer::Step();
    return std::exchange(value_, value_ - value);
  }
  bool compare_exchange_strong(T& expected, T desired, std::memory_order, std::memory_order) {
    ScheduleExplorer::Step();
    if (value_ != expected) {
      expected = value_;
      return false;
    }
    value_ = desired;
    return true;
  }
  // Never fails without a reason, so that loops end.
  bool compare_exchange_weak(T& expected, T desired, std::memory_order success, std::memory_order failure) {
    return compare_exchange_strong(expected, desired, success, failure);
  }

 private:
  T value_{};
};

// Stands in for std::mutex.
class ModelMutex {
 public:
  void lock() {
    ScheduleExplorer::Step();
    ScheduleExplorer::WaitWhile(locked_);
    locked_ = true;
  }
  void unlock() { locked_ = false; }

 private:
  bool locked_ = false;
};

// Stands in for ThreadPlatform, under ScheduleExplorer::RunSeed.
struct ModelPlatform {
  template <typename T>
  using Atomic = ModelAtomic<T>;
  using Mutex = ModelMutex;
  using Nanos = std::chrono::nanoseconds;

  static constexpr Nanos kForever = Nanos::max();

  static bool Wait(ModelAtomic<uint32_t>& word, uint32_t expected, Nanos timeout) {
    // As in the kernel, nothing comes between this look and the sleep.
    if (word.load(std::memory_order_seq_cst) != expected) return true;
    bool asleep = true;
    sleepers_.push_back({&word, &asleep});
    ScheduleExplorer::WaitWhile(asleep, timeout == kForever ? kForever : ScheduleExplorer::Now() + timeout);
    if (asleep) std::erase(sleepers_, std::pair<const void*, bool*>(&word, &asleep));
    return !asleep;
  }
  static void Wake(ModelAtomic<uint32_t>& word) {
    ScheduleExplorer::Step();
    auto sleeper = std::find_if(sleepers_.begin(), sleepers_.end(), [&](const auto& s) { return s.first == &word; });
    if (sleeper == sleepers_.end()) return;
    *sleeper->second = false;
    sleepers_.erase(sleeper);
  }

  // All schedules are sequentially consistent here, so no barrier is needed.
  static bool HasBarrierOnAllCores() { return true; }
  static void BarrierOnAllCores() {}

  static Nanos Now() { return ScheduleExplorer::Now(); }
  static void YieldCore() { ScheduleExplorer::Sleep(std::chrono::microseconds(1 + ScheduleExplorer::Draw(30))); }
  static void Pause() {}

 private:
  // The word at which each one sleeps, and the flag that its waker clears.
  static inline std::vector<std::pair<const void*, bool*>> sleepers_;
};

}  // namespace troupe::testing

#endif  // TROUPE_ACTOR_TESTING_MODEL_PLATFORM_H_
