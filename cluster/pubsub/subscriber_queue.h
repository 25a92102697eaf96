// What waits for the client of one subscription.
//
// The RPC server ends a stream that holds too much, so little is handed to the sink at a time. The rest waits here,
// where it can be dropped.
#ifndef TROUPE_CLUSTER_PUBSUB_SUBSCRIBER_QUEUE_H_
#define TROUPE_CLUSTER_PUBSUB_SUBSCRIBER_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "cluster/pubsub/message_run.h"
#include "cluster/pubsub/pubsub_stats.h"
#include "cluster/streams/client_stream.h"
#include "troupe/messaging/v1/pubsub.pb.h"

namespace troupe::pubsub {

class SubscriberQueue {
 public:
  static constexpr size_t kMaxBytes = 4 << 20;
  // While all queues together hold more, nothing is queued for clients that are behind.
  static constexpr size_t kMaxNodeBytes = 256 << 20;
  // A response may exceed this by one run.
  static constexpr size_t kResponseBytes = 128 << 10;

  // `on_read` is called on any thread when a client that was behind has caught up. It must lead to a call of Resume.
  SubscriberQueue(std::shared_ptr<ClientSink> sink, std::function<void()> on_read, PubSubStats& stats);
  ~SubscriberQueue();
  SubscriberQueue(const SubscriberQueue&) = delete;
  SubscriberQueue& operator=(const SubscriberQueue&) = delete;

  // Queues all messages, or returns false.
  bool Push(const SharedRun& run);
  // Queues the messages for which there is room, and gap notices for the others, whose number it returns.
  uint64_t PushOrDrop(const SharedRun& run);
  // 0 stands for an unknown number.
  void PushGap(uint64_t dropped);

  // Tells the client that the subscription is open. Nothing is sent before.
  void Open();
  void Flush();
  void Resume();
  // Sends all that is left, however far the client is behind, and ends the stream.
  void Drain();
  void Finish(const absl::Status& status) { sink_->Finish(status); }

  bool opened() const { return opened_; }
  size_t bytes() const { return bytes_; }
  void Describe(messaging::v1::ListSubscriptionsResponse::Subscription& subscription) const;

 private:
  struct QueueEntry {
    SharedRun run;  // null for a gap notice
    uint64_t dropped = 0;
  };

  bool HasRoom(size_t bytes, uint32_t length) const;
  std::string TakeResponse();

  const std::shared_ptr<ClientSink> sink_;
  const std::function<void()> on_read_;
  PubSubStats& stats_;
  std::deque<QueueEntry> entries_;
  size_t bytes_ = 0;
  bool opened_ = false;
  bool behind_ = false;
  uint64_t delivered_ = 0;
  uint64_t dropped_ = 0;
};

}  // namespace troupe::pubsub

#endif  // TROUPE_CLUSTER_PUBSUB_SUBSCRIBER_QUEUE_H_
