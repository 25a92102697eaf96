// Finds out what a run is waiting for. Its log names the unfinished entries, but only the actors of the run and of its
// steps show whether they lack a worker or keep failing.
#ifndef TROUPE_APPS_CLI_COMMANDS_WORKFLOWS_WORKFLOW_WAITS_H_
#define TROUPE_APPS_CLI_COMMANDS_WORKFLOWS_WORKFLOW_WAITS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "apps/cli/commands/workflows/workflow_run.h"
#include "clients/cpp/virtual_actor_api.h"

namespace troupe {

// Each step costs a request, and a run may have 2,000 in flight.
inline constexpr size_t kMaxInspectedSteps = 20;

struct RunWait {
  enum class Kind {
    // The run has only early signals.
    kStart,
    // No worker hosts the workflow.
    kWorker,
    // The workflow's function has failed, or cannot run.
    kTurn,
    kStep,
    kSignal,
    kSleep,
  };
  Kind kind;
  // The position in the log, for a step, a signal or a sleep.
  std::optional<size_t> index = {};
  // That of the step or signal, or the type that has no worker.
  std::string name = {};
  std::optional<int64_t> until_ms = {};
  // The step's actor. Empty until its request has been sent.
  std::string actor = {};
  // Whether the step's actor was read. If not, the remaining fields say nothing about the step.
  bool inspected = false;
  bool no_worker = false;
  // The present attempt of a step or turn that has failed before, and otherwise 0.
  uint32_t attempt = 0;
  // Why the last attempt has failed, or why the next cannot run.
  std::string error = {};
};

struct RunWaits {
  // Empty for a finished run. The run's own problems come first, and then the entries in the order of the log.
  std::vector<RunWait> waits;
  // Why an actor could not be read. No further actor is tried then, since each attempt might take the whole timeout.
  absl::Status inspection;
};

RunWaits FindRunWaits(const WorkflowRun& run, VirtualActorApi& api, absl::Duration timeout);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_WORKFLOWS_WORKFLOW_WAITS_H_
