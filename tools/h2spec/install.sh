#!/usr/bin/env bash
# Prints the absolute path of h2spec, built under the directory $1 at the versions that go.mod and go.sum pin. Needs Go
# and its module proxy only the first time.
set -euo pipefail

mkdir -p "$1"
root=$(cd "$1" && pwd)
cd "$(dirname "${BASH_SOURCE[0]}")"
program=$root/h2spec-$(cat go.mod go.sum | sha256sum | cut -c-16)
if [[ ! -x $program ]]; then
  # Other checkouts share the directory, and must not see half a file.
  go build -mod=readonly -o "$program.$$" github.com/summerwind/h2spec/cmd/h2spec >&2
  mv "$program.$$" "$program"
fi
echo "$program"
