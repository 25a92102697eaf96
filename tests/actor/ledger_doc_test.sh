#!/usr/bin/env bash
# Checks tests/actor/README.md: each row is present and names a test or says why there is none, each named test
# exists, and each test of tests/actor/ledger_*_test.cc is named.
#   tests/actor/ledger_doc_test.sh [ROOT]    (default: this checkout)
set -euo pipefail

# Under Bazel this file is a link into the checkout.
cd "${1:-$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../..}"
readonly page=tests/actor/README.md
# A test on the page: Suite.Name between backticks.
readonly test_name='(?<=\x60)[A-Z]\w*\.[A-Z]\w*(?=\x60)'

# Each group of the page with its number of rows.
readonly groups=('1.:30' '2.:11' '3.:4' '4.:10' '5.:9' '6.:5' '10.:5' '11.:5' '13.:3' 'C:34' 'G:50')

# Prints what is wrong with the page. $1 is a file with the names of all tests, one a line.
objections() {
  local tests=$1 group row line name
  for group in "${groups[@]}"; do
    for ((row = 1; row <= ${group#*:}; ++row)); do
      (($(grep -c "^| ${group%:*}$row |" "$page") == 1)) || echo "row ${group%:*}$row does not have one line"
    done
  done
  while IFS= read -r line; do
    echo "names no test and does not say why: ${line:0:80}"
  done < <(grep -E '^\| [0-9.CG]+ \|' "$page" | grep -vP "$test_name" | grep -vE '\| (not built|n/a)')
  while IFS= read -r name; do
    grep -qxF "$name" "$tests" || echo "there is no test $name"
  done < <(grep -oP "$test_name" "$page" | sort -u)
  while IFS= read -r name; do
    grep -qF "\`$name\`" "$page" || echo "names no row for the test $name"
  done < <(test_names tests/actor/ledger_*_test.cc)
}

# Prints Suite.Name of each test in the given files that is not commented out. Lines are joined, since a long name
# stands on the line after its suite.
test_names() {
  sed 's,//.*,,' "$@" | tr '\n' ' ' | grep -oE '\bTEST(_F|_P)?\( *[A-Za-z0-9_]+, *[A-Za-z0-9_]+ *\)' |
    sed -E 's/^TEST(_F|_P)?\( *//; s/, */./; s/ *\)$//'
}

names=$(mktemp)
trap 'rm -f "$names"' EXIT
mapfile -t files < <(find actor cluster tests -name '*_test.cc' | sort)
test_names "${files[@]}" >"$names"
found=$(objections "$names")
if [[ -n $found ]]; then
  echo "$page:"
  echo "$found"
  exit 1
fi
echo "$(wc -l <"$names") tests read, $(grep -cE '^\| [0-9.CG]+ \|' "$page") rows stand"
