#!/usr/bin/env bash
# Runs a short troupe-bench from end to end: every figure is there once, stdout holds nothing else, and nothing stays
# behind.
set -euo pipefail

readonly bench=$1
export TMPDIR=${TEST_TMPDIR:-/tmp}/bench
mkdir -p "$TMPDIR"

fail() { echo "FAILED: $1" >&2; exit 1; }

nothing_left() {
  local left
  left=$(ls -A "$TMPDIR")
  [[ -z $left ]] || fail "$1 left $left"
}

"$bench" kv --json --seconds=0.2 --runs=1 >figures.jsonl || fail "the benchmark exited with $?"
nothing_left 'the benchmark'
python3 - figures.jsonl <<'PYTHON'
import json, sys

names = {"machine", "noise.cpu_percent", "errors", "kv.set.c1.ratio_to_fsync", "kv.set.c64.ratio_to_fsync",
         "kv.get.c1.ratio_to_echo", "kv.get.c64.ratio_to_echo"}
for case in ["disk.fdatasync_append"] + [c + n for c in ("grpc.echo", "kv.get", "kv.set") for n in (".c1", ".c64")]:
    names |= {case + figure for figure in (".ops_per_s", ".p50_us", ".p99_us", ".noise_cpu_percent")}
lines = [json.loads(line) for line in open(sys.argv[1])]
assert lines[0]["name"] == "machine", lines[0]
assert sorted(line["name"] for line in lines) == sorted(names), lines
for line in lines[1:]:
    value = line["value"]
    noise = "noise" in line["name"]
    assert line["unit"] and (value >= 0 if noise else value == 0 if line["name"] == "errors" else value > 0), line
    assert noise or line.get("min", value) <= value <= line.get("max", value), line
PYTHON

"$bench" raft --json --seconds=0.1 --runs=1 >raft.jsonl || fail "the benchmark of the core exited with $?"
python3 - raft.jsonl <<'PYTHON'
import json, sys

lines = [json.loads(line) for line in open(sys.argv[1])]
assert [line["name"] for line in lines] == ["machine"] + ["raft." + figure for figure in (
    "entry.us", "entry_alone.us", "idle.bytes", "tick.ns", "leader_tick.ns")], lines
assert all(line["value"] > 0 and line["unit"] for line in lines[1:]), lines
PYTHON

"$bench" actors --json --quick >actors.jsonl || fail "the benchmark of the actors exited with $?"
python3 - actors.jsonl <<'PYTHON'
import json, sys

both = ["idle.bytes", "ping_pong.ns", "ring.ns", "counting_1.per_s", "counting_8.per_s", "spawn_stop.per_s", "ask.us",
        "ask_outside.us", "ask_outside_sparse.us", "fork_join_create.per_s", "skynet.ms", "fan_out_in.per_s",
        "timers.per_s", "topic_1_1.per_s", "topic_1_32.per_s", "topic_8_1.per_s", "topic_8_32.per_s",
        "topic_batch_1_32.per_s", "restart_tree.per_s", "publish_to_full_mailbox.ns",
        "publish_to_nobody.ns", "publish_to_one_of_10000.ns", "counting_8_unbounded.per_s", "back_pressure.per_s",
        "publish_to_new_topic.ns", "ask_under_load.p999_us", "payload_1kb.ns", "payload_1gib.ns"]
