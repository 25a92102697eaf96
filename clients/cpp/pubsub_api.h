// Publish and subscribe across the cluster. PubSubClient makes the calls; pubsub.proto has their limits and errors.
#ifndef TROUPE_CLIENTS_CPP_PUBSUB_API_H_
#define TROUPE_CLIENTS_CPP_PUBSUB_API_H_

#include <cstdint>
#include <stop_token>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clients/cpp/kv_api.h"
#include "proto/call_status.h"
#include "troupe/messaging/v1/pubsub.pb.h"

namespace troupe {

// Receives the events of one subscription, on the thread that called Subscribe. Its methods may block: the node then
// queues messages up to its limit, and reports those that it drops as a gap.
class SubscriptionListener {
 public:
  virtual ~SubscriptionListener() = default;

  // Messages that are published from now on will arrive. It is called again after each reconnection.
  virtual void OnOpened() = 0;
  // If the publisher waits for an acknowledgement, OK gives it, and an error rejects the message.
  virtual absl::Status OnMessage(const messaging::v1::TopicMessage& message) = 0;
  // Messages were lost. `dropped` is 0 if their number is not known, as after a reconnection.
  virtual void OnGap(uint64_t dropped) = 0;
  virtual void OnDisconnected(const absl::Status& cause) = 0;
  // Whether to end the subscription. It is checked after each message, heartbeat and attempt to reconnect.
  virtual bool Done() = 0;
  // Once this is stopped, the subscription drains: it unsubscribes, hands over the messages that were on their way, and
  // ends with OK. Those that need an acknowledgement are left out, and their publisher delivers them again.
  virtual std::stop_token DrainToken() { return {}; }
};

class PubSubApi {
 public:
  virtual ~PubSubApi() = default;

  // Whether subscribers may have got the messages of a publish that failed with this error.
  static bool MayHaveBeenDelivered(const absl::Status& error) {
    const auto details = CallErrorOf(error);
    return details.has_value() ? details->delivery() != actor::v1::CallError::NOT_DELIVERED : OutcomeUnknown(error);
  }

  virtual absl::Status Publish(const messaging::v1::PublishRequest& request, absl::Duration timeout) = 0;
  virtual absl::StatusOr<messaging::v1::PublishAckedResponse> PublishAcked(
      const messaging::v1::PublishAckedRequest& request, absl::Duration timeout) = 0;

  // Blocks until the listener is done or drained (OK), `cancel` is stopped (CANCELLED), or a node refuses the pattern
  // or the caller. `timeout` limits only the wait for the first OnOpened. After that, it reconnects for as long as it
  // takes.
  virtual absl::Status Subscribe(const messaging::v1::SubscribeRequest::Open& open, SubscriptionListener& listener,
                                 absl::Duration timeout, const std::stop_token& cancel) = 0;

  virtual absl::StatusOr<messaging::v1::ListSubscriptionsResponse> ListSubscriptions(absl::Duration timeout) = 0;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_PUBSUB_API_H_
