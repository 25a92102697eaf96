#include "clients/cpp/client.h"

#include <algorithm>
#include <utility>

#include "clients/cpp/internal/calls/client_backup.h"
#include "clients/cpp/internal/calls/client_keys.h"
#include "clients/cpp/internal/calls/client_leases.h"
#include "clients/cpp/internal/calls/client_locks.h"
#include "clients/cpp/internal/calls/request_wire.h"
#include "clients/cpp/internal/calls/resuming_watch.h"
#include "clients/cpp/internal/calls/retrying_calls.h"
#include "clients/cpp/internal/calls/version_gate.h"
#include "clients/cpp/internal/calls/wire.h"
#include "kvstore/keyspace/cluster_version.h"
#include "troupe/actor/v1/actor.grpc.pb.h"
#include "troupe/cluster/v1/cluster.grpc.pb.h"

namespace troupe {
namespace {

using ClusterStub = cluster::v1::ClusterService::Stub;
using KvStub = kv::v1::KvService::Stub;

absl::StatusOr<uint32_t> FetchClusterVersion(RetryingCalls& calls, absl::Duration timeout) {
  // Every user may read the limits, but only some the status.
  const absl::Time deadline = absl::Now() + timeout;
  const auto limits = calls.Call(&KvStub::GetLimits, {}, {timeout, RetryOrSkipOlder});
  if (!limits.ok() && !absl::IsUnimplemented(limits.status())) return limits.status();
  if (limits.ok() && limits->cluster_version() != 0) return limits->cluster_version();

  const auto status = calls.Call(&ClusterStub::GetStatus, {}, {deadline - absl::Now(), RetryOrSkipOlder});
  if (!status.ok()) return status.status();
  // Release 0.2 reports no version.
  return std::max(status->cluster_version(), kOldestClusterVersion);
}

KnownNodes NodesKnownTo(Sessions& sessions) {
  return {std::bind_front(&Sessions::Addresses, &sessions), std::bind_front(&Sessions::ExpectedAt, &sessions)};
}

// For watches, leases, locks and range deletes. They need no VersionGate, because an older node does not have these
// methods, and a newer one checks the cluster version.
std::unique_ptr<RetryingCalls> MakeCoordinationCalls(Sessions& sessions) {
  KnownNodes nodes = NodesKnownTo(sessions);
  nodes.refresh = std::bind_front(&Sessions::RefreshNodes, &sessions);
  const auto too_old = [](const std::string& node) { return NodeTooOld("this request", kCoordinationVersion, node); };
  return std::make_unique<RetryingCalls>(std::move(nodes), sessions.channels(), RetryIfTransient, too_old);
}

}  // namespace

Client::Client(std::vector<std::string> endpoints) : Client(std::move(endpoints), ClientOptions()) {}

Client::Client(std::vector<std::string> endpoints, ClientOptions options)
    : version_gate_(std::make_unique<VersionGate>(
          [this](absl::Duration timeout) { return FetchClusterVersion(*unary_, timeout); })),
      keys_(std::make_unique<Keys>(ClientTarget(std::move(endpoints), std::move(options)))),
      unary_(std::make_unique<RetryingCalls>(NodesKnownTo(keys_->sessions), keys_->sessions.channels(),
                                             RetryIfUnavailable)),
      backup_(std::make_unique<ClientBackup>(*unary_)),
      failover_(MakeCoordinationCalls(keys_->sessions)),
      watch_calls_(MakeCoordinationCalls(keys_->sessions)),
      leases_(std::make_unique<ClientLeases>(*failover_, keys_->sessions.ids())),
      locks_(std::make_unique<ClientLocks>(*failover_, keys_->sessions.ids())) {}

Client::~Client() {
  if (internal::GrpcIsInherited()) return;
  version_gate_->CancelCalls();
  unary_->CancelCalls();
  version_gate_->Close();
}

BackupApi& Client::backup() { return *backup_; }

bool Client::AwaitCalls(absl::Duration timeout) {
  if (internal::GrpcIsInherited()) return false;
  const absl::Time deadline = absl::Now() + timeout;
  return version_gate_->AwaitNone(timeout) &&
         keys_->sessions.AwaitNone(std::max(deadline - absl::Now(), absl::ZeroDuration()));
}

absl::StatusOr<KvApi::ClusterStatus> Client::GetStatus(absl::Duration timeout) {
  const auto response = unary_->Call(&ClusterStub::GetStatus, {}, {timeout});
  if (!response.ok()) return response.status();
  return FromWire(*response);
}

absl::StatusOr<KvApi::MemberList> Client::ListMembers(absl::Duration timeout) {
  const auto response = unary_->Call(&ClusterStub::ListMembers, {}, {timeout});
  if (!response.ok()) return response.status();
  MemberList list;
  list.asked = response->asked();
  for (const cluster::v1::MemberInfo& wire : response->members()) list.members.push_back(FromWire(wire));
  return list;
}

absl::Status Client::ForgetMember(const std::string& name, absl::Duration timeout) {
  cluster::v1::ForgetMemberRequest request;
  request.set_name(name);
  return unary_->Call(&ClusterStub::ForgetMember, request, {timeout}).status();
}

absl::StatusOr<KvApi::ShardMapView> Client::GetShardMap(absl::Duration timeout) {
  const auto response = unary_->Call(&ClusterStub::GetShardMap, {}, {timeout});
  if (!response.ok()) return response.status();
  ShardMapView map;
  map.epoch = response->epoch();
  for (const cluster::v1::Shard& wire : response->shards()) map.shards.push_back(FromWire(wire));
  return map;
}

absl::StatusOr<KvApi::ActorPage> Client::ListActors(const ActorQuery& query, absl::Duration timeout) {
  actor::v1::ListActorsRequest request;
  request.set_name_prefix(query.name_prefix);
  request.set_node(query.node);
  request.set_page_token(query.page_token);
  // The largest page there is: a listing of actors is always read to its end.
  request.set_page_size(1000);
  const auto response = unary_->Call(&actor::v1::ActorService::Stub::ListActors, request, {timeout});
  if (!response.ok()) return response.status();
  ActorPage page;
  for (const actor::v1::ActorInfo& wire : response->actors()) page.actors.push_back(FromWire(wire));
  page.next_page_token = response->next_page_token();
  page.unreachable_nodes.assign(response->unreachable_nodes().begin(), response->unreachable_nodes().end());
  return page;
}

absl::StatusOr<std::vector<KvApi::NodeLoad>> Client::DescribeNodes(absl::Duration timeout) {
  const auto response = unary_->Call(&ClusterStub::DescribeNodes, {}, {timeout});
  if (!response.ok()) return response.status();
  std::vector<NodeLoad> nodes;
  for (const cluster::v1::NodeDescription& wire : response->nodes()) nodes.push_back(FromWire(wire));
  return nodes;
}

absl::StatusOr<KvApi::EventPage> Client::ListEvents(const EventQuery& query, absl::Duration timeout) {
  cluster::v1::ListEventsRequest request;
  request.set_node(query.node);
  request.set_page_size(query.page_size);
  request.set_page_token(query.page_token);
  const auto response = unary_->Call(&ClusterStub::ListEvents, request, {timeout});
  if (!response.ok()) return response.status();
  EventPage page;
  for (const cluster::v1::Event& wire : response->events()) page.events.push_back(FromWire(wire));
  page.next_page_token = response->next_page_token();
  page.unreachable_nodes.assign(response->unreachable_nodes().begin(), response->unreachable_nodes().end());
  return page;
}

absl::StatusOr<std::unique_ptr<KeyWatch>> Client::Watch(std::string_view key, const WatchOptions& options,
                                                        absl::Duration timeout) {
  return ResumingWatch::Start(*watch_calls_, key, options, timeout);
}

void Client::CancelCalls() {
  if (internal::GrpcIsInherited()) return;
  failover_->CancelCalls();
  watch_calls_->CancelCalls();
  version_gate_->CancelCalls();
  keys_->sessions.CancelCalls();
  unary_->CancelCalls();
}

}  // namespace troupe
