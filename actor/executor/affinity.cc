#include "actor/executor/affinity.h"

#include <glog/logging.h>

#include "actor/executor/cpu_list.h"
#include "actor/platform/platform.h"

namespace troupe {
namespace {

// Empty unless this thread is pinned.
std::vector<int>& CpusBeforePinning() {
  struct Pinning {
    std::vector<int> cpus_before;
  };
  return platform::ThreadLocal<Pinning>().cpus_before;
}

}  // namespace

std::vector<int> AllowedCpus() {
  return CpusBeforePinning().empty() ? internal::CpusOfThisThread() : CpusBeforePinning();
}

UnpinnedScope::UnpinnedScope() {
  if (CpusBeforePinning().empty()) return;
  pinned_to_ = internal::CpusOfThisThread();
  // This fails only if the cpuset has lost all of those CPUs, and then there is no better place.
  platform::SetThreadAffinity(CpusBeforePinning()).IgnoreError();
}

UnpinnedScope::~UnpinnedScope() { internal::RestrictThisThread(pinned_to_); }

namespace internal {

std::vector<int> CpusOfThisThread() { return platform::ThreadAffinity(); }

void RestrictThisThread(const std::vector<int>& cpus) {
  if (cpus.empty()) return;
  const absl::Status status = platform::SetThreadAffinity(cpus);
  LOG_IF(WARNING, !status.ok()) << "a thread keeps its CPUs, because it cannot be bound to " << FormatCpuList(cpus)
                                << ": " << status.message();
}

void PinThisThread(const std::vector<int>& cpus) {
  if (cpus.empty()) return;
  CpusBeforePinning() = AllowedCpus();
  RestrictThisThread(cpus);
}

}  // namespace internal
}  // namespace troupe
