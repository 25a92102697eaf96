#include "apps/cli/commands/workflows/workflow_waits.h"

#include <utility>

#include "apps/cli/commands/actors/actor_types.h"

namespace troupe {
namespace {

// An actor whose type has never been hosted is NOT_FOUND. That is reported like any other actor without a host.
absl::StatusOr<actor::v1::DescribeActorResponse> DescribeForRun(const std::string& name, VirtualActorApi& api,
                                                                absl::Duration timeout) {
  actor::v1::DescribeActorRequest request;
  request.set_actor(name);
  absl::StatusOr<actor::v1::DescribeActorResponse> described = api.DescribeActor(request, timeout);
  if (absl::IsNotFound(described.status())) return actor::v1::DescribeActorResponse();
  return described;
}

void CopyInboxFailure(const actor::v1::DescribeActorResponse& actor, RunWait& wait) {
  if (actor.inbox().failures() > 0) wait.attempt = actor.inbox().failures() + 1;
  wait.error = actor.suspended().empty() ? actor.inbox().last_error() : actor.suspended();
}

void AddWaitsOfRunActor(const WorkflowRun& run, VirtualActorApi& api, absl::Duration timeout, RunWaits& found) {
  RunWait turn{.kind = RunWait::Kind::kTurn};
  const auto described = DescribeForRun(run.actor, api, timeout);
  found.inspection = described.status();
  if (described.ok()) {
    if (described->host().empty())
      found.waits.push_back({.kind = RunWait::Kind::kWorker, .name = TypePartOf(run.actor)});
    CopyInboxFailure(*described, turn);
  }
  if (turn.error.empty() && run.turn_error.has_value()) turn.error = run.turn_error->message;
  if (!turn.error.empty()) found.waits.push_back(std::move(turn));
}

absl::Status InspectRunStep(RunWait& step, VirtualActorApi& api, absl::Duration timeout) {
  const auto described = DescribeForRun(step.actor, api, timeout);
  if (!described.ok()) return described.status();
  step.inspected = true;
  step.no_worker = described->host().empty();
  CopyInboxFailure(*described, step);
  return absl::OkStatus();
}

}  // namespace

RunWaits FindRunWaits(const WorkflowRun& run, VirtualActorApi& api, absl::Duration timeout) {
  RunWaits found;
  if (run.finished()) return found;
  if (run.status == "pending") found.waits.push_back({.kind = RunWait::Kind::kStart});
  AddWaitsOfRunActor(run, api, timeout, found);
  size_t inspected_steps = 0;
  for (size_t index = 0; index < run.log.size(); ++index) {
    const WorkflowRun::Entry& entry = run.log[index];
    if (entry.done_ms.has_value()) continue;
    RunWait wait{.kind = RunWait::Kind::kStep, .index = index, .name = entry.name, .until_ms = entry.until_ms};
    if (entry.kind == "signal") {
      wait.kind = RunWait::Kind::kSignal;
    } else if (entry.kind == "sleep") {
      wait.kind = RunWait::Kind::kSleep;
    } else if (entry.kind != "call") {
      continue;
    } else if (!entry.unsent) {
      wait.actor = StepActorOf(run, index);
      if (found.inspection.ok() && inspected_steps++ < kMaxInspectedSteps) {
        found.inspection = InspectRunStep(wait, api, timeout);
      }
    }
    found.waits.push_back(std::move(wait));
  }
  return found;
}

}  // namespace troupe
