#include "apps/cli/commands.h"

#include "absl/strings/str_cat.h"
#include "apps/cli/text.h"

namespace troupe {
namespace {

using Kind = Argument::Kind;

// Every command that lists something understands this one.
const Flag kWatch = {.name = "--watch",
                     .value = "2s",
                     .summary = "repeat the command at this interval (default 2s)",
                     .value_optional = true};

std::vector<Command> KeyCommands() {
  return {
      {.id = CommandId::kGet,
       .name = "get",
       .alias = "mget",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Kind::kKey, .repeated = true}},
       .flags = {{"--max-age", "TIME", "allow a stale read from any replica, at most TIME old; any for no limit",
                  Kind::kText}},
       .summary = "print the values of keys",
       .details = "Reads are linearizable unless --max-age is given.\n"
                  "A missing key prints (not found) on stderr, or a null value in JSON, and exits with 1.\n"
                  "-o raw prints only the bytes of the value, without a trailing newline.",
       .examples = "get user:1\nget user:1 user:2 -o json"},
      {.id = CommandId::kSet,
       .name = "set",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Kind::kKey}, {.name = "VALUE", .kind = Kind::kValue}},
       .flags = {{"--if-absent", "", "write only if the key does not exist"},
                 {"--if-present", "", "write only if the key exists"},
                 {"--if-version", "N", "write only if the key has this version", Kind::kNumber},
                 {"--if-value", "V", "write only if the key has exactly this value", Kind::kValue},
                 {"--ttl", "TIME", "expire the key after this time, such as 90s, 24h or 30d", Kind::kText}},
       .summary = "write a key",
       .details = "OK means that the write is on disk on a quorum of replicas. If the condition fails, nothing is\n"
                  "written and the exit code is 1. VALUE may be @FILE, or - for stdin; see help values.",
       .examples = "set user:1 \"Ada Lovelace\"\nset lock:a me --if-absent\nset logo @logo.png"},
      {.id = CommandId::kDel,
       .name = "del",
       .alias = "delete",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Kind::kKey, .repeated = true}},
       .flags = {},
       .summary = "delete keys",
       .details = "Exits with 1 if any key did not exist. The other keys are still deleted.",
       .examples = "del user:1\ndel user:1 user:2"},
      {.id = CommandId::kCas,
       .name = "cas",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Kind::kKey},
                     {.name = "OLD", .kind = Kind::kValue},
                     {.name = "NEW", .kind = Kind::kValue}},
       .flags = {},
       .summary = "compare and swap: write NEW if the value is OLD",
       .details = "If the value is not OLD, prints the current value, writes nothing and exits with 1.",
       .examples = "cas color blue green"},
      {.id = CommandId::kIncr,
       .name = "incr",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Kind::kKey}, {.name = "BY", .kind = Kind::kInteger, .optional = true}},
       .flags = {{"--ttl", "TIME", "if this creates the key, expire it after this time, such as 90s or 24h"}},
       .summary = "add BY (default 1) to an integer and print the result",
       .details = "A missing key counts as 0. BY may be negative. If the value is not an integer, or the result\n"
                  "overflows 64 bits, nothing is written and the exit code is 1.\n"
                  "An existing key keeps its TTL. --ttl needs cluster version 6; see help upgrade.",
       .examples = "incr visits\nincr stock:7 -2\nincr requests:ada --ttl=1m"},
      {.id = CommandId::kTtl,
       .name = "ttl",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Kind::kKey}, {.name = "TIME", .optional = true}},
       .flags = {},
       .summary = "print the remaining TTL of a key, or set it to TIME",
       .details = "TIME is a duration such as 90s, 24h or 30d, or none to remove the TTL. A key never expires\n"
                  "early. While its shard is available, it expires at most a second late.\n"
                  "set without --ttl, mset and cas remove the TTL; incr keeps it.",
       .examples = "ttl session:7\nttl session:7 30m\nttl session:7 none"},
      {.id = CommandId::kList,
       .name = "list",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "PREFIX", .kind = Kind::kKey, .optional = true}},
       .flags = {{"--limit", "N", "print at most N keys; 0 for all (default 100)", Kind::kNumber},
                 {"--keys-only", "", "omit the values"},
                 {"--after", "TOKEN", "continue an earlier list with the same PREFIX"},
                 kWatch},
       .summary = "list the keys that start with PREFIX, in byte order",
       .details = "Each page reads a snapshot of each shard. There is no snapshot across shards or pages.",
       .examples = "list user: --limit=10\nlist --keys-only --limit=0"},
      {.id = CommandId::kCount,
       .name = "count",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "PREFIX", .kind = Kind::kKey, .optional = true}},
       .flags = {kWatch},
       .summary = "count the keys that start with PREFIX",
       .details = "The count is exact and scans every matching key. For a quick estimate, use status.",
       .examples = "count\ncount user:"},
      {.id = CommandId::kMset,
       .name = "mset",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Kind::kKey}, {.name = "VALUE", .kind = Kind::kValue, .repeated = true}},
       .flags = {{"--together", "", "write atomically; all keys must have the same {tag}"}},
       .summary = "write several keys, given as KEY VALUE pairs",
       .details = "Without --together, each key is written independently, and the keys that fail are reported.",
       .examples = "mset a 1 b 2\nmset {cart:7}:total 12 {cart:7}:items 3 --together"},
      {.id = CommandId::kScan,
       .name = "scan",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "PREFIX", .kind = Kind::kKey, .optional = true}},
       .flags = {{"--keys-only", "", "omit the values"}},
       .summary = "stream all keys that start with PREFIX",
       .details = "Like list --limit=0, but faster for many keys. Each shard is read from one snapshot, provided\n"
                  "that the scan takes less than a minute and the shard keeps its leader.",
       .examples = "scan\nscan user: --keys-only"},
      {.id = CommandId::kExport,
       .name = "export",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "PREFIX", .kind = Kind::kKey, .optional = true}},
       .flags = {{"--after", "TOKEN", "resume a failed export"}},
       .summary = "print keys and values as JSON Lines for import",
       .details = "Each line is a JSON object with key, value and, if the key has a TTL, ttl_ms. Bytes that are\n"
                  "not UTF-8 are written as key_base64 or value_base64.\n"
                  "An export is not a snapshot: it may include some concurrent writes and miss others.",
       .examples = "export >keys.jsonl\nexport user: >users.jsonl"},
      {.id = CommandId::kImport,
       .name = "import",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "FILE"}},
       .flags = {{"--from-line", "N", "resume a failed import at line N", Kind::kNumber}},
       .summary = "write the keys from an export",
       .details = "FILE may be - for stdin. Each line is a JSON object in UTF-8 with the strings key and value,\n"
                  "and an optional ttl_ms. The output of list -o json also works.\n"
                  "Existing keys are overwritten, so an import can be repeated. Versions are not preserved.\n"
                  "The import stops at the first invalid line. Unknown fields are ignored with a warning.",
       .examples = "import keys.jsonl"},
  };
}

