# shellcheck shell=bash disable=SC2034,SC2154  # ./run sources this file, beside those that share its variables
# ./run test and ./run lint.

layers=(actor apps bench clients/cpp cluster durable include kvstore proto server support tests tools)
suites=(actor cluster kvstore durable server clients apps support proto tests checks lint)

run_tests() {
  local suite=${1%%:*} filter='' left_to_gate=-gate,-bench,-mutants,-manual
  [[ ${1:-} != *:* ]] || filter=${1#*:}
  local arguments=("--test_tag_filters=$left_to_gate" "--build_tag_filters=$left_to_gate")
  if [[ -n $filter ]]; then
    arguments+=("--test_filter=$filter" '--test_lang_filters=cc,_gtest')
  fi
  [[ -z $suite ]] || among "$suite" "${suites[@]}" ||
    fail "$suite: no such suite; $(nearest "$suite" "${suites[@]}")" 2
  [[ -z $filter ]] || ! among "$suite" checks lint || fail "$1: a filter selects C++ tests, and $suite has none" 2
  # shellcheck disable=SC2119  # without flags
  [[ $suite != lint ]] || { run_lint; return; }
  steps=2
  [[ -n $suite ]] || steps=6
  packages "${for_build[@]}" "${for_test[@]}"
  case $suite in
    '')
      checks
      # The programs come first, so that the process tests, which mostly wait, run while the others compile.
      build //apps:programs
      bazel_tests tests opt "${arguments[@]}" -- //... -//bench/...
      looks_if_possible
      reference
      ;;
    checks) checks ;;
    actor) bazel_tests tests opt --build_tests_only "${arguments[@]}" //actor/... //tests/actor/... ;;
    *) bazel_tests tests opt --build_tests_only "${arguments[@]}" "//$suite/..." ;;
  esac
  if [[ -n $filter ]] && ((passed + failed == 0)); then
    say "no test case of $suite matches '$filter'"
    failed=1
  fi
  result
}

# shellcheck disable=SC2120  # ./run passes its flags
run_lint() {
  steps=3
  packages "${for_build[@]}" "${for_lint[@]}"
  lint "$@"
  result
}
