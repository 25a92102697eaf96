# shellcheck shell=bash disable=SC2034,SC2154  # what it misses is in ./run, which reads this file
# Decides which steps of the gate run, and runs them. It skips the steps that have passed on the same source tree, those
# that look at actor/ alone if that does not differ from an earlier commit, and with --minutes those that would end too
# late.

gate_steps=(lint tsan lanes asan console h2spec porcupine sdks deploy fuzz bench mutants commands seeds locks coverage)
gate_all=no gate_fresh=no gate_since='' gate_minutes=0 gate_only=()

# The sanitizer slice of CI, under TSan: the actor runtime's lock-free code, which compiles without protobuf or RocksDB.
quick_gate_tests=(
  //actor/base:block_allocator_test //actor/mailbox:mailbox_test //actor/timers:timer_service_test
  //actor/executor:thread_executor_test //actor/executor:workers_test //actor/cell:backpressure_test
)

# The paths that TSan and line coverage read. The pure cores are not listed: they have no threads, so TSan has nothing
# to see there.
actor_gate_reads=(actor tests/actor third_party tools .bazelrc WORKSPACE)

base='' base_is=''

# Sets base to a commit, and base_is to what that commit is. Fails if there is none; base_is then says why.
find_base() {  # $1: the commit that the user named, or nothing
  if [[ -n $1 ]]; then
    base=$(git rev-parse --verify --quiet "$1^{commit}" 2>/dev/null) || { base_is="$1: no such commit here"; return 1; }
    base_is='named by --since'
  elif base=$(git merge-base HEAD origin/main 2>/dev/null); then
    base_is='where this branch left origin/main'
  elif base=$(git rev-parse --verify --quiet 'HEAD~1^{commit}' 2>/dev/null); then
    base_is='the commit before this one'
  else
    base_is='there is no earlier commit to compare with'
    return 1
  fi
}

# Whether the paths "$2"... differ from the commit $1, by later commits, in the work tree, or by new files.
differ_since() {
  local commit=$1
  shift
  ! git diff --quiet "$commit" -- "$@" || [[ -n $(git ls-files --others --exclude-standard -- "$@") ]]
}

