#ifndef TROUPE_SERVER_ACCESS_AUDITED_CALL_H_
#define TROUPE_SERVER_ACCESS_AUDITED_CALL_H_

#include <memory>
#include <string>

#include "server/access/access_control.h"
#include "server/access/rules.h"
#include "server/rpc/rpc_call.h"

namespace troupe {

// Returns a call that stands for `call`, and records its outcome in `log` when it is finished.
std::shared_ptr<RpcCall> AuditedCall(std::shared_ptr<RpcCall> call, AuditLog& log, const AccessRule& rule,
                                     Principal principal, const std::string& request);

}  // namespace troupe

#endif  // TROUPE_SERVER_ACCESS_AUDITED_CALL_H_
