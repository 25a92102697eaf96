// The server span of an HTTP request, which continues the trace in its traceparent header.
#ifndef TROUPE_SERVER_HTTP_REQUEST_TRACE_H_
#define TROUPE_SERVER_HTTP_REQUEST_TRACE_H_

#include <string>

#include "cluster/tracing/tracer.h"
#include "server/http/http_server.h"

namespace troupe {

// While it exists, the request's context is the thread's current one.
class RequestTrace {
 public:
  // The route is `path` and then `pattern`, which stands for the users' data in it. Makes `respond` end the span.
  RequestTrace(Tracer& tracer, const std::string& path, const std::string& pattern, const HttpRequest& request,
               HttpServer::Respond& respond);

 private:
  const std::string parent_;
  const TraceSpan span_;
  const TraceScope scope_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_REQUEST_TRACE_H_
