#!/usr/bin/env bash
# Checks what ./run promises, with stand-ins for apt, Bazel, the node and the CLI: quick, and without a network.
set -euo pipefail

# If the caller ignores a signal, as nohup ignores hangups, everything started here would ignore it too.
[[ -n ${SIGNALS_RESET:-} ]] || SIGNALS_RESET=yes exec env --default-signal=HUP,INT,TERM bash "${BASH_SOURCE[0]}" "$@"

house=$(mktemp -d)
trap 'rm -rf "$house"' EXIT
mkdir -p "$house"/{actor,apps,bench,clients/cpp,cluster,durable,include,kvstore,proto,server,support,tests}
mkdir -p "$house"/{bin,bazel-bin/{apps,tests/raft},bazel-fuzz-bin/tests/fuzz,nodes,tmp,tools}
tools=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cp "$tools"/{arguments,arm64,bench,build,build_cache,count,debian13,demo,demo_nodes,gate,gate_steps,fuzz,long,output,packages,test}.sh "$tools/report.py" "$house/tools/"
cp -r "$tools"/{arm64,h2spec} "$house/tools/"
cp -r "$tools/../tests/porcupine" "$house/tests/"
cp "$tools/../run" "$house/run"
cp -r "$tools"/../bench/{beside.sh,beside.py,peers.sh,peers,messaging} "$house/bench/"
cd "$house"
export TMPDIR=$house/tmp FOR_NODES=$house/nodes XDG_CACHE_HOME=$house/cache
unset TROUPE_CACHE_DIR TROUPE_CACHE_MIB

# Only these programs are found; above all there is no sudo unless a case brings it.
for tool in bash cat chmod cp cut dirname env flock getent git grep head kill ln mkdir mktemp mv nproc python3 rm sed \
  setsid setpriv sleep sort tail tar tee timeout tr awk find sha256sum xargs; do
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
stand_in bin/bazel <<<'cat >/dev/null; echo "$*" >>bazel.calls'
stand_in bin/dpkg-query <<'DPKG'
shift 2
printf '%s installed\n' "$@" | sed "/^${REMOVED_PACKAGE:-} /s/installed/config-files/"
DPKG
stand_in bin/apt-get <<<'echo "$*" >>apt.calls; [[ $* != *--print-uris* ]] || echo "'"'http://x/a.deb'"' a.deb 2500000 SHA256:0"'
stand_in bazel-bin/apps/troupe <<'CLI'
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
stand_in bazel-bin/apps/troupe-node <<'NODE'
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
expect 'help fits a screen' test "$status/$(grep -c '' out)" '<' 0/25
call ./run tset
expect 'a verb that is not is told the nearest' says err 'tset: no such verb; nearest: test'
expect 'a verb that is not is a usage error' test "$status" = 2
call ./run --yes demo --kep
expect 'a flag that is not is told the nearest' says err '--kep: no such flag of ./run demo; nearest: --keep'
expect 'a flag that is not is a usage error' test "$status" = 2
call ./run test kvstor:X
expect 'a suite that is not is told the nearest' says err 'kvstor: no such suite; nearest: kvstore'
call ./run test checks:X
expect 'a suite without C++ tests takes no filter' test "$status" = 2
call ./run gate --only
expect 'a flag without its value says so' says err '--only: its value is missing'

call ./run long
expect 'long lists its slices' grep -q '^crash .*--rounds=100 or --minutes=N$' err
expect 'long without a slice is a usage error' test "$status" = 2
call ./run long seed
expect 'a slice that is not is told the nearest' says err 'seed: no such slice; nearest: seeds'
expect 'a slice that is not is a usage error' test "$status" = 2
call ./run long sim --rounds=3
expect 'a flag that the slice has not is told those that it has' says err '--rounds: no flag of ./run long sim, which has: --seeds=10000'
call ./run long sim --seeds=many
expect 'a number that is none is a usage error' test "$status" = 2
call ./run long seeds --seeds=10
expect 'too few seeds are a usage error' says err '--seeds=10: 1000 is the least for ./run long seeds'
call ./run long crash --minutes=2 --rounds=3
expect 'minutes exclude a number of rounds' test "$status" = 2

