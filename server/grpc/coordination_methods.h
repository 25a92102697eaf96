// The gRPC methods of WatchService, LeaseService and LockService.
#ifndef TROUPE_SERVER_GRPC_COORDINATION_METHODS_H_
#define TROUPE_SERVER_GRPC_COORDINATION_METHODS_H_

#include <map>
#include <string>

#include "server/rpc/rpc_call.h"

namespace troupe {

class LeaseService;
class LockService;
class WatchService;

// The services must outlive their calls.
std::map<std::string, RpcMethod> CoordinationMethods(WatchService& watch, LeaseService& leases, LockService& locks);

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_COORDINATION_METHODS_H_
