// The actors that wait for a turn, and the choice of each worker's next one.
//
// Each worker has a queue of its own, filled by the turns that it runs, so that actors that talk to each other stay on
// one core: a message to another core costs more than most handlers do. Work moves to another worker only when it has
// waited for kPatience: a thief notes how far a queue reaches, comes back, and steals if some of that work still waits.
// Whatever other threads schedule goes to one common queue. parking.h says how workers without work sleep, and which of
// them look after the queues meanwhile.
//
// An idle worker also steals from a queue that stays crowded (crowd.h). A thief tries the workers of its own NUMA node
// before the others.
//
// Actors that have come apart may lose more by messages between cores than they gain by a second one. So a worker whose
// actors send a message to those of another one more often than every kCrossing offers them to that worker, and waits
// for kPatience. The other worker takes them all after its turn, and no searcher steals from it for kTogether. Until
// they are taken, the actors stay in their queue, so the rules of parking.h cover them as they do all others.
//
// A worker keeps its notes while it runs actors, so that one which is called away again and again still finds what has
// waited since. A worker that always has work never searches, though. If all others are in handlers that do not end, it
// alone can take the work that waits behind those handlers. So if there is no observer, it reads the clock now and
// then, and once in a watch period it looks around.
//
//   Threads:  any thread may call Schedule; only the worker itself calls Next, Await and Poll.
//   Limits:   a worker's own queue holds kCapacity actors; when it is full, the newer half goes to the common queue.
//             A worker whose own queue is more than half full steals one actor at a time.
//   Ordering: the actors of one queue take turns in the order in which they were scheduled.
//   Lifetime: the rules of Executor::Schedule and Executor::Stop hold.
#ifndef TROUPE_ACTOR_EXECUTOR_READY_WORK_H_
#define TROUPE_ACTOR_EXECUTOR_READY_WORK_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "actor/base/cache_line.h"
#include "actor/base/mutex.h"
#include "actor/executor/crowd.h"
#include "actor/executor/executor.h"
#include "actor/executor/parking.h"
#include "actor/executor/ready_queue.h"
#include "actor/executor/this_worker.h"

namespace troupe {

template <typename Platform, typename Rules = ParkingRules>
class BasicReadyWork {
 public:
  static constexpr uint32_t kCapacity = 1024;
  // The data of one worker. Only its own thread touches them, except for the queue, the place, the atomics and the
  // crowd's mark.
  class Worker {
   public:
    // For this_worker.h.
    BasicOwnerLock<Platform>& lock() { return queue_.lock(); }
    internal::Crossings& crossings() { return crossings_; }

   private:
    friend class BasicReadyWork;
    BasicReadyQueue<Platform, Runnable, kCapacity> queue_;
    bool common_is_next_ = false;  // whether the common queue had the last of the turns that either could have
    std::vector<uint32_t> marks_;  // the tails of all queues at the last Mark
    typename Platform::Nanos marked_{0};
    std::vector<uint32_t> victims_;  // the other workers, in the order in which this one steals from them
    BasicCrowd<Platform> crowd_;
    // While busy: one in this many turns begins with a look at the clock. The time of the last look.
    uint32_t turns_per_look_ = kFewestTurnsPerLook;
    internal::Crossings crossings_;
    typename Platform::Nanos crossed_{0};     // the time since which they are counted
    typename Platform::Nanos next_offer_{0};  // the worker makes no offer before this time
    // The worker that waits for this one to take its actors over.
    typename Platform::template Atomic<Worker*> offered_by_{nullptr};
    typename Platform::template Atomic<int64_t> spared_until_{0};  // searchers do not steal here before this time
    typename Platform::Nanos looked_{0};
    // The time for a search. After a long sleep it is short, since a process with little to do should cost little. It
    // doubles when a search finds something, or when a longer one would have spared the worker a sleep.
    typename Platform::Nanos search_{ParkingTimes::kSearch};
    typename BasicParking<Platform, Rules>::Place place_;
  };

  explicit BasicReadyWork(size_t workers) : parking_(workers) {
    for (size_t i = 0; i < workers; ++i) {
      workers_.push_back(std::make_unique<Worker>());
      workers_.back()->marks_.resize(workers);
    }
    SetNumaNodes(std::vector<int>(workers));
  }

  // Takes the node of each worker. To be called before the workers start.
  void SetNumaNodes(const std::vector<int>& nodes);

