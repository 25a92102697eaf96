#include "apps/cli/commands/workflows/workflow_output.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "apps/cli/commands/actors/actor_output.h"
#include "apps/cli/commands/actors/actor_types.h"
#include "apps/cli/commands/placement_output.h"

namespace troupe {
namespace {

std::string OrJsonNull(const std::string& json) { return json.empty() ? "null" : json; }

std::string RunValueText(const std::string& json, Format format) {
  return ShortenedJson(HarmlessJson(OrJsonNull(json)), format);
}

std::string RunTimeText(std::optional<int64_t> unix_ms) { return unix_ms.has_value() ? ActorTimeText(*unix_ms) : ""; }

std::string RunEntryState(const WorkflowRun& run, const WorkflowRun::Entry& entry) {
  if (entry.error.has_value()) return entry.error->code == "CANCELLED" ? "cancelled" : "failed";
  if (entry.timed_out) return "timed out";
  if (entry.done_ms.has_value() || entry.kind == "changed") return "done";
  return run.finished() ? "abandoned" : "waiting";
}

void PrintRunLog(Printer& print, const WorkflowRun& run) {
  Table table({{"ENTRY", true}, {"KIND"}, {"NAME"}, {"STATE"}, {"FINISHED"}, {"RESULT"}});
  for (size_t index = 0; index < run.log.size(); ++index) {
    const WorkflowRun::Entry& entry = run.log[index];
    std::string outcome = entry.result_json.empty() ? "" : RunValueText(entry.result_json, print.format());
    if (entry.error.has_value()) outcome = RunErrorText(*entry.error);
    AddLabeledRow(print, table, "Entry",
                  {absl::StrCat(index), entry.kind, entry.name, RunEntryState(run, entry), RunTimeText(entry.done_ms),
                   std::move(outcome)},
                  entry.error.has_value() ? Table::Tone::kWarning : Table::Tone::kPlain);
  }
  table.Print(print);
}

// As in "2027-01-15T08:00:00.000Z (in 2 h 14 min)".
std::string RunDeadlineText(int64_t unix_ms, absl::Time now) {
  const absl::Duration left = absl::FromUnixMillis(unix_ms) - now;
  return absl::StrCat(ActorTimeText(unix_ms), " (",
                      left < absl::ZeroDuration() ? "overdue" : "in " + DurationText(left), ")");
}

std::string RunRetryText(const RunWait& wait) {
  if (wait.attempt != 0) return absl::StrCat("; attempt ", wait.attempt, ", last error: ", wait.error);
  return wait.error.empty() ? "" : "; " + wait.error;
}

std::string RunWaitText(const RunWait& wait, absl::Time now) {
  switch (wait.kind) {
    case RunWait::Kind::kStart:
      return "for its start; only signals have arrived";
    case RunWait::Kind::kWorker:
      return absl::StrCat("for a worker; none hosts the workflow ", wait.name);
    case RunWait::Kind::kTurn:
      return "for a failing turn of the workflow's function" + RunRetryText(wait);
    case RunWait::Kind::kStep:
      return absl::StrCat("for the step ", wait.name, " (actor ", wait.actor, ")",
                          wait.no_worker ? "; no worker hosts " + TypePartOf(wait.actor) : "", RunRetryText(wait));
    case RunWait::Kind::kSignal:
      return absl::StrCat(
          "for the signal ", wait.name,
          wait.until_ms.has_value() ? " until " + RunDeadlineText(*wait.until_ms, now) : ", without a timeout");
    case RunWait::Kind::kSleep:
      return "for a sleep to end" + (wait.until_ms.has_value() ? " at " + RunDeadlineText(*wait.until_ms, now) : "");
  }
  return "";
}

// Steps that were not inspected are only counted, since the log has shown all that is known about them.
void PrintRunWaits(Printer& print, const std::vector<RunWait>& waits, absl::Time now) {
  uint64_t other_steps = 0;
  for (const RunWait& wait : waits) {
    if (wait.kind == RunWait::Kind::kStep && !wait.inspected) {
      ++other_steps;
    } else {
      PrintLabeled(print, "Waiting", Harmless(RunWaitText(wait, now)));
    }
  }
  if (other_steps == 0) return;
  PrintLabeled(print, "Waiting", absl::StrCat("for ", Counted(other_steps, "step", "steps"), ", not inspected"));
}

std::string RunWaitJson(const RunWait& wait) {
  constexpr const char* kKindNames[] = {"start", "worker", "turn", "step", "signal", "sleep"};
  JsonObject json;
  json.Text("for", kKindNames[static_cast<size_t>(wait.kind)]);
  if (wait.index.has_value()) json.Number("entry", *wait.index);
  if (!wait.name.empty()) json.Text("name", wait.name);
  if (wait.until_ms.has_value()) json.Number("until_ms", static_cast<uint64_t>(*wait.until_ms));
  if (!wait.actor.empty()) json.Text("actor", wait.actor);
  if (wait.inspected) json.Bool("no_worker", wait.no_worker);
  if (wait.attempt != 0) json.Number("attempt", wait.attempt);
  if (!wait.error.empty()) json.Text("error", wait.error);
  return json.ToString();
}

JsonObject RunSummaryJson(const WorkflowRun& run) {
  JsonObject json = RunJson(run.actor);
  json.Text("status", run.status);
  if (run.started_ms.has_value()) json.Number("started_ms", static_cast<uint64_t>(*run.started_ms));
  if (run.ended_ms.has_value()) json.Number("ended_ms", static_cast<uint64_t>(*run.ended_ms));
  if (run.error.has_value()) {
    json.Raw("error", JsonObject().Text("code", run.error->code).Text("message", run.error->message).ToString());
  }
  return json;
}

std::string RunDescriptionJson(const WorkflowRun& run, const std::vector<RunWait>& waits, uint32_t dead_letters) {
  std::vector<std::string> log, signals, waiting;
  for (const WorkflowRun::Entry& entry : run.log) log.push_back(entry.entry_json);
  for (const WorkflowRun::Signal& signal : run.unread_signals) {
    signals.push_back(JsonObject().Text("name", signal.name).Raw("value", OrJsonNull(signal.value_json)).ToString());
  }
  for (const RunWait& wait : waits) waiting.push_back(RunWaitJson(wait));
  JsonObject json = RunSummaryJson(run);
  json.Raw("input", OrJsonNull(run.input_json)).Number("epoch", static_cast<uint64_t>(run.epoch));
  json.Raw("log", JsonArray(log)).Raw("signals", JsonArray(signals)).Raw("waiting", JsonArray(waiting));
  json.Bool("cancel_requested", run.cancel_requested).Number("dead_letters", dead_letters);
  if (run.status == "completed") json.Raw("result", OrJsonNull(run.result_json));
  return HarmlessJson(json.ToString());
}

}  // namespace

JsonObject RunJson(const std::string& actor) {
  return JsonObject().Text("type", TypePartOf(actor)).Text("id", IdPartOf(actor));
}

std::string RunErrorText(const WorkflowRun::Error& error) {
  return error.code.empty() ? error.message : absl::StrCat(error.code, ": ", error.message);
}

void PrintRunDescription(Printer& print, const WorkflowRun& run, const std::vector<RunWait>& waits,
                         uint32_t dead_letters, absl::Time now) {
  if (print.format() == Format::kJson) return print.Line(RunDescriptionJson(run, waits, dead_letters));
  const auto line = [&](const char* label, const std::string& text) { PrintLabeled(print, label, Harmless(text)); };
  line("Run", run.actor);
  line("Status", run.status);
  if (run.cancel_requested && run.status != "cancelled") line("Cancel", "requested");
  if (run.status != "pending") {
    line("Input", RunValueText(run.input_json, print.format()));
    if (run.started_ms.has_value()) line("Started", ActorTimeText(*run.started_ms));
  }
  if (run.ended_ms.has_value()) line("Ended", ActorTimeText(*run.ended_ms));
  if (run.epoch > 0) line("Restarts", absl::StrCat(run.epoch));
  PrintRunLog(print, run);
  for (const WorkflowRun::Signal& signal : run.unread_signals) {
    line("Unread", absl::StrCat("signal ", signal.name, ": ", RunValueText(signal.value_json, print.format())));
  }
  if (dead_letters > 0) {
    line("Dead", absl::StrCat(Counted(dead_letters, "dead letter", "dead letters"), "; see troupe actor dead-letters ",
                              AsWord(run.actor)));
  }
  PrintRunWaits(print, waits, now);
  if (run.status == "completed") line("Result", RunValueText(run.result_json, print.format()));
  if (run.error.has_value()) line("Error", RunErrorText(*run.error));
}

Table RunTable() { return Table({{"ID"}, {"STATUS"}, {"STARTED"}, {"ENDED"}, {"ERROR"}}); }

void PrintRunItem(Printer& print, Table& table, const WorkflowRun& run) {
  if (print.format() == Format::kJson) return print.Line(RunSummaryJson(run).ToString());
  std::vector<std::string> row = {Escaped(IdPartOf(run.actor)), run.status, RunTimeText(run.started_ms),
                                  RunTimeText(run.ended_ms), run.error.has_value() ? RunErrorText(*run.error) : ""};
  for (std::string& cell : row) cell = cell.empty() ? "-" : Harmless(cell);
  if (print.format() == Format::kTable) return table.Add(std::move(row));
  print.Line(absl::StrJoin(row, "\t"));
}

}  // namespace troupe
