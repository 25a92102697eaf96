#include "apps/cli/commands.h"

#include "absl/strings/str_cat.h"
#include "apps/cli/text.h"

namespace troupe {
namespace {

using Kind = Argument::Kind;

// Every command that lists something understands this one.
const Flag kWatch = {
    .name = "--watch", .value = "2s", .summary = "show it again and again, at this pace", .value_optional = true};

std::vector<Command> KeyCommands() {
  return {
      {.id = CommandId::kGet,
       .name = "get",
       .alias = "mget",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Kind::kKey, .repeated = true}},
       .flags = {{"--max-age", "TIME", "an answer that old will do, from any copy; or any", Kind::kText}},
       .summary = "print the values of keys",
       .details = "A key that does not exist: (not found) on stderr, null in json, exit code 1.\n"
                  "-o raw prints the value's bytes and nothing else, no newline either.",
       .examples = "get user:1\nget user:1 user:2 -o json"},
      {.id = CommandId::kSet,
       .name = "set",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Kind::kKey}, {.name = "VALUE", .kind = Kind::kValue}},
       .flags = {{"--if-absent", "", "only if the key does not exist"},
                 {"--if-present", "", "only if the key exists"},
                 {"--if-version", "N", "only if the key has this version", Kind::kNumber},
                 {"--if-value", "V", "only if the key has exactly this value", Kind::kValue},
                 {"--ttl", "TIME", "the key ends after this time, as in 90s, 24h or 30d", Kind::kText}},
       .summary = "write a key",
       .details = "OK means that it is on disk. A condition that does not hold: no, exit code 1, nothing written.\n"
                  "VALUE may be @FILE or - (standard input): help values.",
       .examples = "set user:1 \"Ada Lovelace\"\nset lock:a me --if-absent\nset logo @logo.png"},
      {.id = CommandId::kDel,
       .name = "del",
       .alias = "delete",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Kind::kKey, .repeated = true}},
       .flags = {},
       .summary = "remove keys",
       .details = "Exit code 0 when all of them existed, 1 when one did not; the others are removed all the same.",
       .examples = "del user:1\ndel user:1 user:2"},
      {.id = CommandId::kCas,
       .name = "cas",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Kind::kKey},
                     {.name = "OLD", .kind = Kind::kValue},
                     {.name = "NEW", .kind = Kind::kValue}},
       .flags = {},
       .summary = "write NEW if the value is OLD",
       .details = "It is not: no with the value that is there, exit code 1, nothing written.",
       .examples = "cas color blue green"},
      {.id = CommandId::kIncr,
       .name = "incr",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Kind::kKey}, {.name = "BY", .kind = Kind::kInteger, .optional = true}},
       .flags = {},
       .summary = "add BY (1) to a number, and print the sum",
       .details = "A key that does not exist counts as 0. BY may be negative. If the value is no whole number, or the\n"
                  "sum does not fit 64 bits: no, exit code 1, nothing written.",
       .examples = "incr visits\nincr stock:7 -2"},
      {.id = CommandId::kTtl,
       .name = "ttl",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Kind::kKey}, {.name = "TIME", .optional = true}},
       .flags = {},
       .seldom = true,
       .summary = "print how long a key has left, or let it end after TIME",
       .details =
           "TIME is as in 90s, 24h or 30d; none lets the key stay. A key never ends early, and at most a second late.\n"
           "Another set without --ttl, or a cas, lets the key stay, too; incr does not change its end.",
       .examples = "ttl session:7\nttl session:7 30m\nttl session:7 none"},
      {.id = CommandId::kList,
       .name = "list",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "PREFIX", .kind = Kind::kKey, .optional = true}},
       .flags = {{"--limit", "N", "at most N keys, 0: all (100)", Kind::kNumber},
                 {"--keys-only", "", "leave the values out"},
                 {"--after", "TOKEN", "go on where a list with the same PREFIX ended"},
                 kWatch},
       .summary = "print the keys that begin with PREFIX, in byte order",
       .details = "Each shard is read at one moment, but not all shards at the same.",
       .examples = "list user: --limit=10\nlist --keys-only --limit=0"},
      {.id = CommandId::kCount,
       .name = "count",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "PREFIX", .kind = Kind::kKey, .optional = true}},
       .flags = {kWatch},
       .seldom = true,
       .summary = "count the keys that begin with PREFIX",
       .details = "The keys are looked at one by one: status estimates how many there are at once.",
       .examples = "count\ncount user:"},
      {.id = CommandId::kMset,
       .name = "mset",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Kind::kKey}, {.name = "VALUE", .kind = Kind::kValue, .repeated = true}},
       .flags = {{"--together", "", "all or none of them; the keys share a {tag}"}},
       .seldom = true,
       .summary = "write several keys: KEY VALUE KEY VALUE...",
       .details = "Each is written for itself, and those that cannot be are named.",
       .examples = "mset a 1 b 2\nmset {cart:7}:total 12 {cart:7}:items 3 --together"},
      {.id = CommandId::kScan,
       .name = "scan",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "PREFIX", .kind = Kind::kKey, .optional = true}},
       .flags = {{"--keys-only", "", "leave the values out"}},
       .seldom = true,
       .summary = "print all keys that begin with PREFIX, as they come",
       .details = "As list --limit=0, but faster for many keys. What a shard gives is of one moment if it takes less\n"
                  "than a minute.",
       .examples = "scan\nscan user: --keys-only"},
      {.id = CommandId::kExport,
       .name = "export",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "PREFIX", .kind = Kind::kKey, .optional = true}},
       .flags = {{"--after", "TOKEN", "go on where an export that failed ended"}},
       .seldom = true,
       .summary = "print all keys with their values, as lines for import",
       .details = "A line is a JSON object with key and value; what is not UTF-8 stands as key_base64, value_base64.\n"
                  "Each shard is read at one moment, but not all shards at the same.",
       .examples = "export >keys.jsonl\nexport user: >users.jsonl"},
      {.id = CommandId::kImport,
       .name = "import",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "FILE"}},
       .flags = {{"--from-line", "N", "go on where an import that failed ended", Kind::kNumber}},
       .seldom = true,
       .summary = "write the keys of an export",
       .details = "Keys that exist are written over, and versions begin anew, so that to repeat an import does no\n"
                  "harm. FILE may be - (standard input). The lines of list -o json do as well.\n"
                  "Each line is a JSON object in UTF-8: key and value are strings, and ttl_ms is optional.\n"
                  "The first bad line stops the import. Unknown fields are ignored with a warning.",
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
       .summary = "print the nodes and whether they are alive",
       .details = "STATE is alive, suspect (it does not answer and is dead soon), dead or left (it said goodbye), as\n"
                  "the node that was asked sees it, and SINCE how long so. GENERATION counts a node's starts.",
       .examples = "members\nmembers -o json"},
      {.id = CommandId::kShards,
       .name = "shards",
       .alias = "",
       .group = "Cluster",
       .arguments = {{.name = "N", .kind = Kind::kNumber, .optional = true}},
       .flags = {kWatch},
       .summary = "print which shard lives where",
       .details = "SLOTS are the 16 bits of the keys' hashes that are the shard's, in hexadecimal. BEHIND is how many\n"
                  "entries of its log the copy that is furthest behind lacks.",
       .examples = "shards\nshards 11"},
      {.id = CommandId::kWhere,
       .name = "where",
       .alias = "",
       .group = "Cluster",
       .arguments = {{.name = "KEY", .kind = Kind::kKey}},
       .flags = {kWatch},
       .summary = "print the shard of a key, and who serves it",
       .details = "The key need not exist.",
       .examples = "where user:1"},
      {.id = CommandId::kForget,
       .name = "forget",
       .alias = "",
       .group = "Cluster",
       .arguments = {{.name = "NODE", .kind = Kind::kNode}},
       .flags = {},
       .seldom = true,
       .summary = "forget a dead node that does not come back",
       .details =
           "All nodes forget it, and status no longer misses it. Copies of shards that it held are still missed.\n"
           "A node that answers is not forgotten: stop it first. It may join again later.",
       .examples = "forget n3"},
      {.id = CommandId::kActors,
       .name = "actors",
       .alias = "",
       .group = "Cluster",
       .arguments = {{.name = "NAME-PREFIX", .kind = Kind::kText, .optional = true}},
       .flags = {{"--node", "NAME", "only those of this node", Kind::kNode}, kWatch},
       .summary = "print the actors of all nodes",
       .details = "MAILBOX is how many messages wait, and how many may. Nodes that cannot be asked: on stderr.",
       .examples = "actors\nactors shard/ --node=n2"},
      {.id = CommandId::kStatus,
       .name = "status",
       .alias = "",
       .group = "Cluster",
       .arguments = {},
       .flags = {{"--wait", "healthy", "come back when it is healthy, or at --timeout", Kind::kText}, kWatch},
       .summary = "print how the cluster is",
       .details = "Exit code 6 when it is not healthy.",
       .examples = "status\nstatus --wait=healthy --timeout=60s"},
      {.id = CommandId::kTree,
       .name = "tree",
       .alias = "",
       .group = "Cluster",
       .arguments = {},
       .flags = {{"--node", "NAME", "only the actors of this node", Kind::kNode}, kWatch},
       .seldom = true,
       .summary = "print the actors of all nodes, each under its supervisor",
       .details = "Shows how many messages wait, and for actors that were restarted why, the last time.",
       .examples = "tree\ntree --node=n2"},
      {.id = CommandId::kEvents,
       .name = "events",
       .alias = "",
       .group = "Cluster",
       .arguments = {},
       .flags = {{"--follow", "", "go on with what happens from now on; Ctrl-C ends it"},
                 {"--node", "NAME", "only what this node has noted", Kind::kNode},
                 {"--limit", "N", "begin with the last N events, at most 1000 (20)", Kind::kNumber}},
       .seldom = true,
       .summary = "print what has happened: members, problems, elections, failures of actors",
       .details = "Each node keeps its last 10,000 events until it stops. Times are those of the nodes' clocks.",
       .examples = "events\nevents --follow --node=n2"},
      {.id = CommandId::kTop,
       .name = "top",
       .alias = "",
       .group = "Cluster",
       .arguments = {},
       .flags = {},
       .seldom = true,
       .summary = "show what the nodes do, every second",
       .details =
           "On a terminal a screen, which q leaves; elsewhere a line a second. Reads and writes are the calls of\n"
           "clients, with the times that half of them and 99 % of them did not exceed.",
       .examples = "top\ntop -o json"},
      {.id = CommandId::kVerify,
       .name = "verify",
       .alias = "",
       .group = "Cluster",
       .arguments = {},
       .flags = {{"--full", "", "also read all files on the nodes' disks, and check their checksums"}},
       .seldom = true,
       .summary = "compare all copies of all keys",
       .details =
           "Each copy of a shard takes hashes of its keys at the same place of the shard's log. Copies that differ\n"
           "or could not be compared are named: exit code 6. Waits for a copy for --timeout (30s).",
       .examples = "verify\nverify --full"},
      {.id = CommandId::kBackup,
       .name = "backup",
       .usage = "DIR, or: backup verify DIR",
       .alias = "",
       .group = "Cluster",
       .arguments = {{.name = "DIR or verify"}, {.name = "DIR", .optional = true}},
       .flags = {},
       .seldom = true,
       .summary = "copy all keys to DIR on this machine; backup verify DIR: see whether a backup is whole",
       .details =
           "Values, versions and the ends of keys are kept. Each shard is read at one moment, but not all shards at\n"
           "the same. Into the DIR of an earlier backup only what has changed is copied, and what has an end. A\n"
           "backup that is cut off leaves the one before it whole. Gives up when nothing comes for --timeout (30s).\n"
           "A damaged backup: exit code 6.",
       .examples = "backup /srv/backup\nbackup verify /srv/backup"},
      {.id = CommandId::kRestore,
       .name = "restore",
       .alias = "",
       .group = "Cluster",
       .arguments = {{.name = "DIR"}},
       .flags = {{"--again", "", "go on with a restore that was cut off; keys deleted since come back"}},
       .seldom = true,
       .summary = "write the keys of a backup into an empty cluster",
       .details =
           "The cluster may have another number of nodes and shards. Keys with an end have as long left as when\n"
           "the backup was made. Nothing is written before the whole backup is checked.",
       .examples = "restore /srv/backup"},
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
       .summary = "end a node without a warning, as a power failure does",
       .details = "What was answered is on its disk: start brings it back.",
       .examples = "kill n2"},
      {.id = CommandId::kStart,
       .name = "start",
       .alias = "",
       .group = "Nodes",
       .arguments = node,
       .flags = {},
       .summary = "start a node that was killed",
       .details = "Comes back when it serves.",
       .examples = "start n2"},
  };
}

