#!/usr/bin/env bash
# Tests ./run long from end to end, with few seeds. ./run long scripts starts this from the top of the tree.
# runner_test.py tests what does not need a build.
set -euo pipefail

out=$(mktemp)
trap 'rm -f "$out"' EXIT

# Expects that ./run long "$2"... passes and has at least $1 cases.
passes() {
  local least=$1
  shift
  ./run long "$@" </dev/null >"$out" 2>&1 || { cat "$out"; echo "not so: ./run long $* passes"; exit 1; }
  local summary
  summary=$(grep -E '^[0-9]+ passed, 0 failed, after ([0-9]+ min )?[0-9]+ s$' "$out") ||
    { cat "$out"; echo "not so: ./run long $* ends with its counts"; exit 1; }
  ((${summary%% *} >= least)) || { cat "$out"; echo "not so: ./run long $* has $least cases"; exit 1; }
}

passes 3 sim --seeds=10
passes 1 raft --seeds=10
passes 2 seeds --seeds=1000
