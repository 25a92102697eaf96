#!/usr/bin/env bash
# Regenerates internal/ from the .proto files, or writes it into the given directory.
# Needs protoc (Debian's protobuf-compiler).
set -euo pipefail
out=$(realpath "${1:-$(dirname "${BASH_SOURCE[0]}")}")
cd "$(dirname "${BASH_SOURCE[0]}")"

plugins=$(mktemp -d)
trap 'rm -rf "$plugins"' EXIT
GOBIN=$plugins go install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.11
GOBIN=$plugins go install google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.0

module=$(go list -m)
options=module=$module
files=(troupe/kv/v1/{kv,coordination}.proto troupe/actor/v1/{actor,host,virtual}.proto
  troupe/messaging/v1/{pubsub,durable_topics,worker_pools,state_pools}.proto)
for file in "${files[@]}"; do
  IFS=/ read -r _ area version _ <<<"$file"
  options+=",M$file=$module/internal/$area$version"
done

rm -f "$out"/internal/*/*.pb.go
PATH=$plugins:$PATH protoc -I ../../proto --go_out="$options:$out" --go-grpc_out="$options:$out" "${files[@]}"
