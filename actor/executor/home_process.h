// A fork copies objects, but not their threads. This tells an object that it is such a copy, so that it can fail with
// an error instead of waiting for a thread that the child does not have. Neither can an object wait for the thread that
// destroys it, which happens to a static one when a handler calls exit().
#ifndef TROUPE_ACTOR_EXECUTOR_HOME_PROCESS_H_
#define TROUPE_ACTOR_EXECUTOR_HOME_PROCESS_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <thread>

#include "absl/status/status.h"

namespace troupe::internal {

// Rises in the child of each fork. Reading it is cheaper than asking for the process ID.
extern constinit std::atomic<uint32_t> fork_depth;

// The process in which this object was constructed.
class HomeProcess {
 public:
  // Whether the caller runs in a process that was forked from that one.
  bool left() const { return depth_ != fork_depth.load(std::memory_order_relaxed); }

 private:
  uint32_t depth_ = fork_depth.load(std::memory_order_relaxed);
};

// kFailedPrecondition, for a call that was not started. `what` is a noun such as "the actor system".
absl::Status ForkedError(const char* what);

// Each thread of an executor calls this first.
void WatchForExit();
// Whether this is a thread of an executor, and is destroying static objects because it has called exit().
bool ExitsOnExecutorThread();
// Waits for the thread's end, unless the thread is the caller and is in exit().
void JoinUnlessExiting(std::thread& thread);

// Leaks the object in the child of a fork, where its destructor would wait for the parent's threads.
struct DeleteAtHome {
  DeleteAtHome() = default;
  template <typename T>
  DeleteAtHome(std::default_delete<T>) {}  // lets std::make_unique initialize a HomePtr

  template <typename T>
  void operator()(T* object) const {
    if (!home.left()) delete object;
  }

  HomeProcess home;
};
template <typename T>
using HomePtr = std::unique_ptr<T, DeleteAtHome>;

}  // namespace troupe::internal

#endif  // TROUPE_ACTOR_EXECUTOR_HOME_PROCESS_H_
