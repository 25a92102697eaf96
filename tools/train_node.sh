#!/usr/bin/env bash
# Loads three nodes that were built with --config=instrumented, and leaves their GCC profile in a directory.
#   tools/train_node.sh NODE PROFILE_DIRECTORY
# The CLI and troupe-bench are those of bazel-bin/apps/.
set -euo pipefail

node=$(realpath "$1")
profile=$(realpath "$2")
readonly node profile cli=bazel-bin/apps/troupe bench=bazel-bin/apps/troupe-bench
unset "${!TROUPE_@}"
data=$(mktemp -d)
pids=() endpoints=()
trap 'kill -KILL "${pids[@]}" 2>/dev/null || true; wait; rm -rf "$data"' EXIT

start_node() {
  local name=$1 deadline=$((SECONDS + 60))
  shift
  # At its exit, a node adds its counts to the files in its working directory.
  env -C "$profile" "$node" --name="$name" --listen=127.0.0.1:0 --data-dir="$data/$name" "$@" >"$data/$name.out" &
  pids+=($!)
  until grep -qsx ready "$data/$name.out"; do
    if ((SECONDS > deadline)) || ! kill -0 "${pids[-1]}" 2>/dev/null; then
      echo "error: node $name did not start" >&2
      exit 1
    fi
    sleep 0.1
  done
  endpoints+=("$(awk '$1 == "gRPC" { print $2 }' "$data/$name.out")")
}

start_node n1
start_node n2 --join="${endpoints[0]}"
start_node n3 --join="${endpoints[0]}"
"$cli" --endpoint="${endpoints[0]}" status --wait=healthy --timeout=2m

# Streamed calls, as KIND CALLERS SECONDS; then unary calls; then durable actors.
printf '%s\n' 'get 64 5' 'set 64 5' 'get 1 1' 'set 1 1' | "$bench" client "${endpoints[@]}"
"$bench" kv --endpoint="${endpoints[0]}" --seconds=1 --runs=1
"$bench" load --endpoint="${endpoints[0]}" --duration=3s --sendpct=30

kill -TERM "${pids[@]}"
for pid in "${pids[@]}"; do wait "$pid"; done
pids=()
compgen -G "$profile/*.gcda" >/dev/null || { echo 'error: the nodes wrote no profile' >&2; exit 1; }
