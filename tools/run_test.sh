#!/usr/bin/env bash
# Checks what ./run promises, with stand-ins for apt, Bazel, the node and the CLI: quick, and without a network.
# runner_test.py has the cases for the steps of test, lint, gate and long that need no real process.
set -euo pipefail

# If the caller ignores a signal, as nohup ignores hangups, everything started here would ignore it too.
[[ -n ${SIGNALS_RESET:-} ]] || SIGNALS_RESET=yes exec env --default-signal=HUP,INT,TERM bash "${BASH_SOURCE[0]}" "$@"

house=$(mktemp -d)
trap 'rm -rf "$house"' EXIT
mkdir -p "$house"/{bench,bin,bazel-bin/apps,bazel-quick-bin/apps,nodes,tests,tmp}
tools=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cp -rp "$tools" "$house/tools"
cp -r "$tools/../tests/porcupine" "$house/tests/"
cp "$tools/../run" "$house/run"
cp -r "$tools"/../bench/{beside.sh,beside.py,peers.sh,peers,messaging} "$house/bench/"
cd "$house"
export TMPDIR=$house/tmp FOR_NODES=$house/nodes XDG_CACHE_HOME=$house/cache TROUPE_BAZEL=$house/bin/system-bazel
export TROUPE_CONTAINER_ENGINE=none  # container_test.sh has the cases with an engine
unset TROUPE_CACHE_DIR TROUPE_CACHE_MIB TROUPE_IN_CONTAINER

# Only these programs are found; above all there is no sudo unless a case brings it.
for tool in bash cat chmod chrt cp cut dirname env flock getent git grep head kill ln mkdir mktemp mv nproc python3 realpath \
  rm sed setsid setpriv sleep sort tail tar tee timeout tr awk find sha256sum xargs; do
  ln -s "$(PATH=/usr/bin:/bin command -v "$tool")" "bin/$tool"
done
export PATH=$house/bin

stand_in() {  # writes the program $1 from stdin; never through a link, which would be to the machine's own
  rm -f "$1"
  { echo '#!/usr/bin/env bash'; cat; } >"$1"
  chmod +x "$1"
}
# The stand-ins read all of their input, so a program that is started before the CLI and takes the CLI's input is
# noticed.
stand_in bin/system-bazel <<<'cat >/dev/null; echo "$*" >>bazel.calls'
stand_in bin/bazel <<<'echo "this is Bazelisk"; exit 1'
stand_in bin/apt-cache <<'APT'
for name in "${@:2}"; do
  [[ $name =~ ^(${APT_LACKS:-})$ ]] && version='(none)' || version=1:2.3
  printf '%s:\n  Installed: (none)\n  Candidate: %s\n' "$name" "$version"
