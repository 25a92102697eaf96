#include "apps/cli/commands/workflows/run_workflow_reads.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "apps/cli/commands/actors/actor_pages.h"
#include "apps/cli/commands/actors/actor_types.h"
#include "apps/cli/commands/workflows/workflow_output.h"
#include "clients/cpp/internal/calls/failover_policy.h"
#include "kvstore/keyspace/validation.h"
#include "support/text.h"

namespace troupe {
namespace {

using actor::v1::GetRunResponse;

constexpr absl::Duration kLongestRunPoll = absl::Seconds(20);
constexpr absl::Duration kPauseBetweenRunPolls = absl::Milliseconds(200);

absl::StatusOr<GetRunResponse> ReadRunWithAttempts(CommandCall call, absl::Duration wait) {
  actor::v1::GetRunRequest request;
  request.set_actor(RunActorOf(call.invocation));
  request.set_wait_ms(static_cast<uint32_t>(absl::ToInt64Milliseconds(absl::Ceil(wait, absl::Milliseconds(1)))));
  request.set_attempts(true);
  return call.virtual_actors->GetRun(request, wait + call.invocation.settings.timeout);
}

// Returns the run once it has finished, or at `end`. A run may take days, so the wait outlasts failovers and restarts
// of nodes. It gives up only when no request has succeeded for Settings::patience.
absl::StatusOr<GetRunResponse> AwaitRunEnd(CommandCall call, GetRunResponse found, absl::Time end) {
  absl::Time give_up = absl::InfiniteFuture();
  while (!RunHasFinished(found.run()) && absl::Now() < end && !call.print.interrupted()) {
    absl::StatusOr<GetRunResponse> next =
        ReadRunWithAttempts(call, std::clamp(end - absl::Now(), absl::ZeroDuration(), kLongestRunPoll));
    if (next.ok()) {
      found = *std::move(next);
      give_up = absl::InfiniteFuture();
    } else {
      give_up = std::min({give_up, end, absl::Now() + call.invocation.settings.patience});
      // RESOURCE_EXHAUSTED means that too many calls wait at the node.
      const bool may_pass = IsRetryable(next.status()) || absl::IsResourceExhausted(next.status());
      if (!may_pass || absl::Now() + kPauseBetweenRunPolls >= give_up) return next;
    }
    // An answer without the end must not make this loop spin, however early it comes.
    if (!RunHasFinished(found.run())) absl::SleepFor(std::min(kPauseBetweenRunPolls, end - absl::Now()));
  }
  return found;
}

ExitCode ExitCodeOfRun(Printer& print, const actor::v1::Run& run) {
  if (run.status() == actor::v1::Run::COMPLETED) return ExitCode::kDone;
  if (!RunHasFinished(run)) return print.Error("--wait: the run has not finished, and continues", ExitCode::kUnhealthy);
  if (run.status() == actor::v1::Run::CANCELLED) return print.Error("the run was cancelled", ExitCode::kNo);
  return print.Error(Harmless("the run failed: " + RunErrorText(run.error())), ExitCode::kNo);
}

ExitCode GetRunFailed(CommandCall call, const absl::Status& error) {
  const std::string& type = call.invocation.arguments[0].text;
  const std::string actor = RunActorOf(call.invocation);
  // The actor's state is not that of a run, or is malformed.
  if (absl::IsFailedPrecondition(error) || absl::IsDataLoss(error)) {
    return call.print.Error(absl::StrCat(Harmless(std::string(error.message())), "\n  troupe actor describe ",
                                         AsWord(actor), " shows its state"),
                            absl::IsDataLoss(error) ? ExitCode::kRefused : ExitCode::kNo);
  }
  if (!absl::IsNotFound(error)) return call.print.Failed(error, Effect::kReads);
  const std::string no_such_run =
      absl::StrCat("the run ", Escaped(actor), " has not been started, or has expired\n  troupe workflow list ",
                   AsWord(type), " shows the runs");
  return call.print.Error(UnknownTypeError(call, type).value_or(no_such_run), ExitCode::kNo);
}

// Returns the number of runs that it has printed.
int PrintRunsOfPage(CommandCall call, Table& table, const actor::v1::ListRunsResponse& page) {
  for (const std::string& error : page.unreadable()) call.print.Note("note: left out, because " + Harmless(error));
  for (const actor::v1::Run& run : page.runs()) PrintRunItem(call.print, table, run);
  return page.runs_size();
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

ExitCode ListRunsFailed(CommandCall call, const absl::Status& error, const std::string& type) {
  // The type is no workflow, which has the same exit code as a type that does not exist.
  if (absl::IsFailedPrecondition(error)) return call.print.Error(Harmless(std::string(error.message())), ExitCode::kNo);
  return ActorRequestFailed(call, error, type);
}

ExitCode RunWorkflowList(CommandCall call) {
  actor::v1::ListRunsRequest request;
  request.set_type(call.invocation.arguments[0].text);
  request.set_page_token(AfterFlag(call));
  for (const std::string& name : call.invocation.ValuesOf("--status")) request.add_statuses(*RunStatusNamed(name));
  return PrintActorPages(
      call, &VirtualActorApi::ListRuns, request, RunTable(),
      call.invocation.Has("--status") ? "no run has this status" : "no runs",
      [&](Table& table, const auto& page) { return PrintRunsOfPage(call, table, page); }, ListRunsFailed);
}

ExitCode RunWorkflowDescribe(CommandCall call) {
  const bool waits_for_end = call.invocation.Has("--wait");
  const absl::Time end = absl::Now() + *RunWaitTimeOf(call.invocation);
  // The first request does not wait, so that a cluster that cannot be reached is reported as by any other command.
  absl::StatusOr<GetRunResponse> found = ReadRunWithAttempts(call, absl::ZeroDuration());
  if (found.ok() && waits_for_end) found = AwaitRunEnd(call, *std::move(found), end);
  if (call.print.interrupted()) return call.print.Interrupted();
  if (!found.ok()) return GetRunFailed(call, found.status());
  PrintRunDescription(call.print, *found, absl::Now());
  if (!found->steps_error().empty()) {
    call.print.Note("note: retries and missing workers may not be shown: " + Harmless(found->steps_error()));
  }
  return waits_for_end ? ExitCodeOfRun(call.print, found->run()) : ExitCode::kDone;
}

}  // namespace troupe
