// Pub/sub, durable topics, worker pools and state pools, through any node of a cluster. See docs/guides/messaging.md.
//
//   troupe::MessagingClient client({"127.0.0.1:7101"});
//   absl::Status published = client.Publish({.topic = "orders.created", .data = "17"});
//
//   Threads:  any. All calls block. Give a loop (Subscribe, Serve, Consume or Watch) a std::jthread and its stop token.
//             The client must outlive its calls, topics and pools.
//   Handlers: may block, and may use the client. An exception counts as an UNKNOWN error.
//   Failover: a call that fails at one endpoint is retried at the next within its timeout, and a change of a durable
//             topic or state pool takes effect once. A loop must start within its timeout, and then outlasts outages.
//   Errors:   as in proto/troupe/messaging/v1. OutcomeUnknown (kv_api.h) says whether the call may have had an effect.
//
// Read next: durable_topic.h, state_pool.h, worker_pool.h.
#ifndef TROUPE_CLIENTS_CPP_MESSAGING_MESSAGING_CLIENT_H_
#define TROUPE_CLIENTS_CPP_MESSAGING_MESSAGING_CLIENT_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clients/cpp/client_options.h"
#include "clients/cpp/fork_guard.h"
#include "clients/cpp/messaging/durable_topic.h"
#include "clients/cpp/messaging/state_pool.h"
#include "clients/cpp/messaging/worker_pool.h"

namespace troupe {

namespace messaging::v1 {
class ListStatePoolsResponse;
class ListSubscriptionsResponse;
class ListTopicsResponse;
class ListWorkerPoolsResponse;
}  // namespace messaging::v1

struct PubSubMessage {
  std::string topic;
  // At most 1 MiB.
  std::string data = {};
  // If set, only subscriptions with this `client` name get the message.
  std::string to = {};
  // The same in each delivery. PublishAcked assigns one if it is empty.
  std::string id = {};
  // A W3C trace context. If empty, that of the ClientOptions counts.
  std::string traceparent = {};
  std::string tracestate = {};
};

struct PublishAckedOptions {
  // At most 100.
  uint32_t max_attempts = 5;
  // The pause after the first attempt, which doubles up to 5 s.
  absl::Duration backoff = absl::Milliseconds(100);
  // Whether to publish again, under the same ID, if a node fails before it has answered.
  bool retry_unanswered = true;
};

// The callbacks here run on the thread that called Subscribe, and must not throw.
struct SubscribeOptions {
  // A queue group: one of its subscriptions gets each message.
  std::string group = {};
  // The name to which PubSubMessage::to refers.
  std::string client = {};
  // How many handlers may run at once, up to 4,096. Above 1, they run on threads of the subscription.
  uint32_t concurrency = 1;
  // Handles the messages of each topic one at a time, in their order. A gap is reported after all earlier ones.
  bool ordered = false;
  // Unsubscribes, handles the messages that were on their way, and ends with OK. Those that need an acknowledgement are
  // left out, and their publisher delivers them again.
  std::stop_token drain = {};
  // Ends with CANCELLED as soon as the running handlers have returned.
  std::stop_token cancel = {};
  // Whether to take no further message, and end with OK. It is asked after each message, heartbeat and disconnection.
  std::function<bool()> done = [] { return false; };
  // Messages that are published from now on will arrive. It is called again after each reconnection.
  std::function<void()> on_open = [] {};
  // Messages were lost. `dropped` is 0 if their number is not known, as after a reconnection.
  std::function<void(uint64_t dropped)> on_gap = [](uint64_t) {};
  std::function<void(const absl::Status& cause)> on_disconnect = [](const absl::Status&) {};
};

class MessagingClient {
 public:
  static constexpr absl::Duration kTimeout = absl::Seconds(5);

  struct Acked {
    uint32_t subscriptions = 0;
    uint32_t attempts = 0;
  };
  // If the publisher waits for an acknowledgement, OK gives it, and an error rejects the message.
  using Handler = std::function<absl::Status(const PubSubMessage&)>;

  // Each endpoint is host:port; see ClientOptions for an empty list. Nothing is connected before the first call.
  explicit MessagingClient(std::vector<std::string> endpoints, ClientOptions options = {});
  MessagingClient(const MessagingClient&) = delete;
  MessagingClient& operator=(const MessagingClient&) = delete;
  ~MessagingClient();

  // Delivers at most once, so it moves to the next endpoint only if it is certain that nothing was delivered.
  absl::Status Publish(const PubSubMessage& message, absl::Duration timeout = kTimeout);
  // The same for up to 4,096 messages and 2 MiB, in order.
  absl::Status PublishAll(std::span<const PubSubMessage> messages, absl::Duration timeout = kTimeout);
  // Waits until the subscribers have acknowledged the message. NOT_FOUND if there is none, ABORTED if one rejects it.
  absl::StatusOr<Acked> PublishAcked(const PubSubMessage& message, const PublishAckedOptions& options = {},
                                     absl::Duration timeout = kTimeout);
  // Runs until `options` end it, or a node refuses the pattern or the caller. It has a connection of its own, so slow
  // handlers delay nothing else: the node queues messages up to its limit, and reports those that it drops as a gap.
  absl::Status Subscribe(const std::string& pattern, const Handler& handler, const SubscribeOptions& options = {},
                         absl::Duration timeout = kTimeout);

  // These make no call.
  DurableTopicRef topic(std::string name) { return {*calls_, std::move(name)}; }
  WorkerPoolRef worker_pool(std::string name) { return {*calls_, std::move(name)}; }
  StatePoolRef state_pool(std::string name) { return {*calls_, std::move(name)}; }

  // For monitoring. Include the response's header, such as "troupe/messaging/v1/pubsub.pb.h".
  absl::StatusOr<messaging::v1::ListSubscriptionsResponse> ListSubscriptions(absl::Duration timeout = kTimeout,
                                                                             const std::string& page_token = "");
  absl::StatusOr<messaging::v1::ListTopicsResponse> ListTopics(const std::string& page_token,
                                                               absl::Duration timeout = kTimeout);
  absl::StatusOr<messaging::v1::ListWorkerPoolsResponse> ListWorkerPools(absl::Duration timeout = kTimeout);
  absl::StatusOr<messaging::v1::ListStatePoolsResponse> ListStatePools(const std::string& page_token,
                                                                       absl::Duration timeout = kTimeout);

  // Fails the calls in flight with CANCELLED. Loops and later calls are not affected.
  void CancelCalls();

 private:
  const internal::ClientPtr<MessagingCalls> calls_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_MESSAGING_MESSAGING_CLIENT_H_