done
APT
stand_in bin/dpkg-query <<'DPKG'
shift 2
echo "$*" >>dpkg.calls
printf '%s installed\n' "$@" | sed -E "/^(${REMOVED_PACKAGE:-}) /s/installed/config-files/"
DPKG
stand_in bin/apt-get <<<'echo "$*" >>apt.calls; [[ $* != *--print-uris* ]] || echo "'"'http://x/a.deb'"' a.deb 2500000 SHA256:0"'
stand_in bazel-quick-bin/apps/troupe <<'CLI'
if [[ $2 == members ]]; then
  cat >/dev/null
  for pid in "$FOR_NODES"/*.pid; do echo '{"name":"x","state":"alive"}'; done
  exit
fi
if [[ ${CLI_KILLS:-} ]]; then "${2#--node-control=}" kill "$CLI_KILLS"; fi
if [[ ${CLI_STARTS:-} ]]; then "${2#--node-control=}" start "$CLI_STARTS"; fi
if [[ ${CLI_BREAKS:-} ]]; then kill -KILL "$(cat "$FOR_NODES/$CLI_BREAKS.pid")"; fi
echo $$ >"$FOR_NODES/cli"
[[ ! ${CLI_INTERRUPTED:-} ]] || kill -INT "$PPID" $$
cat
exit "${CLI_EXIT:-0}"
CLI
stand_in bazel-quick-bin/apps/troupe-node <<'NODE'
name=${1#--name=}
echo "$*${TROUPE_JOIN:-} input: $(cat)"
[[ ${NODE_FAILS:-} != "$name" ]] || { echo 'error: no room' >&2; exit 1; }
mkdir -p "${3#--data-dir=}"
echo $$ >"$FOR_NODES/$name.pid"
echo $$ >>"$FOR_NODES/all"
[[ ${NODE_MUTE:-} == "$name" ]] || echo ready
trap 'echo stopped; exit 0' TERM
[[ ${NODE_STAYS:-} != "$name" ]] || trap : TERM
while :; do sleep 0.05; done
NODE

failures=0
expect() {  # $1: the claim; $2...: the command that must succeed
  local claim=$1
  shift
  "$@" || { echo "not so: $claim"; sed 's/^/  stdout: /' out; sed 's/^/  stderr: /' err; failures=$((failures + 1)); }
}
says() { grep -qF -- "$2" "$1"; }
call() { status=0; "$@" >out 2>err || status=$?; }
# shellcheck disable=SC2317  # called through expect
nodes_are_gone() {
  local pid
  while read -r pid; do
    # A process that has ended but that nobody has waited for has an empty command line.
    ! grep -q . "/proc/$pid/cmdline" 2>/dev/null || return 1
  done < <(cat nodes/*)
}
# shellcheck disable=SC2317  # called through expect
nothing_is_left() { nodes_are_gone && [[ $(echo tmp/*) == 'tmp/*' ]]; }
starts() { grep -c '' nodes/all; }

call ./run help
listed=$(sed -n 's/^  \([a-z][a-z-]*\) .*/\1/p' out | awk '!seen[$0]++' | tr '\n' ' ')
expect 'help begins with demo, test and build' test "$status/${listed%%build *}" = '0/demo test '
read -ra verbs < <(sed -n 's/^verbs=(\(.*\) help)$/\1/p' run)
for verb in "${verbs[@]}"; do
  expect "help has a line for $verb" grep -q "^  $verb " out
done
call ./run tset
expect 'a verb that is not is told the nearest' says err 'tset: no such verb; nearest: test'
expect 'a verb that is not is a usage error' test "$status" = 2
call ./run --yes demo --kep
expect 'a flag that is not is told the nearest' says err '--kep: no such flag of ./run demo; nearest: --keep'
expect 'a flag that is not is a usage error' test "$status" = 2
call ./run test kvstor:X
expect 'a usage error of the runner is that of ./run' test "$status/$(cat err)" = '2/error: kvstor: no such suite; nearest: kvstore'

call ./run gate --quick </dev/null
expect "the quick gate is one TSan run, and the demo's node for the SDKs" \
  test "$status/$(sed 's/ .*\( --config=[a-z]*\).*/\1/' bazel.calls | sort -ru)" = $'0/test --config=tsan\nbuild --config=quick'
call ./run test actor </dev/null
expect 'no test result comes from a cache' test "$(grep -c -- --nocache_test_results bazel.calls)" = 5
expect 'no flag follows the targets' grep -q -- '--curses=yes .* -- //actor/... //tests/actor/...$' bazel.calls
expect 'the last lines say how long each step took' \
  test "$(tail -n 4 out | tr -s ' ' | sed 's/ [0-9]* s$//')" = $'packages ok\ntests ok\ntotal\n0 passed, 0 failed'
