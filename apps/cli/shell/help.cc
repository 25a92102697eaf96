#include "apps/cli/shell/help.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/shell/man_page.h"
#include "apps/cli/shell/shell_habits.h"
#include "support/nearest.h"
#include "support/text.h"

namespace troupe {
namespace {

struct Topic {
  std::string_view name, summary, text;
};

constexpr char kIntroduction[] =
    "troupe reads and writes keys, calls actors and operates a cluster through any of its nodes.\n"
    "To start a node, see: troupe-node --help\n";

constexpr char kFirstExamples[] = R"(
Examples
  troupe set user:1 "Ada Lovelace"
  troupe get user:1
  troupe --endpoint=10.0.0.1:7101,10.0.0.2:7101 members
  troupe ask counter:a Add '{"n":1}'

For a command's flags and examples: troupe help COMMAND
)";

constexpr Topic kTopics[] = {
    {"values", "quoting, escapes, and values from files or stdin",
     R"(Quoting and values

In the interactive shell, in scripts and with -c:
  "two words" or 'two words'    one argument
  {"a": [1, "x\n"]}             a JSON object or array: one argument, exactly as typed
  \n \t \r \0 \xHH \\ \" \'     one byte each, inside or outside quotes, but not in such JSON
  "it's", C:\\new               a quote inside a word is an error, and so is C:\new
  get a; get b                  two commands (a script has one command per line instead)
  get a  # why                  a comment: # at the start of a command, or as a separate word

Command-line arguments are used as they are, without escapes.

Where a VALUE, OLD, NEW, JSON or the MESSAGE of publish is expected:
  @FILE                         the contents of the file
  -                             the contents of stdin, unless commands are read from it

A quoted word, and every word after --, is literal: set k "@x", or troupe set k -- @x
Quotes may also enclose a flag's value or a file's name: @"my file"

An unknown escape is an error. So is "del old #not used", because the extra words could be keys.
There is no redirection: the prompt rejects an unquoted >FILE or |, and a script takes it as text.
If one command of a line cannot be parsed, none runs, except with --keep-going.
)"},
    {"output", "the output formats",
     R"(Output formats, selected with -o
  table  aligned columns and quoted values; the default on a terminal
  plain  tab-separated columns without headings; the default elsewhere. Bytes that are not
         printable UTF-8 are escaped as \n \t \r \xHH, and a backslash as \\.
         Without -o, get of one key prints its exact bytes and a newline
  json   one object per line, with 64-bit integers as strings. Bytes that are not UTF-8 are in
         "key_base64" and "value_base64" instead of "key" and "value". A missing key's value is null
  raw    for get, only the bytes of the value; for other commands, the same as plain

Only a table limits a listing by default.
Results go to stdout. Errors, warnings and progress go to stderr.
)"},
    {"columns", "the columns of the plain format",
     R"(Columns of -o plain
  watch               type, key, value, version
  txn                 after a line with "OK" or "no:": operation, key, value or number of deleted
                      keys, version
  lease list, show    ID in 16 hex digits, TTL, remaining time, owner; show adds a line per key
  lock                without a command: token, key, lease
  elect               value, token, key, lease
  actor list          type, durable, active, hosts, messages, workers, backlog, dead letters,
                      suspended, blocked
  actor events        sequence number, time, type, data
  actor dead-letters  number, time, sender, type, data, last error; for a type, the actor first
  subscribe           topic, data
  subscriptions       node, pattern, group, client, delivered, dropped, queued bytes
  topic list          name, stored messages, limit, consumers, largest lag
  topic read          sequence number, time, subject, data
  pool workers        name, workers, sum of their sizes, running, queued, completed, redelivered
  pool states         name, version, size and quota in bytes
The lines of rebalance and upgrade start with a label, such as Node or Move.
)"},
    {"prompt", "line editing and confirmations in the interactive shell",
     R"(The interactive shell
  Tab                     completes commands, flags, keys, nodes, actors and their messages
  Ctrl or Alt, and arrow  moves by words
  Ctrl-R                  searches the history, which leaves out lines that contain a token

An open quote or a trailing backslash continues on the next line.

Pasted text is taken as it is, including tabs, and runs line by line; Ctrl-C drops the rest.
Other control characters need a terminal with bracketed paste. A line must be UTF-8.

A command that cannot be undone, such as del --all or keyspace delete, first says what it will
remove, and runs only if you answer y or yes. Commands that are given as arguments, with -c or
on a pipe never ask.
)"},
    {"exit-codes", "the exit codes",
     R"(Exit codes
    0  success
    1  the key or actor does not exist, the condition failed, the actor replied with an error,
       publish --ack was not acknowledged, or an awaited workflow run failed or was cancelled
    2  usage error: an invalid command, flag, quote or file
    3  no endpoint is reachable, or the TLS handshake failed
    4  the request timed out, or the key's shard or the actor's node is unavailable;
       also overload after a handler has run. The error says if the call may have taken effect
    5  the server rejected the request: access denied, a limit, overload, a refused change, an error
    6  the cluster is unhealthy or not balanced, a drain is stuck, a verification failed,
       a workflow run did not end within --wait, or a backup would be incomplete
  124  lock or elect did not get the lock within --wait
  125  lock, elect or lease keepalive lost its lock or lease
  126  the command of lock or elect cannot be run; 127 if it was not found
  130  interrupted by Ctrl-C; watch, subscribe, lock and elect add any other signal's number to 128

Otherwise, lock and elect exit with the code of their command, or 128 plus its signal.
-c and scripts stop at the first failed command, unless --keep-going is given, and exit with the
code of the first failure. The interactive shell exits with 0.
)"},
};

// Two columns; the left one is as wide as its widest cell, and at least `width`.
std::string Columns(const HelpRows& rows, size_t width = 0) {
  for (const auto& row : rows) width = std::max(width, row.first.size());
  std::string text;
  for (const auto& [left, right] : rows) {
    absl::StrAppend(&text, "  ", left, std::string(width - left.size() + 2, ' '), right, "\n");
  }
  return text;
}

std::pair<std::string, std::string> FlagRow(const Flag& flag) {
  return {absl::StrCat(Absl(flag.name), flag.value.empty() ? "" : "=", Absl(flag.value)), std::string(flag.summary)};
}

std::string Indented(std::string_view lines) {
  if (lines.empty()) return "";
  std::string text;
  for (const absl::string_view line : absl::StrSplit(Absl(lines), '\n')) {
    absl::StrAppend(&text, line.empty() ? "" : "  ", line, "\n");
  }
  return text;
}

// A usage line up to its flags or its second form.
std::string Synopsis(const std::string& usage) {
  return usage.substr(0, std::min(usage.find(" [--"), usage.find(',')));
}

std::string FlagSection(const std::vector<Flag>& flags) {
  HelpRows rows;
  for (const Flag& flag : flags) rows.push_back(FlagRow(flag));
  return rows.empty() ? "" : "\nFlags\n" + Columns(rows);
}

// Those of the command's examples that call one of `subcommands`.
std::string ExampleSection(const Command& command, const std::vector<const Subcommand*>& subcommands) {
  std::string text;
  for (const absl::string_view line : absl::StrSplit(Absl(command.examples), '\n')) {
    const auto is_called = [&](const Subcommand* each) {
      return absl::StrCat(line, " ").starts_with(absl::StrCat(Absl(command.name), " ", Absl(each->name), " "));
    };
    if (std::ranges::any_of(subcommands, is_called)) absl::StrAppend(&text, "  ", line, "\n");
  }
  return text.empty() ? "" : "\nExamples\n" + text;
}

std::string SubcommandHelp(const Command& command, const std::vector<const Subcommand*>& subcommands) {
  std::string text;
  for (const Subcommand* each : subcommands) {
    absl::StrAppend(&text, Synopsis(UsageOf(command, *each)), each->flags.empty() ? "\n" : " [--FLAG...]\n",
                    Indented(each->summary));
  }
  return absl::StrCat(text, FlagSection(SubcommandFlags(command, subcommands)), ExampleSection(command, subcommands),
                      "\nFor more: troupe help ", Absl(command.name), "\n");
}

// Every command under the heading of its group, then the help topics, with all summaries aligned.
std::string CommandsAndTopics(NodeControl control) {
  std::vector<std::pair<std::string_view, HelpRows>> groups;
  size_t width = 0;
  for (const Command& command : Commands(control)) {
    if (groups.empty() || groups.back().first != command.group) groups.emplace_back(command.group, HelpRows());
    const auto& row = groups.back().second.emplace_back(Synopsis(UsageOf(command)), command.summary);
    width = std::max(width, row.first.size());
  }
  groups.emplace_back("Help topics", HelpRows());
  for (const Topic& topic : kTopics) {
    groups.back().second.emplace_back(absl::StrCat("help ", Absl(topic.name)), topic.summary);
  }
  std::string text;
  for (const auto& [heading, rows] : groups) absl::StrAppend(&text, "\n", Absl(heading), "\n", Columns(rows, width));
  return text;
}

std::string GlobalFlags(NodeControl control) {
  HelpRows rows;
  for (const std::vector<Flag>* flags : {&StartFlags(), &CommonFlags()}) {
    for (const Flag& flag : *flags) {
      if (flag.hidden && control != NodeControl::kGiven) continue;
      rows.push_back(FlagRow(flag));
      rows.back().first.insert(0, flag.short_name.empty() ? "    " : absl::StrCat(Absl(flag.short_name), ", "));
    }
  }
  return absl::StrCat("\nGlobal flags\n", Columns(rows));
}

}  // namespace

