// The services for operators and for other nodes: their handlers, and then their tables.
#include <unistd.h>

#include <string>
#include <vector>

#include "cluster/operators/trace_service.h"
#include "durable/actors/virtual_runtime.h"
#include "kvstore/auth/auth_service.h"
#include "kvstore/etcd/admin/keyspace_admin.h"
#include "kvstore/etcd/users/user_import.h"
#include "server/api/handlers.h"
#include "server/node/node.h"
#include "troupe/internal/v1/peer.pb.h"

namespace troupe {

static ClusterService& ServiceOf(const ApiBackend& api, ServiceTag<ClusterService>) {
  return api.node.cluster_service();
}
static PlacementService& ServiceOf(const ApiBackend& api, ServiceTag<PlacementService>) {
  return api.node.placement_service();
}
static BackupService& ServiceOf(const ApiBackend& api, ServiceTag<BackupService>) { return api.node.backup(); }
static etcd::KeyspaceAdmin ServiceOf(const ApiBackend& api, ServiceTag<etcd::KeyspaceAdmin>) {
  return etcd::KeyspaceAdmin(api.node.kv().router());
}
static AuthService& ServiceOf(const ApiBackend& api, ServiceTag<AuthService>) { return api.node.auth().service(); }
static const TraceService& ServiceOf(const ApiBackend& api, ServiceTag<TraceService>) { return api.traces; }

namespace {

// The one method that needs to know its caller.
void ServeWhoAmI(const ApiCall& call, const std::string&) {
  AccessControl& access = call.backend.access;
  const absl::StatusOr<Principal> principal = access.Admit(OperationOfRpc("/troupe.auth.v1.AuthService/WhoAmI"),
                                                           call.rpc->peer(), BearerToken(call.rpc->authorization()));
  if (!principal.ok()) return call.rpc->Finish(principal.status());
  const auth::v1::WhoAmIResponse response = DescribePrincipal(*principal, access.mode());
  call.rpc->Finish(absl::OkStatus(), &response);
}

void ServeImportEtcdUsers(const ApiCall& call, const auth::v1::ImportEtcdUsersRequest& request) {
  TroupeNode& node = call.backend.node;
  const bool tls_required = call.backend.access.mode() == TlsMode::kRequired;
  etcd::SubmitUserImport(node.auth().service(), request, tls_required, TimeoutOf(call.rpc->timeout()),
                         FinishCall(call));
}

void ServeIdentify(const ApiCall& call, const internal::v1::IdentifyRequest&) {
  const NodeIdentity identity = call.backend.node.identity();
  internal::v1::IdentifyResponse response;
  response.set_cluster_id(identity.cluster_id);
  response.set_node_name(identity.name);
  response.set_node_id(identity.id);
  response.set_generation(identity.generation);
  response.set_pid(static_cast<uint32_t>(getpid()));
  call.rpc->Finish(absl::OkStatus(), &response);
}

// For the calls that show a backup or restore to be running.
template <auto kLogic>
void DeferringSplits(const ApiCall& call, typename LogicTraits<decltype(kLogic)>::Request& request) {
  // A continuous backup would defer them for ever.
  bool continuous = false;
  if constexpr (requires { request.continuous(); }) continuous = request.continuous();
  if (!continuous) call.backend.node.backup().NoteCall();
  LogicTraits<decltype(kLogic)>::template Serve<kLogic>(call, request);
}

ApiService ClusterRpcs() {
  const RpcMethod operating{.for_operators = true};
  const std::vector<ApiMethod> rows = {
      {"GetStatus", Unary<&ClusterService::GetStatus>(), allow::kMonitor, operating,
       HttpBinding{"GET /api/v1/status", kMonitoringRoutes}},
      {"ListMembers", Unary<&ClusterService::ListMembers>(), allow::kMonitor, operating,
       HttpBinding{"GET /api/v1/members", kMonitoringRoutes}},
      {"GetShardMap", Unary<&ClusterService::GetShardMap>(), allow::kMonitor, operating,
       HttpBinding{"GET /api/v1/shards", kMonitoringRoutes}},
      {"DescribeNodes", Unary<&ClusterService::DescribeNodes>(), allow::kMonitor, operating,
       HttpBinding{"GET /api/v1/nodes", kMonitoringRoutes}},
      {"ListEvents", Unary<&ClusterService::ListEvents>(), allow::kMonitor, operating,
       HttpBinding{"GET /api/v1/events", kMonitoringRoutes}},
      {"ForgetMember", Unary<&ClusterService::ForgetMember>(), allow::kAdminAction, operating},
  };
  return {"troupe.cluster.v1.ClusterService", ServiceHealth::kWithNode, rows};
}

ApiService PlacementRpcs() {
  const RpcMethod operating{.for_operators = true};
  const std::vector<ApiMethod> rows = {
      {"GetPlacement", Unary<&PlacementService::GetPlacement>(), allow::kMonitor, operating,
       HttpBinding{"GET /api/v1/placement", kMonitoringRoutes}},
      {"DrainNode", Unary<&PlacementService::DrainNode>(), allow::kAdminAction, operating},
      {"DecommissionNode", Unary<&PlacementService::DecommissionNode>(), allow::kAdminAction, operating},
      {"ConfigurePlacement", Unary<&PlacementService::ConfigurePlacement>(), allow::kAdminAction, operating},
      {"ReserveSpace", Unary<&PlacementService::ReserveSpace>(), allow::kAdmin, operating},
      {"GetUpgrade", Unary<&PlacementService::GetUpgrade>(), allow::kMonitor, operating},
      {"FinalizeUpgrade", Unary<&PlacementService::FinalizeUpgrade>(), allow::kAdminAction, operating},
  };
  return {"troupe.cluster.v1.PlacementService", ServiceHealth::kWithNode, rows};
}

ApiService BackupRpcs() {
  const RpcMethod reading{.answers_may_be_large = true};
  const std::vector<ApiMethod> rows = {
      {"VerifyShard", Unary<&BackupService::VerifyShard>(), allow::kAdmin},
      {"VerifyFiles", Unary<&BackupService::VerifyFiles>(), allow::kAdmin},
      // Every read of a backup names the moment that one of these two calls gives.
      {"HoldShard", Unary<DeferringSplits<&BackupService::HoldShard>>(), allow::kAdminDataTransfer},
      {"OpenSnapshot", Unary<DeferringSplits<&BackupService::OpenSnapshot>>(), allow::kAdminDataTransfer},
      {"CloseSnapshot", Unary<&BackupService::CloseSnapshot>(), allow::kAdmin},
      {"TrackBackup", Unary<&BackupService::TrackBackup>(), allow::kAdmin},
      {"ForgetBackup", Unary<&BackupService::ForgetBackup>(), allow::kAdminAction},
      {"ReadChangedRows", Unary<&BackupService::ReadChangedRows>(), allow::kAdmin, reading},
      {"ReadShard", Unary<DeferringSplits<&BackupService::ReadShard>>(), allow::kAdmin, reading},
      {"ReadSystemRows", Unary<DeferringSplits<&BackupService::ReadSystemRows>>(), allow::kAdmin, reading},
      {"HashShard", Unary<DeferringSplits<&BackupService::HashShard>>(), allow::kAdmin},
      {"RestoreKeys", Unary<DeferringSplits<&BackupService::RestoreKeys>>(), allow::kAdminDataTransfer},
      {"RestoreSystemRows", Unary<&BackupService::RestoreSystemRows>(), allow::kAdminOpaqueAction},
      {"RaiseRevisions", Unary<DeferringSplits<&BackupService::RaiseRevisions>>(), allow::kAdminDataTransfer},
      {"RestoreActorRows", Unary<DeferringSplits<&BackupService::RestoreActorRows>>(), allow::kAdminDataTransfer},
      {"TrackActorRestore", Unary<&BackupService::TrackActorRestore>(), allow::kAdminDataTransfer},
  };
  return {"troupe.kv.v1.BackupService", ServiceHealth::kWithStore, rows};
}

ApiService KeyspaceRpcs() {
  const RpcMethod operating{.for_operators = true};
  const std::vector<ApiMethod> rows = {
      {"ListKeyspaces", Unary<&etcd::KeyspaceAdmin::List>(), allow::kMonitor, operating,
       HttpBinding{"GET /api/v1/keyspaces", kMonitoringRoutes}},
      {"CreateKeyspace", Unary<&etcd::KeyspaceAdmin::Create>(), allow::kAdminAction, operating},
      {"UpdateKeyspace", Unary<&etcd::KeyspaceAdmin::Update>(), allow::kAdminAction, operating},
      {"DeleteKeyspace", Unary<&etcd::KeyspaceAdmin::Delete>(), allow::kAdminAction, operating},
      {"LoadKeyspace", Unary<DeferringSplits<&etcd::KeyspaceAdmin::Load>>(), allow::kAdminDataTransfer},
      {"OpenKeyspace", Unary<&etcd::KeyspaceAdmin::Open>(), allow::kAdminOpaqueAction},
  };
  return {"troupe.keyspace.v1.KeyspaceService", ServiceHealth::kWithStore, rows};
}

ApiService AuthRpcs() {
  // The operators' budget lets a token be revoked while its holder overloads the node.
  const RpcMethod managing{.for_operators = true,
                           .atomic = true,
                           .reply_dropped = absl::UnknownError(
                               "the reply was dropped, because this connection has too many unread replies")};
  const std::vector<ApiMethod> rows = {
      {"WhoAmI", {.serve = ServeWhoAmI}, allow::kUser},
      {"ListRoles", Unary<&AuthService::ListRoles>(), allow::kAdmin, managing},
      {"UpdateRole", Unary<&AuthService::UpdateRole>(), allow::kAdminAction, managing},
      {"DeleteRole", Unary<&AuthService::DeleteRole>(), allow::kAdminAction, managing},
      {"ListUsers", Unary<&AuthService::ListUsers>(), allow::kAdmin, managing},
      {"UpdateUser", Unary<&AuthService::UpdateUser>(), allow::kAdminAction, managing},
      {"DeleteUser", Unary<&AuthService::DeleteUser>(), allow::kAdminAction, managing},
      {"CreateToken", Unary<&AuthService::CreateToken>(), allow::kAdminAction, managing},
      {"RevokeToken", Unary<&AuthService::RevokeToken>(), allow::kAdminAction, managing},
      {"ImportEtcdUsers", Unary<ServeImportEtcdUsers>(), allow::kAdminOpaqueAction, {.atomic = true}},
  };
  return {"troupe.auth.v1.AuthService", ServiceHealth::kWithNode, rows};
}

void ServeTrace(const ApiCall& call, const tracing::v1::GetTraceRequest& request) {
  call.backend.traces.GetTrace(request, TimeoutOf(call.rpc->timeout()),
                               FinishRedacted<tracing::v1::GetTraceResponse>(call));
}

ApiService TraceRpcs() {
  const RpcMethod operating{.for_operators = true};
  const std::vector<ApiMethod> rows = {
      // Spans name actors and topics, but only to a caller who knows the trace's random ID.
      {"GetTrace", Unary<ServeTrace>(), allow::kMonitor, operating, HttpBinding{"GET /api/v1/trace"}},
      {"ListTraces", Unary<&TraceService::ListTraces>(), allow::kAdmin, operating, HttpBinding{"GET /api/v1/traces"}},
  };
  return {"troupe.tracing.v1.TraceService", ServiceHealth::kWithNode, rows};
}

ApiService PeerRpcs() {
  const std::vector<ApiMethod> rows = {
      {"Identify", Unary<ServeIdentify>(), allow::kMonitor, {.for_operators = true}},
  };
  return {"troupe.internal.v1.PeerService", ServiceHealth::kUnlisted, rows};
}

// For a service that needs no node. Its owner gives the handlers to the gRPC server.
ApiService RulesOnly(const char* service, AccessRule rule, std::initializer_list<const char*> methods) {
  ApiService table{service, ServiceHealth::kUnlisted, {}};
  for (const char* method : methods) table.methods.push_back({method, {}, rule});
  return table;
}

}  // namespace

std::vector<ApiService> AdminServices() {
  return {ClusterRpcs(),
          PlacementRpcs(),
          BackupRpcs(),
          KeyspaceRpcs(),
          AuthRpcs(),
          TraceRpcs(),
          PeerRpcs(),
          RulesOnly("grpc.health.v1.Health", allow::kAnyone, {"Check", "Watch"}),
          RulesOnly("grpc.reflection.v1.ServerReflection", allow::kUser, {"ServerReflectionInfo"}),
          RulesOnly("grpc.reflection.v1alpha.ServerReflection", allow::kUser, {"ServerReflectionInfo"}),
          RulesOnly("troupe.internal.v1.BootstrapService", allow::kNode, {"Poll"}),
          RulesOnly("troupe.internal.v1.LinkService", allow::kNode, {"Control", "Raft", "Actors", "Bulk", "Beats"})};
}

}  // namespace troupe
