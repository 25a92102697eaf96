// The subcommands of workflow that only read. They need no worker.
#ifndef TROUPE_APPS_CLI_COMMANDS_WORKFLOWS_RUN_WORKFLOW_READS_H_
#define TROUPE_APPS_CLI_COMMANDS_WORKFLOWS_RUN_WORKFLOW_READS_H_

#include <optional>
#include <string>

#include "absl/time/time.h"
#include "apps/cli/commands/command_call.h"
#include "troupe/actor/v1/virtual.pb.h"

namespace troupe {

// TYPE:ID, for a subcommand whose arguments begin with TYPE ID.
std::string RunActorOf(const Invocation& invocation);
// Zero without --wait, infinite for --wait without a time, and nullopt if the time is invalid.
std::optional<absl::Duration> RunWaitTimeOf(const Invocation& invocation);

// Whether an error of GetRun means that the actor's state is not that of a run, or is malformed.
bool IsUnreadableRun(const absl::Status& error);
// Prints such an error with its remedy, and returns the exit code.
ExitCode RunUnreadable(CommandCall call, const absl::Status& error);
// Prints that the command's run does not exist, and returns kNo.
ExitCode NoSuchRun(CommandCall call);

ExitCode RunWorkflowList(CommandCall call);
// With --wait, it first waits for the end of the run, and its exit code says how the run has ended.
ExitCode RunWorkflowDescribe(CommandCall call);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_WORKFLOWS_RUN_WORKFLOW_READS_H_
