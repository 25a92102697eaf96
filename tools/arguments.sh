# shellcheck shell=bash disable=SC2034,SC2154  # ./run sources this file, beside those that share its variables
# Checks the arguments of ./run.

verb='' arguments=() assume_yes=no keep=no gate_quick=no package_quick=no lint_flags=()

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
  if [[ $verb != bench && $verb != check-raft && $verb != long ]]; then
    local operands=() most=0 flags=(--yes --help)
    [[ $verb != demo ]] || flags+=(--keep)
    [[ $verb != gate ]] || flags+=(--all --fresh --quick --only=STEP --since=COMMIT --minutes=N)
    [[ $verb != package ]] || flags+=(--quick)
    [[ $verb != lint ]] || flags+=(--all)
    [[ $verb != test ]] || most=1
    for argument in "${arguments[@]}"; do
      case $verb$argument in
        demo--keep) keep=yes ;;
        package--quick) package_quick=yes ;;
        gate--quick) gate_quick=yes ;;
        gate--all) gate_all=yes ;;
        gate--fresh) gate_fresh=yes ;;
        lint--all) lint_flags=(--all) ;;
        gate--only | gate--minutes | gate--since | gate--since=) fail "$argument: its value is missing; put it after =" 2 ;;
        gate--only=*) choose_steps "${argument#*=}" "${gate_steps[@]}" ;;
        gate--since=*) gate_since=${argument#*=} ;;
        gate--minutes=*)
          gate_minutes=${argument#*=}
          [[ $gate_minutes =~ ^[1-9][0-9]{0,3}$ ]] || fail "$argument: not a whole number from 1 to 9999" 2
          ;;
        *--keep) fail "--keep: belongs to ./run demo" 2 ;;
        "$verb"-*) fail "$argument: no such flag of ./run $verb; $(nearest "$argument" "${flags[@]}")" 2 ;;
        *) operands+=("$argument") ;;
      esac
    done
    ((${#operands[@]} <= most)) || fail "./run $verb takes no \"${operands[most]}\"" 2
    arguments=("${operands[@]}")
  fi
}
