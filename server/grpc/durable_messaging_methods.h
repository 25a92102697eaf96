// The RPC methods of DurableTopicService and StatePoolService.
#ifndef TROUPE_SERVER_GRPC_DURABLE_MESSAGING_METHODS_H_
#define TROUPE_SERVER_GRPC_DURABLE_MESSAGING_METHODS_H_

#include <map>
#include <string>

#include "server/rpc/rpc_call.h"

namespace troupe {

class DurableTopics;
class StatePools;

// The services must live until the server has stopped.
std::map<std::string, RpcMethod> DurableMessagingMethods(const DurableTopics& topics, const StatePools& pools);

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_DURABLE_MESSAGING_METHODS_H_
