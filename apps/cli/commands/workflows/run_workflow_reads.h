// The subcommands of workflow that only read.
#ifndef TROUPE_APPS_CLI_COMMANDS_WORKFLOWS_RUN_WORKFLOW_READS_H_
#define TROUPE_APPS_CLI_COMMANDS_WORKFLOWS_RUN_WORKFLOW_READS_H_

#include <optional>
#include <string>

#include "absl/time/time.h"
#include "apps/cli/commands/command_call.h"

namespace troupe {

// TYPE:ID, for a subcommand whose arguments begin with TYPE ID.
std::string RunActorOf(const Invocation& invocation);
// Zero without --wait, infinite for --wait without a time, and nullopt if the time is invalid.
std::optional<absl::Duration> RunWaitTimeOf(const Invocation& invocation);

// Prints an error of ListRuns, and returns the exit code.
ExitCode ListRunsFailed(CommandCall call, const absl::Status& error, const std::string& type);

ExitCode RunWorkflowList(CommandCall call);
// With --wait, it first waits for the end of the run, and its exit code says how the run has ended.
ExitCode RunWorkflowDescribe(CommandCall call);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_WORKFLOWS_RUN_WORKFLOW_READS_H_
