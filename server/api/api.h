// The node's API: one table for each service, with one row for each RPC. The main header of this module.
//
//   {"ForgetType", Unary<&ActorInspector::ForgetType>(), allow::kAdminAction, operating,
//    HttpBinding{"POST /api/v1/virtual/forget"}}
//
// gRPC, the WebSocket, HTTP, the access check, health checks and reflection all read these tables. They do not depend
// on a node, because callers are admitted before there is one.
//
// A row does not compile without an access rule. The check costs restricted callers a second parse, but no handler can
// forget it.
//
// Read next: handlers.h, and the tables at the end of each *_services.cc.
#ifndef TROUPE_SERVER_API_API_H_
#define TROUPE_SERVER_API_API_H_

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "absl/status/status.h"
#include "server/access/access_control.h"
#include "server/access/rules.h"
#include "server/rpc/rpc_call.h"

namespace google::protobuf {
class Message;
}  // namespace google::protobuf

namespace troupe {

class ReconnectRounds;
class TraceService;
class TroupeNode;
struct SessionBudget;

// What the handlers work with. All that it refers to must outlive their calls.
struct ApiBackend {
  TroupeNode& node;
  const TraceService& traces;
  AccessControl& access;
  const ReconnectRounds& reconnect_rounds;
  std::shared_ptr<SessionBudget> sessions;
};

// Valid until the handler returns. `options` are those of the row, and last forever.
struct ApiCall {
  const ApiBackend& backend;
  const RpcMethod& options;
  const std::shared_ptr<RpcCall>& rpc;
};

// What a bidirectional stream was opened for. Its later messages do not repeat it.
struct LastingAccess {
  AccessKind kind;
  std::string target;
};

struct FilterContext {
  AccessControl& access;
  const Principal& principal;
  std::string_view operation;
  // Only the filters of bidirectional streams may use these.
  RpcCall* call = nullptr;
  std::vector<LastingAccess>* lasting = nullptr;
};

// Made by the functions of handlers.h.
struct ApiHandler {
  const google::protobuf::Message* request = nullptr;  // the type that `filter` and `serve_parsed` must be given
  // Checks the keys, actors, topics and pools that a request names, and leaves in it what the service may have. An
  // error must end the call. Where a message carries independent calls, it answers the denied ones itself.
  absl::Status (*filter)(const FilterContext&, google::protobuf::Message& request) = nullptr;
  void (*serve)(const ApiCall&, const std::string& request) = nullptr;
  void (*serve_parsed)(const ApiCall&, google::protobuf::Message& request) = nullptr;
  std::unique_ptr<RpcStream> (*open)(const ApiCall&) = nullptr;  // in place of those two, for a bidirectional stream
};

using UrlQuery = std::map<std::string, std::string>;

// Serves a unary RPC or a long poll over HTTP: the request's fields are query parameters, and the response is JSON.
// A parameter that is unknown, repeated or malformed is rejected.
struct HttpBinding {
  std::string_view pattern = {};     // such as "GET /api/v1/leases"; empty for none
  std::string_view audited_as = {};  // by default, the route is audited under its pattern
  // The parameters that are no fields of the request, and the function that puts them into it.
  std::vector<std::string> more_parameters = {};
  absl::Status (*read_more)(const UrlQuery&, google::protobuf::Message& request) = nullptr;
};

// Names in the audit log that several routes share.
inline constexpr std::string_view kMonitoringRoutes = "GET /api/v1/*";
inline constexpr std::string_view kInspectionRoutes = "GET /api/v1/virtual/*";
inline constexpr std::string_view kKeyReadRoutes = "GET /v1/kv/*";

struct ApiMethod {
  const char* name;
  ApiHandler handler;  // has a filter if and only if the rule depends on grants
  AccessRule rule;
  RpcMethod options = {};  // a bidirectional stream must set `cut_off`
  HttpBinding http = {};
};

// When the health check says that a service is serving.
enum class ServiceHealth { kWithNode, kWithStore, kUnlisted };

struct ApiService {
  std::string name;
  ServiceHealth health;
  std::vector<ApiMethod> methods;
  WhenCutOff cut_off = WhenCutOff::kDefault;  // for the methods with a single reply whose rows give none
};

const std::vector<ApiService>& ApiServices();
// By their paths, such as "/troupe.kv.v1.KvService/Get".
const std::unordered_map<std::string, const ApiMethod*>& ApiMethods();
// Takes any path that a client sends. The result refers to it.
GuardedOperation OperationOfRpc(const std::string& path);

// The methods that have a handler, by their paths. They refuse calls during a restore, but check no access.
std::map<std::string, RpcMethod> BindApi(const ApiBackend& backend);

}  // namespace troupe

#endif  // TROUPE_SERVER_API_API_H_
