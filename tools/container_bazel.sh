#!/usr/bin/env bash
# Runs Bazel in the container of ./run, one command at a time for each checkout. A Bazel client cannot see the server
# in another container, and would replace it in the middle of a build. The gate's idle steps have an output directory
# of their own, and so a lock of their own.
set -euo pipefail

exec 9>"$(dirname "${BASH_SOURCE[0]}")/../.troupe/bazel${TROUPE_WHEN_IDLE:+-idle}.lock"
if ! flock --nonblock 9; then
  echo 'waiting for the Bazel command of another ./run' >&2
  flock --timeout 14400 9 || { echo 'error: it has not ended in four hours; stop it, and try again' >&2; exit 1; }
fi
# The server outlives the command, so it must not inherit the lock.
/usr/bin/bazel "$@" 9>&-