expect 'the tests need no linter, and nothing for old commits' test "$(grep -cE 'clang-[tf]|shellcheck|grpc-proto' dpkg.calls)" = 0
expect 'the build cache is in the cache directory' says .troupe/cache.bazelrc "--disk_cache=\"$XDG_CACHE_HOME/troupe/build/"
mv .troupe/cache.bazelrc test.bazelrc
call ./run build </dev/null
expect 'all verbs share one cache' test "$(cat .troupe/cache.bazelrc)" = "$(cat test.bazelrc)"
TROUPE_CACHE_DIR='my "cache"' call ./run build </dev/null
expect 'the cache can be moved' says .troupe/cache.bazelrc "$house"'/my \"cache\"/build/'
for directory in off run/cache; do
  TROUPE_CACHE_DIR=$directory call ./run build </dev/null
  expect "TROUPE_CACHE_DIR=$directory builds without a cache" test "$status" = 0 -a ! -e .troupe/cache.bazelrc
done
expect 'an unusable cache is reported' says err 'building without a cache'
TROUPE_CACHE_MIB=lots call ./run build </dev/null
expect 'a cache size that is no number is a usage error' test "$status" = 2

mv bin/system-bazel bin/system-bazel.saved
stand_in bin/system-bazel <<<'echo "[7 / 9] Compiling"; until grep -q "7 / 9" err || ((SECONDS > 20)); do sleep 0.1; done'
TROUPE_PROGRESS_SECONDS=1 call ./run build </dev/null
expect 'progress is printed without a terminal' grep -qE '^\[2/2\] build +\.\.\. +\[7 / 9\] \([0-9]+ s\)$' err
TROUPE_PROGRESS_SECONDS=0.1 call ./run test actor </dev/null
expect 'the runner prints the same progress' grep -qE '^\[2/2\] tests +\.\.\. +\[7 / 9\] \([0-9]+ s\)$' err
stand_in bin/system-bazel <<<'trap "sleep 0.1; exit 8" INT; sleep 0.1; kill -INT 0'
call setsid --wait ./run gate --only=tsan,lanes </dev/null
expect 'Ctrl-C ends the gate, and fails no test' test "$status/$(cat out err | grep -c 'FAILED\|lanes')" = 130/0
stand_in bin/system-bazel <<'BAZEL'
trap 'echo interrupted >>idle.calls; exit 8' INT
echo "$1 $(chrt --pid $$ | grep -o 'SCHED_.*')" >idle.calls
kill "-$SIGNAL" "$(cat runner.pid)"
for _ in {1..200}; do sleep 0.1; done
BAZEL
for signal in 1 2 15; do
  SIGNAL=$signal call bash -c 'echo $$ >runner.pid; exec ./run gate --only=seeds' </dev/null 2>/dev/null
  timeout 20 bash -c 'until grep -q interrupted idle.calls; do sleep 0.1; done' || true
  expect "the seeds run in idle time, and signal $signal to the gate ends them too" \
    test "$status/$(cat idle.calls)" = "$((128 + signal))/--batch SCHED_IDLE"$'\ninterrupted'
done
stand_in bin/system-bazel <<'BAZEL'
for done in 1 2; do
  printf '\r\033[1A\033[K[%d / 9] 2 actions running\n    Compiling a.cc; 7s local\n' "$done"
  until grep -q "$done / 9" err || ((SECONDS > 20)); do sleep 0.1; done
done
BAZEL
TROUPE_PROGRESS_SECONDS=1 call ./run build </dev/null
expect 'progress follows the status line that Bazel rewrites' says err '...  [2 / 9] ('
expect 'the log is plain text' test "$(cat .troupe/build.log)" = $'[1 / 9] 2 actions running\n[2 / 9] 2 actions running'
mv bin/system-bazel.saved bin/system-bazel

mv bin/nproc bin/nproc.saved
stand_in bin/nproc <<<'echo 1'
rm bazel.calls
call ./run build </dev/null
expect 'each core gets one compiler' says bazel.calls ' --local_cpu_resources=1 '
stand_in bin/nproc <<<'echo 9999'
call ./run build </dev/null
expect 'memory limits the compilers of a large machine' \
  says bazel.calls "--local_cpu_resources=$(awk '/^MemTotal:/ { print int($2 / 2500000) }' /proc/meminfo) "
mv bin/nproc.saved bin/nproc

