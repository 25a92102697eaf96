// The one table of commands and flags. Parsing, completion and help read it; a command that is not here does not exist.
#ifndef TROUPE_APPS_CLI_COMMANDS_COMMANDS_H_
#define TROUPE_APPS_CLI_COMMANDS_COMMANDS_H_

#include <string>
#include <string_view>
#include <vector>

namespace troupe {

enum class CommandId {
  kGet,
  kSet,
  kDel,
  kCas,
  kIncr,
  kTtl,
  kList,
  kCount,
  kMset,
  kScan,
  kExport,
  kImport,
  kWatch,
  kTxn,
  kLease,
  kLock,
  kElect,
  kMembers,
  kShards,
  kWhere,
  kForget,
  kActors,
  kStatus,
  kTree,
  kEvents,
  kTop,
  kTrace,
  kVerify,
  kBackup,
  kRestore,
  kRebalance,
  kDrain,
  kDecommission,
  kUpgrade,
  kAsk,
  kTell,
  kActor,
  kPublish,
  kSubscribe,
  kSubscriptions,
  kTopic,
  kPool,
  kAuth,
  kCerts,
  kKill,
  kStart,
  kCompletion,
  kHelp,
  kQuit
};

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
    // A command or another topic of help.
    kTopic,
    // A shell that can complete our commands.
    kShell,
    // The subcommands of actor, lease, topic, pool, rebalance and upgrade.
    kActorAction,
    kLeaseAction,
    kTopicAction,
    kPoolAction,
    kRebalanceAction,
    kUpgradeAction,
    // The two words of a subcommand of auth.
    kAuthSubject,
    kAuthAction,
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

struct Command {
  CommandId id = CommandId::kHelp;
  std::string_view name;
  // What follows the name in the usage line; empty when that is made of the arguments and flags.
  std::string_view usage = {};
  // Another name of the command; empty when there is none.
  std::string_view alias;
  std::string_view group;
  std::vector<Argument> arguments;
  std::vector<Flag> flags;
  // One line, for the list of commands.
  std::string_view summary;
  // Further help, in lines.
  std::string_view details;
  // Examples, a line each.
  std::string_view examples;
};

const std::vector<Command>& Commands(NodeControl control);
// Flags that every command understands, and flags that only the shell's command line knows.
const std::vector<Flag>& CommonFlags();
const std::vector<Flag>& StartFlags();

// Finds a command by its name or alias; returns null when there is none.
const Command* FindCommand(std::string_view name, NodeControl control);

// Returns "set KEY VALUE [--if-absent] ...", on one line.
std::string UsageOf(const Command& command);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_COMMANDS_H_
