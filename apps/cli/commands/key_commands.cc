// The commands that read and write keys.
#include "apps/cli/commands/command_groups.h"

namespace troupe {

std::vector<Command> KeyCommands() {
  const Flag from = {"--from", "KEY", "only this key and those above it", Argument::Kind::kKey};
  const Flag to = {"--to", "KEY", "only the keys below this one", Argument::Kind::kKey};
  const Flag reverse = {"--reverse", "", "print the same keys in descending order"};
  const Flag snapshot = {"--snapshot", "", "read all keys at one point in time"};
  return {
      {.id = CommandId::kGet,
       .name = "get",
       .alias = "mget",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Argument::Kind::kKey, .repeated = true}},
       .flags = {{"--max-age", "TIME", "allow a stale read from any replica, at most TIME old; any for no limit",
                  Argument::Kind::kText},
                 {"--together", "", "read all keys at one point in time; at most 1,000 keys and 2 MiB"}},
       .summary = "print the values of keys",
       .details = "Reads are linearizable unless --max-age is given. --together needs cluster version 11.\n"
                  "A missing key prints (not found) on stderr, or a null value in JSON, and exits with 1.\n"
                  "-o raw prints only the bytes of the value, without a trailing newline.",
       .examples = "get user:1\nget user:1 user:2 --together -o json"},
      {.id = CommandId::kSet,
       .name = "set",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Argument::Kind::kKey}, {.name = "VALUE", .kind = Argument::Kind::kValue}},
       .flags = {{"--if-absent", "", "write only if the key does not exist"},
                 {"--if-present", "", "write only if the key exists"},
                 {"--if-version", "N", "write only if the key has this version; 0 if it must not exist",
                  Argument::Kind::kNumber},
                 {"--if-value", "V", "write only if the key has exactly this value", Argument::Kind::kValue},
                 {"--ttl", "TIME", "expire the key after this time, such as 90s, 24h or 30d", Argument::Kind::kText},
                 {"--lease", "ID", "delete the key when this lease expires or is revoked; see help lease"}},
       .summary = "write a key",
       .details = "OK means that the write is on disk on a quorum of replicas. If the condition fails, nothing is\n"
                  "written and the exit code is 1. VALUE may be @FILE, or - for stdin; see help values.",
       .examples = "set user:1 \"Ada Lovelace\"\nset lock:a me --if-absent\nset logo @logo.png"},
      {.id = CommandId::kDel,
       .name = "del",
       .usage = "KEY..., or: del --prefix PREFIX [--dry-run], or: del --all [--dry-run]",
       .alias = "delete",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Argument::Kind::kKey, .optional = true, .repeated = true}},
       .flags = {{.name = "--prefix",
                  .value = "PREFIX",
                  .summary = "delete all keys that start with PREFIX",
                  .kind = Argument::Kind::kKey,
                  .value_optional = true},
                 {"--all", "", "allow an empty prefix, and so delete every key"},
                 {"--dry-run", "", "with --prefix or --all, only count the keys"}},
       .summary = "delete keys, or all keys with a prefix",
       .details = "Exits with 1 if any KEY did not exist. The other keys are still deleted.\n"
                  "Deleting a prefix is not atomic, and spares keys that are written after it has started. If it\n"
                  "is interrupted, run it again. It fails after --timeout (default 30s) without progress.\n"
                  "It deletes up to 1,000 keys at a time, and exits with 0 even if no key matched.",
       .examples = "del user:1\ndel user:1 user:2\ndel --prefix session: --dry-run"},
      {.id = CommandId::kCas,
       .name = "cas",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Argument::Kind::kKey},
                     {.name = "OLD", .kind = Argument::Kind::kValue},
                     {.name = "NEW", .kind = Argument::Kind::kValue}},
       .flags = {},
       .summary = "compare and swap: write NEW if the value is OLD",
       .details = "If the value is not OLD, prints the current value, writes nothing and exits with 1.",
       .examples = "cas color blue green"},
      {.id = CommandId::kIncr,
       .name = "incr",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Argument::Kind::kKey},
                     {.name = "BY", .kind = Argument::Kind::kInteger, .optional = true}},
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
       .arguments = {{.name = "KEY", .kind = Argument::Kind::kKey}, {.name = "TIME", .optional = true}},
       .flags = {},
       .summary = "print the remaining TTL of a key, or set it to TIME",
       .details = "TIME is a duration such as 90s, 24h or 30d, or none to remove the TTL. A key never expires\n"
                  "early. While its shard is available, it expires at most a second late.\n"
                  "set without --ttl, mset and cas remove the TTL; incr keeps it.",
       .examples = "ttl session:7\nttl session:7 30m\nttl session:7 none"},
      {.id = CommandId::kList,
       .name = "list",
       .usage = "[PREFIX] [--FLAG...]",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "PREFIX", .kind = Argument::Kind::kKey, .optional = true}},
       .flags = {from,
                 to,
                 reverse,
                 {"--limit", "N", "print at most N keys; 0 for all (default 100)", Argument::Kind::kNumber},
                 {"--keys-only", "", "omit the values"},
                 {"--after", "TOKEN", "continue an earlier list with the same PREFIX and range"},
                 kWatchFlag},
       .summary = "list the keys that start with PREFIX, in byte order",
       .details = "A listing is not a snapshot: it may show writes that are made while it runs.\n"
                  "If more keys remain, stderr has the --after token of the next page.\n"
                  "--from, --to and --reverse need cluster version 11.",
       .examples = "list user: --limit=10\nlist --keys-only --limit=0\nlist log/ --to=log/2026 --reverse --limit=1"},
      {.id = CommandId::kCount,
       .name = "count",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "PREFIX", .kind = Argument::Kind::kKey, .optional = true}},
       .flags = {kWatchFlag},
       .summary = "count the keys that start with PREFIX",
       .details = "The count is exact and scans every matching key. For a quick estimate, use status.",
       .examples = "count\ncount user:"},
      {.id = CommandId::kMset,
       .name = "mset",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "KEY", .kind = Argument::Kind::kKey},
                     {.name = "VALUE", .kind = Argument::Kind::kValue, .repeated = true}},
       .flags = {{"--together", "", "write all keys or none"}},
       .summary = "write several keys, given as KEY VALUE pairs",
       .details = "Without --together, each key is written independently, and the keys that fail are reported.\n"
                  "With it, and below cluster version 11, all keys must have the same {tag}.",
       .examples = "mset a 1 b 2\nmset cart:7:total 12 cart:7:items 3 --together"},
      {.id = CommandId::kScan,
       .name = "scan",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "PREFIX", .kind = Argument::Kind::kKey, .optional = true}},
       .flags = {from, to, reverse, {"--keys-only", "", "omit the values"}, snapshot},
       .summary = "stream all keys that start with PREFIX",
       .details = "Like list --limit=0, but faster for many keys. Without --snapshot, each shard is read at its\n"
                  "own point in time, provided that the scan takes under a minute and the shard keeps its leader.\n"
                  "With it, the scan cannot resume, so it fails if a node that serves it stops.\n"
                  "--from, --to, --reverse and --snapshot need cluster version 11.",
       .examples = "scan\nscan user: --keys-only\nscan --from=a --to=n --snapshot"},
      {.id = CommandId::kExport,
       .name = "export",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "PREFIX", .kind = Argument::Kind::kKey, .optional = true}},
       .flags = {{"--after", "TOKEN", "resume a failed export"}, snapshot},
       .summary = "print keys and values as JSON Lines for import",
       .details = "Each line is a JSON object with key, value and, if the key has a TTL, ttl_ms. Bytes that are\n"
                  "not UTF-8 are written as key_base64 or value_base64.\n"
                  "Keys that are attached to a lease are skipped.\n"
                  "Without --snapshot, an export may include some concurrent writes and miss others. With it, an\n"
                  "export needs cluster version 11, and cannot resume.",
       .examples = "export >keys.jsonl\nexport user: --snapshot >users.jsonl"},
      {.id = CommandId::kImport,
       .name = "import",
       .alias = "",
       .group = "Keys",
       .arguments = {{.name = "FILE"}},
       .flags = {{"--from-line", "N", "resume a failed import at line N", Argument::Kind::kNumber},
                 {"--format", "FORMAT", "jsonl for an export (default), etcd or consul"},
                 {"--allow-empty", "", "etcd: accept input that looks like that of --keys-only"}},
       .summary = "write the keys from an export, from etcd or from Consul",
       .details = "FILE may be - for stdin. Each line is a JSON object in UTF-8 with the strings key and value,\n"
                  "and an optional ttl_ms. The output of list -o json also works; lines with a lease are skipped.\n"
                  "Existing keys are overwritten, so an import can be repeated. Versions are not preserved.\n"
                  "The import stops at the first invalid line. Unknown fields are ignored with a warning.\n"
                  "--format=etcd reads the output of: etcdctl get --prefix PREFIX -w json\n"
                  "--format=consul reads the output of: consul kv export PREFIX\n"
                  "Both name and skip the keys with a lease, and those beyond a limit, which gives exit code 5.",
       .examples = "import keys.jsonl\nimport --format=etcd etcd.json\nimport --format=consul consul.json"},
  };
}

}  // namespace troupe
