#ifndef TROUPE_APPS_CLI_OUTPUT_EXIT_CODE_H_
#define TROUPE_APPS_CLI_OUTPUT_EXIT_CODE_H_

namespace troupe {

// Scripts rely on these codes; `troupe help exit-codes` prints them.
enum class ExitCode {
  kDone = 0,
  // The answer is no: the key does not exist, the condition does not hold.
  kNo = 1,
  // The command was used wrongly, and nothing was asked: a wrong command, flag, quote or file.
  kUsage = 2,
  kNoConnection = 3,
  // There was no answer in time, or the key's shard cannot be reached.
  kUnavailable = 4,
  // The server refuses: a limit, too much waiting, an error of its own.
  kRefused = 5,
  // The cluster is unhealthy, or did not reach the state that the command waited for.
  kUnhealthy = 6,
  // The next four are for commands that run a program, and lie above the codes that programs commonly use.
  // The lock was not free within --wait.
  kNotAcquired = 124,
  // The lock or lease was lost, or was not renewed in time.
  kLeaseLost = 125,
  kCannotRun = 126,
  kCommandNotFound = 127,
  kInterrupted = 130,
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_OUTPUT_EXIT_CODE_H_
