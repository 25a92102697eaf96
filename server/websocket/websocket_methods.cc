#include "server/websocket/websocket_methods.h"

#include <glog/logging.h>

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

bool IsPublicMethod(const std::string& path) {
  return path.starts_with("/grpc.health.") || (path.starts_with("/troupe.") && !path.starts_with("/troupe.internal."));
}

}  // namespace

WebSocketMethods::WebSocketMethods(const ClientMethods& methods, size_t max_request_bytes)
    : methods_(methods), max_request_bytes_(max_request_bytes) {
  for (const auto& [path, method] : methods.by_path) {
    if (!IsPublicMethod(path)) continue;
    CHECK(method.peer_loop == nullptr && method.kind != RpcMethod::Kind::kAnswers) << path;
    std::optional<MethodTypes> types = FindMethodTypes(path);
    CHECK(types.has_value()) << path << " is not in the descriptor pool";
    exposed_.emplace(path, Method{path, method, *std::move(types)});
  }
}

absl::StatusOr<const WebSocketMethods::Method*> WebSocketMethods::Admit(const std::string& path, const RemotePeer& peer,
                                                                        const std::string& authorization) const {
  if (absl::Status admitted = methods_.admit(path, peer, authorization); !admitted.ok()) return admitted;
  const auto found = exposed_.find(path);
  if (found == exposed_.end()) return absl::UnimplementedError("there is no such method");
  return &found->second;
}

absl::Status WebSocketMethods::Authenticate(const RemotePeer& peer, const std::string& authorization) const {
  return methods_.admit("GET /v1/rpc", peer, authorization);
}

absl::StatusOr<std::string> WebSocketMethods::ParseRequest(const Method& method,
                                                           const absl::StatusOr<std::string>& json) const {
  if (!json.ok()) return json.status();
  absl::StatusOr<std::string> request = MessageFromJson(method.types.request, *json);
  if (!request.ok() || request->size() <= max_request_bytes_) return request;
  if (!method.rpc.request_too_large.ok()) return method.rpc.request_too_large;
  return absl::ResourceExhaustedError(
      absl::StrCat("the request has ", request->size(), " bytes, and the limit is ", max_request_bytes_));
}

}  // namespace troupe
