// The calls on users, roles and tokens. AuthClient makes them over the network; tests can fake them.
// proto/troupe/auth/v1/auth.proto describes the messages and errors.
//
// Every call blocks for at most `timeout`. After a timeout or a broken connection a change may have been made, and a
// retry may then fail with ALREADY_EXISTS or NOT_FOUND, or create a second token.
#ifndef TROUPE_CLIENTS_CPP_AUTH_API_H_
#define TROUPE_CLIENTS_CPP_AUTH_API_H_

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "troupe/auth/v1/auth.pb.h"

namespace troupe {

class AuthApi {
 public:
  virtual ~AuthApi() = default;

  // The caller's user and permissions.
  virtual absl::StatusOr<auth::v1::WhoAmIResponse> WhoAmI(absl::Duration timeout) = 0;

  // All roles, with their permissions.
  virtual absl::StatusOr<auth::v1::ListRolesResponse> ListRoles(absl::Duration timeout) = 0;
  // Creates a role, or grants and revokes its permissions.
  virtual absl::StatusOr<auth::v1::Role> UpdateRole(const auth::v1::UpdateRoleRequest& request,
                                                    absl::Duration timeout) = 0;
  // Fails while a user has the role.
  virtual absl::Status DeleteRole(const std::string& name, absl::Duration timeout) = 0;

  // All users, with their roles.
  virtual absl::StatusOr<auth::v1::ListUsersResponse> ListUsers(absl::Duration timeout) = 0;
  // Creates a user, or grants and revokes its roles.
  virtual absl::StatusOr<auth::v1::User> UpdateUser(const auth::v1::UpdateUserRequest& request,
                                                    absl::Duration timeout) = 0;
  // Also revokes the user's tokens.
  virtual absl::Status DeleteUser(const std::string& name, absl::Duration timeout) = 0;

  // The response is the only place where the token ever appears.
  virtual absl::StatusOr<auth::v1::CreateTokenResponse> CreateToken(const auth::v1::CreateTokenRequest& request,
                                                                    absl::Duration timeout) = 0;
  // The token stops working on all nodes within 5 s.
  virtual absl::Status RevokeToken(const std::string& id, absl::Duration timeout) = 0;

  // Adds the users and roles of an etcd snapshot. It may be repeated.
  virtual absl::StatusOr<auth::v1::ImportEtcdUsersResponse> ImportEtcdUsers(
      const auth::v1::ImportEtcdUsersRequest& request, absl::Duration timeout) = 0;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_AUTH_API_H_
