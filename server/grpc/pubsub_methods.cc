#include "server/grpc/pubsub_methods.h"

#include <functional>
#include <memory>
#include <utility>

#include "server/api/duplex_method.h"
#include "server/grpc/unary_method.h"

namespace troupe {
namespace {

template <typename Request, typename Response>
RpcMethod PubSubMethod(PubSub& service, void (PubSub::*handle)(const Request&, Duration, Done<Response>),
                       RpcMethod method = {}) {
  return Unary<Request, Response>(std::bind_front(handle, &service), std::move(method));
}

// The service parses the request itself.
RpcMethod PublishMethod(PubSub& service) {
  return {.handle = [&service](const std::shared_ptr<RpcCall>& call, const std::string& request) {
    service.Publish(request, TimeoutOf(call->timeout()),
                    [call](absl::StatusOr<messaging::v1::PublishResponse> response) {
                      if (response.ok()) return call->Finish(absl::OkStatus(), &*response);
                      call->Finish(WithRetryHint(response.status()));
                    });
  }};
}

}  // namespace

std::map<std::string, RpcMethod> PubSubMethods(PubSub& service, Executor& executor) {
  const std::string prefix = "/troupe.messaging.v1.PubSubService/";
  return {{prefix + "Publish", PublishMethod(service)},
          {prefix + "PublishAcked", PubSubMethod(service, &PubSub::PublishAcked, {.kind = RpcMethod::Kind::kLongPoll})},
          {prefix + "Subscribe",
           Duplex<messaging::v1::SubscribeRequest>(executor, std::bind_front(&PubSub::Subscribe, &service))},
          {prefix + "ListSubscriptions", PubSubMethod(service, &PubSub::ListSubscriptions, {.for_operators = true})}};
}

}  // namespace troupe
