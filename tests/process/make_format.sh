#!/bin/bash
# Makes the directory that formats_test.py opens: one that a node of today's format was killed in, with its users,
# a lease, a lock, a watch's history, durable counters and a backup. A second directory has unfinished transactions.
# Since format 14 the node's shards have split, and a second archive has the same node in the middle of another split.
# Since format 15 the watched shard is among them, so its history has gap markers.
# Since release 0.7 both archives list some writes whose answers the shards still have.
# Since format 16 two further nodes have got the backup: one has finished its restore, and one was killed during it.
# Run it once for each new format, and once with the programs of each release:
#
#   ./run build && bazel build --config=opt //tests/process:libhold_syncs.so
#   tests/process/make_format.sh 16
#   TROUPE_BIN=path/to/programs tests/process/make_format.sh release-X.Y
#
# HOLD_SYNCS names another build of that library.
# The scripts in formats/ record further kinds of rows, such as those of etcd keyspaces.
# An old directory is never made again: it stands for those that users have.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
bin=${TROUPE_BIN:-$here/../../bazel-bin/apps}
hold_syncs=${HOLD_SYNCS:-$here/../../bazel-bin/tests/process/libhold_syncs.so}
format=$1
work=$(mktemp -d)
tellers=()
trap 'kill -KILL $node ${second:-} ${client:-} "${tellers[@]}" 2>/dev/null || true; rm -rf "$work"' EXIT

# Starts a node on the directory $1, with the further arguments as flags.
start() {
  : >"$work/out"
  "$bin/troupe-node" --name=n1 --data-dir="$work/$1" --listen=127.0.0.1:0 "${@:2}" >"$work/out" 2>"$work/err" &
  node=$!
  for ((i = 0; i < 100; ++i)); do
    grep -q ^ready "$work/out" && break
    sleep 0.1
  done
  TROUPE_ENDPOINT=$(sed -n 's/.*gRPC *\([^ ]*\).*/\1/p' "$work/out")
  export TROUPE_ENDPOINT
}

kill_node() {
  kill -KILL $node
  wait $node || true
}

record_answers() {
  PYTHONPATH=$here/../../clients/python /usr/bin/python3 -B "$here/formats/answered_writes.py" "$TROUPE_ENDPOINT" "$1" \
    >>"$work/answers.jsonl"
}

# Kills a new node during transfers between shards. Succeeds if one of them had committed in its home shard only, so
# that the directory has its decision and an intent.
interrupt_transfers() {
  rm -rf "$work/unfinished" "$work/probe"
  start unfinished --replicas=1 --shards=4
  "$bin/troupe" set open yes --ttl=240000h >/dev/null
  for ((i = 0; i < 16; i += 2)); do
    yes "txn --if 'exists open' --then 'incr account:$i -1' --then 'incr account:$((i + 1)) 1'" |
      "$bin/troupe" >/dev/null 2>&1 &
    tellers+=($!)
  done
  timeout 30 sh -c "until [ \"\$('$bin/troupe' count account:)\" = 16 ]; do sleep 0.1; done"
  kill_node
  kill -KILL "${tellers[@]}" 2>/dev/null
  tellers=()

  # The count waits until the logs are replayed. Stale reads ignore locks, which last for another second.
  cp -r "$work/unfinished" "$work/probe"
  start probe
  "$bin/troupe" count none: >/dev/null
  sum=$(for ((i = 0; i < 16; ++i)); do echo "get account:$i --max-age=any"; done | "$bin/troupe" |
    awk '{ sum += $1 } END { print sum + 0 }')
  "$bin/troupe" -o json list account: >"$work/balances.jsonl"
  kill_node
  ((sum != 0))
}

for ((attempt = 1; ; ++attempt)); do
  interrupt_transfers && break
  ((attempt < 30)) || { echo 'error: no kill has left a transaction unfinished' >&2; exit 1; }
done

