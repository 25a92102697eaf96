#include "apps/cli/shell/session.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/shell/command_tracer.h"
#include "apps/cli/shell/etcd_hints.h"
#include "apps/cli/shell/help.h"
#include "apps/cli/shell/line_reader.h"
#include "apps/cli/shell/man_page.h"
#include "support/text.h"

namespace troupe {
namespace {

std::string_view MessageOf(const absl::Status& status) { return {status.message().data(), status.message().size()}; }

ExitCode PrintHelp(const Invocation& invocation, Printer& print) {
  const NodeControl control = invocation.settings.control();
  if (invocation.Has("--man") && !invocation.arguments.empty()) {
    return print.Error("help: --man takes no topic", ExitCode::kUsage);
  }
  if (invocation.arguments.empty()) {
    print.Bytes(invocation.Has("--man") ? ManPage() : HelpOverview(control));
    return ExitCode::kDone;
  }
  const absl::StatusOr<std::string> text = HelpTopic(invocation.arguments[0].text, control);
  if (!text.ok()) return print.Error(MessageOf(text.status()), ExitCode::kUsage);
  print.Bytes(*text);
  return ExitCode::kDone;
}

ExitCode RunCommand(CommandCall call) {
  switch (call.invocation.command->id) {
    case CommandId::kGet:
      return RunGet(call);
    case CommandId::kSet:
      return RunSet(call);
    case CommandId::kDel:
      return call.invocation.Has("--prefix") || call.invocation.Has("--all") ? RunDelPrefix(call) : RunDel(call);
    case CommandId::kCas:
      return RunCas(call);
    case CommandId::kIncr:
      return RunIncr(call);
    case CommandId::kList:
      return RunList(call);
    case CommandId::kCount:
      return RunCount(call);
    case CommandId::kMset:
      return RunMset(call);
    case CommandId::kTtl:
      return RunTtl(call);
    case CommandId::kWatch:
      return RunKeyWatch(call);
    case CommandId::kTxn:
      return RunTxn(call);
    case CommandId::kLease:
      return RunLease(call);
    case CommandId::kLock:
      return RunLock(call);
    case CommandId::kElect:
      return RunElect(call);
    case CommandId::kVerify:
      return RunVerify(call);
    case CommandId::kBackup:
      return RunBackup(call);
    case CommandId::kRestore:
      return RunRestore(call);
    case CommandId::kScan:
      return RunScan(call);
    case CommandId::kExport:
      return RunExport(call);
    case CommandId::kImport:
      return RunImport(call);
    case CommandId::kMembers:
      return RunMembers(call);
    case CommandId::kShards:
      return RunShards(call);
    case CommandId::kForget:
      return RunForget(call);
    case CommandId::kWhere:
      return RunWhere(call);
    case CommandId::kActors:
      return RunActors(call);
    case CommandId::kAsk:
      return RunAsk(call);
    case CommandId::kTell:
      return RunTell(call);
    case CommandId::kActor:
      return RunActor(call);
    case CommandId::kPublish:
      return RunPublish(call);
    case CommandId::kSubscribe:
      return RunSubscribe(call);
    case CommandId::kSubscriptions:
      return RunSubscriptions(call);
    case CommandId::kTopic:
      return RunTopic(call);
    case CommandId::kPool:
      return RunPool(call);
    case CommandId::kAuth:
      return RunAuth(call);
    case CommandId::kStatus:
      return RunStatus(call);
    case CommandId::kRebalance:
      return RunRebalance(call);
    case CommandId::kDrain:
      return RunDrain(call);
    case CommandId::kDecommission:
      return RunDecommission(call);
    case CommandId::kUpgrade:
      return RunUpgrade(call);
    case CommandId::kTree:
      return RunTree(call);
    case CommandId::kEvents:
      return RunEvents(call);
    case CommandId::kTop:
      return RunTop(call);
    case CommandId::kTrace:
      return RunTrace(call);
    case CommandId::kCerts:
      return RunCerts(call);
    case CommandId::kCompletion:
      return RunCompletion(call);
    case CommandId::kKill:
    case CommandId::kStart:
      return RunNodeControl(call);
    case CommandId::kHelp:
      return PrintHelp(call.invocation, call.print);
    case CommandId::kQuit:
      break;
  }
  return ExitCode::kDone;
}

ExitCode RunOrWatch(CommandCall call) {
  return call.invocation.Has("--watch") ? Watch(call, RunCommand) : RunCommand(call);
}

}  // namespace

ExitCode UsageError(CommandCall call, absl::string_view text) {
  const absl::string_view name = Absl(call.invocation.command->name);
  return call.print.Error(absl::StrCat(name, ": ", text, "\n  see: troupe help ", name), ExitCode::kUsage);
}

Session::Session(KvApi& api, ActorApi& actors, PlacementApi& placement, Console& console, Settings settings,
                 AuthApi* auth, CoordinationApi* coordination, VirtualActorApi* virtual_actors, PubSubClient* pubsub,
                 CommandTracer* tracer, MessagingClient* messaging)
    : api_(api),
      actors_(actors),
      placement_(placement),
      auth_(auth),
      coordination_(coordination),
      virtual_actors_(virtual_actors),
      pubsub_(pubsub),
      tracer_(tracer),
      messaging_(messaging),
      console_(console),
      settings_(std::move(settings)) {}

ExitCode Session::Execute(const Invocation& invocation, std::string_view place) {
  Printer print(console_, invocation.settings, place);
  ExitCode code = ExitCode::kDone;
  if (invocation.settings.help) {
    print.Bytes(invocation.command == nullptr ? HelpOverview(invocation.settings.control())
                                              : HelpFor(*invocation.command));
  } else if (invocation.command != nullptr) {
    quit_ = invocation.command->id == CommandId::kQuit;
    const CommandCall call{api_,          actors_,         placement_, invocation, print,     auth_,
                           coordination_, virtual_actors_, pubsub_,    tracer_,    messaging_};
    code = invocation.settings.trace ? RunWithTrace(call, RunOrWatch) : RunOrWatch(call);
    quit_ = quit_ || console_.terminated;
  }
  if (console_.out.flush()) return code;
  console_.out.clear();
  return print.Error("the output cannot be written", ExitCode::kUsage);
}

ExitCode Session::ExecuteText(std::string_view text) { return ExecuteStatements(text, Semicolon::kSeparates, ""); }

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

ExitCode Session::ExecuteStatements(std::string_view text, Semicolon semicolon, std::string_view place) {
  const absl::StatusOr<std::vector<Statement>> statements = Tokenize(text, semicolon);
  if (!statements.ok()) {
    return Printer(console_, settings_, place).Error(MessageOf(statements.status()), ExitCode::kUsage);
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
    const ExitCode code =
        invocation.ok()
            ? Execute(*invocation, place)
            : Printer(console_, settings_, place).Error(WithEtcdHint(invocation.status(), words), ExitCode::kUsage);
    if (first == ExitCode::kDone) first = code;
    if (quit_ || Stops(code)) break;
  }
  return first;
}

bool Session::Stops(ExitCode code) const {
  return code == ExitCode::kInterrupted || (code != ExitCode::kDone && !settings_.keep_going);
}

}  // namespace troupe
