// The number of processors that this process can keep busy, from which thread counts are derived.
#ifndef TROUPE_ACTOR_EXECUTOR_PROCESSORS_H_
#define TROUPE_ACTOR_EXECUTOR_PROCESSORS_H_

namespace troupe {

// The processors in the calling thread's CPU affinity mask, or the cgroup's CPU quota (cgroup.h) if that is lower.
// At least 1. Each call reads several files.
int AvailableProcessors();

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_PROCESSORS_H_
