#include "actor/timers/timer_service.h"

#include <algorithm>
#include <chrono>
#include <unordered_map>
#include <utility>

#include "actor/base/callback_guard.h"
#include "actor/base/mutex.h"

namespace troupe {

struct alignas(64) internal::TimerShard {
  SpinLock mutex;
  bool stopped TROUPE_GUARDED_BY(mutex) = false;
  uint64_t next_id TROUPE_GUARDED_BY(mutex) = 1;
  TimerWheel wheel TROUPE_GUARDED_BY(mutex);
  std::unordered_map<uint64_t, TimerService::Callback*> callbacks TROUPE_GUARDED_BY(mutex);  // each holds a reference
};

namespace {
constinit internal::CallbackGuard timer_guard("a timer's callback");
}  // namespace

// A timer of RunAt. The thread that takes it out of its shard's map decides whether the callback runs.
class TimerService::Callback final : public Deadline {
 public:
  Callback(internal::TimerShard& shard, absl::AnyInvocable<void()> callback)
      : home_(shard), callback_(std::move(callback)) {}

  void Expire(const absl::Status& status) override {
    {
      SpinLockHeld lock(home_.mutex);
      if (home_.callbacks.erase(id) == 0) return;
    }
    if (absl::IsDeadlineExceeded(status)) timer_guard.Run(callback_);
    Unref();
  }

  TimerId id = 0;

 private:
  void OnUnreferenced() override { delete this; }

