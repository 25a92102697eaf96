// Everything that a node serves over HTTP: probes, metrics, the cluster, keys, and the console.
//
// A request is matched with the table in routes.h and admitted by the access check before its handler sees it. Unless
// TLS is required, anonymous callers may do everything, so the request must also name this machine as its host.
//
// Read next: http_server.h, routes.h, browser_rules.h, cluster_api.h, key_api.h, actor_call_api.h, watch_api.h,
// rpc_route.h, metrics.h, live.h, login.h, websocket_handshake.h.
#ifndef TROUPE_SERVER_HTTP_DOOR_H_
#define TROUPE_SERVER_HTTP_DOOR_H_

#include <atomic>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "server/access/access_control.h"
#include "server/http/http_server.h"
#include "server/http/node_parts.h"
#include "server/http/recent_ids.h"
#include "server/http/routes.h"

namespace troupe {

class Door {
 public:
  struct Budget {
    size_t buffered_bytes = 0;    // see HttpLimits
    size_t actor_call_bytes = 0;  // the payloads of waiting calls
  };

  // Opens the door. Until Serve there is only health: the node lives, and is not ready. `access` must outlive Close.
  // `tls` is null if TLS is off.
  static absl::StatusOr<std::unique_ptr<Door>> Open(const std::string& host_port, AccessControl& access,
                                                    std::shared_ptr<TlsContext> tls,
                                                    std::vector<std::string> websocket_origins, Budget budget);
  ~Door() { Close(); }

  const std::string& address() const { return server_->address(); }
  // The highest usage of the limits on connections, event streams or watches. Any thread may call it.
  size_t percent_used() const;

  // Returns when all is answered. The parts must outlive Close.
  void Serve(const NodeParts& parts);
  // From now on the node is not ready, though it still answers.
  void SayNotReady(std::string why);
  void Close();

 private:
  struct Admitted {
    const HttpRoute* route;
    Principal principal;
  };

  Door(std::unique_ptr<HttpServer> server, AccessControl& access, std::vector<std::string> websocket_origins,
       Budget budget);

  // Needs only the request's head. The answer is a refusal.
  std::variant<Admitted, HttpAnswer> Admit(const HttpRequest& request);
  HttpAnswer AnswerWithoutRoute(const HttpRequest& request);
  std::optional<HttpAnswer> ScreenBody(const HttpRequest& request);
  // Remembers the Troupe-Request-Id of a write. The answer is a refusal.
  std::optional<HttpAnswer> CheckRequestId(const Admitted& admitted, const HttpRequest& request);
  void Answer(const HttpRequest& request, const HttpServer::Respond& respond);
  void Dispatch(const Admitted& admitted, const HttpRequest& request, const HttpServer::Respond& respond);

  std::atomic<size_t> watch_count_ = 0;
  // Only the loop's thread touches these.
  HttpBackend backend_;
  RecentIds request_ids_;
  size_t running_requests_ = 0;               // without probes and actor calls
  const std::unique_ptr<HttpServer> server_;  // the last member, since its thread uses the others
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_DOOR_H_
