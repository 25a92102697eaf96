// The gRPC methods of WorkerPoolService.
#ifndef TROUPE_APPS_NODE_WORKER_POOL_METHODS_H_
#define TROUPE_APPS_NODE_WORKER_POOL_METHODS_H_

#include <map>
#include <string>

#include "apps/rpc/rpc_call.h"

namespace troupe {

class Executor;
class WorkerPools;

// Both arguments must outlive the calls.
std::map<std::string, RpcMethod> WorkerPoolMethods(WorkerPools& pools, Executor& executor);

}  // namespace troupe

#endif  // TROUPE_APPS_NODE_WORKER_POOL_METHODS_H_
