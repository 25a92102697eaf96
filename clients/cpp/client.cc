#include "clients/cpp/client.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "clients/cpp/client_backup.h"
#include "clients/cpp/client_keys.h"
#include "clients/cpp/client_leases.h"
#include "clients/cpp/client_locks.h"
#include "clients/cpp/failover_calls.h"
#include "clients/cpp/range_deletion.h"
#include "clients/cpp/request_wire.h"
#include "clients/cpp/resuming_watch.h"
#include "clients/cpp/stream_reader.h"
#include "clients/cpp/unary_calls.h"
#include "clients/cpp/version_gate.h"
#include "clients/cpp/wire.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/limits.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

absl::StatusOr<uint32_t> FetchClusterVersion(UnaryCalls& calls, absl::Duration timeout) {
  // Every user may read the limits, but only some the status.
  const absl::Time deadline = absl::Now() + timeout;
  kv::v1::GetLimitsResponse limits;
  absl::Status asked = calls.AskAndAvoidSilent(timeout, [&](Connection& connection, grpc::ClientContext* context) {
    return connection.kv.GetLimits(context, {}, &limits);
  });
  if (!asked.ok() && !absl::IsUnimplemented(asked)) return asked;
  if (limits.cluster_version() != 0) return limits.cluster_version();

  cluster::v1::GetStatusResponse response;
  const absl::Status status =
      calls.AskAndAvoidSilent(deadline - absl::Now(), [&](Connection& connection, grpc::ClientContext* context) {
        return connection.cluster.GetStatus(context, {}, &response);
      });
  if (!status.ok()) return status;
  // Release 0.2 reports no version.
  return std::max(response.cluster_version(), kOldestClusterVersion);
}

}  // namespace

Client::Client(std::vector<std::string> endpoints) : Client(std::move(endpoints), ClientOptions()) {}

Client::Client(std::vector<std::string> endpoints, ClientOptions options)
    : version_gate_(std::make_unique<VersionGate>(
          [this](absl::Duration timeout) { return FetchClusterVersion(*unary_, timeout); })),
      keys_(std::make_unique<Keys>(ClientTarget(std::move(endpoints), std::move(options)))),
      unary_(std::make_unique<UnaryCalls>([this] { return keys_->sessions.Addresses(); }, keys_->sessions.channels(),
                                          std::bind_front(&Sessions::ExpectedAt, &keys_->sessions))),
      backup_(std::make_unique<ClientBackup>(*unary_)),
      failover_(std::make_unique<FailoverCalls>(keys_->sessions)),
      watch_calls_(std::make_unique<FailoverCalls>(keys_->sessions)),
      leases_(std::make_unique<ClientLeases>(*failover_)),
      locks_(std::make_unique<ClientLocks>(*failover_)) {}

Client::~Client() {
  version_gate_->CancelCalls();
  unary_->CancelCalls();
  version_gate_->Close();
}

BackupApi& Client::backup() { return *backup_; }

bool Client::AwaitCalls(absl::Duration timeout) {
  const absl::Time deadline = absl::Now() + timeout;
  return version_gate_->AwaitNone(timeout) &&
         keys_->sessions.AwaitNone(std::max(deadline - absl::Now(), absl::ZeroDuration()));
}

absl::StatusOr<KvApi::ListPage> Client::List(const ListQuery& query, absl::Duration timeout) {
  kv::v1::ListRequest request;
  request.set_prefix(query.prefix);
  request.set_page_size(query.page_size);
  request.set_page_token(query.page_token);
  request.set_keys_only(query.keys_only);
  kv::v1::ListResponse response;
  const absl::Status status = unary_->Ask(timeout, [&](Connection& connection, grpc::ClientContext* context) {
    return connection.kv.List(context, request, &response);
  });
  if (!status.ok()) return status;
  ListPage page;
  for (kv::v1::Entry& entry : *response.mutable_entries()) page.entries.push_back(TakeEntry(entry));
  page.next_page_token = response.next_page_token();
  return page;
}

absl::Status Client::Scan(const ScanQuery& query, const std::function<bool(KeyValue)>& each, absl::Duration timeout) {
  kv::v1::ScanRequest request;
  request.set_prefix(query.prefix);
  request.set_after(query.after);
  request.set_keys_only(query.keys_only);
  request.set_message_timeout_ms(
      static_cast<uint32_t>(absl::ToInt64Milliseconds(std::clamp(timeout, absl::Milliseconds(1), kMaxTimeout))));
  const uint64_t cancels = unary_->cancels();
  bool goes_on = true, came_on = false;
  const auto take = [&](kv::v1::ScanResponse& response) {
    for (kv::v1::Entry& entry : *response.mutable_entries()) {
      came_on = true;
      request.set_after(entry.key());
      goes_on = each(TakeEntry(entry));
      if (!goes_on) return false;
    }
    return true;
  };
  while (true) {
    came_on = false;
    const absl::Status status = unary_->Ask(timeout, [&](Connection& connection, grpc::ClientContext* context) {
      const auto start = [&](grpc::CompletionQueue* queue) {
        return connection.kv.AsyncScan(context, request, queue, nullptr);
      };
      return ReadStream<kv::v1::ScanResponse>(*context, timeout, timeout, start, take);
    });
    if (!goes_on || status.ok()) return absl::OkStatus();
    // The moment that was scanned is held no longer, or the node has gone. As long as keys come, the scan goes on
    // behind the last one.
    const std::optional<absl::Duration> pause = RetryHintOf(status);
    const bool may_go_on = pause.has_value() || absl::IsAborted(status) || absl::IsUnavailable(status);
    if (!came_on || !may_go_on || NoNodeAnswered(status)) return status;
    if (!unary_->Pause(pause.value_or(absl::ZeroDuration()), cancels)) return absl::CancelledError("cancelled");
  }
}