  Worker& worker(size_t i) { return *workers_[i]; }

  // `self` is the calling worker, or null if the calling thread is none of these workers.
  void Schedule(Runnable& runnable, Worker* self) {
    if (self != nullptr && self->queue_.Push(&runnable)) return parking_.OwnWorkCame();
    ScheduleCommon(runnable, self);
  }
  // Puts the actors into the common queue, with one wake-up at most.
  void ScheduleAll(std::span<Runnable* const> runnables) { ScheduleCommon(runnables, nullptr); }
  // Returns the next actor to run, or null if nothing waits for this worker.
  Runnable* Next(Worker& self);
  // Searches and sleeps until there is something to run, or until Stop. To be called after Next has returned null. If
  // the result is null too, the worker must call Next again.
  Runnable* Await(Worker& self);
  // Like Await, but never sleeps. All workers must use the same one of the two.
  Runnable* Poll(Worker& self);

  // Drops the actors that wait, and wakes all workers, which then find stopped() true.
  void Stop();
  bool stopped() const { return parking_.stopped(); }
  size_t asleep() const { return parking_.asleep(); }
  bool all_asleep() const { return parking_.all_asleep(); }

 private:
  using Nanos = typename Platform::Nanos;

  static constexpr size_t kMostTakenAtOnce = 128;
  // Powers of two. A look at the clock costs as much as a short turn. A look may also end in a turn for another
  // worker's actor, so that some turns must be left to the worker's own.
  static constexpr uint32_t kFewestTurnsPerLook = 4;
  static constexpr uint32_t kMostTurnsPerLook = 64;

  // The functions that are not inlined are rarely needed, and would make each turn save registers for them.

  // `full` is null, or the calling worker, whose queue is full. Half of that queue goes along, so that a flood of new
  // actors does not take the common lock once for each.
  [[gnu::noinline]] void ScheduleCommon(Runnable& runnable, Worker* full) {
    Runnable* const one = &runnable;
    ScheduleCommon({&one, 1}, full);
  }
  void ScheduleCommon(std::span<Runnable* const> runnables, Worker* full);
  // Returns the first actor of the common queue, and moves the worker's share of the rest into its own queue, which
  // saves later visits. If has_searched is true, the caller must end its search next, which wakes others for the rest;
  // otherwise this function does that.
  [[gnu::noinline]] Runnable* TakeShare(Worker& self, bool has_searched);
  Runnable* TakeCommon(Worker& self, bool has_searched) {
    return common_size_.load(std::memory_order_relaxed) == 0 ? nullptr : TakeShare(self, has_searched);
  }
  // Searches for kSearch, or for less after a long sleep.
  Runnable* Search(Worker& self);
  static void SearchLonger(Worker& self) { self.search_ = std::min<Nanos>(2 * self.search_, ParkingTimes::kSearch); }
  // Notes the ends of all queues.
  void Mark(Worker& self, Nanos now);
  // Returns whether something still waits in another worker's queue that waited there at the last Mark.
  bool HasWaited(const Worker& self, size_t victim) const {
    return static_cast<int32_t>(self.marks_[victim] - workers_[victim]->queue_.head()) > 0;
  }
  static bool IsCrowded(const Worker& victim) { return victim.crowd_.marked() && OwnWaits(victim); }
  // Returns whether something has waited since the last Mark. If not, marks anew.
  bool SomethingWaits(Worker& self);
  // Steals from a queue in which something has waited for long enough since the last Mark. If there is none, and
  // nothing that may yet be, marks anew and returns null.
  Runnable* StealWhatWaits(Worker& self, Nanos now);
  // Takes the older half of the victim's queue, or a single actor if the worker's own queue is more than half full.
  static Runnable* StealHalf(Worker& self, Worker& victim) {
    return victim.queue_.Steal(self.queue_, self.queue_.size() > kCapacity / 2 ? 1 : (victim.queue_.size() + 1) / 2);
  }
  // Returns the worker to whose actors those of this worker send so much that it would be faster alone, or null.
  Worker* Partner(Worker& self);
  // Offers all actors in the worker's queue to the partner, and waits a moment for it to take them.
  void GiveWay(Worker& self, Worker& partner);
  // Takes the actors that another worker offers, and returns the first of them, if any.
  [[gnu::noinline]] Runnable* TakeOver(Worker& self);
  // Does what a busy worker does once in some turns. Returns an actor of another worker to run next, or null.
  [[gnu::noinline]] Runnable* LookAround(Worker& self);
  // Returns an actor that has waited in another worker's queue for a watch period, if there is one, and moves others
  // that wait there into the worker's own queue.
  Runnable* LookWhileBusy(Worker& self);
  bool CommonWaits() const { return common_size_.load(std::memory_order_seq_cst) > 0; }
  static bool OwnWaits(const Worker& self) { return self.queue_.tail() != self.queue_.head(); }

