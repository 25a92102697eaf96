#ifndef TROUPE_SERVER_ACCESS_WHO_AM_I_H_
#define TROUPE_SERVER_ACCESS_WHO_AM_I_H_

#include <map>
#include <string>

#include "server/access/access_control.h"
#include "server/rpc/rpc_call.h"

namespace troupe {

// AuthService.WhoAmI, the one method that needs to know its caller.
std::map<std::string, RpcMethod> WhoAmIMethod(AccessControl& access);

}  // namespace troupe

#endif  // TROUPE_SERVER_ACCESS_WHO_AM_I_H_
