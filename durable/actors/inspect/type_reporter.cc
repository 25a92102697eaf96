#include "durable/actors/inspect/type_reporter.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "durable/actors/hosts/actor_instance.h"
#include "durable/actors/hosts/worker_turns.h"
#include "durable/actors/reserved_types.h"
#include "durable/actors/virtual_runtime.h"

namespace troupe {

template <>
struct WireFormat<durable::ListTypesHere> {
  using Proto = actor::v1::ListTypesRequest;
  static constexpr std::string_view kName = "actor.ListTypesHere";
  static Proto ToProto(durable::ListTypesHere) { return {}; }
  static absl::StatusOr<durable::ListTypesHere> FromProto(const Proto&) { return durable::ListTypesHere(); }
};

namespace durable {
namespace {

using actor::v1::ListTypesResponse;
using actor::v1::VirtualTypeInfo;

std::string TypeReporterName(const std::string& node) { return "types/" + node; }

Future<ListTypesResponse> AskReporter(Cluster& cluster, const std::string& node, Duration timeout) {
  const absl::StatusOr<Address<TypeReporter>> reporter = cluster.Lookup<TypeReporter>(TypeReporterName(node));
  if (reporter.ok()) return reporter->Ask(ListTypesHere(), timeout);
  if (absl::IsNotFound(reporter.status())) return ResolvedFuture<ListTypesResponse>(ListTypesResponse());
  return ResolvedFuture<ListTypesResponse>(reporter.status());
}

// During an upgrade of the application, hosts may accept different messages.
void MergeType(const VirtualTypeInfo& part, VirtualTypeInfo& all) {
  // A declaration that is not stored yet has no host, and counts only if the type has none.
  if (part.hosts().empty() && !all.hosts().empty()) return;
  if (all.hosts().empty()) all.clear_messages();
  all.set_name(part.name());
  all.set_durable(part.durable());
  all.mutable_hosts()->MergeFrom(part.hosts());
  all.mutable_workers()->MergeFrom(part.workers());
  all.set_active(all.active() + part.active());
  for (const actor::v1::MessageType& message : part.messages()) {
    if (std::ranges::count(all.messages(), message.name(), &actor::v1::MessageType::name) == 0) {
      *all.add_messages() = message;
    }
  }
}

}  // namespace

void TypeReporter::Expose(Cluster& cluster) { cluster.Expose<TypeReporter, ListTypesHere>(); }

void TypeReporter::Start(Cluster& cluster, VirtualRuntime& runtime) {
  const std::string node = cluster.self().name;
  // This cannot fail: no other actor has such a name.
  cluster.Register(TypeReporterName(node), cluster.system().Spawn<TypeReporter>(node, &runtime)).IgnoreError();
}

Task<ListTypesResponse> TypeReporter::AskAll(Cluster& cluster, Duration timeout) {
  std::vector<std::pair<std::string, Future<ListTypesResponse>>> reports;
  for (const swim::Member& member : cluster.Members()) {
    if (member.state == swim::State::kLeft) continue;
    reports.emplace_back(member.node.name, AskReporter(cluster, member.node.name, timeout));
  }
  ListTypesResponse response;
  std::map<std::string, VirtualTypeInfo> types;
  for (auto& [node, pending] : reports) {
    const absl::StatusOr<ListTypesResponse> report = co_await std::move(pending);
    if (!report.ok()) {
      response.add_unreachable_nodes(node);
      continue;
    }
    for (const VirtualTypeInfo& type : report->types()) MergeType(type, types[type.name()]);
  }
  for (auto& [name, type] : types) *response.add_types() = std::move(type);
  co_return response;
}

ListTypesResponse TypeReporter::Handle(ListTypesHere, Context&) {
  const std::vector<std::pair<std::string, const TypeStats*>> all_stats = runtime_.stats().All();
  const std::map<std::string, const TypeStats*> stats(all_stats.begin(), all_stats.end());
  ListTypesResponse response;
  const auto add = [&](const std::string& name, bool durable,
                       google::protobuf::RepeatedPtrField<actor::v1::MessageType> messages) {
    VirtualTypeInfo& info = *response.add_types();
    info.set_name(name);
    info.set_durable(durable);
    *info.mutable_messages() = std::move(messages);
    VirtualTypeInfo::Host& host = *info.add_hosts();
    host.set_node(node_);
    if (const auto found = stats.find(name); found != stats.end()) {
      host.set_active(static_cast<uint64_t>(found->second->active.load()));
      host.set_active_bytes(static_cast<uint64_t>(found->second->active_bytes.load()));
    }
    info.set_active(host.active());
  };
  for (const std::string& name : runtime_.hosts().LocalTypes()) {
    if (IsReservedActorType(name)) continue;
    const VirtualType& type = *runtime_.hosts().FindLocal(name);
    add(name, type.durable, DescribePublicMessages(type));
  }
  for (const auto& [name, type] : runtime_.hosts().workers().Types()) {
    add(name, type.durable(), DescribePublicMethods(type));
    for (const auto& connection : runtime_.hosts().workers().ConnectionsOf(name)) {
      VirtualTypeInfo::Worker& worker = *response.mutable_types()->rbegin()->add_workers();
      worker.set_node(node_);
      worker.set_client(connection->client);
      worker.set_schema_version(SchemaVersionOf(connection->type));
      worker.set_connected_ms(connection->connected_ms);
    }
  }
  for (const auto& [name, declaration] : runtime_.hosts().catalog().Unsaved()) {
    VirtualTypeInfo& info = *response.add_types();
    info.set_name(name);
    info.set_durable(true);
    *info.mutable_messages() = declaration.messages();
  }
  return response;
}

}  // namespace durable
}  // namespace troupe
