// Converts the JSON state in which an SDK's worker keeps a workflow's run to the message Run. Clients read only that
// message, so nothing else outside the workers knows the format, which docs/internals/workflows.md specifies.
//
// Read next: durable/actors/inspect/inspect_runs.cc.
#ifndef TROUPE_DURABLE_WORKFLOWS_JSON_RUN_H_
#define TROUPE_DURABLE_WORKFLOWS_JSON_RUN_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "troupe/actor/v1/virtual.pb.h"

namespace troupe::durable {

struct ConvertedRun {
  actor::v1::Run run;
  // What the function raised in the turn of `start`. That turn succeeds, so the actor's inbox has no error for it.
  std::string turn_error;
};

// A summary has the fields that ListRuns returns. It costs no work for each entry, and does not check the entries.
enum class RunDetail { kSummary, kWhole };

// The error names the actor. It is FAILED_PRECONDITION if the state is not that of a run or has a later format, and
// DATA_LOSS if a field is malformed. `state_json` must be UTF-8.
absl::StatusOr<ConvertedRun> RunFromJson(const std::string& actor, std::string_view state_json, RunDetail detail);

bool HasFinished(const actor::v1::Run& run);

// The name of the actor that executes the call `run.entries(index)`.
std::string StepActorOf(const actor::v1::Run& run, int index);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_WORKFLOWS_JSON_RUN_H_