alone = ["speedup.ratio", "speedup_half_us.ratio", "speedup_50us.ratio", "ping_pong_across.ns"]
may_be_zero = ["idle_cpu.percent", "idle_cpu.percent.w1", "noise.cpu_percent"]
lines = [json.loads(line) for line in open(sys.argv[1])]
# The largest number of workers depends on the machine.
most = max(int(line["name"].split(".")[3][1:]) for line in lines if line["name"].startswith("actors.pairs.pinned.w"))
scaling = ["speedup"] + [f"w{n}.per_s" for n in {most, *(1 << bit for bit in range(most.bit_length()))}]
alone += [f"pairs.{kind}.{figure}" for kind in ("pinned", "unpinned") for figure in scaling]
alone += [f"ask_dispatcher.{kind}.p99_us" for kind in ("busy_wait", "sleeping") if most > 1]
names = ["machine"] + ["actors." + figure for figure in both + [f + ".w1" for f in both] + alone + may_be_zero]
assert sorted(line["name"] for line in lines) == sorted(names), lines
for line in lines[1:]:
    assert line["unit"], line
    assert line["value"] > 0 or line["name"].removeprefix("actors.") in may_be_zero, line
PYTHON

"$bench" actors --json --quick --only=ring,ask_under_load >only.jsonl || fail "two figures of the actors exited with $?"
[[ $(grep -c '"actors\.\(ring\|ask_under_load\)\.' only.jsonl)/$(grep -c '' only.jsonl) == 4/6 ]] ||
  fail "two figures of the actors are $(cat only.jsonl)"
status=0
"$bench" actors --quick --only=ring,parrot 2>usage.err || status=$?
[[ $status -eq 2 ]] || fail "a figure that is not exited with $status"
grep -q 'no such figure: parrot; there is: actors.idle.bytes ' usage.err || fail "such a figure was told as $(cat usage.err)"

# Mock peers with fixed results: the ratio must use the better one.
mkdir -p peers
mock_peer() {
  echo "$1 1.0" >"peers/$1_remote.version"
  # shellcheck disable=SC2016  # the script expands its own arguments
  printf '#!/bin/sh\nif [ "$2" = receive ]; then echo address none; exec sleep 600; fi\n%s\n' "$2" >"peers/$1_remote_peer"
  chmod +x "peers/$1_remote_peer"
}
mock_peer erlang 'printf "%s %s\n" tell.per_s 10 ask_64.per_s 40 ask_1.p50_us 1 ask_1.p99_us 2'
mock_peer protoactor 'printf "%s %s\n" tell.per_s 20 ask_64.per_s 30 ask_1.p50_us 3 ask_1.p99_us 4'
"$bench" remote --json --quick --peers=peers >remote.jsonl || fail "the remote benchmark exited with $?"
nothing_left 'the remote benchmark'
python3 - remote.jsonl <<'PYTHON'
import json, math, sys

lines = [json.loads(line) for line in open(sys.argv[1])]
assert "compared with erlang 1.0, protoactor 1.0" in lines[0]["value"], lines[0]
values = {line["name"].removeprefix("remote."): line["value"] for line in lines[1:]}
compared = [result + peer for result in ("tell.per_s", "ask_64.per_s", "ask_1.p50_us", "ask_1.p99_us")
            for peer in ("", ".tcp", ".erlang", ".protoactor")]
assert sorted(values) == sorted(compared + ["tell.ratio", "ask_64.ratio", "stall.mib"]), lines
assert all(values[name] > 0 for name in compared), lines
assert math.isclose(values["tell.ratio"], values["tell.per_s"] / 20, rel_tol=0.01), lines
assert math.isclose(values["ask_64.ratio"], values["ask_64.per_s"] / 40, rel_tol=0.01), lines
assert values["stall.mib"] <= 64, lines
PYTHON
mock_peer erlang 'echo tells were lost >&2; exit 1'
status=0
"$bench" remote --quick --only=tell --peers=peers 2>failed.err || status=$?
[[ $status -eq 1 && $(<failed.err) == *'error: erlang: '*'tells were lost'* ]] ||
  fail "a failing peer gave $status and $(cat failed.err)"
rm -r "$(sed -n 's/^the logs of the nodes are kept in //p' failed.err)"
status=0
"$bench" remote --only=parrot 2>usage.err || status=$?
[[ $status -eq 2 && $(<usage.err) == *'no such workload: parrot'* ]] || fail "--only=parrot gave $status and $(cat usage.err)"

