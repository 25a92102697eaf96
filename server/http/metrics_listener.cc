#include "server/http/metrics_listener.h"

#include "absl/synchronization/notification.h"
#include "server/http/answers.h"
#include "server/http/metrics.h"

namespace troupe {

absl::StatusOr<std::unique_ptr<MetricsListener>> MetricsListener::Open(const std::string& host_port) {
  absl::StatusOr<std::unique_ptr<HttpServer>> server = HttpServer::Listen(host_port);
  if (!server.ok()) return server.status();
  std::unique_ptr<MetricsListener> listener(new MetricsListener(*std::move(server)));
  listener->server_->Serve(
      [self = listener.get()](const HttpRequest& request, const HttpServer::Respond& respond) {
        self->Answer(request, respond);
      },
      [](const HttpRequest&) { return TextAnswer(400, "this port takes only GET requests without a body"); });
  return listener;
}

void MetricsListener::Serve(const NodeParts& parts) {
  absl::Notification served;
  server_->loop().Post([this, &parts, &served] {
    parts_.emplace(parts);
    readiness_.SetServing(parts.node.health(), parts.why_not_synced);
    served.Notify();
  });
  served.WaitForNotification();
}

void MetricsListener::SayNotReady(std::string reason) {
  server_->loop().Post([this, reason = std::move(reason)]() mutable { readiness_.SetNotReady(std::move(reason)); });
}

void MetricsListener::Answer(const HttpRequest& request, const HttpServer::Respond& respond) const {
  if (!request.Reads()) return RespondWith(respond, MethodNotAllowed("GET, HEAD", "this can only be read"));
  if (request.path == "/livez") return RespondWith(respond, readiness_.AnswerLiveness());
  if (request.path == "/readyz") return RespondWith(respond, readiness_.Answer(request, /*details=*/false));
  if (request.path != "/metrics") {
    return RespondWith(respond, TextAnswer(404, "this port serves only /livez, /readyz and /metrics"));
  }
  if (!parts_.has_value()) return RespondWith(respond, TextAnswer(503, readiness_.Reason(/*details=*/false)));
  AnswerMetrics(*parts_, respond);
}

}  // namespace troupe
