#include "cluster/pubsub/request_checks.h"

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "actor/patterns/topic_pattern.h"
#include "cluster/app/call_error.h"
#include "cluster/tracing/trace_context.h"

namespace troupe::pubsub {
namespace {

constexpr size_t kMaxDataBytes = 1 << 20;
constexpr size_t kMaxLabelBytes = 128;
constexpr size_t kMaxPublishBytes = 2 << 20;
constexpr int kMaxPublishMessages = 4096;
constexpr uint32_t kMaxPublishAttempts = 100;

std::string OverLimit(const char* what, size_t bytes, size_t limit) {
  return absl::StrCat(what, " has ", bytes, " bytes, and the limit is ", limit);
}

absl::Status CheckSize(const char* what, size_t bytes, size_t limit, CallError::Reason reason) {
  return bytes <= limit ? absl::OkStatus() : Undelivered(reason, OverLimit(what, bytes, limit));
}

absl::Status CheckSubscriberLabel(const char* what, const std::string& label) {
  if (label.size() <= kMaxLabelBytes) return absl::OkStatus();
  return SubscriptionFailure(CallError::MALFORMED, OverLimit(what, label.size(), kMaxLabelBytes));
}

absl::Status AsMalformed(const absl::Status& status) {
  return status.ok() ? status : Undelivered(CallError::MALFORMED, status.message());
}

absl::Status SanitizeMessage(messaging::v1::TopicMessage& message) {
  message.clear_ack_token();
  absl::Status status = AsMalformed(ValidateTopic(message.topic()));
  status.Update(CheckSize("the message", message.data().size(), kMaxDataBytes, CallError::TOO_LARGE));
  status.Update(CheckSize("the recipient's name", message.to().size(), kMaxLabelBytes, CallError::MALFORMED));
  status.Update(CheckSize("the message ID", message.id().size(), kMaxLabelBytes, CallError::MALFORMED));
  return status;
}

}  // namespace

absl::Status Sanitize(messaging::v1::PublishRequest& request) {
  if (request.messages_size() > kMaxPublishMessages) {
    return Undelivered(CallError::TOO_LARGE, absl::StrCat("the request has ", request.messages_size(),
                                                          " messages, and the limit is ", kMaxPublishMessages));
  }
  request.DiscardUnknownFields();
  size_t bytes = 0;
  for (messaging::v1::TopicMessage& message : *request.mutable_messages()) {
    if (absl::Status status = SanitizeMessage(message); !status.ok()) return status;
    bytes += message.topic().size() + message.data().size() + message.to().size() + message.id().size();
    // Only the client's own counts here, so that a request never fails because the node has sampled it.
    bytes += message.traceparent().size() + message.tracestate().size();
    AdoptTraceparent(message);
  }
  return CheckSize("the request", bytes, kMaxPublishBytes, CallError::TOO_LARGE);
}

absl::Status Sanitize(messaging::v1::PublishAckedRequest& request) {
  if (request.max_attempts() > kMaxPublishAttempts) {
    return Undelivered(CallError::MALFORMED, absl::StrCat("max_attempts is ", request.max_attempts(),
                                                          ", and the limit is ", kMaxPublishAttempts));
  }
  request.DiscardUnknownFields();
  AdoptTraceparent(*request.mutable_message());
  return SanitizeMessage(*request.mutable_message());
}

absl::Status Sanitize(messaging::v1::SubscribeRequest::Open& open) {
  open.DiscardUnknownFields();
  if (const absl::Status valid = ValidatePattern(open.pattern()); !valid.ok()) {
    return SubscriptionFailure(CallError::MALFORMED, valid.message());
  }
  absl::Status status = CheckSubscriberLabel("the queue group's name", open.group());
  status.Update(CheckSubscriberLabel("the client's name", open.client()));
  return status;
}

absl::Status SubscriptionFailure(CallError::Reason reason, absl::string_view text) {
  const absl::Status classified = Undelivered(reason, "");
  absl::Status status(classified.code(), text);
  status.SetPayload(kCallErrorUrl, absl::Cord(CallErrorOf(classified)->SerializeAsString()));
  return status;
}

}  // namespace troupe::pubsub
