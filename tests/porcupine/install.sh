#!/usr/bin/env bash
# Checks this directory with gofmt and go vet, builds it under the directory $1, and prints the program's absolute path.
# Needs Go and its module proxy only when a file here has changed.
set -euo pipefail

mkdir -p "$1"
root=$(cd "$1" && pwd)
cd "$(dirname "${BASH_SOURCE[0]}")"
program=$root/check-history-$(cat go.mod go.sum ./*.go | sha256sum | cut -c-16)
if [[ ! -x $program ]]; then
  unformatted=$(gofmt -l .)
  [[ -z $unformatted ]] || { echo "not formatted; run gofmt -w in tests/porcupine: $unformatted" >&2; exit 1; }
  go vet -mod=readonly . >&2
  # Other checkouts share the directory, and must not see half a file.
  go build -mod=readonly -o "$program.$$" -buildvcs=false . >&2
  mv "$program.$$" "$program"
fi
echo "$program"
