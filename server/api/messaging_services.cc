// The services for topics and pools: their filters, their handlers, and then their tables.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cluster/app/call_error.h"
#include "cluster/pubsub/pubsub.h"
#include "cluster/workers/worker_pools.h"
#include "durable/messaging/durable_topics.h"
#include "durable/messaging/state_pools.h"
#include "server/api/duplex_method.h"
#include "server/api/filter_parts.h"
#include "server/api/handlers.h"
#include "server/api/redaction.h"
#include "server/node/node.h"
#include "troupe/messaging/v1/durable_topics.pb.h"
#include "troupe/messaging/v1/pubsub.pb.h"
#include "troupe/messaging/v1/state_pools.pb.h"
#include "troupe/messaging/v1/worker_pools.pb.h"

namespace troupe {

static PubSub& ServiceOf(const ApiBackend& api, ServiceTag<PubSub>) { return api.node.pubsub(); }
static DurableTopics& ServiceOf(const ApiBackend& api, ServiceTag<DurableTopics>) { return api.node.durable_topics(); }
static StatePools& ServiceOf(const ApiBackend& api, ServiceTag<StatePools>) { return api.node.state_pools(); }

namespace {

namespace messaging1 = messaging::v1;

absl::Status Authorize(const FilterContext& context, messaging1::PublishRequest& request) {
  for (const messaging1::TopicMessage& message : request.messages()) {
    if (absl::Status status = NeedForCall(context, AccessKind::kPublish, message.topic()); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status Authorize(const FilterContext& context, messaging1::PublishAckedRequest& request) {
  return NeedForCall(context, AccessKind::kPublish, request.message().topic());
}

absl::Status Authorize(const FilterContext& context, messaging1::SubscribeRequest& request) {
  if (!request.has_open()) return absl::OkStatus();
  return NeedForStream(context, AccessKind::kSubscribe, request.open().pattern());
}

template <typename Request>
absl::Status AuthorizeProducer(const FilterContext& context, Request& request) {
  ScopeRequestId(context, request, /*reads=*/true);
  return NeedForCall(context, AccessKind::kPublish, request.topic());
}

template <typename Request>
absl::Status AuthorizeConsumer(const FilterContext& context, Request& request) {
  ScopeRequestId(context, request, /*reads=*/true);
  return NeedForCall(context, AccessKind::kSubscribe, request.topic());
}

// For calls that delete what both producers and consumers rely on.
template <typename Request>
absl::Status AuthorizeTopicOwner(const FilterContext& context, Request& request) {
  absl::Status status = AuthorizeProducer(context, request);
  return status.ok() ? NeedForCall(context, AccessKind::kSubscribe, request.topic()) : status;
}

absl::Status Authorize(const FilterContext& context, messaging1::AppendRequest& request) {
  ScopeIdempotencyKey(context.principal, *request.mutable_idempotency_key());
  return AuthorizeProducer(context, request);
}

absl::Status Authorize(const FilterContext& context, messaging1::CreateFeedRequest& request) {
  absl::Status status = NeedForCall(context, AccessKind::kSubscribe, request.topic());
  return status.ok() ? NeedForCall(context, AccessKind::kCallPrefix, request.actor_type() + ":") : status;
}

absl::Status Authorize(const FilterContext& context, messaging1::DescribeTopicRequest& request) {
  return NeedForCall(context, AccessKind::kDescribeTopic, request.topic());
}

absl::Status Authorize(const FilterContext& context, messaging1::FetchRequest& request) {
  return NeedForCall(context, AccessKind::kSubscribe, request.topic());
}

absl::Status Authorize(const FilterContext& context, messaging1::WorkRequest& request) {
  return request.has_open() ? NeedForStream(context, AccessKind::kPool, request.open().pool()) : absl::OkStatus();
}

template <typename Request>
absl::Status AuthorizePoolUse(const FilterContext& context, Request& request) {
  return NeedForCall(context, AccessKind::kPool, request.pool());
}

template <typename Request>
absl::Status AuthorizePoolChange(const FilterContext& context, Request& request) {
  ScopeRequestId(context, request, /*reads=*/true);
  return AuthorizePoolUse(context, request);
}

// The service parses the request itself.
void ServePublish(const ApiCall& call, const std::string& request) {
  call.backend.node.pubsub().Publish(request, TimeoutOf(call.rpc->timeout()), FinishCall(call));
}

void ServePublishAcked(const ApiCall& call, const messaging1::PublishAckedRequest& request) {
  auto done = [finish = FinishCall(call), caller = PermissionsOfCaller(call),
               topic = request.message().topic()](absl::StatusOr<messaging1::PublishAckedResponse> response) {
    if (!response.ok()) response = RedactPublishError(*caller, topic, response.status());
    finish(response);
  };
  call.backend.node.pubsub().PublishAcked(request, TimeoutOf(call.rpc->timeout()), std::move(done));
}

std::unique_ptr<RpcStream> OpenSubscribe(const ApiCall& call) {
  return Duplex(call, call.backend.node.pubsub(), &PubSub::Subscribe);
}

void ServeSubmit(const ApiCall& call, messaging1::SubmitRequest request) {
  const auto finish = [rpc = call.rpc, caller = PermissionsOfCaller(call),
                       pool = request.pool()](absl::StatusOr<messaging1::SubmitResponse> response) {
    if (response.ok()) Redact(*caller, pool, *response);
    rpc->Finish(response.status(), response.ok() ? &*response : nullptr);
  };
  call.rpc->KeepUntilOver(call.backend.node.worker_pools().Submit(std::move(request), call.rpc->timeout(), finish));
}

std::unique_ptr<RpcStream> OpenWork(const ApiCall& call) {
  return Duplex(call, call.backend.node.worker_pools(), &WorkerPools::Work);
}

void ServeListWorkerPools(const ApiCall& call, const messaging1::ListWorkerPoolsRequest&) {
  call.backend.node.worker_pools().List(TimeoutOf(call.rpc->timeout()), FinishCall(call));
}

// The default timeout would cut the wait short.
void ServeFetch(const ApiCall& call, const messaging1::FetchRequest& request) {
  call.backend.node.durable_topics().Fetch(request, std::min(call.rpc->timeout(), kMaxTimeout), FinishCall(call));
}

void ServeWatchState(const ApiCall& call, const messaging1::GetStateRequest& request) {
  call.rpc->KeepUntilOver(call.backend.node.state_pools().WatchState(request, StreamingTo<StateWatcher>(call.rpc)));
}

ApiService PubSubRpcs() {
  const std::vector<ApiMethod> rows = {
      {"Publish", Filtered<messaging1::PublishRequest, Authorize>({.serve = ServePublish}), allow::kGranted},
      {"PublishAcked", Unary<ServePublishAcked, Authorize>(), allow::kGranted, {.kind = RpcMethod::Kind::kLongPoll}},
      {"Subscribe", Filtered<messaging1::SubscribeRequest, Authorize>({.open = OpenSubscribe}), allow::kGranted,
       RpcMethod{.cut_off = WhenCutOff::kSubscriber}},
      {"ListSubscriptions",
       Unary<&PubSub::ListSubscriptions>(),
       allow::kMonitor,
       {.for_operators = true},
       HttpBinding{"GET /api/v1/messaging/subscriptions", kMonitoringRoutes}},
  };
  return {"troupe.messaging.v1.PubSubService", ServiceHealth::kWithNode, rows};
}

ApiService WorkerPoolRpcs() {
  const RpcMethod submit{
      .kind = RpcMethod::Kind::kLongPoll,
      .reply_dropped = CallFailure(CallError::OVERLOADED, CallError::DELIVERED,
                                   "the tasks ran, but this connection has too many unread replies for their results"),
      .request_too_large = Undelivered(CallError::TOO_LARGE, "the request is too large; submit at most 2 MiB at once")};
  const std::vector<ApiMethod> rows = {
      {"Submit", Unary<ServeSubmit, AuthorizePoolUse>(), allow::kGranted, submit},
      {"Work", Filtered<messaging1::WorkRequest, Authorize>({.open = OpenWork}), allow::kGranted,
       RpcMethod{.cut_off = WhenCutOff::kPoolWorker}},
      {"ListWorkerPools",
       Unary<ServeListWorkerPools>(),
       allow::kMonitor,
       {},
       HttpBinding{"GET /api/v1/messaging/worker_pools", kMonitoringRoutes}},
  };
  return {"troupe.messaging.v1.WorkerPoolService", ServiceHealth::kWithNode, rows};
}

ApiService DurableTopicRpcs() {
  const RpcMethod reading{.answers_may_be_large = true};
  const RpcMethod polling{.kind = RpcMethod::Kind::kLongPoll, .counts_as_subscription = true};
  const std::vector<ApiMethod> rows = {
      {"CreateTopic", Unary<&DurableTopics::CreateTopic, AuthorizeProducer>(), allow::kGranted},
      {"UpdateTopic", Unary<&DurableTopics::UpdateTopic, AuthorizeTopicOwner>(), allow::kGranted, reading},
      {"DeleteTopic", Unary<&DurableTopics::DeleteTopic, AuthorizeTopicOwner>(), allow::kGranted},
      {"DescribeTopic", Unary<&DurableTopics::DescribeTopic, Authorize>(), allow::kGranted, reading,
       HttpBinding{"GET /api/v1/messaging/topic"}},
      {"Append", Unary<&DurableTopics::Append, Authorize>(), allow::kGranted},
      {"AppendOnce", Unary<&DurableTopics::AppendOnce, Authorize>(), allow::kGranted},
      {"Fetch", Unary<ServeFetch, Authorize>(), allow::kGranted, polling},
      {"CommitCursor", Unary<&DurableTopics::CommitCursor, AuthorizeConsumer>(), allow::kGranted},
      {"DeleteConsumer", Unary<&DurableTopics::DeleteConsumer, AuthorizeConsumer>(), allow::kGranted},
      {"CreateFeed", Unary<&DurableTopics::CreateFeed, Authorize>(), allow::kGranted},
      {"ListTopics", Unary<&DurableTopics::ListTopics>(), allow::kMonitor, reading,
       HttpBinding{"GET /api/v1/messaging/topics", kMonitoringRoutes}},
  };
  return {"troupe.messaging.v1.DurableTopicService", ServiceHealth::kWithStore, rows, WhenCutOff::kAwaitsQuorum};
}

ApiService StatePoolRpcs() {
  const RpcMethod reading{.answers_may_be_large = true};
  const RpcMethod watching{.kind = RpcMethod::Kind::kSubscription};
  const std::vector<ApiMethod> rows = {
      {"CreateStatePool", Unary<&StatePools::CreateStatePool, AuthorizePoolChange>(), allow::kGranted},
      {"SetStatePoolQuota", Unary<&StatePools::SetStatePoolQuota, AuthorizePoolChange>(), allow::kGranted},
      {"DeleteStatePool", Unary<&StatePools::DeleteStatePool, AuthorizePoolChange>(), allow::kGranted},
      {"UpdateState", Unary<&StatePools::UpdateState, AuthorizePoolChange>(), allow::kGranted},
      {"GetState", Unary<&StatePools::GetState, AuthorizePoolUse>(), allow::kGranted, reading},
      {"ListStateKeys", Unary<&StatePools::ListStateKeys, AuthorizePoolUse>(), allow::kGranted, reading},
      {"WatchState", Unary<ServeWatchState, AuthorizePoolUse>(), allow::kGranted, watching},
      {"ListStatePools",
       Unary<&StatePools::ListStatePools>(),
       allow::kMonitor,
       {},
       HttpBinding{"GET /api/v1/messaging/state_pools", kMonitoringRoutes}},
  };
  return {"troupe.messaging.v1.StatePoolService", ServiceHealth::kWithStore, rows, WhenCutOff::kAwaitsQuorum};
}

}  // namespace

std::vector<ApiService> MessagingServices() {
  return {PubSubRpcs(), WorkerPoolRpcs(), DurableTopicRpcs(), StatePoolRpcs()};
}

}  // namespace troupe
