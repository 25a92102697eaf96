# shellcheck shell=bash disable=SC2154  # what it misses is in ./run, which reads this file
# Decides which steps of the gate run. A gate that is run by hand leaves out the steps that look at actor/ alone, if that
# does not differ from an earlier commit. With --minutes, each step is left out that would end too late.

# The paths that TSan and line coverage read. The pure cores are not listed: they have no threads, so TSan has nothing
# to see there.
actor_gate_reads=(actor third_party tests/tools .bazelrc WORKSPACE)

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

# Adds the comma-separated steps $1 to those of --only. A named step runs whether or not its sources have changed.
choose_steps() {
  local name names
  IFS=, read -ra names <<<"${1:-,}"
  for name in "${names[@]}"; do
    among "$name" "${gate_steps[@]}" || fail "--only=$name: no such step; $(nearest "$name" "${gate_steps[@]}")" 2
  done
  gate_only+=("${names[@]}") gate_all=yes
}
chosen() { ((${#gate_only[@]} == 0)) || among "$1" "${gate_only[@]}"; }

# Whether the step $1, which looks at actor/ alone and takes $2 minutes, is to run. If not, says why.
actor_step() {
  if [[ $gate_all == yes || -z $base ]] || differ_since "$base" "${actor_gate_reads[@]}"; then
    in_time "$@"
  else
    left_out "$1" "nothing that it reads differs from ${base:0:10}, $base_is; --all runs it"
  fi
}

usual_minutes=0  # what the steps that have run usually take

# Whether the step $1, which usually takes $2 minutes, ends within $gate_minutes if it is as slow as those before it were.
# If not, says so.
in_time() {
  chosen "$1" || return 1
  local end=$SECONDS
  ((usual_minutes == 0)) || end=$((SECONDS + $2 * SECONDS / usual_minutes))
  if ((gate_minutes > 0 && end > gate_minutes * 60)); then
    left_out "$1" "at the pace of the steps before, it would end after $((end / 60)) minutes, and --minutes=$gate_minutes"
  else
    usual_minutes=$((usual_minutes + $2))
  fi
}

# Says why the step $1 does not run. Fails, so that the step is skipped.
left_out() {
  begin "$1"
  finish skip "$2"
  return 1
}