expect 'the quick build uses Clang if it is there' says .troupe/compiler.bazelrc 'build:quick --config=clang'
REMOVED_PACKAGE='lld-22|clang-21' call ./run build </dev/null
expect 'it uses the newest Clang that has its linker' says .troupe/compiler.bazelrc '--action_env=TROUPE_CLANG=clang-20 '
REMOVED_PACKAGE='lld-..' call ./run build </dev/null
expect 'otherwise it uses GCC' says .troupe/compiler.bazelrc 'build:quick --config=opt'

stand_in tools/lint_venv.sh <<<'exit 1'
call ./run lint </dev/null
expect 'lint installs its tools' says dpkg.calls 'clang-tidy-22'
expect 'lint fails without its linters' test "$status/$(tail -n 1 out)" = '1/0 passed, 1 failed'

stand_in bin/go <<<'echo "no proxy" >&2; exit 1'
call ./run long h2spec </dev/null
expect 'the check fails if h2spec cannot be built' test "$status/$(tail -n 1 out | cut -d, -f1,2)" = '1/0 passed, 1 failed'
stand_in bin/gofmt <<<'echo main.go'
call ./run gate --only=porcupine </dev/null
expect 'the gate fails if the history checker is not formatted' test "$status/$(grep -c 'gofmt -w' out)" = 1/1
stand_in bin/gofmt <<<':'
stand_in bin/go <<'GO'
[[ $1 != vet ]] || { echo suspicious >&2; exit 1; }
GO
call ./run gate --only=porcupine </dev/null
expect 'the gate fails if go vet does' test "$status/$(grep -c suspicious out)" = 1/1
stand_in bin/go <<'GO'
[[ $1 == build ]] || exit 0
echo "$*" >>"$FOR_NODES/../go.calls"
: >"$4"
chmod +x "$4"
GO
for _ in 1 2; do call ./run long h2spec </dev/null; done
expect 'h2spec is built once' test "$(grep -c '' go.calls)" = 1
expect 'h2spec is in the cache directory' says bazel.calls "--test_env=H2SPEC=$XDG_CACHE_HOME/troupe/h2spec/h2spec-"
call ./run gate --only=porcupine </dev/null
expect 'the history checker reaches its test' grep -q -- '=PORCUPINE=.*/check-history-.*:porcupine_test$' bazel.calls
rm bin/go bin/gofmt

mkdir -p deploy/packaging
stand_in deploy/packaging/package.py <<'PACKAGE'
echo "$1.deb"
echo "${@:2}" >sdk.packages
PACKAGE
mkdir -p clients/{python,typescript}
stand_in clients/python/pack.sh <<<'echo "PyPI is down"; exit 1'
stand_in clients/typescript/pack.sh <<'PACK'
: >"$1/sdk.tgz"
PACK
rm -f bazel.calls
call ./run package </dev/null
expect 'package stops before the build if an SDK cannot be packed' test "$status" = 1 -a ! -e bazel.calls
expect 'it shows the log of the SDK' says err 'PyPI is down'
stand_in clients/python/pack.sh <<'PACK'
: >"$1/sdk.whl"
PACK
stand_in tools/train_node.sh <<<'echo "a call failed"; exit 1'
call ./run package </dev/null
expect 'package stops if the training fails' test "$status/$(cat out)" = 1/
expect 'it shows why' says err 'a call failed'
stand_in tools/train_node.sh <<<':'
call ./run package </dev/null
expect 'the packaged node is built with the profile' grep -q -- '--config=release --copt=-fprofile-use=/' bazel.calls
expect 'package packs that node, and prints what it wrote' test "$status/$(cat out)" = 0/bazel-release-bin/apps/troupe-node.deb
expect 'it also packs the SDKs' says sdk.packages '.troupe/packed/sdk.tgz .troupe/packed/sdk.whl'
call ./run package --quick </dev/null
expect 'package --quick packs the ordinary node' test "$status/$(cat out)" = 0/bazel-bin/apps/troupe-node.deb
stand_in clients/python/pack.sh <<<'exit 1'
call ./run package --quick --no-sdks </dev/null
expect 'package --no-sdks builds no SDK, and packs none from an earlier run' test "$status/$(cat sdk.packages)" = 0/

