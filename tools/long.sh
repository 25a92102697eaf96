# shellcheck shell=bash disable=SC2034,SC2154  # what it misses is in ./run, which reads this file
# The tests that run only by command, ./run long SLICE: they try what the quick tests try, with many more seeds or
# rounds. A slice is the tests that carry the tag long-SLICE; raft is a program of its own.

long_slices=(
  raft seeds sim timed disk power damage snapshots crash failover exactly-once overload sessions catchup soak fuzz
  debian13 arm64
)
long_about() {
  cat <<'LIST'
raft    Raft cores under every order of events; --seeds=1000000 or --minutes=N
seeds   supervision and the other features of actors, in every order of turns; --seeds=200000
sim     whole nodes: crashes, cuts, breaking connections; --seeds=10000
timed   Raft on a virtual clock, with faults that heal; --seeds=20000
disk    power failures at any moment, on a file system that forgets what was not synced; --seeds=10000
power   the same under a whole node; --seeds=250, with four failures each
damage  bytes that flip in the files of one node of three; --rounds=400
snapshots  a gigabyte that is copied to a node, while both ends are killed and others write; --rounds=1
crash   kill -9 of a node, and of three at once; --rounds=100 or --minutes=N
failover  kill -9 of one of three nodes after the other, under load that is checked; --minutes=10
exactly-once  increments that are sent again while nodes are killed; --minutes=10
overload  far more writes than three nodes can do; --minutes=1
sessions  sessions that break off, overrun their window or send junk; --rounds=10000
catchup  one of three nodes is down under full load, then comes back; --minutes=10
soak    good clients beside bad ones of every kind; --minutes=60
fuzz    libFuzzer on the gRPC server and the peer protocols, one target after the other; --minutes=60
debian13  builds and tests in a Debian 13 root, and resumes; --only=demo,data,test,package,release or --fresh
arm64   cross-compiles, and runs the actor, Raft and storage tests and clusters under QEMU; no flags
LIST
}

long_seeds='' long_rounds='' long_minutes=''

# Reads the flag $1 of the slice $2, or fails with a usage error.
long_flag() {
  local name=${1%%=*} value=${1#*=}
  case $2$name in
    debian13--only) choose_steps "$value" "${debian13_parts[@]}"; return ;;
    debian13--fresh) gate_fresh=yes; return ;;
    raft--seeds | seeds--seeds | sim--seeds | timed--seeds | disk--seeds | power--seeds | crash--rounds | damage--rounds | snapshots--rounds) ;;
    raft--minutes | crash--minutes | failover--minutes | catchup--minutes | soak--minutes) ;;
    exactly-once--minutes | overload--minutes | sessions--rounds | fuzz--minutes) ;;
    *) fail "$name: no flag of ./run long $2, which has: $(long_about | sed -n "s/^$2 .*; //p")" 2 ;;
  esac
  [[ $value =~ ^[1-9][0-9]{0,9}$ ]] || fail "$1: not a number from 1 on" 2
  # These tests fail if too little has happened in them, so they need many seeds.
  [[ $2 != seeds && $2 != timed ]] || ((value >= 1000)) || fail "$1: 1000 is the least for ./run long $2" 2
  case $name in
    --seeds) long_seeds=$value ;;
    --rounds) long_rounds=$value ;;
    --minutes) long_minutes=$value ;;
  esac
}

