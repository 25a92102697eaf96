// The gRPC methods of AuthService that manage users, roles and tokens.
#ifndef TROUPE_SERVER_GRPC_AUTH_METHODS_H_
#define TROUPE_SERVER_GRPC_AUTH_METHODS_H_

#include <map>
#include <string>

#include "server/rpc/rpc_call.h"

namespace troupe {

class AuthService;

// All but WhoAmI, which the access check answers. The service must outlive their calls.
std::map<std::string, RpcMethod> AuthMethods(AuthService& service);

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_AUTH_METHODS_H_
