// Where a client's trace context enters the node.
#ifndef TROUPE_SERVER_GRPC_TRACED_METHODS_H_
#define TROUPE_SERVER_GRPC_TRACED_METHODS_H_

#include <map>
#include <string>

#include "server/rpc/rpc_call.h"

namespace troupe {

class Tracer;

// Gives each unary call and long poll of the public API a server span, and runs its handler in a TraceScope. Streams
// that carry calls start a span for each themselves. The tracer must outlive the calls of handlers.
void TraceMethods(Tracer& tracer, std::map<std::string, RpcMethod>& methods);

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_TRACED_METHODS_H_
