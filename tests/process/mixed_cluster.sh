#!/usr/bin/env bash
# Runs mixed_cluster_test.py against the real release 0.2, which it builds from the Git history the first time. Set
# OLD_TROUPE_NODE to use another binary. The arguments go to `bazel test`.
set -euo pipefail
cd "$(dirname "$0")/../.."

readonly release_commit=a67f64d

build_release() (
  sources=$(mktemp -d)
  trap 'rm -rf "$sources"' EXIT
  git archive "$release_commit" | tar -x -C "$sources"
  [[ ! -f .troupe/cache.bazelrc ]] || install -D .troupe/cache.bazelrc "$sources/.troupe/cache.bazelrc"
  cd "$sources"
  trap 'bazel clean --expunge; rm -rf "$sources"' EXIT
  bazel build --config=opt //apps:troupe-node
  install -D bazel-bin/apps/troupe-node "$1"
)

if [[ -z ${OLD_TROUPE_NODE:-} ]]; then
  OLD_TROUPE_NODE=$PWD/.troupe/release-0.2/troupe-node
  [[ -x $OLD_TROUPE_NODE ]] || build_release "$OLD_TROUPE_NODE"
fi
exec bazel test --config=opt //tests/process:mixed_cluster_test --test_env=OLD_TROUPE_NODE="$OLD_TROUPE_NODE" "$@"
