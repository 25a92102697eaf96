#!/usr/bin/env bash
# Regenerates troupe/_proto, or writes the same files to the given directory.
# Use protoc 3.21 (Debian 12): the output of later releases does not load in protobuf 4.21.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
out=${1:-$here/troupe/_proto}
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

cd "$here/../../proto"
protoc -I. -I"$here" --python_out="$scratch" --pyi_out="$scratch" status_details.proto \
  troupe/kv/v1/{kv,coordination}.proto troupe/actor/v1/{actor,host,virtual}.proto \
  troupe/messaging/v1/{pubsub,durable_topics,worker_pools,state_pools}.proto

# All modules go into one private package.
find "$scratch" -type f | while read -r file; do
  sed -E -e '1i # mypy: ignore-errors' -e 's/^from troupe\.[a-z]+\.v1 import/from . import/' \
    -e "s/(BuildTopDescriptorsAndMessages\(DESCRIPTOR, ')([a-z0-9]+\.)*/\1troupe._proto./" \
    "$file" >"$out/$(basename "$file")"
done
