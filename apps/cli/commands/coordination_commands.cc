// The commands for watches, transactions, leases, locks and elections.
#include "apps/cli/commands/command_groups.h"

namespace troupe {

std::vector<Command> CoordinationCommands() {
  const Argument lock_name = {.name = "NAME", .kind = Argument::Kind::kBytes};
  const Argument command = {.name = "COMMAND", .kind = Argument::Kind::kBytes, .optional = true, .repeated = true};
  const Flag ttl = {"--ttl", "TIME", "the lease's TTL: how long a crashed holder blocks the others (default 10s)"};
  const Flag wait = {"--wait", "TIME", "give up after this time and exit with 124; 0 to try once (default: no limit)"};
  return {
      {.id = CommandId::kWatch,
       .name = "watch",
       .alias = "",
       .group = "Coordination",
       .arguments = {{.name = "PREFIX", .kind = Argument::Kind::kKey, .optional = true}},
       .flags = {{"--exact", "", "watch one key instead of a prefix"},
                 {"--initial", "", "print the existing keys first"},
                 {"--cursor", "C", "resume an earlier watch of the same PREFIX"},
                 {"--keys-only", "", "omit the values"},
                 {"--limit", "N", "exit after N events", Argument::Kind::kNumber}},
       .summary = "print each change of the keys that start with PREFIX",
       .details = "An event is put, delete or expire. Events are in order within a shard, and so for one key or\n"
                  "{tag}. After a node fails, the watch resumes with no gap or duplicate. When it ends, it prints\n"
                  "its cursor on stderr. With -o json, the last event of each batch has the cursor too.\n"
                  "If --limit cuts a batch, the cursor lies before it, and a note says how many events will repeat.\n"
                  "A cursor overrides --initial, and may be empty with it, so that a script can always pass both.\n"
                  "To repeat a listing instead, use its flag --watch.",
       .examples = "watch config/ --initial -o json\nwatch config/mode --exact --limit=1"},
      {.id = CommandId::kTxn,
       .name = "txn",
       .alias = "",
       .group = "Coordination",
       .arguments = {{.name = "FILE", .optional = true}},
       .flags = {{"--if", "TEST", "a comparison; all of them must hold", Argument::Kind::kBytes},
                 {"--then", "OP", "an operation to run if they hold", Argument::Kind::kBytes},
                 {"--else", "OP", "an operation to run otherwise", Argument::Kind::kBytes}},
       .summary = "compare, read and write keys atomically",
       .details = "TEST  value KEY = VALUE, version KEY = N (also != < >), exists KEY, missing KEY\n"
                  "OP    get KEY, set KEY VALUE [--ttl=TIME|--lease=ID], del [--prefix] KEY, incr KEY [BY]\n"
                  "Each flag may be repeated, and its words are quoted as in help values. Values compare as bytes.\n"
                  "All keys need the same {tag} if an operation is del --prefix, or below cluster version 11.\n"
                  "Exits with 1 if a comparison does not hold. Instead of flags, FILE (- for stdin) may hold JSON:\n"
                  "  {\"if\": [{\"key\": \"k\", \"version\": 3}], \"else\": [{\"op\": \"get\", \"key\": \"k\"}],\n"
                  "   \"then\": [{\"op\": \"set\", \"key\": \"k\", \"value\": \"v\"}]}",
       .examples = "txn --if 'version a = 3' --then 'incr a -30' --then 'incr b 30'\n"
                   "txn transfer.json -o json"},
      {.id = CommandId::kLease,
       .name = "lease",
       .usage = "SUBCOMMAND [--once]",
       .alias = "",
       .group = "Coordination",
       .arguments = {{.name = "SUBCOMMAND", .kind = Argument::Kind::kLeaseAction},
                     {.name = "TTL or ID", .optional = true}},
       .flags = {{"--once", "", "keepalive: renew once and exit"}},
       .summary = "grant, renew, revoke and list leases",
       .details = "lease grant TTL       create a lease with a TTL from 1s to 30d, and print its ID\n"
                  "lease keepalive ID    renew it after each third of its TTL until Ctrl-C\n"
                  "lease revoke ID       delete it, and return once its keys are deleted\n"
                  "lease show ID         print its remaining time and up to 1,000 keys\n"
                  "lease list            print all leases\n"
                  "set --lease=ID attaches a key, which is deleted when the lease expires or is revoked.\n"
                  "The exit code is 1 if the lease does not exist, and 125 if keepalive loses it.\n"
                  "A later set without --lease detaches the key. In the plain format, times are in milliseconds.",
       .examples = "lease grant 30s\nlease keepalive 3f2a9c0d5e7b1846"},
      {.id = CommandId::kLock,
       .name = "lock",
       .usage = "NAME [--ttl=TIME] [--wait=TIME] [-- COMMAND...]",
       .alias = "",
       .group = "Coordination",
       .arguments = {lock_name, command},
       .flags = {ttl, wait},
       .summary = "run a command under a lock, or hold the lock until Ctrl-C",
       .details = "Waiters get the lock in the order of their arrival. COMMAND runs without a shell. It finds the\n"
                  "fencing token in TROUPE_LOCK_TOKEN, and also gets TROUPE_LOCK_KEY, TROUPE_LOCK_LEASE and\n"
                  "TROUPE_LOCK_NAME. Signals and its exit code are passed on, and processes that it leaves\n"
                  "running are stopped before the lock is released.\n"
                  "If the lock is lost, or its lease is not renewed in time, the command and its children get\n"
                  "SIGTERM and then SIGKILL, and the exit code is 125.",
       .examples = "lock backup -- ./backup.sh --full\nlock cron/report --wait=0 -- make report"},
      {.id = CommandId::kElect,
       .name = "elect",
       .usage = "NAME [VALUE] [--FLAG...] [-- COMMAND...]",
       .alias = "",
       .group = "Coordination",
       .arguments = {lock_name, {.name = "VALUE", .kind = Argument::Kind::kValue, .optional = true}, command},
       .flags = {ttl,
                 wait,
                 {"--observe", "", "print the leader and each later one, instead of campaigning"},
                 {"--limit", "N", "with --observe, exit after N leaders", Argument::Kind::kNumber}},
       .summary = "campaign for leadership with VALUE, or observe the leader",
       .details = "An election is a lock whose holder publishes VALUE, such as its address. The leader stays until\n"
                  "Ctrl-C, or until COMMAND exits. Signals, variables and exit codes are those of lock.",
       .examples = "elect scheduler host1:8080 -- ./scheduler\nelect scheduler --observe"},
  };
}

}  // namespace troupe
