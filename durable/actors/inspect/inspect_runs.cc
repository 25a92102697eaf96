// Reports a workflow's run, and waits for its end. Lists the runs of a workflow.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/inspect/inspection.h"
#include "durable/actors/json_messages.h"
#include "durable/workflows/json_run.h"
#include "durable/workflows/run_machine.h"
#include "durable/workflows/run_names.h"
#include "durable/workflows/run_views.h"
#include "kvstore/keyspace/limits.h"
#include "support/text.h"

namespace troupe::durable {
namespace {

namespace api = actor::v1;

// A run may have 2,000 steps in flight.
constexpr size_t kMaxInspectedSteps = 20;
// A step's actor stores no state, so its head has little more than an error.
constexpr size_t kMaxStepHeadBytes = 16 << 10;
// A restart or a retry may replace a run's pages while they are read.
constexpr int kMaxRunReads = 3;
constexpr size_t kMaxListedRuns = 100;
// A listing that finds few runs reads this many pages of heads, and then lets the client see its progress.
constexpr int kMaxPagesOfListing = 10;

// The head's `state` is that of a run of release 0.7, if it has one.
absl::StatusOr<ConvertedRun> RunOfHead(const std::string& name, const pb::ActorHead& head, RunDetail detail) {
  if (head.has_state()) return RunOfState(name, head.state(), detail);
  ConvertedRun run;
  run.stored = head.run();
  if (head.has_run() && !head.run().deleting()) return run;
  if (head.has_run() || head.deleting() || head.inbox().size() == 0) {
    return absl::NotFoundError(
        absl::StrCat("there is no run ", Escaped(name), ": it has not been started, or has been deleted"));
  }
  // Its first message was queued before a worker had declared the workflow.
  run.stored.set_status(api::Run::PENDING);
  return run;
}

// Also true for a run that is missing or cannot be read, since waiting would not change that.
bool EndsWaitForRun(const StatusReading& reading) {
  const absl::StatusOr<ConvertedRun> run = RunOfHead(reading.status.actor(), reading.head, RunDetail::kSummary);
  return !run.ok() || HasFinished(run->stored.status());
}

// ABORTED if the history has been replaced since the head was read.
Task<absl::Status> ReadHistory(Inspection inspection, std::string name, const pb::ActorHead& head, RunLog& log) {
  const absl::Status damaged = absl::DataLossError(absl::StrCat("the history of ", Escaped(name), " cannot be parsed"));
  for (uint64_t next = head.journal().snapshot() + 1; next <= head.journal().last();) {
    const absl::StatusOr<EventPage> pages =
        co_await ReadEvents(inspection.router, name, next, head.journal().last() + 1 - next, inspection.deadline);
    if (!pages.ok()) co_return pages.status();
    if (pages->events.empty() || pages->events.front().sequence() != next || pages->first > next) {
      co_return absl::AbortedError(absl::StrCat(Escaped(name), " has restarted while it was read; try again"));
    }
    for (const api::Event& page : pages->events) {
      if (!log.AppendPage(page.protobuf())) co_return damaged;
    }
    next += pages->events.size();
  }
  co_return log.AppendPage(head.run().recent()) ? absl::OkStatus() : damaged;
}

bool LacksWorker(const Inspection& inspection, const std::string& name) {
  return inspection.runtime.hosts().NodesOf(TypeOfActor(name)).empty();
}

// Adds the attempt and the error to each step. One that cannot be read loses its `actor`, and gives the result.
Task<absl::Status> AddAttempts(Inspection inspection, std::vector<api::GetRunResponse::Step>& steps) {
  if (steps.empty()) co_return absl::OkStatus();
  std::vector<ReadKey> reads;
  for (const api::GetRunResponse::Step& step : steps) {
    // A worker of release 0.7 has written the step's name, which could be that of a reserved type.
    if (absl::Status valid = inspection.CheckActor(step.actor()); !valid.ok()) {
      steps.clear();
      co_return valid;
    }
    reads.push_back(
        {.key = ActorKeys(step.actor()).Head(), .max_value_bytes = kMaxStepHeadBytes, .kind = SystemKind::kActor});
  }
  // The steps are in other shards. If one of those has no leader, the run is still reported in time.
  Future<KeyReadings> pending = inspection.router.ReadEach(reads, inspection.HostTimeout());
  const absl::StatusOr<KeyReadings> heads = co_await std::move(pending);
  if (!heads.ok()) {
    steps.clear();
    co_return heads.status();
  }
  absl::Status first_error;
  for (size_t i = 0; i < steps.size(); ++i) {
    const KeyReading& reading = heads->readings[i];
    pb::ActorHead head;
    if (reading.left_out_bytes > 0 || (reading.record.has_value() && !head.ParseFromString(reading.record->value))) {
      first_error.Update(absl::DataLossError(QuotedExcerpt(steps[i].actor()) + " is not stored as a step is"));
      steps[i].clear_actor();
      continue;
    }
    steps[i].set_no_worker(LacksWorker(inspection, steps[i].actor()));
    if (head.inbox().failures() > 0) steps[i].set_attempt(head.inbox().failures() + 1);
    // A step that only waits for a rate limit is reported too, since that is why it does not run.
    steps[i].set_error(head.has_suspension() ? head.suspension().error() : head.inbox().error());
  }
  co_return first_error;
}

std::vector<api::GetRunResponse::Step> FirstOpenSteps(const std::string& name, const ConvertedRun& run) {
  std::vector<api::GetRunResponse::Step> steps;
  for (const uint32_t position : run.log.open_calls()) {
    const pb::RunRecord::Made& made = *run.log.entries()[position].made;
    if (made.kind() != api::Run::Entry::CALL || made.unsent()) continue;
    api::GetRunResponse::Step& step = steps.emplace_back();
    step.set_entry(position);
    step.set_actor(TargetOf(name, run.stored, made));
    if (steps.size() == kMaxInspectedSteps) break;
  }
  return steps;
}

Task<api::GetRunResponse> ReadRun(Inspection inspection, api::GetRunRequest request) {
  const std::string& name = request.actor();
  const StatusWait wait{
      .time = absl::Milliseconds(request.wait_ms()), .until = pb::OwnerCall::AWAIT_END, .is_over = EndsWaitForRun};
  const absl::StatusOr<StatusReading> reading = co_await AwaitStatus(inspection, name, wait);
  if (!reading.ok()) co_return reading.status();
  const pb::ActorHead& head = reading->head;
  absl::StatusOr<ConvertedRun> run = RunOfHead(name, head, RunDetail::kWhole);
  if (!run.ok()) co_return run.status();
  if (head.has_run()) {
    const absl::Status read = co_await ReadHistory(inspection, name, head, run->log);
    if (!read.ok()) co_return read;
  }

  api::GetRunResponse response;
  *response.mutable_run() = DescribeRun(name, run->stored, run->log);
  const api::ActorStatus& status = reading->status;
  const bool finished = HasFinished(run->stored.status());
  if (!finished) {
    response.set_function_error(reading->obstacle.empty() ? run->turn_error : reading->obstacle);
    if (status.attempt() > 1) response.set_function_attempt(status.attempt());
  }
  response.set_dead_letters(status.dead_letter_count());
  // Without an obstacle, the last error of a status is that of the newest dead letter.
  if (reading->obstacle.empty() && response.function_error().empty()) {
    response.set_dead_letter_error(status.last_error());
  }
  if (finished || !request.attempts()) co_return response;
  response.set_no_worker(LacksWorker(inspection, name));
  std::vector<api::GetRunResponse::Step> steps = FirstOpenSteps(name, *run);
  const absl::Status added = co_await AddAttempts(inspection, steps);
  if (!added.ok()) response.set_steps_error(CauseOf(added));
  for (api::GetRunResponse::Step& step : steps) {
    if (!step.actor().empty()) *response.add_steps() = std::move(step);
  }
  co_return response;
}

struct RunListing {
  api::ListRunsResponse response;
  // The oldest open step of each run whose function is not stuck. Here `entry` is the run's position in the response.
  std::vector<api::GetRunResponse::Step> steps;
};

// Fails only if the actor is no run, which shows that its type is no workflow.
absl::Status AddListedRun(const api::ListRunsRequest& request, const PageEntry& row, RunListing& listing) {
  const std::string name = ActorOfKey(row.key).value_or("");
  pb::ActorHead head;
  if (!head.ParseFromString(row.record.value)) {
    listing.response.add_unreadable(std::string(UnparsableRow(row.key).message()));
    return absl::OkStatus();
  }
  const absl::StatusOr<ConvertedRun> run = RunOfHead(name, head, RunDetail::kSummary);
  if (absl::IsFailedPrecondition(run.status())) {
    return absl::FailedPreconditionError(absl::StrCat(run.status().message(), "; use troupe actor list for this type"));
  }
  if (absl::IsDataLoss(run.status())) listing.response.add_unreadable(std::string(run.status().message()));
  // The run has been deleted, or its first message is still queued.
  if (!run.ok() || (!head.has_run() && !head.has_state())) return absl::OkStatus();
  if (!request.statuses().empty() && std::ranges::count(request.statuses(), run->stored.status()) == 0) {
    return absl::OkStatus();
  }
  api::Run& listed = *listing.response.add_runs() = SummarizeRun(name, run->stored);
  if (listed.status() != api::Run::RUNNING) return absl::OkStatus();
  listed.set_stuck_error(head.has_suspension() ? head.suspension().error() : head.inbox().error());
  if (listed.stuck_error().empty() && !run->stored.oldest_step().empty()) {
    api::GetRunResponse::Step& step = listing.steps.emplace_back();
    step.set_entry(static_cast<uint32_t>(listing.response.runs_size() - 1));
    step.set_actor(run->stored.oldest_step());
  }
  return absl::OkStatus();
}

}  // namespace

Task<api::GetRunResponse> Inspect(Inspection inspection, api::GetRunRequest request) {
  for (int reads = 1;; ++reads) {
    absl::StatusOr<api::GetRunResponse> response = co_await ReadRun(inspection, request);
    if (!absl::IsAborted(response.status()) || reads == kMaxRunReads) co_return std::move(response);
    request.clear_wait_ms();
  }
}

Task<api::ListRunsResponse> Inspect(Inspection inspection, api::ListRunsRequest request) {
  if (absl::Status valid = inspection.CheckType(request.type()); !valid.ok()) co_return valid;
  std::string last_tag;
  if (!absl::WebSafeBase64Unescape(request.page_token(), &last_tag) || !IsSortedToken(last_tag, request.type())) {
    co_return InvalidPageTokenError();
  }
  for (const int status : request.statuses()) {
    if (status != api::Run::STATUS_UNSPECIFIED && api::Run::Status_IsValid(status)) continue;
    co_return absl::InvalidArgumentError(absl::StrCat("statuses has ", status, ", which is not the status of a run"));
  }
  const size_t limit = std::min(EntriesOf(request.page_size()), kMaxListedRuns);
  const Instant halfway = inspection.Now() + inspection.TimeLeft() / 2;
  RunListing listing;
  const auto is_full = [&] {
    return std::cmp_greater_equal(listing.response.runs_size() + listing.response.unreadable_size(), limit);
  };
  for (int pages = 0; pages < (request.statuses().empty() ? 1 : kMaxPagesOfListing); ++pages) {
    PageRequest rows = SortedRows(request.type() + ":", HeadPrefix(""), last_tag,
                                  request.statuses().empty() ? limit : kMaxPageEntries);
    Future<Page> pending = inspection.router.List(std::move(rows), inspection.TimeLeft());
    const absl::StatusOr<Page> heads = co_await std::move(pending);
    if (!heads.ok()) co_return heads.status();
    last_tag = heads->next_after.has_value() ? TagOfActorRow(*heads->next_after) : "";
    for (const PageEntry& row : heads->entries) {
      if (absl::Status added = AddListedRun(request, row, listing); !added.ok()) co_return added;
      if (!is_full() || &row == &heads->entries.back()) continue;
      last_tag = TagOfActorRow(row.key);
      break;
    }
    if (last_tag.empty() || is_full() || inspection.Now() >= halfway) break;
  }
  // The list is useful even if some steps cannot be read.
  (co_await AddAttempts(inspection, listing.steps)).IgnoreError();
  api::ListRunsResponse& response = listing.response;
  for (const api::GetRunResponse::Step& step : listing.steps) {
    const std::string error =
        step.no_worker() ? absl::StrCat("no worker hosts ", Absl(TypeOfActor(step.actor()))) : step.error();
    response.mutable_runs(static_cast<int>(step.entry()))->set_stuck_error(error);
  }
  response.set_next_page_token(absl::WebSafeBase64Escape(last_tag));
  std::sort(response.mutable_runs()->pointer_begin(), response.mutable_runs()->pointer_end(),
            [](const api::Run* first, const api::Run* second) { return first->actor() < second->actor(); });
  co_return std::move(response);
}

}  // namespace troupe::durable