  std::vector<std::unique_ptr<Worker>> workers_;
  BasicParking<Platform, Rules> parking_;
  CacheLineGap before_common_;
  typename Platform::Mutex common_mutex_;
  std::deque<Runnable*> common_ TROUPE_GUARDED_BY(common_mutex_);
  bool has_ended_ TROUPE_GUARDED_BY(common_mutex_) = false;
  typename Platform::template Atomic<size_t> common_size_{0};  // the size of common_, for looks without the lock
  CacheLineGap after_common_;                                  // each turn loads common_size_
};

template <typename Platform, typename Rules>
void BasicReadyWork<Platform, Rules>::SetNumaNodes(const std::vector<int>& nodes) {
  for (size_t thief = 0; thief < workers_.size(); ++thief) {
    std::vector<uint32_t>& victims = workers_[thief]->victims_;
    victims.clear();
    for (const bool same_node : {true, false}) {
      for (size_t i = 0; i < workers_.size(); ++i) {
        if (i != thief && (nodes[i] == nodes[thief]) == same_node) victims.push_back(static_cast<uint32_t>(i));
      }
    }
  }
}

template <typename Platform, typename Rules>
void BasicReadyWork<Platform, Rules>::ScheduleCommon(std::span<Runnable* const> runnables, Worker* full) {
  {
    BasicMutexLock lock(common_mutex_);
    // After Stop no worker takes the Runnable, and its owner may destroy it, so it must not stay here.
    if (has_ended_) return;
    if (full != nullptr) full->queue_.Spill(/*keep=*/kCapacity / 2, common_);
    for (Runnable* runnable : runnables) {
      runnable->SetHolder(nullptr);
      common_.push_back(runnable);
    }
    common_size_.store(common_.size(), std::memory_order_seq_cst);
  }
  parking_.CommonWorkCame();
}

template <typename Platform, typename Rules>
[[gnu::always_inline]] inline Runnable* BasicReadyWork<Platform, Rules>::Next(Worker& self) {
  if (--self.crossings_.turns_until_look == 0) [[unlikely]] {
    if (Runnable* runnable = LookAround(self)) return runnable;
  }
  if (self.offered_by_.load(std::memory_order_relaxed) != nullptr) [[unlikely]] {
    if (Runnable* runnable = TakeOver(self)) return runnable;
  }
  // While both queues hold work, they take turns: a turn can last milliseconds, and little work comes from outside, so
  // it would otherwise wait too long.
  if (common_size_.load(std::memory_order_relaxed) != 0) [[unlikely]] {
    self.common_is_next_ = !self.common_is_next_;
    if (self.common_is_next_) {
      if (Runnable* runnable = TakeShare(self, /*has_searched=*/false)) return runnable;
    }
  }
  if (Runnable* runnable = self.queue_.Pop()) [[likely]] {
    return runnable;
  }
  return TakeCommon(self, /*has_searched=*/false);
}

template <typename Platform, typename Rules>
Runnable* BasicReadyWork<Platform, Rules>::TakeShare(Worker& self, bool has_searched) {
  Runnable* first = nullptr;
  {
    BasicMutexLock lock(common_mutex_);
    if (common_.empty()) return nullptr;
    size_t share = std::min(common_.size() / workers_.size(), kMostTakenAtOnce);
    first = common_.front();
    first->SetHolder(&self.queue_.lock());
    common_.pop_front();
    // Only the half of the queue that is never spilled is filled, so that no actor comes back here without a turn.
    for (; share > 1 && self.queue_.size() < kCapacity / 2 && self.queue_.Push(common_.front()); --share)
      common_.pop_front();
    common_size_.store(common_.size(), std::memory_order_seq_cst);
  }
  if (has_searched) return first;
  if (OwnWaits(self)) parking_.OwnWorkCame();
  if (CommonWaits()) parking_.CommonWorkCame();
  return first;
}

template <typename Platform, typename Rules>
Runnable* BasicReadyWork<Platform, Rules>::Await(Worker& self) {
  using Awake = typename BasicParking<Platform, Rules>::Awake;
  self.crowd_.End();
  for (bool searches = parking_.BeginSearch();; searches = true) {
    if (searches) {
      Runnable* found = Search(self);
      if (found != nullptr || stopped()) {
        parking_.EndSearch([&] { return CommonWaits(); }, [&] { return OwnWaits(self); });
        return found;
      }
    }
    const Nanos slept = Platform::Now();
    const Awake awake = parking_.Sleep(
        self.place_, searches, [&] { return CommonWaits(); }, [&] { return SomethingWaits(self); });
    const Nanos lasted = Platform::Now() - slept;
    if (lasted > ParkingTimes::kLongSleep) self.search_ = ParkingTimes::kShortSearch;
    if (lasted < ParkingTimes::kSearch) SearchLonger(self);
    if (!parking_.kWokenSearches && awake == Awake::kWoken) return nullptr;
  }
}

template <typename Platform, typename Rules>
Runnable* BasicReadyWork<Platform, Rules>::Poll(Worker& self) {
  constexpr uint32_t kPollsPerYield = 1024;
  self.crowd_.End();
  // No worker sleeps, so none has to be woken, and parking_ need not know of this search.
  for (uint32_t polls = 1; !stopped(); ++polls) {
    if (Runnable* found = TakeCommon(self, /*has_searched=*/true)) return found;
    if (Runnable* found = self.victims_.empty() ? nullptr : StealWhatWaits(self, Platform::Now())) return found;
    Platform::Pause();
    // Other threads may need this CPU after all, for example when the cpuset has shrunk.
    if (polls % kPollsPerYield == 0) Platform::YieldCore();
  }
  return nullptr;
}

template <typename Platform, typename Rules>
Runnable* BasicReadyWork<Platform, Rules>::Search(Worker& self) {
  Runnable* found = TakeCommon(self, /*has_searched=*/true);
  // The thread that waits for the result of the last turn may need this very core, so it comes first.
  if (found == nullptr) Platform::YieldCore();
  const Nanos begin = Platform::Now(), end = begin + self.search_;
  // When the clock jumps, somebody else has run on this core meanwhile. The search is then at the expense of others, so
  // it ends.
  for (Nanos now = begin, last = begin; found == nullptr && now < end && now - last < ParkingTimes::kJump && !stopped();
       last = std::exchange(now, Platform::Now())) {
    found = TakeCommon(self, /*has_searched=*/true);
    if (found == nullptr) found = StealWhatWaits(self, now);
    Platform::Pause();
    // The thread that would bring work may be waiting for this very core.
    if (found == nullptr) Platform::YieldCore();
  }
  if (found != nullptr) SearchLonger(self);
  return found;
}

template <typename Platform, typename Rules>
void BasicReadyWork<Platform, Rules>::Mark(Worker& self, Nanos now) {
  self.marked_ = now;
  for (size_t i = 0; i < workers_.size(); ++i) self.marks_[i] = workers_[i]->queue_.tail();
}

template <typename Platform, typename Rules>
bool BasicReadyWork<Platform, Rules>::SomethingWaits(Worker& self) {
  for (size_t i = 0; i < workers_.size(); ++i) {
    if (HasWaited(self, i) || IsCrowded(*workers_[i])) return true;
  }
  Mark(self, Platform::Now());
  return false;
}

template <typename Platform, typename Rules>
Runnable* BasicReadyWork<Platform, Rules>::StealWhatWaits(Worker& self, Nanos now) {
  if (now - self.marked_ < ParkingTimes::kPatience) return nullptr;
  for (const uint32_t i : self.victims_) {
    Worker& victim = *workers_[i];
    const bool crowded = IsCrowded(victim);
    if (!crowded && !HasWaited(self, i)) continue;
    if (now.count() < victim.spared_until_.load(std::memory_order_relaxed)) continue;
    Runnable* const first = StealHalf(self, victim);
    if (first == nullptr) continue;
    if (crowded) victim.crowd_.Unmark();
    return first;
  }
  Mark(self, now);
  return nullptr;
}

template <typename Platform, typename Rules>
Runnable* BasicReadyWork<Platform, Rules>::LookWhileBusy(Worker& self) {
  const Nanos now = Platform::Now();
  // Long turns come to this place rarely, so the clock is read after fewer of them.
  Nanos since = now - std::exchange(self.looked_, now);
  if (since * 4 < ParkingTimes::kWatchPeriod && self.turns_per_look_ < kMostTurnsPerLook) self.turns_per_look_ *= 2;
  for (; since > ParkingTimes::kWatchPeriod && self.turns_per_look_ > kFewestTurnsPerLook; since /= 2)
    self.turns_per_look_ /= 2;
  if (now - self.marked_ < ParkingTimes::kWatchPeriod) return nullptr;
  for (const uint32_t i : self.victims_) {
    if (!HasWaited(self, i)) continue;
    Runnable* first = StealHalf(self, *workers_[i]);
    if (first == nullptr) continue;
    if (OwnWaits(self)) parking_.OwnWorkCame();
    return first;
  }
  Mark(self, now);
  return nullptr;
}

template <typename Platform, typename Rules>
Runnable* BasicReadyWork<Platform, Rules>::LookAround(Worker& self) {
  if (Worker* partner = Partner(self)) GiveWay(self, *partner);
  if (self.queue_.size() < 2) {
    self.crowd_.End();
  } else {
    self.crowd_.Continue(self.turns_per_look_);
  }
  Runnable* const found = Rules::kBusyWorkerLooks && parking_.nobody_observes() ? LookWhileBusy(self) : nullptr;
  self.crossings_.turns_until_look = self.turns_per_look_;
  return found;
}

template <typename Platform, typename Rules>
auto BasicReadyWork<Platform, Rules>::Partner(Worker& self) -> Worker* {
  const uint32_t crossings = self.crossings_.lead;
  if (crossings < internal::Crossings::kMany) return nullptr;
  const Nanos now = Platform::Now();
  const Nanos since = now - std::exchange(self.crossed_, now);
  self.crossings_.lead = 0;
  if (since > crossings * ParkingTimes::kCrossing) return nullptr;
  // The worker of another dispatcher or system is not found here.
  for (const std::unique_ptr<Worker>& worker : workers_) {
    if (&worker->lock() == self.crossings_.partner) return worker.get();
  }
  return nullptr;
}

template <typename Platform, typename Rules>
void BasicReadyWork<Platform, Rules>::GiveWay(Worker& self, Worker& partner) {
  constexpr auto kRelaxed = std::memory_order_relaxed;  // the queue's lock orders all that is handed over
  const Nanos begin = Platform::Now();
  if (begin < self.next_offer_ || !OwnWaits(self)) return;
  Worker* offering = nullptr;
  if (!partner.offered_by_.compare_exchange_strong(offering, &self, kRelaxed, kRelaxed)) return;
  while (OwnWaits(self) && Platform::Now() - begin < ParkingTimes::kPatience) {
    // When two workers make offers to each other, the same one of them always withdraws its own.
    if (self.offered_by_.load(kRelaxed) == &partner && std::less<>()(&self, &partner)) break;
    Platform::YieldCore();
  }
  partner.offered_by_.store(nullptr, kRelaxed);
  // A partner with long turns takes no offers, and the waits for it must take a twentieth of the time at most.
  if (OwnWaits(self)) self.next_offer_ = begin + 20 * (Platform::Now() - begin);
}

template <typename Platform, typename Rules>
Runnable* BasicReadyWork<Platform, Rules>::TakeOver(Worker& self) {
  Worker* const offering = self.offered_by_.load(std::memory_order_relaxed);
  Runnable* const first = offering == nullptr ? nullptr : offering->queue_.Steal(self.queue_, kCapacity);
  if (first == nullptr) return nullptr;
  self.spared_until_.store((Platform::Now() + ParkingTimes::kTogether).count(), std::memory_order_relaxed);
  if (OwnWaits(self)) parking_.OwnWorkCame();
  return first;
}

template <typename Platform, typename Rules>
void BasicReadyWork<Platform, Rules>::Stop() {
  {
    BasicMutexLock lock(common_mutex_);
    has_ended_ = true;
    common_.clear();
    common_size_.store(0, std::memory_order_seq_cst);
  }
  parking_.Stop();
}

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_READY_WORK_H_
