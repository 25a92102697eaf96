// The state of a workflow's run, as the SDKs store it. docs/internals/workflows.md specifies the format.
#ifndef TROUPE_APPS_CLI_COMMANDS_WORKFLOWS_WORKFLOW_RUN_H_
#define TROUPE_APPS_CLI_COMMANDS_WORKFLOWS_WORKFLOW_RUN_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "troupe/actor/v1/virtual.pb.h"

namespace troupe {

inline constexpr std::string_view kRunStatuses[] = {"pending", "running", "completed", "failed", "cancelled"};

// Members that end in _json hold JSON exactly as it is stored, and are empty if it is absent.
struct WorkflowRun {
  struct Error {
    std::string code;
    std::string message;
  };
  struct Entry {
    // "call", "signal", "sleep" or "changed", unless a later release has written it.
    std::string kind;
    std::string name;
    std::optional<int64_t> until_ms;
    std::optional<int64_t> done_ms;
    bool unsent = false;
    bool timed_out = false;
    std::string result_json;
    std::optional<Error> error;
    std::string entry_json;
  };
  struct Signal {
    std::string name;
    std::string value_json;
  };

  // TYPE:ID.
  std::string actor;
  std::string status;
  std::string input_json;
  std::optional<int64_t> started_ms;
  std::optional<int64_t> ended_ms;
  int64_t epoch = 0;
  std::vector<Entry> log;
  std::vector<Signal> unread_signals;
  bool cancel_requested = false;
  std::string result_json;
  std::optional<Error> error;
  std::optional<Error> turn_error;

  bool finished() const { return status == "completed" || status == "failed" || status == "cancelled"; }
};

// The error names the actor. It is NOT_FOUND if the state is not that of a run, UNIMPLEMENTED for a later version of
// the format, and DATA_LOSS if a field is malformed.
absl::StatusOr<WorkflowRun> ParseWorkflowRun(const std::string& actor, std::string_view state_json);

// The name of the actor that executes the call `run.log[index]`.
std::string StepActorOf(const WorkflowRun& run, size_t index);

// Whether the type has the public methods of a run. That is only a hint, since an ordinary type may have them too.
bool IsWorkflowType(const actor::v1::VirtualTypeInfo& type);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_WORKFLOWS_WORKFLOW_RUN_H_
