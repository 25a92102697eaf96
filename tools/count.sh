# shellcheck shell=bash disable=SC2154  # what it misses is in ./run, which reads this file
# Runs checks and Bazel's tests and counts them: each check, each test case and each script counts as one.

passed=0 failed=0

verdict() { if (($1 == 0)); then echo ok; else echo FAILED; fi; }

# Runs the command "$2"... and counts it as one test with the name $1. If the user cannot repeat that command, the
# caller sets `again` to one that they can.
check() {
  local name=$1 status=0
  shift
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
    echo "  run it again: ${again:-$*}"
  fi
}

check_format() {
  find "${layers[@]}" -path tests/compat/releases -prune -o \( -name '*.h' -o -name '*.cc' \) -print | sort |
    xargs clang-format-14 --dry-run -Werror 2>&1 |
    sed -n -e 's/^\(.*\):[0-9]*:[0-9]*: error: code should be.*/not formatted; run: clang-format-14 -i \1/p' -e '/error/p' | sort -u
}

checks() {
  begin checks
  local failed_before=$failed
  check layering tests/layering_test.sh
  check comments tests/comments_test.sh
  check architecture tests/architecture_test.sh
  check guarantees tests/guarantees_test.sh
  check version-tool tools/version_test.py
  check release tools/release_test.py
  check symbol-versions deploy/packaging/symbol_versions_test.py
  check run tools/run_test.sh
  check cache tools/build_cache_test.sh
  check version tools/version.py --check
  check linking tools/links.py --self-check
  finish "$(verdict $((failed - failed_before)))" 'layering, comments, architecture, guarantees, version, scripts'
}

# Sets lint_venv to a virtual environment with ruff and mypy.
lint_venv=''
install_linters() {
  local status=0
  begin linters
  watch .troupe/pip.log '/^Collecting/s/ (.*//p'
  lint_venv=$(tools/lint_venv.sh "$cache_root/venv" 2>.troupe/pip.log </dev/null) || status=$?
  unwatch
  finish "$(verdict "$status")" 'ruff and mypy, from PyPI'
  ((status == 0)) || { tail -n 10 .troupe/pip.log >&2; say 'the whole log is .troupe/pip.log'; return 1; }
}

# Builds the headers that are generated, which the tools of clang need. Compiles nothing.
generate_headers() {
  bazel query 'kind(genrule, //proto/...) + //bench:etcd_cc + kind(_protoc, //...)' | xargs bazel build --config=opt
}

check_lint() {
  generate_headers >.troupe/lint.log 2>&1 || { tail -n 40 .troupe/lint.log; return 1; }
  tools/lint.py --venv="$lint_venv" --cache="$build_cache/lint" "$@" 2>.troupe/check.progress | tee .troupe/lint.log ||
    { grep -v '^clang-tidy: ' .troupe/check.progress; return 1; }
}

# Two steps. "$@" are flags of lint.py.
lint() {
  install_linters || { failed=$((failed + 1)); return 0; }
  local failed_before=$failed again="./run lint $*"
  begin lint
  if among clang-format-14 "${for_lint[@]}"; then
    check format check_format
  else
    echo 'not checked: formatting, which needs the clang-format-14 of Debian 12'
  fi
  check linters tools/lint_test.py "$lint_venv"
  check lint check_lint "$@"
  finish "$(verdict $((failed - failed_before)))" 'clang-format, shellcheck, ruff, mypy, clang-tidy; the log is .troupe/lint.log'
}

# Tries the console in a real browser, the metrics with Prometheus, and the import with etcd.
looks() { bazel_tests console opt --build_tests_only //tests/process:{console,console_orders,prometheus,etcd_import}_test; }
looks_if_possible() {
  if [[ -z $(missing_packages "${for_looks[@]}") ]]; then
    looks
  else
    left_out console "not tested: it needs ${for_looks[*]}, which ./run gate installs" || true
  fi
}

# Checks that the reference pages are complete and that each library links alone. To be called after bazel_tests, which
# builds all that they run or read.
reference() {
  local failed_before=$failed
  begin reference
  check reference tests/reference_docs_test.py
  check tables tools/reference_tables.py --check
  check linking tools/links.py
  finish "$(verdict $((failed - failed_before)))" 'the reference pages; each library links alone'
}

# Runs bazel test in the configuration $2 (named $1 in the progress) with the arguments "$3"... and counts each test
# case. Every test is executed, except those that have passed with the same gate_attempt, which a resumed gate keeps.
bazel_tests() {
  local name=$1 config=$2 status=0 counts
  local log=.troupe/$name.log events=.troupe/$name.events.json
  shift 2
  begin "$name"
  rm -f "$events"
  # Process tests mostly wait, so several share a core. Tests under a sanitizer compute.
  local per_core=3 caching=--nocache_test_results
  [[ $config == opt ]] || per_core=1
  [[ -z ${gate_attempt:-} ]] || caching=--test_env=GATE_ATTEMPT=$gate_attempt
  run_bazel "$log" test --config="$config" "$caching" --keep_going --test_output=summary \
    --local_test_jobs="$(that_fit $((per_core * $(nproc))) 1000)" --build_event_json_file="$events" "$@" || status=$?
  # Status 3 says that a test failed, 4 that there is nothing to test. report.py reads both from the events.
  if ((status != 0 && status != 3 && status != 4)); then
    grep -E -A 12 '^ERROR|error:' "$log" | head -n 60 || tail -n 40 "$log"
    say "the whole log is $log"
  fi
  counts=.troupe/$name.counts
  python3 tools/report.py --config="$config" --events="$events" --bazel-status="$status" --counts="$counts"
  local case_passed case_failed summary
  { read -r case_passed case_failed && read -r summary; } <"$counts"
  passed=$((passed + case_passed)) failed=$((failed + case_failed))
  finish "$(verdict "$case_failed")" "$summary"
}

# Prints how long each step took, then the counts. Fails if a test did.
result() {
  printf '%s\n' '' "${step_times[@]}"
  printf '%-25s %12s\n' total "$(span "$SECONDS")"
  printf '%d passed, %d failed\n' "$passed" "$failed"
  ((failed == 0))
}

# Says why the step $1 does not run. Fails, so that the step is skipped.
skipped=0
left_out() {
  begin "$1"
  finish skip "$2"
  skipped=$((skipped + 1))
  return 1
}
