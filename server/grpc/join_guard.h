// Rejects the RPCs of a node that is waiting to join a cluster, in a way that makes clients try their next endpoint.
#ifndef TROUPE_SERVER_GRPC_JOIN_GUARD_H_
#define TROUPE_SERVER_GRPC_JOIN_GUARD_H_

#include <atomic>
#include <string>

#include "absl/status/status.h"
#include "actor/base/mutex.h"
#include "server/rpc/rpc_call.h"

namespace troupe {

// Thread-safe. It must outlive the methods that it wraps.
class JoinGuard {
 public:
  // New calls fail with `rejection` from now on. OK lets them through, as at the start.
  void SetRejection(absl::Status rejection);

  void Wrap(const std::string& name, RpcMethod& method) const;

 private:
  absl::Status Check() const;

  std::atomic<bool> rejecting_{false};  // spares the calls of a joined node the lock
  mutable Mutex mutex_;
  absl::Status rejection_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_JOIN_GUARD_H_
