# shellcheck shell=bash disable=SC2154  # what it misses is in ./run, which reads this file
# Runs checks and Bazel's tests and counts them: each check, each test case and each script counts as one.

passed=0 failed=0

verdict() { if (($1 == 0)); then echo ok; else echo FAILED; fi; }

# Runs the command "$2"... and counts it as one test with the name $1.
check() {
  local name=$1 suite=checks status=0
  shift
  [[ $step_name != lint ]] || suite=lint
  echo "$name" >.troupe/check.progress
  watch .troupe/check.progress p
  "$@" >.troupe/check.log 2>&1 </dev/null || status=$?
  unwatch
  if ((status == 0)); then
    passed=$((passed + 1))
  else
    failed=$((failed + 1))
    printf 'FAILED  check %s\n' "$name"
    head -n 40 .troupe/check.log | sed 's/^/    /'
    echo "  run it again: ./run test $suite"
  fi
}

check_format() {
  find "${layers[@]}" -path tests/compat/releases -prune -o \( -name '*.h' -o -name '*.cc' \) -print | sort |
    xargs clang-format-14 --dry-run -Werror
}

checks() {
  begin checks
  local failed_before=$failed
  check format check_format
  check layering tests/layering_test.sh
  check comments tests/comments_test.sh
  check architecture tests/architecture_test.sh
  check guarantees tests/guarantees_test.sh
  check run tests/tools/run_test.sh
  check cache tests/tools/build_cache_test.sh
  check locks tests/tools/thread_safety.sh --self-check
  check linking tests/tools/links.py --self-check
  finish "$(verdict $((failed - failed_before)))" 'format, scripts, layering, comments, architecture, guarantees, locks, linking'
}

# Sets lint_venv to a virtual environment with ruff and mypy.
lint_venv=''
install_linters() {
  local status=0
  begin linters
  watch .troupe/pip.log '/^Collecting/s/ (.*//p'
  lint_venv=$(tests/tools/lint_venv.sh "$cache_root/venv" 2>.troupe/pip.log </dev/null) || status=$?
  unwatch
  finish "$(verdict "$status")" 'ruff and mypy, from PyPI'
  ((status == 0)) || { tail -n 10 .troupe/pip.log >&2; say 'the whole log is .troupe/pip.log'; return 1; }
}

check_lint() {
  # clang-tidy needs the headers that are generated from .proto files, but nothing compiled.
  { bazel query 'kind(genrule, //proto/...) + //apps/bench:etcd_cc + kind(_protoc, //...)' |
    xargs bazel build --config=opt; } >.troupe/lint.log 2>&1 || { tail -n 40 .troupe/lint.log; return 1; }
  tests/tools/lint.py --venv="$lint_venv" --cache="$build_cache/lint" 2>.troupe/check.progress | tee .troupe/lint.log ||
    { grep -v '^clang-tidy: ' .troupe/check.progress; return 1; }
}

lint() {
  install_linters || { failed=$((failed + 1)); return 0; }
  local failed_before=$failed
  begin lint
  check linters tests/tools/lint_test.py "$lint_venv"
  check lint check_lint
  finish "$(verdict $((failed - failed_before)))" 'shellcheck, ruff, mypy, clang-tidy; the log is .troupe/lint.log'
}

# Checks that clang agrees with the locks' annotations. This is one check, and it needs the headers made from proto/.
locks() {
  local failed_before=$failed
  begin locks
  run_bazel .troupe/locks.log build --config=opt //proto/... //apps/bench:etcd_cc || true
  check locks tests/tools/thread_safety.sh
  finish "$(verdict $((failed - failed_before)))" "$(tail -n 1 .troupe/check.log)"
}