absl::StatusOr<KvApi::ClusterStatus> Client::GetStatus(absl::Duration timeout) {
  cluster::v1::GetStatusResponse response;
  const absl::Status status = unary_->Ask(timeout, [&](Connection& connection, grpc::ClientContext* context) {
    return connection.cluster.GetStatus(context, {}, &response);
  });
  if (!status.ok()) return status;
  return FromWire(response);
}

absl::StatusOr<KvApi::MemberList> Client::ListMembers(absl::Duration timeout) {
  cluster::v1::ListMembersResponse response;
  const absl::Status status = unary_->Ask(timeout, [&](Connection& connection, grpc::ClientContext* context) {
    return connection.cluster.ListMembers(context, {}, &response);
  });
  if (!status.ok()) return status;
  MemberList list;
  list.asked = response.asked();
  for (const cluster::v1::MemberInfo& wire : response.members()) list.members.push_back(FromWire(wire));
  return list;
}

absl::Status Client::ForgetMember(const std::string& name, absl::Duration timeout) {
  cluster::v1::ForgetMemberRequest request;
  request.set_name(name);
  cluster::v1::ForgetMemberResponse response;
  return unary_->Ask(timeout, [&](Connection& connection, grpc::ClientContext* context) {
    return connection.cluster.ForgetMember(context, request, &response);
  });
}

absl::StatusOr<KvApi::ShardMapView> Client::GetShardMap(absl::Duration timeout) {
  cluster::v1::GetShardMapResponse response;
  const absl::Status status = unary_->Ask(timeout, [&](Connection& connection, grpc::ClientContext* context) {
    return connection.cluster.GetShardMap(context, {}, &response);
  });
  if (!status.ok()) return status;
  ShardMapView map;
  map.epoch = response.epoch();
  for (const cluster::v1::Shard& wire : response.shards()) map.shards.push_back(FromWire(wire));
  return map;
}

absl::StatusOr<KvApi::ActorPage> Client::ListActors(const ActorQuery& query, absl::Duration timeout) {
  actor::v1::ListActorsRequest request;
  request.set_name_prefix(query.name_prefix);
  request.set_node(query.node);
  request.set_page_token(query.page_token);
  // The largest page there is: a listing of actors is always read to its end.
  request.set_page_size(1000);
  actor::v1::ListActorsResponse response;
  const absl::Status status = unary_->Ask(timeout, [&](Connection& connection, grpc::ClientContext* context) {
    return connection.actors.ListActors(context, request, &response);
  });
  if (!status.ok()) return status;
  ActorPage page;
  for (const actor::v1::ActorInfo& wire : response.actors()) page.actors.push_back(FromWire(wire));
  page.next_page_token = response.next_page_token();
  page.unreachable_nodes.assign(response.unreachable_nodes().begin(), response.unreachable_nodes().end());
  return page;
}

absl::StatusOr<std::vector<KvApi::NodeLoad>> Client::DescribeNodes(absl::Duration timeout) {
  cluster::v1::DescribeNodesResponse response;
  const absl::Status status = unary_->Ask(timeout, [&](Connection& connection, grpc::ClientContext* context) {
    return connection.cluster.DescribeNodes(context, {}, &response);
  });
  if (!status.ok()) return status;
  std::vector<NodeLoad> nodes;
  for (const cluster::v1::NodeDescription& wire : response.nodes()) nodes.push_back(FromWire(wire));
  return nodes;
}

absl::StatusOr<KvApi::EventPage> Client::ListEvents(const EventQuery& query, absl::Duration timeout) {
  cluster::v1::ListEventsRequest request;
  request.set_node(query.node);
  request.set_page_size(query.page_size);
  request.set_page_token(query.page_token);
  cluster::v1::ListEventsResponse response;
  const absl::Status status = unary_->Ask(timeout, [&](Connection& connection, grpc::ClientContext* context) {
    return connection.cluster.ListEvents(context, request, &response);
  });
  if (!status.ok()) return status;
  EventPage page;
  for (const cluster::v1::Event& wire : response.events()) page.events.push_back(FromWire(wire));
  page.next_page_token = response.next_page_token();
  page.unreachable_nodes.assign(response.unreachable_nodes().begin(), response.unreachable_nodes().end());
  return page;
}

absl::StatusOr<uint64_t> Client::DeleteRange(std::string_view prefix, const DeleteRangeOptions& options,
                                             absl::Duration timeout) {
  return DeleteRangeInSteps(*failover_, prefix, options, timeout);
}

absl::StatusOr<std::unique_ptr<KeyWatch>> Client::Watch(std::string_view key, const WatchOptions& options,
                                                        absl::Duration timeout) {
  return ResumingWatch::Start(*watch_calls_, key, options, timeout);
}

void Client::CancelCalls() {
  failover_->CancelCalls();
  watch_calls_->CancelCalls();
  version_gate_->CancelCalls();
  keys_->sessions.CancelCalls();
  unary_->CancelCalls();
}

}  // namespace troupe
