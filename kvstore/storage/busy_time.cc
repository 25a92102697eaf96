#include "kvstore/storage/busy_time.h"

#include <ctime>
#include <set>

#include "actor/base/mutex.h"
#include "actor/base/random.h"

namespace troupe {
namespace {

constexpr int64_t kScopesPerSample = 8;

constinit thread_local const BusyTime* innermost_busy_time = nullptr;

// The choice is random, so that it does not keep step with work that alternates between short and long pieces.
bool TakesSample() {
  thread_local Random random(0);
  return random.Below(kScopesPerSample) == 0;
}

int64_t ThreadCpuNanos() {
  timespec now{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return int64_t{now.tv_sec} * 1'000'000'000 + now.tv_nsec;
}

struct BusyTimes {
  // It is never destroyed, because a node may still run while the process exits.
  static BusyTimes& Get() {
    static auto* const times = new BusyTimes;
    return *times;
  }

  Mutex mutex;
  std::set<const BusyTime*> all TROUPE_GUARDED_BY(mutex);
};

}  // namespace

BusyTime::Scope::Scope(BusyTime& busy) : busy_(busy), outer_(std::exchange(innermost_busy_time, &busy)) {
  if (outer_ != &busy && TakesSample()) began_nanos_ = ThreadCpuNanos();
}

BusyTime::Scope::~Scope() {
  innermost_busy_time = outer_;
  if (began_nanos_ < 0) return;
  busy_.nanos_.fetch_add((ThreadCpuNanos() - began_nanos_) * kScopesPerSample, std::memory_order_relaxed);
}

BusyTime::BusyTime(std::string resource, std::string index) : name_(std::move(resource), std::move(index)) {
  BusyTimes& times = BusyTimes::Get();
  MutexLock lock(times.mutex);
  times.all.insert(this);
}

BusyTime::~BusyTime() {
  BusyTimes& times = BusyTimes::Get();
  MutexLock lock(times.mutex);
  times.all.erase(this);
}

std::map<BusyTime::Name, double> BusyTime::OfProcess() {
  std::map<Name, double> seconds;
  BusyTimes& times = BusyTimes::Get();
  MutexLock lock(times.mutex);
  for (const BusyTime* busy : times.all) seconds[busy->name_] += static_cast<double>(busy->nanos_) / 1e9;
  return seconds;
}

}  // namespace troupe
