# shellcheck shell=bash disable=SC2154  # the variables are set in ./run, which sources this file
# The steps of the gate that take more than one call of Bazel.

sdk_languages=(python typescript go dart)

# Tests the benchmark programs, and checks that their libraries link alone. This builds all that ./run test leaves out.
benchmarks() {
  bazel_tests bench opt --test_tag_filters=bench //...
  check linking tools/links.py --all
}

# Tests ./run long and ./run demo from end to end, with the real Bazel.
real_commands() {
  local failed_before=$failed
  begin commands
  check demo tests/readme_test.py README.md
  check long tools/long_test.sh
  finish "$(verdict $((failed - failed_before)))" './run demo, and ./run long with few seeds'
}

# Checks that clang agrees with the locks' annotations.
locks() {
  local failed_before=$failed
  begin locks
  generate_headers >.troupe/locks.log 2>&1 </dev/null || true
  check 'locks can fail' tools/thread_safety.sh --self-check
  check locks tools/thread_safety.sh
  finish "$(verdict $((failed - failed_before)))" "$(tail -n 1 .troupe/check.log)"
}

# The step $1: builds a Go program with the script $2, and runs the process test $1_test with its path in ${1^^}.
go_step() {
  local program
  if program=$("$2" "$cache_root/$1" 2>.troupe/go.log </dev/null); then
    bazel_tests "$1" opt "--test_env=${1^^}=$program" "//tests/process:$1_test"
    return
  fi
  begin "$1"
  failed=$((failed + 1))
  tail -n 10 .troupe/go.log >&2
  finish FAILED "$2 failed; it needs Go's module proxy, and the whole log is .troupe/go.log"
}

# Runs the HTTP/2 conformance suite h2spec against a node.
h2spec() { go_step h2spec tools/h2spec/install.sh; }
# Checks that the histories of real nodes under faults are linearizable.
porcupine() { go_step porcupine tests/porcupine/install.sh; }

# Runs the scenarios of release 0.3 with its SDK for the language $1.
released_sdk() {
  local directory status=0 log=.troupe/sdk-$1-0.3.log
  directory=$(tools/install_released_sdk.sh "$cache_root/sdks" "$1" 2>"$log" </dev/null) || status=$?
  if ((status == 0)); then
    bazel_tests "$1-0.3" opt "--test_env=RELEASED_SDK=$directory" //tests/process:released_sdk_test
  elif ((status == 3)); then
    left_out "$1-0.3" "not tested: $directory" || true
  else
    begin "$1-0.3"
    failed=$((failed + 1))
    tail -n 40 "$log" >&2
    finish FAILED "it could not be installed; the whole log is $log"
  fi
}

