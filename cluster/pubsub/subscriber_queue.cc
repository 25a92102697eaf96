#include "cluster/pubsub/subscriber_queue.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "cluster/pubsub/broker_link.h"

namespace troupe::pubsub {
namespace {

using messaging::v1::SubscribeResponse;

// Includes a queue entry and allocations for each message, which may be a run of its own.
size_t HeldSizeOf(size_t bytes, uint32_t length) { return bytes + size_t{128} * length; }

}  // namespace

SubscriberQueue::SubscriberQueue(std::shared_ptr<ClientSink> sink, std::function<void()> on_read, PubSubStats& stats)
    : sink_(std::move(sink)), on_read_(std::move(on_read)), stats_(stats) {
  ++stats_.subscriptions;
}

SubscriberQueue::~SubscriberQueue() {
  --stats_.subscriptions;
  stats_.queued_bytes -= bytes_;
}

bool SubscriberQueue::HasRoom(size_t bytes, uint32_t length) const {
  const size_t size = HeldSizeOf(bytes, length);
  // The node's limit may be exceeded by one message, but not by a run.
  return bytes_ + size <= kMaxBytes && !(behind_ && stats_.queued_bytes + (length > 1 ? size : 0) > kMaxNodeBytes);
}

bool SubscriberQueue::Push(const SharedRun& run) {
  if (!HasRoom(run->bytes.size(), run->length)) return false;
  const size_t size = HeldSizeOf(run->bytes.size(), run->length);
  bytes_ += size;
  stats_.queued_bytes += size;
  entries_.push_back({.run = run});
  return true;
}

uint64_t SubscriberQueue::PushOrDrop(const SharedRun& run) {
  if (Push(run)) return 0;
  uint64_t dropped = 0;
  SplitRun(*run, [&](std::string_view single) {
    if (HasRoom(single.size(), 1) && Push(std::make_shared<const MessageRun>(MessageRun{std::string(single), 1})))
      return;
    PushGap(1);
    ++dropped;
  });
  return dropped;
}

void SubscriberQueue::PushGap(uint64_t dropped) {
  dropped_ += dropped;
  if (entries_.empty() || entries_.back().run != nullptr) {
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
  if (entries_.front().run == nullptr) {
    SubscribeResponse response;
    response.mutable_gap()->set_dropped(entries_.front().dropped);
    bytes = response.SerializeAsString();
    entries_.pop_front();
  }
  bytes.reserve(std::min(bytes_, kResponseBytes + MessageRun::kMaxBytes));
  const size_t held = bytes_;
  const uint64_t delivered = delivered_;
  for (; bytes.size() < kResponseBytes && !entries_.empty() && entries_.front().run != nullptr; entries_.pop_front()) {
    const MessageRun& run = *entries_.front().run;
    bytes += run.bytes;
    bytes_ -= HeldSizeOf(run.bytes.size(), run.length);
    delivered_ += run.length;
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
