#!/usr/bin/env bash
# Builds Go programs under the directory $1, and prints the absolute path of their directory. Needs Go's module proxy
# only when a file here has changed. Exits with 3, and prints why, if Go is too old.
#   install.sh DIR tools     etcd, etcdctl, etcdutl, and this directory's driver
#   install.sh DIR storage   the storage tests of k8s.io/apiserver, each as PACKAGE/test beside its test data
set -euo pipefail

mkdir -p "$1"
root=$(cd "$1" && pwd)
cd "$(dirname "${BASH_SOURCE[0]}")"
readonly peer=../../bench/peers/etcd
# Other checkouts share the directory.
exec 9>"$root/$2.lock"
flock 9

build_tools() {
  go build -buildvcs=false -o "$built/driver" .
  go build -buildvcs=false -o "$built/etcdctl" go.etcd.io/etcd/etcdctl/v3
  go build -buildvcs=false -o "$built/etcdutl" go.etcd.io/etcd/etcdutl/v3
  go build -C "$peer" -buildvcs=false -o "$built/etcd" .
}

# Changes one file in a copy of the module. The copy's path is fixed, so that Go's build cache applies.
build_storage() {
  local module=k8s.io/apiserver copy=$root/apiserver package
  go mod download "$module"
  rm -rf "$copy"
  cp -r --no-preserve=mode "$(go list -m -f '{{.Dir}}' "$module")" "$copy"
  cp storage/testserver/test_server.go "$copy/pkg/storage/etcd3/testserver/"
  cp go.mod go.sum "$built/"
  go mod edit -replace "$module=$copy" "$built/go.mod"
  for package in etcd3 cacher; do
    cp -r "$copy/pkg/storage/$package" "$built/"
    # Optimizing Kubernetes would take longer than its tests.
    go test -C "$built" -mod=mod -c -vet=off -gcflags='k8s.io/...=-N -l -dwarf=false' -o "$built/$package/test" \
      "$module/pkg/storage/$package"
  done
}

case $2 in
  tools) sources=(./*.go "$peer"/*) ;;
  storage) sources=(storage/testserver/*) ;;
esac
built=$root/$2-$(cat install.sh go.mod go.sum "${sources[@]}" | sha256sum | cut -c-16)
if [[ ! -e $built.complete ]]; then
  go list -m >&2 || { echo "it needs Go $(sed -n 's/^go //p' go.mod)"; exit 3; }
  unformatted=$(gofmt -l .)
  [[ -z $unformatted ]] || { echo "not formatted; run gofmt -w in tests/etcd: $unformatted" >&2; exit 1; }
  mkdir -p "$built"
  "build_$2" >&2
  touch "$built.complete"
fi
echo "$built"
