// The queues and workers of all pools on one node, behind one lock. Clients' threads call it directly, so that no
// result or disconnect can be lost to a full mailbox. It leaves all traffic between nodes to its driver, PoolBroker.
#ifndef TROUPE_CLUSTER_WORKERS_POOL_TABLE_H_
#define TROUPE_CLUSTER_WORKERS_POOL_TABLE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "actor/message/future.h"
#include "cluster/streams/client_stream.h"
#include "cluster/workers/task_queues.h"
#include "cluster/workers/worker_group.h"
#include "troupe/internal/v1/task_loans.pb.h"
#include "troupe/messaging/v1/worker_pools.pb.h"

namespace troupe::workers {

struct PoolEffects {
  std::set<std::string> announcements;
  std::vector<std::pair<std::string, internal::v1::BorrowRequest>> requests;  // with the node to ask
  std::vector<std::pair<Reply<api::SubmitResponse>, api::SubmitResponse>> replies;
};

class PoolTable : public std::enable_shared_from_this<PoolTable> {
 public:
  explicit PoolTable(uint64_t run) : run_(run), queues_(run) {}

  // `wake` asks the driver to call TakeEffects, and returns whether it will. It runs under the lock.
  void SetDriver(std::function<bool()> wake);
  // Forgets the driver, and fails the submits that wait.
  void Close();

  // Takes a valid request that has tasks. Returns 0 if it has replied with an error, or else a number for Cancel.
  uint64_t Submit(api::SubmitRequest request, Reply<api::SubmitResponse> reply);
  void Cancel(uint64_t submission);

  uint64_t AddWorker(const api::WorkRequest::Open& open, std::shared_ptr<ClientSink> sink);
  // Calls `update` under the lock, if the pool has a group here.
  void UpdateGroup(const std::string& pool, absl::FunctionRef<void(WorkerGroup&)> update);

  internal::v1::BorrowResponse Lend(internal::v1::BorrowRequest request, Instant now);
  void Tick(Instant now);
  PoolEffects TakeEffects();

  // A pool that has both workers and tasks here appears twice.
  api::ListWorkerPoolsResponse List() const;
  TaskTotals totals() const;
  uint64_t rejected() const;

 private:
  void Wake() TROUPE_REQUIRES(mutex_);

  const uint64_t run_;
  mutable Mutex mutex_;
  std::function<bool()> wake_ TROUPE_GUARDED_BY(mutex_);
  bool woken_ TROUPE_GUARDED_BY(mutex_) = false;
  TaskQueues queues_ TROUPE_GUARDED_BY(mutex_);
  // A reply runs its caller's callback, so it is never used or destroyed under the lock.
  std::map<uint64_t, Reply<api::SubmitResponse>> replies_ TROUPE_GUARDED_BY(mutex_);
  TaskTotals totals_ TROUPE_GUARDED_BY(mutex_);
  std::map<std::string, WorkerGroup> groups_ TROUPE_GUARDED_BY(mutex_);
  std::set<std::string> changed_groups_ TROUPE_GUARDED_BY(mutex_);
  uint64_t next_worker_ TROUPE_GUARDED_BY(mutex_) = 1;
};

}  // namespace troupe::workers

#endif  // TROUPE_CLUSTER_WORKERS_POOL_TABLE_H_
