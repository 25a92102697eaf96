#include "apps/cli/commands/commands.h"

#include "absl/strings/str_cat.h"
#include "apps/cli/commands/command_groups.h"
#include "support/text.h"

namespace troupe {
namespace {

using Kind = Argument::Kind;

Command CertsCommand() {
  return {.id = CommandId::kCerts,
          .name = "certs",
          .alias = "",
          .group = "Security",
          .arguments = {{.name = "DIR"}, {.name = "NAME", .optional = true, .repeated = true}},
          .flags = {{"--host", "NAME", "a DNS name or IP address of the nodes; {name} stands for each node's name"},
                    {"--user", "NAME", "also write a client certificate for this user"},
                    {"--days", "N", "days of validity, at most 3650 (default 365)", Kind::kNumber},
                    {"--renew", "", "replace the named certificates; keys change only if the CA has"}},
          .summary = "create a CA, and certificates for nodes and users",
          .details =
              "Writes ca.crt and ca.key, NAME.crt and NAME.key for each node, and admin.crt and admin.key.\n"
              "A node's certificate is valid for its name, loopback and each --host, which may start with *.\n"
              "--host and --user may be repeated. A later run reuses the CA and keeps existing files.\n"
              "It writes nothing if a named certificate, or admin's, has expired or lacks a --host. --renew\n"
              "keeps a certificate's hosts and adds new ones. To drop a host or change a key, delete both files\n"
              "and run the command again; the old certificate stays valid until it expires.\n"
              "The command needs no cluster, and can be repeated if it is interrupted. All errors exit with 2.",
          .examples =
              "certs tls n1 n2 n3 --host={name}.example.com\ncerts tls --user=alice\n"
              "certs tls n1 n2 n3 --user=admin --renew"};
}

std::vector<Command> NodeCommands() {
  const std::vector<Argument> node = {{.name = "NODE", .kind = Kind::kNode}};
  return {
      {.id = CommandId::kKill,
       .name = "kill",
       .alias = "",
       .group = "Nodes",
       .arguments = node,
       .flags = {},
       .summary = "kill a node without a graceful shutdown",
       .details = "Acknowledged writes survive. Use start to restart the node.",
       .examples = "kill n2"},
      {.id = CommandId::kStart,
       .name = "start",
       .alias = "",
       .group = "Nodes",
       .arguments = node,
       .flags = {},
       .summary = "restart a killed node",
       .details = "Returns when the node is serving.",
       .examples = "start n2"},
  };
}

std::vector<Command> OtherCommands() {
  return {
      {.id = CommandId::kHelp,
       .name = "help",
       .alias = "",
       .group = "Shell",
       .arguments = {{.name = "TOPIC", .kind = Kind::kTopic, .optional = true}},
       .flags = {{"--man", "", "print the manual page troupe(1), in roff"}},
       .summary = "show help for a command or topic",
       .details = "",
       .examples = "help set\nhelp exit-codes"},
      {.id = CommandId::kCompletion,
       .name = "completion",
       .alias = "",
       .group = "Shell",
       .arguments = {{.name = "SHELL", .kind = Kind::kShell}},
       .flags = {},
       .summary = "print a completion script for bash, zsh or fish",
       .details = "The script completes commands, flags, keys, and the names of nodes and actors.",
       .examples = "completion bash >~/.local/share/bash-completion/completions/troupe\n"
                   "completion fish >~/.config/fish/completions/troupe.fish"},
      {.id = CommandId::kQuit,
       .name = "quit",
       .alias = "exit",
       .group = "Shell",
       .arguments = {},
       .flags = {},
       .summary = "leave the interactive shell (or press Ctrl-D)",
       .details = "",
       .examples = "quit"},
  };
}

}  // namespace

const std::vector<Command>& Commands(NodeControl control) {
  const auto table = [](bool with_nodes) {
    auto* const all = new std::vector<Command>(KeyCommands());
    for (Command& command : CoordinationCommands()) all->push_back(std::move(command));
    for (Command& command : ClusterCommands()) all->push_back(std::move(command));
    for (Command& command : PlacementCommands()) all->push_back(std::move(command));
    for (Command& command : ActorCommands()) all->push_back(std::move(command));
    for (Command& command : PubSubCommands()) all->push_back(std::move(command));
    for (Command& command : MessagingCommands()) all->push_back(std::move(command));
    for (Command& command : AuthCommands()) all->push_back(std::move(command));
    all->push_back(CertsCommand());
    if (with_nodes) {
      for (Command& command : NodeCommands()) all->push_back(std::move(command));
    }
    for (Command& command : OtherCommands()) all->push_back(std::move(command));
    return all;
  };
  static const std::vector<Command>* const usual = table(false);
  static const std::vector<Command>* const with_nodes = table(true);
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

std::string UsageOf(const Command& command) {
  std::string usage(command.name);
  if (!command.usage.empty()) return absl::StrCat(usage, " ", Absl(command.usage));
  for (const Argument& argument : command.arguments) {
    const std::string name = absl::StrCat(Absl(argument.name), argument.repeated ? "..." : "");
    absl::StrAppend(&usage, argument.optional ? absl::StrCat(" [", name, "]") : absl::StrCat(" ", name));
  }
  for (const Flag& flag : command.flags) {
    const std::string value = flag.value.empty() ? "" : absl::StrCat("=", Absl(flag.value));
    absl::StrAppend(&usage, " [", Absl(flag.name), flag.value_optional ? absl::StrCat("[", value, "]") : value, "]");
  }
  return usage;
}

}  // namespace troupe
