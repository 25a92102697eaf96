#!/usr/bin/env bash
# Builds deploy/Dockerfile with Buildah, and runs three nodes from the image. Use it as: ./run long image
#   image_test.sh CACHE_ROOT
# The base images come from debootstrap, so it needs no daemon and no image registry. The build reuses the objects in
# CACHE_ROOT if this machine is an up-to-date Debian 12, and otherwise compiles everything once.
# Needs root, buildah, debootstrap and iproute2, and 5 GB in TMPDIR. Exits with 3, and prints why, without privileges.
set -euo pipefail

readonly image=localhost/troupe endpoints=127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103
script=$(realpath "${BASH_SOURCE[0]}")
checkout=${script%/tools/*}

fail() { echo "error: $1" >&2; exit "${2:-1}"; }

buildah() { command buildah --root="$TMPDIR/storage" --runroot="$TMPDIR/state" --storage-driver=vfs "$@"; }

# Makes the Dockerfile's two base images from the root file system $1.
make_base_images() {
  local root name settings=(--env=TROUPE_CACHE_DIR=/mnt)
  buildah from --name=base scratch >/dev/null
  root=$(buildah mount base)
  cp --archive "$1/." "$root"
  # Like the official images, these have the update suites and no package lists, and start no services.
  printf 'deb http://deb.debian.org/%s main\n' 'debian bookworm'{,-updates} 'debian-security bookworm-security' \
    >"$root/etc/apt/sources.list"
  rm -rf "$root"/var/lib/apt/lists/*
  printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
  chmod +x "$root/usr/sbin/policy-rc.d"
  buildah config --env=PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin base
  buildah commit --quiet base docker.io/library/debian:12-slim >/dev/null

  # Only the build stage gets this machine's registries and CAs. Buildah itself passes on the resolver and proxies.
  for name in PIP_INDEX_URL NPM_CONFIG_REGISTRY npm_config_registry TROUPE_CACHE_MIB; do
    [[ -z ${!name:-} ]] || settings+=("--env=$name=${!name}")
  done
  local authorities=${SSL_CERT_FILE:-/etc/ssl/certs/ca-certificates.crt}
  if [[ -f $authorities ]]; then
    cp "$authorities" "$root/etc/host-ca.crt"
    settings+=("--env="{SSL_CERT_FILE,PIP_CERT,NODE_EXTRA_CA_CERTS}"=/etc/host-ca.crt")
  fi
  buildah config "${settings[@]}" base
  buildah commit --quiet --rm base docker.io/library/debian:12 >/dev/null
}

# Builds the image on the root file system $1, with the cache $2.
build_image() {
  make_base_images "$1"
  mkdir -p "$2/build"
  # Buildah may default to 1024 open files, which is few for Bazel.
  buildah build --isolation=chroot --pull-never --layers=false --volume="$2/build:/mnt/build" \
    --ulimit="nofile=$(ulimit -Hn):$(ulimit -Hn)" \
    --build-arg=PACKAGE_FLAGS=--quick --file="$checkout/deploy/Dockerfile" --tag="$image" "$checkout"
}

# Runs a command in the container $1, with the image's user, directory and environment.
in_container() { buildah run --isolation=chroot --cap-drop=all "$1" -- "${@:2}"; }

# Runs the CLI against the node with the number $1.
cli() { in_container cli troupe --endpoint="127.0.0.1:710$1" --timeout=60s "${@:2}"; }

check_cluster() {
  local entrypoint i
  ip link set lo up
  # `buildah run` ignores the entry point.
  read -ra entrypoint <<<"$(buildah inspect --format='{{range .OCIv1.Config.Entrypoint}}{{.}} {{end}}' "$image")"
  buildah from --pull-never --name=cli "$image" >/dev/null
  [[ $(in_container cli id -u) == 10001 ]] || fail 'the image does not run as user 10001'
  for i in 1 2 3; do
    buildah from --pull-never --name="n$i" "$image" >/dev/null
    in_container "n$i" "${entrypoint[@]}" --name="n$i" --listen="127.0.0.1:710$i" --join="$endpoints" \
      --bootstrap-expect=3 &>"$TMPDIR/n$i.log" &
  done
  trap 'tail -n 15 "$TMPDIR"/n?.log >&2' EXIT
  for i in 1 2 3; do cli "$i" status --wait=healthy; done
  cli 1 set user:1 Ada
  for i in 1 2 3; do
    [[ $(cli "$i" get user:1) == Ada ]] || fail "n$i does not return the value that was written"
    [[ -f $(buildah mount "n$i")/var/lib/troupe/NODE ]] || fail "n$i has no data in /var/lib/troupe"
  done
  trap - EXIT
}

main() {
  (($# == 1)) || fail 'usage: image_test.sh CACHE_ROOT' 2
  local cache root status=0 isolated=(unshare --mount-proc --pid --kill-child)
  cache=$(realpath -m "$1")
  root=$("$checkout/tools/deploy_tools.sh" "$cache/deploy" root) || status=$?
  ((status == 0)) || { echo "$root"; exit "$status"; }
  # Buildah keeps its cache mounts in TMPDIR too. /tmp may be in memory.
  TMPDIR=$(mktemp -d "$(realpath "${TMPDIR:-/var/tmp}")/troupe-image.XXXXXX")
  export TMPDIR
  trap 'rm -rf --one-file-system "$TMPDIR"' EXIT
  # Each part has its own namespaces, so no mount and no process outlives it, and the nodes' ports are free.
  "${isolated[@]}" "$script" --part build_image "$root" "$cache" </dev/null
  "${isolated[@]}" --net "$script" --part check_cluster </dev/null
  echo 'three nodes from the image are healthy, and serve writes and reads'
}

umask 022
trap 'exit 130' INT TERM
if [[ ${1:-} == --part ]]; then "${@:2}"; else main "$@"; fi
