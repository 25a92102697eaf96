#include "server/api/redaction.h"

namespace troupe {

std::shared_ptr<const Permissions> PermissionsOfCaller(const ApiCall& call) {
  const std::shared_ptr<const AuthUser> user =
      call.backend.access.UserOf(call.rpc->peer(), BearerToken(call.rpc->authorization()));
  return {user, &user->permissions};
}

std::string PublicErrorText(absl::StatusCode code, absl::string_view text) {
  if (code == absl::StatusCode::kInternal || code == absl::StatusCode::kUnknown) return "internal error";
  // All SDKs join an error and its causes with these words.
  return std::string(text.substr(0, text.find(", caused by ")));
}

}  // namespace troupe
