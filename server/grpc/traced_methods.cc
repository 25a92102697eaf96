#include "server/grpc/traced_methods.h"

#include <memory>
#include <utility>

#include "cluster/tracing/tracer.h"
#include "server/rpc/observed_call.h"

namespace troupe {
namespace {

bool IsTraced(const std::string& path, const RpcMethod& method) {
  const bool one_reply = method.kind == RpcMethod::Kind::kUnary || method.kind == RpcMethod::Kind::kLongPoll;
  return one_reply && path.starts_with("/troupe.") && !path.starts_with("/troupe.internal.") &&
         !path.starts_with("/troupe.tracing.");
}

}  // namespace

void TraceMethods(Tracer& tracer, std::map<std::string, RpcMethod>& methods) {
  for (auto& [path, method] : methods) {
    if (!IsTraced(path, method)) continue;
    // OpenTelemetry's name for an RPC span is "package.Service/Method".
    method.handle = [&tracer, name = path.substr(1), handle = std::move(method.handle)](
                        const std::shared_ptr<RpcCall>& call, const std::string& message) {
      const std::string parent = ValidTraceContext(call->traceparent(), call->tracestate());
      const TraceSpan span = tracer.StartRequest(parent, name);
      const TraceScope scope(span.ContextOr(parent));
      if (!span) return handle(call, message);
      handle(std::make_shared<ObservedCall>(call, [span](const absl::Status& status) { span.End(status); }), message);
    };
  }
}

}  // namespace troupe
