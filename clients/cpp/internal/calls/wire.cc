#include "clients/cpp/internal/calls/wire.h"

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"

namespace troupe {
namespace {

absl::Duration FromWire(const google::protobuf::Duration& wire) {
  return absl::Seconds(wire.seconds()) + absl::Nanoseconds(wire.nanos());
}

std::string StateName(cluster::v1::MemberState state) {
  switch (state) {
    case cluster::v1::MEMBER_STATE_ALIVE:
      return "alive";
    case cluster::v1::MEMBER_STATE_SUSPECT:
      return "suspect";
    case cluster::v1::MEMBER_STATE_DEAD:
      return "dead";
    case cluster::v1::MEMBER_STATE_LEFT:
      return "left";
    default:
      return "unknown";
  }
}

std::string StateName(actor::v1::ActorState state) {
  switch (state) {
    case actor::v1::ACTOR_STATE_STARTING:
      return "starting";
    case actor::v1::ACTOR_STATE_RUNNING:
      return "running";
    case actor::v1::ACTOR_STATE_RESTARTING:
      return "restarting";
    case actor::v1::ACTOR_STATE_STOPPING:
      return "stopping";
    default:
      return "unknown";
  }
}

KvApi::NodeView FromWire(const cluster::v1::NodeInfo& wire) {
  KvApi::NodeView node;
  node.name = wire.name();
  node.node_id = wire.node_id();
  node.generation = wire.generation();
  node.address = wire.address();
  node.version = wire.version();
  node.uptime = FromWire(wire.uptime());
  node.data_dir = wire.data_dir();
  node.format = wire.format();
  node.tls_mode = wire.tls_mode();
  return node;
}

}  // namespace

void Fill(const Condition& condition, kv::v1::Condition* wire) {
  using Kind = Condition::Kind;
  switch (condition.kind) {
    case Kind::kNone:
      break;
    case Kind::kAbsent:
      wire->set_exists(false);
      break;
    case Kind::kPresent:
      wire->set_exists(true);
      break;
    case Kind::kVersion:
      wire->set_version(condition.version);
      break;
    case Kind::kValue:
      wire->set_value(condition.value);
      break;
  }
}

KvApi::ClusterStatus FromWire(const cluster::v1::GetStatusResponse& response) {
  KvApi::ClusterStatus result;
  result.cluster_id = response.cluster_id();
  result.healthy = response.health() == cluster::v1::HEALTH_OK;
  for (const cluster::v1::Problem& problem : response.problems()) {
    result.problems.push_back({problem.summary(), problem.remedy()});
  }
  for (const cluster::v1::Problem& warning : response.warnings()) {
    result.warnings.push_back({warning.summary(), warning.remedy()});
  }
  result.node = FromWire(response.node());
  result.nodes = response.nodes();
  result.nodes_alive = response.nodes_alive();
  result.nodes_may_fail = response.nodes_may_fail();
  result.shards = response.shards();
  result.shards_serving = response.shards_serving();
  result.copies_per_shard = response.copies_per_shard();
  result.approximate_keys = response.approximate_keys();
  result.approximate_bytes = response.approximate_bytes();
  result.keyspace_keys = response.keyspace_keys();
  result.history_bytes = response.history_bytes();
  if (const cluster::v1::BackupStatus& backup = response.backup(); response.has_backup()) {
    result.backup = {backup.has_point(), absl::Milliseconds(backup.age_ms()), absl::Milliseconds(backup.interval_ms()),
                     backup.late()};
  }
  result.actors = response.actors();
  result.actor_restarts = response.actor_restarts();
  result.dead_letters = response.dead_letters();
  result.balanced = response.balanced();
  result.under_replicated_shards = response.under_replicated_shards();
  result.moves_active = response.moves_active();
  result.moves_planned = response.moves_planned();
  result.wanted_shards = response.wanted_shards();
  result.split = response.split();
  result.rebalancing_paused = response.rebalancing_paused();
  result.replication_factor = response.replication_factor();
  result.cluster_version = response.cluster_version();
  result.supported_cluster_version = response.supported_cluster_version();
  result.transaction_locks = response.transaction_locks();
  result.requests_waiting_for_locks = response.requests_waiting_for_locks();
  result.oldest_transaction_lock = absl::Milliseconds(response.oldest_transaction_lock_ms());
  return result;
}

KvApi::MemberView FromWire(const cluster::v1::MemberInfo& wire) {
  return {wire.name(),       StateName(wire.state()), wire.address(),         wire.node_id(),
          wire.generation(), wire.incarnation(),      FromWire(wire.since()), wire.drained()};
}

KvApi::ShardView FromWire(const cluster::v1::Shard& wire) {
  return {wire.id(),
          wire.first_slot(),
          wire.last_slot(),
          wire.leader(),
          {wire.copies().begin(), wire.copies().end()},
          wire.revision(),
          wire.serving(),
          wire.entries_behind(),
          wire.size_bytes(),
          wire.history_bytes()};
}

KvApi::ActorView FromWire(const actor::v1::ActorInfo& wire) {
  KvApi::ActorView info;
  info.id = wire.id();
  info.name = wire.name();
  info.type = wire.type();
  info.node = wire.node();
  info.state = StateName(wire.state());
  info.parent_id = wire.parent_id();
  info.mailbox_depth = wire.mailbox_depth();
  info.mailbox_capacity = wire.mailbox_capacity();
  info.handled = wire.handled();
  info.restarts = wire.restarts();
  info.last_failure = wire.last_failure();
  for (const actor::v1::MessageType& message : wire.messages()) {
    info.messages.push_back({message.name(), message.reply(), message.json_template()});
  }
  return info;
}

KvApi::NodeLoad FromWire(const cluster::v1::NodeDescription& wire) {
  const auto rate = [](const cluster::v1::CallRate& calls) {
    return KvApi::CallRate{calls.per_second(), calls.p50_ms(), calls.p99_ms()};
  };
  KvApi::NodeLoad node;
  node.name = wire.name();
  node.error = wire.error();
  node.uptime = FromWire(wire.info().uptime());
  node.reads = rate(wire.reads());
  node.writes = rate(wire.writes());
  node.failed_per_second = wire.failed_per_second();
  node.actors = wire.actors();
  node.actor_restarts = wire.actor_restarts();
  return node;
}

KvApi::EventView FromWire(const cluster::v1::Event& wire) {
  KvApi::EventView event;
  event.node = wire.node();
  event.number = wire.number();
  event.time = absl::FromUnixSeconds(wire.time().seconds()) + absl::Nanoseconds(wire.time().nanos());
  // EVENT_KIND_ACTOR_FAILED is "actor_failed".
  constexpr absl::string_view kPrefix = "EVENT_KIND_";
  const std::string& name = cluster::v1::EventKind_Name(wire.kind());
  event.kind = absl::StartsWith(name, kPrefix) ? absl::AsciiStrToLower(name.substr(kPrefix.size())) : "unknown";
  event.subject = wire.subject();
  event.text = wire.text();
  return event;
}

}  // namespace troupe
