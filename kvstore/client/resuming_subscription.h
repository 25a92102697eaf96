// One call of PubSubClient::Subscribe: it feeds the listener from one stream after another.
#ifndef TROUPE_KVSTORE_CLIENT_RESUMING_SUBSCRIPTION_H_
#define TROUPE_KVSTORE_CLIENT_RESUMING_SUBSCRIPTION_H_

#include <grpcpp/grpcpp.h>

#include <stop_token>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "kvstore/client/client_options.h"
#include "kvstore/client/pubsub_api.h"
#include "kvstore/client/subscribe_stream.h"
#include "kvstore/client/unary_calls.h"

namespace troupe {

class ResumingSubscription {
 public:
  // `endpoints`, `open` and `listener` must outlive this object.
  ResumingSubscription(const std::vector<std::string>& endpoints, const ClientOptions& options,
                       const messaging::v1::SubscribeRequest::Open& open, SubscriptionListener& listener,
                       std::stop_token cancel);

  absl::Status Run(absl::Duration timeout);

 private:
  // Runs one stream, which must open within `timeout`. After a failure, the next one starts at another node.
  absl::Status Attempt(absl::Duration timeout);
  grpc::Status ReadOneStream(Connection& connection, grpc::ClientContext& context);
  // Returns false once the listener is done.
  bool Deliver(const messaging::v1::SubscribeResponse& response, SubscribeStream& stream);

  const std::vector<std::string>& endpoints_;
  const messaging::v1::SubscribeRequest::Open& open_;
  SubscriptionListener& listener_;
  const std::stop_token cancel_;
  UnaryCalls calls_;
  bool established_ = false;  // some stream has opened
  bool connected_ = false;    // the latest one has
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_CLIENT_RESUMING_SUBSCRIPTION_H_
