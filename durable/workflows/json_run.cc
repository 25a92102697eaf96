#include "durable/workflows/json_run.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "durable/workflows/json_fields.h"
#include "durable/workflows/json_hash.h"
#include "support/text.h"

namespace troupe::durable {
namespace {

using actor::v1::Run;

constexpr int64_t kRunFormatVersion = 1;

// The three SDKs wrote `cancel` in three ways. Each added `index`, `replaced` or `raised` once the function had got the
// cancellation, or a step's error in its place.
struct OldCancellation {
  bool raised = false;
  std::optional<int64_t> entry;  // at which it was raised, if that was in this epoch
  bool at_call = false;          // of a wait or a sleep: when the function made that entry
};

OldCancellation ReadCancellation(JsonFields& state, std::string& malformed) {
  if (!state.Has("cancel")) return {};
  JsonFields fields("cancel", state.Json("cancel"), malformed);
  OldCancellation cancellation;
  cancellation.raised = fields.Has("index") || fields.Flag("replaced") || fields.Has("raised");
  if (fields.Has("index") && fields.Count("epoch") == state.Count("epoch")) cancellation.entry = fields.Count("index");
  cancellation.at_call = fields.Flag("at_start") || fields.Text("raised") == "call";
  return cancellation;
}

pb::StoredRun ReadRunSummary(JsonFields& state, std::string& malformed) {
  pb::StoredRun run;
  Run::Status status = Run::STATUS_UNSPECIFIED;
  if (Run::Status_Parse(absl::AsciiStrToUpper(state.RequiredText("status")), &status)) run.set_status(status);
  if (run.status() == Run::STATUS_UNSPECIFIED) malformed = "status";
  run.set_started_ms(state.Count("started_ms"));
  run.set_ended_ms(state.Count("ended_ms"));
  run.set_epoch(static_cast<uint64_t>(state.Count("epoch")));
  run.set_cancels(state.Has("cancel") ? 1 : 0);
  if (run.status() == Run::FAILED || run.status() == Run::CANCELLED) *run.mutable_error() = state.Error("error");
  if (run.status() == Run::CANCELLED) run.mutable_error()->set_code(static_cast<int>(absl::StatusCode::kCancelled));
  return run;
}

pb::RunRecord::Made ReadMade(JsonFields& entry, uint32_t position, const OldCancellation& cancellation) {
  pb::RunRecord::Made made;
  made.set_entry(position);
  Run::Entry::Kind kind = Run::Entry::KIND_UNSPECIFIED;
  if (Run::Entry::Kind_Parse(absl::AsciiStrToUpper(entry.RequiredText("kind")), &kind)) made.set_kind(kind);
  made.set_name(entry.Text("name"));
  made.set_until_ms(entry.Count("until_ms"));
  made.set_unsent(entry.Flag("unsent"));
  made.set_converted(true);
  // Release 0.7 has promised that every call runs its step, so no cancellation may withdraw one.
  made.set_compensates(kind == Run::Entry::CALL);
  made.set_raised_at_call(cancellation.entry == position && (kind == Run::Entry::CALL || cancellation.at_call));
  if (kind == Run::Entry::CHANGED) made.set_time_ms(entry.Count("done_ms"));
  return made;
}

// A wait's outcome has its signal's value as its JSON.
RunOutcome ReadOutcome(JsonFields& entry, const pb::RunRecord::Made& made) {
  RunOutcome outcome;
  outcome.set_entry(made.entry());
  outcome.set_time_ms(entry.Count("done_ms"));
  outcome.set_converted(true);
  outcome.set_timed_out(entry.Flag("timed_out"));
  if (entry.Has("error")) {
    // Only a cancellation gave an error to a wait or a sleep.
    const bool cancelled = made.raised_at_call() || made.kind() != Run::Entry::CALL;
    *outcome.mutable_error() = entry.Error("error");
    outcome.mutable_error()->set_may_have_run(!cancelled);
    outcome.set_cancellation(cancelled ? 1 : 0);
  } else if (made.kind() != Run::Entry::SLEEP && !outcome.timed_out()) {
    outcome.set_json(entry.JsonOrNull("result"));
  }
  return outcome;
}

// Builds the history of a converted run.
class OldHistory {
 public:
  explicit OldHistory(RunLog& log) : log_(log) {}

