// What an operator does with durable topics and pools. MessagingClient makes the calls; the .proto files have their
// errors.
#ifndef TROUPE_CLIENTS_CPP_MESSAGING_API_H_
#define TROUPE_CLIENTS_CPP_MESSAGING_API_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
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

  // The rest has defaults, so that implementations from before it still compile. Changes get a request ID.
  // Like CreateTopic. Below cluster version 11, a limit by age or by bytes is an error, and nothing is created.
  virtual absl::StatusOr<bool> CreateTopicWithRetention(const messaging::v1::CreateTopicRequest& request,
                                                        absl::Duration timeout) {
    if (request.max_age_ms() != 0 || request.max_bytes() != 0) return Lacks("CreateTopicWithRetention");
    return CreateTopic(request.topic(), request.max_messages(), timeout);
  }
  virtual absl::StatusOr<messaging::v1::TopicInfo> UpdateTopic(const messaging::v1::UpdateTopicRequest&,
                                                               absl::Duration) {
    return Lacks("UpdateTopic");
  }
  // Returns the sequence number of the first message.
  virtual absl::StatusOr<uint64_t> Append(const messaging::v1::AppendRequest&, absl::Duration) {
    return Lacks("Append");
  }
  // The timeout begins after the request's `wait_ms`.
  virtual absl::StatusOr<messaging::v1::FetchResponse> Fetch(const messaging::v1::FetchRequest&, absl::Duration) {
    return Lacks("Fetch");
  }
  virtual absl::StatusOr<messaging::v1::CommitCursorResponse> CommitCursor(const messaging::v1::CommitCursorRequest&,
                                                                           absl::Duration) {
    return Lacks("CommitCursor");
  }
  virtual absl::Status SetStatePoolQuota(const std::string& /*pool*/, uint64_t /*quota_bytes*/, absl::Duration) {
    return Lacks("SetStatePoolQuota");
  }

 private:
  static absl::Status Lacks(const std::string& method) {
    return absl::UnimplementedError("this MessagingApi does not implement " + method);
  }
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_MESSAGING_API_H_
