#!/usr/bin/env bash
# Tests the key and the pruning of build_cache.sh. run_test.sh tests how ./run uses it.
set -euo pipefail

script=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)/build_cache.sh
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

mkdir bin versions
cat >bin/dpkg-query <<'FAKE'
#!/usr/bin/env bash
cd versions && grep -sH '' "${@:3}"
FAKE
printf '#!/bin/sh\ncat versions/compiler\n' >bin/fake-cc
chmod +x bin/*
export PATH=$work/bin:$PATH CC=fake-cc

failures=0
expect() { "${@:2}" || { echo "not so: $1"; failures=$((failures + 1)); }; }
prepare() { "$script" 'the cache' "${1:-100}" libabsl-dev; }

for package in compiler libabsl-dev libc6-dev; do
  before=$(prepare)
  echo 2 >"versions/$package"
  expect "the key changes with $package" test "$(prepare)" != "$before"
done
current=$(prepare)
echo 2 >versions/chromium
expect 'the key ignores unrelated packages' test "$(prepare)" = "$current"

# Writes 400 KiB to the file $1, last used $2 hours ago.
write() {
  mkdir -p "${1%/*}"
  head -c 400K /dev/urandom >"$1"
  touch -d "$2 hours ago" "$1"
}
digest() { printf '%064d' "$1"; }
reused=$current/cas/00/$(digest 1) stale=$current/cas/00/$(digest 2) recent=$current/cas/00/$(digest 3)
other_key=$before/cas/00/$(digest 1)
foreign=("$current/cas/00/notes" "the cache/photos/cas/00/$(digest 4)" "elsewhere/cas/00/$(digest 5)")
write "$reused" 9
touch -a "$reused"
write "$other_key" 8
write "$stale" 7
write "$recent" 6
for file in "${foreign[@]}"; do write "$file" 99; done
ln -s ../elsewhere 'the cache/0123456789abcdef'
mkdir -p "$current/ac/00"
for output in 1 2; do printf '\0@%s\20' "$(digest "$output")" >"$current/ac/00/$(digest "$output")"; done

prepare 2 >/dev/null
expect 'nothing is evicted below the limit' test -e "$other_key"
prepare 1 >/dev/null
expect 'the least recently used entry is evicted' test ! -e "$stale"
expect 'entries of other keys are evicted' test ! -e "$other_key"
expect 'a recent entry stays' test -e "$recent"
expect 'an old entry that was read recently stays' test -e "$reused"
expect 'an action result is evicted with its output' test ! -e "$current/ac/00/$(digest 2)"
expect 'an action result stays with its output' test -e "$current/ac/00/$(digest 1)"
for file in "${foreign[@]}"; do expect "$file is not ours, and stays" test -e "$file"; done

exit "$((failures > 0))"
