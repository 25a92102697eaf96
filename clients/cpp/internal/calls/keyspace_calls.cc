#include "clients/cpp/internal/calls/keyspace_calls.h"

#include <random>
#include <utility>

#include "clients/cpp/internal/calls/retrying_calls.h"
#include "troupe/keyspace/v1/keyspace.grpc.pb.h"

namespace troupe {

using KeyspaceStub = keyspace::v1::KeyspaceService::Stub;

uint64_t NewCreationId() {
  std::random_device random;
  return std::uniform_int_distribution<uint64_t>(1)(random);
}

KeyspaceCalls::KeyspaceCalls(std::vector<std::string> endpoints, ClientOptions options)
    : calls_(std::make_unique<RetryingCalls>(ClientTarget(std::move(endpoints), std::move(options)))) {}

KeyspaceCalls::~KeyspaceCalls() = default;

absl::StatusOr<keyspace::v1::Keyspace> KeyspaceCalls::Create(const keyspace::v1::CreateKeyspaceRequest& request,
                                                             absl::Duration timeout) {
  return calls_->Call(&KeyspaceStub::CreateKeyspace, request, {timeout});
}

absl::StatusOr<keyspace::v1::Keyspace> KeyspaceCalls::Update(const keyspace::v1::UpdateKeyspaceRequest& request,
                                                             absl::Duration timeout) {
  return calls_->Call(&KeyspaceStub::UpdateKeyspace, request, {timeout});
}

absl::StatusOr<keyspace::v1::Keyspace> KeyspaceCalls::Delete(const keyspace::v1::DeleteKeyspaceRequest& request,
                                                             absl::Duration timeout) {
  return calls_->Call(&KeyspaceStub::DeleteKeyspace, request, {timeout, RetryIfNotApplied});
}

absl::StatusOr<keyspace::v1::Keyspace> KeyspaceCalls::Load(const keyspace::v1::LoadKeyspaceRequest& request,
                                                           absl::Duration timeout) {
  return calls_->Call(&KeyspaceStub::LoadKeyspace, request, {timeout});
}

absl::StatusOr<keyspace::v1::Keyspace> KeyspaceCalls::Open(const keyspace::v1::OpenKeyspaceRequest& request,
                                                           absl::Duration timeout) {
  return calls_->Call(&KeyspaceStub::OpenKeyspace, request, {timeout});
}

absl::StatusOr<std::vector<keyspace::v1::Keyspace>> KeyspaceCalls::List(const std::string& name,
                                                                        absl::Duration timeout) {
  keyspace::v1::ListKeyspacesRequest request;
  request.set_name(name);
  const auto response = calls_->Call(&KeyspaceStub::ListKeyspaces, request, {timeout});
  if (!response.ok()) return response.status();
  return std::vector(response->keyspaces().begin(), response->keyspaces().end());
}

void KeyspaceCalls::CancelCalls() { calls_->CancelCalls(); }

}  // namespace troupe
