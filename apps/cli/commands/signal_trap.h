// Lets a command clean up after Ctrl-C, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1 or SIGUSR2, which otherwise end the program
// at once. There is one trap at a time.
#ifndef TROUPE_APPS_CLI_COMMANDS_SIGNAL_TRAP_H_
#define TROUPE_APPS_CLI_COMMANDS_SIGNAL_TRAP_H_

#include <signal.h>

#include <atomic>
#include <map>
#include <stop_token>
#include <thread>
#include <vector>

#include "absl/time/time.h"
#include "apps/cli/output/console.h"
#include "apps/cli/output/exit_code.h"

namespace troupe {

class SignalTrap {
 public:
  // If the trap still exists `grace` after a signal, for example because a write to a pipe blocks, the program exits.
  SignalTrap(Console& console, absl::Duration grace);
  SignalTrap(const SignalTrap&) = delete;
  SignalTrap& operator=(const SignalTrap&) = delete;
  // After any signal but SIGINT, this also ends the script or the prompt.
  ~SignalTrap();

  // Hands a signal to the trap, and returns false if there is none. It is for SIGINT, which main.cc waits for.
  static bool Offer(const siginfo_t& signal);

  // Is stopped by the first signal.
  std::stop_token stop() const { return stop_.get_token(); }
  // 128 plus the number of the first signal.
  ExitCode exit_code() const;

  // From now on signals stop nothing, and are kept for TakeSignals. Returns false if one has come already.
  bool StartForwarding();
  // The signals since the last call, except those that a terminal's keys sent to the whole process group.
  std::vector<int> TakeSignals();

 private:
  void StopOnSignal(absl::Duration grace);

  Console& console_;
  std::map<int, struct sigaction> previous_actions_;
  std::stop_source stop_;
  std::atomic<bool> forwarding_ = false;
  std::thread thread_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_SIGNAL_TRAP_H_
