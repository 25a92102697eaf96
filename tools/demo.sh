#!/usr/bin/env bash
# The demo: three nodes in a temporary directory, and the CLI's prompt. ./run demo runs this file after the build. The
# packages have it in share/troupe/, beside the two files that it sources, and bin/troupe-demo is a link to it.
#
# ./run passes these variables:
#   TROUPE_DEMO_PROGRAMS    the directory with troupe and troupe-node, instead of the package's bin/
#   TROUPE_DEMO_STEPS_DONE  how many lines of progress it has printed, so that the numbering continues
#   TROUPE_DEMO_OUTPUT      the CLI's --output, if a container hides the terminal from it
# shellcheck disable=SC1091,SC2034,SC2154  # it shares variables with the files that it sources
set -euo pipefail

scripts=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
source "$scripts/output.sh"
source "$scripts/demo_nodes.sh"

programs=$(realpath -ms "${TROUPE_DEMO_PROGRAMS:-$scripts/../../bin}")
step=${TROUPE_DEMO_STEPS_DONE:-0}
steps=$((step + 2))
keep=no demo_etcd=no demo_directory='' demo_exit=''

usage() {
  cat <<'HELP'
Usage: troupe-demo [--keep] [--etcd]

Starts a cluster of three nodes on 127.0.0.1, and opens troupe's prompt. Ctrl-D
stops the nodes and removes their data. The nodes use the first free ports from
7101 on, and a new directory in TMPDIR or /tmp.

Flags:
  --keep      keep the data and the logs afterwards
  --etcd      also serve etcd's API, on the first free ports from 2379 on
  --help, -h  show this help

Commands can also come from a pipe:
  printf 'set a 1\nget a\n' | troupe-demo

The exit code is that of troupe, or 1 if a node fails, or 2 for a usage error.
HELP
}

parse_flags() {
  local argument
  for argument in "$@"; do
    case $argument in
      --keep) keep=yes ;;
      --etcd) demo_etcd=yes ;;
      -h | --help) usage; exit 0 ;;
      -*) fail "$argument: no such flag of troupe-demo; $(nearest "$argument" --keep --etcd --help)" 2 ;;
      *) fail "troupe-demo takes no \"$argument\"; type commands at its prompt, or pipe them in" 2 ;;
    esac
  done
}

check_installation() {
  local name
  for name in troupe troupe-node; do
    [[ -x $programs/$name ]] || fail "$programs/$name is missing; keep bin/, lib/ and share/ together" 2
  done
  for name in flock setsid; do
    command -v "$name" >/dev/null || fail "the demo needs the program $name; install the package util-linux" 2
  done
}