long() {
  local slice=${1:-} argument
  if [[ -z $slice ]]; then
    say 'error: ./run long takes a slice, with what is its default or another:'
    long_about >&2
    exit 2
  fi
  among "$slice" "${long_slices[@]}" ||
    fail "$slice: no such slice; $(nearest "$slice" "${long_slices[@]}")" 2
  for argument in "${@:2}"; do long_flag "$argument" "$slice"; done
  [[ -z $long_minutes || -z $long_seeds$long_rounds ]] || fail '--minutes: instead of a number of seeds or rounds' 2
  steps=2
  case $slice in
    raft) steps=3; packages "${for_build[@]}"; build //tests/raft:check-raft; long_raft ;;
    seeds) long_tests "$slice" "--test_env=TROUPE_SEEDS=${long_seeds:-200000}" ;;
    sim) long_tests "$slice" "--test_env=TROUPE_SEEDS=${long_seeds:-10000}" ;;
    timed) long_tests "$slice" "--test_env=TROUPE_SEEDS=${long_seeds:-20000}" ;;
    disk) long_tests "$slice" "--test_env=TROUPE_SEEDS=${long_seeds:-10000}" ;;
    power) long_tests "$slice" "--test_env=TROUPE_SEEDS=${long_seeds:-250}" ;;
    damage) long_tests "$slice" "--test_env=TROUPE_DAMAGES=${long_rounds:-400}" ;;
    snapshots) long_tests "$slice" --test_arg=--megabytes=1024 --test_arg=--quick-ms=20 "--runs_per_test=${long_rounds:-1}" ;;
    crash)
      # If minutes are given, at least one round runs.
      [[ -z $long_minutes ]] || : "${long_rounds:=1}"
      long_tests "$slice" "--test_arg=--rounds=${long_rounds:-100}" \
        ${long_minutes:+"--test_arg=--minutes=$long_minutes"}
      ;;
    catchup) build //apps:troupe-bench; long_catch_up ;;
    failover) long_tests "$slice" "--test_arg=--seconds=$((${long_minutes:-10} * 60))" ;;
    exactly-once) long_tests "$slice" "--test_arg=--seconds=$((${long_minutes:-10} * 60))" ;;
    overload) long_tests "$slice" "--test_arg=--seconds=$((${long_minutes:-1} * 60))" ;;
    sessions) long_tests "$slice" "--test_arg=--rounds=${long_rounds:-10000}" ;;
    fuzz) packages "${for_build[@]}" "${for_fuzz[@]}"; fuzz $((${long_minutes:-60} * 60)) ;;
    debian13) long_debian13 ;;
    arm64) long_arm64 ;;
    soak) long_tests "$slice" "--test_arg=--seconds=$((${long_minutes:-60} * 60))" ;;
  esac
  printf '%d passed, %d failed, after %s\n' "$passed" "$failed" "$(span "$SECONDS")"
  ((failed == 0))
}

# Runs the tests of the slice $1 with Bazel's arguments "$2"...: never from a cache, and without a limit of time.
long_tests() {
  local slice=$1
  shift
  packages "${for_build[@]}" "${for_test[@]}"
  bazel_tests "$slice" opt --build_tests_only "--test_tag_filters=long-$slice" --nocache_test_results \
    --test_timeout=604800 "$@" //...
  ((passed + failed > 0)) || { echo "FAILED  no test has the tag long-$slice"; failed=1; }
}

# Counts as one case, and prints the figures: the seconds until one node may fail again, and the memory meanwhile.
long_catch_up() {
  local log=.troupe/long.catchup.log status=0
  begin catchup
  bazel-bin/apps/troupe-bench kv --nodes=3 --down=$((${long_minutes:-10} * 60)) </dev/null >"$log" 2>&1 || status=$?
  cat "$log"
  if ((status == 0)); then passed=$((passed + 1)); else failed=$((failed + 1)); fi
  finish "$(verdict "$status")" 'a node that was down has caught up'
}

# Runs as many schedules as were asked for, or as there is time for. Counts as one case.
long_raft() {
  local log=.troupe/long.raft.log status=0 first=1 schedules=${long_seeds:-1000000} done=0
  local deadline=$((SECONDS + ${long_minutes:-0} * 60))
  # With a limit of time each run takes other seeds.
  [[ -z $long_minutes ]] || { schedules=20000 first=$((SRANDOM * 1000)); }
  begin raft
  : >"$log"
  watch "$log" 's/^\([0-9]*\) schedules, \([0-9]*\) violations.*/\1 schedules, \2 violations/p'
  while true; do
    bazel-bin/tests/raft/check-raft --schedules="$schedules" --first="$first" --threads="$(nproc)" </dev/null \
      >>"$log" 2>&1 || status=$?
    done=$((done + schedules)) first=$((first + schedules))
    ((status == 0 && SECONDS < deadline)) || break
  done
  unwatch
  if ((status == 0)); then
    passed=$((passed + 1))
  else
    failed=$((failed + 1))
    echo 'FAILED  schedules of Raft'
    # Prints each violation, and under it the command that repeats it.
    grep -A 1 '^violated: ' "$log" | sed 's/^/    /' || tail -n 20 "$log" | sed 's/^/    /'
  fi
  finish "$(verdict "$status")" "$done schedules from seed $((first - done)) on"
}
