// One call of PubSubClient::Subscribe: it feeds the listener from one stream after another.
#ifndef TROUPE_CLIENTS_CPP_RESUMING_SUBSCRIPTION_H_
#define TROUPE_CLIENTS_CPP_RESUMING_SUBSCRIPTION_H_

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <cstddef>
#include <stop_token>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "clients/cpp/client_target.h"
#include "clients/cpp/pubsub_api.h"
#include "clients/cpp/subscribe_stream.h"
#include "clients/cpp/unary_calls.h"

namespace troupe {

class ResumingSubscription {
 public:
  // `open` and `listener` must outlive this object.
  ResumingSubscription(const ClientTarget& target, const messaging::v1::SubscribeRequest::Open& open,
                       SubscriptionListener& listener, std::stop_token cancel);

  absl::Status Run(absl::Duration timeout);

 private:
  // Runs one stream, which must open within `timeout`. After a failure, the next one starts at another node.
  absl::Status Attempt(absl::Duration timeout);
  grpc::Status ReadOneStream(Connection& connection, grpc::ClientContext& context);
  // Returns false once the listener is done.
  bool Deliver(const messaging::v1::SubscribeResponse& response, SubscribeStream& stream);

  const size_t endpoints_;
  const messaging::v1::SubscribeRequest::Open& open_;
  SubscriptionListener& listener_;
  const std::stop_token cancel_;
  const std::stop_token drain_;
  std::stop_source interrupt_;  // for a cancellation, and for a drain without a stream
  UnaryCalls calls_;
  bool established_ = false;             // some stream has opened
  std::atomic<bool> connected_ = false;  // the latest one has
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_RESUMING_SUBSCRIPTION_H_