# Runs three nodes in a directory of their own, until the CLI ends.
demo() {
  begin nodes
  local parent=${TMPDIR:-/tmp}
  # Unlike its /tmp, the home of a container outlasts it.
  [[ -z ${TROUPE_IN_CONTAINER:-} ]] || parent=${TMPDIR:-$HOME}
  # A node is recognized by the path of its data, so `kill` and `start` must arrive at the same spelling of it.
  parent=$(realpath -ms -- "$parent")
  demo_directory=$(mktemp -d "${parent%/}/troupe-demo.XXXXXX") ||
    fail "cannot create a directory in $parent; set TMPDIR to a writable one"
  nodes_directory=$demo_directory
  trap end_demo EXIT
  ln -s "$scripts/demo_nodes.sh" "$demo_directory/nodes"
  ln -s "$programs/troupe-node" "$demo_directory/troupe-node"
  local endpoints='' etcd_endpoints='' port=7100 etcd_port=2378 etcd='' name status=0
  for name in n1 n2 n3; do
    port=$(demo_port_after "$port")
    ((port < 7200)) || fail 'no three free ports between 7101 and 7199 on 127.0.0.1'
    if [[ $demo_etcd == yes ]]; then
      etcd_port=$(demo_port_after "$etcd_port")
      etcd=127.0.0.1:$etcd_port
      etcd_endpoints+=${etcd_endpoints:+,}$etcd
    fi
    echo "$name 127.0.0.1:$port${etcd:+ $etcd}" >>"$demo_directory/cluster"
    endpoints+=${endpoints:+,}127.0.0.1:$port
  done
  demo_start "$endpoints"
  finish ok "n1, n2, n3 at $endpoints"
  begin ready
  local end='Ctrl-D stops the nodes and removes them; --keep keeps them'
  [[ $keep == no ]] || end='Ctrl-D stops the nodes'
  finish ok "data and logs in $demo_directory; $end"
  say 'Try:  set user:1 "Ada Lovelace"    get user:1    members    kill n2    start n2    shards    status    help'
  say "      ask counter:a Add '{\"n\":1}'    actor describe counter:a"
  if [[ $demo_etcd == yes ]]; then
    say "In another terminal:  ${TROUPE_IN_CONTAINER:+./run shell }etcdctl --endpoints=$etcd_endpoints put greeting hello"
    say "etcd's keys are separate from those of get and set; here, try:  keyspace list"
  fi
  # Ctrl-C is for the CLI while it runs; this script goes on when it ends.
  trap : INT
  "$programs/troupe" --endpoint="$endpoints" --node-control="$demo_directory/nodes" \
    ${TROUPE_DEMO_OUTPUT:+"--output=$TROUPE_DEMO_OUTPUT"} || status=$?
  trap - INT
  for name in $(nodes_names); do
    [[ -e $demo_directory/$name.killed ]] || nodes_pid "$name" >/dev/null ||
      demo_problem "$name" "$name ended while it was in use"
  done
  exit "$status"
}

# Prints the first free port above $1.
demo_port_after() {
  local port=$(($1 + 1))
  while (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null; do port=$((port + 1)); done
  echo "$port"
}

# Returns when all three nodes, whose endpoints are $1, know each other.
demo_start() {
  local name alive deadline
  nodes_launch n1
  # n1 must found the cluster before the others can join it.
  nodes_await n1 || demo_problem n1 "$nodes_problem"
  nodes_launch n2
  nodes_launch n3
  for name in n2 n3; do
    nodes_await "$name" || demo_problem "$name" "$nodes_problem"
  done
  deadline=$((SECONDS + 21))  # at least 20 s
  while true; do
    alive=$(timeout 2 "$programs/troupe" --endpoint="$1" members -o json </dev/null 2>/dev/null |
      grep -c '"state":"alive"' || true)
    ((alive != 3)) || break
    ((SECONDS < deadline)) || demo_problem n1 "the nodes have not found each other after 20 s: $alive of 3 are alive"
    sleep 0.1
  done
}

# $1: the node in question; $2: what is the matter.
demo_problem() {
  finish FAILED "$2"
  tail -n 40 "$demo_directory/$1.log" >&2
  fail "$2; above is the end of the log of $1"
}

# shellcheck disable=SC2317  # called through a trap
end_demo() {
  demo_exit=$?
  # Nothing may stop this halfway: no second signal, and no terminal that has gone away.
  trap '' INT TERM HUP PIPE
  set +e
  # The CLI still runs when a signal ended this script, so it is ended here. The nodes are left out: they are asked
  # below, and only once.
  local child children=() name
  read -ra children <"/proc/$$/task/$$/children"
  for child in "${children[@]}"; do
    for name in n1 n2 n3; do
      [[ $(nodes_pid "$name") != "$child" ]] || continue 2
    done
    kill -TERM "$child" 2>/dev/null
  done
  for name in $(nodes_stop); do say "$name did not stop within 5 s and was killed"; done
  if [[ $keep == yes ]]; then
    say "kept: $demo_directory"
  else
    rm -rf "$demo_directory"
  fi
  exit "$demo_exit"
}

parse_flags "$@"
check_installation
# The demo has no TLS and no users. These credentials are for the user's own cluster, and would lock the CLI out.
unset "${!TROUPE_TLS_@}" TROUPE_TOKEN TROUPE_TOKEN_FILE
# Bash would go on after Ctrl-C if the running command handles it.
trap 'say; say interrupted; exit 130' INT
demo
