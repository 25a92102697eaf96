#include "apps/access/who_am_i.h"

#include <memory>

#include "troupe/auth/v1/auth.pb.h"

namespace troupe {
namespace {

constexpr char kWhoAmIPath[] = "/troupe.auth.v1.AuthService/WhoAmI";

auth::v1::WhoAmIResponse DescribePrincipal(const Principal& principal) {
  auth::v1::WhoAmIResponse response;
  response.set_user(principal.user->name);
  response.set_authenticated_by(principal.proof == Principal::Proof::kToken         ? "token"
                                : principal.proof == Principal::Proof::kCertificate ? "certificate"
                                                                                    : "none");
  const Permissions& permissions = principal.user->permissions;
  auth::v1::Permissions& out = *response.mutable_permissions();
  out.mutable_read()->Add(permissions.read.begin(), permissions.read.end());
  out.mutable_write()->Add(permissions.write.begin(), permissions.write.end());
  out.mutable_call()->Add(permissions.call.begin(), permissions.call.end());
  out.set_monitor(permissions.monitor);
  out.set_admin(permissions.admin);
  return response;
}

}  // namespace

std::map<std::string, RpcMethod> WhoAmIMethod(AccessControl& access) {
  const auto handle = [&access](const std::shared_ptr<RpcCall>& call, const std::string&) {
    const absl::StatusOr<Principal> principal =
        access.Admit(kWhoAmIPath, call->peer(), BearerToken(call->authorization()));
    if (!principal.ok()) return call->Finish(principal.status());
    auth::v1::WhoAmIResponse response = DescribePrincipal(*principal);
    response.set_tls_mode(TlsModeName(access.mode()));
    call->Finish(absl::OkStatus(), &response);
  };
  return {{kWhoAmIPath, {.handle = handle}}};
}

}  // namespace troupe
