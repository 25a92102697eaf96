// Checks the keys, actors, topics and pools that an RPC's messages name, for a caller with roles.
#ifndef TROUPE_SERVER_ACCESS_REQUEST_FILTERS_H_
#define TROUPE_SERVER_ACCESS_REQUEST_FILTERS_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "server/access/access_control.h"
#include "server/rpc/rpc_call.h"

namespace troupe {

namespace actor::v1 {
class Call;
}

// What a bidirectional stream was opened for. Its later messages do not repeat it.
struct LastingAccess {
  AccessKind kind;
  std::string target;
};

struct FilterContext {
  AccessControl& access;
  const Principal& principal;
  std::string_view operation;
  RpcCall& call;
  std::vector<LastingAccess>& lasting;
};

// Returns the message that the service may have. An error must end the call. Where a message carries independent calls,
// the filter answers the denied ones itself, and returns the others.
using RequestFilter = absl::StatusOr<std::string> (*)(const FilterContext& context, const std::string& message);

// Null if the RPC's messages name nothing that a role grants.
RequestFilter FindRequestFilter(std::string_view operation);

// Whether the filter fills in the caller's name, and therefore applies to the administrator too.
bool FilterSetsOwner(std::string_view operation);

// For a caller that is not unrestricted. Without this, a user could read another's reply by guessing its key, or use
// the key first.
void ScopeIdempotencyKey(const Principal& principal, actor::v1::Call& call);

}  // namespace troupe

#endif  // TROUPE_SERVER_ACCESS_REQUEST_FILTERS_H_
