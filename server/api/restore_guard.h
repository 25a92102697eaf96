// Keeps applications away from a cluster whose restore is unfinished. They would take data that has not been restored
// yet for missing, and the restore would keep what they write in its place.
#ifndef TROUPE_SERVER_API_RESTORE_GUARD_H_
#define TROUPE_SERVER_API_RESTORE_GUARD_H_

#include "absl/status/status.h"
#include "server/access/rules.h"
#include "server/rpc/rpc_call.h"

namespace troupe {

class Routes;

// OK, or the refusal for a call with this rule. Only the calls of applications depend on grants, so those of operators
// and of the restore itself pass.
absl::Status CheckRestored(const Routes& routes, const AccessRule& rule);
// Applies that check to each call of the method, and to each message of its streams.
void GuardDuringRestore(const Routes& routes, const AccessRule& rule, RpcMethod& method);

}  // namespace troupe

#endif  // TROUPE_SERVER_API_RESTORE_GUARD_H_
