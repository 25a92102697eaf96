#!/usr/bin/env bash
# Runs ./run package with the given flags, and checks without installing anything that the results work on this machine.
# ./run long debian13 starts this from the top of the tree.
set -euo pipefail

./run package --yes "$@"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

echo 'checking that apt finds all dependencies'
apt-get install --simulate --no-install-recommends ./dist/*.deb >/dev/null

for package in dist/*.deb; do dpkg-deb --extract "$package" "$work"; done
echo 'checking that the programs bring their libunistring, since Debian 13 has another one'
[[ $(dpkg-deb --field dist/troupe_*.deb Depends) != *libunistring* ]]
for program in troupe troupe-node; do
  [[ $(ldd "$work/usr/bin/$program") == *"/../lib/troupe/libunistring.so"* ]]
done

tar -xf dist/troupe-*.tar.gz -C "$work"
for bin in "$work"/usr/bin "$work"/troupe-*/bin; do
  echo "checking that a node from $bin serves"
  "$bin/troupe-node" --listen=127.0.0.1:0 --data-dir="$bin/data" >"$bin/out" &
  node=$!
  trap 'kill "$node"; wait; rm -rf "$work"' EXIT
  timeout 60 sh -c "until grep -qsx ready '$bin/out'; do sleep 0.1; done"
  endpoint=$(awk '$1 == "gRPC" { print $2 }' "$bin/out")
  "$bin/troupe" --endpoint="$endpoint" --timeout=30s set greeting hello
  [[ $("$bin/troupe" --endpoint="$endpoint" --timeout=30s get greeting) == hello ]]
  trap 'rm -rf "$work"' EXIT
  kill "$node"
  wait "$node"
done

echo 'checking that all of libtroupe-dev links with its flags'
libraries=$work/usr/lib/$(g++ -print-multiarch)
read -ra flags < <(sed -n 's/^Libs: .* -ltroupe //p' "$libraries/pkgconfig/troupe.pc")
g++ -std=c++20 -I"$work/usr/include/troupe" apps/examples/visits.cc -o "$work/visits" \
  -Wl,--whole-archive "$libraries/libtroupe.a" -Wl,--no-whole-archive "${flags[@]}"
