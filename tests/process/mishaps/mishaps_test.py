"""Operators' mistakes and failures of the environment. After each, one of two things must hold:

1. Keys, a lock, a watch, a job and a topic work, and everything acknowledged survives a restart of all nodes.
2. Within a minute, `status` names the cause, and a metric behind a shipped alert shows it. Following the printed remedy
   leads to 1, or states what was lost.

Of a node that cannot start, `status` knows only that it is down. The node's own error must then say why.
outcomes.py explains a row's fields. A link leads to a report of the same mishap in etcd or Consul.
"""

import os

import claims
import etcd_api
import node
import outcomes
from outcomes import Row
from steps import (
    add_node_in_place_of, change_address, create_state_pool, etcd_puts, etcd_watch_must_list_again, fill_volume, follow,
    free_volume, freeze, hang_disks, interrupt, kill, kill_worker, leak_connections, loses_locks, loses_recent_writes,
    mount_empty_volume, mount_volume, put_into_keyspace, refuses_writes, release_disks, restart, rewrites, run,
    serves_no_data, sh, start, start_fails, start_worker, status_says, stop, stranger_fails, swap_addresses, told,
    write_large_values,
)

ALL = "n1 n2 n3"
N3_IS_DOWN = r"n3\b.* (is dead|has left|is missing)"
JUMPING_CLOCK = node.clean_environment(LD_PRELOAD=os.path.join(node.RUNFILES, "tests/process/libjumping_clock.so"))

REINITIALIZE_N3 = [start_fails("n3", "--reinitialize"), start("n3", "--reinitialize")]
BACK_UP = follow("troupe backup", DIR="saved")
SMALL_KEYSPACE = [restart("n3", etcd_api.LISTEN), run("troupe keyspace create default --quota=100kB")]
RAISE_QUOTA = [follow("troupe keyspace set"), put_into_keyspace("n3", 1)]
SAVED_KEYSPACE = [restart("n2", etcd_api.LISTEN), run("troupe status --wait=balanced"), etcd_puts("a", then_lists="a"),
                  run("troupe backup saved"), etcd_puts("b", then_lists="a b")]
ROLL_BACK = "troupe restore saved --keyspace=default"
SPLIT = run("troupe rebalance --shards=5")
SPLIT_ENDS = status_says(r"Data\t5 shards.*\n(History.*\n)?Placement\tbalanced")

