#include "clients/cpp/auth_client.h"

#include <utility>

#include "clients/cpp/internal/calls/retrying_calls.h"
#include "troupe/auth/v1/auth.grpc.pb.h"

namespace troupe {

using AuthStub = auth::v1::AuthService::Stub;

AuthClient::AuthClient(std::vector<std::string> endpoints, ClientOptions options)
    : calls_(std::make_unique<RetryingCalls>(ClientTarget(std::move(endpoints), std::move(options)))) {}

AuthClient::~AuthClient() = default;

absl::StatusOr<auth::v1::WhoAmIResponse> AuthClient::WhoAmI(absl::Duration timeout) {
  return calls_->Call(&AuthStub::WhoAmI, {}, {timeout});
}

absl::StatusOr<auth::v1::ListRolesResponse> AuthClient::ListRoles(absl::Duration timeout) {
  return calls_->Call(&AuthStub::ListRoles, {}, {timeout});
}

absl::StatusOr<auth::v1::Role> AuthClient::UpdateRole(const auth::v1::UpdateRoleRequest& request,
                                                      absl::Duration timeout) {
  return calls_->Call(&AuthStub::UpdateRole, request, {timeout, RetryIfNotApplied});
}

absl::Status AuthClient::DeleteRole(const std::string& name, absl::Duration timeout) {
  auth::v1::DeleteRoleRequest request;
  request.set_name(name);
  return calls_->Call(&AuthStub::DeleteRole, request, {timeout, RetryIfNotApplied}).status();
}

absl::StatusOr<auth::v1::ListUsersResponse> AuthClient::ListUsers(absl::Duration timeout) {
  return calls_->Call(&AuthStub::ListUsers, {}, {timeout});
}

absl::StatusOr<auth::v1::User> AuthClient::UpdateUser(const auth::v1::UpdateUserRequest& request,
                                                      absl::Duration timeout) {
  return calls_->Call(&AuthStub::UpdateUser, request, {timeout, RetryIfNotApplied});
}

absl::Status AuthClient::DeleteUser(const std::string& name, absl::Duration timeout) {
  auth::v1::DeleteUserRequest request;
  request.set_name(name);
  return calls_->Call(&AuthStub::DeleteUser, request, {timeout, RetryIfNotApplied}).status();
}

absl::StatusOr<auth::v1::CreateTokenResponse> AuthClient::CreateToken(const auth::v1::CreateTokenRequest& request,
                                                                      absl::Duration timeout) {
  return calls_->Call(&AuthStub::CreateToken, request, {timeout, RetryIfNotApplied});
}

absl::Status AuthClient::RevokeToken(const std::string& id, absl::Duration timeout) {
  auth::v1::RevokeTokenRequest request;
  request.set_id(id);
  return calls_->Call(&AuthStub::RevokeToken, request, {timeout, RetryIfNotApplied}).status();
}

absl::StatusOr<auth::v1::ImportEtcdUsersResponse> AuthClient::ImportEtcdUsers(
    const auth::v1::ImportEtcdUsersRequest& request, absl::Duration timeout) {
  return calls_->Call(&AuthStub::ImportEtcdUsers, request, {timeout});
}

void AuthClient::CancelCalls() { calls_->CancelCalls(); }

}  // namespace troupe
