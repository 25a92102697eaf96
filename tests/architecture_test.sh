#!/usr/bin/env bash
# Checks ARCHITECTURE.md and the other pages about the source against the tree: each path that they name exists, each
# module is listed with its main header, and the code guide says where to change what.
#   tests/architecture_test.sh [ROOT]       reads the pages under ROOT (default: this checkout)
#   tests/architecture_test.sh --self-check checks that errors in copies of the pages are detected
set -euo pipefail

cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."

readonly guide=docs/internals/code-guide.md
readonly pages=(
  ARCHITECTURE.md CONTRIBUTING.md "$guide" docs/internals/raft.md
  docs/internals/building.md docs/reference/guarantees.md docs/internals/storage-formats.md docs/internals/testing.md
)

# Prints what is wrong with the pages under the directory $1.
objections() {
  local root=$1 page path module header
  for page in "${pages[@]}"; do
    [[ -f $root/$page ]] || { echo "$page: is missing"; continue; }
    # Each path between backticks (\x60) that begins with one of our directories must exist.
    while IFS= read -r path; do
      [[ -e $path ]] || echo "$page: names $path, which does not exist"
    done < <(grep -oP '(?<=\x60)(actor|apps|clients|cluster|docs|kvstore|proto|tests|third_party)/[\w./-]*(?=\x60)' \
      "$root/$page" | sort -u)
  done
  # A row of a module table begins with the directory and its main header.
  while read -r module header; do
    [[ -f $module$header ]] || echo "ARCHITECTURE.md: names $header as the main header of $module, which does not exist"
  done < <(main_headers "$root")
  while IFS= read -r module; do
    header=$(main_headers "$root" | awk -v module="$module" '$1 == module { print $2 }')
    if [[ -z $header ]]; then
      echo "ARCHITECTURE.md: has no row for the module $module"
    elif ! grep -qs '^\(//\|#\).*Read next: ' "$module$header"; then
      echo "ARCHITECTURE.md: names $header as the main header of $module, which does not say what to read next"
    fi
  done < <(git ls-files actor cluster kvstore | grep -oE '^(actor|cluster|kvstore)/[a-z]+/' | sort -u)
  grep -qs '^## Where to change what' "$root/$guide" || echo "$guide: has no section \"Where to change what\""
}

# Prints "DIRECTORY/ HEADER" for each module in ARCHITECTURE.md under the directory $1.
main_headers() {
  sed -nE 's,^[|] \x60([a-z/]+/)\x60 [|] \x60([^\x60]+)\x60 [|].*,\1 \2,p' "$1/ARCHITECTURE.md"
}

self_check() {
  local copy before page spoil status=0
  copy=$(mktemp -d)
  # shellcheck disable=SC2064  # this directory
  trap "rm -rf '$copy'" EXIT
  cp --parents --no-preserve=mode "${pages[@]}" "$copy"
  before=$(objections "$copy")
  while read -r page spoil; do
    sed -E "$spoil" "$page" >"$copy/$page"
    [[ $(objections "$copy") != "$before" ]] || { echo "not detected: sed '$spoil' $page"; status=1; }
    cp "$page" "$copy/$page"
  done <<'SPOILS'
ARCHITECTURE.md s,kvstore/replica/state_machine.cc,kvstore/replica/applied.cc,
ARCHITECTURE.md /^[|] .actor.timers/d
ARCHITECTURE.md s,timer_service.h,timer_wheel.h,
ARCHITECTURE.md s,http_server.h,web_server.h,
docs/internals/code-guide.md s,actor/mailbox/mailbox.h,actor/mailbox/postbox.h,
docs/internals/code-guide.md /^## Where to change what/d
docs/internals/storage-formats.md s,kvstore/storage/state_row_types.h,kvstore/storage/state_keys.h,
SPOILS
  ((status == 0)) && echo 'every injected error was detected'
  return "$status"
}

if [[ ${1:-} == --self-check ]]; then
  self_check
else
  found=$(objections "${1:-.}")
  [[ -z $found ]] || { echo "$found"; exit 1; }
  echo 'every path and module that the pages name exists'
fi
