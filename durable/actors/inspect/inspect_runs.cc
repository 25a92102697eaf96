// Reports a workflow's run, and waits for its end. inspect_listing.cc lists runs.
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/inspect/inspection.h"
#include "durable/workflows/json_run.h"
#include "support/text.h"

namespace troupe::durable {
namespace {

namespace api = actor::v1;

// A run may have 2,000 steps in flight.
constexpr size_t kMaxInspectedSteps = 20;
// A step's actor stores no state, so its head has little more than an error.
constexpr size_t kMaxStepHeadBytes = 16 << 10;

// A run has no state until a worker has handled its first message, such as an early signal.
absl::StatusOr<ConvertedRun> RunOfStatus(const api::ActorStatus& status, RunDetail detail) {
  if (status.has_state()) return RunFromJson(status.actor(), status.state().json(), detail);
  if (status.queued() == 0 && !status.running()) {
    return absl::NotFoundError(
        absl::StrCat("there is no run ", Escaped(status.actor()), ": it has not been started, or has been deleted"));
  }
  ConvertedRun pending;
  pending.run.set_actor(status.actor());
  pending.run.set_status(api::Run::PENDING);
  return pending;
}

// Also true for a run that is missing or cannot be read, since waiting would not change that.
bool EndsWaitForRun(const api::ActorStatus& status) {
  const absl::StatusOr<ConvertedRun> converted = RunOfStatus(status, RunDetail::kSummary);
  return !converted.ok() || HasFinished(converted->run);
}

std::vector<api::GetRunResponse::Step> FirstOpenSteps(const api::Run& run) {
  std::vector<api::GetRunResponse::Step> steps;
  for (int index = 0; index < run.entries_size() && steps.size() < kMaxInspectedSteps; ++index) {
    const api::Run::Entry& entry = run.entries(index);
    if (entry.kind() != api::Run::Entry::CALL || entry.done_ms() != 0 || entry.unsent()) continue;
    api::GetRunResponse::Step& step = steps.emplace_back();
    step.set_entry(static_cast<uint32_t>(index));
    step.set_actor(StepActorOf(run, index));
  }
  return steps;
}

bool LacksWorker(const Inspection& inspection, const std::string& name) {
  return inspection.runtime.hosts().NodesOf(TypeOfActor(name)).empty();
}

Task<absl::Status> AddOpenSteps(Inspection inspection, api::GetRunResponse& response) {
  std::vector<api::GetRunResponse::Step> steps = FirstOpenSteps(response.run());
  if (steps.empty()) co_return absl::OkStatus();
  std::vector<ReadKey> reads;
  for (const api::GetRunResponse::Step& step : steps) {
    // A worker has written the step's name, which could be that of a reserved type.
    if (absl::Status valid = inspection.CheckActor(step.actor()); !valid.ok()) co_return valid;
    reads.push_back(
        {.key = ActorKeys(step.actor()).Head(), .max_value_bytes = kMaxStepHeadBytes, .kind = SystemKind::kActor});
  }
  // The steps are in other shards. If one of those has no leader, the run is still reported in time.
  Future<KeyReadings> pending = inspection.router.ReadEach(reads, inspection.HostTimeout());
  const absl::StatusOr<KeyReadings> heads = co_await std::move(pending);
  if (!heads.ok()) co_return heads.status();
  absl::Status first_error;
  for (size_t i = 0; i < steps.size(); ++i) {
    const KeyReading& reading = heads->readings[i];
    pb::ActorHead head;
    if (reading.left_out_bytes > 0 || (reading.record.has_value() && !head.ParseFromString(reading.record->value))) {
      first_error.Update(absl::DataLossError(QuotedExcerpt(steps[i].actor()) + " is not stored as a step is"));
      continue;
    }
    api::GetRunResponse::Step& step = *response.add_steps() = std::move(steps[i]);
    step.set_no_worker(LacksWorker(inspection, step.actor()));
    if (head.inbox().failures() > 0) step.set_attempt(head.inbox().failures() + 1);
    step.set_error(head.has_suspension() ? head.suspension().error() : head.inbox().error());
  }
  co_return first_error;
}

}  // namespace

Task<api::GetRunResponse> Inspect(Inspection inspection, api::GetRunRequest request) {
  const StatusWait wait{.time = absl::Milliseconds(request.wait_ms()), .for_commits = true, .is_over = EndsWaitForRun};
  const absl::StatusOr<StatusReading> reading = co_await AwaitStatus(inspection, request.actor(), wait);
  if (!reading.ok()) co_return reading.status();
  const api::ActorStatus& status = reading->status;
  absl::StatusOr<ConvertedRun> converted = RunOfStatus(status, RunDetail::kWhole);
  if (!converted.ok()) co_return converted.status();

  api::GetRunResponse response;
  *response.mutable_run() = std::move(converted->run);
  const bool finished = HasFinished(response.run());
  if (!finished) {
    response.set_function_error(reading->obstacle.empty() ? converted->turn_error : reading->obstacle);
    if (status.attempt() > 1) response.set_function_attempt(status.attempt());
  }
  response.set_dead_letters(status.dead_letter_count());
  // Without an obstacle, the last error of a status is that of the newest dead letter.
  if (reading->obstacle.empty() && response.function_error().empty()) {
    response.set_dead_letter_error(status.last_error());
  }
  if (finished || !request.attempts()) co_return response;
  response.set_no_worker(LacksWorker(inspection, request.actor()));
  const absl::Status added = co_await AddOpenSteps(inspection, response);
  if (!added.ok()) response.set_steps_error(CauseOf(added));
  co_return response;
}

}  // namespace troupe::durable
