// The commands that inspect and operate a cluster.
#include "apps/cli/commands/command_groups.h"

namespace troupe {

std::vector<Command> ClusterCommands() {
  return {
      {.id = CommandId::kMembers,
       .name = "members",
       .alias = "",
       .group = "Cluster",
       .arguments = {},
       .flags = {kWatchFlag},
       .summary = "list the nodes and their states",
       .details = "STATE is alive, suspect (not responding, about to be declared dead), dead or left (no longer\n"
                  "a member), as seen by the node that answers. SINCE is the time in that state. GENERATION is\n"
                  "the number of times the node has started.",
       .examples = "members\nmembers -o json"},
      {.id = CommandId::kShards,
       .name = "shards",
       .alias = "",
       .group = "Cluster",
       .arguments = {{.name = "N", .kind = Argument::Kind::kNumber, .optional = true}},
       .flags = {kWatchFlag},
       .summary = "list the shards with their leaders and replicas",
       .details = "With N, prints only that shard. SLOTS is the range of 16-bit key hashes that the shard owns, in\n"
                  "hexadecimal. BEHIND is the lag of the slowest replica, in log entries.",
       .examples = "shards\nshards 11"},
      {.id = CommandId::kWhere,
       .name = "where",
       .alias = "",
       .group = "Cluster",
       .arguments = {{.name = "KEY", .kind = Argument::Kind::kKey}},
       .flags = {kWatchFlag},
       .summary = "print the shard, leader and replicas of a key",
       .details = "The key does not have to exist. Exits with 6 if the shard is unavailable.",
       .examples = "where user:1"},
      {.id = CommandId::kForget,
       .name = "forget",
       .alias = "",
       .group = "Cluster",
       .arguments = {{.name = "NODE", .kind = Argument::Kind::kNode}},
       .flags = {},
       .summary = "remove a dead node from the member list",
       .details = "Every node marks it as left, and status stops reporting it. Its replicas count as missing until\n"
                  "they are replaced. A live node cannot be removed: stop it first. It can rejoin later.\n"
                  "To remove a node that holds replicas, dead or alive, use decommission.",
       .examples = "forget n3"},
      {.id = CommandId::kActors,
       .name = "actors",
       .alias = "",
       .group = "Cluster",
       .arguments = {{.name = "NAME-PREFIX", .kind = Argument::Kind::kText, .optional = true}},
       .flags = {{"--node", "NAME", "show only the actors on this node", Argument::Kind::kNode}, kWatchFlag},
       .summary = "list the actors on all nodes",
       .details = "MAILBOX shows the queued messages and the capacity. Unreachable nodes are reported on stderr.\n"
                  "Actors that ask and tell can call are listed with their messages; -o json adds the fields.\n"
                  "In the plain format, the messages are the tenth column, after the last failure.\n"
                  "For virtual actors (TYPE:ID), use actor list.",
       .examples = "actors\nactors shard/ --node=n2"},
      {.id = CommandId::kStatus,
       .name = "status",
       .alias = "",
       .group = "Cluster",
       .arguments = {},
       .flags = {{"--wait", "STATE", "wait until the cluster is healthy or balanced, for at most --timeout",
                  Argument::Kind::kText},
                 kWatchFlag},
       .summary = "print the health and balance of the cluster",
       .details = "Exits with 6 if the cluster is not healthy. With --wait=balanced it exits with 6 if the cluster\n"
                  "is not balanced instead, and --timeout defaults to 30s.\n"
                  "The key count is exact up to 2,048 keys per shard. Above that it is sampled, with a standard\n"
                  "error of at most 5%, or more just after a restart or a mass deletion.",
       .examples = "status\nstatus --wait=healthy --timeout=60s\nstatus --wait=balanced --timeout=30m"},
      {.id = CommandId::kTree,
       .name = "tree",
       .alias = "",
       .group = "Cluster",
       .arguments = {},
       .flags = {{"--node", "NAME", "show only the actors on this node", Argument::Kind::kNode}, kWatchFlag},
       .summary = "print the supervision tree of each node",
       .details = "Shows the handled and queued messages of each actor, and its last failure if it was restarted.",
       .examples = "tree\ntree --node=n2"},
      {.id = CommandId::kEvents,
       .name = "events",
       .alias = "",
       .group = "Cluster",
       .arguments = {},
       .flags = {{"--follow", "", "keep printing new events until Ctrl-C"},
                 {"--node", "NAME", "show only the events recorded by this node", Argument::Kind::kNode},
                 {"--limit", "N", "start with the last N events, at most 1000 (default 20)", Argument::Kind::kNumber}},
       .summary = "print recent events, such as elections, moves and failures",
       .details = "Each node keeps its last 10,000 events in memory. Timestamps come from its wall clock.",
       .examples = "events\nevents --follow --node=n2"},
      {.id = CommandId::kTrace,
       .name = "trace",
       .alias = "",
       .group = "Cluster",
       .arguments = {{.name = "ID"}},
       .flags = {},
       .summary = "print the spans of a recent trace, from all nodes",
       .details = "ID is what --trace printed, or the trace ID or traceparent of any sampled request. This also\n"
                  "shows spans that ended after the reply, such as those of an actor's outbox. Each node keeps\n"
                  "its last 8,192 spans in memory. Exits with 1 if there are none. Needs the monitor permission.\n"
                  "The plain columns are node, offset and duration in milliseconds, depth, name and details.",
       .examples = "trace 4bf92f3577b34da6a3ce929d0e0e4736\ntrace 4bf92f3577b34da6a3ce929d0e0e4736 -o json"},
      {.id = CommandId::kTop,
       .name = "top",
       .alias = "",
       .group = "Cluster",
       .arguments = {},
       .flags = {},
       .summary = "show request rates and latencies, updated every second",
       .details = "On a terminal, top fills the screen; press q to quit. Otherwise it prints every second.\n"
                  "Reads and writes are client requests, with their median (P50) and 99th percentile latency.\n"
                  "The row all has the latency of the slowest node. Lists and scans do not count as reads, and a\n"
                  "missing key, a false condition or an invalid request is not a failure.\n"
                  "With -o json, top prints one object per node and second.",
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
       .summary = "back up keys and actors; backup verify DIR checks a backup",
       .details = "A backup keeps values, versions, TTLs, users and durable actors, all from one point in time.\n"
                  "Below cluster version 11, each shard's keys are from a time of their own; the summary says so.\n"
                  "Leases and the keys that are attached to them, such as locks, are not backed up.\n"
                  "DIR is a directory on this machine. If it holds an earlier backup, only changed keys and keys\n"
                  "with TTLs are copied, and an interrupted backup leaves the previous one intact.\n"
                  "With - as DIR, backup writes a tar archive to standard output, and backup verify reads one.\n"
                  "The command fails after --timeout (default 30s) without progress; a pipe may stall for 10m.\n"
                  "backup verify exits with 6 if the backup is corrupt.",
       .examples = "backup /srv/backup\nbackup verify /srv/backup"},
      {.id = CommandId::kRestore,
       .name = "restore",
       .alias = "",
       .group = "Cluster",
       .arguments = {{.name = "DIR"}},
       .flags = {{"--again", "", "resume a restore: write missing keys, even deleted ones, and keep the rest"},
                 {"--mix", "", "like --again, even if another backup was restored into the cluster"},
                 {"--skip-users", "", "keep the cluster's users, roles and tokens instead of restoring the backup's"},
                 {"--skip-actors", "", "keep the cluster's durable actors instead of restoring the backup's"},
                 {"--above-revision", "N", "also raise revisions above N, such as the highest fencing token in use",
                  Argument::Kind::kNumber}},
       .summary = "restore a backup into an empty cluster",
       .details = "The whole backup is verified before anything is written. The cluster may have a different number\n"
                  "of nodes and shards. Each key gets the TTL that it had left at the time of the backup.\n"
                  "Keys keep their versions, and new versions are more than 2^32 above all those in the backup.\n"
                  "With - as DIR, it reads the archive of backup - from standard input, and needs its size in TMPDIR.\n"
                  "Durable actors are restored last. Keep their clients away until the restore has finished.\n"
                  "A key that exists keeps its value. To undo a write, delete the key and restore with --again.\n"
                  "With -o json, the result includes written_keys, kept_keys, differing_keys, revisions_above,\n"
                  "actors, actor_bytes and queued_messages.",
       .examples = "restore /srv/backup"},
  };
}

std::vector<Command> PlacementCommands() {
  const std::vector<Argument> node = {{.name = "NODE", .kind = Argument::Kind::kNode}};
  const Flag no_wait = {"--no-wait", "", "return once the change is committed"};
  return {
      {.id = CommandId::kRebalance,
       .name = "rebalance",
       .alias = "",
       .group = "Placement",
       .arguments = {{.name = "pause|resume", .kind = Argument::Kind::kRebalanceAction, .optional = true}},
       .flags = {{"--replicas", "N", "set the replication factor to 1, 3 or 5", Argument::Kind::kNumber}, kWatchFlag},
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
                  "the decommission continues, and the same command resumes the wait.\n"
                  "If the command is sent to the leaving node, later commands need another --endpoint.",
       .examples = "decommission n4\ndecommission n4 --cancel"},
      {.id = CommandId::kUpgrade,
       .name = "upgrade",
       .alias = "",
       .group = "Placement",
       .arguments = {{.name = "finalize", .kind = Argument::Kind::kUpgradeAction, .optional = true}},
       .flags = {},
       .summary = "show the cluster version, or finalize a rolling upgrade",
       .details = "SUPPORTS is the newest cluster version that a node can run, and FORMAT is that of its data\n"
                  "directory. Once every node runs the new release, finalize raises the cluster version and enables\n"
                  "the new features. A rollback is impossible afterwards. The command is safe to repeat.",
       .examples = "upgrade\nupgrade finalize"},
  };
}

}  // namespace troupe
