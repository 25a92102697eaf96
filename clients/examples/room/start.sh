#!/usr/bin/env bash
# Builds what the room needs, and runs it.
#   start.sh [TROUPE_NODE]    without an argument, it builds troupe-node too
set -euo pipefail

[[ $# -le 1 && ${1:-} != -* ]] || { echo "usage: $0 [TROUPE_NODE]" >&2; exit 2; }
command -v npm >/dev/null || { echo 'error: the browser SDK needs Node.js 20 and npm; install them' >&2; exit 2; }
node=${1:+$(realpath -e "$1")}
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

[[ -n $node ]] || ./run build
(cd clients/typescript && npm ci --silent --ignore-scripts && npm run --silent generate && npm run --silent bundle) >&2
python3 -m venv .troupe/room
.troupe/room/bin/pip install --quiet --disable-pip-version-check grpcio protobuf xxhash

PYTHONPATH=$PWD/clients/python exec .troupe/room/bin/python clients/examples/room/demo.py \
  "${node:-bazel-bin/apps/troupe-node}" clients/typescript/dist/troupe.js
