#!/usr/bin/env bash
# No comment begins with "Of": such a line has no subject, and its reader must guess what it speaks of.
#   tests/comments_test.sh [ROOT]       reads the sources under ROOT (default: this checkout)
#   tests/comments_test.sh --self-check plants such comments and wants them found
set -euo pipefail

readonly folders=(actor apps bench clients cluster durable include kvstore proto server support tests third_party tools)

# Prints file:line of each comment under the current directory that begins with "Of"; fails when there is one.
check_tree() {
  local present=() folder
  for folder in "${folders[@]}"; do
    [[ ! -d $folder ]] || present+=("$folder")
  done
  ((${#present[@]} > 0)) || { echo "no sources under $PWD"; return 1; }
  local files
  mapfile -t files < <(find "${present[@]}" -name node_modules -prune -o -type f \( -name '*.h' -o -name '*.cc' -o -name '*.proto' -o -name '*.sh' \
    -o -name '*.py' -o -name '*.bzl' -o -name 'BUILD.bazel' \) ! -name comments_test.sh ! -path 'tests/compat/releases/*' \
    -print | sort)
  # A comment that continues the line before may begin with any word.
  ! awk '
    FNR == 1 { before = "" }
    {
      comment = match($0, /(\/\/+|#) *[^ ]/) ? substr($0, RSTART) : ""
      alone = $0 ~ /^[ \t]*(\/\/|#)/
      goes_on = alone && before != "" && before !~ /[.:;!?)]$/
      if (comment ~ /^(\/\/+|#) [Oo]f / && !goes_on) printf "%s:%d: %s\n", FILENAME, FNR, comment
      before = comment == "" ? "" : $0
    }' "${files[@]}" | grep .
}

self_check() {
  local tree status=0 want text
  tree=$(mktemp -d)
  # shellcheck disable=SC2064  # this directory
  trap "rm -rf '$tree'" EXIT
  cd "$tree"
  mkdir actor
  while IFS='|' read -r want text; do
    printf '%b\n' "$text" >actor/a.h
    if check_tree >report; then found=clean; else found=bad; fi
    [[ $found == "$want" ]] || { echo "should be $want but is $found: $text"; status=1; }
  done <<'CASES'
bad|// Of the timers' thread.
bad|int turns = 0;  // of this batch
bad|# Of a script.
bad|// One sentence.\n// Of another.
clean|// One of them.
clean|// The first\n// of them.
clean|int x = 1;  // often
CASES
  ((status == 0)) && echo 'every planted comment was found'
  return "$status"
}

if [[ ${1:-} == --self-check ]]; then
  self_check
else
  cd "${1:-$(dirname "${BASH_SOURCE[0]}")/..}"
  check_tree && echo 'no comment begins with "Of"'
fi
