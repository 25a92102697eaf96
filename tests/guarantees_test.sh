#!/usr/bin/env bash
# Checks that tests/guarantees.md backs docs/reference/guarantees.md: each section of the guarantees has a table
# there, each row names a test, and each named test exists.
#   tests/guarantees_test.sh [PAGE]       checks PAGE instead of this checkout's list of tests
#   tests/guarantees_test.sh --self-check also checks that errors in copies of the list are detected
set -euo pipefail

cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."

readonly guarantees=docs/reference/guarantees.md list=tests/guarantees.md

# Prints Suite.Name of each test in the tree, one a line. Lines are joined, since a long name stands on the line after its
# suite.
test_names() {
  local files
  mapfile -t files < <(git ls-files -co --exclude-standard '*_test.cc')
  sed 's,//.*,,' "${files[@]}" | tr '\n' ' ' |
    grep -oE '\bTEST(_F|_P)?\( *[A-Za-z0-9_]+, *[A-Za-z0-9_]+ *\)' | sed -E 's/^TEST(_F|_P)?\( *//; s/, */./; s/ *\)$//'
  awk '
    /^class / { suite = $2; sub(/[(:].*/, "", suite) }
    /^    def test_/ { name = $2; sub(/\(.*/, "", name); print suite "." name }' tests/process/*/*_test.py \
    clients/conformance/*_scenarios.py
}

# Prints what is wrong with the page $1. $2 is a file with the names of all tests.
objections() {
  local page=$1 tests=$2 name section covered
  # The last cell of a row names tests between backticks (\x60).
  awk '/^[|] / && !/^[|] (Guarantee|---) / && $0 !~ /\x60[A-Z][A-Za-z]*Test\.[A-Za-z_0-9]*\x60 [|]$/ {
    print "names no test for: " substr($0, 3, 80) }' "$page"
  while IFS= read -r name; do
    grep -qxF "$name" "$tests" || echo "names the test $name, which does not exist"
  done < <(grep -oP '(?<=\x60)[A-Z]\w*Test\.\w+(?=\x60)' "$page" | sort -u)
  covered=$(awk '/^## / { section = $0 } /^[|] .*Test\./ { print section }' "$page")
  while IFS= read -r section; do
    grep -qxF "$section" <<<"$covered" || echo "has no tests for \"$section\" of $guarantees"
  done < <(grep '^## ' "$guarantees" | grep -vxF '## What is not guaranteed')
}

tests=$(mktemp)
spoilt=$(mktemp)
trap 'rm -f "$tests" "$spoilt"' EXIT
test_names >"$tests"
grep -q '^## ' "$guarantees" || { echo "$guarantees has no sections"; exit 1; }

if [[ ${1:-} == --self-check ]]; then
  for spoil in 's/CrashTest\.test_every/CrashTest.test_no/' 's/\x60SoakTest[^|]*[|]$/ |/' '/^## Backups/d'; do
    sed -E "$spoil" "$list" >"$spoilt"
    [[ -n $(objections "$spoilt" "$tests") ]] || { echo "not detected: sed '$spoil'"; exit 1; }
  done
  echo 'every injected error was detected'
  shift
fi
page=${1:-$list}
found=$(objections "$page" "$tests")
[[ -z $found ]] || { echo "$page:"; echo "$found"; exit 1; }
echo "$(grep -c '^| .*Test\.' "$page") guarantees name tests that exist"