call ./run long sim --seeds=7 </dev/null
expect 'a slice is the tests with its tag' says bazel.calls '--test_tag_filters=long-sim --nocache_test_results'
expect 'a slice gets its seeds' says bazel.calls '--test_env=TROUPE_SEEDS=7 //...'
expect 'a slice without a test fails' test "$status/$(tail -n 1 out | cut -d, -f1,2)" = '1/0 passed, 1 failed'
call ./run long crash --minutes=2 </dev/null
expect 'minutes go on until they are over' says bazel.calls '--test_arg=--rounds=1 --test_arg=--minutes=2 //...'
stand_in bazel-bin/tests/raft/check-raft <<<'echo "$*" >>raft.calls; echo "10000 schedules, 0 violations, 3 s" >&2'
call ./run long raft --seeds=10 </dev/null
expect 'schedules are as many as was said' grep -q '^--schedules=10 --first=1 --threads=' raft.calls
expect 'a slice ends with its counts and its time' grep -qE '^1 passed, 0 failed, after [0-9]+ s$' out
stand_in bazel-bin/tests/raft/check-raft <<<'echo "violated: x: y"; echo "  ./run check-raft --seed=4711"; exit 1'
call ./run long raft --minutes=1 </dev/null
expect 'a violation fails' test "$status/$(tail -n 1 out | cut -d, -f1,2)" = '1/0 passed, 1 failed'
expect 'a violation is told with the command that repeats it' says out '  ./run check-raft --seed=4711'

if [[ $HOSTTYPE == x86_64 ]]; then
  # shellcheck disable=SC2016  # the stand-in expands these
  stand_in tools/arm64/sysroot.sh <<<'echo "${*:2}" >sysroot.calls; echo /sysroot; exit "${SYSROOT_EXIT:-0}"'
  rm bazel.calls
  SYSROOT_EXIT=1 call ./run long arm64 </dev/null
  expect 'without arm64 libraries, the cause is named' says err "apt's sources must offer arm64"
  expect 'without arm64 libraries, nothing is built' test "$status" = 1 -a ! -e bazel.calls
  call ./run long arm64 </dev/null
  expect 'the sysroot has the libraries of the build' says sysroot.calls ' librocksdb-dev '
  expect 'the sysroot has no compiler' test "$(grep -c ' g++' sysroot.calls)" = 0
  expect 'Bazel is told where the sysroot is' says .troupe/arm64.bazelrc '--copt=--sysroot=/sysroot '
  expect 'the arm64 check builds, then runs two kinds of tests' test "$(cut -d' ' -f1,2 bazel.calls | tr '\n' ' ')" = \
    'build --config=arm64 test --config=arm64-programs test --config=arm64 '
fi

call ./run long debian13 --only=demo,tets
expect 'an unknown part is told the nearest' test "$status/$(cat err)" = '2/error: --only=tets: no such step; nearest: test'
call ./run long debian13 </dev/null
expect 'the Debian 13 check needs a checkout' says err 'needs a Git checkout'

rm bazel.calls
call ./run gate --quick </dev/null
expect 'the quick gate is one TSan run' test "$status/$(cut -d' ' -f1,2 bazel.calls)" = '0/test --config=tsan'
call ./run test actor </dev/null
expect 'no test result comes from a cache' test "$(grep -c -- --nocache_test_results bazel.calls)" = 2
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

mv bin/bazel bin/bazel.saved
stand_in bin/bazel <<<'echo "[7 / 9] Compiling"; until grep -q "7 / 9" err || ((SECONDS > 20)); do sleep 0.1; done'
TROUPE_PROGRESS_SECONDS=1 call ./run build </dev/null
expect 'progress is printed without a terminal' grep -qE '^\[2/2\] build +\.\.\. +\[7 / 9\] \([0-9]+ s\)$' err
stand_in bin/bazel <<'BAZEL'
for done in 1 2; do
  printf '\r\033[1A\033[K[%d / 9] 2 actions running\n    Compiling a.cc; 7s local\n' "$done"
  until grep -q "$done / 9" err || ((SECONDS > 20)); do sleep 0.1; done
done
BAZEL
TROUPE_PROGRESS_SECONDS=1 call ./run build </dev/null
expect 'progress follows the status line that Bazel rewrites' says err '...  [2 / 9] ('
expect 'the log is plain text' test "$(cat .troupe/build.log)" = $'[1 / 9] 2 actions running\n[2 / 9] 2 actions running'
mv bin/bazel.saved bin/bazel

