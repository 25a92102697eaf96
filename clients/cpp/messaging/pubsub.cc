// MessagingClient's calls for pub/sub.
#include <algorithm>
#include <atomic>
#include <utility>

#include "clients/cpp/internal/messaging/draining_reader.h"
#include "clients/cpp/internal/messaging/handler_pool.h"
#include "clients/cpp/messaging/messaging_client.h"
#include "troupe/messaging/v1/pubsub.grpc.pb.h"

namespace troupe {
namespace {

using PubSubStub = messaging::v1::PubSubService::Stub;

Recovery RetryIfNotDelivered(const absl::Status& error) {
  const bool refused = absl::IsUnavailable(error) || absl::IsResourceExhausted(error) || absl::IsUnimplemented(error);
  if (!refused || NoNodeAnswered(error) || OutcomeUnknown(error)) {
    // A frozen node keeps its connection, so only a timeout reveals it.
    return {.next_node = absl::IsDeadlineExceeded(error)};
  }
  return {.retry = Recovery::kOncePerNode, .next_node = true};
}

void FillTopicMessage(const PubSubMessage& message, messaging::v1::TopicMessage& wire) {
  wire.set_topic(message.topic);
  wire.set_data(message.data);
  wire.set_to(message.to);
  wire.set_id(message.id);
  wire.set_traceparent(message.traceparent);
  wire.set_tracestate(message.tracestate);
}

// One call of Subscribe: it feeds the handler from one stream after another.
class ResumingSubscription final
    : public DrainingReader<messaging::v1::SubscribeRequest, messaging::v1::SubscribeResponse> {
 public:
  ResumingSubscription(const std::string& pattern, const MessagingClient::Handler& handler,
                       const SubscribeOptions& options)
      : DrainingReader("/troupe.messaging.v1.PubSubService/Subscribe", "the subscription", options.drain,
                       options.cancel),
        handler_(handler),
        options_(options),
        pool_(options.concurrency) {
    request_.mutable_open()->set_pattern(pattern);
    request_.mutable_open()->set_group(options.group);
    request_.mutable_open()->set_client(options.client);
    request_.mutable_open()->set_subscriber_id(RandomDeliveryId());
  }

  // No later stream reports the break before a drain's end.
  void ReportLastGap() {
    if (broken_ && options_.drain.stop_requested()) ReportGap(0);
  }

 private:
  bool OnResponse(messaging::v1::SubscribeResponse& response, ClientStream& stream) override {
    if (response.opened()) {
      MarkOpen();
      options_.on_open();
      if (std::exchange(broken_, false)) ReportGap(0);
    }
    if (response.has_gap()) ReportGap(response.gap().dropped());
    for (int i = 0; !options_.cancel.stop_requested() && !options_.done(); ++i) {
      if (i == response.messages_size()) return true;
      Dispatch(*response.mutable_messages(i), stream.sender());
    }
    pool_.AwaitIdle();  // their acknowledgements need the stream
    return false;
  }

  bool OnBreak(const absl::Status& error, bool was_open) override {
    const bool draining = options_.drain.stop_requested();
    if (was_open) broken_ = !draining || !ended_cleanly();
    if (draining) return false;
    if (was_open) options_.on_disconnect(error);
    return !options_.done();
  }

  // No acknowledgement can be sent afterwards.
  void Drain(ClientStream::Sender& sender) override {
    if (unacknowledged_ == 0) sender.Close();
  }

  void ReportGap(uint64_t dropped) {
    // Otherwise older messages could overwrite what the program reloads.
    if (options_.ordered) pool_.AwaitIdle();
    options_.on_gap(dropped);
  }

  void Dispatch(messaging::v1::TopicMessage& wire, const std::shared_ptr<ClientStream::Sender>& sender) {
    const size_t bytes = wire.data().size();
    PubSubMessage message{wire.topic(),     std::move(*wire.mutable_data()), wire.to(), wire.id(), wire.traceparent(),
                          wire.tracestate()};
    auto run = [this, sender, token = wire.ack_token(), message = std::move(message)] {
      Handle(message, token, *sender);
    };
    if (options_.concurrency == 1) return run();
    pool_.Add({options_.ordered ? wire.topic() : "", bytes, std::move(run)});
  }

  void Handle(const PubSubMessage& message, uint64_t token, ClientStream::Sender& sender) {
    if (options_.cancel.stop_requested()) return;
    if (token == 0) return CallHandler(handler_, message).IgnoreError();
    ++unacknowledged_;
    if (!options_.drain.stop_requested() && !sender.closed().stop_requested()) {
      const absl::Status handled = CallHandler(handler_, message);
      messaging::v1::SubscribeRequest request;
      messaging::v1::SubscribeRequest::Ack& ack = *request.add_acks();
      ack.set_token(token);
      if (!handled.ok()) ack.set_error(SendableErrorText(handled.ToString()));
      sender.Write(request);
    }
    --unacknowledged_;
  }

  const MessagingClient::Handler& handler_;
  const SubscribeOptions& options_;
  bool broken_ = false;                     // a stream has broken, and no gap was reported since
  std::atomic<size_t> unacknowledged_ = 0;  // among the running handlers
  HandlerPool pool_;                        // the last member, since its jobs use the others
};

}  // namespace

absl::Status MessagingClient::Publish(const PubSubMessage& message, absl::Duration timeout) {
  return PublishAll({&message, 1}, timeout);
}

absl::Status MessagingClient::PublishAll(std::span<const PubSubMessage> messages, absl::Duration timeout) {
  messaging::v1::PublishRequest request;
  for (const PubSubMessage& message : messages) FillTopicMessage(message, *request.add_messages());
  return calls_->Call(&PubSubStub::Publish, request, {timeout, RetryIfNotDelivered}).status();
}

absl::StatusOr<MessagingClient::Acked> MessagingClient::PublishAcked(const PubSubMessage& message,
                                                                     const PublishAckedOptions& options,
                                                                     absl::Duration timeout) {
  messaging::v1::PublishAckedRequest request;
  FillTopicMessage(message, *request.mutable_message());
  if (message.id.empty()) request.mutable_message()->set_id(RandomDeliveryId());
  request.set_max_attempts(options.max_attempts);
  request.set_backoff_ms(
      static_cast<uint32_t>(std::clamp<int64_t>(absl::ToInt64Milliseconds(options.backoff), 1, UINT32_MAX)));
  const auto response = calls_->Call(
      &PubSubStub::PublishAcked, request,
      options.retry_unanswered ? AtLeastOnceFailover(timeout) : FailoverOptions{timeout, RetryIfNotDelivered});
  if (!response.ok()) return response.status();
  return Acked{response->acknowledged(), response->attempts()};
}

absl::Status MessagingClient::Subscribe(const std::string& pattern, const Handler& handler,
                                        const SubscribeOptions& options, absl::Duration timeout) {
  if (absl::Status valid = HandlerPool::CheckSize("concurrency", options.concurrency); !valid.ok()) return valid;
  ResumingSubscription subscription(pattern, handler, options);
  absl::Status status = subscription.Run(calls_->target(), timeout);
  if (status.ok()) subscription.ReportLastGap();
  return status;
}

absl::StatusOr<messaging::v1::ListSubscriptionsResponse> MessagingClient::ListSubscriptions(
    absl::Duration timeout, const std::string& page_token) {
  messaging::v1::ListSubscriptionsRequest request;
  request.set_page_token(page_token);
  return calls_->Call(&PubSubStub::ListSubscriptions, request, {timeout});
}

}  // namespace troupe
