// The gRPC methods of VirtualActorService.
#ifndef TROUPE_SERVER_GRPC_INSPECTION_METHODS_H_
#define TROUPE_SERVER_GRPC_INSPECTION_METHODS_H_

#include <map>
#include <string>

#include "durable/actors/inspect/actor_inspector.h"
#include "server/rpc/rpc_call.h"

namespace troupe {

std::map<std::string, RpcMethod> InspectionMethods(const ActorInspector& inspector);

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_INSPECTION_METHODS_H_
