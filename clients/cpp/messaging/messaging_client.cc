#include "clients/cpp/messaging/messaging_client.h"

#include "clients/cpp/internal/messaging/messaging_calls.h"
#include "troupe/messaging/v1/durable_topics.grpc.pb.h"
#include "troupe/messaging/v1/state_pools.grpc.pb.h"
#include "troupe/messaging/v1/worker_pools.grpc.pb.h"

namespace troupe {

MessagingClient::MessagingClient(std::vector<std::string> endpoints, ClientOptions options)
    : calls_(std::make_unique<MessagingCalls>(ClientTarget(std::move(endpoints), std::move(options)))) {}

MessagingClient::~MessagingClient() = default;

absl::StatusOr<messaging::v1::ListTopicsResponse> MessagingClient::ListTopics(const std::string& page_token,
                                                                              absl::Duration timeout) {
  messaging::v1::ListTopicsRequest request;
  request.set_page_token(page_token);
  return calls_->Call(&messaging::v1::DurableTopicService::Stub::ListTopics, request, OwnerFailover(timeout));
}

absl::StatusOr<messaging::v1::ListWorkerPoolsResponse> MessagingClient::ListWorkerPools(absl::Duration timeout) {
  return calls_->Call(&messaging::v1::WorkerPoolService::Stub::ListWorkerPools, {}, {timeout});
}

absl::StatusOr<messaging::v1::ListStatePoolsResponse> MessagingClient::ListStatePools(const std::string& page_token,
                                                                                      absl::Duration timeout) {
  messaging::v1::ListStatePoolsRequest request;
  request.set_page_token(page_token);
  return calls_->Call(&messaging::v1::StatePoolService::Stub::ListStatePools, request, OwnerFailover(timeout));
}

void MessagingClient::CancelCalls() { calls_->CancelCalls(); }

}  // namespace troupe