# A benchmark that is interrupted early, in the middle of a start or of the first calls, still cleans up.
"$bench" kv --seconds=60 >interrupted.out 2>interrupted.err &
pid=$!
until compgen -G "$TMPDIR/*/n1" >/dev/null; do
  kill -0 "$pid" 2>/dev/null || fail "the benchmark ended before its node began: $(cat interrupted.err)"
  sleep 0.05
done
kill -TERM "$pid"
status=0
wait "$pid" || status=$?
[[ $status -eq 130 ]] || fail "an interrupted benchmark exited with $status: $(cat interrupted.err)"
[[ ! -s interrupted.out ]] || fail 'an interrupted benchmark printed figures'
nothing_left 'an interrupted benchmark'

# A node that dies ends the benchmark. The results up to then were printed before, and the node's log stays.
"$bench" kv --json --seconds=0.5 --runs=1 >failed.jsonl 2>failed.err &
pid=$!
until grep -q grpc.echo.c1.ops_per_s failed.jsonl; do
  kill -0 "$pid" 2>/dev/null || fail "no result was printed while the benchmark ran: $(cat failed.err)"
  sleep 0.05
done
kill -KILL "$(tr -d ' ' <"/proc/$pid/task/$pid/children")"
status=0
wait "$pid" || status=$?
[[ $status -eq 1 ]] || fail "a benchmark whose node died exited with $status: $(cat failed.err)"
grep -q '^grpc.echo.c1  run 1: .* ops/s' failed.err || fail "no run was shown: $(cat failed.err)"
kept=$(sed -n 's/^the logs of the nodes are kept in //p' failed.err)
[[ -f $kept/n1.log && $(ls -A "$kept") == n1.log ]] || fail "the log alone was not kept: $(cat failed.err)"
rm -r "$kept"

# The version of the etcd stands in the first line, which is printed long before the end.
printf '#!/bin/sh\necho "etcd Version: 3.7.99"\n' >'my etcd'
chmod +x 'my etcd'
"$bench" kv --nodes=3 --json --etcd="$PWD/my etcd" >cluster.jsonl 2>cluster.err &
pid=$!
until grep -q kv3.form_3.s cluster.jsonl; do
  kill -0 "$pid" 2>/dev/null || fail "three nodes printed no result: $(cat cluster.err)"
  sleep 0.05
done
kill -TERM "$pid"
status=0
wait "$pid" || status=$?
[[ $status -eq 130 ]] || fail "three interrupted nodes exited with $status: $(cat cluster.err)"
grep -q '"machine".*compared with etcd 3.7.99' cluster.jsonl || fail "the version is missing: $(cat cluster.jsonl)"
for wrong in /no/such/etcd /bin/true; do
  status=0
  "$bench" kv --nodes=3 --etcd=$wrong 2>usage.err || status=$?
  [[ $status -eq 2 ]] || fail "--etcd=$wrong exited with $status"
  grep -q "cannot use \"$wrong\" as etcd" usage.err || fail "--etcd=$wrong was reported as $(cat usage.err)"
done
status=0
"$bench" kv --nodes=3 --only=kv3.parrot 2>usage.err || status=$?
[[ $status -eq 2 && $(<usage.err) == *'no such workload: kv3.parrot'*kv3.watch_idle* ]] ||
  fail "--only=kv3.parrot gave $status and $(cat usage.err)"
"$bench" kv --nodes=3 --json --seconds=0.05 --runs=1 --only=kv3.watch_latency,kv3.watch_1000 >watch.jsonl ||
  fail "the watch workloads exited with $?"
python3 - watch.jsonl <<'PYTHON'
import json, sys