mv bin/nproc bin/nproc.saved
stand_in bin/nproc <<<'echo 1'
call ./run test actor </dev/null
expect 'three tests share a core' grep -q -- '--local_test_jobs=3 .* --local_cpu_resources=1 ' bazel.calls
expect 'the last lines say how long each step took' \
  test "$(tail -n 4 out | tr -s ' ' | sed 's/ [0-9]* s$//')" = $'packages ok\ntests ok\ntotal\n0 passed, 0 failed'
call ./run test </dev/null
expect 'no flag follows the targets that are left out' grep -q -- '--curses=yes .* -- //... -//bench/...$' bazel.calls
expect 'the console is tested where its packages are installed' says bazel.calls console_test
rm bazel.calls
REMOVED_PACKAGE=etcd-server call ./run test </dev/null
expect 'a removed package does not count as installed' test "$(grep -c console_test bazel.calls)" = 0
stand_in bin/nproc <<<'echo 9999'
call ./run build </dev/null
expect 'memory limits the compilers of a large machine' \
  says bazel.calls "--local_cpu_resources=$(awk '/^MemTotal:/ { print int($2 / 2500000) }' /proc/meminfo) "
mv bin/nproc.saved bin/nproc

stand_in tools/lint_venv.sh <<<'echo venv'
stand_in tools/lint_test.py <<<':'
stand_in tools/lint.py <<'LINT'
echo "${*:3}" >lint.calls
exit "${LINT_EXIT:-0}"
LINT
stand_in bin/clang-format-14 <<<':'
stand_in bin/dpkg-query <<<'shift 2; echo "$*" >>dpkg.calls; printf "%s installed\n" "$@"'
call ./run test actor </dev/null
expect 'the tests need no linter' test "$(grep -c -E 'clang|shellcheck' dpkg.calls)" = 0
call ./run lint --all </dev/null
expect 'lint installs its tools' says dpkg.calls 'clang-tidy-22'
# Debian 13 has no formatting check.
linters=3
! grep -qsx VERSION_CODENAME=trixie /etc/os-release || linters=2
expect 'lint takes --all' test "$(tail -n 1 out)/$(cat lint.calls)" = "$linters passed, 0 failed/--all"
LINT_EXIT=1 call ./run test lint </dev/null
expect 'test lint is lint' test "$status/$(tail -n 1 out)/$(cat lint.calls)" = "1/$((linters - 1)) passed, 1 failed/"