std::vector<Command> ClusterCommands() {
  return {
      {.id = CommandId::kMembers,
       .name = "members",
       .alias = "",
       .group = "Cluster",
       .arguments = {},
       .flags = {kWatch},
       .summary = "list the nodes and their states",
       .details = "STATE is alive, suspect (not responding, about to be declared dead), dead or left (shut down\n"
                  "gracefully), as seen by the node that answers. SINCE is the time in that state. GENERATION is\n"
                  "the number of times the node has started.",
       .examples = "members\nmembers -o json"},
      {.id = CommandId::kShards,
       .name = "shards",
       .alias = "",
       .group = "Cluster",
       .arguments = {{.name = "N", .kind = Kind::kNumber, .optional = true}},
       .flags = {kWatch},
       .summary = "list the shards with their leaders and replicas",
       .details = "With N, prints only that shard. SLOTS is the range of 16-bit key hashes that the shard owns, in\n"
                  "hexadecimal. COPIES lists the nodes with a replica. BEHIND is the lag of the slowest replica,\n"
                  "in log entries.",
       .examples = "shards\nshards 11"},
      {.id = CommandId::kWhere,
       .name = "where",
       .alias = "",
       .group = "Cluster",
       .arguments = {{.name = "KEY", .kind = Kind::kKey}},
       .flags = {kWatch},
       .summary = "print the shard, leader and replicas of a key",
       .details = "The key does not have to exist. Exits with 6 if the shard is unavailable.",
       .examples = "where user:1"},
      {.id = CommandId::kForget,
       .name = "forget",
       .alias = "",
       .group = "Cluster",
       .arguments = {{.name = "NODE", .kind = Kind::kNode}},
       .flags = {},
       .summary = "remove a dead node from the member list",
       .details = "Every node drops it, and status stops reporting it. Its replicas still count as missing until\n"
                  "they are replaced. A live node cannot be removed: stop it first. It can rejoin later.\n"
                  "To remove a node that holds replicas, dead or alive, use decommission.",
       .examples = "forget n3"},
      {.id = CommandId::kActors,
       .name = "actors",
       .alias = "",
       .group = "Cluster",
       .arguments = {{.name = "NAME-PREFIX", .kind = Kind::kText, .optional = true}},
       .flags = {{"--node", "NAME", "show only the actors on this node", Kind::kNode}, kWatch},
       .summary = "list the actors on all nodes",
       .details = "MAILBOX shows the queued messages and the capacity. Unreachable nodes are reported on stderr.\n"
                  "Actors that ask and tell can call are listed with their messages; -o json adds the fields.",
       .examples = "actors\nactors shard/ --node=n2"},
      {.id = CommandId::kStatus,
       .name = "status",
       .alias = "",
       .group = "Cluster",
       .arguments = {},
       .flags = {{"--wait", "STATE", "wait until the cluster is healthy or balanced, for at most --timeout",
                  Kind::kText},
                 kWatch},
       .summary = "print the health and balance of the cluster",
       .details = "Exits with 6 if the cluster is not healthy. With --wait=balanced it exits with 6 if the cluster\n"
                  "is not balanced instead, and --timeout defaults to 30s.",
       .examples = "status\nstatus --wait=healthy --timeout=60s\nstatus --wait=balanced --timeout=30m"},
      {.id = CommandId::kTree,
       .name = "tree",
       .alias = "",
       .group = "Cluster",
       .arguments = {},
       .flags = {{"--node", "NAME", "show only the actors on this node", Kind::kNode}, kWatch},
       .summary = "print the supervision tree of each node",
       .details = "Shows the handled and queued messages of each actor, and its last failure if it was restarted.",
       .examples = "tree\ntree --node=n2"},
      {.id = CommandId::kEvents,
       .name = "events",
       .alias = "",
       .group = "Cluster",
       .arguments = {},
       .flags = {{"--follow", "", "keep printing new events until Ctrl-C"},
                 {"--node", "NAME", "show only the events recorded by this node", Kind::kNode},
                 {"--limit", "N", "start with the last N events, at most 1000 (default 20)", Kind::kNumber}},
       .summary = "print recent events: members, problems, elections, moves, failures",
       .details = "Each node keeps its last 10,000 events in memory. Timestamps come from its wall clock.",
       .examples = "events\nevents --follow --node=n2"},
      {.id = CommandId::kTop,
       .name = "top",
       .alias = "",
       .group = "Cluster",
       .arguments = {},
       .flags = {},
       .summary = "show request rates and latencies, updated every second",
       .details = "On a terminal, top fills the screen; press q to quit. Otherwise it prints every second.\n"
                  "Reads and writes are client requests, with their median (P50) and 99th percentile latency.",
       .examples = "top\ntop -o json"},
      {.id = CommandId::kVerify,
       .name = "verify",
       .alias = "",
       .group = "Cluster",
       .arguments = {},
       .flags = {{"--full", "", "also verify the checksums of the data files on every live node"}},
       .summary = "check that all replicas hold the same data",
       .details = "The replicas of each shard hash their data at the same log index. Replicas that differ or cannot\n"
                  "be compared are reported, and the exit code is 6. Waits up to --timeout (default 30s) for a\n"
                  "replica.",
       .examples = "verify\nverify --full"},
      {.id = CommandId::kBackup,
       .name = "backup",
       .usage = "DIR, or: backup verify DIR",
       .alias = "",
       .group = "Cluster",
       .arguments = {{.name = "DIR or verify"}, {.name = "DIR", .optional = true}},
       .flags = {},
       .summary = "back up all keys to a local directory; backup verify DIR checks one",
       .details = "A backup keeps values, versions and TTLs. Each shard is read from one snapshot; there is no\n"
                  "snapshot across shards. If DIR holds an earlier backup, only changed data and data with TTLs\n"
                  "are copied. An interrupted backup leaves the previous one intact. The command fails after\n"
                  "--timeout (default 30s) without progress. backup verify exits with 6 if the backup is corrupt.",
       .examples = "backup /srv/backup\nbackup verify /srv/backup"},
      {.id = CommandId::kRestore,
       .name = "restore",
       .alias = "",
       .group = "Cluster",
       .arguments = {{.name = "DIR"}},
       .flags = {{"--again", "", "resume an interrupted restore; keys deleted in the meantime are restored too"}},
       .summary = "restore a backup into an empty cluster",
       .details = "The whole backup is verified before anything is written. The cluster may have a different number\n"
                  "of nodes and shards. Each key gets the TTL that it had left at the time of the backup.",
       .examples = "restore /srv/backup"},
  };
}

