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
#include "absl/strings/string_view.h"
#include "server/api/api.h"

namespace troupe {

// Never null, and a callback may keep it. Without access control, the caller has all permissions.
std::shared_ptr<const Permissions> PermissionsOfCaller(const ApiCall& call);

// Stands for a stored error, so that the caller still learns that there is one.
inline constexpr char kRedactedError[] = "reading this error needs the permission --inspect";

// What any caller may see of a handler's error of which only the code and the whole text are known. That is the text
// without its causes, or "internal error" for the codes that an uncaught exception gets.
std::string PublicErrorText(absl::StatusCode code, absl::string_view text);

}  // namespace troupe

#endif  // TROUPE_SERVER_API_REDACTION_H_
