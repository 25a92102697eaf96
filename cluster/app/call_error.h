// The errors of clients' calls to actors. Each says why the call failed and whether its message was delivered, in its
// text and as a CallError in its details.
#ifndef TROUPE_CLUSTER_APP_CALL_ERROR_H_
#define TROUPE_CLUSTER_APP_CALL_ERROR_H_

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "proto/call_status.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe {

using actor::v1::CallError;

// The status code follows from the reason, which must not be APPLICATION.
absl::Status CallFailure(CallError::Reason reason, CallError::Delivery delivery, absl::string_view text);
inline absl::Status Undelivered(CallError::Reason reason, absl::string_view text) {
  return CallFailure(reason, CallError::NOT_DELIVERED, text);
}
// Keeps the code of a handler's error.
absl::Status ApplicationFailure(const absl::Status& error);
// The same for the error of a virtual actor's turn, with the text for callers that may not inspect the actor. That is
// the text that the handler has `chosen`, which is empty for an uncaught error, and absent if its host does not say.
absl::Status TurnFailure(const absl::Status& error, std::optional<absl::string_view> chosen,
                         absl::string_view message_id);

// Stands for the text of an error that its handler has not chosen.
inline constexpr char kInternalError[] = "internal error";
// All SDKs join an error's text and that of its cause with these words.
inline constexpr char kCausedBy[] = ", caused by ";
// What any caller may see of a handler's error of which only the code and the whole text are known. That is the text
// without its causes, or "internal error" for the codes that an uncaught exception gets.
std::string PublicErrorText(absl::StatusCode code, absl::string_view text);

// Classifies an error that arose on the way to another actor; see RemoteActors. `where` names that for people.
absl::Status ClassifyRouteError(const absl::Status& error, const std::string& where);

// A caller's text as an error shows it: quoted, escaped and shortened.
std::string QuotedExcerpt(absl::string_view text);

}  // namespace troupe

#endif  // TROUPE_CLUSTER_APP_CALL_ERROR_H_
