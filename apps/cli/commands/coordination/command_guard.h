// The process between `troupe lock` and its command: this program again, started under another name.
//
// It stops the command and all its descendants at a deadline, which its parent keeps moving, and kills them as soon as
// its parent is gone. So they end in time even if `troupe lock` is suspended or killed. The command stays in the
// process group of `troupe lock`, where the terminal and job control work as usual. The guard leaves that session, so
// that a signal to the group does not reach it.
#ifndef TROUPE_APPS_CLI_COMMANDS_COORDINATION_COMMAND_GUARD_H_
#define TROUPE_APPS_CLI_COMMANDS_COORDINATION_COMMAND_GUARD_H_

#include "absl/time/time.h"

namespace troupe {

// The guard's argv[0]. The number of its socket to the parent follows, and then the command.
inline constexpr char kCommandGuardName[] = "troupe-lock-guard";

// The time between SIGTERM and SIGKILL for processes that must stop now.
inline constexpr absl::Duration kCommandStopGrace = absl::Seconds(1);

// When to send each signal, as TimeSinceBoot().
struct StopSchedule {
  absl::Duration terminate;
  absl::Duration kill;

  bool operator==(const StopSchedule&) const = default;
};

// A packet to the guard. The first is sent before it starts.
struct GuardOrder {
  StopSchedule schedule;
  int signal = 0;  // to pass to the command; 0 for none
};

// The guard's only packet to its parent.
struct GuardReport {
  int exit_code = 0;       // the command's, as a shell counts it; meaningless if it was stopped
  bool stopped = false;    // the schedule ended the command, or kept it from starting
  bool survivors = false;  // some processes could not be killed
};

// The guard's main function. All signals must be blocked.
int CommandGuardMain(int argc, char** argv);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_COORDINATION_COMMAND_GUARD_H_
