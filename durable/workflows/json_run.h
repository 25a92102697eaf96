// Converts the JSON state in which the SDKs of release 0.7 have stored a workflow's run. Nothing else knows that
// format.
//
//   workflow               1, which marks the actor as a run
//   status                 "pending", "running", "completed", "failed" or "cancelled"
//   input, first_input     of the last restart, and of the start if there was a restart
//   started_ms, ended_ms
//   epoch, epoch_ms        the number of restarts, and the time of the last one
//   log                    the entries: kind, name, until_ms, unsent; and done_ms with result, error or timed_out
//   signals                the unread ones: name, value
//   cancel                 present once `cancel` has arrived; see OldCancellation
//   result, error          an error has a code, such as "NOT_FOUND", and a message
//   turn_error             what the function raised in the turn of `start`
#ifndef TROUPE_DURABLE_WORKFLOWS_JSON_RUN_H_
#define TROUPE_DURABLE_WORKFLOWS_JSON_RUN_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "durable/workflows/run_log.h"

namespace troupe::durable {

struct ConvertedRun {
  pb::StoredRun stored;
  RunLog log;
  // The turn of `start` succeeded despite this error, so the actor's inbox does not have it.
  std::string turn_error;
};

// A summary is enough for SummarizeRun. It costs no work for each entry, and does not check the entries.
enum class RunDetail { kSummary, kWhole };

// The error names the actor. It is FAILED_PRECONDITION if the state is not that of a run or has a later format, and
// DATA_LOSS if a field is malformed. `state_json` must be UTF-8.
absl::StatusOr<ConvertedRun> RunFromJson(const std::string& actor, std::string_view state_json, RunDetail detail);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_WORKFLOWS_JSON_RUN_H_
