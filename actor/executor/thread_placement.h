// The choice of CPUs for an executor's threads. It is a pure function of the options and the allowed CPUs.
//
// A dispatcher that lists CPUs has them to itself: all other threads of the executor get the rest. Pinned workers take
// one CPU of each physical core before they take a second one of any. They fill one NUMA node's cores before the next
// node's, since messages between nodes cost more. More workers than CPUs share them evenly.
//
// Read next: thread_executor_options.h, affinity.h (how threads are bound), ready_work.h (stealing).
#ifndef TROUPE_ACTOR_EXECUTOR_THREAD_PLACEMENT_H_
#define TROUPE_ACTOR_EXECUTOR_THREAD_PLACEMENT_H_

#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "actor/executor/thread_executor_options.h"

namespace troupe {

struct WorkerPlacement {
  std::vector<int> cpus;  // empty for a worker that runs where the executor's other threads do
  // Set for a pinned worker if the allowed CPUs span several NUMA nodes.
  std::optional<int> numa_node;
};

// The default binds nothing.
struct ThreadPlacement {
  std::vector<WorkerPlacement> workers;  // the shared ones
  // In the order of ThreadExecutorOptions::dispatchers. Empty for a dispatcher without CPUs of its own.
  std::vector<std::vector<WorkerPlacement>> dispatchers;
  // For the threads that have no CPUs above. Empty if they may use all.
  std::vector<int> other_cpus;
};

// `allowed` is what AllowedCpus returns, and `processors` what AvailableProcessors does. Fails with kInvalidArgument if
// a list is malformed or the options contradict each other, and with kFailedPrecondition if a CPU is not allowed or
// none is left for the shared workers.
absl::StatusOr<ThreadPlacement> PlaceThreads(const ThreadExecutorOptions& options, const std::vector<int>& allowed,
                                             int processors);

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_THREAD_PLACEMENT_H_
