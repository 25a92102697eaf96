// gRPC cannot be used in the child of a fork while the parent's connections exist: it has lost its threads, and shares
// its sockets and its epoll set with the parent. So once a client has made a call, and until that client is destroyed,
// a forked child can use no client at all. Its calls fail with FAILED_PRECONDITION, and destroying a client there
// leaves the parent's connections alone. A client that has made no call before the fork has not started gRPC.
#ifndef TROUPE_CLIENTS_CPP_FORK_GUARD_H_
#define TROUPE_CLIENTS_CPP_FORK_GUARD_H_

#include <atomic>
#include <memory>

#include "absl/status/status.h"

namespace troupe::internal {

// Whether a client that still exists has started gRPC in a process that this one was forked from.
bool GrpcIsInherited();
// OK, or the error for a call in such a process.
absl::Status CheckNotForked();

// One client's use of gRPC. Thread-safe.
class GrpcUse {
 public:
  ~GrpcUse();
  // Call it before each use. Fails like CheckNotForked.
  absl::Status Begin();

 private:
  std::atomic<bool> begun_ = false;
};

// For the parts of a client, whose destructors would wait for the parent's threads.
struct DeleteUnlessForked {
  DeleteUnlessForked() = default;
  template <typename T>
  DeleteUnlessForked(std::default_delete<T>) {}  // lets std::make_unique initialize a ClientPtr

  template <typename T>
  void operator()(T* part) const {
    if (!GrpcIsInherited()) delete part;
  }
};
template <typename T>
using ClientPtr = std::unique_ptr<T, DeleteUnlessForked>;

}  // namespace troupe::internal

#endif  // TROUPE_CLIENTS_CPP_FORK_GUARD_H_
