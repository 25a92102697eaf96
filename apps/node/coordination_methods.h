// The gRPC methods of WatchService, LeaseService and LockService.
#ifndef TROUPE_APPS_NODE_COORDINATION_METHODS_H_
#define TROUPE_APPS_NODE_COORDINATION_METHODS_H_

#include <map>
#include <string>

#include "apps/rpc/rpc_call.h"

namespace troupe {

class LeaseService;
class LockService;
class WatchService;

// The services must outlive their calls.
std::map<std::string, RpcMethod> CoordinationMethods(WatchService& watch, LeaseService& leases, LockService& locks);

}  // namespace troupe

#endif  // TROUPE_APPS_NODE_COORDINATION_METHODS_H_
