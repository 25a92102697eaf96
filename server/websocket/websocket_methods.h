// The methods that a WebSocket may call: those of the public services, and health checks.
#ifndef TROUPE_SERVER_WEBSOCKET_WEBSOCKET_METHODS_H_
#define TROUPE_SERVER_WEBSOCKET_WEBSOCKET_METHODS_H_

#include <cstddef>
#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "server/rpc/client_methods.h"
#include "server/websocket/json_frames.h"

namespace troupe {

class WebSocketMethods {
 public:
  struct Method {
    std::string path;
    const RpcMethod& rpc;
    MethodTypes types;
  };

  // `methods` must outlive this object.
  WebSocketMethods(const ClientMethods& methods, size_t max_request_bytes);

  // Applies the access check before it looks for the method, as the gRPC server does.
  absl::StatusOr<const Method*> Admit(const std::string& path, const RemotePeer& peer,
                                      const std::string& authorization) const;
  // Whether the caller is a user.
  absl::Status Authenticate(const RemotePeer& peer, const std::string& authorization) const;
  // Returns the serialized request.
  absl::StatusOr<std::string> ParseRequest(const Method& method, const absl::StatusOr<std::string>& json) const;
  // For calls that the endpoint ends by itself.
  void ReportRefusal(const std::string& path, const absl::Status& status) const {
    methods_.report_refusal(path, status.code());
  }
  const ReconnectRounds& reconnect_rounds() const { return *methods_.reconnect_rounds; }
  ClusterNames cluster() const { return methods_.cluster(); }

 private:
  const ClientMethods& methods_;
  const size_t max_request_bytes_;
  std::map<std::string, Method> exposed_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_WEBSOCKET_WEBSOCKET_METHODS_H_
