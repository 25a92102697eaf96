#!/usr/bin/env bash
# Runs Bazel's build or test command with the flags that all of ./run shares, and prints its output as plain text.
#   run_bazel.sh [STARTUP_FLAG...] build|test ARGUMENT...
set -euo pipefail

# The first bazel on the PATH may be Bazelisk, whose newer versions cannot build this workspace.
command=("${TROUPE_BAZEL:-/usr/bin/bazel}")
# Under when_idle.sh, the checkout's server is busy with other tests, and a second server would leave the idle session.
[[ -z ${TROUPE_WHEN_IDLE:-} ]] || command+=(--batch --output_user_root="${XDG_CACHE_HOME:-$HOME/.cache}/bazel/troupe-idle")
while [[ $1 == -* ]]; do
  command+=("$1")
  shift
done
# A compiler takes up to 2 GiB.
compilers=$(awk -v cores="$(nproc)" '/^MemTotal:/ { n = int($2 / 2500000); print (n < 1 ? 1 : n < cores ? n : cores) }' /proc/meminfo)
command+=("$1" --local_cpu_resources="$compilers")
# Builds get this flag too, because Bazel discards its analysis cache whenever the flag changes.
command+=(--nocache_test_results)
# Without curses, Bazel reports its progress ever more rarely: after an hour, every nine minutes.
command+=(--curses=yes --color=no --show_progress_rate_limit=1)
"${command[@]}" "${@:2}" </dev/null 2>&1 | sed -u 's/\x1b\[[0-9;]*[A-Za-z]//g; s/\r//g; /^    [A-Z].*; [0-9]*s\b/d'
