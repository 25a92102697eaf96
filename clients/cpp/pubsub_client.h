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
//
// Read next: pubsub_api.h.
#ifndef TROUPE_CLIENTS_CPP_PUBSUB_CLIENT_H_
#define TROUPE_CLIENTS_CPP_PUBSUB_CLIENT_H_

#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "clients/cpp/client_options.h"
#include "clients/cpp/pubsub_api.h"

namespace troupe {

class RetryingCalls;
struct ClientTarget;

class PubSubClient final : public PubSubApi {
 public:
  // Each endpoint is host:port; see ClientOptions for an empty list. Nothing is connected before the first call.
  explicit PubSubClient(std::vector<std::string> endpoints, ClientOptions options = {});
  PubSubClient(const PubSubClient&) = delete;
  PubSubClient& operator=(const PubSubClient&) = delete;
  ~PubSubClient() override;

  absl::Status Publish(const messaging::v1::PublishRequest& request, absl::Duration timeout) override;
  absl::StatusOr<messaging::v1::PublishAckedResponse> PublishAcked(const messaging::v1::PublishAckedRequest& request,
                                                                   absl::Duration timeout) override;
  absl::Status Subscribe(const messaging::v1::SubscribeRequest::Open& open, SubscriptionListener& listener,
                         absl::Duration timeout, const std::stop_token& cancel) override;
  absl::StatusOr<messaging::v1::ListSubscriptionsResponse> ListSubscriptions(absl::Duration timeout) override;

  // Fails the calls in flight with CANCELLED. Subscriptions and later calls are not affected.
  void CancelCalls();

 private:
  const std::unique_ptr<const ClientTarget> target_;
  const std::unique_ptr<RetryingCalls> calls_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_PUBSUB_CLIENT_H_
