#include "server/grpc/durable_messaging_methods.h"

#include <functional>
#include <memory>
#include <utility>

#include "durable/messaging/durable_topics.h"
#include "durable/messaging/state_pools.h"
#include "server/grpc/unary_method.h"

namespace troupe {
namespace {

template <typename Service, typename Request, typename Response>
RpcMethod BackedMethod(const Service& service, void (Service::*handle)(const Request&, Duration, Done<Response>) const,
                       RpcMethod method = {}) {
  return Unary<Request, Response>(std::bind_front(handle, &service), std::move(method));
}

void ServeFetch(const DurableTopics& topics, const std::shared_ptr<RpcCall>& call, const std::string& bytes) {
  messaging::v1::FetchRequest request;
  if (!ParseOrFinish(*call, bytes, request)) return;
  // The default timeout would cut the wait short.
  const bool has_deadline = call->timeout() != absl::InfiniteDuration();
  topics.Fetch(request, has_deadline ? TimeoutOf(call->timeout()) : kMaxTimeout,
               [call](const absl::StatusOr<messaging::v1::FetchResponse>& response) {
                 call->Finish(WithRetryHint(response.status()), response.ok() ? &*response : nullptr);
               });
}

void ServeWatchState(const StatePools& pools, const std::shared_ptr<RpcCall>& call, const std::string& bytes) {
  messaging::v1::GetStateRequest request;
  if (!ParseOrFinish(*call, bytes, request)) return;
  call->KeepUntilOver(pools.WatchState(request, StreamingTo<StateWatcher>(call)));
}

}  // namespace

std::map<std::string, RpcMethod> DurableMessagingMethods(const DurableTopics& topics, const StatePools& pools) {
  const std::string topic = "/troupe.messaging.v1.DurableTopicService/";
  const std::string pool = "/troupe.messaging.v1.StatePoolService/";
  const RpcMethod reading{.answers_may_be_large = true};
  return {{topic + "CreateTopic", BackedMethod(topics, &DurableTopics::CreateTopic)},
          {topic + "UpdateTopic", BackedMethod(topics, &DurableTopics::UpdateTopic, reading)},
          {topic + "DeleteTopic", BackedMethod(topics, &DurableTopics::DeleteTopic)},
          {topic + "DescribeTopic", BackedMethod(topics, &DurableTopics::DescribeTopic, reading)},
          {topic + "ListTopics", BackedMethod(topics, &DurableTopics::ListTopics, reading)},
          {topic + "Append", BackedMethod(topics, &DurableTopics::Append)},
          {topic + "Fetch",
           {.kind = RpcMethod::Kind::kLongPoll,
            .handle = std::bind_front(&ServeFetch, std::cref(topics)),
            .counts_as_subscription = true}},
          {topic + "CommitCursor", BackedMethod(topics, &DurableTopics::CommitCursor)},
          {topic + "DeleteConsumer", BackedMethod(topics, &DurableTopics::DeleteConsumer)},
          {pool + "CreateStatePool", BackedMethod(pools, &StatePools::CreateStatePool)},
          {pool + "SetStatePoolQuota", BackedMethod(pools, &StatePools::SetStatePoolQuota)},
          {pool + "DeleteStatePool", BackedMethod(pools, &StatePools::DeleteStatePool)},
          {pool + "ListStatePools", BackedMethod(pools, &StatePools::ListStatePools)},
          {pool + "GetState", BackedMethod(pools, &StatePools::GetState, reading)},
          {pool + "UpdateState", BackedMethod(pools, &StatePools::UpdateState)},
          {pool + "WatchState",
           {.kind = RpcMethod::Kind::kSubscription, .handle = std::bind_front(&ServeWatchState, std::cref(pools))}}};
}

}  // namespace troupe
