# shellcheck shell=bash disable=SC2034,SC2154  # ./run sources this file, beside those that share its variables
# ./run bench: builds the benchmark and its peers, and runs them.

bench() {
  if [[ " $* " == *' --beside'* ]]; then
    # shellcheck source=bench/beside.sh
    source bench/beside.sh
    beside "$@"
  fi
  steps=2
  local argument previous='' arguments=() for_peers=() install_peers=no
  for argument in "$@"; do
    case $argument in
      --install-peers) install_peers=yes for_peers=(erlang-base libcaf-dev) ;;
      --etcd=off) arguments+=("$argument") ;;
      --etcd=[!/]* | --html=[!/]* | --troupe-node=[!/]* | --baseline-node=[!/]* | --programs=[!/]* | --baseline-cli=[!/]*)
        arguments+=("${argument%%=*}=$caller_directory/${argument#*=}")
        ;;
      [!/]*)
        [[ $previous != --html && $previous != --*-node ]] || argument=$caller_directory/$argument
        arguments+=("$argument")
        ;;
      *) arguments+=("$argument") ;;
    esac
    previous=$argument
  done
  set -- "${arguments[@]}"
  if [[ " $* " == *' messaging '* ]]; then
    # shellcheck source=bench/peers.sh
    source bench/peers.sh
    # shellcheck source=bench/messaging/run.sh
    source bench/messaging/run.sh
    bench_messaging "$install_peers" "$@"
  fi
  if [[ " $* " == *' features '* ]]; then
    # shellcheck source=bench/peers.sh
    source bench/peers.sh
    # shellcheck source=bench/features/run.sh
    source bench/features/run.sh
    bench_features "$install_peers" "$@"
  fi
  if [[ " $* " == *' backup '* ]]; then
    packages "${for_build[@]}" python3
    build //apps:troupe //apps:troupe-node //apps:troupe-bench
    exec bench/backup.py "$@" </dev/null
  fi
  [[ " $* " != *' overview '* ]] || bench_overview "$install_peers" "$@"
  if [[ " $* " != *' load '* && " $* " =~ \ (--nodes[=\ ]3|etcd)\  && ! " $* " =~ \ --(etcd|down|watched|baseline-node) ]]; then
    steps=3
    packages "${for_build[@]}"
    build //apps:troupe-bench
    # shellcheck source=bench/peers.sh
    source bench/peers.sh
    ! compile_etcd "$install_peers" || set -- "$@" --etcd=.troupe/peers/etcd_peer
    exec bazel-bin/apps/troupe-bench "$@" </dev/null
  fi
  local with_peers=no compile=compile_peers
  if [[ " $* " == *' remote '* ]]; then
    compile=compile_remote_peers
    [[ $install_peers == no ]] || for_peers=(erlang-base)
  elif [[ " $* " == *' virtual '* ]]; then
    compile=compile_virtual_peer for_peers=()
  fi
  [[ ! " $* " =~ \ (actors|remote|virtual)\  || " $* " == *' --quick '* || " $* " == *' --peers'* ]] || with_peers=yes
  [[ $with_peers == no ]] || steps=3
  [[ " $* " != *' raft '* ]] || for_peers+=(git)  # it patches the sources of check-raft
  packages "${for_build[@]}" "${for_peers[@]}"
  if [[ $with_peers == yes ]]; then
    build //apps:troupe-bench
    # shellcheck source=bench/peers.sh
    source bench/peers.sh
    "$compile" "$install_peers"
    exec bazel-bin/apps/troupe-bench "$@" --peers=.troupe/peers </dev/null
  fi
  if [[ " $* " != *' raft '* ]]; then
    build //apps:troupe-bench
    exec bazel-bin/apps/troupe-bench "$@" </dev/null
  fi
  build //apps:troupe-bench //tests/raft:check-raft
  local json=()
  [[ " $* " != *' --json '* ]] || json=(--json)
  bazel-bin/apps/troupe-bench "$@" </dev/null
  bazel-bin/tests/raft/check-raft --schedules=20000 "${json[@]}"
  bazel-bin/tests/raft/check-raft --mutants "${json[@]}"
}

# $1: whether to install the peers. The other arguments are those of ./run bench.
bench_overview() {
  local install=$1 names_etcd=no for_peers=()
  shift
  [[ $install == no ]] || for_peers=(python3-venv)
  [[ " $* " != *' --etcd'* ]] || names_etcd=yes
  steps=3
  packages "${for_build[@]}" python3 "${for_peers[@]}"
  build //apps:troupe-bench
  # shellcheck source=bench/peers.sh
  source bench/peers.sh
  compile_overview_peers "$install" "$names_etcd"
  [[ ! -e .troupe/peers/etcd.version ]] || set -- "$@" --etcd=.troupe/peers/etcd_peer
  exec bench/overview.py "$@" </dev/null
}
