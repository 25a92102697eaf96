#include "cluster/pubsub/broker_link.h"

#include <algorithm>
#include <utility>

namespace troupe::pubsub {
namespace {

// Small messages take much more memory than their encoding.
size_t QueuedSizeOf(const BrokerFrame::Delivery& delivery) {
  return delivery.ByteSizeLong() + sizeof(uint64_t) * delivery.subscriptions_size() + 256;
}

}  // namespace

OutboundLink::OutboundLink(const NodeRun& self, uint64_t id, bool after_loss) {
  head_.set_node(self.name);
  head_.set_node_id(self.id);
  head_.set_generation(self.generation);
  head_.set_link(id);
  head_.set_after_loss(after_loss);
}

void OutboundLink::Announce(BrokerFrame::Interest interest) {
  const uint64_t subscription = interest.subscription();
  interests_[subscription] = std::move(interest);
}

void OutboundLink::Withdraw(uint64_t subscription) {
  interests_.erase(subscription);
  if (subscription <= sent_through_) interests_[subscription].set_subscription(subscription);
}

bool OutboundLink::Push(BrokerFrame::Delivery& delivery) {
  const size_t bytes = QueuedSizeOf(delivery);
  if (queued_bytes_ + bytes > kMaxQueuedBytes) return false;
  QueueGaps();
  queued_bytes_ += bytes;
  deliveries_.emplace_back().Swap(&delivery);
  return true;
}

void OutboundLink::PushGap(uint64_t subscription, uint64_t dropped) {
  const auto [gap, is_new] = gaps_.try_emplace(subscription, dropped);
  if (!is_new) gap->second = MergeGaps(gap->second, dropped);
}

void OutboundLink::PushReceipt(BrokerFrame::Receipt receipt) {
  // Without the receipt, the publisher's call ends at its deadline.
  if (receipts_.size() < kMaxReceipts) receipts_.push_back(std::move(receipt));
}

uint64_t OutboundLink::Shed() {
  uint64_t lost = 0;
  for (const BrokerFrame::Delivery& delivery : std::exchange(deliveries_, {})) {
    if (delivery.publication() != 0) continue;  // the publisher retries it
    for (const uint64_t subscription : delivery.subscriptions()) {
      PushGap(subscription, delivery.has_message() ? 1 : delivery.dropped());
      if (delivery.has_message()) ++lost;
    }
  }
  queued_bytes_ = 0;
  return lost;
}

void OutboundLink::QueueGaps() {
  for (const auto& [subscription, dropped] : std::exchange(gaps_, {})) {
    BrokerFrame::Delivery& notice = deliveries_.emplace_back();
    notice.add_subscriptions(subscription);
    notice.set_dropped(dropped);
    queued_bytes_ += QueuedSizeOf(notice);
  }
}

const BrokerFrame* OutboundLink::Frame() {
  if (unconfirmed_.has_value()) return &*unconfirmed_;
  QueueGaps();
  if (!std::exchange(probe_, false) && interests_.empty() && receipts_.empty() && deliveries_.empty()) return nullptr;
  head_.set_sequence(head_.sequence() + 1);
  Fill(unconfirmed_.emplace(head_));
  head_.clear_after_loss();
  return &*unconfirmed_;
}

void OutboundLink::Fill(BrokerFrame& frame) {
  size_t bytes = 0;
  // Receipts come first: a subscriber may acknowledge a message and leave at once.
  for (; bytes < kFrameBytes && !receipts_.empty(); receipts_.pop_front()) {
    bytes += receipts_.front().ByteSizeLong();
    *frame.add_receipts() = std::move(receipts_.front());
  }
  for (; bytes < kFrameBytes && !interests_.empty(); interests_.erase(interests_.begin())) {
    auto& [subscription, interest] = *interests_.begin();
    sent_through_ = std::max(sent_through_, subscription);
    bytes += interest.ByteSizeLong();
    *frame.add_interests() = std::move(interest);
  }
  for (; bytes < kFrameBytes && !deliveries_.empty(); deliveries_.pop_front()) {
    const size_t size = QueuedSizeOf(deliveries_.front());
    bytes += size;
    queued_bytes_ -= size;
    *frame.add_deliveries() = std::move(deliveries_.front());
  }
}

void OutboundLink::Confirm() {
  unconfirmed_.reset();
  confirmed_through_ = sent_through_;
}

InboundLink::Verdict InboundLink::Accept(const BrokerFrame& frame) {
  if (std::pair(frame.link(), frame.sequence()) <= std::pair(link_, sequence_)) return Verdict::kDuplicate;
  const bool first = frame.link() > link_;
  if (frame.sequence() != (first ? 1 : sequence_ + 1)) return Verdict::kUnknown;
  link_ = frame.link();
  sequence_ = frame.sequence();
  return first ? Verdict::kFirst : Verdict::kNext;
}

}  // namespace troupe::pubsub
