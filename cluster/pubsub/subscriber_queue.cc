#include "cluster/pubsub/subscriber_queue.h"

#include <utility>

#include "cluster/pubsub/broker_link.h"

namespace troupe::pubsub {
namespace {

using messaging::v1::SubscribeResponse;

// Includes the queue's entry and the allocations.
size_t HeldSizeOf(const EncodedTopicMessage& message) { return message->size() + 128; }

}  // namespace

EncodedTopicMessage EncodeForSubscribers(messaging::v1::TopicMessage message) {
  SubscribeResponse response;
  *response.add_messages() = std::move(message);
  return std::make_shared<const std::string>(response.SerializeAsString());
}

SubscriberQueue::SubscriberQueue(std::shared_ptr<ClientSink> sink, std::function<void()> on_read, PubSubStats& stats)
    : sink_(std::move(sink)), on_read_(std::move(on_read)), stats_(stats) {
  ++stats_.subscriptions;
}

SubscriberQueue::~SubscriberQueue() {
  --stats_.subscriptions;
  stats_.queued_bytes -= bytes_;
}

bool SubscriberQueue::Push(EncodedTopicMessage message) {
  const size_t size = HeldSizeOf(message);
  if (bytes_ + size > kMaxBytes || (behind_ && stats_.queued_bytes > kMaxNodeBytes)) return false;
  bytes_ += size;
  stats_.queued_bytes += size;
  entries_.push_back({.message = std::move(message)});
  return true;
}

void SubscriberQueue::PushGap(uint64_t dropped) {
  dropped_ += dropped;
  if (entries_.empty() || entries_.back().message != nullptr) {
    entries_.push_back({.dropped = dropped});
  } else {
    entries_.back().dropped = MergeGaps(entries_.back().dropped, dropped);
  }
}

void SubscriberQueue::Open() {
  opened_ = true;
  SubscribeResponse response;
  response.set_opened(true);
  sink_->Send(response.SerializeAsString());
  Flush();
}

void SubscriberQueue::Flush() {
  while (opened_ && !behind_ && !entries_.empty()) {
    behind_ = sink_->unread_bytes() >= kResponseBytes;
    if (behind_) return sink_->WhenRead(on_read_);
    sink_->Send(TakeResponse());
  }
}

void SubscriberQueue::Resume() {
  behind_ = false;
  Flush();
}

void SubscriberQueue::Drain() {
  while (opened_ && !entries_.empty()) sink_->Send(TakeResponse());
  Finish(absl::OkStatus());
}

std::string SubscriberQueue::TakeResponse() {
  std::string bytes;
  if (entries_.front().message == nullptr) {
    SubscribeResponse response;
    response.mutable_gap()->set_dropped(entries_.front().dropped);
    bytes = response.SerializeAsString();
    entries_.pop_front();
  }
  const size_t held = bytes_;
  const uint64_t delivered = delivered_;
  for (; bytes.size() < kResponseBytes && !entries_.empty() && entries_.front().message != nullptr;
       entries_.pop_front()) {
    bytes += *entries_.front().message;
    bytes_ -= HeldSizeOf(entries_.front().message);
    ++delivered_;
  }
  stats_.queued_bytes -= held - bytes_;
  stats_.delivered += delivered_ - delivered;
  return bytes;
}

void SubscriberQueue::Describe(messaging::v1::ListSubscriptionsResponse::Subscription& subscription) const {
  subscription.set_delivered(delivered_);
  subscription.set_dropped(dropped_);
  subscription.set_queued_bytes(bytes_);
}

}  // namespace troupe::pubsub
