#include "cluster/transport/event_loop.h"

#include <glog/logging.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <optional>
#include <utility>

#include "actor/executor/outside_batch.h"

namespace troupe {
namespace {

void Change(int epoll, int operation, int fd, uint32_t events) {
  epoll_event event{};
  event.events = events;
  event.data.fd = fd;
  // A socket that is not watched any more needs no event.
  if (epoll_ctl(epoll, operation, fd, &event) != 0) PCHECK(errno == ENOENT) << "epoll_ctl";
}

constinit thread_local EventLoop* loop_here = nullptr;

// The thread looks at the clock at least so often.
constexpr int kLongestWaitMs = 5000;
// For so long, the actors that one socket has woken wait for the other sockets.
constexpr Duration kBatchTime = absl::Microseconds(200);

}  // namespace

bool EventLoop::AtEndOfRound(Task task) {
  if (loop_here == nullptr) return false;
  loop_here->end_of_round_.push_back(std::move(task));
  return true;
}

void EventLoop::BeginRound() {
  const Instant last = std::exchange(round_began_, Now());
  if (round_began_ - last <= standstill_) return;
  LOG(WARNING) << "this process was paused for "
               << absl::FormatDuration(absl::Trunc(round_began_ - last, absl::Seconds(1)));
  std::vector<std::shared_ptr<Watcher>> watchers;
  for (const auto& [fd, watcher] : watchers_) watchers.push_back(watcher);
  for (const auto& watcher : watchers) watcher->OnStandstill();
}

void EventLoop::EndRound() {
  // A task may ask for another.
  while (!end_of_round_.empty()) {
    std::vector<Task> tasks;
    tasks.swap(end_of_round_);
    for (Task& task : tasks) task();
  }
}

EventLoop::EventLoop(Duration standstill)
    : epoll_(epoll_create1(EPOLL_CLOEXEC)),
      wake_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      standstill_(standstill),
      round_began_(Now()) {
  PCHECK(epoll_ >= 0 && wake_ >= 0) << "a node needs descriptors for its network";
  Change(epoll_, EPOLL_CTL_ADD, wake_, EPOLLIN);
  thread_ = std::thread([this] { Run(); });
}

EventLoop::EventLoop(const char* name) : EventLoop() {
  Post([name] { pthread_setname_np(pthread_self(), name); });
}

EventLoop::~EventLoop() {
  Stop();
  close(wake_);
  close(epoll_);
}

Instant EventLoop::Now() {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  return Instant::FromNanos(std::chrono::duration_cast<std::chrono::nanoseconds>(now).count());
}

void EventLoop::Post(Task task) {
  {
    MutexLock lock(mutex_);
    tasks_.push_back(std::move(task));
    if (tasks_.size() > 1) return;  // the first has woken the loop, which takes them all
  }
  Wake();
}

void EventLoop::PostAfter(Duration delay, Task task) {
  {
    MutexLock lock(mutex_);
    later_.emplace(Now() + delay, std::move(task));
  }
  Wake();
}

void EventLoop::AwaitWritable(int fd) { Change(epoll_, EPOLL_CTL_MOD, fd, EPOLLIN | EPOLLOUT); }

void EventLoop::Watch(int fd, std::shared_ptr<Watcher> watcher) {
  watchers_[fd] = std::move(watcher);
  Change(epoll_, EPOLL_CTL_ADD, fd, EPOLLIN);
}

void EventLoop::Unwatch(int fd) {
  if (watchers_.erase(fd) > 0) Change(epoll_, EPOLL_CTL_DEL, fd, 0);
}

void EventLoop::Stop() {
  if (!thread_.joinable()) return;
  CHECK(thread_.get_id() != std::this_thread::get_id()) << "Stop waits for the callback that calls it";
  {
    MutexLock lock(mutex_);
    stopping_ = true;
  }
  Wake();
  thread_.join();
  watchers_.clear();
  // Tasks may own the loop's owner, and run their destructors without the lock.
  std::vector<Task> tasks;
  std::multimap<Instant, Task> later;
  MutexLock lock(mutex_);
  tasks.swap(tasks_);
  later.swap(later_);
}

void EventLoop::Wake() const {
  const uint64_t one = 1;
  // A full counter has woken the loop already.
  if (write(wake_, &one, sizeof one) < 0) PCHECK(errno == EAGAIN) << "eventfd";
}

void EventLoop::Run() {
  loop_here = this;
  std::array<epoll_event, 64> events;
  int wait_ms = 0;
  while (RunTasks(wait_ms)) {
    const int count = epoll_wait(epoll_, events.data(), events.size(), wait_ms);
    PCHECK(count >= 0 || errno == EINTR) << "epoll_wait";
    BeginRound();
    // Posted tasks stay outside of the batch: one may tell another thread that no callback is left.
    std::optional<OutsideBatch> batch(std::in_place);
    Instant flush_at = round_began_ + kBatchTime;
    for (int i = 0; i < count; ++i) {
      const int fd = events[static_cast<size_t>(i)].data.fd;
      const uint32_t what = events[static_cast<size_t>(i)].events;
      if (fd == wake_) {
        uint64_t ignored = 0;
        (void)!read(wake_, &ignored, sizeof ignored);
        continue;
      }
      // An event of this round may have come after all for a socket that an earlier one has ended.
      const auto found = watchers_.find(fd);
      if (found == watchers_.end()) continue;
      const std::shared_ptr<Watcher> watcher = found->second;
      if (what & EPOLLOUT) Change(epoll_, EPOLL_CTL_MOD, fd, EPOLLIN);
      watcher->OnReady((what & ~uint32_t{EPOLLOUT}) != 0, (what & EPOLLOUT) != 0);
      if (i + 1 < count && Now() >= flush_at) {
        OutsideBatch::Flush();
        flush_at = Now() + kBatchTime;
      }
    }
    batch.reset();
    EndRound();
  }
}

bool EventLoop::RunTasks(int& wait_ms) {
  std::vector<Task> due;
  {
    MutexLock lock(mutex_);
    if (stopping_) return false;
    due.swap(tasks_);
    const Instant now = Now();
    while (!later_.empty() && later_.begin()->first <= now) {
      due.push_back(std::move(later_.begin()->second));
      later_.erase(later_.begin());
    }
    // A task that is posted from now on wakes the loop, however long it meant to wait.
    wait_ms = kLongestWaitMs;
    if (!later_.empty()) {
      wait_ms = std::min(wait_ms, static_cast<int>(absl::ToInt64Milliseconds(later_.begin()->first - now)) + 1);
    }
  }
  for (Task& task : due) task();
  EndRound();
  return true;
}

}  // namespace troupe
