#include "apps/cli/shell/session.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/shell/command_tracer.h"
#include "apps/cli/shell/etcd_hints.h"
#include "apps/cli/shell/help.h"
#include "apps/cli/shell/line_reader.h"
#include "apps/cli/shell/shell_habits.h"
#include "support/text.h"

namespace troupe {
namespace {

std::string_view MessageOf(const absl::Status& status) { return {status.message().data(), status.message().size()}; }

ExitCode RunOrWatch(CommandCall call) {
  const Invocation& invocation = call.invocation;
  const CommandFunction run = invocation.subcommand ? invocation.subcommand->run : invocation.command->run;
  return invocation.Has("--watch") ? Watch(call, run) : run(call);
}

}  // namespace

Session::Session(const CommandClients& clients, Console& console, Settings settings)
    : clients_(clients), console_(console), settings_(std::move(settings)) {}

ExitCode Session::Execute(const Invocation& invocation, std::string_view place) {
  Printer print(console_, invocation.settings, place);
  ExitCode code = ExitCode::kDone;
  if (invocation.settings.help) {
    print.Bytes(invocation.command == nullptr ? HelpOverview(invocation.settings.control())
                                              : HelpFor(*invocation.command, invocation.arguments));
  } else if (invocation.command != nullptr) {
    const CommandCall call{clients_, invocation, print};
    NoteWildcard(call);
    code = invocation.settings.trace ? RunWithTrace(call, RunOrWatch) : RunOrWatch(call);
    quit_ = invocation.command->name == "quit" || console_.terminated;
  }
  if (console_.out.flush()) return code;
  console_.out.clear();
  return print.Error("the output cannot be written", ExitCode::kUsage);
}

ExitCode Session::ExecuteText(std::string_view text) { return ExecuteStatements(text, Semicolon::kSeparates, ""); }

ExitCode Session::ExecuteTyped(std::string_view text, const Confirm& confirm) {
  const absl::StatusOr<std::vector<Statement>> statements = Tokenize(text, Semicolon::kSeparates);
  if (!statements.ok() || !HasRedirection(*statements))
    return ExecuteStatements(text, Semicolon::kSeparates, "", confirm);
  return Printer(console_, settings_, "")
      .Error("the prompt has no redirection with > or |; run the command from your shell, or quote the word",
             ExitCode::kUsage);
}

ExitCode Session::ExecuteScript(std::istream& lines) {
  ExitCode first = ExitCode::kDone;
  LineReader reader(lines, kMaxCommandBytes);
  for (std::string line; !quit_ && reader.Next(line);) {
    const std::string place = absl::StrCat("line ", reader.line_number(), ": ");
    const ExitCode code = ExecuteStatements(line, Semicolon::kIsText, place);
    if (first == ExitCode::kDone) first = code;
    if (!Stops(code)) continue;
    // An error has named its line already. Without this note, nobody would notice that a plain "no" ended the script.
    if (code == ExitCode::kNo || code == ExitCode::kUnhealthy) {
      Printer(console_, settings_, place)
          .Note(absl::StrCat("stopped here, exit code ", static_cast<int>(code), "; --keep-going continues"));
    }
    break;
  }
  if (reader.status().ok()) return first;
  const ExitCode code = Printer(console_, settings_, absl::StrCat("line ", reader.line_number(), ": "))
                            .Error(MessageOf(reader.status()), ExitCode::kUsage);
  return first == ExitCode::kDone ? code : first;
}

ExitCode Session::ExecuteStatements(std::string_view text, Semicolon semicolon, std::string_view place,
                                    const Confirm& confirm) {
  const absl::StatusOr<std::vector<Statement>> statements = Tokenize(text, semicolon);
  if (!statements.ok()) {
    return Printer(console_, settings_, place).Error(MessageOf(statements.status()), ExitCode::kUsage);
  }
  if (HasRedirection(*statements)) {
    Printer(console_, settings_, place).NoteOnce("note: > and | do not redirect here, and are taken as arguments");
  }
  // What follows a ; and is no command may be the rest of a value, so the command before it must not run either.
  for (size_t i = 1; i < statements->size() && !settings_.keep_going; ++i) {
    const Statement& words = (*statements)[i];
    const absl::Status valid = ParseArguments(words, settings_, Source::kLine).status();
    if (valid.ok()) continue;
    return Printer(console_, settings_, place)
        .Error(WithEtcdHint(valid, words) + "\n  no command was run; a value with ; needs quotes", ExitCode::kUsage);
  }
  ExitCode first = ExitCode::kDone;
  for (const Statement& words : *statements) {
    const absl::StatusOr<Invocation> invocation = ParseArguments(words, settings_, Source::kLine);
    if (invocation.ok() && confirm && !MayRun(*invocation, confirm)) return ExitCode::kInterrupted;
    const ExitCode code =
        invocation.ok()
            ? Execute(*invocation, place)
            : Printer(console_, settings_, place).Error(WithEtcdHint(invocation.status(), words), ExitCode::kUsage);
    if (first == ExitCode::kDone) first = code;
    if (quit_ || Stops(code)) break;
  }
  return first;
}

bool Session::MayRun(const Invocation& invocation, const Confirm& confirm) {
  if (invocation.command == nullptr || invocation.settings.help) return true;
  const ConsequenceFunction describe =
      invocation.subcommand ? invocation.subcommand->consequence : invocation.command->consequence;
  if (describe == nullptr) return true;
  Printer print(console_, invocation.settings, "");
  const std::string consequence = describe({clients_, invocation, print});
  // Ctrl-C may have come while `describe` was reading from the cluster.
  if (!print.interrupted()) {
    if (consequence.empty()) return true;
    print.Note(consequence);
    if (confirm()) return true;
  }
  print.Note("cancelled; the command was not run");
  return false;
}

bool Session::Stops(ExitCode code) const {
  return code == ExitCode::kInterrupted || (code != ExitCode::kDone && !settings_.keep_going);
}

Command DefineQuit() {
  return {.name = "quit",
          .run = [](CommandCall) { return ExitCode::kDone; },
          .alias = "exit",
          .summary = "leave the interactive shell (or press Ctrl-D)",
          .examples = "quit",
          .traceable = false};
}

}  // namespace troupe