  internal::TimerShard& home_;
  absl::AnyInvocable<void()> callback_;
};

TimerService::TimerService(Instant now) : shards_(new internal::TimerShard[kShards]) {
  // Moves the wheels to the present, so that the first look does not find wheels that are years behind.
  FireDue(now);
}

TimerService::~TimerService() = default;

internal::TimerShard& TimerService::OfThisThread() {
  static std::atomic<size_t> next{0};
  static thread_local const size_t shard = next.fetch_add(1) % kShards;
  return shards_[shard];
}

void TimerService::Insert(internal::TimerShard& shard, Deadline& deadline, Instant when) TROUPE_REQUIRES(shard.mutex) {
  uint64_t tick = TimerWheel::kNever;
  // Rounded up, so that the deadline is never early.
  if (when != Instant::Never()) {
    tick = when.nanos() <= 0 ? 0 : (static_cast<uint64_t>(when.nanos() - 1) >> kTickShift) + 1;
  }
  shard.wheel.Insert(deadline, tick);
  deadline.shard_.store(&shard, std::memory_order_release);
}

void TimerService::CallFor(Instant when) {
  if (when.nanos() >= next_look_.load()) return;
  // Taking the mutex makes sure that the thread is already waiting, and cannot miss the notification.
  { MutexLock lock(mutex_); }
  changed_.NotifyOne();
}

[[gnu::flatten]] bool TimerService::Arm(Deadline& deadline, Instant when) {
  internal::TimerShard& shard = OfThisThread();
  {
    SpinLockHeld lock(shard.mutex);
    if (shard.stopped) return false;
    Insert(shard, deadline, when);
  }
  CallFor(when);
  return true;
}

void TimerService::Disarm(Deadline& deadline) {
  internal::TimerShard* shard = deadline.shard_.load(std::memory_order_acquire);
  if (shard == nullptr) return;
  SpinLockHeld lock(shard->mutex);
  if (!deadline.armed()) return;
  shard->wheel.Remove(deadline);
  deadline.shard_.store(nullptr, std::memory_order_release);
}

TimerId TimerService::RunAt(Instant when, absl::AnyInvocable<void()> callback) {
  internal::TimerShard& shard = OfThisThread();
  auto* timer = new Callback(shard, std::move(callback));
  TimerId id = 0;
  bool stopped = false;
  {
    SpinLockHeld lock(shard.mutex);
    id = shard.next_id++ * kShards + static_cast<size_t>(&shard - shards_.get());
    timer->id = id;
    stopped = shard.stopped;
    if (!stopped) {
      shard.callbacks.emplace(id, timer);
      Insert(shard, *timer, when);
    }
  }
  if (stopped) {
    timer->Unref();
  } else {
    CallFor(when);
  }
  return id;
}

bool TimerService::Cancel(TimerId id) {
  internal::TimerShard& shard = shards_[id % kShards];
  Callback* timer = nullptr;
  {
    SpinLockHeld lock(shard.mutex);
    auto entry = shard.callbacks.find(id);
    if (entry == shard.callbacks.end()) return false;
    timer = entry->second;
    shard.callbacks.erase(entry);
  }
  Disarm(*timer);
  // Destroyed outside the lock: the destructor of what the callback holds may call back into this object.
  timer->Unref();
  return true;
}

Instant TimerService::Earliest() {
  uint64_t earliest = TimerWheel::kNever;
  for (size_t i = 0; i < kShards; ++i) {
    SpinLockHeld lock(shards_[i].mutex);
    earliest = std::min(earliest, shards_[i].wheel.NextTick());
  }
  // The last ticks of the wheel lie beyond the end of time.
  constexpr uint64_t kEnd = static_cast<uint64_t>(Instant::Never().nanos()) >> kTickShift;
  return earliest > kEnd ? Instant::Never() : Instant::FromNanos(static_cast<int64_t>(earliest << kTickShift));
}

void TimerService::FireDue(Instant now) {
  const uint64_t tick = static_cast<uint64_t>(std::max<int64_t>(now.nanos(), 0)) >> kTickShift;
  for (size_t i = 0; i < kShards; ++i) {
    internal::TimerShard& shard = shards_[i];
    bool more = true;
    while (more) {
      SpinLockHeld lock(shard.mutex);
      more = shard.wheel.Advance(tick, kStepsPerLock, [this](TimerWheel::Entry& entry) {
        auto& deadline = static_cast<Deadline&>(entry);
        // The reference is taken before the deadline counts as disarmed: after that, its last owner may delete it
        // without taking the lock.
        const bool alive = deadline.TryRef();
        deadline.shard_.store(nullptr, std::memory_order_release);
        if (alive) due_.push_back(&deadline);
      });
    }
  }
  if (due_.empty()) return;
  auto by_tick = [](const Deadline* a, const Deadline* b) { return a->tick() < b->tick(); };
  if (!std::is_sorted(due_.begin(), due_.end(), by_tick)) std::stable_sort(due_.begin(), due_.end(), by_tick);
  End(due_, absl::DeadlineExceededError("no answer before the deadline"));
}

void TimerService::End(std::vector<Deadline*>& ended, const absl::Status& status) {
  for (Deadline* deadline : ended) {
    deadline->Expire(status);
    deadline->Unref();
  }
  ended.clear();
}

void TimerService::Run(absl::FunctionRef<Instant()> clock) {
  MutexLock lock(mutex_);
  while (!stopped_) {
    // Reset before the wheels are read: a thread that arms a deadline on a wheel already read sees Never here, and
    // calls.
    next_look_.store(Instant::Never().nanos());
    const Instant next = Earliest();
    next_look_.store(next.nanos());
    if (next == Instant::Never()) {
      changed_.Wait(mutex_);
      continue;
    }
    const Instant now = clock();
    if (now < next) {
      changed_.WaitUntil(mutex_, std::chrono::steady_clock::time_point(std::chrono::nanoseconds(next.nanos())));
      continue;
    }
    MutexUnlock unlock(mutex_);
    FireDue(now);
  }
}

void TimerService::Stop() {
  {
    MutexLock lock(mutex_);
    stopped_ = true;
  }
  changed_.NotifyAll();
  std::vector<Deadline*> all;
  for (size_t i = 0; i < kShards; ++i) {
    internal::TimerShard& shard = shards_[i];
    SpinLockHeld lock(shard.mutex);
    shard.stopped = true;
    shard.wheel.Clear([&all](TimerWheel::Entry& entry) {
      auto& deadline = static_cast<Deadline&>(entry);
      const bool alive = deadline.TryRef();
      deadline.shard_.store(nullptr, std::memory_order_release);
      if (alive) all.push_back(&deadline);
    });
  }
  End(all, Deadline::ExecutorEnded());
}

}  // namespace troupe
