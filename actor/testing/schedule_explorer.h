// Runs a few threads' worth of code through all its sequentially consistent schedules with few preemptions, which is
// where most faults of lock-free code show (Musuvathi and Qadeer, Iterative Context Bounding, PLDI 2007).
//
// The threads are fibers of one thread. They may lose the processor only before an operation on a ModelAtomic or before
// a ModelMutex is locked (model_platform.h), while they wait for one, and when they end. What a schedule does must
// depend on nothing but the schedule. Orders weaker than sequential consistency are not seen here: ThreadSanitizer and
// the stress tests look for those.
//
// If there are too many schedules for that, as with loops that search and sleep, RunSeed runs a single one, drawn from
// a seed. Time is virtual: running takes none, and time passes when all fibers wait. Now and then a fiber stands still
// for a while between two operations, like a thread that has no core.
#ifndef TROUPE_ACTOR_TESTING_SCHEDULE_EXPLORER_H_
#define TROUPE_ACTOR_TESTING_SCHEDULE_EXPLORER_H_

#include <ucontext.h>

#include <algorithm>
#include <bit>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "actor/base/random.h"
#include "glog/logging.h"

namespace troupe::testing {

class ScheduleExplorer {
 public:
  using Threads = std::vector<std::function<void()>>;
  using Nanos = std::chrono::nanoseconds;

  // `scenario` sets everything up anew and returns the threads; `check` looks at the end of each schedule, and returns
  // whether to go on. Run returns the number of schedules that it has run.
  uint64_t Run(int most_preemptions, const std::function<Threads()>& scenario, const std::function<bool()>& check) {
    path_.clear();
    for (uint64_t schedules = 1;; ++schedules) {
      preemptions_left_ = most_preemptions;
      depth_ = 0;
      RunOnce(scenario());
      if (!check()) return schedules;
      while (!path_.empty() && path_.back().chosen + 1 == path_.back().options) path_.pop_back();
      if (path_.empty()) return schedules;
      ++path_.back().chosen;
    }
  }

  // Runs the one schedule that the seed draws, in which fibers stall at most `stalls` times.
  void RunSeed(uint64_t seed, const Threads& threads, int stalls = kStalls) {
    random_.emplace(seed);
    // Some faults need many switches, some need few.
    switch_per_mille_ = uint64_t{500} >> random_->Below(6);
    stalls_left_ = stalls;
    RunOnce(threads);
    random_.reset();
  }
  // The limits, for one schedule, on how often and for how long fibers stand still without waiting.
  static constexpr int kStalls = 4;
  static constexpr Nanos kLongestStall = std::chrono::microseconds(500);

  // Called before each operation on a ModelAtomic. Does nothing outside of Run.
  static void Step() {
    if (active_ != nullptr) active_->MayPreempt();
  }
  // Lets other fibers run until one of them has cleared the flag, or until the time `until`.
  static void WaitWhile(const bool& flag, Nanos until = Nanos::max()) {
    if (flag) active_->SwitchFrom(flag, until);
  }
  static void Sleep(Nanos time) {
    const bool always = true;
    active_->SwitchFrom(always, active_->now_ + time);
  }
  static Nanos Now() { return active_->now_; }
  // Returns a random number below `bound`. Only for schedules of RunSeed.
  static uint64_t Draw(uint64_t bound) { return active_->random_->Below(bound); }

 private:
  static constexpr size_t kStackBytes = 64 << 10;
  // One bit for each fiber. Nearly every step makes such a set, so it must not allocate.
  using FiberSet = uint64_t;
  struct Choice {
    size_t chosen;
    size_t options;
  };
  struct Fiber {
    ucontext_t context;
    std::unique_ptr<char[]> stack = std::make_unique<char[]>(kStackBytes);
    std::function<void()> body;
    bool done = false;
    const bool* waits_while = nullptr;
    Nanos waits_until = Nanos::max();
  };

