#!/usr/bin/env bash
# Runs the mixed_*_test.py against the real releases 0.2 and 0.3, which it builds from the Git history the first time.
# OLD_RELEASE selects one of them, and OLD_TROUPE_NODE another binary of it. The arguments go to `bazel test`.
set -euo pipefail
cd "$(dirname "$0")/../.."

declare -rA commits=([0.2]=a67f64d [0.3]=97409523)

# Builds the commit $1, and installs its node as $2.
build_release() (
  sources=$(mktemp -d)
  trap 'rm -rf "$sources"' EXIT
  git archive "$1" | tar -x -C "$sources"
  [[ ! -f .troupe/cache.bazelrc ]] || install -D .troupe/cache.bazelrc "$sources/.troupe/cache.bazelrc"
  cd "$sources"
  trap 'bazel clean --expunge; rm -rf "$sources"' EXIT
  bazel build --config=opt //apps:troupe-node
  install -D bazel-bin/apps/troupe-node "$2"
)

releases=("${!commits[@]}")
if [[ -n ${OLD_RELEASE:-}${OLD_TROUPE_NODE:-} ]]; then
  [[ -n ${commits[${OLD_RELEASE:-none}]:-} ]] || { echo "error: set OLD_RELEASE to one of: ${releases[*]}" >&2; exit 2; }
  releases=("$OLD_RELEASE")
fi

for release in "${releases[@]}"; do
  old=${OLD_TROUPE_NODE:-$PWD/.troupe/release-$release/troupe-node}
  [[ -n ${OLD_TROUPE_NODE:-} || -x $old ]] || build_release "${commits[$release]}" "$old"
  echo "Testing with release $release" >&2
  tests=(//tests/process:mixed_cluster_test)
  # Release 0.2 has no transactions.
  if [[ $release != 0.2 ]]; then
    porcupine=$(tests/porcupine/install.sh .troupe/porcupine)
    tests+=(//tests/process:mixed_porcupine_test --test_env=PORCUPINE="$porcupine")
  fi
  bazel test --config=opt "${tests[@]}" \
    --test_env=OLD_RELEASE="$release" --test_env=OLD_TROUPE_NODE="$old" "$@"
done
