// Publishes and subscribes through any node of a cluster.
//
//   troupe::PubSubClient client({"127.0.0.1:7101"});
//   messaging::v1::PublishRequest request;
//   request.add_messages()->set_topic("orders.created");
//   absl::Status published = client.Publish(request, absl::Seconds(5));
//
//   Threads:  any. Each subscription has its own connection, so a slow one delays nothing else.
//   Failover: a publish moves to the next endpoint only if it is certain that nothing was delivered. A subscription
//             moves on when its stream ends, or when its node has been silent for 10 s.
//   Errors:   as in pubsub.proto. UNIMPLEMENTED if only nodes of earlier releases answer.
#ifndef TROUPE_CLIENTS_CPP_PUBSUB_CLIENT_H_
#define TROUPE_CLIENTS_CPP_PUBSUB_CLIENT_H_

#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clients/cpp/client_options.h"
#include "troupe/messaging/v1/pubsub.pb.h"

namespace troupe {

class RetryingCalls;
struct ClientTarget;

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

class PubSubClient {
 public:
  // Each endpoint is host:port; see ClientOptions for an empty list. Nothing is connected before the first call.
  explicit PubSubClient(std::vector<std::string> endpoints, ClientOptions options = {});
  PubSubClient(const PubSubClient&) = delete;
  PubSubClient& operator=(const PubSubClient&) = delete;
  ~PubSubClient();

  // After an error, OutcomeUnknown (kv_api.h) says whether subscribers may have got the messages.
  absl::Status Publish(const messaging::v1::PublishRequest& request, absl::Duration timeout);
  absl::StatusOr<messaging::v1::PublishAckedResponse> PublishAcked(const messaging::v1::PublishAckedRequest& request,
                                                                   absl::Duration timeout);

  // Blocks until the listener is done or drained (OK), `cancel` is stopped (CANCELLED), or a node refuses the pattern
  // or the caller. `timeout` limits only the wait for the first OnOpened. After that, it reconnects for as long as it
  // takes.
  absl::Status Subscribe(const messaging::v1::SubscribeRequest::Open& open, SubscriptionListener& listener,
                         absl::Duration timeout, const std::stop_token& cancel);

  absl::StatusOr<messaging::v1::ListSubscriptionsResponse> ListSubscriptions(absl::Duration timeout);

  // Fails the calls in flight with CANCELLED. Subscriptions and later calls are not affected.
  void CancelCalls();

 private:
  const std::unique_ptr<const ClientTarget> target_;
  const std::unique_ptr<RetryingCalls> calls_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_PUBSUB_CLIENT_H_
