#include "server/grpc/pubsub_methods.h"

#include <functional>
#include <utility>

#include "server/grpc/duplex_method.h"
#include "server/grpc/unary_method.h"

namespace troupe {
namespace {

template <typename Request, typename Response>
RpcMethod PubSubMethod(PubSub& service, void (PubSub::*handle)(const Request&, Duration, Done<Response>),
                       RpcMethod method = {}) {
  return Unary<Request, Response>(std::bind_front(handle, &service), std::move(method));
}

}  // namespace

std::map<std::string, RpcMethod> PubSubMethods(PubSub& service, Executor& executor) {
  const std::string prefix = "/troupe.messaging.v1.PubSubService/";
  return {{prefix + "Publish", PubSubMethod(service, &PubSub::Publish)},
          {prefix + "PublishAcked", PubSubMethod(service, &PubSub::PublishAcked, {.kind = RpcMethod::Kind::kLongPoll})},
          {prefix + "Subscribe",
           Duplex<messaging::v1::SubscribeRequest>(executor, std::bind_front(&PubSub::Subscribe, &service))},
          {prefix + "ListSubscriptions", PubSubMethod(service, &PubSub::ListSubscriptions, {.for_operators = true})}};
}

}  // namespace troupe
