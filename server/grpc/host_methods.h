// HostService as an RPC method.
#ifndef TROUPE_SERVER_GRPC_HOST_METHODS_H_
#define TROUPE_SERVER_GRPC_HOST_METHODS_H_

#include <map>
#include <string>

#include "actor/executor/executor.h"
#include "server/rpc/rpc_call.h"

namespace troupe {

class VirtualRuntime;

std::map<std::string, RpcMethod> HostMethods(Executor& executor, VirtualRuntime& runtime);

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_HOST_METHODS_H_
