// The actor that carries a PoolTable's messages between nodes. Each node has one, named `worker-pools/NODE`. A node
// borrows from itself by the same messages as from any other.
#ifndef TROUPE_CLUSTER_WORKERS_POOL_BROKER_H_
#define TROUPE_CLUSTER_WORKERS_POOL_BROKER_H_

#include <memory>
#include <set>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "actor/actor.h"
#include "cluster/cluster.h"
#include "cluster/workers/pool_table.h"
#include "troupe/internal/v1/task_loans.pb.h"
#include "troupe/messaging/v1/worker_pools.pb.h"

namespace troupe::workers {

struct BorrowTasks {
  using Result = internal::v1::BorrowResponse;
  internal::v1::BorrowRequest request;
};
struct ListLocalPools {
  using Result = api::ListWorkerPoolsResponse;
};
struct ListClusterPools {
  using Result = api::ListWorkerPoolsResponse;
  Duration timeout;  // for each node's reply
};
struct FlushPools {};
struct PoolTick {};

class PoolBroker : public Actor<PoolBroker> {
 public:
  static constexpr bool kReentrant = true;

  static void Expose(Cluster& cluster);
  static Address<PoolBroker> Start(Cluster& cluster, std::shared_ptr<PoolTable> table);

  PoolBroker(Cluster* cluster, std::shared_ptr<PoolTable> table)
      : cluster_(*cluster), node_(cluster->self().name), table_(std::move(table)) {}

  void Started(Context& context);
  void Handle(FlushPools, Context& context) { Flush(context); }
  void Handle(PoolTick, Context& context);
  void Handle(internal::v1::TaskAnnouncement announcement, Context&);
  internal::v1::BorrowResponse Handle(BorrowTasks borrow, Context& context);
  api::ListWorkerPoolsResponse Handle(ListLocalPools, Context&) { return table_->List(); }
  Task<api::ListWorkerPoolsResponse> Handle(ListClusterPools list, Context&);

 private:
  void Flush(Context& context);
  void Announce(const std::set<std::string>& pools);
  absl::StatusOr<Address<PoolBroker>> BrokerOn(const std::string& node);
  template <typename M>
  Future<ResultOf<M>> AskBroker(const std::string& node, M message, Duration timeout);

  Cluster& cluster_;
  const std::string node_;
  const std::shared_ptr<PoolTable> table_;
};

}  // namespace troupe::workers

#endif  // TROUPE_CLUSTER_WORKERS_POOL_BROKER_H_
