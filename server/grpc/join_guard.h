// Rejects the RPCs of a node that is waiting to join a cluster or is quarantined, in a way that makes clients try their
// next endpoint. That includes GetStatus, whose error carries the status: `troupe backup` would otherwise take the ID
// and the number of shards from this node, and the data from another cluster.
#ifndef TROUPE_SERVER_GRPC_JOIN_GUARD_H_
#define TROUPE_SERVER_GRPC_JOIN_GUARD_H_

#include <atomic>
#include <string>

#include "absl/status/status.h"
#include "actor/base/mutex.h"
#include "server/grpc/tracked_calls.h"
#include "server/rpc/rpc_call.h"

namespace troupe {

class Quarantine;

// Thread-safe. It must outlive the methods that it wraps.
class JoinGuard {
 public:
  // New calls fail with `rejection` from now on. OK lets them through, as at the start.
  void SetRejection(absl::Status rejection);

  // Call it before Wrap.
  void Follow(const Quarantine& quarantine) { quarantine_ = &quarantine; }
  void Wrap(RpcMethod& method);
  // Ends the watches and long polls that began before the quarantine, such as a wait for a lock.
  void EndWaitingCalls();

 private:
  absl::Status Check() const;
  bool OnProbation() const;

  const Quarantine* quarantine_ = nullptr;
  std::atomic<bool> rejecting_{false};  // spares the calls of a joined node the lock
  mutable Mutex mutex_;
  absl::Status rejection_ TROUPE_GUARDED_BY(mutex_);
  TrackedCalls waiting_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_JOIN_GUARD_H_