HelpRows UsageRows() {
  return {{"troupe COMMAND [ARG...]", "run one command, such as: troupe set user:1 Ada"},
          {"troupe", "start the interactive shell"},
          {"troupe -c \"set a 1; get a\"", "run several commands"},
          {"troupe < FILE", "run a script with one command per line"}};
}

HelpRows EnvironmentRows() {
  return {{"TROUPE_ENDPOINT, TROUPE_TIMEOUT", "defaults for --endpoint and --timeout"},
          {"TROUPE_ENDPOINTS_ONLY", "true or 1 for --endpoints-only"},
          {"TROUPE_TLS_CA, TROUPE_TOKEN_FILE", "defaults for --tls-ca and --token-file"},
          {"TROUPE_TLS_CERT, TROUPE_TLS_KEY", "defaults for --tls-cert and --tls-key"},
          {"TROUPE_TOKEN", "the token itself, used if there is no token file"},
          {"TROUPE_NO_HISTORY", "if not empty, the interactive shell keeps no history file"},
          {"NO_COLOR, FORCE_COLOR", "turn color off or on with --color=auto"}};
}

std::string HelpOverview(NodeControl control) {
  return absl::StrCat(kIntroduction, "\nUsage\n", Columns(UsageRows()), CommandsAndTopics(control),
                      GlobalFlags(control), "\nEnvironment\n", Columns(EnvironmentRows()), kFirstExamples);
}

