#include "cluster/health/worker_watchdog.h"

#include <algorithm>

namespace troupe {
namespace {

template <typename Times>
std::vector<std::string> NamesUpTo(const Times& times, Duration latest) {
  std::vector<std::string> names;
  for (const auto& [name, time] : times) {
    if (time <= latest) names.push_back(name);
  }
  return names;
}

}  // namespace

void WorkerWatchdog::OnProgress() {
  MutexLock lock(mutex_);
  progress_ = clock_;
}

void WorkerWatchdog::OnDispatcherProgress(const std::string& dispatcher) {
  MutexLock lock(mutex_);
  dispatchers_[dispatcher] = clock_;
}

void WorkerWatchdog::OnStall(const std::string& actor, bool over) {
  MutexLock lock(mutex_);
  if (!over) {
    stalls_.emplace_back(actor, clock_);
  } else if (!stalls_.empty()) {
    // An actor that has terminated has lost its name. Then the latest stall is the best guess.
    const auto found = std::find_if(stalls_.rbegin(), stalls_.rend(), [&](const auto& s) { return s.first == actor; });
    stalls_.erase((found == stalls_.rend() ? stalls_.end() : found.base()) - 1);
  }
}

void WorkerWatchdog::Advance(Duration elapsed) {
  MutexLock lock(mutex_);
  clock_ += elapsed;
}

bool WorkerWatchdog::hung() const {
  MutexLock lock(mutex_);
  return clock_ - progress_ >= kLimit;
}

std::vector<std::string> WorkerWatchdog::BlockedActors() const {
  MutexLock lock(mutex_);
  return NamesUpTo(stalls_, clock_ - kLimit);
}

std::vector<std::string> WorkerWatchdog::HungDispatchers() const {
  MutexLock lock(mutex_);
  return NamesUpTo(dispatchers_, clock_ - kDispatcherLimit);
}

}  // namespace troupe
