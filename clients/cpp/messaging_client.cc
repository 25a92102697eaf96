#include "clients/cpp/messaging_client.h"

#include <algorithm>
#include <cstddef>
#include <random>
#include <type_traits>
#include <utility>

#include "clients/cpp/internal/calls/retrying_calls.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/request_id.h"
#include "troupe/kv/v1/kv.grpc.pb.h"
#include "troupe/messaging/v1/durable_topics.grpc.pb.h"
#include "troupe/messaging/v1/state_pools.grpc.pb.h"
#include "troupe/messaging/v1/worker_pools.grpc.pb.h"

namespace troupe {
namespace {

using DurableTopicStub = messaging::v1::DurableTopicService::Stub;
using StatePoolStub = messaging::v1::StatePoolService::Stub;
using WorkerPoolStub = messaging::v1::WorkerPoolService::Stub;

constexpr absl::Duration kMaxFirstMessagingAttempt = absl::Seconds(2);
// On a slow link, a larger request may need all of its timeout.
constexpr size_t kMaxSmallRequestBytes = 16 << 10;

Recovery RetryIfTransientOrOlder(const absl::Status& error) {
  return absl::IsUnimplemented(error) ? RetryOrSkipOlder(error) : RetryIfTransient(error);
}

// A node that hangs or is cut off may hold a call, so an attempt gets only a part of the timeout.
FailoverOptions MessagingFailover(absl::Duration timeout) {
  FailoverOptions options{.timeout = timeout, .rule = RetryIfTransientOrOlder, .urgent = true, .large_reply = true};
  if (timeout * options.first_share > kMaxFirstMessagingAttempt) {
    options.first_share = absl::FDivDuration(kMaxFirstMessagingAttempt, timeout);
  }
  return options;
}

// Each change is the first call of a new client, so that threads share nothing.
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

// A request ID is remembered for a minute, so the retries must end by then.
template <typename Stub, typename Request, typename Response>
absl::StatusOr<Response> CallOnce(RetryingCalls& calls,
                                  grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&, Response*),
                                  std::type_identity_t<Request> request, absl::Duration timeout) {
  *request.mutable_request_id() = SingleUseCallId();
  FailoverOptions options = MessagingFailover(std::min(timeout, kWritesComeAgain));
  options.writes = true;
  options.large_reply = false;
  if (request.ByteSizeLong() > kMaxSmallRequestBytes) options.first_share = 1;
  return calls.Call(method, request, std::move(options));
}

}  // namespace

MessagingClient::MessagingClient(std::vector<std::string> endpoints, ClientOptions options)
    : calls_(std::make_unique<RetryingCalls>(ClientTarget(std::move(endpoints), std::move(options)),
                                             "a release without this call for topics and pools")) {}

MessagingClient::~MessagingClient() = default;

absl::StatusOr<bool> MessagingClient::CreateTopic(const messaging::v1::CreateTopicRequest& request,
                                                  absl::Duration timeout) {
  const absl::Time deadline = absl::Now() + timeout;
  if (request.max_age_ms() != 0 || request.max_bytes() != 0) {
    // Release 0.3 would ignore these limits.
    const auto limits = calls_->Call(&kv::v1::KvService::Stub::GetLimits, {}, MessagingFailover(timeout));
    if (!limits.ok()) return limits.status();
    absl::Status supported =
        RequireVersion(limits->cluster_version(), kDataRowsVersion, "retention by age or by bytes");
    if (!supported.ok()) return supported;
  }
  const auto response = CallOnce(*calls_, &DurableTopicStub::CreateTopic, request, deadline - absl::Now());
  if (!response.ok()) return response.status();
  return response->created();
}

absl::StatusOr<messaging::v1::TopicInfo> MessagingClient::UpdateTopic(const messaging::v1::UpdateTopicRequest& request,
                                                                      absl::Duration timeout) {
  return CallOnce(*calls_, &DurableTopicStub::UpdateTopic, request, timeout);
}

absl::StatusOr<uint64_t> MessagingClient::Append(const messaging::v1::AppendRequest& request, absl::Duration timeout) {
  const auto response = CallOnce(*calls_, &DurableTopicStub::Append, request, timeout);
  if (!response.ok()) return response.status();
  return response->sequence();
}

absl::StatusOr<messaging::v1::FetchResponse> MessagingClient::Fetch(const messaging::v1::FetchRequest& request,
                                                                    absl::Duration timeout) {
  FailoverOptions options = MessagingFailover(timeout);
  options.hold = absl::Milliseconds(request.wait_ms());
  return calls_->Call(&DurableTopicStub::Fetch, request, std::move(options));
}

absl::StatusOr<messaging::v1::CommitCursorResponse> MessagingClient::CommitCursor(
    const messaging::v1::CommitCursorRequest& request, absl::Duration timeout) {
  return CallOnce(*calls_, &DurableTopicStub::CommitCursor, request, timeout);
}

absl::StatusOr<bool> MessagingClient::DeleteTopic(const std::string& topic, absl::Duration timeout) {
  messaging::v1::DeleteTopicRequest request;
  request.set_topic(topic);
  const auto response = CallOnce(*calls_, &DurableTopicStub::DeleteTopic, request, timeout);
  if (!response.ok()) return response.status();
  return response->deleted();
}

absl::StatusOr<messaging::v1::TopicInfo> MessagingClient::DescribeTopic(const std::string& topic,
                                                                        absl::Duration timeout) {
  messaging::v1::DescribeTopicRequest request;
  request.set_topic(topic);
  return calls_->Call(&DurableTopicStub::DescribeTopic, request, MessagingFailover(timeout));
}

absl::StatusOr<messaging::v1::ListTopicsResponse> MessagingClient::ListTopics(const std::string& page_token,
                                                                              absl::Duration timeout) {
  messaging::v1::ListTopicsRequest request;
  request.set_page_token(page_token);
  return calls_->Call(&DurableTopicStub::ListTopics, request, MessagingFailover(timeout));
}

absl::StatusOr<messaging::v1::ListWorkerPoolsResponse> MessagingClient::ListWorkerPools(absl::Duration timeout) {
  return calls_->Call(&WorkerPoolStub::ListWorkerPools, {}, {timeout});
}

absl::StatusOr<messaging::v1::ListStatePoolsResponse> MessagingClient::ListStatePools(const std::string& page_token,
                                                                                      absl::Duration timeout) {
  messaging::v1::ListStatePoolsRequest request;
  request.set_page_token(page_token);
  return calls_->Call(&StatePoolStub::ListStatePools, request, MessagingFailover(timeout));
}

absl::StatusOr<messaging::v1::StateValue> MessagingClient::GetState(const messaging::v1::GetStateRequest& request,
                                                                    absl::Duration timeout) {
  return calls_->Call(&StatePoolStub::GetState, request, MessagingFailover(timeout));
}

absl::Status MessagingClient::SetStatePoolQuota(const std::string& pool, uint64_t quota_bytes, absl::Duration timeout) {
  messaging::v1::SetStatePoolQuotaRequest request;
  request.set_pool(pool);
  request.set_quota_bytes(quota_bytes);
  return CallOnce(*calls_, &StatePoolStub::SetStatePoolQuota, request, timeout).status();
}

void MessagingClient::CancelCalls() { calls_->CancelCalls(); }

}  // namespace troupe
