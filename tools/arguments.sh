# shellcheck shell=bash disable=SC2034,SC2154  # ./run sources this file, beside those that share its variables
# Checks the arguments of ./run. Those of the verbs that run steps are left to plan.py.

verb='' arguments=() assume_yes=no package_quick=no package_sdks=yes force_container=no

# Sets verb, its remaining arguments, and the variables of its flags.
parse_arguments() {
  local argument
  for argument in "$@"; do
    # The command of ./run shell has flags of its own.
    if [[ ${arguments[0]:-} == shell ]] && ((${#arguments[@]} > 1)); then
      arguments+=("$argument")
      continue
    fi
    case $argument in
      --container) force_container=yes ;;
      --yes) assume_yes=yes ;;
      -h | --help) usage; exit 0 ;;
      *) arguments+=("$argument") ;;
    esac
  done
  verb=${arguments[0]:-help}
  arguments=("${arguments[@]:1}")
  among "$verb" "${verbs[@]}" ||
    fail "$verb: no such verb; $(nearest "$verb" "${verbs[@]}")" 2
  [[ $verb${arguments[0]:-} != shell-* ]] || fail "${arguments[0]}: no such flag of ./run shell, which takes a command" 2
  among "$verb" build demo package help || return 0
  local flags=(--yes --container --help)
  [[ $verb != demo ]] || flags+=(--keep --etcd)
  [[ $verb != package ]] || flags+=(--quick --no-sdks)
  for argument in "${arguments[@]}"; do
    case $verb$argument in
      demo--keep | demo--etcd) ;;  # demo.sh reads these, but a mistake should not wait for the build
      package--quick) package_quick=yes ;;
      package--no-sdks) package_sdks=no ;;
      *--keep | *--etcd) fail "$argument: belongs to ./run demo" 2 ;;
      "$verb"-*) fail "$argument: no such flag of ./run $verb; $(nearest "$argument" "${flags[@]}")" 2 ;;
      *) fail "./run $verb takes no \"$argument\"" 2 ;;
    esac
  done
}
