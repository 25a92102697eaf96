#ifndef TROUPE_APPS_CLI_COMMANDS_CLUSTER_PLACEMENT_WAIT_H_
#define TROUPE_APPS_CLI_COMMANDS_CLUSTER_PLACEMENT_WAIT_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/output/wait_progress.h"

namespace troupe {

// Polls the placement while the cluster carries out a committed change. The change goes on if the wait ends early, so
// the user then gets `note`, whether the cause is Ctrl-C or an error.
class PlacementWait {
 public:
  // `note` must be a string literal, because the thread that handles Ctrl-C may read it at any time.
  PlacementWait(CommandCall call, const char* note);
  ~PlacementWait();

  // The next placement, never older than the one before. Retries transient errors for Settings::patience.
  absl::StatusOr<cluster::v1::Placement> Next();

  // Shows what is left to do. A change of `text` counts as progress.
  void Report(const std::string& text);
  absl::Duration time_without_progress() const;

  // Each ends the wait with an error and the note, and returns the exit code.
  ExitCode Fail(const absl::Status& status);
  ExitCode GiveUp(const std::string& reason);

 private:
  const CommandCall call_;
  const char* const note_;
  WaitProgress progress_;
  bool polled_ = false;
  uint64_t epoch_ = 0;
  std::string reported_;
  absl::Time progressed_;
};

// Finds out whether work waits for disk space, for a command that otherwise polls only the status.
class SpaceWaitPoller {
 public:
  explicit SpaceWaitPoller(PlacementApi& api) : api_(api) {}

  // The SpaceWaitClause of a recent placement. Empty if the node does not answer.
  const std::string& Clause();

 private:
  PlacementApi& api_;
  std::string clause_;
  absl::Time next_poll_ = absl::InfinitePast();
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_CLUSTER_PLACEMENT_WAIT_H_
