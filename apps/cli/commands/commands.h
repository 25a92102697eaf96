// The one table of commands and flags. Parsing, completion and help read it.
//
// To add a command, write its function in a file of this folder, and beside it a function that returns its Command, as
// run_verify.cc does. Then list the latter in commands.cc.
//
// The table is our own, because a library such as CLI11 would not cover the interactive prompt.
#ifndef TROUPE_APPS_CLI_COMMANDS_COMMANDS_H_
#define TROUPE_APPS_CLI_COMMANDS_COMMANDS_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "apps/cli/output/exit_code.h"
#include "apps/cli/shell/tokens.h"

namespace troupe {

struct CommandCall;
struct Invocation;

using CommandFunction = ExitCode (*)(CommandCall);

// A command that cannot be undone has a function of this type in its entry. The function returns whole sentences that
// say what the command will remove or change for good, and the interactive prompt shows them and asks before it runs
// the command. An empty result means that this invocation needs no question, for example with --dry-run.
//
// The function changes nothing and prints nothing, but may read from the cluster. If such a read fails, it still
// returns a text, because the command itself may succeed.
using ConsequenceFunction = std::string (*)(CommandCall);

// Whether there are commands that end and start nodes: only when --node-control names the program that does it.
enum class NodeControl { kNone, kGiven };

struct Argument {
  enum class Kind {
    // Bytes. Tab completes keys.
    kKey,
    // Bytes; @FILE and - stand for what is in the file and on standard input.
    kValue,
    // Bytes that always mean themselves.
    kBytes,
    // A whole number from 0.
    kNumber,
    // A whole number, which may be negative.
    kInteger,
    // UTF-8.
    kText,
    // The name of a node. Tab completes the names of the members.
    kNode,
    // The name of an exposed or virtual actor, and one of its messages. Tab completes both.
    kActor,
    kMessage,
    // A type of virtual actor, or TYPE:ID. Tab completes types, and at the prompt also IDs.
    kVirtualActor,
    // The type of a workflow, and after it the ID of a run. Tab completes types, and at the prompt also IDs.
    kWorkflow,
    kRunId,
    // A command or another topic of help.
    kTopic,
    // A shell that can complete our commands.
    kShell,
  };
  std::string_view name;
  Kind kind = Kind::kText;
  bool optional = false;
  // Whether the argument may be given more than once. Only the last argument of a command may be.
  bool repeated = false;
};

struct Flag {
  // The name with its dashes.
  std::string_view name;
  // The placeholder for the flag's value in help; empty when the flag takes none.
  std::string_view value;
  std::string_view summary;
  // The kind of the flag's value. Bytes mean themselves here: only an argument can be @FILE or -.
  Argument::Kind kind = Argument::Kind::kText;
  // Whether help shows the flag only when --node-control was given.
  bool hidden = false;
  // Whether the flag may stand without its value, which then can only follow a "=".
  bool value_optional = false;
  // The one-letter form of a global flag, such as "-o"; empty when there is none.
  std::string_view short_name = {};
};

// Every command that lists something understands this one.
inline constexpr Flag kWatchFlag = {.name = "--watch",
                                    .value = "2s",
                                    .summary = "repeat the command at this interval (default 2s)",
                                    .value_optional = true};
inline constexpr Argument kNodeArgument = {.name = "NODE", .kind = Argument::Kind::kNode};

// Several may have the same name. The parser then chooses the first that takes as many arguments as were given.
struct Subcommand {
  // One word or more, as in "role add".
  std::string_view name;
  CommandFunction run = nullptr;
  std::string_view summary;
  std::vector<Argument> arguments = {};
  // Which of its command's flags it takes.
  std::vector<std::string_view> flags = {};
  bool needs_cluster = true;
  // Null unless the subcommand may do something that cannot be undone.
  ConsequenceFunction consequence = nullptr;
};

struct Command {
  std::string_view name;
  // Null if a subcommand must be given.
  CommandFunction run = nullptr;
  // Checks what `arguments` and `flags` cannot express, and may rewrite the arguments. The parser calls it last.
  absl::Status (*check)(Invocation&) = nullptr;
  // Null unless `run` may do something that cannot be undone. Subcommands have their own.
  ConsequenceFunction consequence = nullptr;
  // What follows the name in the usage line; empty when that is made of the arguments and flags.
  std::string_view usage = {};
  // Another name of the command; empty when there is none.
  std::string_view alias = {};
  std::vector<Argument> arguments = {};
  // Those of its subcommands too, since a flag may stand before the subcommand.
  std::vector<Flag> flags = {};
  std::vector<Subcommand> subcommands = {};
  // Help lists the subcommands with their summaries in this column. 0 if `details` describes them instead.
  size_t summary_column = 0;
  // One line, for the list of commands.
  std::string_view summary;
  // Further help, in lines.
  std::string_view details = {};
  // Examples, a line each.
  std::string_view examples;
  // For a write of any number of keys: how many arguments each takes.
  size_t words_per_key = 0;
  // If not, it works whatever the TLS variables say, since their files may not exist yet.
  bool needs_cluster = true;
  // If not, it ignores --trace.
  bool traceable = true;
  // Whether its exit code may be that of a program that it runs.
  bool passes_exit_code = false;
  // Its heading in help. The list in commands.cc sets it.
  std::string_view group = {};
};

const std::vector<Command>& Commands(NodeControl control);
// Flags that every command understands, and flags that only the shell's command line knows.
const std::vector<Flag>& CommonFlags();
const std::vector<Flag>& StartFlags();

// Finds a command by its name or alias; returns null when there is none.
const Command* FindCommand(std::string_view name, NodeControl control);

// How far the first of a command's arguments name a subcommand.
struct SubcommandMatch {
  size_t words = 0;
  // The subcommands whose names start with these words.
  std::vector<const Subcommand*> candidates;
  // The words that can continue the name; none if it is complete.
  std::vector<std::string> next_words;
};
SubcommandMatch MatchSubcommand(const Command& command, const std::vector<Word>& arguments);
// The command's flags that any of `subcommands` takes.
std::vector<Flag> SubcommandFlags(const Command& command, const std::vector<const Subcommand*>& subcommands);

// Returns "set KEY VALUE [--if-absent] ...", on one line.
std::string UsageOf(const Command& command);
std::string UsageOf(const Command& command, const Subcommand& subcommand);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_COMMANDS_H_