# Tries the console in a real browser, and the metrics with Prometheus.
looks() { bazel_tests console opt --build_tests_only //tests/process:console_test //tests/process:prometheus_test; }
looks_if_possible() {
  if dpkg-query -W "${for_looks[@]}" >/dev/null 2>&1; then
    looks
  else
    left_out console "not tested: it needs ${for_looks[*]}, which ./run gate installs" || true
  fi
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
h2spec() { go_step h2spec tests/tools/h2spec/install.sh; }
# Checks that the histories of real nodes under faults are linearizable.
porcupine() { go_step porcupine tests/porcupine/install.sh; }

# Checks each SDK, installs it outside the checkout, and runs the conformance scenarios. That is two steps for each,
# and one more for each further driver: the blocking API of Python, and TypeScript in Chromium.
sdks() {
  local language directory status log driver lacks failed_before
  for language in "${sdk_languages[@]}"; do
    directory=$(mktemp -d "${TMPDIR:-/tmp}/troupe-sdk.XXXXXX")
    status=0 log=.troupe/sdk-$language.log failed_before=$failed
    begin sdks
    watch "$log" p
    tests/tools/install_sdk.sh "$cache_root/sdks" "$language" "$directory" >"$log" 2>&1 </dev/null || status=$?
    unwatch
    if ((status == 0)); then
      passed=$((passed + 1))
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
    elif ((status == 3)); then
      finish skip "$language is not tested: $(tail -n 1 "$log")"
    else
      failed=$((failed + 1))
      tail -n 40 "$log" >&2
      finish FAILED "clients/$language/check.sh; the whole log is $log"
    fi
    if ((status == 0 && failed > failed_before)); then
      echo "  to run the scenarios again with this SDK, add: --test_env=SDK_DIRECTORY=$directory --test_env=SDK_DRIVER=NAME"
    else
      rm -rf "$directory"
    fi
  done
}

# Sets tool to the path of $2 from deploy_tools.sh. Otherwise, reports the step $1 as skipped or failed.
tool=''
deploy_tool() {
  local status=0
  tool=$(tests/tools/deploy_tools.sh "$cache_root/deploy" "$2" 2>.troupe/fetch.log </dev/null) || status=$?
  ((status != 0)) || return 0
  ((status != 3)) || { left_out "$1" "not tested: $tool"; return; }
  begin "$1"
  failed=$((failed + 1))
  tail -n 10 .troupe/fetch.log >&2
  finish FAILED 'its tools could not be fetched; the whole log is .troupe/fetch.log'
  return 1
}

# Installs and runs the packages, the container image and the manifests of deploy/. This takes up to four steps.
deploy() {
  deploy_tool deploy root || return 0
  local root=$tool
  package >/dev/null
  bazel_tests deploy opt "--test_env=DEBIAN_ROOT=$root" //tests/process:deploy_{packages,containers}_test
  deploy_tool manifests kubernetes || return 0
  bazel_tests manifests opt "--test_env=KUBERNETES_TOOLS=$tool" //tests/process:deploy_manifests_test
}

# Tests the manual's commands and ./run long, and whether each library links alone. To be called after bazel_tests, which
# builds all that they run or read.
commands() {
  local failed_before=$failed
  begin commands
  check readme tests/readme_test.py
  check reference tests/reference_docs_test.py
  check long tests/tools/long_test.sh
  check linking tests/tools/links.py
  finish "$(verdict $((failed - failed_before)))" "the manual's commands, examples, links and reference pages; ./run long; linking"
}

# Runs bazel test in the configuration $2 (named $1 in the progress) with the arguments "$3"... and counts each test
# case. Every test is executed: the cache supplies only what is built.
bazel_tests() {
  local name=$1 config=$2 status=0 counts
  local log=.troupe/$name.log events=.troupe/$name.events.json
  shift 2
  begin "$name"
  rm -f "$events"
  run_bazel "$log" test --config="$config" --nocache_test_results --keep_going --test_output=summary \
    --build_event_json_file="$events" "$@" || status=$?
  # Status 3 says that a test failed, 4 that there is nothing to test. report.py reads both from the events.
  if ((status != 0 && status != 3 && status != 4)); then
    grep -E -A 12 '^ERROR|error:' "$log" | head -n 60 || tail -n 40 "$log"
    say "the whole log is $log"
  fi
  counts=.troupe/$name.counts
  python3 tests/tools/report.py --config="$config" --events="$events" --bazel-status="$status" --counts="$counts"
  local case_passed case_failed summary
  { read -r case_passed case_failed && read -r summary; } <"$counts"
  passed=$((passed + case_passed)) failed=$((failed + case_failed))
  finish "$(verdict "$case_failed")" "$summary"
}

# Measures how many of the lines of the folder $1 its tests run. One check, which wants at least $2 percent.
coverage() {
  local log=.troupe/coverage.log status=0
  local command=(tests/tools/coverage.py "$1" "--least=$2")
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

result() {
  printf '%d passed, %d failed\n' "$passed" "$failed"
  ((failed == 0))
}
