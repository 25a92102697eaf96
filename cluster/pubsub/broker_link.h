// The two ends of an ordered stream from one broker to another. Pure.
//
// One frame is in flight at a time, so pub/sub cannot fill the actors lane, and what accumulates meanwhile forms the
// next frame. A frame is retried until it is answered; the receiver detects duplicates by their sequence number. So
// messages are lost only at the sender, which knows who missed them and sends gap notices in their place.
#ifndef TROUPE_CLUSTER_PUBSUB_BROKER_LINK_H_
#define TROUPE_CLUSTER_PUBSUB_BROKER_LINK_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string_view>

#include "cluster/node_identity.h"
#include "cluster/pubsub/message_run.h"
#include "troupe/internal/v1/broker.pb.h"

namespace troupe::pubsub {

using internal::v1::BrokerFrame;
using internal::v1::BrokerReply;

class OutboundLink {
 public:
  // A frame may exceed this by one entry.
  static constexpr size_t kFrameBytes = 1 << 20;
  static constexpr size_t kMaxQueuedBytes = 16 << 20;
  static constexpr size_t kMaxReceipts = 65'536;

  OutboundLink(const NodeRun& self, uint64_t id, bool after_loss);

  // New subscriptions must be announced in ascending order.
  void Announce(BrokerFrame::Interest interest);
  void Withdraw(uint64_t subscription);
  // Whether the receiver has confirmed the subscription.
  bool Knows(uint64_t subscription) const { return subscription <= confirmed_through_; }

  // Queues a message. Returns false if there is no room.
  bool Push(BrokerFrame::Delivery& delivery);
  // Queues the messages for which there is room, and gap notices for the others. `addressed` has only the
  // subscriptions. Returns the number of deliveries that are lost.
  uint64_t PushRun(const BrokerFrame::Delivery& addressed, const MessageRun& run);
  // Queues a gap notice, which needs no room. 0 stands for an unknown number.
  void PushGap(uint64_t subscription, uint64_t dropped);
  void PushReceipt(BrokerFrame::Receipt receipt);
  // Replaces the queued messages with gap notices, and returns the number of deliveries that are lost.
  uint64_t Shed();
  // Makes the next call of Frame return one, even if it is empty.
  void Probe() { probe_ = true; }

  // The frame to send, which stays the same until Confirm. Null if there is nothing to send.
  const BrokerFrame* Frame();
  void Confirm();

  uint64_t id() const { return head_.link(); }
  size_t queued_bytes() const { return queued_bytes_; }

 private:
  struct QueuedDelivery {
    BrokerFrame::Delivery delivery;
    size_t bytes;  // as counted against the limits
  };

  // Returns false if there is no room.
  bool PushWhole(const BrokerFrame::Delivery& addressed, std::string_view run, uint32_t length);
  void Append(BrokerFrame::Delivery delivery, size_t bytes);
  void QueueGaps();
  void Fill(BrokerFrame& frame);

  BrokerFrame head_;  // the fields that identify the latest frame
  std::optional<BrokerFrame> unconfirmed_;
  bool probe_ = true;
  std::map<uint64_t, BrokerFrame::Interest> interests_;
  uint64_t sent_through_ = 0;
  uint64_t confirmed_through_ = 0;
  std::deque<QueuedDelivery> deliveries_;
  size_t queued_bytes_ = 0;
  std::map<uint64_t, uint64_t> gaps_;  // by subscription; they follow all of deliveries_
  std::deque<BrokerFrame::Receipt> receipts_;
};

class InboundLink {
 public:
  enum class Verdict { kFirst, kNext, kDuplicate, kUnknown };

  Verdict Accept(const BrokerFrame& frame);
  bool started() const { return link_ != 0; }

 private:
  uint64_t link_ = 0;
  uint64_t sequence_ = 0;
};

// The sum of two gaps, where 0 stands for an unknown number.
inline uint64_t MergeGaps(uint64_t a, uint64_t b) { return a == 0 || b == 0 ? 0 : a + b; }

}  // namespace troupe::pubsub

#endif  // TROUPE_CLUSTER_PUBSUB_BROKER_LINK_H_
