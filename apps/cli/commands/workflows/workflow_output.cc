#include "apps/cli/commands/workflows/workflow_output.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "apps/cli/commands/actors/actor_output.h"
#include "apps/cli/commands/actors/actor_types.h"
#include "apps/cli/commands/placement_output.h"

namespace troupe {
namespace {

using actor::v1::GetRunResponse;
using WorkflowRun = actor::v1::Run;

// One of the things that an unfinished run waits for.
struct RunWait {
  enum class Kind {
    // The run has only early signals.
    kStart,
    // No worker hosts the workflow.
    kWorker,
    // The workflow's function has failed, or cannot run.
    kTurn,
    kStep,
    kSignal,
    kSleep,
    kChild,
  };
  Kind kind;
  // The entry's number, unless the run waits for its start, a worker or a turn.
  std::optional<uint32_t> index = {};
  // That of the step, the signal or the child's workflow, or the type that has no worker.
  std::string name = {};
  int64_t until_ms = 0;
  // The child's run, or the step's actor if the node has reported the step's attempts.
  std::string actor = {};
  bool no_worker = false;
  // The present attempt of a step or turn that has failed before, and otherwise 0.
  uint32_t attempt = 0;
  // Why the last attempt has failed, or why the next cannot run.
  std::string error = {};
};

// The run's own problems come first, and then the open entries in the order of the log.
std::vector<RunWait> WaitsOfRun(const GetRunResponse& found) {
  const WorkflowRun& run = found.run();
  std::vector<RunWait> waits;
  if (RunHasFinished(run)) return waits;
  if (run.status() == WorkflowRun::PENDING) waits.push_back({.kind = RunWait::Kind::kStart});
  if (found.no_worker()) waits.push_back({.kind = RunWait::Kind::kWorker, .name = TypePartOf(run.actor())});
  if (!found.function_error().empty()) {
    waits.push_back(
        {.kind = RunWait::Kind::kTurn, .attempt = found.function_attempt(), .error = found.function_error()});
  }
  for (int index = 0; index < run.entries_size(); ++index) {
    const WorkflowRun::Entry& entry = run.entries(index);
    if (entry.done_ms() != 0) continue;
    RunWait wait{.kind = RunWait::Kind::kStep,
                 .index = static_cast<uint32_t>(index),
                 .name = entry.name(),
                 .until_ms = entry.until_ms()};
    if (entry.kind() == WorkflowRun::Entry::SIGNAL) {
      wait.kind = RunWait::Kind::kSignal;
    } else if (entry.kind() == WorkflowRun::Entry::SLEEP) {
      wait.kind = RunWait::Kind::kSleep;
    } else if (entry.kind() == WorkflowRun::Entry::CHILD) {
      wait.kind = RunWait::Kind::kChild;
      wait.actor = entry.child();
    } else if (entry.kind() != WorkflowRun::Entry::CALL) {
      continue;
    }
    const auto step = std::ranges::find(found.steps(), *wait.index, &GetRunResponse::Step::entry);
    if (step != found.steps().end()) {
      wait.actor = step->actor();
      wait.no_worker = step->no_worker();
      wait.attempt = step->attempt();
      wait.error = step->error();
    }
    waits.push_back(std::move(wait));
  }
  return waits;
}

std::string OrJsonNull(const std::string& json) { return json.empty() ? "null" : json; }

std::string RunValueText(const std::string& json, Format format) {
  return ShortenedJson(HarmlessJson(OrJsonNull(json)), format);
}

std::string RunTimeText(int64_t unix_ms) { return unix_ms != 0 ? ActorTimeText(unix_ms) : ""; }

std::string RunErrorCodeName(const WorkflowRun::Error& error) {
  return absl::StatusCodeToString(static_cast<absl::StatusCode>(error.code()));
}

std::string RunEntryKindName(const WorkflowRun::Entry& entry) {
  const bool known =
      entry.kind() != WorkflowRun::Entry::KIND_UNSPECIFIED && WorkflowRun::Entry::Kind_IsValid(entry.kind());
  return known ? absl::AsciiStrToLower(WorkflowRun::Entry::Kind_Name(entry.kind())) : "unknown";
}

bool RunEntryIsCancelled(const WorkflowRun::Entry& entry) {
  return entry.error().code() == static_cast<int>(absl::StatusCode::kCancelled);
}

std::string RunEntryState(const WorkflowRun& run, const WorkflowRun::Entry& entry) {
  if (entry.replaced()) return "replaced";
  if (entry.has_error()) return RunEntryIsCancelled(entry) ? "cancelled" : "failed";
  if (entry.timed_out()) return "timed out";
  if (entry.done_ms() != 0 || entry.kind() == WorkflowRun::Entry::CHANGED) return "done";
  return RunHasFinished(run) ? "abandoned" : "waiting";
}

// What follows an entry's state, as in "cancelled, withdrawn, may have run".
std::string RunEntryRemarks(const WorkflowRun::Entry& entry) {
  return absl::StrCat(entry.compensates() ? ", compensates" : "", entry.withdrawn() ? ", withdrawn" : "",
                      RunEntryIsCancelled(entry) && entry.error().may_have_run() ? ", may have run" : "");
}

// A function that tolerates an error has its next steps count as compensating, so a cancellation may seem ignored.
std::string RunCancellationText(const WorkflowRun& run) {
  const auto compensating = static_cast<uint64_t>(std::ranges::count_if(
      run.entries(), [](const WorkflowRun::Entry& entry) { return entry.compensates() && entry.done_ms() == 0; }));
  if (compensating == 0 || RunHasFinished(run)) return "requested";
  return absl::StrCat("requested, but ", Counted(compensating, "open step compensates", "open steps compensate"),
                      " for an error, which only troupe actor delete ", AsWord(run.actor()), " stops");
}

void PrintRunLog(Printer& print, const WorkflowRun& run) {
  Table table({{"ENTRY", true}, {"KIND"}, {"NAME"}, {"STATE"}, {"FINISHED"}, {"RESULT"}});
  for (int index = 0; index < run.entries_size(); ++index) {
    const WorkflowRun::Entry& entry = run.entries(index);
    std::string outcome = entry.result_json().empty() ? "" : RunValueText(entry.result_json(), print.format());
    if (entry.has_error()) outcome = RunErrorText(entry.error());
    AddLabeledRow(
        print, table, "Entry",
        {absl::StrCat(index), RunEntryKindName(entry), entry.child().empty() ? entry.name() : entry.child(),
         RunEntryState(run, entry) + RunEntryRemarks(entry), RunTimeText(entry.done_ms()), std::move(outcome)},
        entry.has_error() ? Table::Tone::kWarning : Table::Tone::kPlain);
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
      return absl::StrCat("for the signal ", wait.name,
                          wait.until_ms != 0 ? " until " + RunDeadlineText(wait.until_ms, now) : ", without a timeout");
    case RunWait::Kind::kSleep:
      return "for a sleep to end" + (wait.until_ms != 0 ? " at " + RunDeadlineText(wait.until_ms, now) : "");
    case RunWait::Kind::kChild:
      return "for the child run " + wait.actor;
  }
  return "";
}

// Steps that were not inspected are only counted, since the log has shown all that is known about them.
void PrintRunWaits(Printer& print, const std::vector<RunWait>& waits, absl::Time now) {
  uint64_t other_steps = 0;
  for (const RunWait& wait : waits) {
    if (wait.kind == RunWait::Kind::kStep && wait.actor.empty()) {
      ++other_steps;
    } else {
      PrintLabeled(print, "Waiting", Harmless(RunWaitText(wait, now)));
    }
  }
  if (other_steps == 0) return;
  PrintLabeled(print, "Waiting", absl::StrCat("for ", Counted(other_steps, "step", "steps"), ", not inspected"));
}

std::string RunWaitJson(const RunWait& wait) {
  constexpr const char* kKindNames[] = {"start", "worker", "turn", "step", "signal", "sleep", "child"};
  JsonObject json;
  json.Text("for", kKindNames[static_cast<size_t>(wait.kind)]);
  if (wait.index.has_value()) json.Number("entry", *wait.index);
  if (!wait.name.empty()) json.Text("name", wait.name);
  if (wait.until_ms != 0) json.Number("until_ms", static_cast<uint64_t>(wait.until_ms));
  if (!wait.actor.empty()) json.Text("actor", wait.actor);
  if (!wait.actor.empty() && wait.kind == RunWait::Kind::kStep) json.Bool("no_worker", wait.no_worker);
  if (wait.attempt != 0) json.Number("attempt", wait.attempt);
  if (!wait.error.empty()) json.Text("error", wait.error);
  return json.ToString();
}

std::string RunErrorJson(const WorkflowRun::Error& error) {
  JsonObject json = JsonObject().Text("code", RunErrorCodeName(error)).Text("message", error.message());
  if (!error.type().empty()) json.Text("type", error.type());
  if (error.may_have_run()) json.Bool("may_have_run", true);
  return json.ToString();
}

std::string RunEntryJson(const WorkflowRun::Entry& entry) {
  JsonObject json;
  json.Text("kind", RunEntryKindName(entry));
  if (!entry.name().empty()) json.Text("name", entry.name());
  if (entry.until_ms() != 0) json.Number("until_ms", static_cast<uint64_t>(entry.until_ms()));
  if (!entry.child().empty()) json.Text("child", entry.child());
  if (entry.unsent()) json.Bool("unsent", true);
  if (entry.compensates()) json.Bool("compensates", true);
  if (entry.withdrawn()) json.Bool("withdrawn", true);
  if (entry.replaced()) json.Bool("replaced", true);
  if (entry.done_ms() != 0) json.Number("done_ms", static_cast<uint64_t>(entry.done_ms()));
  if (entry.timed_out()) json.Bool("timed_out", true);
  if (!entry.result_json().empty()) json.Raw("result", entry.result_json());
  if (entry.has_error()) json.Raw("error", RunErrorJson(entry.error()));
  return json.ToString();
}

JsonObject RunSummaryJson(const WorkflowRun& run) {
  JsonObject json = RunJson(run.actor());
  json.Text("status", RunStatusName(run.status()));
  if (run.started_ms() != 0) json.Number("started_ms", static_cast<uint64_t>(run.started_ms()));
  if (run.ended_ms() != 0) json.Number("ended_ms", static_cast<uint64_t>(run.ended_ms()));
  if (run.has_error()) json.Raw("error", RunErrorJson(run.error()));
  if (!run.stuck_error().empty()) json.Text("stuck_error", run.stuck_error());
  if (!run.parent().empty()) json.Text("parent", run.parent());
  if (!run.progress_json().empty()) json.Raw("progress", run.progress_json());
  return json;
}

// A value that is withheld is left out, since null would pass for the value.
std::string RunDescriptionJson(const GetRunResponse& found) {
  const WorkflowRun& run = found.run();
  std::vector<std::string> log, signals, waiting;
  for (const WorkflowRun::Entry& entry : run.entries()) log.push_back(RunEntryJson(entry));
  for (const WorkflowRun::Signal& signal : run.unread_signals()) {
    JsonObject item;
    item.Text("name", signal.name());
    if (!found.values_withheld()) item.Raw("value", OrJsonNull(signal.value_json()));
    signals.push_back(item.ToString());
  }
  for (const RunWait& wait : WaitsOfRun(found)) waiting.push_back(RunWaitJson(wait));
  JsonObject json = RunSummaryJson(run);
  if (found.values_withheld()) {
    json.Bool("values_withheld", true);
  } else {
    json.Raw("input", OrJsonNull(run.input_json()));
  }
  json.Number("epoch", run.epoch());
  json.Raw("log", JsonArray(log)).Raw("signals", JsonArray(signals)).Raw("waiting", JsonArray(waiting));
  json.Bool("cancel_requested", run.cancel_requested()).Number("dead_letters", found.dead_letters());
  if (run.status() == WorkflowRun::COMPLETED) json.Raw("result", OrJsonNull(run.result_json()));
  return HarmlessJson(json.ToString());
}

}  // namespace

JsonObject RunJson(const std::string& actor) {
  return JsonObject().Text("type", TypePartOf(actor)).Text("id", IdPartOf(actor));
}

std::string RunErrorText(const WorkflowRun::Error& error) {
  return absl::StrCat(RunErrorCodeName(error), error.message().empty() ? "" : ": ", error.message(),
                      error.type().empty() ? "" : " (" + error.type() + ")");
}

std::string RunStatusName(WorkflowRun::Status status) {
  return absl::AsciiStrToLower(WorkflowRun::Status_Name(status));
}

std::optional<WorkflowRun::Status> RunStatusNamed(const std::string& name) {
  for (const WorkflowRun::Status status : {WorkflowRun::PENDING, WorkflowRun::RUNNING, WorkflowRun::COMPLETED,
                                           WorkflowRun::FAILED, WorkflowRun::CANCELLED}) {
    if (RunStatusName(status) == name) return status;
  }
  return std::nullopt;
}

bool RunHasFinished(const WorkflowRun& run) {
  return run.status() == WorkflowRun::COMPLETED || run.status() == WorkflowRun::FAILED ||
         run.status() == WorkflowRun::CANCELLED;
}

void PrintRunDescription(Printer& print, const GetRunResponse& found, absl::Time now) {
  if (print.format() == Format::kJson) return print.Line(RunDescriptionJson(found));
  const WorkflowRun& run = found.run();
  const auto line = [&](const char* label, const std::string& text) { PrintLabeled(print, label, Harmless(text)); };
  const auto value = [&](const std::string& json) {
    return found.values_withheld() ? "(needs the permission --inspect)" : RunValueText(json, print.format());
  };
  line("Run", run.actor());
  line("Status", RunStatusName(run.status()));
  if (run.cancel_requested() && run.status() != WorkflowRun::CANCELLED) line("Cancel", RunCancellationText(run));
  if (!run.progress_json().empty()) line("Progress", RunValueText(run.progress_json(), print.format()));
  if (!run.parent().empty()) line("Parent", run.parent());
  if (run.status() != WorkflowRun::PENDING) {
    line("Input", value(run.input_json()));
    if (run.started_ms() != 0) line("Started", ActorTimeText(run.started_ms()));
  }
  if (run.ended_ms() != 0) line("Ended", ActorTimeText(run.ended_ms()));
  if (run.epoch() > 0) line("Restarts", absl::StrCat(run.epoch()));
  PrintRunLog(print, run);
  for (const WorkflowRun::Signal& signal : run.unread_signals()) {
    line("Unread", absl::StrCat("signal ", signal.name(), ": ", value(signal.value_json())));
  }
  if (found.dead_letters() > 0) {
    line("Dead", absl::StrCat(Counted(found.dead_letters(), "dead letter", "dead letters"),
                              "; see troupe actor dead-letters ", AsWord(run.actor())));
  }
  PrintRunWaits(print, WaitsOfRun(found), now);
  if (run.status() == WorkflowRun::COMPLETED) line("Result", RunValueText(run.result_json(), print.format()));
  if (run.has_error()) line("Error", RunErrorText(run.error()));
}

Table RunTable() { return Table({{"ID"}, {"STATUS"}, {"STARTED"}, {"ENDED"}, {"ERROR"}}); }

void PrintRunItem(Printer& print, Table& table, const WorkflowRun& run) {
  if (print.format() == Format::kJson) return print.Line(HarmlessJson(RunSummaryJson(run).ToString()));
  std::vector<std::string> row = {Escaped(IdPartOf(run.actor())), RunStatusName(run.status()),
                                  RunTimeText(run.started_ms()), RunTimeText(run.ended_ms()),
                                  run.has_error() ? RunErrorText(run.error()) : run.stuck_error()};
  for (std::string& cell : row) cell = cell.empty() ? "-" : Harmless(cell);
  if (print.format() == Format::kTable) return table.Add(std::move(row));
  print.Line(absl::StrJoin(row, "\t"));
}

}  // namespace troupe
