#include "server/access/describe_principal.h"

namespace troupe {

auth::v1::WhoAmIResponse DescribePrincipal(const Principal& principal, TlsMode mode) {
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
  out.mutable_publish()->Add(permissions.publish.begin(), permissions.publish.end());
  out.mutable_subscribe()->Add(permissions.subscribe.begin(), permissions.subscribe.end());
  out.mutable_pool()->Add(permissions.pool.begin(), permissions.pool.end());
  out.mutable_host()->Add(permissions.host.begin(), permissions.host.end());
  out.set_monitor(permissions.monitor);
  out.set_admin(permissions.admin);
  response.set_tls_mode(TlsModeName(mode));
  return response;
}

}  // namespace troupe
