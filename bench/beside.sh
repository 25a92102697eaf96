# shellcheck shell=bash disable=SC2034,SC2154  # what it misses is in ./run, which reads this file
# ./run bench ... --beside=COMMIT: builds the programs of an old commit and of this tree, then lets beside.py compare.

# The arguments are those of ./run bench. All files lie in .troupe/beside, which may be removed at any time:
#   COMMIT/    the programs of a commit, which are built once
#   new/       this tree's, copied so that a build meanwhile does not change what is measured
#   tree/      the sources of the commit that was built last, where the next one takes their place
#   bazel/     Bazel's output of that tree, apart from this one's: neighbours in history have most of it in common
beside() {
  local home=$PWD/.troupe/beside commit old for_clients=()
  steps=3
  [[ " $* " != *' sdks '* ]] || steps=4 for_clients=("${for_go[@]}" python3-grpcio python3-protobuf python3-xxhash)
  packages "${for_build[@]}" "${for_old_commits[@]}" "${for_clients[@]}" python3 git
  commit=$(/usr/bin/python3 bench/beside.py "$@") || exit
  old=$home/${commit:0:12}
  mkdir -p "$home"
  build_commit "$commit" "$old"
  build //apps:troupe-bench
  rm -rf "$home/new"
  keep_programs bazel-bin "$home/new"
  [[ " $* " != *' sdks '* ]] || build_sdk_loads "$commit" "$old" "$home/new"
  exec /usr/bin/python3 bench/beside.py "$@" --old="$old" --new="$home/new" </dev/null
}

# Builds the commit $1 with its own flags, and leaves its programs in the directory $2.
build_commit() {
  local log=$2.log tree=$home/tree what="${1:0:12} //apps:troupe-bench"
  begin old
  if [[ -x $2/troupe-bench ]]; then
    finish ok "$what, built before"
    return
  fi
  rm -rf "$tree"
  mkdir -p "$tree/.troupe"
  git archive "$1" | tar -x -C "$tree"
  [[ ! -e .troupe/cache.bazelrc ]] || cp .troupe/cache.bazelrc "$tree/.troupe/"
  cp .troupe/compiler.bazelrc "$tree/.troupe/"
  # No Bazel server stays, since it would take memory from what is measured.
  local flags=(--output_base="$home/bazel" --max_idle_secs=5)
  if ! (cd "$tree" && run_bazel "$log" "${flags[@]}" build --config=opt //apps:troupe-bench); then
    finish FAILED "$what"
    tail -n 40 "$log" >&2
    fail "the old commit does not build here; the whole log is ${log#"$PWD/"}"
  fi
  keep_programs "$tree/bazel-bin" "$2"
  finish ok "$what"
}

# Adds the Go and Python loads to the programs in $2, with the SDKs of the commit $1, and to those in $3, with this tree's.
build_sdk_loads() {
  local log=$home/sdks.log
  begin sdks
  if ! {
    git archive "$1" clients/go clients/python | add_sdk_loads "$2" &&
      tar -c clients/go clients/python/troupe | add_sdk_loads "$3"
  } >"$log" 2>&1; then
    finish FAILED bench/messaging
    tail -n 20 "$log" >&2
    fail 'the benchmark does not build with both SDKs; it needs Go 1.25 or later, and the first time a Go module proxy'
  fi
  finish ok bench/messaging
}

# Unpacks the SDKs from the archive on stdin into the directory $1, and builds this tree's loads with them.
add_sdk_loads() {
  rm -rf "$1/clients" &&
    tar -x -C "$1" &&
    cp bench/messaging/go.{mod,sum} bench/messaging/handlers/{key_calls,timed_run}.py "$1/" &&
    go mod edit -replace "troupe.invalid/troupe.git/clients/go=$1/clients/go" "$1/go.mod" &&
    go build -C bench/messaging -mod=mod -modfile="$1/go.mod" -o "$1/bench-messaging" . &&
    printf '#!/usr/bin/env bash\nPYTHONPATH=%q exec /usr/bin/python3 -B %q "$@"\n' \
      "$1/clients/python" "$1/key_calls.py" >"$1/key_calls" &&
    chmod +x "$1/key_calls"
}

# Copies the bench, and the node that it starts, from the build $1 to the directory $2: either both or neither.
keep_programs() {
  rm -rf "$2.part"
  mkdir "$2.part"
  cp -L "$1/apps/troupe-bench" "$1/apps/troupe-node" "$2.part/"
  mv "$2.part" "$2"
}