std::vector<Command> PlacementCommands() {
  const std::vector<Argument> node = {{.name = "NODE", .kind = Kind::kNode}};
  const Flag no_wait = {"--no-wait", "", "return once the change is committed"};
  return {
      {.id = CommandId::kRebalance,
       .name = "rebalance",
       .alias = "",
       .group = "Placement",
       .arguments = {{.name = "pause|resume", .kind = Kind::kRebalanceAction, .optional = true}},
       .flags = {{"--replicas", "N", "set the replication factor to 1, 3 or 5", Kind::kNumber}, kWatch},
       .summary = "show replica placement and moves, or pause and resume rebalancing",
       .details = "The cluster rebalances by itself. PLANNED is the number of replicas that a node will have after\n"
                  "all moves. Repairs and decommissions continue during a pause.",
       .examples = "rebalance\nrebalance pause\nrebalance --replicas=5"},
      {.id = CommandId::kDrain,
       .name = "drain",
       .alias = "",
       .group = "Placement",
       .arguments = node,
       .flags = {{"--undo", "", "let the node lead shards again"}, no_wait},
       .summary = "move all leaders off a node before maintenance",
       .details = "The node keeps its replicas, and stays drained across restarts until --undo. Waits until it leads\n"
                  "nothing. Exits with 6 if no replica can take over, or after --timeout (default 30s) without\n"
                  "progress.",
       .examples = "drain n2\ndrain n2 --undo"},
      {.id = CommandId::kDecommission,
       .name = "decommission",
       .alias = "",
       .group = "Placement",
       .arguments = node,
       .flags = {{"--cancel", "", "stop an unfinished decommission and keep the node"}, no_wait},
       .summary = "move all replicas off a node and remove it permanently",
       .details = "The node may be dead or alive; a live one exits at the end. The command is refused if the other\n"
                  "nodes cannot keep the replication factor. It waits however long the moves take. After Ctrl-C\n"
                  "the decommission continues, and the same command resumes the wait.",
       .examples = "decommission n4\ndecommission n4 --cancel"},
      {.id = CommandId::kUpgrade,
       .name = "upgrade",
       .alias = "",
       .group = "Placement",
       .arguments = {{.name = "finalize", .kind = Kind::kUpgradeAction, .optional = true}},
       .flags = {},
       .summary = "show the cluster version, or finalize a rolling upgrade",
       .details = "SUPPORTS is the newest cluster version that a node can run, and FORMAT is that of its data\n"
                  "directory. Once every node runs the new release, finalize raises the cluster version and enables\n"
                  "the new features. A rollback is impossible afterwards. The command is safe to repeat.",
       .examples = "upgrade\nupgrade finalize"},
  };
}

