# shellcheck shell=bash disable=SC2034,SC2154  # ./run sources this file, beside those that share its variables
# Checks the arguments of ./run. Those of the verbs that run steps are left to plan.py.

verb='' arguments=() assume_yes=no keep=no demo_etcd=no package_quick=no

# Sets verb, its remaining arguments, and the variables of its flags.
parse_arguments() {
  local argument
  for argument in "$@"; do
    case $argument in
      --yes) assume_yes=yes ;;
      -h | --help) usage; exit 0 ;;
      *) arguments+=("$argument") ;;
    esac
  done
  verb=${arguments[0]:-help}
  arguments=("${arguments[@]:1}")
  among "$verb" "${verbs[@]}" ||
    fail "$verb: no such verb; $(nearest "$verb" "${verbs[@]}")" 2
  among "$verb" build demo package help || return 0
  local flags=(--yes --help)
  [[ $verb != demo ]] || flags+=(--keep --etcd)
  [[ $verb != package ]] || flags+=(--quick)
  for argument in "${arguments[@]}"; do
    case $verb$argument in
      demo--keep) keep=yes ;;
      demo--etcd) demo_etcd=yes ;;
      package--quick) package_quick=yes ;;
      *--keep | *--etcd) fail "$argument: belongs to ./run demo" 2 ;;
      "$verb"-*) fail "$argument: no such flag of ./run $verb; $(nearest "$argument" "${flags[@]}")" 2 ;;
      *) fail "./run $verb takes no \"$argument\"" 2 ;;
    esac
  done
}
