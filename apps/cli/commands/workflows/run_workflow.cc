// workflow: starts, signals and cancels runs. run_workflow_reads.cc has the subcommands that list and describe them.
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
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

// The optional argument JSON at this position, or "null". If it is invalid, prints why and returns the exit code.
// It is checked here, since it becomes a part of a larger document.
std::pair<std::string, ExitCode> RunPayloadOf(CommandCall call, size_t position) {
  if (call.invocation.arguments.size() <= position) return {"null", ExitCode::kDone};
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

ExitCode PrintRunChange(CommandCall call, std::string_view text) {
  if (call.print.format() == Format::kJson) {
    call.print.Line(RunJson(RunActorOf(call.invocation)).Bool("ok", true).ToString());
  } else {
    call.print.Ok(text);
  }
  return ExitCode::kDone;
}

ExitCode StartWorkflowRun(CommandCall call) {
  const auto [input, code] = RunPayloadOf(call, 2);
  if (code != ExitCode::kDone) return code;
  const std::string actor = RunActorOf(call.invocation);
  const std::string argument = JsonObject().Raw("input", input).ToString();
  const auto reply =
      call.actors.AskJson(actor, "start", argument, {.timeout = call.invocation.settings.timeout}).Wait();
  if (!reply.ok()) return RunCallFailed(call, reply.status(), "it is safe to repeat the command with the same input");
  if (call.invocation.Has("--wait")) return RunWorkflowDescribe(call);
  return PrintRunChange(call, absl::StrCat(Escaped(actor), " is started"));
}

// A run drops a signal or a cancellation that it cannot use, and the sender of a tell does not learn that. So the run
// is read first, which also keeps these messages from an ordinary actor that has methods of the same names.
struct RunBeforeTell {
  // Set if the message must not be sent. The reason has been printed.
  std::optional<ExitCode> refusal = {};
  bool not_started = false;
};

RunBeforeTell CheckRunBeforeTell(CommandCall call) {
  // While the actor is not idle, its start may be on the way. That is asked first, or a start that is handled between
  // the two requests would be missed by both.
  actor::v1::GetActorStatusRequest status_request;
  status_request.set_actor(RunActorOf(call.invocation));
  const auto status = call.virtual_actors->GetActorStatus(status_request, call.invocation.settings.timeout);
  if (call.print.interrupted()) return {.refusal = call.print.Interrupted()};
  // The tell may succeed all the same, and otherwise its error says more.
  if (!status.ok()) return {};
  actor::v1::GetRunRequest request;
  request.set_actor(status_request.actor());
  const auto found = call.virtual_actors->GetRun(request, call.invocation.settings.timeout);
  if (call.print.interrupted()) return {.refusal = call.print.Interrupted()};
  if (IsUnreadableRun(found.status())) return {.refusal = RunUnreadable(call, found.status())};
  if (!found.ok()) return {.not_started = status->idle() && absl::IsNotFound(found.status())};
  const actor::v1::Run& run = found->run();
  if (!RunHasFinished(run)) return {.not_started = status->idle() && run.status() == actor::v1::Run::PENDING};
  const std::string error = absl::StrCat("the run ", Escaped(run.actor()), " has finished (",
                                         RunStatusName(run.status()), "); nothing was sent");
  return {.refusal = call.print.Error(error, ExitCode::kNo)};
}

ExitCode SignalWorkflowRun(CommandCall call) {
  const auto [value, code] = RunPayloadOf(call, 3);
  if (code != ExitCode::kDone) return code;
  const RunBeforeTell before = CheckRunBeforeTell(call);
  if (before.refusal.has_value()) return *before.refusal;

  const std::string actor = RunActorOf(call.invocation);
  const std::string& name = call.invocation.arguments[2].text;
  ActorCallOptions options{.timeout = call.invocation.settings.timeout};
  const bool has_key = call.invocation.Has("--idempotency-key");
  if (has_key) options.idempotency_key = call.invocation.ValuesOf("--idempotency-key").back();
  const std::string argument = JsonObject().Text("name", name).Raw("value", value).ToString();
  const auto accepted = call.actors.TellJson(actor, "signal", argument, options).Wait();
  if (!accepted.ok()) {
    return RunCallFailed(call, accepted.status(),
                         has_key ? "it is safe to repeat the command with the same --idempotency-key"
                                 : "if you retry, the run may get the signal twice, which --idempotency-key prevents");
  }
  if (before.not_started) call.print.Note("note: the run has not been started, and keeps the signal until then");
  return PrintRunChange(call, absl::StrCat("sent the signal ", Escaped(name), " to ", Escaped(actor)));
}

ExitCode CancelWorkflowRun(CommandCall call) {
  const RunBeforeTell before = CheckRunBeforeTell(call);
  if (before.refusal.has_value()) return *before.refusal;
  if (before.not_started) return NoSuchRun(call);
  const std::string actor = RunActorOf(call.invocation);
  const auto accepted =
      call.actors.TellJson(actor, "cancel", "null", {.timeout = call.invocation.settings.timeout}).Wait();
  if (!accepted.ok()) return RunCallFailed(call, accepted.status(), "it is safe to repeat the command");
  return PrintRunChange(call, absl::StrCat("requested the cancellation of ", Escaped(actor)));
}

std::string WorkflowCancelConsequence(CommandCall call) {
  return absl::StrCat("This cancels the run ", Escaped(RunActorOf(call.invocation)), ", which cannot be resumed.");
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
       "send a signal to a run, with JSON as its value",
       {type, id, {"NAME"}, json},
       {"--idempotency-key"}},
      {.name = "cancel",
       .run = CancelWorkflowRun,
       .summary = "raise the cancellation in a run's function",
       .arguments = {type, id},
       .consequence = WorkflowCancelConsequence},
      {"list",
       RunWorkflowList,
       "print a workflow's runs with their status",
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
                     .summary = "start, describe: wait for the end of the run; TIME is optional",
                     .value_optional = true},
                    {"--idempotency-key", "KEY", "signal: for 24 hours, a repeat with this key has no effect"},
                    {"--status", "STATUS", "list: only pending, running, completed, failed or cancelled runs"},
                    {"--limit", "N", "list: print at most N runs; 0 for all (default: 100 in a table, else all)",
                     Argument::Kind::kNumber},
                    {"--after", "TOKEN", "list: continue an earlier list of the same TYPE"},
                    kWatchFlag},
          .subcommands = subcommands,
          .summary_column = 37,
          .summary = "start, signal, cancel and inspect the runs of workflows",
          .details =
              "TYPE is a workflow that a worker declares, and ID names one of its runs. JSON may be @FILE, or -\n"
              "for standard input. Without JSON, null is sent. Only start needs a running worker.\n\n"
              "Repeating start with the same input has no effect, and another input is an error. A signal is\n"
              "kept until the run waits for it, even if it comes before start. A cancelled run may still call\n"
              "steps to compensate. To remove a run without that, use actor delete TYPE:ID.\n\n"
              "With --wait, the run is described once it has ended. The exit code is then 1 if it failed or was\n"
              "cancelled, and 6 if TIME has passed first. Ctrl-C ends the wait, but not the run.",
          .examples =
              "workflow start order 17 '{\"item\":\"book\"}'\n"
              "workflow start order 18 @order.json --wait\n"
              "workflow signal order 17 approve true\n"
              "workflow cancel order 17\n"
              "workflow list order --status=failed\n"
              "workflow describe order 17\n"
              "workflow describe order 17 --wait=5m -o json"};
}

}  // namespace troupe
