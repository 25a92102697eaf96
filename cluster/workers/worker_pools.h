// The logic of WorkerPoolService, below gRPC. The main header of this module.
//
// A task stays with the node that received its Submit (task_queues.h), which announces to all nodes that the pool has
// tasks. A node whose workers have free credits (worker_group.h) borrows some. Each BorrowRequest also returns results
// and lists the tasks that the borrower still holds, so any lost message is repaired by the next one. The lender
// requeues a task when its worker disconnects, or when the borrower has been silent for kLoanTtl. There is no
// coordinator, and no quorum is needed.
//
// Read next: task_queues.h, worker_group.h, pool_broker.h.
#ifndef TROUPE_CLUSTER_WORKERS_WORKER_POOLS_H_
#define TROUPE_CLUSTER_WORKERS_WORKER_POOLS_H_

#include <cstdint>
#include <memory>

#include "actor/base/time.h"
#include "actor/executor/executor.h"
#include "actor/message/address.h"
#include "cluster/operators/done.h"
#include "cluster/streams/client_stream.h"
#include "troupe/messaging/v1/worker_pools.pb.h"

namespace troupe {

class Cluster;

namespace workers {
class PoolBroker;
class PoolTable;
}  // namespace workers

// For one node.
struct WorkerPoolStats {
  uint64_t workers = 0;
  uint64_t queued = 0;
  uint64_t running = 0;
  uint64_t completed = 0;
  uint64_t redelivered = 0;
  uint64_t rejected = 0;  // submits that found a queue full
};

// Thread-safe. Destroy it before the cluster and its actor system. Sessions and the handles of submits may outlive it.
class WorkerPools {
 public:
  // Call this before the cluster starts, and the constructor after.
  static void Expose(Cluster& cluster);

  // `run` must be random, to tell this run of the node from all others.
  WorkerPools(Cluster& cluster, uint64_t run);
  ~WorkerPools();
  WorkerPools(const WorkerPools&) = delete;
  WorkerPools& operator=(const WorkerPools&) = delete;

  // Releasing the handle cancels the tasks that no worker has yet. The timeout is capped at 10 minutes.
  [[nodiscard]] std::shared_ptr<void> Submit(messaging::v1::SubmitRequest request, Duration timeout,
                                             Done<messaging::v1::SubmitResponse> done);
  std::unique_ptr<ClientSession<messaging::v1::WorkRequest>> Work(std::shared_ptr<ClientSink> sink);
  void List(Duration timeout, Done<messaging::v1::ListWorkerPoolsResponse> done);

  WorkerPoolStats stats() const;

 private:
  Executor& executor_;
  const std::shared_ptr<workers::PoolTable> table_;
  const Address<workers::PoolBroker> broker_;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_WORKERS_WORKER_POOLS_H_
