#include "server/grpc/auth_methods.h"

#include <functional>

#include "kvstore/auth/auth_service.h"
#include "server/grpc/unary_method.h"

namespace troupe {
namespace {

template <typename Request, typename Response>
RpcMethod AuthMethod(AuthService& service, void (AuthService::*handle)(const Request&, Duration, Done<Response>)) {
  // The operators' budget lets a token be revoked while its holder overloads the node.
  return Unary<Request, Response>(std::bind_front(handle, &service),
                                  {.for_operators = true,
                                   .atomic = true,
                                   .reply_dropped = absl::UnknownError(
                                       "the reply was dropped, because this connection has too many unread replies")});
}

}  // namespace

std::map<std::string, RpcMethod> AuthMethods(AuthService& service) {
  const std::string path = "/troupe.auth.v1.AuthService/";
  return {{path + "ListRoles", AuthMethod(service, &AuthService::ListRoles)},
          {path + "UpdateRole", AuthMethod(service, &AuthService::UpdateRole)},
          {path + "DeleteRole", AuthMethod(service, &AuthService::DeleteRole)},
          {path + "ListUsers", AuthMethod(service, &AuthService::ListUsers)},
          {path + "UpdateUser", AuthMethod(service, &AuthService::UpdateUser)},
          {path + "DeleteUser", AuthMethod(service, &AuthService::DeleteUser)},
          {path + "CreateToken", AuthMethod(service, &AuthService::CreateToken)},
          {path + "RevokeToken", AuthMethod(service, &AuthService::RevokeToken)}};
}

}  // namespace troupe
