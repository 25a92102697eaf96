#include "clients/cpp/pubsub_client.h"

#include <utility>

#include "clients/cpp/internal/calls/resuming_reader.h"
#include "clients/cpp/internal/calls/retrying_calls.h"
#include "clients/cpp/kv_api.h"
#include "troupe/messaging/v1/pubsub.grpc.pb.h"

namespace troupe {
namespace {

using PubSubStub = messaging::v1::PubSubService::Stub;

constexpr char kReleaseWithoutPubSub[] = "a release without pub/sub";
constexpr absl::Duration kMaxSubscriptionSilence = absl::Seconds(10);

Recovery RetryIfNotDelivered(const absl::Status& error) {
  const bool refused = absl::IsUnavailable(error) || absl::IsResourceExhausted(error) || absl::IsUnimplemented(error);
  if (!refused || NoNodeAnswered(error) || OutcomeUnknown(error)) {
    // A frozen node keeps its connection, so only a timeout reveals it.
    return {.next_node = absl::IsDeadlineExceeded(error)};
  }
  return {.retry = Recovery::kOncePerNode, .next_node = true};
}

Recovery SubscribeAtNextNode(const absl::Status& error) {
  if (EndsStream(error) || NoNodeAnswered(error)) return {};
  return {.retry = Recovery::kOncePerNode, .next_node = true, .disconnect = true};
}

// One call of Subscribe: it feeds the listener from one stream after another.
class ResumingSubscription final
    : private ResumingReader<messaging::v1::SubscribeRequest, messaging::v1::SubscribeResponse> {
 public:
  ResumingSubscription(const messaging::v1::SubscribeRequest::Open& open, SubscriptionListener& listener,
                       std::stop_token cancel, const std::stop_token& drain)
      : ResumingReader({.method = "/troupe.messaging.v1.PubSubService/Subscribe",
                        .max_silence = kMaxSubscriptionSilence,
                        .heartbeat = &messaging::v1::SubscribeRequest::default_instance(),
                        .drain = drain,
                        .own_connection = true},
                       {.ended = " ended the subscription",
                        .silent = " has stopped sending heartbeats",
                        .not_opened = " did not open the subscription in time"}),
        listener_(listener),
        cancel_(std::move(cancel)),
        drain_(drain) {
    *request_.mutable_open() = open;
  }

  absl::Status Run(const ClientTarget& target, absl::Duration timeout) {
    RetryingCalls calls(target, kReleaseWithoutPubSub);
    CancelScope scope(calls, cancel_);
    // An open stream drains by itself.
    const std::stop_callback on_drain(drain_, [&] {
      if (!is_open()) scope.Cancel();
    });
    absl::Status status = Follow(calls, {timeout, SubscribeAtNextNode}, scope.token());
    if (cancel_.stop_requested()) return absl::CancelledError("the subscription was cancelled");
    return drain_.stop_requested() ? absl::OkStatus() : status;
  }

 private:
  bool OnResponse(messaging::v1::SubscribeResponse& response, ClientStream& stream) override {
    if (response.opened()) {
      const bool resumed = MarkOpen();
      listener_.OnOpened();
      if (resumed) listener_.OnGap(0);
    }
    if (response.has_gap()) listener_.OnGap(response.gap().dropped());
    for (const messaging::v1::TopicMessage& message : response.messages()) {
      if (cancel_.stop_requested() || listener_.Done()) return false;
      if (message.ack_token() != 0 && stream.closed()) continue;
      const absl::Status handled = listener_.OnMessage(message);
      if (message.ack_token() == 0) continue;
      messaging::v1::SubscribeRequest request;
      messaging::v1::SubscribeRequest::Ack& ack = *request.add_acks();
      ack.set_token(message.ack_token());
      if (!handled.ok()) ack.set_error(handled.ToString());
      stream.Write(request);
    }
    return !listener_.Done();
  }

  bool OnBreak(const absl::Status& error, bool was_open) override {
    if (drain_.stop_requested()) return false;
    if (was_open) listener_.OnDisconnected(error);
    return !listener_.Done();
  }

  SubscriptionListener& listener_;
  const std::stop_token cancel_;
  const std::stop_token drain_;
};

}  // namespace

PubSubClient::PubSubClient(std::vector<std::string> endpoints, ClientOptions options)
    : target_(std::make_unique<ClientTarget>(std::move(endpoints), std::move(options))),
      calls_(std::make_unique<RetryingCalls>(*target_, kReleaseWithoutPubSub)) {}

PubSubClient::~PubSubClient() = default;

absl::Status PubSubClient::Publish(const messaging::v1::PublishRequest& request, absl::Duration timeout) {
  return calls_->Call(&PubSubStub::Publish, request, {timeout, RetryIfNotDelivered}).status();
}

absl::StatusOr<messaging::v1::PublishAckedResponse> PubSubClient::PublishAcked(
    const messaging::v1::PublishAckedRequest& request, absl::Duration timeout) {
  return calls_->Call(&PubSubStub::PublishAcked, request, {timeout, RetryIfNotDelivered});
}

absl::Status PubSubClient::Subscribe(const messaging::v1::SubscribeRequest::Open& open, SubscriptionListener& listener,
                                     absl::Duration timeout, const std::stop_token& cancel) {
  return ResumingSubscription(open, listener, cancel, listener.DrainToken()).Run(*target_, timeout);
}

absl::StatusOr<messaging::v1::ListSubscriptionsResponse> PubSubClient::ListSubscriptions(absl::Duration timeout) {
  return calls_->Call(&PubSubStub::ListSubscriptions, {}, {timeout});
}

void PubSubClient::CancelCalls() { calls_->CancelCalls(); }

}  // namespace troupe
