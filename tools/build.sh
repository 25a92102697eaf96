# shellcheck shell=bash disable=SC2034,SC2154  # ./run sources this file, beside those that share its variables
# Runs Bazel.

# Prints $1, or less if the memory does not hold that many processes of $2 MB.
that_fit() {
  awk -v wanted="$1" -v kb="${2}000" '/^MemTotal:/ { n = int($2 / kb); print (n < 1 ? 1 : n < wanted ? n : wanted) }' /proc/meminfo
}

# Runs bazel with the arguments "$2"... and its output in the file $1, and shows how far it is. Returns bazel's status.
run_bazel() {
  local log=$1 status=0 arguments=()
  shift
  # Our flags must come before a "--", after which Bazel takes every word for a target.
  while (($# > 0)) && [[ $1 != -- ]]; do
    arguments+=("$1")
    shift
  done
  : >"$log"
  watch "$log" 's/^\(\[[0-9,]* \/ [0-9,]*\]\( [0-9]* \/ [0-9]* tests\)\{0,1\}\).*/\1/p'
  # A compiler takes up to 2 GiB. Without curses, Bazel reports its progress ever more rarely: after an hour, every nine
  # minutes.
  arguments+=(--local_cpu_resources="$(that_fit "$(nproc)" 2500)" --curses=yes --color=no --show_progress_rate_limit=1)
  bazel "${arguments[@]}" "$@" </dev/null 2>&1 |
    sed -u 's/\x1b\[[0-9;]*[A-Za-z]//g; s/\r//g; /^    [A-Z].*; [0-9]*s\b/d' >"$log" || status=$?
  unwatch
  return "$status"
}

build() {
  begin build
  if ! run_bazel .troupe/build.log build --config=opt "$@"; then
    finish FAILED "$*"
    tail -n 40 .troupe/build.log >&2
    fail 'the build failed; the whole log is .troupe/build.log'
  fi
  finish ok "$*"
}

# Writes the packages to dist/ and prints their names. This takes two steps.
package() {
  build //apps:troupe-node //apps:troupe //third_party:archives //deploy:library
  begin dist
  deploy/packaging/package.py </dev/null || { finish FAILED 'see above'; fail 'the packages could not be made'; }
  finish ok 'checksums in dist/SHA256SUMS'
}
