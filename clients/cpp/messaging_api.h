// What an operator does with durable topics and pools. MessagingClient makes the calls; the .proto files have their
// errors.
#ifndef TROUPE_CLIENTS_CPP_MESSAGING_API_H_
#define TROUPE_CLIENTS_CPP_MESSAGING_API_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "troupe/messaging/v1/durable_topics.pb.h"
#include "troupe/messaging/v1/state_pools.pb.h"
#include "troupe/messaging/v1/worker_pools.pb.h"

namespace troupe {

class MessagingApi {
 public:
  virtual ~MessagingApi() = default;

  // Returns false if the topic exists. `max_messages` is 0 for the default.
  virtual absl::StatusOr<bool> CreateTopic(const std::string& topic, uint64_t max_messages, absl::Duration timeout) = 0;
  // Returns false if there is no such topic.
  virtual absl::StatusOr<bool> DeleteTopic(const std::string& topic, absl::Duration timeout) = 0;
  virtual absl::StatusOr<messaging::v1::TopicInfo> DescribeTopic(const std::string& topic, absl::Duration timeout) = 0;
  virtual absl::StatusOr<messaging::v1::ListTopicsResponse> ListTopics(const std::string& page_token,
                                                                       absl::Duration timeout) = 0;

  virtual absl::StatusOr<messaging::v1::ListWorkerPoolsResponse> ListWorkerPools(absl::Duration timeout) = 0;
  virtual absl::StatusOr<messaging::v1::ListStatePoolsResponse> ListStatePools(const std::string& page_token,
                                                                               absl::Duration timeout) = 0;
  virtual absl::StatusOr<messaging::v1::StateValue> GetState(const messaging::v1::GetStateRequest& request,
                                                             absl::Duration timeout) = 0;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_MESSAGING_API_H_
