#include "server/http/request_trace.h"

#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe {

RequestTrace::RequestTrace(Tracer& tracer, const std::string& path, const std::string& pattern,
                           const HttpRequest& request, HttpServer::Respond& respond)
    : parent_(ValidTraceContext(request.Header("traceparent"), request.Header("tracestate"))),
      span_(tracer.StartRequest(parent_, absl::StrCat(request.method, " ", path, pattern))),
      scope_(span_.ContextOr(parent_)) {
  if (!span_) return;
  span_.SetAttribute("http.request.method", request.method);
  span_.SetAttribute("http.route", path + pattern);
  span_.SetAttribute("url.scheme", request.peer.tls ? "https" : "http");
  // Whoever reads spans may have no permission for the key.
  span_.SetAttribute("url.path", path + "REDACTED");
  respond = [span = span_, send = std::move(respond)](std::function<HttpAnswer()> make_answer) {
    send([span, make_answer = std::move(make_answer)] {
      HttpAnswer answer = make_answer();
      span.SetAttribute("http.response.status_code", absl::StrCat(answer.code));
      // As OpenTelemetry prescribes for a server, only a 5xx status is an error.
      span.End(answer.code < 500 ? absl::OkStatus() : absl::UnknownError(answer.body));
      return answer;
    });
  };
}

}  // namespace troupe
