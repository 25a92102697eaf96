// The record of which workers sleep and which search for work, and the rules by which workers wake each other.
//
//   Threads:  only the worker itself calls BeginSearch, EndSearch and Sleep; any thread may call the rest.
//   Limits:   65,535 workers.
//   Lifetime: Stop is final. No worker may be in a call when this object is destroyed.
//
// A worker runs actors, searches, or sleeps. When it has nothing to run, it searches for kSearch and then sleeps. One
// sleeper may be the watcher: it alone sleeps with a timeout, and every kWatchPeriod it looks whether some queue still
// holds work that it held at the last look. Searchers and the watcher are observers. While there is an observer, it
// will see whatever comes to any queue, and the thread that brings the work need not wake anyone. So the protocol has
// two aims: there is an observer whenever something waits, and no worker is woken for nothing.
//
// There are two kinds of queues, and each has its rule.
//
// Any thread may bring work to the common queue. Only searchers look there, so a thread that brings work and finds no
// searcher wakes a sleeper. A worker looks there once more after all threads can see that it sleeps, and once more
// after they can see that it has stopped searching. These are stores and loads in one order (seq_cst): either the
// thread that brought the work sees that the worker has stopped looking, or the worker sees the work.
//
// A worker's own queue gets work at every message, so there the check for an observer must be a load without any order.
// The loaded value may be stale: the worker may rely on an observer that has just left, and then stay for ever in a
// handler while work waits in its queue. Hence the first rule, which Go's scheduler has too: the last observer to leave
// with work wakes a sleeper to be the next observer, without asking whether one is needed. It cannot know, since the
// work that relied on it may not be visible yet. (It wakes nobody only if all other workers sleep, because then no
// queue but its own can hold anything.)
//
// All other transitions keep an observer, or happen when there is none to rely on:
//   - A sleeper that is woken counts as a searcher from that moment on, before it has a core, because the thread that
//     wakes it changes the count. So the next thread that brings work does not wake another sleeper, and no work is
//     lost while the woken worker is on its way.
//   - A searcher that goes to sleep becomes the watcher in the same step if there is none, unless all others sleep.
//   - A watcher that finds something to take becomes a searcher in one step, so the first rule holds when it leaves.
//   - When all other workers sleep, the watcher gives up its timeout. The next worker to be woken begins with an empty
//     queue, and wakes an observer when something comes to that queue. It is sure to see that there is no observer,
//     because the thread that woke it saw that.
//   - A worker that is woken for the common queue is the watcher only if no other worker sleeps. So the watch goes on,
//     and nobody has to take it over.
//
// So while a handler does not end, the work behind it is taken after two watch periods at most. If that work does not
// end either, the next is taken after two more, until no worker is left that sleeps or searches. While every worker
// runs actors there is no observer, and the workers that still reach the end of a turn look around themselves
// (ready_work.h).
//
// No worker is awake for nothing: after the last actor has run, its worker searches for kSearch, the watcher finds all
// workers asleep within one period, and from then on none of them has a timeout.
//
// One word holds all that the workers must agree on: how many sleep, how many search, and whether one watches. Workers
// begin and end to sleep or to watch only under the lock. Running workers load the word, and nobody stores to it
// meanwhile: the watcher, too, looks around without a store, so it costs the running workers only the cache lines that
// it reads.
#ifndef TROUPE_ACTOR_EXECUTOR_PARKING_H_
#define TROUPE_ACTOR_EXECUTOR_PARKING_H_

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "actor/base/cache_line.h"
#include "actor/base/mutex.h"

namespace troupe {

// In production all rules hold. A test switches one of them off, and checks that something goes wrong.
struct ParkingRules {
  static constexpr bool kOwnWorkWakesAnObserver = true;
  static constexpr bool kLastObserverHandsOver = true;
  static constexpr bool kSearcherLooksAgain = true;
  static constexpr bool kSleeperLooksAgain = true;
  static constexpr bool kSleeperWatches = true;
  static constexpr bool kWatcherIsSpared = true;
  static constexpr bool kWokenSearches = true;
  static constexpr bool kBusyWorkerLooks = true;
};

struct ParkingTimes {
  static constexpr std::chrono::microseconds kPatience{50};
  static constexpr std::chrono::nanoseconds kCrossing{500};
  static constexpr std::chrono::microseconds kTogether{500};
  static constexpr std::chrono::microseconds kSearch{200};
  static constexpr std::chrono::microseconds kShortSearch{3};
  static constexpr std::chrono::milliseconds kLongSleep{5};
  static constexpr std::chrono::microseconds kJump{20};
  static constexpr std::chrono::milliseconds kWatchPeriod{1};
};

template <typename Platform, typename Rules = ParkingRules>
class BasicParking {
 public:
  // A worker's place to sleep.
  class Place {
   private:
    friend class BasicParking;
    // 0 while the worker sleeps or is about to.
    alignas(64) typename Platform::template Atomic<uint32_t> awake_{1};
  };

