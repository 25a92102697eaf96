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
  Append(std::move(delivery), bytes);
  return true;
}

uint64_t OutboundLink::PushRun(const BrokerFrame::Delivery& addressed, const MessageRun& run) {
  if (PushWhole(addressed, run.bytes, run.length)) return 0;
  uint64_t lost = 0;
  SplitRun(run, [&](std::string_view single) {
    if (PushWhole(addressed, single, 1)) return;
    for (const uint64_t subscription : addressed.subscriptions()) PushGap(subscription, 1);
    lost += addressed.subscriptions_size();
  });
  return lost;
}

// A message counts the same, whether it is alone or in a run.
bool OutboundLink::PushWhole(const BrokerFrame::Delivery& addressed, std::string_view run, uint32_t length) {
  const size_t bytes = run.size() + length * QueuedSizeOf(addressed);
  if (queued_bytes_ + bytes > kMaxQueuedBytes) return false;
  BrokerFrame::Delivery delivery = addressed;
  delivery.set_run(run.data(), run.size());
  delivery.set_run_length(length);
  QueueGaps();
  Append(std::move(delivery), bytes);
  return true;
}

void OutboundLink::Append(BrokerFrame::Delivery delivery, size_t bytes) {
  queued_bytes_ += bytes;
  deliveries_.push_back({std::move(delivery), bytes});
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
  for (const auto& [delivery, bytes] : std::exchange(deliveries_, {})) {
    if (delivery.publication() != 0) continue;  // the publisher retries it
    const uint64_t messages = delivery.has_message() ? 1 : delivery.run_length();
    for (const uint64_t subscription : delivery.subscriptions()) {
      PushGap(subscription, messages > 0 ? messages : delivery.dropped());
      lost += messages;
    }
  }
  queued_bytes_ = 0;
  return lost;
}

void OutboundLink::QueueGaps() {
  for (const auto& [subscription, dropped] : std::exchange(gaps_, {})) {
    BrokerFrame::Delivery notice;
    notice.add_subscriptions(subscription);
    notice.set_dropped(dropped);
    const size_t bytes = QueuedSizeOf(notice);
    Append(std::move(notice), bytes);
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
    auto& [delivery, size] = deliveries_.front();
    bytes += size;
    queued_bytes_ -= size;
    *frame.add_deliveries() = std::move(delivery);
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
