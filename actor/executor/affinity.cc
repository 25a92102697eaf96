#include "actor/executor/affinity.h"

#include <glog/logging.h>
#include <sched.h>

#include <array>

#include "actor/executor/cpu_list.h"

namespace troupe {
namespace {

// sched_getaffinity fails if the mask is smaller than the kernel's.
using AffinityMask = std::array<cpu_set_t, kMaxCpus / CPU_SETSIZE>;

// Empty unless this thread is pinned.
thread_local std::vector<int> cpus_before_pinning;

bool SetAffinity(const std::vector<int>& cpus) {
  AffinityMask mask = {};
  for (const int cpu : cpus) CPU_SET_S(cpu, sizeof(mask), mask.data());
  return sched_setaffinity(0, sizeof(mask), mask.data()) == 0;
}

}  // namespace

std::vector<int> AllowedCpus() {
  return cpus_before_pinning.empty() ? internal::CpusOfThisThread() : cpus_before_pinning;
}

UnpinnedScope::UnpinnedScope() {
  if (cpus_before_pinning.empty()) return;
  pinned_to_ = internal::CpusOfThisThread();
  // This fails only if the cpuset has lost all of those CPUs, and then there is no better place.
  SetAffinity(cpus_before_pinning);
}

UnpinnedScope::~UnpinnedScope() { internal::RestrictThisThread(pinned_to_); }

namespace internal {

std::vector<int> CpusOfThisThread() {
  AffinityMask mask = {};
  std::vector<int> cpus;
  if (sched_getaffinity(0, sizeof(mask), mask.data()) != 0) return cpus;
  for (int cpu = 0; cpu < kMaxCpus; ++cpu) {
    if (CPU_ISSET_S(cpu, sizeof(mask), mask.data())) cpus.push_back(cpu);
  }
  return cpus;
}

void RestrictThisThread(const std::vector<int>& cpus) {
  if (cpus.empty() || SetAffinity(cpus)) return;
  PLOG(WARNING) << "a thread keeps its CPUs, because it cannot be bound to " << FormatCpuList(cpus);
}

void PinThisThread(const std::vector<int>& cpus) {
  if (cpus.empty()) return;
  cpus_before_pinning = AllowedCpus();
  RestrictThisThread(cpus);
}

}  // namespace internal
}  // namespace troupe
