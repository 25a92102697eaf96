// The flag --trace: runs a command under a new trace, and prints the spans that the nodes recorded for it.
#ifndef TROUPE_APPS_CLI_SHELL_COMMAND_TRACER_H_
#define TROUPE_APPS_CLI_SHELL_COMMAND_TRACER_H_

#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "apps/cli/commands/command_call.h"
#include "troupe/tracing/v1/tracing.pb.h"

namespace troupe {

// What tracing needs from the network.
class CommandTracer {
 public:
  virtual ~CommandTracer() = default;

  // Calls `run` with `call`, in which the clients are replaced by new ones that send `traceparent`.
  virtual ExitCode WithTraceparent(const std::string& traceparent, CommandCall call,
                                   const std::function<ExitCode(CommandCall)>& run) = 0;
  virtual absl::StatusOr<tracing::v1::GetTraceResponse> GetTrace(const std::string& id, absl::Duration timeout) = 0;
};

// Returns the exit code of `run`, whatever happens to the trace.
ExitCode RunWithTrace(CommandCall call, CommandFunction run);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_SHELL_COMMAND_TRACER_H_
