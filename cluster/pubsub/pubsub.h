// Publish and subscribe across the cluster: one node's PubSubService, without its transport. The main header of this
// module; docs/guides/messaging.md has the guarantees.
//
// Read next: broker.h for the design, then broker_link.h and subscriber_queue.h.
#ifndef TROUPE_CLUSTER_PUBSUB_PUBSUB_H_
#define TROUPE_CLUSTER_PUBSUB_PUBSUB_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "actor/base/time.h"
#include "actor/message/address.h"
#include "cluster/operators/done.h"
#include "cluster/pubsub/pubsub_stats.h"
#include "cluster/streams/client_stream.h"
#include "troupe/messaging/v1/pubsub.pb.h"

namespace troupe {

class Cluster;

namespace pubsub {
class Broker;
}  // namespace pubsub

// In the error of an acknowledged publish, what follows these words is a subscriber's own text.
inline constexpr char kSubscriberRejected[] = "a subscriber rejected it";

// Thread-safe. The broker runs until the actor system ends. Sessions must be destroyed before that, and this object may
// then only be destroyed.
class PubSub {
 public:
  // Call this before the cluster starts, and construct the object afterwards.
  static void Expose(Cluster& cluster);
  explicit PubSub(Cluster& cluster);

  // Takes a serialized PublishRequest.
  void Publish(std::string_view request, Duration timeout, Done<messaging::v1::PublishResponse> done);
  void PublishAcked(const messaging::v1::PublishAckedRequest& request, Duration timeout,
                    Done<messaging::v1::PublishAckedResponse> done);
  std::unique_ptr<ClientSession<messaging::v1::SubscribeRequest>> Subscribe(std::shared_ptr<ClientSink> sink);
  void ListSubscriptions(const messaging::v1::ListSubscriptionsRequest& request, Duration timeout,
                         Done<messaging::v1::ListSubscriptionsResponse> done);

  const PubSubStats& stats() const { return *stats_; }

 private:
  const std::shared_ptr<PubSubStats> stats_ = std::make_shared<PubSubStats>();
  // Acknowledged publications wait long, so they have a limit of their own.
  const std::shared_ptr<std::atomic<size_t>> publish_bytes_ = std::make_shared<std::atomic<size_t>>(0);
  const std::shared_ptr<std::atomic<size_t>> acked_bytes_ = std::make_shared<std::atomic<size_t>>(0);
  const Address<pubsub::Broker> broker_;
  std::atomic<uint64_t> last_stream_{0};
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_PUBSUB_PUBSUB_H_
