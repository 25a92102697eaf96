#include "actor/executor/thread_executor.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <random>
#include <utility>

#include "absl/strings/str_cat.h"
#include "actor/executor/processors.h"
#include "actor/executor/thread_platform.h"
#include "actor/executor/turn.h"
#include "actor/platform/platform.h"

namespace troupe {

template <typename T>
bool ThreadExecutor::Queue<T>::Push(T item, size_t limit) {
  {
    MutexLock lock(mutex_);
    if (closed_ || items_.size() >= limit) return false;
    items_.push_back(std::move(item));
  }
  not_empty_.NotifyOne();
  return true;
}

template <typename T>
bool ThreadExecutor::Queue<T>::Pop(T& item) {
  MutexLock lock(mutex_);
  not_empty_.Wait(mutex_, [this]() TROUPE_REQUIRES(mutex_) { return closed_ || !items_.empty(); });
  if (closed_) return false;
  item = std::move(items_.front());
  items_.pop_front();
  return true;
}

template <typename T>
void ThreadExecutor::Queue<T>::Close() {
  std::deque<T> dropped;  // destroyed outside the lock, since a destructor may call back into this object
  {
    MutexLock lock(mutex_);
    closed_ = true;
    dropped.swap(items_);
  }
  not_empty_.NotifyAll();
}

namespace {

int WorkersFor(const ThreadExecutorOptions& options, const ThreadPlacement& placement) {
  if (!placement.workers.empty()) return static_cast<int>(placement.workers.size());
  return options.workers > 0 ? options.workers : AvailableProcessors();
}

ThreadPlacement PlaceThreadsOrDie(const ThreadExecutorOptions& options) {
  absl::StatusOr<ThreadPlacement> placement = PlaceThreads(options, AllowedCpus(), AvailableProcessors());
  CHECK(placement.ok()) << placement.status().message();
  return *std::move(placement);
}

}  // namespace

absl::StatusOr<std::unique_ptr<ThreadExecutor>> ThreadExecutor::Create(const ThreadExecutorOptions& options) {
  const absl::StatusOr<ThreadPlacement> placement = PlaceThreads(options, AllowedCpus(), AvailableProcessors());
  if (!placement.ok()) return placement.status();
  return std::make_unique<ThreadExecutor>(options, *placement);
}

ThreadExecutor::ThreadExecutor(const ThreadExecutorOptions& options)
    : ThreadExecutor(options, PlaceThreadsOrDie(options)) {}

ThreadExecutor::ThreadExecutor(ThreadExecutorOptions options, const ThreadPlacement& placement)
    : options_(std::move(options)),
      workers_(*this, WorkersFor(options_, placement), options_.messages_per_turn, "worker",
               {.workers = placement.workers, .other_cpus = placement.other_cpus}),
      pinned_(*this, options_.pinned_limit, options_.messages_per_turn, placement.other_cpus),
      stall_detector_(options_.stall_limit),
      timers_(Now()) {
  for (const ThreadExecutorOptions::Dispatcher& dispatcher : options_.dispatchers) {
    Workers::Affinity affinity{.other_cpus = placement.other_cpus, .busy_wait = dispatcher.busy_wait};
    if (!placement.dispatchers.empty()) affinity.workers = placement.dispatchers.at(dispatchers_.size());
    dispatchers_.push_back(std::make_unique<DispatcherExecutor>(*this, dispatcher, affinity));
  }
  const UnpinnedScope unpinned;
  for (int i = 0; i < options_.blocking_threads; ++i) {
    threads_.emplace_back([this, cpus = placement.other_cpus] {
      internal::WatchForExit();
      internal::RestrictThisThread(cpus);
      Serve(blocking_, options_.blocking_nice);
    });
  }
  for (int i = 0; i < options_.background_threads; ++i) {
    threads_.emplace_back([this, cpus = placement.other_cpus] {
      internal::WatchForExit();
      internal::RestrictThisThread(cpus);
      platform::SetThreadName("background");
      Serve(background_, options_.background_nice);
    });
  }
  threads_.emplace_back([this, cpus = placement.other_cpus] {
    internal::WatchForExit();
    internal::RestrictThisThread(cpus);
    internal::ForbidWaiting();
    timers_.Run([this] { return Now(); });
  });
}

ThreadExecutor::~ThreadExecutor() { Stop(); }

Instant ThreadExecutor::Now() const { return Instant::FromNanos(ThreadPlatform::Now().count()); }
Instant ThreadExecutor::CoarseNow() const { return Instant::FromNanos(platform::CoarseSteadyTime().count()); }

uint64_t ThreadExecutor::Seed() {
  std::random_device device;
  return uint64_t{device()} << 32 | device();
}

absl::StatusOr<Executor*> ThreadExecutor::Place(const Dispatch& dispatch) {
  if (dispatch.where() == Dispatch::Where::kShared) return this;
  if (dispatch.where() == Dispatch::Where::kPinned) return pinned_.Start(dispatch.name());
  for (const auto& dispatcher : dispatchers_) {
    if (dispatcher->name() == dispatch.name()) return dispatcher.get();
  }
  const absl::string_view name(dispatch.name().data(), dispatch.name().size());
  return absl::NotFoundError(
      absl::StrCat("no dispatcher is named ", name, "; ThreadExecutorOptions::dispatchers declares them"));
}

bool ThreadExecutor::RunBlocking(absl::AnyInvocable<void()> work) {
  return blocking_.Push(std::move(work), options_.blocking_queue_limit);
}

bool ThreadExecutor::RunInBackground(absl::AnyInvocable<void()> work) {
  WorkQueue& queue = options_.background_threads > 0 ? background_ : blocking_;
  return queue.Push(std::move(work), options_.blocking_queue_limit);
}

void ThreadExecutor::Serve(WorkQueue& queue, int nice) {
  platform::AddThreadNiceness(nice);
  absl::AnyInvocable<void()> work;
  while (queue.Pop(work)) {
    blocking_guard_.Run(work);
    work = nullptr;
  }
}

Instant ThreadExecutor::DeadlineIn(Duration timeout) const {
  // The coarse clock steps by a hundredth of a second at most. The sum is counted in nanoseconds, which is cheaper than
  // adding durations, and the timeout is converted once for many asks, since converting takes longer than all the rest
  // here.
  static constinit thread_local struct {
    Duration timeout;
    int64_t nanos = 0;
  } last;
  if (timeout != last.timeout) {
    last.timeout = timeout;
    last.nanos = absl::ToInt64Nanoseconds(timeout);
  }
  const int64_t nanos = last.nanos;
  if (nanos < 100 * kCoarseNanos) return Now() + timeout;
  int64_t deadline = 0;
  if (__builtin_add_overflow(CoarseNow().nanos() + kCoarseNanos, nanos, &deadline)) return Instant::Never();
  return Instant::FromNanos(deadline);
}

void ThreadExecutor::Arm(Deadline& deadline, Instant when) {
  if (home_.left()) return deadline.Expire(internal::ForkedError("the actor system"));
  if (!timers_.Arm(deadline, when)) deadline.Expire(Deadline::ExecutorEnded());
}

void ThreadExecutor::OnStall(std::function<void(const internal::StalledTurn&)> callback) {
  if (options_.stall_limit == absl::InfiniteDuration()) return;
  on_stall_ = std::move(callback);
  workers_.OnActive([this] { LookForStallsSoon(); });
}

void ThreadExecutor::LookForStallsSoon() {
  RunAt(Now() + stall_detector_.period(), [this] { LookForStalls(); });
}

void ThreadExecutor::LookForStalls() {
  // Read before the look, so that a worker that falls asleep after its turn was looked at is looked at once more.
  const bool asleep = workers_.asleep();
  std::vector<internal::StalledTurn> stalls;
  workers_.VisitTurnMarks(
      [&](const std::vector<const internal::TurnMark*>& marks) { stalls = stall_detector_.Look(Now(), marks); });
  for (const internal::StalledTurn& turn : stalls) on_stall_(turn);
  if (!asleep || !workers_.EndActive()) LookForStallsSoon();
}

void ThreadExecutor::Stop() {
  CHECK(!home_.left()) << "the child of a fork cannot stop its parent's executor; end the child with _exit";
  MutexLock stop_lock(stop_mutex_);
  workers_.Stop();
  for (const auto& dispatcher : dispatchers_) dispatcher->Stop();
  pinned_.StopTurns();
  blocking_.Close();
  background_.Close();
  // Stopped before the join: a thread may wait for an answer that a deadline brings when the timers end.
  timers_.Stop();
  pinned_.Join();
  for (std::thread& thread : threads_) internal::JoinUnlessExiting(thread);
  threads_.clear();
}

}  // namespace troupe
