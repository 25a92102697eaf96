#include "server/access/who_am_i.h"

#include <memory>

#include "server/access/describe_principal.h"

namespace troupe {
namespace {

constexpr char kWhoAmIPath[] = "/troupe.auth.v1.AuthService/WhoAmI";

}  // namespace

std::map<std::string, RpcMethod> WhoAmIMethod(AccessControl& access) {
  const auto handle = [&access](const std::shared_ptr<RpcCall>& call, const std::string&) {
    const absl::StatusOr<Principal> principal =
        access.Admit(kWhoAmIPath, call->peer(), BearerToken(call->authorization()));
    if (!principal.ok()) return call->Finish(principal.status());
    const auth::v1::WhoAmIResponse response = DescribePrincipal(*principal, access.mode());
    call->Finish(absl::OkStatus(), &response);
  };
  return {{kWhoAmIPath, {.handle = handle}}};
}

}  // namespace troupe
