#include "clients/cpp/messaging_client.h"

#include <random>
#include <utility>

#include "clients/cpp/retrying_calls.h"
#include "kvstore/keyspace/request_id.h"
#include "troupe/messaging/v1/durable_topics.grpc.pb.h"
#include "troupe/messaging/v1/state_pools.grpc.pb.h"
#include "troupe/messaging/v1/worker_pools.grpc.pb.h"

namespace troupe {
namespace {

using DurableTopicStub = messaging::v1::DurableTopicService::Stub;
using StatePoolStub = messaging::v1::StatePoolService::Stub;
using WorkerPoolStub = messaging::v1::WorkerPoolService::Stub;

// Changes are rare, so each is the first call of a new client.
actor::v1::CallId SingleUseCallId() {
  std::random_device random;
  std::string client(sizeof(ClientId), '\0');
  for (char& byte : client) byte = static_cast<char>(random());
  actor::v1::CallId id;
  id.set_client(std::move(client));
  id.set_sequence(1);
  id.set_first_unacked(1);
  return id;
}

}  // namespace

MessagingClient::MessagingClient(std::vector<std::string> endpoints, ClientOptions options)
    : calls_(std::make_unique<RetryingCalls>(ClientTarget(std::move(endpoints), std::move(options)),
                                             "a release without topics and pools")) {}

MessagingClient::~MessagingClient() = default;

absl::StatusOr<bool> MessagingClient::CreateTopic(const std::string& topic, uint64_t max_messages,
                                                  absl::Duration timeout) {
  messaging::v1::CreateTopicRequest request;
  request.set_topic(topic);
  request.set_max_messages(max_messages);
  *request.mutable_request_id() = SingleUseCallId();
  const auto response = calls_->Call(&DurableTopicStub::CreateTopic, request, {timeout});
  if (!response.ok()) return response.status();
  return response->created();
}

absl::StatusOr<bool> MessagingClient::DeleteTopic(const std::string& topic, absl::Duration timeout) {
  messaging::v1::DeleteTopicRequest request;
  request.set_topic(topic);
  *request.mutable_request_id() = SingleUseCallId();
  const auto response = calls_->Call(&DurableTopicStub::DeleteTopic, request, {timeout});
  if (!response.ok()) return response.status();
  return response->deleted();
}

absl::StatusOr<messaging::v1::TopicInfo> MessagingClient::DescribeTopic(const std::string& topic,
                                                                        absl::Duration timeout) {
  messaging::v1::DescribeTopicRequest request;
  request.set_topic(topic);
  return calls_->Call(&DurableTopicStub::DescribeTopic, request, {timeout});
}

absl::StatusOr<messaging::v1::ListTopicsResponse> MessagingClient::ListTopics(const std::string& page_token,
                                                                              absl::Duration timeout) {
  messaging::v1::ListTopicsRequest request;
  request.set_page_token(page_token);
  return calls_->Call(&DurableTopicStub::ListTopics, request, {timeout});
}

absl::StatusOr<messaging::v1::ListWorkerPoolsResponse> MessagingClient::ListWorkerPools(absl::Duration timeout) {
  return calls_->Call(&WorkerPoolStub::ListWorkerPools, {}, {timeout});
}

absl::StatusOr<messaging::v1::ListStatePoolsResponse> MessagingClient::ListStatePools(const std::string& page_token,
                                                                                      absl::Duration timeout) {
  messaging::v1::ListStatePoolsRequest request;
  request.set_page_token(page_token);
  return calls_->Call(&StatePoolStub::ListStatePools, request, {timeout});
}

absl::StatusOr<messaging::v1::StateValue> MessagingClient::GetState(const messaging::v1::GetStateRequest& request,
                                                                    absl::Duration timeout) {
  return calls_->Call(&StatePoolStub::GetState, request, {timeout});
}

void MessagingClient::CancelCalls() { calls_->CancelCalls(); }

}  // namespace troupe