std::vector<Command> ActorCommands() {
  const std::vector<Argument> arguments = {{.name = "ACTOR", .kind = Kind::kActor},
                                           {.name = "MESSAGE", .kind = Kind::kMessage},
                                           {.name = "JSON", .kind = Kind::kValue, .optional = true}};
  const Flag node = {"--node", "NAME", "call the actor's instance on this node", Kind::kNode};
  return {
      {.id = CommandId::kAsk,
       .name = "ask",
       .alias = "",
       .group = "Actors",
       .arguments = arguments,
       .flags = {node},
       .summary = "send a message to an actor and print its reply as JSON",
       .details = "The command actors lists the actors and their messages. JSON holds the message's fields, and\n"
                  "defaults to {}. It may be @FILE, or - for stdin.\n"
                  "The message is delivered at most once, and an error says whether it may have been delivered.\n"
                  "Exits with 1 if the actor does not exist or replies with an error.",
       .examples = "ask calculator Add '{\"n\":5}'\nask calculator GetValue --node=n2"},
      {.id = CommandId::kTell,
       .name = "tell",
       .alias = "",
       .group = "Actors",
       .arguments = arguments,
       .flags = {node},
       .summary = "send a message to an actor without waiting for a reply",
       .details = "OK means that the message is in the actor's mailbox, not that it was handled. The arguments and\n"
                  "errors are those of ask.",
       .examples = "tell calculator Add '{\"n\":5}'\ntell calculator Add @message.json"},
  };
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
       .flags = {},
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
    for (Command& command : ClusterCommands()) all->push_back(std::move(command));
    for (Command& command : PlacementCommands()) all->push_back(std::move(command));
    for (Command& command : ActorCommands()) all->push_back(std::move(command));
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
      {.name = "--help", .value = "", .summary = "show help for the command", .short_name = "-h"},
  };
  return *flags;
}

const std::vector<Flag>& StartFlags() {
  static const std::vector<Flag>* const flags = new std::vector<Flag>{
      {"--endpoint", "A,B,...", "nodes to try in order, as HOST:PORT (default 127.0.0.1:7101)"},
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
