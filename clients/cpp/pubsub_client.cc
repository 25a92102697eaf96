#include "clients/cpp/pubsub_client.h"

#include <cstddef>
#include <utility>

#include "absl/time/clock.h"
#include "clients/cpp/resuming_subscription.h"
#include "clients/cpp/unary_calls.h"
#include "troupe/messaging/v1/pubsub.grpc.pb.h"

namespace troupe {
namespace {

using PubSubStub = messaging::v1::PubSubService::Stub;

absl::Status ExplainMissingPubSub(const absl::Status& status) {
  if (!absl::IsUnimplemented(status)) return status;
  return absl::UnimplementedError(
      "the node runs a release without pub/sub; upgrade it, or use an upgraded node as endpoint");
}

bool MayPublishElsewhere(const absl::Status& error) {
  if (NoNodeAnswered(error) || PubSubApi::MayHaveBeenDelivered(error)) return false;
  return absl::IsUnavailable(error) || absl::IsResourceExhausted(error) || absl::IsUnimplemented(error);
}

// Makes at most one attempt for each endpoint.
template <typename Request, typename Response>
absl::StatusOr<Response> PublishAtMostOnce(UnaryCalls& calls, size_t endpoints,
                                           grpc::Status (PubSubStub::*method)(grpc::ClientContext*, const Request&,
                                                                              Response*),
                                           const Request& request, absl::Duration timeout) {
  const absl::Time deadline = absl::Now() + timeout;
  for (size_t attempts = 1;; ++attempts) {
    Response response;
    std::string node;
    const absl::Status status = calls.Call(timeout, [&](Connection& connection, grpc::ClientContext* context) {
      node = connection.address;
      PubSubStub stub(connection.channel);
      return (stub.*method)(context, request, &response);
    });
    if (status.ok()) return response;
    const bool elsewhere = MayPublishElsewhere(status);
    // A frozen node keeps its connection, so only a timeout reveals it.
    if (elsewhere || absl::IsDeadlineExceeded(status)) calls.PassOver(node);
    timeout = absl::Trunc(deadline - absl::Now(), absl::Milliseconds(1));
    if (!elsewhere || attempts == endpoints || timeout < kLastTry) return ExplainMissingPubSub(status);
  }
}

}  // namespace

PubSubClient::PubSubClient(std::vector<std::string> endpoints, ClientOptions options)
    : target_(std::make_unique<ClientTarget>(std::move(endpoints), std::move(options))),
      calls_(std::make_unique<UnaryCalls>(*target_)) {}

PubSubClient::~PubSubClient() = default;

absl::Status PubSubClient::Publish(const messaging::v1::PublishRequest& request, absl::Duration timeout) {
  return PublishAtMostOnce(*calls_, target_->endpoints.size(), &PubSubStub::Publish, request, timeout).status();
}

absl::StatusOr<messaging::v1::PublishAckedResponse> PubSubClient::PublishAcked(
    const messaging::v1::PublishAckedRequest& request, absl::Duration timeout) {
  return PublishAtMostOnce(*calls_, target_->endpoints.size(), &PubSubStub::PublishAcked, request, timeout);
}

absl::Status PubSubClient::Subscribe(const messaging::v1::SubscribeRequest::Open& open, SubscriptionListener& listener,
                                     absl::Duration timeout, const std::stop_token& cancel) {
  return ExplainMissingPubSub(ResumingSubscription(*target_, open, listener, cancel).Run(timeout));
}

absl::StatusOr<messaging::v1::ListSubscriptionsResponse> PubSubClient::ListSubscriptions(absl::Duration timeout) {
  messaging::v1::ListSubscriptionsResponse response;
  const auto list = [&](Connection& connection, grpc::ClientContext* context) {
    return PubSubStub(connection.channel).ListSubscriptions(context, {}, &response);
  };
  const absl::Status status = calls_->AskAndSkipOlder(timeout, list);
  if (status.ok()) return response;
  return ExplainMissingPubSub(status);
}

void PubSubClient::CancelCalls() { calls_->CancelCalls(); }

}  // namespace troupe
