# shellcheck shell=bash disable=SC2034,SC2154  # what it misses is in ./run, which reads this file
# ./run bench ... --beside=COMMIT: builds the programs of an old commit and of this tree, then lets beside.py compare.

# The arguments are those of ./run bench. All files lie in .troupe/beside, which may be removed at any time:
#   COMMIT/    the programs of a commit, which are built once
#   new/       this tree's, copied so that a build meanwhile does not change what is measured
#   tree/      the sources of the commit that was built last, where the next one takes their place
#   bazel/     Bazel's output of that tree, apart from this one's: neighbours in history have most of it in common
beside() {
  local home=$PWD/.troupe/beside commit old
  steps=3
  packages "${for_build[@]}" "${for_old_commits[@]}" python3 git
  commit=$(/usr/bin/python3 bench/beside.py "$@") || exit
  old=$home/${commit:0:12}
  mkdir -p "$home"
  build_commit "$commit" "$old"
  build //apps:troupe-bench
  rm -rf "$home/new"
  keep_programs bazel-bin "$home/new"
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
  # Up to release 0.5, GCC 13 and later need this configuration to accept the precompiled headers.
  if [[ $HOSTTYPE == x86_64 ]] && (($("${CC:-gcc}" -dumpversion | cut -d. -f1) >= 13)); then
    sed -n 's/^build:\(gcc1[34]_x86\) .*/build --config=\1/p' "$tree/.bazelrc" >>"$tree/.troupe/compiler.bazelrc"
  fi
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

# Copies the bench, and the node that it starts, from the build $1 to the directory $2: either both or neither.
keep_programs() {
  rm -rf "$2.part"
  mkdir "$2.part"
  cp -L "$1/apps/troupe-bench" "$1/apps/troupe-node" "$2.part/"
  mv "$2.part" "$2"
}