std::vector<Command> OtherCommands() {
  return {
      {.id = CommandId::kHelp,
       .name = "help",
       .alias = "",
       .group = "This program",
       .arguments = {{.name = "TOPIC", .kind = Kind::kTopic, .optional = true}},
       .flags = {},
       .summary = "explain a command, values, output or exit-codes",
       .details = "",
       .examples = "help set\nhelp exit-codes"},
      {.id = CommandId::kCompletion,
       .name = "completion",
       .alias = "",
       .group = "This program",
       .arguments = {{.name = "SHELL", .kind = Kind::kShell}},
       .flags = {},
       .seldom = true,
       .summary = "print what lets a shell complete these commands: bash, zsh or fish",
       .details = "Completes flags, nodes and keys, too.",
       .examples = "completion bash >~/.local/share/bash-completion/completions/troupe\n"
                   "completion fish >~/.config/fish/completions/troupe.fish"},
      {.id = CommandId::kQuit,
       .name = "quit",
       .alias = "exit",
       .group = "This program",
       .arguments = {},
       .flags = {},
       .summary = "leave; so does Ctrl-D",
       .details = "",
       .examples = "quit"},
  };
}

}  // namespace

const std::vector<Command>& Commands(NodeControl control) {
  const auto table = [](bool with_nodes) {
    auto* const all = new std::vector<Command>(KeyCommands());
    for (Command& command : ClusterCommands()) all->push_back(std::move(command));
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
      {"--output", "FORMAT", "-o: table, plain, json or raw (table on a terminal, plain in a pipe)"},
      {"--timeout", "TIME", "how long to wait for an answer, as in 500ms (5s; TROUPE_TIMEOUT)"},
      {"--color", "WHEN", "auto, always or never (auto; NO_COLOR)"},
      {"--help", "", "-h: explain the command"},
  };
  return *flags;
}

const std::vector<Flag>& StartFlags() {
  static const std::vector<Flag>* const flags = new std::vector<Flag>{
      {"--endpoint", "A,B,...", "nodes to try in turn, HOST:PORT (127.0.0.1:7101; TROUPE_ENDPOINT)"},
      {"--command", "TEXT", "-c: run commands, with ; between them, and exit"},
      {"--keep-going", "", "-c and scripts: go on after a command that fails"},
      {"--version", "", "print the version"},
      {.name = "--node-control",
       .value = "PROGRAM",
       .summary = "what kill and start run, as PROGRAM kill n2",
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
