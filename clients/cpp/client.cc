#include "clients/cpp/client.h"

#include <algorithm>
#include <utility>

#include "clients/cpp/internal/calls/client_backup.h"
#include "clients/cpp/internal/calls/client_keys.h"
#include "clients/cpp/internal/calls/client_leases.h"
#include "clients/cpp/internal/calls/client_locks.h"
#include "clients/cpp/internal/calls/resuming_watch.h"
#include "clients/cpp/internal/calls/retrying_calls.h"
#include "clients/cpp/internal/calls/wire.h"
#include "troupe/actor/v1/actor.grpc.pb.h"
#include "troupe/cluster/v1/cluster.grpc.pb.h"

namespace troupe {
namespace {

using ClusterStub = cluster::v1::ClusterService::Stub;

KnownNodes NodesKnownTo(Sessions& sessions) {
  return {std::bind_front(&Sessions::Addresses, &sessions), std::bind_front(&Sessions::ExpectedAt, &sessions)};
}

// For watches, leases, locks and range deletes.
std::unique_ptr<RetryingCalls> MakeCoordinationCalls(Sessions& sessions) {
  KnownNodes nodes = NodesKnownTo(sessions);
  nodes.refresh = std::bind_front(&Sessions::RefreshNodes, &sessions);
  return std::make_unique<RetryingCalls>(std::move(nodes), sessions.channels(), RetryIfTransient);
}

}  // namespace

Client::Client(std::vector<std::string> endpoints) : Client(std::move(endpoints), ClientOptions()) {}

Client::Client(std::vector<std::string> endpoints, ClientOptions options)
    : keys_(std::make_unique<Keys>(ClientTarget(std::move(endpoints), std::move(options)))),
      unary_(std::make_unique<RetryingCalls>(NodesKnownTo(keys_->sessions), keys_->sessions.channels(),
                                             RetryIfUnavailable)),
      backup_(std::make_unique<ClientBackup>(*unary_)),
      failover_(MakeCoordinationCalls(keys_->sessions)),
      watch_calls_(MakeCoordinationCalls(keys_->sessions)),
      leases_(std::make_unique<ClientLeases>(*failover_, keys_->sessions.ids())),
      locks_(std::make_unique<ClientLocks>(*failover_, keys_->sessions.ids())) {}

Client::~Client() = default;

BackupApi& Client::backup() { return *backup_; }

bool Client::AwaitCalls(absl::Duration timeout) {
  if (internal::GrpcIsInherited()) return false;
  return keys_->sessions.AwaitNone(std::max(timeout, absl::ZeroDuration()));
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
  keys_->sessions.CancelCalls();
  unary_->CancelCalls();
}

}  // namespace troupe
