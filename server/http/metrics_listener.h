// The listener of --metrics-listen: /livez, /readyz and /metrics, in plaintext and for anybody. It serves nothing else,
// and has its own thread and connection limit, so that users of the console cannot crowd out a probe.
#ifndef TROUPE_SERVER_HTTP_METRICS_LISTENER_H_
#define TROUPE_SERVER_HTTP_METRICS_LISTENER_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "server/http/http_server.h"
#include "server/http/node_parts.h"
#include "server/http/readiness.h"

namespace troupe {

class MetricsListener {
 public:
  // Until Serve, the node is live but not ready, and has no metrics. The errors are those of ListenAt.
  static absl::StatusOr<std::unique_ptr<MetricsListener>> Open(const std::string& host_port);

  const std::string& address() const { return server_->address(); }

  // Returns when it is in effect. The parts must outlive Close.
  void Serve(const NodeParts& parts);
  void SayNotReady(std::string reason);
  void Close() { server_->Stop(); }

 private:
  explicit MetricsListener(std::unique_ptr<HttpServer> server) : server_(std::move(server)) {}

  void Answer(const HttpRequest& request, const HttpServer::Respond& respond) const;

  // Only the loop's thread touches these two.
  std::optional<NodeParts> parts_;
  Readiness readiness_;
  const std::unique_ptr<HttpServer> server_;  // the last member, since its thread uses the others
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_METRICS_LISTENER_H_
