// The CPU affinity of the calling thread. All lists of CPUs are in ascending order.
#ifndef TROUPE_ACTOR_EXECUTOR_AFFINITY_H_
#define TROUPE_ACTOR_EXECUTOR_AFFINITY_H_

#include <vector>

namespace troupe {

// The CPUs that taskset and the cgroup's cpuset allow this thread. For a pinned worker, those that it had before it was
// pinned. Empty on macOS and Windows, and if the kernel does not tell.
std::vector<int> AllowedCpus();

// A new thread or process inherits the affinity of the thread that starts it. In this scope, a pinned worker has the
// CPUs of the executor's unpinned threads, so what it starts is not confined to its own CPU:
//
//   troupe::UnpinnedScope unpinned;
//   compressor_ = std::jthread(Compress);
//
// On other threads it does nothing. It must not span a co_await.
class UnpinnedScope {
 public:
  UnpinnedScope();
  UnpinnedScope(const UnpinnedScope&) = delete;
  UnpinnedScope& operator=(const UnpinnedScope&) = delete;
  ~UnpinnedScope();

 private:
  std::vector<int> pinned_to_;
};

namespace internal {

// The CPUs on which this thread may run at the moment.
std::vector<int> CpusOfThisThread();

// These two do nothing for an empty list. If the cpuset has lost all of the CPUs, they log a warning and the thread
// stays where it is. UnpinnedScope undoes only the second.
void RestrictThisThread(const std::vector<int>& cpus);
void PinThisThread(const std::vector<int>& cpus);

}  // namespace internal
}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_AFFINITY_H_
