// gRPC's server reflection: tells tools such as grpcurl which services there are, and their messages.
#ifndef TROUPE_SERVER_GRPC_REFLECTION_SERVICE_H_
#define TROUPE_SERVER_GRPC_REFLECTION_SERVICE_H_

#include <map>
#include <string>

#include "server/rpc/rpc_call.h"

namespace troupe {

// Adds reflection of all services in `methods`, itself included, as v1 and as v1alpha. It describes every protobuf
// type that is linked into the program, and the types of google.rpc that errors carry.
void AddReflection(std::map<std::string, RpcMethod>& methods);

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_REFLECTION_SERVICE_H_