std::string HelpDetails(const Command& command) {
  if (command.summary_column == 0) return std::string(command.details);
  std::string text;
  for (const Subcommand& subcommand : command.subcommands) {
    std::string synopsis = Synopsis(UsageOf(command, subcommand));
    synopsis.resize(std::max(synopsis.size() + 2, command.summary_column), ' ');
    absl::StrAppend(&text, synopsis, Absl(subcommand.summary), "\n");
  }
  text.pop_back();
  return command.details.empty() ? text : absl::StrCat(text, "\n\n", Absl(command.details));
}

std::string HelpFor(const Command& command, const std::vector<Word>& arguments) {
  const SubcommandMatch match = MatchSubcommand(command, arguments);
  if (match.words > 0) return SubcommandHelp(command, match.candidates);
  std::string text = absl::StrCat(UsageOf(command), "\n", Indented(command.summary));
  if (!command.alias.empty()) absl::StrAppend(&text, "  alias: ", Absl(command.alias), "\n");
  const std::string details = HelpDetails(command);
  if (!details.empty()) absl::StrAppend(&text, "\n", Indented(details));
  return absl::StrCat(text, FlagSection(command.flags), "\nExamples\n", Indented(command.examples));
}

absl::StatusOr<std::string> HelpTopic(std::string_view topic, NodeControl control,
                                      const std::vector<Word>& subcommand) {
  if (const Command* command = FindCommand(topic, control)) return HelpFor(*command, subcommand);
  for (const Topic& other : kTopics) {
    if (other.name == topic) return std::string(other.text);
  }
  if (const std::string_view advice = AdviceForUnknownCommand(topic); !advice.empty()) {
    return absl::InvalidArgumentError(absl::StrCat("no help on ", Quoted(topic, 64), "; ", Absl(advice)));
  }
  const std::string nearest = Nearest(topic, HelpTopics(control));
  return absl::InvalidArgumentError(
      absl::StrCat("no help on ", Quoted(topic, 64), nearest.empty() ? "; try: help" : "; nearest: ", nearest));
}

std::vector<std::string> HelpTopics(NodeControl control) {
  std::vector<std::string> topics;
  for (const Command& command : Commands(control)) topics.emplace_back(command.name);
  for (const Topic& topic : kTopics) topics.emplace_back(topic.name);
  return topics;
}

std::vector<std::string> Choices(Argument::Kind kind, NodeControl control) {
  if (kind == Argument::Kind::kTopic) return HelpTopics(control);
  if (kind == Argument::Kind::kShell) return {"bash", "zsh", "fish"};
  return {};
}

static ExitCode RunHelp(CommandCall call) {
  const Invocation& invocation = call.invocation;
  const NodeControl control = invocation.settings.control();
  if (invocation.Has("--man") && !invocation.arguments.empty()) {
    return call.print.Error("help: --man takes no topic", ExitCode::kUsage);
  }
  if (invocation.arguments.empty()) {
    call.print.Bytes(invocation.Has("--man") ? ManPage() : HelpOverview(control));
    return ExitCode::kDone;
  }
  const std::vector<Word> subcommand(invocation.arguments.begin() + 1, invocation.arguments.end());
  const absl::StatusOr<std::string> text = HelpTopic(invocation.arguments[0].text, control, subcommand);
  if (!text.ok()) return call.print.Error(std::string(text.status().message()), ExitCode::kUsage);
  call.print.Bytes(*text);
  return ExitCode::kDone;
}

Command DefineHelp() {
  return {.name = "help",
          .run = RunHelp,
          .arguments = {{.name = "TOPIC", .kind = Argument::Kind::kTopic, .optional = true},
                        {.name = "SUBCOMMAND", .optional = true, .repeated = true}},
          .flags = {{"--man", "", "print the manual page troupe(1), in roff"}},
          .summary = "show help for a command or topic",
          .examples = "help set\nhelp exit-codes",
          .needs_cluster = false,
          .traceable = false};
}

}  // namespace troupe