  void Begin(int64_t time_ms, std::string input_json) {
    pb::RunRecord record;
    record.mutable_begun()->set_time_ms(time_ms);
    record.mutable_begun()->set_input_json(std::move(input_json));
    log_.Append(std::move(record));
  }
  void AddEntry(JsonFields& entry, const OldCancellation& cancellation) {
    const auto position = static_cast<uint32_t>(log_.entries().size());
    pb::RunRecord record;
    *record.mutable_made() = ReadMade(entry, position, cancellation);
    log_.Append(std::move(record));
    const bool has_outcome = log_.open_calls().contains(position) || log_.open_waits().contains(position);
    if (has_outcome && entry.Has("done_ms")) outcomes_.push_back(ReadOutcome(entry, *log_.entries().back().made));
  }
  void FinishEntries() {
    std::ranges::stable_sort(outcomes_, {}, &RunOutcome::time_ms);
    for (RunOutcome& outcome : outcomes_) {
      const pb::RunRecord::Made& made = *log_.entries()[outcome.entry()].made;
      pb::RunRecord record;
      if (made.kind() == Run::Entry::SIGNAL && !outcome.json().empty()) {
        record.set_signal(signals_);
        AddSignal(made.name(), std::exchange(*outcome.mutable_json(), {}));
      }
      *record.mutable_finished() = std::move(outcome);
      log_.Append(std::move(record));
    }
  }
  // The time at which a signal was accepted is not known. The beginning makes it count as in time for any wait.
  void AddSignal(const std::string& name, std::string json) {
    pb::RunRecord record;
    record.mutable_signalled()->set_name(name);
    record.mutable_signalled()->set_json(std::move(json));
    record.mutable_signalled()->set_accepted_ms(std::max<int64_t>(log_.beginning().time_ms(), 1));
    log_.Append(std::move(record));
    ++signals_;
  }

 private:
  RunLog& log_;
  std::vector<RunOutcome> outcomes_;
  uint32_t signals_ = 0;
};

void AddRunDetails(JsonFields& state, std::string& malformed, ConvertedRun& converted) {
  pb::StoredRun& run = converted.stored;
  const OldCancellation cancellation = ReadCancellation(state, malformed);
  OldHistory history(converted.log);
  if (run.status() != Run::PENDING) {
    history.Begin(state.Has("epoch_ms") ? state.Count("epoch_ms") : run.started_ms(), state.JsonOrNull("input"));
  }
  for (const std::string_view json : state.Items("log")) {
    JsonFields entry("log", json, malformed);
    history.AddEntry(entry, cancellation);
  }
  history.FinishEntries();
  for (const std::string_view json : state.Items("signals")) {
    JsonFields signal("signals", json, malformed);
    history.AddSignal(signal.RequiredText("name"), signal.JsonOrNull("value"));
  }

  if (run.status() == Run::COMPLETED) run.set_result_json(state.JsonOrNull("result"));
  // Two restores of one backup must give their steps the same IDs.
  run.set_origin(std::to_string(run.started_ms()));
  run.set_input_hash(HashOfJsonValue(state.JsonOrNull(run.epoch() == 0 ? "input" : "first_input")));
  run.set_cancels_raised(cancellation.raised ? 1 : 0);
  run.set_seen(static_cast<uint32_t>(converted.log.finished().size()));
  // It may have unsent calls, or have just restarted.
  run.set_needs_replay(true);
  converted.turn_error = state.Error("turn_error").message();
}

}  // namespace

absl::StatusOr<ConvertedRun> RunFromJson(const std::string& actor, std::string_view state_json, RunDetail detail) {
  std::string malformed;
  JsonFields state("state", state_json, malformed);
  // An ordinary actor's state may happen to have a member of this name, too.
  const int64_t version = state.Count("workflow");
  if (version == 0) {
    return absl::FailedPreconditionError(absl::StrCat(Escaped(actor), " is an actor, but not the run of a workflow"));
  }
  // The version is not shown, since it may be an ordinary actor's data, which the caller may not be allowed to see.
  if (version != kRunFormatVersion) {
    return absl::FailedPreconditionError(
        absl::StrCat(Escaped(actor), " is not the run of a workflow in a format that this node reads"));
  }
  ConvertedRun converted;
  converted.stored = ReadRunSummary(state, malformed);
  if (detail == RunDetail::kWhole) AddRunDetails(state, malformed, converted);
  if (malformed.empty()) return converted;
  return absl::DataLossError(
      absl::StrCat("the state of ", Escaped(actor), " has a malformed field ", Quoted(malformed)));
}

}  // namespace troupe::durable
