// Removes from an answer what only callers with the inspect permission may see.
//
// A request's filter decides whether a call runs at all. Where `call` is enough for that, the answer may still hold an
// actor's data or the details of a handler's error, and the handler of the RPC leaves those out:
//
//   if (!PermissionsOfCaller(call)->CanInspect(actor)) error = PublicErrorText(code, error);
#ifndef TROUPE_SERVER_API_REDACTION_H_
#define TROUPE_SERVER_API_REDACTION_H_

#include <memory>
#include <string>

#include "absl/status/status.h"
#include "cluster/app/call_error.h"
#include "server/api/api.h"
#include "troupe/actor/v1/virtual.pb.h"

namespace troupe {
namespace messaging::v1 {
class SubmitResponse;
}  // namespace messaging::v1
namespace tracing::v1 {
class GetTraceResponse;
}  // namespace tracing::v1

// Never null, and a callback may keep it. Without access control, the caller has all permissions.
std::shared_ptr<const Permissions> PermissionsOfCaller(AccessControl& access, const RpcCall& call);
inline std::shared_ptr<const Permissions> PermissionsOfCaller(const ApiCall& call) {
  return PermissionsOfCaller(call.backend.access, *call.rpc);
}

// Stands for a stored error, so that the caller still learns that there is one.
inline constexpr char kRedactedError[] = "reading this error needs the permission --inspect";

// The error of a call to `actor`. A caller that may inspect it gets the whole text, and CallError.public_message.
absl::Status RedactCallError(const Permissions& caller, const std::string& actor, const absl::Status& error);
// The error of an acknowledged publish, which may quote a subscriber's error.
absl::Status RedactPublishError(const Permissions& caller, const std::string& topic, const absl::Status& error);

void Redact(const Permissions& caller, actor::v1::ActorStatus& status);
void Redact(const Permissions& caller, actor::v1::ListVirtualActorsResponse& page);
// A run keeps its status, result and progress, its errors without the details, and the names and times of its entries.
void Redact(const Permissions& caller, actor::v1::GetRunResponse& response);
void Redact(const Permissions& caller, actor::v1::ListRunsResponse& page);
void Redact(const Permissions& caller, tracing::v1::GetTraceResponse& trace);
void Redact(const Permissions& caller, const std::string& pool, messaging::v1::SubmitResponse& response);

}  // namespace troupe

#endif  // TROUPE_SERVER_API_REDACTION_H_
