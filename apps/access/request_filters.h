// Checks the keys and actors that an RPC's messages name, for a caller whose permissions come from roles.
#ifndef TROUPE_APPS_ACCESS_REQUEST_FILTERS_H_
#define TROUPE_APPS_ACCESS_REQUEST_FILTERS_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "apps/access/access_control.h"
#include "apps/rpc/rpc_call.h"

namespace troupe {

struct FilterContext {
  AccessControl& access;
  const Principal& principal;
  std::string_view operation;
  RpcCall& call;
};

// Returns the message that the service may have. An error must end the call. Where a message carries independent calls,
// the filter answers the denied ones itself, and returns the others.
using RequestFilter = absl::StatusOr<std::string> (*)(const FilterContext& context, const std::string& message);

// Null if the RPC's messages name no keys, leases or actors.
RequestFilter FindRequestFilter(std::string_view operation);

// Whether the filter fills in the caller's name, and therefore applies to the administrator too.
bool FilterSetsOwner(std::string_view operation);

}  // namespace troupe

#endif  // TROUPE_APPS_ACCESS_REQUEST_FILTERS_H_