# The first run ends in order, so its writes are in table files. The second is killed, so its writes are in the log.
start n1 --replicas=1 --shards=3
for ((i = 0; i < 200; ++i)); do echo "set key:$i $i"; done | "$bin/troupe" >/dev/null
"$bin/troupe" auth role add app --read=app/ --write=app/ --call=calculator >/dev/null
"$bin/troupe" auth user add alice --role=app >/dev/null
"$bin/troupe" auth user add removed --role=app >/dev/null
"$bin/troupe" ask counter:flushed Add '{"n":1}' --idempotency-key=first >/dev/null
"$bin/troupe" ask counter:flushed Add '{"n":2}' >/dev/null
"$bin/troupe" ask 'counter:{Grüße}%' Add '{"n":4}' >/dev/null
"$bin/troupe" tell counter:told Add '{"n":7}' >/dev/null
lease=$("$bin/troupe" lease grant 720h)
for ((i = 0; i < 8; ++i)); do echo "set leased:$i $i --lease=$lease"; done | "$bin/troupe" >/dev/null
# The holder is killed, so that it does not release the lock.
"$bin/troupe" -o json lock held --ttl=720h >"$work/lock.json" &
client=$!
timeout 30 sh -c "until grep -q token '$work/lock.json'; do sleep 0.1; done"
kill -KILL $client
wait $client || true
# The cursor comes from the first event. The history has the later ones.
"$bin/troupe" -o json watch '{watched}' --limit=1 >"$work/watch.json" 2>"$work/watch.err" &
client=$!
timeout 30 sh -c "until grep -q established '$work/watch.err'; do sleep 0.1; done"
"$bin/troupe" set '{watched}a' 1 >/dev/null
wait $client
for ((i = 0; i < 60; ++i)); do echo "set gap:$i $i" && echo "del gap:$i"; done | "$bin/troupe" >/dev/null
"$bin/troupe" set '{watched}b' 2 >/dev/null
"$bin/troupe" rebalance --shards=6 >/dev/null
"$bin/troupe" status --wait=balanced --timeout=60s >/dev/null
# Half of the shards move to a second node and back, which leaves tombstones and logged targets.
"$bin/troupe-node" --name=n2 --data-dir="$work/n2" --listen=127.0.0.1:0 --join="$TROUPE_ENDPOINT" >"$work/n2.out" 2>&1 &
second=$!
timeout 30 sh -c "until grep -q ^ready '$work/n2.out'; do sleep 0.1; done"
"$bin/troupe" status --wait=balanced --timeout=60s >/dev/null
"$bin/troupe" decommission n2 >/dev/null
timeout 10 tail --pid=$second -f /dev/null
# The replicas that came back are converted in the background.
http=$(sed -n 's/^ *console *\([^ ]*\).*/\1/p' "$work/out")
timeout 30 sh -c "until curl -s '${http}metrics' | grep -qx 'troupe_replicas_unconverted 0'; do sleep 0.1; done"
record_answers flushed
kill -TERM $node && wait $node
start n1
{
  for ((i = 0; i < 200; i += 10)); do echo "set key:$i again"; done
  for ((i = 5; i < 200; i += 10)); do echo "del key:$i"; done
  for ((i = 0; i < 5; ++i)); do echo "incr counter"; done
  echo "incr visits --ttl=240000h"
  echo "set leased:late 1 --lease=$lease"
  echo "txn --if 'exists {watched}a' --then 'del {watched}a' --then 'set {watched}c 3'"
} | "$bin/troupe" >/dev/null
"$bin/troupe" ask counter:logged Add '{"n":20}' --idempotency-key=second >/dev/null
"$bin/troupe" ask counter:logged Add '{"n":30}' >/dev/null
"$bin/troupe" auth user remove removed >/dev/null
"$bin/troupe" auth user add bob >/dev/null
"$bin/troupe" auth token create alice >/dev/null
for what in user role token; do "$bin/troupe" -o json auth $what list; done >"$work/auth.jsonl"
"$bin/troupe" -c 'keyspace create deleted; keyspace delete deleted' >/dev/null
record_answers logged
"$bin/troupe" backup "$work/backup" >/dev/null
"$bin/troupe" -o json list --limit=1000 >"$here/formats/$format.json"
kill_node

start restored --replicas=1 --shards=3
"$bin/troupe" restore "$work/backup" >/dev/null
kill_node
# The slow disk leaves time for the kill.
LD_PRELOAD=$hold_syncs SYNC_MICROSECONDS=100000 start restoring --replicas=1 --shards=3
"$bin/troupe" restore "$work/backup" >/dev/null 2>&1 &
client=$!
timeout 30 sh -c "until '$bin/troupe' status | grep -q 'serves no data'; do sleep 0.05; done"
kill -KILL $client
kill_node
tar -C "$work" -czf "$here/formats/$format.tar.gz" --sparse --exclude=LOG* --exclude=LOCK --exclude=PEERS \
  n1 auth.jsonl lock.json watch.json answers.jsonl backup unfinished balances.jsonl restored restoring

# Kills a copy of the node while it splits on a slow disk. Succeeds if a shard is sealed, but has no children yet.
interrupt_split() {
  rm -rf "$work/splitting"
  mkdir "$work/splitting"
  cp -r "$work"/{n1,auth.jsonl,lock.json,watch.json,answers.jsonl} "$work/splitting"
  LD_PRELOAD=$hold_syncs SYNC_MICROSECONDS=100000 start splitting/n1
  "$bin/troupe" rebalance --shards=12 >/dev/null
  sleep "$((RANDOM % 3000))e-3"
  kill_node
  [[ $("$bin/troupe-node" recover "$work/splitting/n1") == *'unfinished split'* ]]
}

for ((attempt = 1; ; ++attempt)); do
  interrupt_split && break
  ((attempt < 30)) || { echo 'error: no kill has left a split unfinished' >&2; exit 1; }
done
tar -C "$work/splitting" -czf "$here/formats/splitting-$format.tar.gz" --sparse --exclude=LOG* --exclude=LOCK \
  --exclude=PEERS n1 auth.jsonl lock.json watch.json answers.jsonl
ls -l "$here/formats"
