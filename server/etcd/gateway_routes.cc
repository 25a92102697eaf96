#include "server/etcd/gateway_routes.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "server/etcd/version.h"
#include "server/http/answers.h"
#include "server/rpc/rpc_call.h"
#include "server/websocket/json_frames.h"
#include "support/text.h"

namespace troupe::etcd {
namespace {

constexpr size_t kMaxMessagesInBody = 128;

constexpr GatewayRoute kGatewayRoutes[] = {
    {"/v3/kv/range", "/etcdserverpb.KV/Range"},
    {"/v3/kv/put", "/etcdserverpb.KV/Put"},
    {"/v3/kv/deleterange", "/etcdserverpb.KV/DeleteRange"},
    {"/v3/kv/txn", "/etcdserverpb.KV/Txn"},
    {"/v3/kv/compaction", "/etcdserverpb.KV/Compact"},
    {"/v3/watch", "/etcdserverpb.Watch/Watch", GatewayRoute::Kind::kWatch},
    {"/v3/lease/grant", "/etcdserverpb.Lease/LeaseGrant"},
    {"/v3/lease/keepalive", "/etcdserverpb.Lease/LeaseKeepAlive", GatewayRoute::Kind::kBatch},
    {"/v3/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"},
    {"/v3/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"},
    {"/v3/lease/leases", "/etcdserverpb.Lease/LeaseLeases"},
    {"/v3/kv/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"},
    {"/v3/kv/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"},
    {"/v3/kv/lease/leases", "/etcdserverpb.Lease/LeaseLeases"},
    {"/v3/cluster/member/list", "/etcdserverpb.Cluster/MemberList"},
    {"/v3/maintenance/status", "/etcdserverpb.Maintenance/Status"},
    {"/v3/maintenance/alarm", "/etcdserverpb.Maintenance/Alarm"},
    {"/v3/maintenance/defragment", "/etcdserverpb.Maintenance/Defragment"},
    {"/v3/maintenance/snapshot", "/etcdserverpb.Maintenance/Snapshot", GatewayRoute::Kind::kServerStream},
    {"/v3/auth/authenticate", "/etcdserverpb.Auth/Authenticate", GatewayRoute::Kind::kLogin},
    {"/v3/auth/status", "/etcdserverpb.Auth/AuthStatus"},
    {"/v3/auth/enable", "/etcdserverpb.Auth/AuthEnable"},
    {"/v3/auth/disable", "/etcdserverpb.Auth/AuthDisable"},
    {"/v3/auth/user/add", "/etcdserverpb.Auth/UserAdd"},
    {"/v3/auth/user/get", "/etcdserverpb.Auth/UserGet"},
    {"/v3/auth/user/list", "/etcdserverpb.Auth/UserList"},
    {"/v3/auth/user/delete", "/etcdserverpb.Auth/UserDelete"},
    {"/v3/auth/user/changepw", "/etcdserverpb.Auth/UserChangePassword"},
    {"/v3/auth/user/grant", "/etcdserverpb.Auth/UserGrantRole"},
    {"/v3/auth/user/revoke", "/etcdserverpb.Auth/UserRevokeRole"},
    {"/v3/auth/role/add", "/etcdserverpb.Auth/RoleAdd"},
    {"/v3/auth/role/get", "/etcdserverpb.Auth/RoleGet"},
    {"/v3/auth/role/list", "/etcdserverpb.Auth/RoleList"},
    {"/v3/auth/role/delete", "/etcdserverpb.Auth/RoleDelete"},
    {"/v3/auth/role/grant", "/etcdserverpb.Auth/RoleGrantPermission"},
    {"/v3/auth/role/revoke", "/etcdserverpb.Auth/RoleRevokePermission"},
    {"/v3/lock/lock", "/v3lockpb.Lock/Lock", GatewayRoute::Kind::kQueue},
    {"/v3/lock/unlock", "/v3lockpb.Lock/Unlock"},
    {"/v3/election/campaign", "/v3electionpb.Election/Campaign", GatewayRoute::Kind::kQueue},
    {"/v3/election/proclaim", "/v3electionpb.Election/Proclaim"},
    {"/v3/election/resign", "/v3electionpb.Election/Resign"},
    {"/v3/election/leader", "/v3electionpb.Election/Leader"},
    {"/v3/election/observe", "/v3electionpb.Election/Observe", GatewayRoute::Kind::kServerStream},
    {"/health", nullptr, GatewayRoute::Kind::kProbe},
    {"/livez", nullptr, GatewayRoute::Kind::kProbe},
    {"/readyz", nullptr, GatewayRoute::Kind::kProbe},
    {"/version", nullptr, GatewayRoute::Kind::kVersion},
};

// As google.rpc.Code specifies. The native API differs in two codes.
int GatewayCodeOf(const absl::Status& status) {
  if (absl::IsFailedPrecondition(status)) return 400;
  return absl::IsUnimplemented(status) ? 501 : HttpCodeOf(status);
}

// A message may quote a part of the request.
std::string ErrorTextOf(const absl::Status& status) {
  const std::string text(status.message());
  return IsUtf8(text) ? text : Escaped(text);
}

HttpAnswer JsonWithCode(int code, const JsonObject& json) {
  HttpAnswer answer = JsonAnswer(json.ToString());
  answer.code = code;
  if (code == 401) answer.headers["WWW-Authenticate"] = "Bearer realm=\"troupe\"";
  // A load balancer can send only a new connection to a better node.
  if (code == 503) answer.headers["Connection"] = "close";
  return answer;
}

JsonObject StatusAsJson(const absl::Status& status) {
  return JsonObject().Number("code", static_cast<uint64_t>(status.code())).Text("message", ErrorTextOf(status));
}

}  // namespace

absl::StatusOr<std::vector<std::string>> GatewayRoute::ParseRequests(const std::string& body) const {
  absl::StatusOr<std::vector<std::string>> messages = SplitJsonValues(body, takes_many() ? kMaxMessagesInBody : 1);
  if (!messages.ok()) return messages;
  for (std::string& message : *messages) {
    absl::StatusOr<std::string> serialized = MessageFromJson(FindMethodTypes(rpc).value().request, message);
    if (!serialized.ok()) return serialized.status();
    message = *std::move(serialized);
  }
  if (messages->empty()) messages->emplace_back();
  return messages;
}

absl::StatusOr<std::string> GatewayRoute::PrintResponse(const std::string& serialized) const {
  absl::StatusOr<std::string> json = MessageToJson(FindMethodTypes(rpc).value().response, serialized);
  if (!json.ok()) return json;
  return streams() ? absl::StrCat(R"({"result":)", *json, "}\n") : *std::move(json) + "\n";
}

HttpAnswer GatewayRoute::Failure(const absl::Status& status) const {
  if (!streams()) return GatewayFailure(status);
  // Clients of etcd 3.5 and earlier read these two fields.
  const int code = GatewayCodeOf(status);
  JsonObject error = StatusAsJson(status);
  error.Number("grpc_code", static_cast<uint64_t>(status.code())).Number("http_code", static_cast<uint64_t>(code));
  return JsonWithCode(code, JsonObject().Raw("error", error.ToString()));
}

std::string CanonicalGatewayPath(std::string_view path) {
  constexpr std::string_view kBeta = "/v3beta/";
  return path.starts_with(kBeta) ? absl::StrCat("/v3/", Absl(path.substr(kBeta.size()))) : std::string(path);
}

const GatewayRoute* FindGatewayRoute(std::string_view path) {
  const std::string canonical = CanonicalGatewayPath(path);
  for (const GatewayRoute& route : kGatewayRoutes) {
    if (route.path == canonical) return &route;
  }
  return nullptr;
}

std::string GatewayCredential(const HttpRequest& request) {
  // etcd's gateway passes Grpc-Metadata-NAME on as the gRPC header NAME, and Authorization under its own name.
  const char* authorization =
      request.headers.contains("authorization") ? "authorization" : "grpc-metadata-authorization";
  return ChooseCredential(request.Header("grpc-metadata-token"), request.Header(authorization));
}

HttpAnswer GatewaySuccess(std::string json) { return {200, std::move(json), {{"Content-Type", "application/json"}}}; }

HttpAnswer GatewayFailure(const absl::Status& status) {
  return JsonWithCode(GatewayCodeOf(status), StatusAsJson(status).Text("error", ErrorTextOf(status)));
}

HttpAnswer GatewayVersion() {
  return JsonWithCode(
      200,
      JsonObject().Text("etcdserver", kEtcdVersion).Text("etcdcluster", kEtcdVersion).Text("storage", kEtcdVersion));
}

}  // namespace troupe::etcd
