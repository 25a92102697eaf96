#include "clients/cpp/auth_client.h"

#include <optional>
#include <utility>

#include "absl/time/clock.h"
#include "clients/cpp/unary_calls.h"
#include "troupe/auth/v1/auth.grpc.pb.h"

namespace troupe {

// The failover between the endpoints.
class AuthClient::Endpoints {
 public:
  using Stub = auth::v1::AuthService::Stub;
  enum class Kind { kRead, kChange };

  explicit Endpoints(const ClientTarget& target) : count_(target.endpoints.size()), calls_(target) {}

  template <typename Request, typename Response>
  absl::StatusOr<Response> Call(Kind kind,
                                grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&, Response*),
                                const Request& request, absl::Duration timeout) {
    const absl::Time deadline = absl::Now() + timeout;
    Response response;
    const auto rpc = [&](Connection& connection, grpc::ClientContext* context) {
      Stub stub(connection.channel);
      return (stub.*method)(context, request, &response);
    };
    for (size_t left = count_; left > 0; --left) {
      absl::Status status = kind == Kind::kRead ? calls_.Ask(deadline - absl::Now(), rpc) : Change(deadline, rpc);
      if (status.ok()) return response;
      const bool refused_change =
          kind == Kind::kChange && absl::IsUnavailable(status) && !OutcomeUnknown(status) && !NoNodeAnswered(status);
      // A frozen node keeps its connection, so only a timeout reveals it.
      if (refused_change || absl::IsUnimplemented(status) || absl::IsDeadlineExceeded(status)) calls_.PreferNext();
      const bool retries_change = refused_change && left > 1 && absl::Now() + kLastTry < deadline;
      if (!retries_change && !absl::IsUnimplemented(status)) return status;
    }
    return absl::UnimplementedError(
        "the node runs a release without users and roles; upgrade it, or use an upgraded node as endpoint");
  }

  void CancelCalls() { calls_.CancelCalls(); }

 private:
  // Sends the change again only after the node has rejected it with a retry hint. Another node is a better choice than
  // one that is unavailable.
  template <typename Rpc>
  absl::Status Change(absl::Time deadline, Rpc rpc) {
    const uint64_t cancels = calls_.cancels();
    while (true) {
      absl::Status status = calls_.Call(deadline - absl::Now(), rpc);
      if (absl::IsUnavailable(status) && count_ > 1) return status;
      const std::optional<absl::Duration> pause = RetryHintOf(status);
      if (!pause.has_value() || absl::Now() + *pause + kLastTry > deadline) return status;
      if (!calls_.Pause(*pause, cancels)) return absl::CancelledError("cancelled");
    }
  }

  const size_t count_;
  UnaryCalls calls_;
};

AuthClient::AuthClient(std::vector<std::string> endpoints, ClientOptions options)
    : endpoints_(std::make_unique<Endpoints>(ClientTarget(std::move(endpoints), std::move(options)))) {}

AuthClient::~AuthClient() = default;

absl::StatusOr<auth::v1::WhoAmIResponse> AuthClient::WhoAmI(absl::Duration timeout) {
  return endpoints_->Call(Endpoints::Kind::kRead, &Endpoints::Stub::WhoAmI, auth::v1::WhoAmIRequest(), timeout);
}

absl::StatusOr<auth::v1::ListRolesResponse> AuthClient::ListRoles(absl::Duration timeout) {
  return endpoints_->Call(Endpoints::Kind::kRead, &Endpoints::Stub::ListRoles, auth::v1::ListRolesRequest(), timeout);
}

absl::StatusOr<auth::v1::Role> AuthClient::UpdateRole(const auth::v1::UpdateRoleRequest& request,
                                                      absl::Duration timeout) {
  return endpoints_->Call(Endpoints::Kind::kChange, &Endpoints::Stub::UpdateRole, request, timeout);
}

absl::Status AuthClient::DeleteRole(const std::string& name, absl::Duration timeout) {
  auth::v1::DeleteRoleRequest request;
  request.set_name(name);
  return endpoints_->Call(Endpoints::Kind::kChange, &Endpoints::Stub::DeleteRole, request, timeout).status();
}

absl::StatusOr<auth::v1::ListUsersResponse> AuthClient::ListUsers(absl::Duration timeout) {
  return endpoints_->Call(Endpoints::Kind::kRead, &Endpoints::Stub::ListUsers, auth::v1::ListUsersRequest(), timeout);
}

absl::StatusOr<auth::v1::User> AuthClient::UpdateUser(const auth::v1::UpdateUserRequest& request,
                                                      absl::Duration timeout) {
  return endpoints_->Call(Endpoints::Kind::kChange, &Endpoints::Stub::UpdateUser, request, timeout);
}

absl::Status AuthClient::DeleteUser(const std::string& name, absl::Duration timeout) {
  auth::v1::DeleteUserRequest request;
  request.set_name(name);
  return endpoints_->Call(Endpoints::Kind::kChange, &Endpoints::Stub::DeleteUser, request, timeout).status();
}

absl::StatusOr<auth::v1::CreateTokenResponse> AuthClient::CreateToken(const auth::v1::CreateTokenRequest& request,
                                                                      absl::Duration timeout) {
  return endpoints_->Call(Endpoints::Kind::kChange, &Endpoints::Stub::CreateToken, request, timeout);
}

absl::Status AuthClient::RevokeToken(const std::string& id, absl::Duration timeout) {
  auth::v1::RevokeTokenRequest request;
  request.set_id(id);
  return endpoints_->Call(Endpoints::Kind::kChange, &Endpoints::Stub::RevokeToken, request, timeout).status();
}

void AuthClient::CancelCalls() { endpoints_->CancelCalls(); }

}  // namespace troupe
