#include "apps/cli/commands/workflows/run_workflow_reads.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "apps/cli/commands/actors/actor_pages.h"
#include "apps/cli/commands/actors/actor_types.h"
#include "apps/cli/commands/workflows/workflow_output.h"
#include "apps/cli/commands/workflows/workflow_run.h"
#include "apps/cli/commands/workflows/workflow_waits.h"
#include "clients/cpp/internal/calls/failover_policy.h"
#include "kvstore/keyspace/validation.h"
#include "support/text.h"

namespace troupe {
namespace {

using actor::v1::ActorStatus;

constexpr absl::Duration kLongestRunPoll = absl::Seconds(20);
constexpr absl::Duration kPauseBetweenRunPolls = absl::Milliseconds(200);

// False for a state that cannot be read, and for a run that does not exist, since waiting would not change that.
bool RunMayProgress(const std::string& actor, const ActorStatus& status) {
  if (!status.has_state()) return !status.idle();
  const absl::StatusOr<WorkflowRun> run = ParseWorkflowRun(actor, status.state().json());
  return run.ok() && !run->finished();
}

absl::StatusOr<ActorStatus> AwaitRunCommit(CommandCall call, const std::string& actor, uint64_t after_version,
                                           absl::Time end) {
  const absl::Duration wait = std::clamp(end - absl::Now(), absl::ZeroDuration(), kLongestRunPoll);
  actor::v1::GetActorStatusRequest request;
  request.set_actor(actor);
  request.set_after_version(after_version);
  request.set_wait_ms(static_cast<uint32_t>(absl::ToInt64Milliseconds(absl::Ceil(wait, absl::Milliseconds(1)))));
  return call.virtual_actors->GetActorStatus(request, wait + call.invocation.settings.timeout);
}

// Returns the run's status once it has finished, or at `end`. A run may take days, so the wait outlasts failovers and
// restarts of nodes. It gives up only when no request has succeeded for Settings::patience.
absl::StatusOr<ActorStatus> AwaitRunEnd(CommandCall call, const std::string& actor, ActorStatus status,
                                        absl::Time end) {
  absl::Time give_up = absl::InfiniteFuture();
  while (RunMayProgress(actor, status) && absl::Now() < end && !call.print.interrupted()) {
    absl::StatusOr<ActorStatus> next = AwaitRunCommit(call, actor, status.version(), end);
    // An answer without news must not make this loop spin, however early it comes.
    const bool must_pause = !next.ok() || next->version() == status.version();
    if (next.ok()) {
      status = *std::move(next);
      give_up = absl::InfiniteFuture();
    } else {
      give_up = std::min({give_up, end, absl::Now() + call.invocation.settings.patience});
      // RESOURCE_EXHAUSTED means that too many calls wait at the node.
      const bool may_pass = IsRetryable(next.status()) || absl::IsResourceExhausted(next.status());
      if (!may_pass || absl::Now() + kPauseBetweenRunPolls >= give_up) return next;
    }
    if (must_pause) absl::SleepFor(std::min(kPauseBetweenRunPolls, end - absl::Now()));
  }
  return status;
}

ExitCode ExitCodeOfRun(Printer& print, const WorkflowRun& run) {
  if (run.status == "completed") return ExitCode::kDone;
  if (!run.finished()) return print.Error("--wait: the run has not finished, and continues", ExitCode::kUnhealthy);
  const std::string cause = run.error.has_value() ? ": " + RunErrorText(*run.error) : "";
  return print.Error(Harmless(run.status == "cancelled" ? "the run was cancelled" : "the run failed" + cause),
                     ExitCode::kNo);
}

// Returns the number of runs that it has printed.
absl::StatusOr<int> PrintRunsOfPage(CommandCall call, Table& table, const actor::v1::ListVirtualActorsResponse& page) {
  const std::vector<std::string> wanted = call.invocation.ValuesOf("--status");
  int printed = 0;
  for (const std::string& actor : page.actors()) {
    if (call.print.interrupted()) break;
    const absl::StatusOr<ActorStatus> status = ReadRunStatus(call, actor);
    if (!status.ok()) return status.status();
    // The run has expired since the page was read, or its first message is still queued.
    if (!status->has_state()) continue;
    const absl::StatusOr<WorkflowRun> run = ParseWorkflowRun(actor, status->state().json());
    if (absl::IsNotFound(run.status())) {
      return absl::NotFoundError(absl::StrCat(run.status().message(), "; use troupe actor list for this type"));
    }
    if (!run.ok()) {
      call.print.Note(absl::StrCat("note: left out, because ", run.status().message()));
    } else if (wanted.empty() || std::ranges::count(wanted, run->status) > 0) {
      PrintRunItem(call.print, table, *run);
      ++printed;
    }
  }
  return printed;
}

}  // namespace

std::string RunActorOf(const Invocation& invocation) {
  return absl::StrCat(invocation.arguments[0].text, ":", invocation.arguments[1].text);
}

std::optional<absl::Duration> RunWaitTimeOf(const Invocation& invocation) {
  if (!invocation.Has("--wait")) return absl::ZeroDuration();
  const std::string time = invocation.ValuesOf("--wait").back();
  return time.empty() ? absl::InfiniteDuration() : ParseDurationWithDays(time);
}

absl::StatusOr<ActorStatus> ReadRunStatus(CommandCall call, const std::string& actor) {
  actor::v1::GetActorStatusRequest request;
  request.set_actor(actor);
  return call.virtual_actors->GetActorStatus(request, call.invocation.settings.timeout);
}

ExitCode RunUnreadable(CommandCall call, const absl::Status& error) {
  return call.print.Error(absl::StrCat(error.message(), "\n  troupe actor describe ",
                                       AsWord(RunActorOf(call.invocation)), " shows its state"),
                          absl::IsNotFound(error) ? ExitCode::kNo : ExitCode::kRefused);
}

ExitCode NoSuchRun(CommandCall call) {
  return call.print.Error(absl::StrCat("the run ", Escaped(RunActorOf(call.invocation)),
                                       " has not been started, or has expired\n  troupe workflow list ",
                                       AsWord(call.invocation.arguments[0].text), " shows the runs"),
                          ExitCode::kNo);
}

ExitCode RunWorkflowList(CommandCall call) {
  actor::v1::ListVirtualActorsRequest request;
  request.set_type(call.invocation.arguments[0].text);
  request.set_page_token(AfterFlag(call));
  request.set_sorted(true);
  return PrintActorPages(call, &VirtualActorApi::ListVirtualActors, request, RunTable(),
                         call.invocation.Has("--status") ? "no run has this status" : "no runs",
                         [&](Table& table, const auto& page) { return PrintRunsOfPage(call, table, page); });
}

ExitCode RunWorkflowDescribe(CommandCall call) {
  const std::string actor = RunActorOf(call.invocation);
  const bool waits_for_end = call.invocation.Has("--wait");
  const absl::Time end = absl::Now() + *RunWaitTimeOf(call.invocation);
  absl::StatusOr<ActorStatus> status = ReadRunStatus(call, actor);
  if (status.ok() && waits_for_end) status = AwaitRunEnd(call, actor, *std::move(status), end);
  if (call.print.interrupted()) return call.print.Interrupted();
  if (!status.ok()) return ActorRequestFailed(call, status.status(), actor);
  if (!status->has_state() && status->queued() == 0) return NoSuchRun(call);

  // Until a worker has handled the first message, such as an early signal, the run has no state.
  const absl::StatusOr<WorkflowRun> run =
      ParseWorkflowRun(actor, status->has_state() ? status->state().json() : R"({"workflow":1,"status":"pending"})");
  if (!run.ok()) return RunUnreadable(call, run.status());
  const RunWaits found = FindRunWaits(*run, *call.virtual_actors, call.invocation.settings.timeout);
  if (call.print.interrupted()) return call.print.Interrupted();
  PrintRunDescription(call.print, *run, found.waits, status->dead_letter_count(), absl::Now());
  if (!found.inspection.ok()) {
    call.print.Note("note: retries and missing workers may not be shown: " +
                    Harmless(std::string(found.inspection.message())));
  }
  return waits_for_end ? ExitCodeOfRun(call.print, *run) : ExitCode::kDone;
}

}  // namespace troupe
