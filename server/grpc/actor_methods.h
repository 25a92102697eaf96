// The gRPC methods of ActorService that call an application's actors.
#ifndef TROUPE_SERVER_GRPC_ACTOR_METHODS_H_
#define TROUPE_SERVER_GRPC_ACTOR_METHODS_H_

#include <map>
#include <string>

#include "server/rpc/rpc_call.h"

namespace troupe {

class CallRouter;

// Lookup, Ask, Tell and Connect. The router must outlive their calls.
std::map<std::string, RpcMethod> ActorMethods(CallRouter& router);

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_ACTOR_METHODS_H_
