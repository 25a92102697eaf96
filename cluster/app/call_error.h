// The errors of clients' calls to actors. Each says why the call failed and whether its message was delivered, in its
// text and as a CallError in its details.
#ifndef TROUPE_CLUSTER_APP_CALL_ERROR_H_
#define TROUPE_CLUSTER_APP_CALL_ERROR_H_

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
// Classifies an error that arose on the way to another actor; see RemoteActors. `where` names that for people.
absl::Status ClassifyRouteError(const absl::Status& error, const std::string& where);

// A caller's text as an error shows it: quoted, escaped and shortened.
std::string QuotedExcerpt(absl::string_view text);

}  // namespace troupe

#endif  // TROUPE_CLUSTER_APP_CALL_ERROR_H_
