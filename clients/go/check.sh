#!/usr/bin/env bash
# Lints and tests the SDK, and installs it from a directory and from a git URL, as README.md describes.
#   check.sh DIRECTORY    leaves DIRECTORY/driver and DIRECTORY/example; DIRECTORY is outside the checkout
set -euo pipefail

(($# == 1)) || { echo "usage: $0 DIRECTORY" >&2; exit 2; }
mkdir -p "$1"
target=$(realpath "$1")
cd "$(dirname "${BASH_SOURCE[0]}")"
sdk=$PWD

mkdir "$target/generated"
./generate.sh "$target/generated"
for package in "$target"/generated/internal/*; do
  diff -r "$package" "internal/${package##*/}" >/dev/null ||
    { echo "the stubs are out of date: run $sdk/generate.sh" >&2; exit 1; }
done

unformatted=$(gofmt -l .)
[[ -z $unformatted ]] || { echo "run gofmt -w on: $unformatted" >&2; exit 1; }
go mod tidy -diff
go vet ./...
go run honnef.co/go/tools/cmd/staticcheck@v0.7.0 ./...
command -v "${TROUPE_NODE:-troupe-node}" >/dev/null || echo 'without TROUPE_NODE, no test uses a real node' >&2
go test . ./workflow
# Go does not notice a new node or new shared cases.
go test -count=1 ./troupetest ./internal/cron ./internal/memrun

# A repository of its own, so that uncommitted changes are checked too.
repository=$target/repository
mkdir -p "$repository/clients"
cp -R "$sdk" "$repository/clients/go"
git -C "$repository" init --quiet --initial-branch=main
git -C "$repository" add .
git -C "$repository" -c user.name=check -c user.email=check@troupe.invalid -c commit.gpgsign=false \
  commit --quiet --message='The Go SDK'

mkdir -p "$target/user/"{example,tally,shop}
cp -R conformance "$target/user/driver"
awk '/^```go$/ { inside = 1; next } inside && /^```$/ { exit } inside' README.md >"$target/user/example/main.go"
# The guide's actor and workflow, each with its test.
awk -v user="$target/user" '/^package (tally|shop)$/ { file = user "/" $2 "/" $2 (++files[$2] == 1 ? ".go" : "_test.go") }
  /^```$/ { file = "" } file { print >file }' README.md
cd "$target/user"
export GOWORK=off
cp "$sdk/go.sum" .
# Prints the commands in the guide's shell block number $1, except the one that needs a node.
guide() {
  awk -v n="$1" '/^```/ { inside = $0 == "```sh" && ++block == n; next } inside && !/go run/' "$sdk/README.md"
}
# shellcheck disable=SC2016  # the inner shell expands it
guide 1 | sed 's|/path/to/troupe|"$repository"|' | repository=$repository bash -eu
go vet ./example
# The local repository stands in for the guide's server.
export GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0="url.file://$repository.insteadOf"
export GIT_CONFIG_VALUE_0=https://git.example.com/troupe
guide 2 | bash -eu
grep -q '=> git.example.com/troupe.git/clients/go v' go.mod
go build -o "$target/" ./driver ./example
test -s tally/tally_test.go
test -s shop/shop_test.go
go test ./tally ./shop
echo '{"lacks": ["await_check", "branches", "unary_fallback"]}' >"$target/driver.json"
