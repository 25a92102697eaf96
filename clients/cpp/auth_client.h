// Manages users, roles and tokens through any node of a cluster.
//
//   troupe::AuthClient client({"n1:7101"}, options);
//   absl::StatusOr<auth::v1::ListUsersResponse> users = client.ListUsers(absl::Seconds(5));
//
//   Threads:  any.
//   Failover: a call moves to the next endpoint if a node is unreachable, unavailable or too old for the call. A change
//             is never sent again once it may have been made.
//   Errors:   as in auth.proto.
//
// Read next: auth_api.h.
#ifndef TROUPE_CLIENTS_CPP_AUTH_CLIENT_H_
#define TROUPE_CLIENTS_CPP_AUTH_CLIENT_H_

#include <memory>
#include <string>
#include <vector>

#include "clients/cpp/auth_api.h"
#include "clients/cpp/client_options.h"
#include "clients/cpp/fork_guard.h"

namespace troupe {

class RetryingCalls;

class AuthClient final : public AuthApi {
 public:
  // Each endpoint is host:port; see ClientOptions for an empty list. Nothing is connected before the first call.
  explicit AuthClient(std::vector<std::string> endpoints, ClientOptions options = {});
  AuthClient(const AuthClient&) = delete;
  AuthClient& operator=(const AuthClient&) = delete;
  ~AuthClient() override;

  absl::StatusOr<auth::v1::WhoAmIResponse> WhoAmI(absl::Duration timeout) override;
  absl::StatusOr<auth::v1::ListRolesResponse> ListRoles(absl::Duration timeout) override;
  absl::StatusOr<auth::v1::Role> UpdateRole(const auth::v1::UpdateRoleRequest& request,
                                            absl::Duration timeout) override;
  absl::Status DeleteRole(const std::string& name, absl::Duration timeout) override;
  absl::StatusOr<auth::v1::ListUsersResponse> ListUsers(absl::Duration timeout) override;
  absl::StatusOr<auth::v1::User> UpdateUser(const auth::v1::UpdateUserRequest& request,
                                            absl::Duration timeout) override;
  absl::Status DeleteUser(const std::string& name, absl::Duration timeout) override;
  absl::StatusOr<auth::v1::CreateTokenResponse> CreateToken(const auth::v1::CreateTokenRequest& request,
                                                            absl::Duration timeout) override;
  absl::Status RevokeToken(const std::string& id, absl::Duration timeout) override;
  absl::StatusOr<auth::v1::ImportEtcdUsersResponse> ImportEtcdUsers(const auth::v1::ImportEtcdUsersRequest& request,
                                                                    absl::Duration timeout) override;

  // Fails the calls in flight with CANCELLED. Later calls are not affected.
  void CancelCalls();

 private:
  const internal::ClientPtr<RetryingCalls> calls_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_AUTH_CLIENT_H_
