#include "apps/cli/commands/cluster/placement_wait.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "apps/cli/commands/placement_output.h"

namespace troupe {
namespace {

constexpr absl::Duration kPlacementPollInterval = absl::Milliseconds(200);
// A long --timeout must not keep the wait at a frozen node.
constexpr absl::Duration kMaxPlacementPoll = absl::Seconds(5);
// Nodes measure their disks this often.
constexpr absl::Duration kSpacePollInterval = absl::Seconds(1);

}  // namespace

PlacementWait::PlacementWait(CommandCall call, const char* note)
    : call_(call), note_(note), progress_(call.print), progressed_(absl::Now()) {
  call_.print.console().interrupt_note = note;
}

PlacementWait::~PlacementWait() { call_.print.console().interrupt_note = nullptr; }

absl::StatusOr<cluster::v1::Placement> PlacementWait::Next() {
  const Settings& settings = call_.invocation.settings;
  const absl::Time deadline = absl::Now() + settings.patience;
  while (true) {
    if (std::exchange(polled_, true)) absl::SleepFor(kPlacementPollInterval);
    if (call_.print.interrupted()) return absl::CancelledError("interrupted");
    auto placement = call_.placement.GetPlacement(std::min(settings.timeout, kMaxPlacementPoll));
    if (placement.ok() && placement->epoch() >= epoch_) {
      epoch_ = placement->epoch();
      return placement;
    }
    if (placement.ok()) placement = absl::UnavailableError("the node that answers has an outdated cluster map");
    const absl::Status& error = placement.status();
    const bool transient = absl::IsUnavailable(error) || absl::IsDeadlineExceeded(error) || absl::IsUnknown(error) ||
                           absl::IsResourceExhausted(error);
    if (!transient || absl::Now() >= deadline) return error;
    progress_.Show(absl::StrCat("retrying: ", error.message()));
  }
}

void PlacementWait::Report(const std::string& text) {
  if (std::exchange(reported_, text) != text) progressed_ = absl::Now();
  progress_.Show(text);
}

absl::Duration PlacementWait::time_without_progress() const { return absl::Now() - progressed_; }

ExitCode PlacementWait::Fail(const absl::Status& status) {
  // Printer::Failed would advise starting a new cluster.
  const ExitCode code = NoNodeAnswered(status)
                            ? call_.print.Error(FailureText(status, Effect::kReads), ExitCode::kNoConnection)
                            : call_.print.Failed(status, Effect::kReads);
  call_.print.Note(note_);
  return code;
}

ExitCode PlacementWait::GiveUp(const std::string& reason) {
  const ExitCode code = call_.print.Error(reason, ExitCode::kUnhealthy);
  call_.print.Note(note_);
  return code;
}

const std::string& SpaceWaitPoller::Clause() {
  if (absl::Now() < next_poll_) return clause_;
  const auto placement = api_.GetPlacement(kSpacePollInterval);
  clause_ = placement.ok() ? SpaceWaitClause(*placement) : "";
  next_poll_ = absl::Now() + kSpacePollInterval;
  return clause_;
}

}  // namespace troupe
