# shellcheck shell=bash disable=SC2154  # the variables are set in ./run, which sources this file
# Builds tests/fuzz and runs its targets. Each keeps its corpus in .troupe/fuzz/, so a run continues from the last one.

fuzzer=bazel-fuzz-bin/tests/fuzz/fuzz

# Runs all targets for $1 seconds in total. Each counts as one test.
fuzz() {
  local failed_before=$failed targets target
  begin fuzz
  if ! run_bazel .troupe/fuzz.log build --config=fuzz //tests/fuzz || ! mapfile -t targets < <("$fuzzer") ||
    ((${#targets[@]} == 0)); then
    failed=$((failed + 1))
    echo 'FAILED  the build of //tests/fuzz'
    tail -n 40 .troupe/fuzz.log | sed 's/^/    /'
    finish FAILED 'the whole log is .troupe/fuzz.log'
    return
  fi
  local seconds=$((($1 + ${#targets[@]} - 1) / ${#targets[@]}))
  for target in "${targets[@]}"; do fuzz_target "$target" "$seconds"; done
  finish "$(verdict $((failed - failed_before)))" "${#targets[@]} targets, $seconds s each; logs in .troupe/fuzz/"
}

# Runs the target $1 for $2 seconds.
fuzz_target() {
  local directory=.troupe/fuzz/$1 status=0 input
  mkdir -p "$directory/corpus"
  : >"$directory/log"
  watch "$directory/log" "s/^#\([0-9]*\).*/$1, \1 inputs/p"
  "$fuzzer" "$1" -max_total_time="$2" -artifact_prefix="$directory/" "$directory/corpus" </dev/null \
    >"$directory/log" 2>&1 || status=$?
  unwatch
  if ((status == 0)); then
    passed=$((passed + 1))
    return
  fi
  failed=$((failed + 1))
  echo "FAILED  fuzz $1"
  sed '/^#[0-9]/d; /^INFO: /d' "$directory/log" | sed -n '1,40s/^/    /p' | cut -c-200
  input=$(sed -n 's/.*Test unit written to //p' "$directory/log")
  echo "  run it again: $fuzzer $1 ${input:-$directory/corpus}"
}