# Checks each SDK, installs it outside the checkout, runs the conformance scenarios, and tests its last release. That is
# three steps for each, and one more for each further driver: the blocking API of Python, and TypeScript in Chromium.
# The first step builds the node that the SDKs' test kits start, and the last runs workers in three languages together.
sdks() {
  local root language directory status log driver lacks installed=() other_failures=$failed
  build //apps:troupe-node
  root=$(mktemp -d "${TMPDIR:-/tmp}/troupe-sdk.XXXXXX")
  for language in "${sdk_languages[@]}"; do
    directory=$root/$language status=0 log=.troupe/sdk-$language.log
    mkdir "$directory"
    begin sdks
    watch "$log" p
    TROUPE_NODE=$PWD/bazel-bin/apps/troupe-node \
      tools/install_sdk.sh "$cache_root/sdks" "$language" "$directory" >"$log" 2>&1 </dev/null || status=$?
    unwatch
    if ((status == 0)); then
      passed=$((passed + 1))
      installed+=("$language")
      finish ok "clients/$language/check.sh"
      for driver in driver driver-sync driver-browser; do
        [[ $driver == driver || -e $directory/$driver ]] || continue
        bazel_tests "$language${driver#driver}" opt "--test_env=SDK_DIRECTORY=$directory" "--test_env=SDK_DRIVER=$driver" \
          //tests/process:sdk_conformance_test
        [[ -e $directory/$driver.json ]] || continue
        lacks=$(python3 -c 'import json, sys; print(*json.load(sys.stdin).get("lacks", []))' <"$directory/$driver.json")
        [[ -z $lacks ]] || echo "  not tested, because this SDK does not offer them: $lacks"
      done
      [[ $language != typescript ]] ||
        bazel_tests room opt "--test_env=ROOM_BUNDLE=$directory/site/troupe.js" //tests/process:room_test
      released_sdk "$language"
    elif ((status == 3)); then
      finish skip "$language is not tested: $(tail -n 1 "$log")"
      skipped=$((skipped + 1))
    else
      failed=$((failed + 1)) other_failures=$((other_failures + 1))
      tail -n 40 "$log" >&2
      finish FAILED "clients/$language/check.sh; the whole log is $log"
    fi
  done
  if [[ ${installed[*]} == 'python typescript go'* ]]; then
    bazel_tests workers opt "--test_env=SDK_ROOT=$root" //tests/process:orders_test //tests/process:sdk_workers_test
  else
    left_out workers 'not tested: it needs the SDKs for Python, TypeScript and Go' || true
  fi
  if ((failed > other_failures)); then
    echo "  the SDKs are in $root; to run a test again, add --test_env=SDK_ROOT=$root, or for the scenarios:"
    echo "  --test_env=SDK_DIRECTORY=$root/LANGUAGE --test_env=SDK_DRIVER=NAME"
  else
    rm -rf "$root"
  fi
}

# Sets tool to the path of $2 from deploy_tools.sh. Otherwise, reports the step $1 as skipped or failed.
tool=''
deploy_tool() {
  local status=0
  tool=$(tools/deploy_tools.sh "$cache_root/deploy" "$2" 2>.troupe/fetch.log </dev/null) || status=$?
  ((status != 0)) || return 0
  ((status != 3)) || { left_out "$1" "not tested: $tool"; return; }
  begin "$1"
  failed=$((failed + 1))
  tail -n 10 .troupe/fetch.log >&2
  finish FAILED 'its tools could not be fetched; the whole log is .troupe/fetch.log'
  return 1
}

# Runs the command "$2"... as the step $1.
check_step() {
  local failed_before=$failed
  begin "$1"
  check "$@"
  finish "$(verdict $((failed - failed_before)))" "${2##*/}"
}

# Installs and runs the packages, the container image and the manifests of deploy/. This takes up to eleven steps.
deploy() {
  deploy_tool deploy root || return 0
  local root=$tool
  package >/dev/null
  check_step imports tests/sdk_packages_test.sh
  bazel_tests deploy opt "--test_env=DEBIAN_ROOT=$root" //tests/process:deploy_{packages,containers}_test
  ! deploy_tool glibc glibc || bazel_tests glibc opt "--test_env=OLD_GLIBC=$tool" //tests/process:deploy_glibc_test
  ! deploy_tool workflows actionlint || check_step workflows "$tool" .github/workflows/*.yml
  deploy_tool manifests kubernetes || return 0
  bazel_tests manifests opt "--test_env=KUBERNETES_TOOLS=$tool" //tests/process:deploy_manifests_test
}

# Measures how many of the lines of the folder $1 its tests run. One check, which wants at least $2 percent.
coverage() {
  local log=.troupe/coverage.log status=0
  local command=(tools/coverage.py "$1" "--least=$2")
  begin coverage
  watch "$log" ''
  "${command[@]}" >"$log" 2>&1 </dev/null || status=$?
  unwatch
  if ((status == 0)); then
    passed=$((passed + 1))
  else
    failed=$((failed + 1))
    echo 'FAILED  coverage'
    head -n 60 "$log" | sed 's/^/    /'
    echo "  run it again: ${command[*]}"
  fi
  finish "$(verdict "$status")" "$(head -n 1 "$log")"
}
