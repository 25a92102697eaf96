#include "cluster/workers/pool_broker.h"

#include <map>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "cluster/remote/wire_format.h"
#include "cluster/workers/pool_limits.h"

namespace troupe {

template <>
struct WireFormat<workers::BorrowTasks> {
  using Proto = internal::v1::BorrowRequest;
  static constexpr std::string_view kName = "workers.BorrowTasks";
  static Proto ToProto(workers::BorrowTasks borrow) { return std::move(borrow.request); }
  static absl::StatusOr<workers::BorrowTasks> FromProto(Proto proto) { return workers::BorrowTasks{std::move(proto)}; }
};

template <>
struct WireFormat<workers::ListLocalPools> {
  using Proto = messaging::v1::ListWorkerPoolsRequest;
  static constexpr std::string_view kName = "workers.ListLocalPools";
  static Proto ToProto(workers::ListLocalPools) { return {}; }
  static absl::StatusOr<workers::ListLocalPools> FromProto(const Proto&) { return workers::ListLocalPools(); }
};

namespace workers {
namespace {

std::string PoolBrokerName(const std::string& node) { return "worker-pools/" + node; }

void MergePool(const api::ListWorkerPoolsResponse::Pool& part, api::ListWorkerPoolsResponse::Pool& all) {
  all.set_pool(part.pool());
  all.set_workers(all.workers() + part.workers());
  all.set_size(all.size() + part.size());
  all.set_running(all.running() + part.running());
  all.set_queued(all.queued() + part.queued());
  all.set_completed(all.completed() + part.completed());
  all.set_redelivered(all.redelivered() + part.redelivered());
}

}  // namespace

void PoolBroker::Expose(Cluster& cluster) {
  cluster.Expose<PoolBroker, internal::v1::TaskAnnouncement, BorrowTasks, ListLocalPools>();
}

Address<PoolBroker> PoolBroker::Start(Cluster& cluster, std::shared_ptr<PoolTable> table) {
  Address<PoolBroker> broker = cluster.system().Spawn<PoolBroker>(&cluster, std::move(table));
  // This cannot fail: no other actor has such a name.
  cluster.Register(PoolBrokerName(cluster.self().name), broker).IgnoreError();
  return broker;
}

absl::StatusOr<Address<PoolBroker>> PoolBroker::BrokerOn(const std::string& node) {
  return cluster_.Lookup<PoolBroker>(PoolBrokerName(node));
}

template <typename M>
Future<ResultOf<M>> PoolBroker::AskBroker(const std::string& node, M message, Duration timeout) {
  const absl::StatusOr<Address<PoolBroker>> broker = BrokerOn(node);
  return broker.ok() ? broker->Ask(std::move(message), timeout) : ResolvedFuture<ResultOf<M>>(broker.status());
}

void PoolBroker::Started(Context& context) { context.Every(kPoolTickInterval, PoolTick()); }

void PoolBroker::Handle(PoolTick, Context& context) {
  table_->Tick(context.Now());
  Flush(context);
}

void PoolBroker::Handle(internal::v1::TaskAnnouncement announcement, Context&) {
  for (const std::string& pool : announcement.pools()) {
    table_->UpdateGroup(pool, [&](WorkerGroup& group) { group.OnAnnouncement(announcement.node()); });
  }
}

internal::v1::BorrowResponse PoolBroker::Handle(BorrowTasks borrow, Context& context) {
  return table_->Lend(std::move(borrow.request), context.Now());
}

void PoolBroker::Flush(Context& context) {
  PoolEffects effects = table_->TakeEffects();
  if (!effects.announcements.empty()) Announce(effects.announcements);
  for (auto& [node, request] : effects.requests) {
    auto on_response = [this, from = node,
                        pool = request.pool()](absl::StatusOr<internal::v1::BorrowResponse> response) {
      table_->UpdateGroup(pool, [&](WorkerGroup& group) { group.OnResponse(from, std::move(response)); });
    };
    request.set_node(node_);
    context.Then(AskBroker(node, BorrowTasks{std::move(request)}, kBorrowTimeout), std::move(on_response));
  }
  for (auto& [reply, response] : effects.replies) reply(std::move(response));
}

void PoolBroker::Announce(const std::set<std::string>& pools) {
  internal::v1::TaskAnnouncement announcement;
  announcement.set_node(node_);
  for (const std::string& pool : pools) announcement.add_pools(pool);
  for (const swim::Member& member : cluster_.Members()) {
    if (const auto broker = BrokerOn(member.node.name); broker.ok()) broker->Tell(announcement);
  }
}

Task<api::ListWorkerPoolsResponse> PoolBroker::Handle(ListClusterPools list, Context&) {
  std::vector<std::pair<std::string, Future<api::ListWorkerPoolsResponse>>> reports;
  for (const swim::Member& member : cluster_.Members()) {
    if (member.state == swim::State::kLeft) continue;
    reports.emplace_back(member.node.name, AskBroker(member.node.name, ListLocalPools(), list.timeout));
  }
  api::ListWorkerPoolsResponse response;
  std::map<std::string, api::ListWorkerPoolsResponse::Pool> pools;
  for (auto& [node, pending] : reports) {
    const absl::StatusOr<api::ListWorkerPoolsResponse> report = co_await std::move(pending);
    if (!report.ok()) {
      response.add_unreachable_nodes(node);
      continue;
    }
    for (const api::ListWorkerPoolsResponse::Pool& pool : report->pools()) MergePool(pool, pools[pool.pool()]);
  }
  for (auto& [name, pool] : pools) *response.add_pools() = std::move(pool);
  co_return response;
}

}  // namespace workers
}  // namespace troupe
