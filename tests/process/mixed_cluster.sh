#!/usr/bin/env bash
# Runs the mixed_*_test.py against the real releases 0.2 to 0.6, which it builds from the Git history the first time.
# OLD_RELEASE selects one of them, and OLD_TROUPE_NODE another node of it, with its CLI in the same directory. The
# arguments go to `bazel test`.
set -euo pipefail
cd "$(dirname "$0")/../.."

declare -rA commits=([0.2]=a67f64d [0.3]=97409523 [0.4]=79449540 [0.5]=63d6b6c7 [0.6]=3418bbd5)
# Debian's Bazel. The first one in PATH may be Bazelisk.
readonly bazel=/usr/bin/bazel

fail() {
  echo "error: $1" >&2
  exit 2
}

# Exits unless the release $1 can be built.
check_prerequisites() {
  git cat-file -e "${commits[$1]}^{commit}" 2>/dev/null ||
    fail "building release $1 needs the Git history; run: git fetch --unshallow"
  [[ $1 != 0.[23] || -d /usr/share/grpc-proto ]] ||
    fail "building release $1 needs Debian 12's package grpc-proto; run as root: apt-get install grpc-proto"
}

# Builds the commit $1, and installs its node as $2, and its CLI beside that.
build_release() (
  sources=$(mktemp -d)
  trap 'rm -rf "$sources"' EXIT
  git archive "$1" | tar -x -C "$sources"
  [[ ! -f .troupe/cache.bazelrc ]] || install -D .troupe/cache.bazelrc "$sources/.troupe/cache.bazelrc"
  cd "$sources"
  trap '"$bazel" clean --expunge; rm -rf "$sources"' EXIT
  "$bazel" build --config=opt //apps:troupe-node //apps:troupe
  install -D bazel-bin/apps/troupe-node "$2"
  install bazel-bin/apps/troupe "${2%/*}/troupe"
)

releases=("${!commits[@]}")
if [[ -n ${OLD_RELEASE:-}${OLD_TROUPE_NODE:-} ]]; then
  [[ -n ${commits[${OLD_RELEASE:-none}]:-} ]] || fail "set OLD_RELEASE to one of: ${releases[*]}"
  releases=("$OLD_RELEASE")
fi

[[ -x $bazel ]] || fail "$bazel is missing; run ./run test, which installs the packages"
for release in "${releases[@]}"; do
  [[ -n ${OLD_TROUPE_NODE:-} || -x .troupe/release-$release/troupe ]] || check_prerequisites "$release"
done

for release in "${releases[@]}"; do
  old=${OLD_TROUPE_NODE:-$PWD/.troupe/release-$release/troupe-node}
  [[ -n ${OLD_TROUPE_NODE:-} || -x ${old%/*}/troupe ]] || build_release "${commits[$release]}" "$old"
  echo "Testing with release $release" >&2
  tests=(//tests/process:mixed_cluster_test //tests/process:mixed_backup_test)
  if [[ $release != 0.[234] ]]; then
    sdk=$PWD/.troupe/release-$release/python
    mkdir -p "$sdk"
    git archive "${commits[$release]}:clients/python" troupe | tar -x -C "$sdk"
    tests+=(--test_env=OLD_PYTHON_SDK="$sdk")
  fi
  # Release 0.2 has no transactions.
  if [[ $release != 0.2 ]]; then
    porcupine=$(tests/porcupine/install.sh .troupe/porcupine)
    tests+=(//tests/process:mixed_porcupine_test --test_env=PORCUPINE="$porcupine")
  fi
  "$bazel" test --config=opt "${tests[@]}" \
    --test_env=OLD_RELEASE="$release" --test_env=OLD_TROUPE_NODE="$old" "$@"
done