  void RunOnce(Threads threads) {
    CHECK_LE(threads.size(), size_t{std::numeric_limits<FiberSet>::digits});
    while (fibers_.size() < threads.size()) fibers_.push_back(std::make_unique<Fiber>());
    running_ = threads.size();
    for (size_t i = 0; i < threads.size(); ++i) {
      Fiber& fiber = *fibers_[i];
      fiber.body = std::move(threads[i]);
      fiber.done = false;
      fiber.waits_while = nullptr;
      getcontext(&fiber.context);
      fiber.context.uc_stack.ss_sp = fiber.stack.get();
      fiber.context.uc_stack.ss_size = kStackBytes;
      fiber.context.uc_link = &main_;
      makecontext(&fiber.context, &ScheduleExplorer::FiberMain, 0);
    }
    active_ = this;
    now_ = Nanos(0);
    // A fiber that ends comes back here.
    while (const FiberSet runnable = NextRunnable()) {
      current_ = ChooseFiber(runnable);
      swapcontext(&main_, &fibers_[current_]->context);
    }
    active_ = nullptr;
    for (size_t i = 0; i < running_; ++i) CHECK(fibers_[i]->done) << "all wait for each other";
  }

  static void FiberMain() {
    Fiber& fiber = *active_->fibers_[active_->current_];
    fiber.body();
    fiber.done = true;
  }

  FiberSet Runnable() const {
    FiberSet runnable = 0;
    for (size_t i = 0; i < running_; ++i) {
      const Fiber& fiber = *fibers_[i];
      if (fiber.done) continue;
      if (fiber.waits_while == nullptr || !*fiber.waits_while || fiber.waits_until <= now_) runnable |= Only(i);
    }
    return runnable;
  }
  // Returns the fibers that can run. If all wait, first lets time pass until a wait ends; returns none if no wait ends
  // by time.
  FiberSet NextRunnable() {
    if (const FiberSet runnable = Runnable()) return runnable;
    Nanos next = Nanos::max();
    for (size_t i = 0; i < running_; ++i) {
      if (!fibers_[i]->done) next = std::min(next, fibers_[i]->waits_until);
    }
    if (next == Nanos::max()) return {};
    now_ = next;
    return Runnable();
  }

  void MayPreempt() {
    if (random_.has_value()) return MayPreemptBySeed();
    if (preemptions_left_ == 0) return;
    const FiberSet others = Runnable() & ~Only(current_);
    const size_t choice = Choose(std::popcount(others) + 1);
    if (choice == 0) return;
    --preemptions_left_;
    SwitchTo(Nth(others, choice - 1));
  }

  void MayPreemptBySeed() {
    if (stalls_left_ > 0 && random_->PerMille(4)) {
      --stalls_left_;
      return Sleep(Nanos(random_->Below(kLongestStall.count())));
    }
    if (!random_->PerMille(switch_per_mille_)) return;
    SwitchTo(ChooseFiber(Runnable()));
  }

  // Leaves a fiber that has to wait. This is no preemption, since the fiber cannot go on.
  void SwitchFrom(const bool& flag, Nanos until) {
    Fiber& fiber = *fibers_[current_];
    fiber.waits_while = &flag;
    fiber.waits_until = until;
    const FiberSet runnable = NextRunnable();
    CHECK(runnable != 0) << "all wait for each other";
    SwitchTo(ChooseFiber(runnable));
    fiber.waits_while = nullptr;
    fiber.waits_until = Nanos::max();
  }

  void SwitchTo(size_t to) {
    const size_t from = std::exchange(current_, to);
    if (from != to) swapcontext(&fibers_[from]->context, &fibers_[to]->context);
  }

  static FiberSet Only(size_t fiber) { return FiberSet{1} << fiber; }
  static size_t Nth(FiberSet fibers, size_t n) {
    for (; n > 0; --n) fibers &= fibers - 1;
    return std::countr_zero(fibers);
  }
  size_t ChooseFiber(FiberSet fibers) { return Nth(fibers, Choose(std::popcount(fibers))); }

  // Follows path_ to its end, and from there takes the first option each time. With a seed, draws an option instead.
  size_t Choose(size_t options) {
    if (options == 1) return 0;
    if (random_.has_value()) return random_->Below(options);
    if (depth_ == path_.size()) path_.push_back(Choice{0, options});
    return path_[depth_++].chosen;
  }

  static inline ScheduleExplorer* active_ = nullptr;

  ucontext_t main_;
  std::vector<std::unique_ptr<Fiber>> fibers_;
  size_t running_ = 0;
  size_t current_ = 0;
  int preemptions_left_ = 0;
  std::vector<Choice> path_;
  size_t depth_ = 0;
  Nanos now_{0};
  // Only RunSeed uses these.
  std::optional<Random> random_;
  uint64_t switch_per_mille_ = 0;
  int stalls_left_ = 0;
};

}  // namespace troupe::testing

#endif  // TROUPE_ACTOR_TESTING_SCHEDULE_EXPLORER_H_
