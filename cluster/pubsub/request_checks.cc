#include "cluster/pubsub/request_checks.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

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

absl::Status CheckFieldSizes(const messaging::v1::TopicMessage& message) {
  absl::Status status = CheckSize("the message", message.data().size(), kMaxDataBytes, CallError::TOO_LARGE);
  status.Update(CheckSize("the recipient's name", message.to().size(), kMaxLabelBytes, CallError::MALFORMED));
  status.Update(CheckSize("the message ID", message.id().size(), kMaxLabelBytes, CallError::MALFORMED));
  return status;
}

// Checks the messages of one request, and collects them in runs.
class RunCollector {
 public:
  absl::Status Add(messaging::v1::TopicMessage& message) {
    const bool same_topic = !runs_.empty() && message.topic() == runs_.back().topic;
    if (!same_topic) {
      if (const absl::Status valid = ValidateTopic(message.topic()); !valid.ok()) return AsMalformed(valid);
    }
    if (absl::Status status = CheckFieldSizes(message); !status.ok()) return status;
    request_bytes_ += message.topic().size() + message.data().size() + message.to().size() + message.id().size();
    // Only the client's own counts here, so that a request never fails because the node has sampled it.
    request_bytes_ += message.traceparent().size() + message.tracestate().size();
    message.clear_ack_token();
    if (!reflection_.GetUnknownFields(message).empty()) message.DiscardUnknownFields();
    AdoptTraceparent(message);

    const size_t before = bytes_.size();
    AppendToRun(message, bytes_);
    if (!same_topic || message.to() != runs_.back().to || bytes_.size() > MessageRun::kMaxBytes) {
      EndRun(before);
      runs_.push_back({.topic = message.topic(), .to = message.to()});
    }
    ++length_;
    return absl::OkStatus();
  }

  absl::StatusOr<std::vector<TopicRun>> Finish() {
    absl::Status status = CheckSize("the request", request_bytes_, kMaxPublishBytes, CallError::TOO_LARGE);
    if (!status.ok()) return status;
    EndRun(bytes_.size());
    return std::move(runs_);
  }

 private:
  void EndRun(size_t size) {
    if (runs_.empty()) return;
    runs_.back().messages =
        std::make_shared<const MessageRun>(MessageRun{bytes_.substr(0, size), std::exchange(length_, 0)});
    bytes_.erase(0, size);
  }

  const google::protobuf::Reflection& reflection_ = *messaging::v1::TopicMessage::GetReflection();
  std::vector<TopicRun> runs_;
  // The messages of the last run, until it ends.
  std::string bytes_;
  uint32_t length_ = 0;
  size_t request_bytes_ = 0;
};

}  // namespace

absl::StatusOr<std::vector<TopicRun>> SanitizedRunsOf(std::string_view publish_request) {
  RunCollector collector;
  absl::Status status;
  int count = 0;
  const bool parsed = ParsePublishedMessages(publish_request, [&](messaging::v1::TopicMessage& message) {
    if (++count <= kMaxPublishMessages && status.ok()) status = collector.Add(message);
  });
  if (!parsed) return absl::InvalidArgumentError("cannot parse the request as troupe.messaging.v1.PublishRequest");
  if (count > kMaxPublishMessages) {
    return Undelivered(CallError::TOO_LARGE,
                       absl::StrCat("the request has ", count, " messages, and the limit is ", kMaxPublishMessages));
  }
  if (!status.ok()) return status;
  return collector.Finish();
}

absl::Status Sanitize(messaging::v1::PublishAckedRequest& request) {
  if (request.max_attempts() > kMaxPublishAttempts) {
    return Undelivered(CallError::MALFORMED, absl::StrCat("max_attempts is ", request.max_attempts(),
                                                          ", and the limit is ", kMaxPublishAttempts));
  }
  request.DiscardUnknownFields();
  messaging::v1::TopicMessage& message = *request.mutable_message();
  message.clear_ack_token();
  AdoptTraceparent(message);
  absl::Status status = AsMalformed(ValidateTopic(message.topic()));
  status.Update(CheckFieldSizes(message));
  return status;
}

absl::Status Sanitize(messaging::v1::SubscribeRequest::Open& open) {
  open.DiscardUnknownFields();
  if (const absl::Status valid = ValidatePattern(open.pattern()); !valid.ok()) {
    return SubscriptionFailure(CallError::MALFORMED, valid.message());
  }
  absl::Status status = CheckSubscriberLabel("the queue group's name", open.group());
  status.Update(CheckSubscriberLabel("the client's name", open.client()));
  status.Update(CheckSubscriberLabel("the subscriber's ID", open.subscriber_id()));
  return status;
}

absl::Status SubscriptionFailure(CallError::Reason reason, absl::string_view text) {
  const absl::Status classified = Undelivered(reason, "");
  absl::Status status(classified.code(), text);
  status.SetPayload(kCallErrorUrl, absl::Cord(CallErrorOf(classified)->SerializeAsString()));
  return status;
}

}  // namespace troupe::pubsub
