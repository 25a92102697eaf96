#!/usr/bin/env bash
# Lints and tests the SDK, and installs it from a git URL, as README.md describes.
#   check.sh DIRECTORY    leaves DIRECTORY/driver and DIRECTORY/example; DIRECTORY is outside the checkout
set -euo pipefail

(($# == 1)) || { echo "usage: $0 DIRECTORY" >&2; exit 2; }
mkdir -p "$1"
target=$(realpath "$1")
cd "$(dirname "${BASH_SOURCE[0]}")"
sdk=$PWD
module=$(go list -m)

unformatted=$(gofmt -l .)
[[ -z $unformatted ]] || { echo "run gofmt -w on: $unformatted" >&2; exit 1; }
go mod tidy -diff
go vet ./...
go run honnef.co/go/tools/cmd/staticcheck@v0.7.0 ./...
command -v "${TROUPE_NODE:-troupe-node}" >/dev/null || echo 'without TROUPE_NODE, no test uses a real node' >&2
go test .
# Go does not notice a new node or new cron cases.
go test -count=1 ./troupetest ./internal/cron

# A repository of its own, so that uncommitted changes are checked too.
repository=$target/repository
mkdir -p "$repository/clients"
cp -R "$sdk" "$repository/clients/go"
git -C "$repository" init --quiet
git -C "$repository" add .
git -C "$repository" -c user.name=check -c user.email=check@troupe.invalid -c commit.gpgsign=false \
  commit --quiet --message='The Go SDK'

mkdir -p "$target/user/"{example,tally}
cp -R conformance "$target/user/driver"
awk '/^```go$/ { inside = 1; next } inside && /^```$/ { exit } inside' README.md >"$target/user/example/main.go"
# The guide's actor, and its test.
awk -v stem="$target/user/tally/tally" '/^package tally$/ { file = stem (++files == 1 ? ".go" : "_test.go") }
  /^```$/ { file = "" } file { print >file }' README.md
cd "$target/user"
export GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0="url.file://$repository.insteadOf"
export GIT_CONFIG_VALUE_0=https://troupe.invalid/troupe GOPRIVATE=troupe.invalid GOWORK=off
go mod init user
cp "$sdk/go.sum" .
go mod edit -require="$module@$(git -C "$repository" rev-parse HEAD)"
go mod tidy
go build -o "$target/" ./driver ./example
test -s tally/tally_test.go
go test ./tally
