#include "server/grpc/host_methods.h"

#include <functional>

#include "durable/actors/virtual_runtime.h"
#include "server/api/duplex_method.h"

namespace troupe {

std::map<std::string, RpcMethod> HostMethods(Executor& executor, VirtualRuntime& runtime) {
  return {{"/troupe.actor.v1.HostService/Host",
           Duplex<actor::v1::HostRequest>(executor, std::bind_front(&VirtualRuntime::OpenWorker, &runtime))}};
}

}  // namespace troupe
