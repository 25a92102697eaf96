// The logic of troupe.kv.v1.LockService, below gRPC.
//
// A lock is a queue of ordinary keys in one shard, each attached to a lease and ordered by version. The service keeps
// no durable state of its own, so any node can answer any call. A node's calls for one lock share their reads and one
// watch, and a release wakes only the next waiter. A call joins the queue and reads it in the same round trip, and can
// grant its lease in that write too (../leases/lease_granter.h).
//
// Read next: ../keyspace/lock_keys.h, lock_queue.h, queue_watch.h.
#ifndef TROUPE_KVSTORE_LOCKS_LOCK_SERVICE_H_
#define TROUPE_KVSTORE_LOCKS_LOCK_SERVICE_H_

#include <cstddef>
#include <memory>

#include "actor/base/time.h"
#include "cluster/operators/done.h"
#include "troupe/kv/v1/coordination.pb.h"

namespace troupe {

class Cluster;
class KvService;
class LeaseService;
class WatchService;

// Thread-safe, and never blocks. The cluster and the three services must outlive it, and their actor system must stop
// before it is destroyed.
class LockService {
 public:
  // More calls that would have to wait get kResourceExhausted.
  static constexpr size_t kMaxWaiters = 4096;

  LockService(Cluster& cluster, KvService& kv, LeaseService& leases, WatchService& watch,
              size_t max_waiters = kMaxWaiters);
  ~LockService();

  void Acquire(const kv::v1::AcquireLockRequest& request, Duration timeout, Done<kv::v1::AcquireLockResponse> done);
  void Release(const kv::v1::ReleaseLockRequest& request, Duration timeout, Done<kv::v1::ReleaseLockResponse> done);
  void Observe(const kv::v1::ObserveLockRequest& request, Duration timeout, Done<kv::v1::ObserveLockResponse> done);

  // The calls of Acquire and Observe that wait on this node now.
  size_t waiters() const;

 private:
  class Calls;
  const std::unique_ptr<Calls> calls_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_LOCKS_LOCK_SERVICE_H_
