// The gRPC methods of WorkerPoolService.
#ifndef TROUPE_SERVER_GRPC_WORKER_POOL_METHODS_H_
#define TROUPE_SERVER_GRPC_WORKER_POOL_METHODS_H_

#include <map>
#include <string>

#include "server/rpc/rpc_call.h"

namespace troupe {

class Executor;
class WorkerPools;

// Both arguments must outlive the calls.
std::map<std::string, RpcMethod> WorkerPoolMethods(WorkerPools& pools, Executor& executor);

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_WORKER_POOL_METHODS_H_
