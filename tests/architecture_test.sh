#!/usr/bin/env bash
# Checks ARCHITECTURE.md and the other pages about the source against the tree: each path that they name exists, and
# ARCHITECTURE.md names each folder, lists each module with its main header, and says where to change what.
#   tests/architecture_test.sh [ROOT]       reads the pages under ROOT (default: this checkout)
#   tests/architecture_test.sh --self-check checks that errors in copies of the pages are detected
set -euo pipefail

cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."

readonly pages=(ARCHITECTURE.md CONTRIBUTING.md docs/internals/*.md docs/reference/guarantees.md)
readonly changes=('an RPC' 'a CLI command' 'a log command' 'a console view')

# Prints the folders that match the pattern $1, except those that hold only a BUILD file, with the labels of old releases.
folders() { git ls-files | grep -v '/BUILD.bazel$' | grep -oE "^$1/" | sort -u; }

top_level=$(folders '[a-z_]+')
modules=$(folders '(actor|cluster|kvstore|durable|server)/[a-z_]+')
program_folders=$(folders '(apps|apps/cli|bench)/[a-z_]+')
readonly top_level modules program_folders

# Prints what is wrong with the pages under the directory $1.
objections() {
  local root=$1 page path module header change
  local -A header_of=()
  for page in "${pages[@]}"; do
    [[ -f $root/$page ]] || { echo "$page: is missing"; continue; }
    # Each path after a backtick (\x60) that begins with one of our directories must exist.
    while IFS= read -r path; do
      [[ -e $path ]] || echo "$page: names $path, which does not exist"
    done < <(grep -oP "(?<=\x60)(${top_level//$'\n'/|})[\w./-]*(?=[\x60 ])" "$root/$page" | sort -u)
  done
  # A row of a module table begins with the directory and its main header.
  while read -r module header; do
    header_of[$module]=$header
    [[ -f $module$header ]] || echo "ARCHITECTURE.md: names $header as the main header of $module, which does not exist"
  done < <(main_headers "$root")
  for module in $modules; do
    header=${header_of[$module]:-}
    if [[ -z $header ]]; then
      echo "ARCHITECTURE.md: has no row for the module $module"
    elif ! grep -qs '^\(//\|#\).*Read next: ' "$module$header"; then
      echo "ARCHITECTURE.md: names $header as the main header of $module, which does not say what to read next"
    fi
  done
  # A library is named by the rows of its modules.
  for path in $top_level $program_folders; do
    [[ $'\n'$modules == *$'\n'"$path"* ]] || grep -qF "\`$path\`" "$root/ARCHITECTURE.md" ||
      echo "ARCHITECTURE.md: does not name the folder $path"
  done
  for change in "${changes[@]}"; do
    grep -q "^| $change | " <(sed -n '/^## Where to change what/,/^## /p' "$root/ARCHITECTURE.md") ||
      echo "ARCHITECTURE.md: \"Where to change what\" has no row for $change"
  done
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
ARCHITECTURE.md s,durable/actors/activation/outbox.cc,durable/actors/postbox.cc,
ARCHITECTURE.md s,server/access/rules_test.cc,server/access/laws.cc,
ARCHITECTURE.md /^[|] .actor.timers/d
ARCHITECTURE.md /^[|] .durable.messaging/d
ARCHITECTURE.md /^[|] .server.otlp/d
ARCHITECTURE.md /^[|] .include/d
ARCHITECTURE.md s,.apps/cli/output/.,,
ARCHITECTURE.md s,.bench/load/.,,
ARCHITECTURE.md s,timer_service.h,timer_wheel.h,
ARCHITECTURE.md s,http_server.h,web_server.h,
ARCHITECTURE.md s,websocket_server.h,json_frames.h,
ARCHITECTURE.md /^## Where to change what/d
ARCHITECTURE.md /^[|] a log command/d
docs/internals/code-guide.md s,actor/message/address.h,actor/message/postcode.h,
docs/internals/releasing.md s,tools/version.py,tools/release.py,
docs/internals/storage-formats.md s,kvstore/storage/rocksdb/state_row_types.h,kvstore/storage/state_keys.h,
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