  explicit BasicParking(size_t workers) : workers_(workers) { sleepers_.reserve(workers); }

  // Tells that a worker has put something into its own queue.
  void OwnWorkCame() {
    if (Rules::kOwnWorkWakesAnObserver && LacksObserver(state_.load(std::memory_order_relaxed))) [[unlikely]] {
      WakeOne(&LacksObserver);
    }
  }
  // Tells that a thread has put something into the common queue; CommonWaits() must be true already.
  void CommonWorkCame() {
    if (LacksSearcher(state_.load(std::memory_order_seq_cst))) WakeOne(&LacksSearcher);
  }

  // Makes a worker that has nothing to run a searcher. Returns false if enough others search, so that it may sleep.
  bool BeginSearch();
  // Ends the search of a worker that is about to run something. `common_waits` and `own_waits` say whether something
  // waits in the common queue and in the worker's own; they are called after all threads can see that the worker has
  // stopped searching.
  template <typename CommonWaits, typename OwnWaits>
  void EndSearch(CommonWaits common_waits, OwnWaits own_waits);

  // Whether a woken worker is a searcher already. If not, it must ask for work before it searches.
  static constexpr bool kWokenSearches = Rules::kWokenSearches;
  // Whether another thread ended a sleep, or the worker itself did. The worker is a searcher afterwards.
  enum class Awake { kWoken, kByItself };
  // Puts a worker to sleep whose own queue is empty. `searched` says whether it has been a searcher until now. The
  // watcher calls `something_waits` at the end of each period, and ends its sleep if that returns true. Returns at once
  // after Stop.
  template <typename CommonWaits, typename SomethingWaits>
  Awake Sleep(Place& place, bool searched, CommonWaits common_waits, SomethingWaits something_waits);

  bool nobody_observes() const { return state_.load(std::memory_order_relaxed) < kSearcher; }
  size_t asleep() const { return Sleeping(state_.load(std::memory_order_relaxed)); }
  bool all_asleep() const { return Sleeping(state_.load(std::memory_order_seq_cst)) == workers_; }
  bool stopped() const { return stopped_.load(std::memory_order_relaxed); }
  // Wakes all workers; from now on none can sleep.
  void Stop();

 private:
  // The parts of state_, from the low bits up: the number of sleepers, the number of searchers, whether one sleeper
  // watches.
  static constexpr uint64_t kSleeper = 1;
  static constexpr uint64_t kSearcher = uint64_t{1} << 16;
  static constexpr uint64_t kWatched = uint64_t{1} << 32;
  static size_t Sleeping(uint64_t state) { return state & (kSearcher - 1); }
  static size_t Searching(uint64_t state) { return (state & (kWatched - 1)) / kSearcher; }
  static bool LacksSearcher(uint64_t state) { return Sleeping(state) > 0 && Searching(state) == 0; }
  static bool LacksObserver(uint64_t state) { return Sleeping(state) > 0 && state < kSearcher; }

  // Wakes one sleeper, unless another thread has been quicker and `is_lacking` is no longer true.
  [[gnu::noinline]] void WakeOne(bool (*is_lacking)(uint64_t state));
  // Marks a sleeper as awake. If it is not the calling worker, the caller must then call Platform::Wake.
  void Rouse(Place& place, bool to_search) TROUPE_REQUIRES(mutex_);
  // Ends the calling worker's own sleep, unless another thread has done so meanwhile.
  Awake RouseMyself(Place& place);
  // Ends the watch if all workers sleep. Returns false if one is awake, or if this worker no longer watches.
  bool EndWatch(Place& place);