call ./run demo --yes < <(printf 'set a 1\nget a\n')
expect 'stdout carries what the CLI printed, and the CLI gets all of the input' test "$(cat out)" = $'set a 1\nget a'
expect 'the demo exits as the CLI did' test "$status" = 0
expect 'the demo continues the numbering of the steps' \
  test "$(grep -o '^\[[0-9/]*\] [a-z]*' err | tr '\n' ' ')" = '[1/4] packages [2/4] build [3/4] nodes [4/4] ready '
expect 'the demo is the quick build' says bazel.calls '--config=quick //apps:troupe-node //apps:troupe '
expect 'three nodes are started' test "$(starts)" = 3
expect 'the demo leaves nothing behind' nothing_is_left
CLI_EXIT=3 call ./run demo </dev/null
expect 'the demo exits as the CLI did' test "$status" = 3
CLI_INTERRUPTED=yes call ./run demo </dev/null
expect 'Ctrl-C is for the CLI, and its exit code is the demo'"'"'s' test "$status" = 130
expect 'a demo that is interrupted leaves nothing behind' nothing_is_left

TROUPE_JOIN=' --join=x:1' call ./run demo --keep </dev/null
expect '--keep says where' says err "kept: $TMPDIR/troupe-demo."
expect '--keep keeps what the nodes printed' grep -q -- '--name=n1 --listen=127.0.0.1:71.* input: $' tmp/troupe-demo.*/n1.out
expect 'the first node joins nobody' test -z "$(grep -- --join tmp/troupe-demo.*/n1.out)"
expect 'the others join the first' grep -q -- "--join=$(cut -d' ' -f2 tmp/troupe-demo.*/cluster | sed q)" tmp/troupe-demo.*/n3.out
expect 'the nodes were asked to stop and did' test "$(cat tmp/troupe-demo.*/*.out | grep -c stopped)" = 3
expect 'the nodes are gone' nodes_are_gone
rm -rf tmp/* nodes/*

CLI_KILLS=n2 call ./run demo </dev/null
expect 'kill says what it did' says out 'n2 killed (SIGKILL); the others notice within 6 s'
expect 'a node that the user has killed is no error' test "$status" = 0
expect 'a node that the user has killed leaves nothing behind' nothing_is_left
rm -f nodes/*
CLI_KILLS=n1 CLI_STARTS=n1 call ./run demo --keep </dev/null
expect 'start says what it did' says out 'n1 started'
expect 'a node is started again with what it was told before' test "$status/$(starts)" = 0/4
expect 'the founder joins when it is started again' grep -q -- '--join=127.0.0.1:71' tmp/troupe-demo.*/n1.out
expect 'a node that was started again is stopped, too' nodes_are_gone
rm -rf tmp/* nodes/*
CLI_STARTS=n2 call ./run demo </dev/null
expect 'a node that runs is not started again' says err 'error: n2 runs already'
CLI_STARTS=n4 call ./run demo </dev/null
expect 'a node that is not is told the others' says err 'error: no such node: n4; there are: n1 n2 n3'
CLI_BREAKS=n3 call ./run demo </dev/null
expect 'a node that ends by itself is an error' says err 'n3 ended while it was in use; above is the end of the log of n3'
expect 'a node that ends by itself is an error' test "$status" = 1
expect 'a node that ends by itself leaves nothing behind' nothing_is_left

for node in n1 n3; do
  NODE_FAILS=$node call ./run demo </dev/null
  expect 'a node that does not start is an error' test "$status" = 1
  expect 'its log is shown' says err 'error: no room'
  expect 'it is named' says err "$node exited before it served"
  expect 'all that was there is gone' nothing_is_left
done

NODE_STAYS=n2 call ./run demo </dev/null
expect 'a node that does not stop is killed' nothing_is_left
expect 'a node that does not stop is told' says err 'n2 did not stop within 5 s and was killed'

mkfifo=$(PATH=/usr/bin:/bin command -v mkfifo)
"$mkfifo" typed
for signal in TERM HUP; do
  # The output of the demo before would pass for this one's.
  rm -f err
  ./run demo <typed >out 2>err &
  demo=$!
  exec 3>typed
  for ((wait = 0; wait < 200; wait++)); do
    ! says err 'Try:' || break
    sleep 0.05
  done
  kill -"$signal" "$demo"
  status=0
  wait "$demo" 2>/dev/null || status=$?
  # The CLI's input is still open here.
  expect "a demo that gets SIG$signal stops its nodes and its CLI" nothing_is_left
  exec 3>&-
  expect "a demo that gets SIG$signal fails" test "$status" -gt 128
done

rm -f nodes/*
# A background job ignores SIGINT by default.
NODE_MUTE=n1 env --default-signal=INT ./run demo </dev/null >out 2>err &
demo=$!
for ((wait = 0; wait < 200; wait++)); do
  [[ ! -s nodes/n1.pid ]] || break
  sleep 0.05
done
kill -INT "$demo"
status=0
wait "$demo" || status=$?
expect 'Ctrl-C while the nodes are started stops them' nothing_is_left
expect 'Ctrl-C while the nodes are started ends the demo' test "$status" = 130

stand_in bazel-bin/apps/troupe-bench <<<'echo "$*"'
stand_in bin/rustc <<<'echo "rustc 1.95.0 (x)"'
stand_in bin/cargo <<'CARGO'
mkdir -p .troupe/peers/actix/release
: >.troupe/peers/actix/release/actix_peer
exit "${CARGO_EXIT:-0}"
CARGO
call ./run bench actors
expect 'a peer that needs packages is not built unasked' says err 'not compared with actix: --install-peers builds it'
expect 'a peer without its tools is left out' says err 'not compared with pekko: Maven is not installed'
expect 'without peers ours is measured all the same' test "$status/$(cat out)" = '0/actors --peers=.troupe/peers'
call ./run bench actors --install-peers --quick
expect 'a quick look builds no peers' test "$(cat out)/$(echo .troupe/peers/*_peer)" = 'actors --quick/.troupe/peers/*_peer'
call ./run bench actors --install-peers
expect 'a peer is built and named' says err ' ok   Actix 0.13.5 (rustc 1.95.0) ('
call ./run bench actors
expect 'a peer that was built once is there again' test -e .troupe/peers/actix.version
CARGO_EXIT=1 call ./run bench actors
expect 'a peer that does not build is left out' says err 'not compared with actix: its build failed'
expect 'a peer that does not build is left out' test "$status/$(echo .troupe/peers/actix.v*)" = '0/.troupe/peers/actix.v*'

stand_in bin/go <<'GO'
printf '#!/bin/sh\necho "etcd Version: 3.7.99"\n' >"$5"
chmod +x "$5"
GO
call ./run bench kv --nodes=3
expect 'etcd is not built unasked' says err 'not compared with the current etcd: --install-peers builds it'
expect 'without it the cluster is measured all the same' test "$status/$(cat out)" = '0/kv --nodes=3'
stand_in bench/overview.py <<<'echo "$*"'
call ./run bench overview --write
expect 'the overview runs without peers' test "$status/$(cat out)" = '0/overview --write'
expect 'the overview builds no peer unasked' says err 'not compared with go_clients: --install-peers builds it'
expect 'the overview says where Valkey comes from' says err 'not compared with valkey: it needs micromamba'
call ./run bench kv --nodes=3 --install-peers
expect 'etcd is built and named' says err ' ok   etcd 3.7.99 ('
expect 'the etcd that was built is used' test "$(cat out)" = 'kv --nodes=3 --etcd=.troupe/peers/etcd_peer'
call ./run bench remote
expect 'a remote peer is not built unasked' says err 'not compared with protoactor_remote: --install-peers builds it'
call ./run bench remote --install-peers
expect 'a remote peer is built' test -s .troupe/peers/protoactor_remote.version
expect 'the remote benchmark gets its peers' test "$status/$(cat out)" = '0/remote --peers=.troupe/peers'
call ./run bench virtual
expect 'the virtual benchmark names its missing peer' says err 'not compared with pekko_sharding: Maven is not installed'
expect 'the virtual benchmark gets its peers' test "$status/$(cat out)" = '0/virtual --peers=.troupe/peers'
call ./run bench load --nodes=3 --html=a.html --html b.html
expect 'the load tester gets no etcd, and whole paths' \
  test "$(cat out)" = "load --nodes=3 --html=$PWD/a.html --html $PWD/b.html"
call ./run bench etcd
expect 'the etcd benchmark gets that etcd too' test "$(cat out)" = 'etcd --etcd=.troupe/peers/etcd_peer'
call ./run bench kv --nodes=3 --etcd=/opt/etcd
expect 'an etcd that is named is used instead' test "$(cat out)" = 'kv --nodes=3 --etcd=/opt/etcd'
stand_in bin/valkey-server <<<'echo "Valkey server v=9.1.99 sha=0"'
ln -s "$PWD/bin/valkey-server" .troupe/peers/valkey_peer
call ./run bench overview --programs=built
expect 'the overview names its peers' says err ' ok   etcd 3.7.99, Valkey 9.1.99 ('
expect 'the overview gets that etcd, and whole paths' \
  test "$(cat out)" = "overview --programs=$PWD/built --etcd=.troupe/peers/etcd_peer"
call ./run bench overview --etcd=/opt/etcd
expect 'the overview prefers an etcd that is named' test "$(cat out)" = 'overview --etcd=/opt/etcd'

stand_in bin/go <<'GO'
printf '#!/usr/bin/env bash\necho "go: $*"\n' >"$5"
chmod +x "$5"
exit "${GO_EXIT:-0}"
GO
call ./run bench messaging --only=stall
expect 'NATS is not downloaded unasked' says err 'not compared with nats: --install-peers builds it'
expect 'the messaging benchmark gets its flags and peers' test "$status/$(cat out)" = '0/go: --only=stall --peers=.troupe/peers'
stand_in bin/unshare <<'UNSHARE'
[[ ${*: -1} == true ]] || echo "unshare $2 ${*:7}"
UNSHARE
call ./run bench messaging --quick
expect 'it runs without a network where it can' test "$(cat out)" = 'unshare --net .troupe/bench-messaging --quick'
GO_EXIT=1 call ./run bench messaging
expect 'a Go that is too old is named as a cause' says err 'it needs Go 1.25 or later'

stand_in bin/git <<'GIT'
case $* in
  *parrot*) exit 1 ;;
  archive*) tar -c -T /dev/null ;;
  *) echo 0123456789abcdef ;;
esac
GIT
stand_in bin/system-bazel <<'BAZEL'
cat >/dev/null
pwd >>"$FOR_NODES/../builds"
trap 'exit 8' INT
while [[ ${BAZEL_HANGS:-} ]]; do sleep 0.05; done
[[ ! ${BAZEL_FAILS:-} ]] || { echo 'it is broken'; exit 1; }
mkdir -p bazel-bin/apps
printf '#!/bin/bash\necho \x27{"name":"actors.a.ns","value":7.5,"unit":"ns"}\x27\n' >bazel-bin/apps/troupe-bench
chmod +x bazel-bin/apps/troupe-bench
: >bazel-bin/apps/troupe-node
BAZEL
beside=(./run bench actors --beside=old --rounds=3)
call ./run bench actors --beside=parrot
expect 'a commit that is not is a usage error' test "$status" = 2
expect 'a commit that is not is named' says err 'error: --beside=parrot: no such commit here'
expect 'for a commit that is not nothing is built' test ! -e builds
BAZEL_FAILS=yes call "${beside[@]}"
expect 'an old commit that does not build is an error' test "$status" = 1
expect 'the log of its build is named' says err 'the whole log is .troupe/beside/0123456789ab.log'
expect 'the end of that log is shown' says err 'it is broken'
rm builds
BAZEL_HANGS=yes setsid env --default-signal=INT "${beside[@]}" >out 2>err &
bench=$!
for ((wait = 0; wait < 200; wait++)); do
  [[ ! -s builds ]] || break
  sleep 0.05
done
kill -INT -- "-$bench"
status=0
wait "$bench" || status=$?
expect 'Ctrl-C while the old commit is built ends all' test "$status" = 130
rm builds
call "${beside[@]}"
expect 'old and new are compared' says out '0 of 1 figures are worse'
expect 'what is not worse ends with 0' test "$status" = 0
expect 'the old commit is built apart, then this tree' test "$(cat builds)" = "$house/.troupe/beside/tree"$'\n'"$house"
call "${beside[@]}"
expect 'the old commit is built once' test "$status/$(grep -c '' builds)" = 0/3

stand_in bin/sudo <<<'exec "$@"'
REMOVED_PACKAGE='clang-..' APT_LACKS='clang-..' call ./run test actor </dev/null
expect 'an optional package that apt lacks is left out, without the network' test "$status" = 0 -a ! -e apt.calls
for package in clang-22 python3; do
  REMOVED_PACKAGE=$package call ./run test actor </dev/null
  expect "$package is installed, also if it was once removed" grep -qx "install -y --no-install-recommends $package" apt.calls
done
mv bin/dpkg-query bin/dpkg-query.saved
stand_in bin/dpkg-query <<<'exit 1'
rm apt.calls
APT_LACKS=libwslay-dev call ./run build </dev/null
expect 'a required package that apt lacks is named' says err 'error: apt has no package libwslay-dev.'
expect 'it has a remedy, and nothing is installed' test "$status/$(grep -c debian:12 err)/$(cat apt.calls)" = 2/1/update
APT_LACKS='clang-..' call ./run demo </dev/null
expect 'the others are installed without an optional package' test "$status/$(grep -c clang apt.calls)" = 0/0
APT_LACKS='.*-2[12]' call tools/prepare.sh 1 yes quick lint </dev/null
expect 'the newest LLVM that apt has is installed' says apt.calls ' clang-20 lld-20 clang-tidy-20 clang-format-14 '
rm -f apt.calls
call ./run build </dev/null
expect 'missing packages are installed' test "$status" = 0
expect 'the lists are read first' test "$(cut -d' ' -f1 apt.calls | tr "\n" " ")" = 'update install install '
expect 'without what is only recommended' says apt.calls 'install -y --no-install-recommends bazel-bootstrap'
expect 'it says how much' says err ' missing (3 MB). Will run:'

rm -f bin/sudo apt.calls
chmod 777 . .troupe
as_nobody=()
((EUID != 0)) || as_nobody=(setpriv --reuid=65534 --regid=65534 --clear-groups)
chmod 755 "$house"
call "${as_nobody[@]}" ./run build --yes </dev/null
expect 'without root it stops' test "$status" = 2
expect 'without root it prints the line to run' says err '  apt-get update && apt-get install -y --no-install-recommends bazel-bootstrap'
expect 'without root it runs nothing' test ! -e apt.calls
mv bin/dpkg-query.saved bin/dpkg-query
rm -rf .troupe/* dpkg.calls
REMOVED_PACKAGE=clang-22 TROUPE_CACHE_DIR=off call "${as_nobody[@]}" tools/prepare.sh 1 yes quick </dev/null
expect 'without root it goes on without an optional package' test "$status/$(grep -c 'note: .* clang-22$' err)" = 0/1

((failures == 0)) && echo 'run keeps its promises'
exit "$((failures > 0))"
