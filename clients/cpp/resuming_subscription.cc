#include "clients/cpp/resuming_subscription.h"

#include <cstddef>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "clients/cpp/channel_factory.h"
#include "clients/cpp/failover_calls.h"
#include "clients/cpp/retry_rules.h"

namespace troupe {
namespace {

// A stream that fails sooner does not reset the backoff.
constexpr absl::Duration kStableSubscription = absl::Seconds(2);

// Any other error may be one node's problem, or pass.
bool EndsSubscription(const absl::Status& status) {
  return status.ok() || absl::IsInvalidArgument(status) || absl::IsOutOfRange(status) || IsAccessError(status);
}

}  // namespace

ResumingSubscription::ResumingSubscription(const ClientTarget& target,
                                           const messaging::v1::SubscribeRequest::Open& open,
                                           SubscriptionListener& listener, std::stop_token cancel)
    : endpoints_(target.endpoints.size()),
      open_(open),
      listener_(listener),
      cancel_(std::move(cancel)),
      drain_(listener.DrainToken()),
      calls_(target) {}

absl::Status ResumingSubscription::Run(absl::Duration timeout) {
  const absl::Time deadline = absl::Now() + timeout;
  const std::stop_callback on_cancel(cancel_, [this] { interrupt_.request_stop(); });
  const std::stop_callback on_drain(drain_, [this] {
    if (!connected_) interrupt_.request_stop();
  });
  RetryBackoff backoff;
  for (size_t attempts = 1;; ++attempts) {
    const absl::Time begin = absl::Now();
    absl::Status status = Attempt(established_ ? SubscribeStream::kMaxSilence : deadline - begin);
    const bool was_connected = connected_.exchange(false);
    if (cancel_.stop_requested() || drain_.stop_requested()) break;
    if (EndsSubscription(status)) return status;
    if (!established_) {
      if (NoNodeAnswered(status) || attempts == endpoints_ || absl::Now() + kLastTry > deadline) return status;
      continue;
    }
    if (was_connected) {
      listener_.OnDisconnected(status);
      if (absl::Now() - begin > kStableSubscription) backoff = {};
    }
    if (listener_.Done()) return absl::OkStatus();
    if (!PauseUnlessCancelled(backoff.PauseAfter(status), interrupt_.get_token())) break;
  }
  return cancel_.stop_requested() ? absl::CancelledError("the subscription was cancelled") : absl::OkStatus();
}

absl::Status ResumingSubscription::Attempt(absl::Duration timeout) {
  std::string node;
  std::shared_ptr<grpc::Channel> channel;
  const auto read = [&](Connection& connection, grpc::ClientContext* context) {
    node = connection.address;
    channel = connection.channel;
    return ReadOneStream(connection, *context);
  };
  absl::Status status = calls_.Call(timeout, read, interrupt_.get_token());
  calls_.Disconnect(node, channel);
  calls_.PassOver(node);
  return status;
}

grpc::Status ResumingSubscription::ReadOneStream(Connection& connection, grpc::ClientContext& context) {
  const absl::Time open_by = absl::FromChrono(context.deadline());
  SubscribeStream stream(connection.channel, context, open_, open_by, drain_);
  messaging::v1::SubscribeResponse response;
  bool wanted = true;
  while (wanted && stream.Read(response, connected_ ? absl::Now() + SubscribeStream::kMaxSilence : open_by)) {
    wanted = Deliver(response, stream);
  }
  grpc::Status status = stream.Finish();
  if (!wanted) return grpc::Status::OK;
  if (stream.timed_out()) {
    const char* const what = connected_ ? " has stopped sending heartbeats" : " did not open the subscription in time";
    return {grpc::StatusCode::DEADLINE_EXCEEDED, absl::StrCat(connection.address, what)};
  }
  if (status.ok()) return {grpc::StatusCode::UNAVAILABLE, absl::StrCat(connection.address, " ended the subscription")};
  return status;
}

bool ResumingSubscription::Deliver(const messaging::v1::SubscribeResponse& response, SubscribeStream& stream) {
  if (response.opened()) {
    connected_ = true;
    listener_.OnOpened();
    if (std::exchange(established_, true)) listener_.OnGap(0);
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

}  // namespace troupe
