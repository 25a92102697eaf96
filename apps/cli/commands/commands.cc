#include "apps/cli/commands/commands.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "support/text.h"

namespace troupe {
namespace {

std::string UsageLine(std::string usage, const std::vector<Argument>& arguments, const std::vector<Flag>& flags) {
  for (const Argument& argument : arguments) {
    const std::string name = absl::StrCat(Absl(argument.name), argument.repeated ? "..." : "");
    absl::StrAppend(&usage, argument.optional ? absl::StrCat(" [", name, "]") : absl::StrCat(" ", name));
  }
  for (const Flag& flag : flags) {
    const std::string value = flag.value.empty() ? "" : absl::StrCat("=", Absl(flag.value));
    absl::StrAppend(&usage, " [", Absl(flag.name), flag.value_optional ? absl::StrCat("[", value, "]") : value, "]");
  }
  return usage;
}

}  // namespace

// Also declares the function `define`, so that a command needs no header.
#define TROUPE_COMMAND(heading, define) \
  extern Command define();              \
  all.emplace_back(define()).group = (heading)

// In the order of help.
static std::vector<Command> ListCommands(NodeControl control) {
  std::vector<Command> all;
  TROUPE_COMMAND("Keys", DefineGet);
  TROUPE_COMMAND("Keys", DefineSet);
  TROUPE_COMMAND("Keys", DefineDel);
  TROUPE_COMMAND("Keys", DefineCas);
  TROUPE_COMMAND("Keys", DefineIncr);
  TROUPE_COMMAND("Keys", DefineTtl);
  TROUPE_COMMAND("Keys", DefineList);
  TROUPE_COMMAND("Keys", DefineCount);
  TROUPE_COMMAND("Keys", DefineMset);
  TROUPE_COMMAND("Keys", DefineScan);
  TROUPE_COMMAND("Keys", DefineExport);
  TROUPE_COMMAND("Keys", DefineImport);
  TROUPE_COMMAND("Coordination", DefineWatch);
  TROUPE_COMMAND("Coordination", DefineTxn);
  TROUPE_COMMAND("Coordination", DefineLease);
  TROUPE_COMMAND("Coordination", DefineLock);
  TROUPE_COMMAND("Coordination", DefineElect);
  TROUPE_COMMAND("Cluster", DefineMembers);
  TROUPE_COMMAND("Cluster", DefineShards);
  TROUPE_COMMAND("Cluster", DefineWhere);
  TROUPE_COMMAND("Cluster", DefineForget);
  TROUPE_COMMAND("Cluster", DefineActors);
  TROUPE_COMMAND("Cluster", DefineStatus);
  TROUPE_COMMAND("Cluster", DefineTree);
  TROUPE_COMMAND("Cluster", DefineEvents);
  TROUPE_COMMAND("Cluster", DefineTrace);
  TROUPE_COMMAND("Cluster", DefineTop);
  TROUPE_COMMAND("Cluster", DefineVerify);
  TROUPE_COMMAND("Cluster", DefineBackup);
  TROUPE_COMMAND("Cluster", DefineRestore);
  TROUPE_COMMAND("Cluster", DefineKeyspace);
  TROUPE_COMMAND("Placement", DefineRebalance);
  TROUPE_COMMAND("Placement", DefineDrain);
  TROUPE_COMMAND("Placement", DefineDecommission);
  TROUPE_COMMAND("Placement", DefineUpgrade);
  TROUPE_COMMAND("Actors", DefineAsk);
  TROUPE_COMMAND("Actors", DefineTell);
  TROUPE_COMMAND("Actors", DefineActor);
  TROUPE_COMMAND("Actors", DefineWorkflow);
  TROUPE_COMMAND("Pub/sub", DefinePublish);
  TROUPE_COMMAND("Pub/sub", DefineSubscribe);
  TROUPE_COMMAND("Pub/sub", DefineSubscriptions);
  TROUPE_COMMAND("Pub/sub", DefineTopic);
  TROUPE_COMMAND("Pub/sub", DefinePool);
  TROUPE_COMMAND("Security", DefineAuth);
  TROUPE_COMMAND("Security", DefineCerts);
  if (control == NodeControl::kGiven) {
    TROUPE_COMMAND("Nodes", DefineKill);
    TROUPE_COMMAND("Nodes", DefineStart);
  }
  TROUPE_COMMAND("Shell", DefineHelp);
  TROUPE_COMMAND("Shell", DefineCompletion);
  TROUPE_COMMAND("Shell", DefineQuit);
  return all;
}

#undef TROUPE_COMMAND

const std::vector<Command>& Commands(NodeControl control) {
  static const auto* const usual = new std::vector<Command>(ListCommands(NodeControl::kNone));
  static const auto* const with_nodes = new std::vector<Command>(ListCommands(NodeControl::kGiven));
  return control == NodeControl::kGiven ? *with_nodes : *usual;
}

const std::vector<Flag>& CommonFlags() {
  static const std::vector<Flag>* const flags = new std::vector<Flag>{
      {.name = "--output",
       .value = "FORMAT",
       .summary = "table, plain, json or raw (default: table on a terminal, else plain)",
       .short_name = "-o"},
      {"--timeout", "TIME", "request timeout, such as 500ms (default 5s)"},
      {"--color", "WHEN", "auto, always or never (default auto)"},
      {"--trace", "", "print to stderr where the command's time went"},
      {.name = "--help", .value = "", .summary = "show help for the command", .short_name = "-h"},
  };
  return *flags;
}

const std::vector<Flag>& StartFlags() {
  static const std::vector<Flag>* const flags = new std::vector<Flag>{
      {"--endpoint", "A,B,...", "nodes to try in order, as HOST:PORT (default 127.0.0.1:7101)"},
      {"--endpoints-only", "", "never connect to the addresses that nodes advertise"},
      {"--tls-ca", "FILE", "use TLS, and trust the CA certificates in this PEM file"},
      {"--tls-cert", "FILE", "authenticate with this client certificate"},
      {"--tls-key", "FILE", "the private key of --tls-cert"},
      {"--token-file", "FILE", "authenticate with the token in this file, over TLS"},
      {.name = "--command",
       .value = "TEXT",
       .summary = "run commands separated by semicolons, then exit",
       .short_name = "-c"},
      {"--keep-going", "", "with -c or a script, continue after a failed command"},
      {"--version", "", "print the version"},
      {.name = "--node-control",
       .value = "PROGRAM",
       .summary = "program that kill and start run, as in PROGRAM kill n2",
       .hidden = true},
  };
  return *flags;
}

const Command* FindCommand(std::string_view name, NodeControl control) {
  for (const Command& command : Commands(control)) {
    if (command.name == name || (!command.alias.empty() && command.alias == name)) return &command;
  }
  return nullptr;
}

SubcommandMatch MatchSubcommand(const Command& command, const std::vector<Word>& arguments) {
  SubcommandMatch match;
  for (const Subcommand& subcommand : command.subcommands) {
    const std::vector<std::string> name = absl::StrSplit(Absl(subcommand.name), ' ');
    size_t words = 0;
    while (words < name.size() && words < arguments.size() && name[words] == arguments[words].text) ++words;
    if (words < match.words) continue;
    if (words > match.words) match = {words, {}, {}};
    match.candidates.push_back(&subcommand);
    if (words < name.size() && std::ranges::count(match.next_words, name[words]) == 0) {
      match.next_words.push_back(name[words]);
    }
  }
  return match;
}

std::vector<Flag> SubcommandFlags(const Command& command, const std::vector<const Subcommand*>& subcommands) {
  std::vector<Flag> flags;
  for (const Flag& flag : command.flags) {
    const auto takes_it = [&](const Subcommand* each) { return std::ranges::count(each->flags, flag.name) > 0; };
    if (std::ranges::any_of(subcommands, takes_it)) flags.push_back(flag);
  }
  return flags;
}

std::string UsageOf(const Command& command) {
  std::string usage(command.name);
  if (!command.usage.empty()) return absl::StrCat(usage, " ", Absl(command.usage));
  return UsageLine(usage, command.arguments, command.flags);
}

std::string UsageOf(const Command& command, const Subcommand& subcommand) {
  return UsageLine(absl::StrCat(Absl(command.name), " ", Absl(subcommand.name)), subcommand.arguments,
                   SubcommandFlags(command, {&subcommand}));
}

}  // namespace troupe