values = {line["name"]: line["value"] for line in map(json.loads, open(sys.argv[1]))}
assert values["kv3.watch_latency.p99_ms"] > 0 and values["kv3.watch_1000.per_s"] > 0, values
assert "kv3.form_3.s" not in values, values
PYTHON
for pair in transfer_64.transfer_64_tag atomic_get_64.batch_get_64 set_64_snapshots.set_64; do
  "$bench" kv --nodes=3 --json --seconds=0.2 --runs=1 --only="kv3.${pair/./,kv3.}" >pair.jsonl ||
    fail "the workloads $pair exited with $?"
  grep -qF "kv3.${pair}_ratio" pair.jsonl || fail "the ratio $pair is missing: $(cat pair.jsonl)"
done
"$bench" kv --nodes=3 --json --seconds=0.2 --runs=1 --shards=3 --only=kv3.serial.get >serial.jsonl ||
  fail "the serial time was not measured"
python3 - <<'PYTHON' || fail "the serial time is wrong: $(cat serial.jsonl)"
import json
values = {line["name"]: line["value"] for line in map(json.loads, open("serial.jsonl")) if "value" in line}
assert 0 < values["kv3.serial.get.replica_us"] <= values["kv3.serial.get.serial_us"], values
assert 0 < values["kv3.serial.get.serial_share"] < 1, values
PYTHON
"$bench" kv --nodes=3 --json --seconds=0.05 --runs=1 --round-trip=2 --only=kv3.contention.fenced >fenced.jsonl ||
  fail "the fenced writers exited with $?"
for result in ratio failed min_commits; do
  grep -qF "kv3.contention.fenced.$result" fenced.jsonl || fail "$result is missing: $(cat fenced.jsonl)"
done
# shellcheck disable=SC2016  # the script expands its own arguments
printf '#!/bin/sh\necho "$@" >>%q\nexec %q "$@"\n' "$PWD/started" "$(realpath "${bench%/*}/troupe-node")" >other-node
chmod +x other-node
"$bench" kv --nodes=3 --json --quick --etcd=off --troupe-node=other-node \
  --only=kv3.get_512,kv3.set_512_session,kv3.values_10kb.set,kv3.beyond_memory >large.jsonl ||
  fail "many callers and large values exited with $?"
[[ $(grep -c '' started)/$(grep -c -- --memory=256MiB started) == 9/3 ]] || fail "the other node ran as $(cat started)"
python3 - large.jsonl <<'PYTHON'
import json, sys

values = {line["name"]: line["value"] for line in map(json.loads, open(sys.argv[1]))}
for workload in ("get_512", "set_512_session", "values_10kb.set", "beyond_memory.get", "beyond_memory.set"):
    assert all(values[f"kv3.{workload}.{result}"] > 0 for result in ("per_s", "node_cpu_us", "client_cpu_us")), values
assert all(values[f"kv3.beyond_memory.compacting.{call}.p99_ms"] > 0 for call in ("get", "set")), values
assert values["kv3.beyond_memory.compacting.compacted_mib"] >= 0, values
assert not any("etcd" in name for name in values), values
PYTHON
rm started
"$bench" kv --nodes=3 --json --quick --baseline-node=other-node --shards=3 --keys=250 --only=kv3.list_20 >builds.jsonl ||
  fail "the comparison of two builds exited with $?"
[[ $(grep -c '' started)/$(grep -c -- --shards=3 started) == 3/1 ]] || fail "the baseline ran as $(cat started)"
for result in kv3.list_20.cpu_ratio baseline.list_20.node_cpu_us; do
  grep -qF "$result" builds.jsonl || fail "$result is missing: $(cat builds.jsonl)"
done
nothing_left 'the cluster benchmark'

status=0
"$bench" kv --no-such-flag 2>usage.err || status=$?
[[ $status -eq 2 ]] || fail "a wrong flag exited with $status"
status=0
"$bench" kv --endpoint=127.0.0.1:1 2>nobody.err || status=$?
[[ $status -eq 1 ]] || fail "nobody at the endpoint exited with $status"
grep -q 'nothing answers at 127.0.0.1:1' nobody.err || fail "nobody at the endpoint was told as $(cat nobody.err)"