  const size_t workers_;
  // Kept apart from the lock and the list of sleepers, because running workers load this word at every message.
  CacheLineGap before_state_;
  typename Platform::template Atomic<uint64_t> state_{0};
  typename Platform::template Atomic<bool> stopped_{false};
  CacheLineGap after_state_;
  typename Platform::Mutex mutex_;
  std::vector<Place*> sleepers_ TROUPE_GUARDED_BY(mutex_);
  Place* watcher_ TROUPE_GUARDED_BY(mutex_) = nullptr;  // one of sleepers_, or null
};

template <typename Platform, typename Rules>
bool BasicParking<Platform, Rules>::BeginSearch() {
  // This many searchers find whatever there is, and each further one costs a core.
  const size_t enough = std::max<size_t>(1, workers_ / 2);
  uint64_t state = state_.load(std::memory_order_relaxed);
  do {
    if (Searching(state) >= enough) return false;
  } while (
      !state_.compare_exchange_weak(state, state + kSearcher, std::memory_order_seq_cst, std::memory_order_relaxed));
  return true;
}

template <typename Platform, typename Rules>
template <typename CommonWaits, typename OwnWaits>
void BasicParking<Platform, Rules>::EndSearch(CommonWaits common_waits, OwnWaits own_waits) {
  const uint64_t state = state_.fetch_sub(kSearcher, std::memory_order_seq_cst) - kSearcher;
  if (Rules::kLastObserverHandsOver && LacksObserver(state) && Sleeping(state) + 1 < workers_) {
    WakeOne(&LacksObserver);
  } else if (own_waits()) {
    OwnWorkCame();
  }
  // A thread that brought work while it saw this worker search has woken nobody.
  if (Rules::kSearcherLooksAgain && common_waits()) CommonWorkCame();
}

template <typename Platform, typename Rules>
template <typename CommonWaits, typename SomethingWaits>
typename BasicParking<Platform, Rules>::Awake BasicParking<Platform, Rules>::Sleep(Place& place, bool searched,
                                                                                   CommonWaits common_waits,
                                                                                   SomethingWaits something_waits) {
  bool watching = false;
  {
    BasicMutexLock lock(mutex_);
    const uint64_t state = state_.load(std::memory_order_relaxed);
    watching = Rules::kSleeperWatches && watcher_ == nullptr && Sleeping(state) + 1 < workers_;
    place.awake_.store(0, std::memory_order_relaxed);
    sleepers_.push_back(&place);
    if (watching) watcher_ = &place;
    state_.fetch_add(kSleeper + (watching ? kWatched : 0) - (searched ? kSearcher : 0), std::memory_order_seq_cst);
  }
  // Work that was queued before other threads could see this worker asleep may have woken nobody.
  if ((Rules::kSleeperLooksAgain && common_waits()) || stopped_.load(std::memory_order_seq_cst)) {
    return RouseMyself(place);
  }
  while (place.awake_.load(std::memory_order_acquire) == 0) {
    const auto timeout = watching ? typename Platform::Nanos(ParkingTimes::kWatchPeriod) : Platform::kForever;
    if (Platform::Wait(place.awake_, 0, timeout) || !watching) continue;
    if (something_waits()) return RouseMyself(place);
    if (all_asleep()) watching = !EndWatch(place);
  }
  return Awake::kWoken;
}

template <typename Platform, typename Rules>
void BasicParking<Platform, Rules>::WakeOne(bool (*is_lacking)(uint64_t state)) {
  Place* woken = nullptr;
  {
    BasicMutexLock lock(mutex_);
    if (!is_lacking(state_.load(std::memory_order_relaxed))) return;
    // The last to fall asleep, whose caches are the warmest.
    auto last = std::prev(sleepers_.end());
    if (Rules::kWatcherIsSpared && *last == watcher_ && sleepers_.size() > 1) --last;
    woken = *last;
    Rouse(*woken, Rules::kWokenSearches);
  }
  Platform::Wake(woken->awake_);
}

template <typename Platform, typename Rules>
void BasicParking<Platform, Rules>::Rouse(Place& place, bool to_search) {
  sleepers_.erase(std::find(sleepers_.begin(), sleepers_.end(), &place));
  const bool watched = watcher_ == &place;
  if (watched) watcher_ = nullptr;
  state_.fetch_add((to_search ? kSearcher : 0) - kSleeper - (watched ? kWatched : 0), std::memory_order_seq_cst);
  place.awake_.store(1, std::memory_order_release);
}

template <typename Platform, typename Rules>
typename BasicParking<Platform, Rules>::Awake BasicParking<Platform, Rules>::RouseMyself(Place& place) {
  BasicMutexLock lock(mutex_);
  if (place.awake_.load(std::memory_order_relaxed) != 0) return Awake::kWoken;
  Rouse(place, /*to_search=*/true);
  return Awake::kByItself;
}

template <typename Platform, typename Rules>
bool BasicParking<Platform, Rules>::EndWatch(Place& place) {
  BasicMutexLock lock(mutex_);
  if (watcher_ != &place || !all_asleep()) return false;
  watcher_ = nullptr;
  state_.fetch_sub(kWatched, std::memory_order_seq_cst);
  return true;
}

template <typename Platform, typename Rules>
void BasicParking<Platform, Rules>::Stop() {
  stopped_.store(true, std::memory_order_seq_cst);
  std::vector<Place*> all;
  {
    BasicMutexLock lock(mutex_);
    all = sleepers_;
    for (Place* place : all) Rouse(*place, Rules::kWokenSearches);
  }
  for (Place* place : all) Platform::Wake(place->awake_);
}

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_PARKING_H_
