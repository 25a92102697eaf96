// The JSON that actors in different languages exchange. The errors are those of a call.
#ifndef TROUPE_DURABLE_ACTORS_JSON_MESSAGES_H_
#define TROUPE_DURABLE_ACTORS_JSON_MESSAGES_H_

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "durable/actors/wire_messages.h"
#include "durable/workflows/json_run.h"

namespace troupe::durable {

// The stored state of a worker's actor has this type, in place of a protobuf name.
inline constexpr char kJsonStateType[] = "json";
// What a run replies to a signal or a cancellation that it drops.
inline constexpr char kDroppedReply[] = "false";

// What a run learns about the error of a step or a child, besides its code and its text.
struct RequestFailure {
  std::string error_type = {};
  bool not_run = false;  // no attempt has begun
};

// Whether a worker could parse the text, unless it is empty. `what` begins the error: "the payload".
absl::Status CheckJson(const char* what, const std::string& json);
inline absl::Status CheckJsonPayload(const actor::v1::Call& call) { return CheckJson("the payload", call.json()); }

// Checks only the method's name. Empty JSON means no payload.
absl::Status SetJsonPayload(actor::v1::Call& call, std::string method, std::string json);

// The text as a JSON string.
std::string JsonStringOf(const std::string& text);

// The argument for the reply method of a worker's request, as host.proto describes it. The context and the reply must
// be valid JSON. They are copied as they are, so their numbers keep all digits.
std::string OutcomeAsJson(const std::string& context_json, const CallResult& result, bool timed_out,
                          const RequestFailure& failure = {});

// RunFromJson for any stored state.
absl::StatusOr<ConvertedRun> RunOfState(const std::string& actor, const actor::v1::StoredState& state,
                                        RunDetail detail);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_JSON_MESSAGES_H_
