// Uses durable topics and inspects pools through any node of a cluster. Thread-safe. A call that fails at one
// endpoint is retried at the next, and a change takes effect once. The .proto files have the errors.
#ifndef TROUPE_CLIENTS_CPP_MESSAGING_CLIENT_H_
#define TROUPE_CLIENTS_CPP_MESSAGING_CLIENT_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clients/cpp/client_options.h"
#include "troupe/messaging/v1/durable_topics.pb.h"
#include "troupe/messaging/v1/state_pools.pb.h"
#include "troupe/messaging/v1/worker_pools.pb.h"

namespace troupe {

class RetryingCalls;

class MessagingClient {
 public:
  // Each endpoint is host:port; see ClientOptions for an empty list. Nothing is connected before the first call.
  explicit MessagingClient(std::vector<std::string> endpoints, ClientOptions options = {});
  MessagingClient(const MessagingClient&) = delete;
  MessagingClient& operator=(const MessagingClient&) = delete;
  ~MessagingClient();

  // Returns false if the topic exists. Below cluster version 11, a limit by age or by bytes is an error, and nothing is
  // created.
  absl::StatusOr<bool> CreateTopic(const messaging::v1::CreateTopicRequest& request, absl::Duration timeout);
  // Returns false if there is no such topic.
  absl::StatusOr<bool> DeleteTopic(const std::string& topic, absl::Duration timeout);
  absl::StatusOr<messaging::v1::TopicInfo> DescribeTopic(const std::string& topic, absl::Duration timeout);
  absl::StatusOr<messaging::v1::ListTopicsResponse> ListTopics(const std::string& page_token, absl::Duration timeout);
  absl::StatusOr<messaging::v1::TopicInfo> UpdateTopic(const messaging::v1::UpdateTopicRequest& request,
                                                       absl::Duration timeout);
  // Returns the sequence number of the first message.
  absl::StatusOr<uint64_t> Append(const messaging::v1::AppendRequest& request, absl::Duration timeout);
  // The timeout begins after the request's `wait_ms`.
  absl::StatusOr<messaging::v1::FetchResponse> Fetch(const messaging::v1::FetchRequest& request,
                                                     absl::Duration timeout);
  absl::StatusOr<messaging::v1::CommitCursorResponse> CommitCursor(const messaging::v1::CommitCursorRequest& request,
                                                                   absl::Duration timeout);

  absl::StatusOr<messaging::v1::ListWorkerPoolsResponse> ListWorkerPools(absl::Duration timeout);
  absl::StatusOr<messaging::v1::ListStatePoolsResponse> ListStatePools(const std::string& page_token,
                                                                       absl::Duration timeout);
  absl::StatusOr<messaging::v1::StateValue> GetState(const messaging::v1::GetStateRequest& request,
                                                     absl::Duration timeout);
  absl::Status SetStatePoolQuota(const std::string& pool, uint64_t quota_bytes, absl::Duration timeout);

  // Fails the calls in flight with CANCELLED. Later calls are not affected.
  void CancelCalls();

 private:
  const std::unique_ptr<RetryingCalls> calls_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_MESSAGING_CLIENT_H_
