// workflow: starts, signals, cancels and retries runs. run_workflow_reads.cc lists and describes them.
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "apps/cli/commands/actors/actor_pages.h"
#include "apps/cli/commands/actors/actor_types.h"
#include "apps/cli/commands/actors/run_actor_calls.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/workflows/run_workflow_reads.h"
#include "apps/cli/commands/workflows/workflow_output.h"
#include "apps/cli/shell/json_fields.h"
#include "support/encoding.h"
#include "support/text.h"

namespace troupe {
namespace {

// The optional argument JSON at this position, or an empty text. If it is invalid, prints why and returns the exit
// code. It is checked here, since it becomes a part of a larger document.
std::pair<std::string, ExitCode> RunPayloadOf(CommandCall call, size_t position) {
  if (call.invocation.arguments.size() <= position) return {"", ExitCode::kDone};
  auto [bytes, code] = ValueOf(call, call.invocation.arguments[position]);
  if (code != ExitCode::kDone) return {"", code};
  absl::StatusOr<std::string> json = DecodeTextFile(std::move(bytes));
  if (!json.ok()) return {"", UsageError(call, json.status().message())};
  if (const absl::Status valid = CheckJson(*json); !valid.ok()) {
    return {"", UsageError(call, absl::StrCat(valid.message(), "\n  a string needs double quotes, as in '\"yes\"'"))};
  }
  return {*std::move(json), ExitCode::kDone};
}

ExitCode RunCallFailed(CommandCall call, const absl::Status& status, std::string_view on_retry) {
  const ExitCode code = PrintCallFailure(call, RunActorOf(call.invocation), status, on_retry);
  const actor::v1::CallError::Reason reason = ActorApi::CallErrorOf(status).reason();
  if (reason == actor::v1::CallError::UNKNOWN_MESSAGE) {
    call.print.Note(absl::StrCat("  ", Escaped(call.invocation.arguments[0].text), " is not a workflow"));
  } else if (reason == actor::v1::CallError::APPLICATION && absl::IsAlreadyExists(status)) {
    call.print.Note("  choose another ID; troupe workflow describe shows the run that has this one");
  }
  return code;
}

ExitCode PrintRunChange(CommandCall call, const std::string& actor, std::string_view text) {
  if (call.print.format() == Format::kJson) {
    call.print.Line(RunJson(actor).Bool("ok", true).ToString());
  } else {
    call.print.Ok(text);
  }
  return ExitCode::kDone;
}

ExitCode PrintRunDropped(CommandCall call, const char* why) {
  const std::string actor = RunActorOf(call.invocation);
  if (call.print.format() == Format::kJson) {
    call.print.Line(RunJson(actor).Bool("ok", false).Bool("dropped", true).ToString());
  }
  return call.print.Error(absl::StrCat("the run ", Escaped(actor), " ", why), ExitCode::kNo);
}

// For a note after a message has been accepted. The command has succeeded by then, so an error gives an empty run.
actor::v1::Run ReadRunForNote(CommandCall call) {
  actor::v1::GetRunRequest request;
  request.set_actor(RunActorOf(call.invocation));
  return call.virtual_actors->GetRun(request, call.invocation.settings.timeout)
      .value_or(actor::v1::GetRunResponse())
      .run();
}

ExitCode StartWorkflowRun(CommandCall call) {
  const auto [input, code] = RunPayloadOf(call, 2);
  if (code != ExitCode::kDone) return code;
  const std::string actor = RunActorOf(call.invocation);
  const std::string argument = JsonObject().Raw("input", input.empty() ? "null" : input).ToString();
  const auto reply =
      call.actors.AskJson(actor, "start", argument, {.timeout = call.invocation.settings.timeout}).Wait();
  if (!reply.ok()) return RunCallFailed(call, reply.status(), "it is safe to repeat the command with the same input");
  if (call.invocation.Has("--wait")) return RunWorkflowDescribe(call);
  return PrintRunChange(call, actor, absl::StrCat(Escaped(actor), " is started"));
}

ExitCode SignalWorkflowRun(CommandCall call) {
  const auto [value, code] = RunPayloadOf(call, 3);
  if (code != ExitCode::kDone) return code;
  const std::string actor = RunActorOf(call.invocation);
  const std::string& name = call.invocation.arguments[2].text;
  ActorCallOptions options{.timeout = call.invocation.settings.timeout};
  const bool has_key = call.invocation.Has("--idempotency-key");
  if (has_key) options.idempotency_key = call.invocation.ValuesOf("--idempotency-key").back();
  JsonObject argument = JsonObject().Text("name", name);
  if (!value.empty()) argument.Raw("value", value);
  const auto accepted = call.actors.TellJson(actor, "signal", argument.ToString(), options).Wait();
  if (!accepted.ok()) {
    return RunCallFailed(call, accepted.status(),
                         has_key ? "it is safe to repeat the command with the same --idempotency-key"
                                 : "if you retry, the run may get the signal twice, which --idempotency-key prevents");
  }
  if (accepted->dropped()) return PrintRunDropped(call, "has finished, so the signal was dropped");
  PrintRunChange(call, actor, absl::StrCat("sent the signal ", Escaped(name), " to ", Escaped(actor)));
  // A mistyped ID would go unnoticed otherwise.
  if (ReadRunForNote(call).status() == actor::v1::Run::PENDING) {
    call.print.Note("note: the run has not been started, and keeps the signal until then");
  }
  return ExitCode::kDone;
}

// Names the steps that a plain cancellation has left running, and that --withdraw would end.
void NoteOpenSteps(Printer& print, const actor::v1::Run& run) {
  uint64_t steps = 0, children = 0;
  for (const actor::v1::Run::Entry& entry : run.entries()) {
    if (entry.done_ms() != 0 || entry.compensates()) continue;
    if (entry.kind() == actor::v1::Run::Entry::CALL && !entry.withdrawn()) ++steps;
    if (entry.kind() == actor::v1::Run::Entry::CHILD) ++children;
  }
  if (steps > 0) {
    print.Note(absl::StrCat("note: ", Counted(steps, "step is", "steps are"),
                            " still open, and will run; with --withdraw, no further attempt begins"));
  }
  if (children > 0) {
    print.Note(absl::StrCat("note: the open steps of ", Counted(children, "child run", "child runs"),
                            " will run; with --withdraw, no further attempt begins"));
  }
}

ExitCode CancelWorkflowRun(CommandCall call) {
  const std::string actor = RunActorOf(call.invocation);
  const bool withdraws = call.invocation.Has("--withdraw");
  const std::string argument = withdraws ? JsonObject().Bool("withdraw", true).ToString() : "null";
  const auto accepted =
      call.actors.TellJson(actor, "cancel", argument, {.timeout = call.invocation.settings.timeout}).Wait();
  if (!accepted.ok()) return RunCallFailed(call, accepted.status(), "it is safe to repeat the command");
  if (accepted->dropped()) return PrintRunDropped(call, "has finished or has not been started; nothing was cancelled");
  PrintRunChange(call, actor, absl::StrCat("requested the cancellation of ", Escaped(actor)));
  if (!withdraws) NoteOpenSteps(call.print, ReadRunForNote(call));
  return ExitCode::kDone;
}

std::string WorkflowCancelConsequence(CommandCall call) {
  return absl::StrCat("This cancels the run ", Escaped(RunActorOf(call.invocation)), ", which cannot be resumed.");
}

absl::Status SendRunRetry(CommandCall call, const std::string& actor) {
  JsonObject argument;
  if (call.invocation.Has("--from-entry")) argument.Number("from_entry", call.invocation.NumberOf("--from-entry", 0));
  return call.actors.AskJson(actor, "retry", argument.ToString(), {.timeout = call.invocation.settings.timeout})
      .Wait()
      .status();
}

ExitCode RunRetryFailed(CommandCall call, const std::string& actor, const absl::Status& status) {
  const ExitCode code =
      PrintCallFailure(call, actor, status, "troupe workflow describe shows whether the run continues");
  if (absl::IsFailedPrecondition(status)) {
    call.print.Note("  troupe workflow describe shows the run's status, and the numbers that --from-entry takes");
  }
  return code;
}

ExitCode RetryWorkflowRun(CommandCall call) {
  const std::string actor = RunActorOf(call.invocation);
  if (const absl::Status sent = SendRunRetry(call, actor); !sent.ok()) return RunRetryFailed(call, actor, sent);
  if (call.invocation.Has("--wait")) return RunWorkflowDescribe(call);
  return PrintRunChange(call, actor, absl::StrCat(Escaped(actor), " continues"));
}

std::string WorkflowRewindConsequence(CommandCall call) {
  if (!call.invocation.Has("--from-entry")) return "";
  return absl::StrCat("This drops entry ", call.invocation.NumberOf("--from-entry", 0), " and all later ones of ",
                      Escaped(RunActorOf(call.invocation)), ", so their steps run again under new message IDs.");
}

// The parent has got the child's error, and may have compensated or started another child in its place.
std::string ChildRetryRefusal(const actor::v1::Run& child) {
  return absl::StrCat(Escaped(child.actor()), " is a child of ", Escaped(child.parent()),
                      "; retry that run, or give the child's ID to continue it alone");
}

// `why` names the run.
void PrintRetryRefusal(Printer& print, const std::string& actor, const std::string& why) {
  if (print.format() == Format::kJson) {
    return print.Line(RunJson(actor).Bool("ok", false).Text("error", why).ToString());
  }
  print.No(Harmless(why));
}

// A run that refuses does not keep the others from continuing. Any other error would only repeat itself.
ExitCode RetryFailedWorkflowRuns(CommandCall call) {
  actor::v1::ListRunsRequest request;
  request.set_type(call.invocation.arguments[0].text);
  request.add_statuses(actor::v1::Run::FAILED);
  uint64_t found = 0, refused = 0;
  do {
    const auto page = call.virtual_actors->ListRuns(request, call.invocation.settings.timeout);
    if (!page.ok()) return ListRunsFailed(call, page.status(), request.type());
    for (const actor::v1::Run& run : page->runs()) {
      if (call.print.interrupted()) return call.print.Interrupted();
      ++found;
      if (!run.parent().empty()) {
        ++refused;
        PrintRetryRefusal(call.print, run.actor(), ChildRetryRefusal(run));
        continue;
      }
      const absl::Status sent = SendRunRetry(call, run.actor());
      if (sent.ok()) {
        PrintRunChange(call, run.actor(), absl::StrCat(Escaped(run.actor()), " continues"));
      } else if (ActorApi::CallErrorOf(sent).reason() == actor::v1::CallError::APPLICATION) {
        ++refused;
        PrintRetryRefusal(call.print, run.actor(), std::string(sent.message()));
      } else {
        call.print.Note(absl::StrCat("stopped at ", Escaped(run.actor())));
        return RunRetryFailed(call, run.actor(), sent);
      }
    }
    request.set_page_token(page->next_page_token());
  } while (!request.page_token().empty());
  if (found == 0) return NothingStored(call, request.type(), "no run has failed");
  if (refused == 0) return ExitCode::kDone;
  return call.print.Error(
      absl::StrCat(Grouped(refused), " of ", Counted(found, "failed run", "failed runs"), " refused the retry"),
      ExitCode::kNo);
}

std::string WorkflowRetryAllConsequence(CommandCall call) {
  return absl::StrCat("This repeats the failed steps of each failed run of ",
                      Escaped(call.invocation.arguments[0].text), " that is not the child of another run.");
}

absl::Status CheckWorkflowWords(Invocation& invocation) {
  const auto wrong = [](const auto&... text) { return absl::InvalidArgumentError(absl::StrCat(text...)); };
  for (size_t i = 0; i < invocation.arguments.size(); ++i) {
    const std::string_view name = invocation.subcommand->arguments[i].name;
    if (name != "JSON" && invocation.arguments[i].text.empty()) return wrong(Absl(name), " is empty");
  }
  if (ActorApi::IsVirtual(invocation.arguments[0].text)) {
    return wrong("TYPE has no colon; a run's ID is a separate argument, as in: order 17");
  }
  if (!RunWaitTimeOf(invocation).has_value()) return wrong("--wait takes a time, such as 30s or 5m");
  // An unset shell variable must not turn the protection off.
  for (const std::string& key : invocation.ValuesOf("--idempotency-key")) {
    if (key.empty()) return wrong("--idempotency-key is empty");
  }
  for (const std::string& status : invocation.ValuesOf("--status")) {
    if (RunStatusNamed(status).has_value()) continue;
    return wrong("--status must be pending, running, completed, failed or cancelled, not ",
                 Quoted(status, kMaxShownValueBytes));
  }
  const bool retries_all = invocation.subcommand->run == RetryFailedWorkflowRuns;
  if (retries_all && invocation.ValuesOf("--status") != std::vector<std::string>{"failed"}) {
    return wrong("give a run's ID, or --status=failed for all failed runs but children");
  }
  // --watch would repeat the wait for ever.
  if (invocation.Has("--wait") && invocation.Has("--watch")) return wrong("--wait and --watch exclude each other");
  return absl::OkStatus();
}

}  // namespace

Command DefineWorkflow() {
  const Argument type = {"TYPE", Argument::Kind::kWorkflow};
  const Argument id = {"ID", Argument::Kind::kRunId};
  const Argument json = {.name = "JSON", .kind = Argument::Kind::kValue, .optional = true};
  const std::vector<Subcommand> subcommands = {
      {"start", StartWorkflowRun, "start a run with JSON as its input", {type, id, json}, {"--wait"}},
      {"signal",
       SignalWorkflowRun,
       "send a signal to a run, with JSON or true as its value",
       {type, id, {"NAME"}, json},
       {"--idempotency-key"}},
      {.name = "cancel",
       .run = CancelWorkflowRun,
       .summary = "raise the cancellation in a run's function",
       .arguments = {type, id},
       .flags = {"--withdraw"},
       .consequence = WorkflowCancelConsequence},
      {.name = "retry",
       .run = RetryFailedWorkflowRuns,
       .summary = "with --status=failed, continue all failed runs but children",
       .arguments = {type},
       .flags = {"--status"},
       .consequence = WorkflowRetryAllConsequence},
      {.name = "retry",
       .run = RetryWorkflowRun,
       .summary = "continue a failed run with the steps that have failed",
       .arguments = {type, id},
       .flags = {"--from-entry", "--wait"},
       .consequence = WorkflowRewindConsequence},
      {"list",
       RunWorkflowList,
       "print a workflow's runs with their status and error",
       {type},
       {"--status", "--limit", "--after", "--watch"}},
      {"describe",
       RunWorkflowDescribe,
       "print a run's steps, what it waits for, and its result",
       {type, id},
       {"--wait", "--watch"}},
  };
  return {.name = "workflow",
          .check = CheckWorkflowWords,
          .usage = "SUBCOMMAND [--FLAG...]",
          .flags = {{.name = "--wait",
                     .value = "TIME",
                     .summary = "start, retry, describe: wait for the run's end; TIME is optional",
                     .value_optional = true},
                    {"--idempotency-key", "KEY", "signal: for 24 hours, a repeat with this key has no effect"},
                    {"--withdraw", "", "cancel: also keep the open steps from beginning another attempt"},
                    {"--from-entry", "N", "retry: drop this entry and all later ones, and make them again",
                     Argument::Kind::kNumber},
                    {"--status", "STATUS", "list: only pending, running, completed, failed or cancelled runs"},
                    {"--limit", "N", "list: print at most N runs; 0 for all (default: 100 in a table, else all)",
                     Argument::Kind::kNumber},
                    {"--after", "TOKEN", "list: continue an earlier list of the same TYPE"},
                    kWatchFlag},
          .subcommands = subcommands,
          .summary_column = 37,
          .summary = "start, signal, cancel, retry and inspect the runs of workflows",
          .details =
              "TYPE is a workflow that a worker declares, and ID names one of its runs. JSON may be @FILE, or -\n"
              "for standard input. Without JSON, the input is null. No subcommand needs a running worker.\n\n"
              "Repeating start with the same input has no effect, and another input is an error. A signal is\n"
              "kept until the run waits for it, even if it comes before start. A finished run drops signals\n"
              "and cancellations, and the exit code is then 1.\n\n"
              "A cancellation lets the open steps finish, unless it has --withdraw. The run may still call\n"
              "steps to compensate. To remove a run without that, use actor delete TYPE:ID.\n\n"
              "retry sends the failed steps again, under the same message IDs. A run that has gone on after\n"
              "the error, for example to compensate, needs --from-entry with a number that describe shows.\n\n"
              "With --wait, the run is described once it has ended. The exit code is then 1 if it failed or was\n"
              "cancelled, and 6 if TIME has passed first. Ctrl-C ends the wait, but not the run.",
          .examples =
              "workflow start order 17 '{\"item\":\"book\"}'\n"
              "workflow start order 18 @order.json --wait\n"
              "workflow signal order 17 approve\n"
              "workflow cancel order 17 --withdraw\n"
              "workflow list order --status=failed\n"
              "workflow retry order --status=failed\n"
              "workflow retry order 18 --from-entry=2\n"
              "workflow describe order 17\n"
              "workflow describe order 17 --wait=5m -o json"};
}

}  // namespace troupe