stand_in bazel-fuzz-bin/tests/fuzz/fuzz <<'FUZZ'
(($# > 0)) || { printf 'one\ntwo\n'; exit; }
echo "$*" >>fuzz.calls
[[ $1 != "${FUZZ_CRASHES:-}" ]] || { echo 'heap-buffer-overflow; Test unit written to crash-1'; exit 1; }
FUZZ
call ./run long fuzz --minutes=3 </dev/null
expect 'the fuzz targets share the minutes' test "$status/$(grep -c -- ' -max_total_time=90 ' fuzz.calls)" = 0/2
FUZZ_CRASHES=one call ./run gate --only=fuzz </dev/null
expect 'a crash fails its own target' test "$status/$(tail -n 1 out)" = '1/1 passed, 1 failed'
expect 'a crash comes with the command that repeats it' says out 'again: bazel-fuzz-bin/tests/fuzz/fuzz one crash-1'

stand_in bin/go <<<'echo "no proxy" >&2; exit 1'
call ./run gate --only=h2spec </dev/null
expect 'the gate fails if h2spec cannot be built' test "$status/$(tail -n 1 out)" = '1/0 passed, 1 failed'
stand_in bin/gofmt <<<'echo main.go'
call ./run gate --only=porcupine </dev/null
expect 'the gate fails if the history checker is not formatted' test "$status/$(grep -c 'gofmt -w' err)" = 1/1
stand_in bin/gofmt <<<':'
stand_in bin/go <<'GO'
[[ $1 != vet ]] || { echo suspicious >&2; exit 1; }
GO
call ./run gate --only=porcupine </dev/null
expect 'the gate fails if go vet does' test "$status/$(grep -c suspicious err)" = 1/1
stand_in bin/go <<'GO'
[[ $1 == build ]] || exit 0
echo "$*" >>"$FOR_NODES/../go.calls"
: >"$4"
chmod +x "$4"
GO
for _ in 1 2; do call ./run gate --only=h2spec </dev/null; done
expect 'h2spec is built once' test "$status/$(grep -c '' go.calls)" = 0/1
expect 'h2spec is in the cache directory' says bazel.calls "--test_env=H2SPEC=$XDG_CACHE_HOME/troupe/h2spec/h2spec-"
call ./run gate --only=porcupine </dev/null
expect 'the history checker reaches its test' grep -q -- '=PORCUPINE=.*/check-history-.*:porcupine_test ' bazel.calls
rm bin/go bin/gofmt

stand_in tools/install_sdk.sh <<'INSTALL'
[[ $2 != go ]] || { echo 'it needs Go'; exit 3; }
[[ $2 != typescript ]] || : >"$3/driver-browser"
[[ $2 != dart ]] || echo '{"lacks": ["txn", "locks"]}' >"$3/driver.json"
INSTALL
stand_in tools/install_released_sdk.sh <<'INSTALL'
echo "/released/$2"
INSTALL
call ./run gate --only=sdks </dev/null
expect 'the released SDKs run their scenarios' says bazel.calls '=RELEASED_SDK=/released/dart '
expect 'the workers need three SDKs' grep -q '] workers  *skip not tested: it needs the SDKs' err
expect 'the gate says why it skips an SDK' grep -q '] sdks  *skip go is not tested: it needs Go' err
expect 'each installed SDK runs the scenarios' test "$(grep -c "=SDK_DIRECTORY=$TMPDIR/.*:sdk_conformance_test" bazel.calls)" = 4
expect 'a further driver runs them too' says bazel.calls '=SDK_DRIVER=driver-browser '
expect 'the gate says what an SDK lacks' says out 'does not offer them: txn locks'
expect 'the room gets the browser SDK' grep -q -- "=ROOM_BUNDLE=$TMPDIR/.*/troupe.js .*:room_test " bazel.calls
stand_in tools/install_sdk.sh <<'INSTALL'
[[ $2 != go ]]
INSTALL
call ./run gate --only=sdks </dev/null
expect 'the gate fails if the check of an SDK does' test "$status/$(tail -n 1 out)" = '1/3 passed, 1 failed'
stand_in tools/install_sdk.sh <<'INSTALL'
[[ $TROUPE_NODE == /* && -x $TROUPE_NODE ]]
INSTALL
call ./run gate --only=sdks </dev/null
expect 'the check of each SDK gets a node' test "$status" = 0
expect 'the workers get all SDKs' grep -q -- "=SDK_ROOT=$TMPDIR/.*:sdk_workers_test " bazel.calls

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
stand_in tools/deploy_tools.sh <<<'echo "it needs root"; exit 3'
call ./run gate --only=deploy </dev/null
expect 'the gate says why it skips the deployment' grep -q '] deploy  *skip not tested: it needs root' err
stand_in tools/deploy_tools.sh <<<'exit 1'
call ./run gate --only=deploy </dev/null
expect 'the gate fails if it cannot fetch the root' test "$status/$(tail -n 1 out)" = '1/0 passed, 1 failed'
stand_in tools/deploy_tools.sh <<<'echo bin/fetched'
stand_in bin/fetched </dev/null
stand_in tests/sdk_packages_test.sh </dev/null
mv bin/apt-get bin/apt-get.saved
call ./run build
expect 'without apt, the error points to Docker' test "$status/$(grep -c deploy/compose.yaml err)" = 2/1
mv bin/apt-get.saved bin/apt-get

# The gate leaves out what looks at actor/ alone, if that has not changed.
stand_in tools/coverage.py <<<'echo "all of it"'
stand_in tools/thread_safety.sh <<'LOCKS'
echo '1 lock'
exit "${LOCKS_EXIT:-0}"
LOCKS
stand_in bin/bazel <<'BAZEL'
echo "$*" >>bazel.calls
[[ ${NO_CASES:-} || ! $* =~ --build_event_json_file=([^ ]*) ]] ||
  echo '{"id": {"testResult": {"label": "//a:b"}}, "testResult": {"status": "PASSED",' \
    "\"cachedLocally\": ${CACHED:-false}," '"testActionOutput": [{"name": "test.xml", "uri": "test.xml"}]}}' >"${BASH_REMATCH[1]}"
BAZEL
echo '<testsuites><testcase/></testsuites>' >test.xml
for script in tests/readme_test.py tools/{long_test.sh,links.py}; do stand_in "$script" <<<':'; done
export GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_SYSTEM=/dev/null GIT_CEILING_DIRECTORIES=$TMPDIR/..
export GIT_{AUTHOR,COMMITTER}_NAME=somebody GIT_{AUTHOR,COMMITTER}_EMAIL=somebody@example.com
commit() { git add actor apps tests tools && git commit -qm "$1"; }
# shellcheck disable=SC2317  # called through expect
runs_all() { [[ $status == 0 ]] && ! says err ' skip ' && says err '] coverage  ok'; }
# shellcheck disable=SC2317  # called through expect
leaves_out() { [[ $status == 0 ]] && says err "] tsan      skip $1" && says err "] coverage  skip $1"; }
call ./run gate </dev/null
expect 'without an earlier commit everything runs' runs_all
expect 'without an earlier commit it says why everything runs' says err 'there is no earlier commit to compare with'
git init -q
mkdir -p .git/info
printf '%s\n' '/*' '!/actor' '!/apps' '!/tests' '!/tools' __pycache__ >.git/info/exclude
for file in actor/a.h apps/a.cc apps/b.cc; do
  : >"$file"
  commit "$file"
done
call ./run gate </dev/null
expect 'what reads actor/ alone is left out when that has not changed' leaves_out "nothing that it reads differs from $(git rev-parse HEAD~1 | cut -c-10), the commit before this one; --all runs it"
call ./run gate --all </dev/null
expect '--all runs everything' runs_all
call ./run gate --fresh --since=HEAD~2 </dev/null
expect '--since names the commit' leaves_out "nothing that it reads differs from $(git rev-parse HEAD~2 | cut -c-10), named by --since"
call ./run gate --since=nowhere </dev/null
expect 'a commit that is not is a usage error' test "$status" = 2
: >actor/new.h
call ./run gate </dev/null
expect 'a new file counts' runs_all
rm actor/new.h
echo '//' >actor/a.h
call ./run gate </dev/null
expect 'a change that is not committed counts' runs_all
commit 'a change of actor/'
: >apps/c.cc
commit apps/c.cc
call ./run gate </dev/null
expect 'a change before the last commit does not count' leaves_out 'nothing that it reads differs'
git update-ref refs/remotes/origin/main HEAD~2
call ./run gate </dev/null
expect 'a change since origin/main counts' runs_all
SECONDS=3600 call ./run gate --all --fresh --minutes=70 </dev/null
expect 'at a slow pace the gate leaves out what would end too late' test "$status/$(grep -c ' skip at the pace' err)" = 0/15
rm bazel.calls
call ./run gate --only=coverage,lanes --since=HEAD </dev/null
expect '--only runs the named steps, changed or not' test "$status/$(cut -d' ' -f1,2 err | tr '\n' ' ')" = '0/[1/3] packages [2/3] lanes [3/3] coverage '
expect '--only builds nothing else' test "$(grep -c '' bazel.calls)" = 1
call ./run gate --only=lanes,asn </dev/null
expect 'an unknown step is a usage error' test "$status/$(cat err)" = '2/error: --only=asn: no such step; nearest: asan'
call ./run gate --only= </dev/null
expect 'an empty list of steps is a usage error' test "$status" = 2
call ./run gate --minutes=soon </dev/null
expect 'a time that is no number is a usage error' test "$status" = 2

# The gate resumes.
ran_earlier() { sed -n 's/^[^ ]* \([a-z0-9]*\) .* passed earlier on this source tree.*/\1/p' err | tr '\n' ' '; }
: >apps/d.cc
LOCKS_EXIT=1 call ./run gate --all </dev/null
expect 'on another tree every step runs' test "$status/$(ran_earlier)" = 1/
commit 'the same tree'
rm bazel.calls
call ./run gate --all </dev/null
total=$(tail -n 1 out)
expect 'only the step that failed runs again' test "$status/$(grep -c -v 'passed earlier' err)/$(grep -c '^test ' bazel.calls)" = 0/2/0
expect 'the last step has the last number' grep -qE '^\[([0-9]+)/\1\] coverage ' err
call ./run gate --all --fresh </dev/null
expect '--fresh runs every step' test -z "$(ran_earlier)"
expect 'a resumed gate counts the earlier cases' test "$(tail -n 1 out)" = "$total"
NO_CASES=yes call ./run gate --only=asan </dev/null
LOCKS_EXIT=1 call ./run gate --only=locks </dev/null
call ./run gate --all </dev/null
expect 'a failure cancels an earlier pass' says err '] locks     ok   1 lock'
expect 'a step that ran no case is not recorded' says err '] asan      ok   a 1 ('
mv bin/bazel bin/working_bazel
stand_in bin/bazel <<<'trap "sleep 0.3; exit 8" INT; sleep 0.3; kill -INT 0'
call setsid --wait ./run gate --only=tsan,lanes </dev/null
expect 'Ctrl-C ends the gate, and fails no test' test "$status/$(cat out err | grep -c 'FAILED\|lanes')" = 130/0
mv bin/working_bazel bin/bazel
call ./run gate --all </dev/null
expect 'an interrupted gate resumes' grep -q '^lint lanes asan ' <<<"$(ran_earlier)"
asan_attempt() {  # runs the gate with the flags "$@", and prints the key of the asan step's test results
  rm bazel.calls
  NO_CASES=yes call ./run gate "$@" </dev/null
  sed -n '/--nocache_test_results/d; s/^test --config=asan .*--test_env=GATE_ATTEMPT=\([^ ]*\).*/\1/p' bazel.calls
}
first=$(asan_attempt --only=asan)
expect 'an unfinished step reuses its test results' test "$(asan_attempt --all)" = "${first:-a key}"
expect '--fresh reuses no test result' test "$(asan_attempt --all --fresh)" != "$first"
first=$(asan_attempt --all)
expect '--only reuses no test result' test "$(asan_attempt --only=asan)" != "$first"
first=$(asan_attempt --all)
: >apps/e.cc
expect 'another tree reuses no test result' test "$(asan_attempt --all)" != "$first"
rm apps/e.cc
CACHED=true call ./run gate --all </dev/null
expect 'a resumed step says how many cases it reused' says err '] asan      ok   a 1  (1 from an earlier run)'
stand_in tools/deploy_tools.sh <<<'echo "it needs root"; exit 3'
stand_in tools/coverage.py <<<'echo edit >>apps/d.cc'
call ./run gate --all </dev/null
: >apps/d.cc
call ./run gate --all </dev/null
expect 'a step is not recorded if part of it was skipped, or if the tree changed meanwhile' \
  test "$(ran_earlier)" = 'lint tsan lanes asan console h2spec porcupine sdks fuzz bench mutants commands seeds locks '

# ./run long debian13 resumes in the same way.
mkdir -p .troupe/trixie
stand_in tools/deploy_tools.sh <<'TOOLS'
echo "$PWD/.troupe/trixie"
TOOLS
stand_in tools/in_root.sh <<'ROOT'
echo "${*:3}" >>.troupe/root.calls
[[ $4 != test ]] || echo "7 passed, ${ROOT_FAILURES:-0} failed"
[[ $4 != test || -z ${ROOT_FAILURES:-} ]]
ROOT
stand_in bin/gcc <<<'echo x86_64-linux-gnu'
ROOT_FAILURES=1 call ./run long debian13 </dev/null
expect 'a part that fails on Debian 13 says how to repeat it' says out 'again: ./run long debian13 --only=test'
expect 'the parts after it still run' test "$status/$(grep -c '' .troupe/root.calls)" = 1/5
expect 'the clone has uncommitted files' test -x .troupe/trixie/root/troupe/tools/in_root.sh
expect 'the data test gets the programs of the root' says bazel.calls "=OTHER_BUILD=$house/.troupe/debian13 "
rm .troupe/root.calls
call ./run long debian13 </dev/null
expect 'the Debian 13 check resumes' test "$status/$(cat .troupe/root.calls)" = '0/./run test --yes'
call ./run long debian13 --only=test </dev/null
expect 'one part runs alone, and its cases count' test "$(tail -n 1 out | cut -d, -f1,2)" = '7 passed, 0 failed'
call flock .troupe/trixie.lock ./run long debian13 </dev/null
expect 'two checks do not share the root' says err 'another ./run long debian13 is using'
rm bin/gcc
rm -rf .git

call ./run demo --yes < <(printf 'set a 1\nget a\n')
expect 'stdout carries what the CLI printed, and the CLI gets all of the input' test "$(cat out)" = $'set a 1\nget a'
expect 'the demo exits as the CLI did' test "$status" = 0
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
call ./run bench kv --nodes=3 --etcd=/opt/etcd
expect 'an etcd that is named is used instead' test "$(cat out)" = 'kv --nodes=3 --etcd=/opt/etcd'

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
stand_in bin/bazel <<'BAZEL'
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

stand_in bin/dpkg-query <<<'exit 1'
stand_in bin/sudo <<<'exec "$@"'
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

((failures == 0)) && echo 'run keeps its promises'
exit "$((failures > 0))"