# Adds the comma-separated steps $1, each one of "$2"..., to those of --only. A named step runs whether or not its
# sources have changed.
choose_steps() {
  local name names
  IFS=, read -ra names <<<"${1:-,}"
  for name in "${names[@]}"; do
    among "$name" "${@:2}" || fail "--only=$name: no such step; $(nearest "$name" "${@:2}")" 2
  done
  gate_only+=("${names[@]}") gate_all=yes
}
chosen() { ((${#gate_only[@]} == 0)) || among "$1" "${gate_only[@]}"; }

# Prints an ID of the work tree's content, with uncommitted and new files. Fails outside a Git checkout.
tree_id() (
  # A source archive may be unpacked where another repository ignores it.
  [[ -e .git ]] || return
  index=$(git rev-parse --git-path index 2>/dev/null) || return
  export GIT_INDEX_FILE=$PWD/.troupe/index.$$
  trap 'rm -f "$GIT_INDEX_FILE"' EXIT
  [[ ! -e $index ]] || cp -p "$index" "$GIT_INDEX_FILE"
  git add --all 2>/dev/null && git write-tree
)

usual_minutes=0  # what the steps that have run usually take

# Runs the command "$4"... as the step $1, or says why not. It usually takes $2 minutes on two cores, and shows $3 steps.
gate_step() {
  local name=$1 minutes=$2 last=$((step + $3)) tree record='' cases end=$SECONDS resume=no attempt=''
  shift 3
  chosen "$name" || return 0
  [[ $gate_fresh == yes || ${#gate_only[@]} != 0 ]] || resume=yes
  # The build cache is specific to the versions of the compiler and the libraries, so the record is too.
  ! tree=$(tree_id) || record=$build_cache/gate/$tree.$name
  ((usual_minutes == 0)) || end=$((SECONDS + minutes * SECONDS / usual_minutes))
  if [[ $resume == yes ]] && read -r cases 2>/dev/null <"$record"; then
    begin "$name"
    finish ok "$cases passed earlier on this source tree; --fresh runs them again"
    passed=$((passed + cases))
  elif among "$name" tsan coverage && [[ $gate_all == no && -n $base ]] && ! differ_since "$base" "${actor_gate_reads[@]}"; then
    left_out "$name" "nothing that it reads differs from ${base:0:10}, $base_is; --all runs it" || true
  elif ((gate_minutes > 0 && end > gate_minutes * 60)); then
    left_out "$name" "at the pace of the steps before, it would end after $((end / 60)) minutes, and --minutes=$gate_minutes" ||
      true
  else
    local passed_before=$passed problems_before=$((failed + skipped))
    usual_minutes=$((usual_minutes + minutes))
    if [[ -n $record ]]; then
      mkdir -p "${record%/*}"
      rm -f "$record"
      [[ $resume == yes && -s $record.attempt ]] || echo "$EPOCHREALTIME" >"$record.attempt"
      attempt=$(<"$record.attempt")
    fi
    gate_attempt=$attempt "$@"
    if [[ -n $record ]] && ((passed > passed_before && failed + skipped == problems_before)) && [[ $(tree_id) == "$tree" ]]; then
      echo $((passed - passed_before)) >"$record"
    fi
  fi
  step=$last
}

quick_gate() {
  [[ $gate_all == no && $gate_fresh == no && -z $gate_since && $gate_minutes == 0 && ${#gate_only[@]} == 0 ]] ||
    fail '--quick: a fixed slice, which takes no other flag' 2
  steps=2
  packages "${for_build[@]}" "${for_test[@]}"
  bazel_tests tsan tsan "${quick_gate_tests[@]}"
  result
}

count_step() { ! chosen "$1" || steps=$((steps + $3)); }

# Calls the function $1 for each step, with the arguments of gate_step.
for_each_step() {
  "$1" lint 1 2 lint --all
  "$1" tsan 2 1 bazel_tests tsan tsan --build_tests_only --test_tag_filters=-notsan,-gate,-manual //actor/... //tests/actor/...
  "$1" lanes 1 1 bazel_tests lanes tsan --build_tests_only //cluster/transport/... //server/rpc/...
  "$1" asan 30 1 bazel_tests asan asan --build_tests_only --test_tag_filters=-noasan,-gate,-manual //...
  "$1" console 5 1 looks
  "$1" h2spec 1 1 h2spec
  "$1" porcupine 1 1 porcupine
  "$1" sdks 30 $((3 * ${#sdk_languages[@]} + 5)) sdks
  "$1" deploy 25 11 deploy
  "$1" fuzz 3 1 fuzz 120
  "$1" bench 2 1 benchmarks
  "$1" mutants 2 1 bazel_tests mutants opt --build_tests_only --test_tag_filters=mutants //...
  "$1" commands 1 1 real_commands
  "$1" seeds 30 1 bazel_tests seeds opt --build_tests_only --test_tag_filters=gate //...
  "$1" locks 5 1 locks
  "$1" coverage 12 1 coverage actor 90
}

gate() {
  local needed=("${for_build[@]}" "${for_test[@]}")
  for_each_step count_step
  if [[ $gate_all == no ]] && ! find_base "$gate_since"; then
    [[ -z $gate_since ]] || fail "--since=$base_is" 2
    say "$base_is: everything runs"
  fi
  ! chosen lint || needed+=("${for_lint[@]}")
  ! chosen console || needed+=("${for_looks[@]}")
  ! chosen fuzz || needed+=("${for_fuzz[@]}")
  ! { chosen h2spec || chosen porcupine; } || command -v go >/dev/null || needed+=("${for_go[@]}")
  ! { chosen porcupine || chosen sdks || chosen seeds; } || needed+=("${for_partitions[@]}")
  ! chosen deploy || needed+=("${for_package[@]}" "${for_deploy[@]}")
  ! chosen sdks || needed+=("${for_sdks[@]}")
  ! chosen locks || needed+=("${for_locks[@]}")
  mapfile -t needed < <(printf '%s\n' "${needed[@]}" | sort -u)
  packages "${needed[@]}"
  for_each_step gate_step
  result
}
