// The gRPC methods of PubSubService.
#ifndef TROUPE_SERVER_GRPC_PUBSUB_METHODS_H_
#define TROUPE_SERVER_GRPC_PUBSUB_METHODS_H_

#include <map>
#include <string>

#include "actor/executor/executor.h"
#include "cluster/pubsub/pubsub.h"
#include "server/rpc/rpc_call.h"

namespace troupe {

std::map<std::string, RpcMethod> PubSubMethods(PubSub& service, Executor& executor);

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_PUBSUB_METHODS_H_