TABLE = [
    # Files change under a running node.
    Row("cleanup_job_deletes_logs", [sh("find n? -name '*.log' -delete"), rewrites(ALL)], quick=True),
    Row("logrotate_truncates_logs", [sh("truncate -s0 n?/log/*.log"), rewrites(ALL)]),
    Row("logrotate_renames_log", [sh("for f in n3/log/*.log; do mv $f $f.1; touch $f; done"), rewrites("n3")]),
    Row("files_replaced_by_copies", [sh("for f in n3/*/*; do cp $f copy; mv copy $f; done"), rewrites("n3")]),
    Row("manifests_deleted", [sh("rm n?/*/MANIFEST-*"), rewrites(ALL)]),
    Row("manifest_truncated", [sh("truncate -s10 n3/*/MANIFEST-*"), rewrites("n3")]),
    Row("current_files_deleted", [sh("rm n?/*/CURRENT"), rewrites(ALL)]),
    Row("identity_files_deleted", [sh("rm n?/{NODE,STORE,log.mark}"), rewrites(ALL)]),
    Row("node_file_overwritten", [sh("cp n1/NODE n3/NODE"), rewrites("n3")]),
    Row("one_directory_deleted", [sh("rm -r n3"), rewrites("n3")]),
    Row("text_logs_deleted", [sh("rm n?/*/LOG")]),
    # https://github.com/etcd-io/etcd/issues/13521
    Row("all_directories_deleted", [sh("rm -r n?"), rewrites(ALL)], given=[restart(ALL)]),
    Row("tables_deleted", [sh("rm n?/state/*.sst"), rewrites(ALL)], given=[restart(ALL)]),
    Row("table_truncated", [sh("truncate -s100 n3/state/*.sst")], given=[restart("n3")],
        cause=r"n3 has lost data files.*\.sst was truncated", alert="TroupeDataFilesLost",
        remedy=[BACK_UP, told("--reinitialize"), restart("n3", "--reinitialize")]),
    Row("directory_moved", [sh("mv n3 elsewhere")],
        cause="n3 was moved", alert="TroupeDataFilesLost", remedy=[BACK_UP, told("undo"), sh("mv -T elsewhere n3")]),
    Row("directory_replaced_by_a_copy", [sh("cp -a n3 copy; rm -r n3; mv copy n3")],
        cause="another directory is in its place", alert="TroupeDataFilesLost",
        remedy=[BACK_UP, told("undo"), sh("mv n3 copy"), rewrites("n3")]),
    Row("directories_become_files", [sh("rm -r n?; touch n1 n2 n3")],
        cause="(?s)(is not a directory.*){3}", alert="TroupeDataFilesLost",
        remedy=[refuses_writes(ALL), BACK_UP, told("undo"), sh("rm n?"), rewrites(ALL)]),
    Row("only_the_backup_survives", [sh("rm -r n?; touch n1 n2 n3")],
        cause="(?s)(is not a directory.*){3}", alert="TroupeDataFilesLost",
        remedy=[BACK_UP, loses_locks("(?i)lease"), kill(ALL), sh("rm n?"), start("n1", join=False), start("n2 n3"),
                run("troupe restore saved")]),

    # Files change while a node is down.
    Row("state_deleted", [kill("n3"), sh("rm -r n3/state"), start("n3")]),
    # https://github.com/etcd-io/etcd/issues/10254
    Row("disk_replaced", [kill("n3"), sh("rm -r n3"), start("n3")]),
    # https://github.com/etcd-io/etcd/issues/4012
    Row("log_ends_in_zeros", [kill("n3"), sh("truncate -s+4M n3/log/*.log"), start("n3")]),
    # https://github.com/etcd-io/etcd/issues/11220
    Row("log_corrupted", [kill("n3"), sh("echo junk | dd of=$(ls n3/log/*.log) bs=1 seek=999 conv=notrunc")],
        cause=N3_IS_DOWN, remedy=REINITIALIZE_N3),
    # https://github.com/etcd-io/etcd/issues/15699
    Row("log_deleted_after_a_crash", [kill("n3"), sh("rm n3/log/*.log")], cause=N3_IS_DOWN, remedy=REINITIALIZE_N3),
    # https://github.com/hashicorp/consul/issues/3489
    Row("node_file_empty", [kill("n3"), sh("truncate -s0 n3/NODE")], cause=N3_IS_DOWN, remedy=REINITIALIZE_N3),
    Row("log_volume_not_mounted", [kill("n3"), sh("mv n3/log volume; mkdir n3/log")],
        cause=N3_IS_DOWN, remedy=[start_fails("n3", "mount"), sh("mv -T volume n3/log"), start("n3")]),
    # https://github.com/etcd-io/etcd/issues/13509
    Row("directory_rolled_back", [kill("n3"), sh("rm -r n3; mv old n3")], given=[sh("cp -a n3 old"), restart("n3")],
        cause=N3_IS_DOWN,
        remedy=[start_fails("n3", "rolled back"), told("empty --data-dir"), sh("mv n3 old"), start("n3")]),
    Row("all_logs_deleted_after_a_stop", [stop(ALL), sh("rm n?/log/*.log")],
        cause="no node answers", alert="TroupeNodeDown",
        remedy=[start_fails(ALL, "troupe-node recover"), run("troupe-node recover --allow-data-loss --yes n1 n2 n3"),
                loses_recent_writes("at risk"), loses_locks("leases are revoked"), start(ALL)]),

    # A node starts with the wrong settings.
    Row("first_node_bootstraps_again", [kill("n1"), sh("mv n1 volume"), start("n1", join=False),
                                        status_says("another cluster", via="n1"), serves_no_data("n1")],
        cause=r"another cluster.*\bn1\b", remedy=[told("--join"), stop("n1"), sh("mv n1 wrong"), start("n1")]),
    Row("two_volumes_not_mounted", [kill("n1 n3"), sh("mkdir volumes; mv n1 n3 volumes"),
                                    start("n1 n3", await_ready=False)],
        cause="has changed its data directory",
        remedy=[told("previous data directory"), stop("n1 n3"), sh("rm -r n1 n3; mv volumes/* ."), start("n1 n3")]),
    Row("join_forgotten", [restart(ALL, join=False)]),
    Row("started_twice", [stranger_fails("n3", "n3", "is in use by")]),
    # https://github.com/hashicorp/consul/issues/13037
    Row("machine_cloned", [sh("cp -a n3 clone"), stranger_fails("n3", "clone", "was copied|is a copy")]),
    # https://github.com/hashicorp/consul/issues/841
    Row("host_renamed", [stop("n3"), stranger_fails("renamed", "n3", "belongs to node n3")],
        cause=N3_IS_DOWN, remedy=[told("--name"), start("n3")]),
    # https://github.com/hashicorp/consul/issues/1580
    Row("all_addresses_change", [kill(ALL), change_address(ALL), start(ALL)]),
    Row("addresses_swapped", [kill("n1 n3"), swap_addresses("n1", "n3"), start("n1 n3")]),
    # https://github.com/hashicorp/consul/issues/2142
    Row("wrong_address_advertised", [restart("n3", "--advertise=" + node.lasting_address())]),
    Row("two_wrong_addresses_advertised", [restart(n, "--advertise=" + node.lasting_address()) for n in ("n1", "n3")],
        cause="advertise|cannot reach each other", remedy=[told("advertise|network"), restart("n1 n3")]),

    Row("two_nodes_in_one_zone", [restart("n1 n2", "--zone=a"), restart("n3", "--zone=b")],
        cause="zone a holds a quorum", alert="TroupePlacementAtRisk",
        remedy=[told("three zones"), restart("n2", "--zone=c")]),
    Row("more_replicas_than_nodes", [run("troupe rebalance --replicas=5")],
        cause="replication factor is 5", alert="TroupePlacementAtRisk",
        remedy=[told("add 2"), run("troupe rebalance --replicas=3")]),

    # Nodes fail.
    # https://github.com/hashicorp/consul/issues/1958
    Row("shut_down_for_the_night", [stop(ALL), start("n3 n2 n1")]),
    Row("node_crashes", [kill("n3")], quick=True,
        cause=N3_IS_DOWN, alert="TroupeMembersMissing", remedy=[told("start"), start("n3")]),
    Row("node_left_stopped", [stop("n3")],
        cause=N3_IS_DOWN, alert="TroupeNodeDown", remedy=[told("start"), start("n3")]),
    Row("node_hangs", [freeze("n3")],
        cause=N3_IS_DOWN, alert="TroupeMembersMissing", remedy=[told("kill|restart"), kill("n3"), start("n3")]),
    Row("host_lost", [kill("n3")],
        cause=N3_IS_DOWN, alert="TroupeUnderReplicated",
        remedy=[told("add a node"), add_node_in_place_of("n3"), follow("troupe decommission n3")]),
    Row("quorum_lost", [kill("n1 n3"), sh("rm -r n1 n3")],
        cause="map group",
        remedy=[stop("n2"), follow("troupe-node recover", "--yes", DIR="n2"),
                loses_recent_writes("at risk"), loses_locks("leases are revoked"), start("n2 n1 n3")]),

    # The host fails a node.
    Row("log_volume_runs_low", [fill_volume("n3", leave=24 << 20)], given=[mount_volume("n3", "log")],
        cause="running out of space", alert="TroupeVolumeNearReserve", remedy=[told("enlarge"), free_volume("n3")]),
    Row("log_volume_fills", [fill_volume("n3")], given=[mount_volume("n3", "log")],
        cause="n3 is nearly full", remedy=[told("free space"), free_volume("n3")]),
    # https://github.com/etcd-io/etcd/issues/3068
    Row("one_disk_fills", [fill_volume("n3", leave=1 << 20)], given=[mount_volume("n3")],
        cause="n3 is nearly full", remedy=[told("remove other files"), free_volume("n3")]),
    Row("all_disks_fill", [fill_volume(ALL)], given=[mount_volume(ALL)],
        cause="is nearly full", alert="TroupeDiskLow", remedy=[told("free space"), free_volume(ALL)]),
    # https://github.com/etcd-io/etcd/issues/15247
    Row("one_disk_hangs", [hang_disks("n1")], given=[restart("n1", slow_disk=True)],
        cause="disk of node n1 hangs", remedy=[told("disk"), release_disks("n1")]),
    Row("all_disks_hang", [hang_disks(ALL)], given=[restart(ALL, slow_disk=True)],
        cause="complete no writes", alert="TroupeShardStalled", remedy=[told("disks"), release_disks(ALL)]),
    # https://github.com/etcd-io/etcd/issues/12291
    Row("clocks_jump", [restart(ALL, env=JUMPING_CLOCK)]),
    # https://github.com/hashicorp/consul/issues/907
    Row("client_leaks_connections", [leak_connections("n3", 600)], given=[restart("n3", descriptors=512)]),

    # A disk is too small for what the cluster has to do.
    Row("replacement_disk_too_small", [kill("n3"), mount_empty_volume("n3", leave=70 << 20), start("n3")],
        given=[write_large_values(50, tag="{a}")], cause="new replica of shard/. waits for disk space: n3 needs",
        alert="TroupeWorkWaitsForSpace", remedy=[told("free space"), free_volume("n3")]),
    Row("node_returns_to_a_tight_disk",
        [stop("n3"), write_large_values(50), fill_volume("n3", leave=48 << 20), start("n3")],
        given=[mount_volume("n3"), write_large_values(50)]),
    Row("watch_on_small_disks", [write_large_values(200, keys=10)], given=[mount_volume(ALL)]),
    Row("split_that_cannot_fit_is_given_up", [fill_volume("n3"), status_says("n3 is nearly full"), SPLIT],
        given=[mount_volume("n3")], cause="split of shard 0 waits for disk space on n3", alert="TroupeSplitWaiting",
        remedy=[run("troupe rebalance --shards=3"), free_volume("n3"),
                status_says(r"Data\t3 shards.*\n(History.*\n)?Placement\tbalanced")]),

    # Shards split at a bad time, or by mistake.
    Row("split_during_a_forgotten_pause", [SPLIT], given=[run("troupe rebalance pause")],
        cause="split of shard 0 is paused", alert="TroupeSplitWaiting",
        remedy=[follow("troupe rebalance resume"), SPLIT_ENDS]),
    Row("split_on_a_full_disk", [fill_volume("n3"), status_says("n3 is nearly full"), SPLIT],
        given=[mount_volume("n3")], cause="split of shard 0 waits for disk space on n3", alert="TroupeSplitWaiting",
        remedy=[told("free space"), free_volume("n3"), SPLIT_ENDS]),
    Row("split_loses_its_quorum", [SPLIT, kill("n1 n3")],
        cause="split of shard . waits for a quorum", alert="TroupeSplitWaiting",
        remedy=[told("start n1, n3"), start("n1 n3"), SPLIT_ENDS]),
    Row("all_nodes_crash_during_a_split", [SPLIT, kill(ALL), start(ALL, join=False), SPLIT_ENDS]),
    Row("shard_count_mistyped", [run("troupe rebalance --shards=500"), run("troupe rebalance --shards=16"),
                                 status_says(r"Data\t16 shards.*\n(History.*\n)?Placement\tbalanced")]),

    # An etcd keyspace is rolled back while its client runs.
    Row("default_keyspace_deleted",
        [run("troupe keyspace delete default"), etcd_watch_must_list_again(), etcd_puts("c", then_lists="c"),
         run(ROLL_BACK, codes=(5,))], given=SAVED_KEYSPACE,
        remedy=[told("--replace"), run(ROLL_BACK + " --replace"), etcd_puts("d", then_lists="a d")]),
    Row("keyspace_replacement_interrupted", [interrupt(ROLL_BACK + " --replace", after="CreateKeyspace")],
        given=SAVED_KEYSPACE, cause="keyspace default is closed", alert="TroupeKeyspaceClosed",
        remedy=[told("repeat it"), run(ROLL_BACK + " --replace"), etcd_watch_must_list_again(),
                etcd_puts("d", then_lists="a d")]),

    # A keyspace outgrows its quota.
    Row("keyspace_runs_low", [put_into_keyspace("n3", 85_000)], given=SMALL_KEYSPACE,
        cause="keyspace default .* quota", alert="TroupeKeyspaceNearQuota", remedy=RAISE_QUOTA),
    Row("keyspace_fills", [put_into_keyspace("n3", 100_000)], given=SMALL_KEYSPACE,
        cause="keyspace default .* quota", alert="TroupeKeyspaceFull", remedy=RAISE_QUOTA),

    # One object nears its limit.
    Row("state_pool_runs_low", [create_state_pool("board", 8500, quota=10_000)],
        cause="85% used by pool board", alert="TroupeNearLimit",
        remedy=[follow("troupe pool quota", POOL="board", SIZE="1MiB")]),
    Row("actor_state_grows", [start_worker("ctx.state.append('x' * 780_000)"), run("troupe tell mail:a send")],
        cause="85% used by actor mail:a", alert="TroupeNearLimit",
        remedy=[told("shrink the state"), kill_worker(), start_worker("ctx.state.clear()"),
                run("troupe tell mail:a send")]),

    # A deployment of workers goes wrong.
    Row("no_worker_left", [kill_worker(), run("troupe tell mail:a send")], given=[start_worker("pass")],
        cause="has no worker", alert="TroupeBacklogWithoutWorker", remedy=[told("start"), start_worker("pass")]),
    Row("handler_fails", [start_worker("1 / 0"), run("troupe tell mail:a send")],
        cause="dead letter", alert="TroupeDeadLettersStored",
        remedy=[follow("troupe actor dead-letters"), kill_worker(), start_worker("pass"),
                follow("troupe actor replay")]),
    Row("handlers_hang", [run("troupe tell mail:a send"), run("troupe tell mail:b send")],
        given=[start_worker("import time; time.sleep(3600)", concurrency=2, turn_timeout=1)],
        cause="worker .* type mail .* no usable place", alert="TroupeWorkerStalled",
        remedy=[told("restart that worker"), kill_worker(), start_worker("pass"), follow("troupe actor replay")]),
    Row("actor_type_misspelled", [start_worker("ctx.send('mial:b', 'send')"), run("troupe tell mail:a send")],
        cause="blocked inbox", alert="TroupeInboxesBlocked", remedy=[follow("troupe actor skip", ID="a")]),
]


class MishapTest(outcomes.OutcomeTest):
    pass


MishapTest.add_cases(TABLE)

if __name__ == "__main__":
    claims.main()
