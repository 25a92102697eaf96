// The options of a ThreadExecutor. Programs may initialize them by position, so new members go at the end.
#ifndef TROUPE_ACTOR_EXECUTOR_THREAD_EXECUTOR_OPTIONS_H_
#define TROUPE_ACTOR_EXECUTOR_THREAD_EXECUTOR_OPTIONS_H_

#include <cstddef>
#include <string>
#include <vector>

#include "actor/base/time.h"
#include "actor/executor/cpu_topology.h"

namespace troupe {

struct ThreadExecutorOptions {
  // The number of shared workers; 0 means one for each processor that the process may use (processors.h).
  int workers = 0;
  // The number of blocking threads. Their work waits for the disk and not for a core; a few suffice, since writes are
  // gathered before they come here.
  int blocking_threads = 4;
  // What is added to the niceness (nice(1)) of the blocking threads, so that workers get a busy core before them.
  int blocking_nice = 10;
  // The number of pieces of blocking work that may wait for a thread.
  size_t blocking_queue_limit = 4096;
  // The number of messages that an actor handles before its worker turns to the next actor.
  int messages_per_turn = 64;
  // A handler that holds a worker for longer than this is reported (stall_detector.h). Infinite: no handler is.
  Duration stall_limit = absl::Milliseconds(100);
  // Sets of workers beside the shared ones, for actors that ask for them by name (dispatch.h).
  struct Dispatcher {
    std::string name;
    int workers = 1;
    int messages_per_turn = 64;
    // CPUs of its own, such as "6-7". Its workers are pinned to them, and the executor's other threads keep off them.
    std::string cpus = {};
    // Idle workers poll for work and never sleep, so a message need not wake one. Needs a CPU in `cpus` for each.
    bool busy_wait = false;
  };
  std::vector<Dispatcher> dispatchers = {};
  // The number of actors that may have a thread of their own at the same time.
  int pinned_limit = 64;
  // Binds each shared worker to one CPU (thread_placement.h). Threads that a handler starts need an UnpinnedScope.
  bool pin_workers = false;
  // The CPUs for the shared workers, such as "0-3,8"; empty for all that are allowed and belong to no dispatcher. If
  // `workers` is 0, there is at most one worker for each.
  std::string cpus = {};
  // From ReadCpuTopology (troupe/topology.h). Without it, each CPU counts as a core, and all as one NUMA node.
  CpuTopology topology = {};
  // The threads for RunInBackground, and what is added to their niceness. Without any, it uses the blocking threads.
  int background_threads = 0;
  int background_nice = 10;
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_THREAD_EXECUTOR_OPTIONS_H_
