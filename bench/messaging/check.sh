#!/usr/bin/env bash
# Lints and tests the benchmark, with the same tools as the Go SDK. It needs no node and no peer.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"

unformatted=$(gofmt -l .)
[[ -z $unformatted ]] || { echo "run gofmt -w on: $unformatted" >&2; exit 1; }
go mod tidy -diff
go vet ./...
go run honnef.co/go/tools/cmd/staticcheck@v0.7.0 ./...
go test .
