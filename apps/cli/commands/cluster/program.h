#ifndef TROUPE_APPS_CLI_COMMANDS_CLUSTER_PROGRAM_H_
#define TROUPE_APPS_CLI_COMMANDS_CLUSTER_PROGRAM_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace troupe {

struct ProgramResult {
  // The exit code as a shell counts it: 128 + N when signal N ended the program.
  int exit_code = 0;
  // The first 64 KiB that the program printed to each stream.
  std::string out, err;
};

// Runs words[0], a path or a name to be found in PATH, with the other words as its arguments and without a shell, and
// waits until it ends. The program gets no input, and a session of its own, so that a Ctrl-C at this terminal does not
// reach it. Processes that it leaves running are not waited for.
//
// Errors: NOT_FOUND when the program cannot be started, DEADLINE_EXCEEDED when it runs longer than `timeout`; then it
// is killed, together with what it started in its session.
absl::StatusOr<ProgramResult> RunProgram(const std::vector<std::string>& words, absl::Duration timeout);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_CLUSTER_PROGRAM_H_
