// Runs a command that, with all its descendants, must be gone by a deadline. A separate process enforces that.
//
// Read next: command_guard.h, process_tree.h.
#ifndef TROUPE_APPS_CLI_COMMANDS_COORDINATION_GUARDED_COMMAND_H_
#define TROUPE_APPS_CLI_COMMANDS_COORDINATION_GUARDED_COMMAND_H_

#include <sys/types.h>

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "apps/cli/commands/coordination/command_guard.h"

namespace troupe {

// There is one at a time, and this process must start no other child meanwhile.
class GuardedCommand {
 public:
  struct Spec {
    std::vector<std::string> words;        // the first is a path, or a name in PATH
    std::vector<std::string> environment;  // NAME=VALUE
    bool inherit_stdin = true;             // otherwise the command reads /dev/null
  };

  GuardedCommand() = default;
  GuardedCommand(const GuardedCommand&) = delete;
  GuardedCommand& operator=(const GuardedCommand&) = delete;
  // Kills the command if it still runs.
  ~GuardedCommand();

  // Fails only if the guard cannot start. For a command that cannot, the guard prints why and reports 126 or 127.
  absl::Status Start(const Spec& spec, const StopSchedule& schedule);

  void Reschedule(const StopSchedule& schedule);
  // Sends SIGTERM now, and SIGKILL after kCommandStopGrace at the latest. Reschedule must not be called afterwards.
  void Stop();
  // Sends a signal to the command, but not to its children.
  void Signal(int signal) const;

  // Returns the report once all processes are gone, or nothing after the timeout.
  std::optional<GuardReport> Await(absl::Duration timeout);

 private:
  void ReapGuard();

  int socket_ = -1;
  pid_t guard_ = 0;
  StopSchedule schedule_;
  std::set<pid_t> earlier_processes_;  // such as those of a shell's process substitution
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_COORDINATION_GUARDED_COMMAND_H_
