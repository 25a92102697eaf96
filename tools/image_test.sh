#!/usr/bin/env bash
# Builds deploy/Dockerfile with Podman, and runs deploy/compose.yaml with Docker Compose on Podman's socket.
#   image_test.sh CACHE_ROOT [--prebuilt]    Use it as: ./run long image [--prebuilt]
# The base images come from debootstrap, so it needs no image registry. The build reuses the objects in CACHE_ROOT if
# this machine is an up-to-date Debian 12, and otherwise compiles everything once. With --prebuilt it compiles nothing,
# and installs the .deb in dist/, as the release workflow does.
# Needs root, micromamba, the packages for_image, and 5 GB in TMPDIR. Exits with 3, and prints why, without the first two.
set -euo pipefail

readonly image=docker.io/library/troupe:latest released_image=registry.example.com/owner/troupe:1.2.3
script=$(realpath "${BASH_SOURCE[0]}")
checkout=${script%/tools/*}

fail() { echo "error: $1" >&2; exit "${2:-1}"; }

podman() {
  command podman --root="$TMPDIR/storage" --runroot="$TMPDIR/run" --tmpdir="$TMPDIR/libpod" --storage-driver=overlay \
    --network-config-dir="$TMPDIR/networks" "$@"
}

# Makes the image debian:$2 from the root file system $1. "$3"... are flags of podman import.
import_base() {
  "$checkout/tools/base_image.sh" "$1" | podman import --quiet "${@:3}" \
    --change=ENV=PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin - "docker.io/library/debian:$2"
}

# Builds the packages on the root file system $1 and the image on $2, with the cache $3. $4 is empty or --prebuilt.
build_image() {
  local contexts=()
  import_base "$2" 13-slim
  # The build fails if it uses PyPI or npm's registry.
  import_base "$1" 12 --change=ENV={PIP_NO_INDEX=1,npm_config_offline=true,TROUPE_CACHE_DIR=/mnt} \
    ${TROUPE_CACHE_MIB:+"--change=ENV=TROUPE_CACHE_MIB=$TROUPE_CACHE_MIB"}
  if [[ -n $4 ]]; then
    # This directory replaces the Dockerfile's stage "build".
    mkdir -p "$TMPDIR/prebuilt/src/dist"
    cp "$checkout"/dist/troupe_*.deb "$TMPDIR/prebuilt/src/dist"
    contexts=("--build-context=build=$TMPDIR/prebuilt")
  fi
  mkdir -p "$3/build"
  # Podman may default to 1024 open files, which is few for Bazel.
  podman build --network=host --pull-never --layers=false --volume="$3/build:/mnt/build" \
    --ulimit="nofile=$(ulimit -Hn):$(ulimit -Hn)" "${contexts[@]}" \
    --build-arg=PACKAGE_FLAGS=--quick --file="$checkout/deploy/Dockerfile" --tag="$image" "$checkout"
}

compose() {
  env -u DOCKER_CONTEXT COMPOSE_IGNORE_ORPHANS=1 DOCKER_CONFIG="$TMPDIR/docker" DOCKER_HOST="unix://$TMPDIR/socket" \
    timeout --foreground 300 "$compose_program" --progress=quiet --file="$checkout/deploy/compose.yaml" "$@"
}

# With --rm, Podman 4.3 would lose the exit code.
cli() { compose run cli --timeout=120s "$@"; }

# Repeats the command "$2"... until it succeeds. Fails with the message $1 after a minute.
await() {
  local deadline=$((SECONDS + 60))
  until "${@:2}"; do
    ((SECONDS < deadline)) || fail "$1"
    sleep 0.5
  done
}

start_engine() {
  ip link set lo up
  # Network namespaces and locks go here, and systemd must not be found.
  mount -t tmpfs tmpfs /run
  podman system service --time=0 "unix://$TMPDIR/socket" 2>&1 | grep --line-buffered -v 'systemd connection\|syslog' &
  await 'Podman has not opened its socket' test -S "$TMPDIR/socket"
  # Podman leaves it to systemd's timers to start the health checks.
  while sleep 5; do
    for node in n1 n2 n3; do podman healthcheck run "troupe-$node-1" || true; done
  done &>/dev/null &
}

# Without --no-recreate, Compose on Podman also replaces the nodes that are running.
up() { compose up --no-build --no-recreate --wait; }

# Fails unless the cluster becomes healthy, and each node returns the value $1.
expect_everywhere() {
  local node
  cli status --wait=healthy
  for node in n1 n2 n3; do
    [[ $(cli --endpoint="$node:7101" get user:1) == "$1" ]] || fail "$node does not return the acknowledged value $1"
  done
}

serves_host() {
  [[ $(curl --silent --show-error --max-time 20 --noproxy '*' --cacert "$TMPDIR/ca.crt" --oauth2-bearer "$2" \
    "https://127.0.0.1:$1/v1/kv/user:1") == Ada ]]
}

# Fails unless Compose refuses to start with the missing image $1, which it must neither pull nor build.
expect_refusal() {
  local output
  ! output=$(TROUPE_IMAGE=$1 compose up --detach 2>&1) || fail "Compose has started without the image $1"
  [[ $output == *pull-TROUPE_IMAGE-first* ]] || fail "Compose does not say that $1 must be pulled first: $output"
}

was_restarted() { [[ $(podman inspect --format='{{.RestartCount}} {{.State.Running}}' "troupe-$1-1") == '1 true' ]]; }

# $1 is the program docker-compose.
check_compose() {
  local port token
  compose_program=$1
  start_engine
  trap '(($? == 0)) || compose logs --tail=15 >&2 || true; compose --profile=cli down --remove-orphans --volumes' EXIT

  echo 'naming images that are missing'
  expect_refusal troupe:1.2.3
  expect_refusal "$released_image"

  echo 'starting three nodes'
  compose up --no-build --detach n1
  ! podman healthcheck run troupe-n1-1 || fail 'n1 passes its health check before there is a cluster'
  up
  [[ $(compose exec n1 id -u) == 10001 ]] || fail 'the image does not run as user 10001'
  [[ $(compose exec n1 grep ^VERSION_ID= /etc/os-release) == 'VERSION_ID="13"' ]] || fail 'the image is not Debian 13'
  ! cli get user:1 || fail 'reading a missing key succeeded, so exit codes are lost'
  cli set user:1 Ada
  expect_everywhere Ada
  compose cp n1:/etc/troupe/tls/ca.crt "$TMPDIR"
  cli auth user add alice --role=admin
  token=$(cli auth token create alice --ttl=1d)
  for port in 7301 7302 7303; do
    await "the host cannot read the key on port $port" serves_host "$port" "$token"
  done

  echo 'killing n2, and writing without it'
  compose kill n2
  cli set user:1 Grace
  up
  expect_everywhere Grace

  echo 'crashing n3, which the engine must restart'
  kill -KILL "$(podman inspect --format='{{.State.Pid}}' troupe-n3-1)"
  await 'n3 was not restarted' was_restarted n3
  expect_everywhere Grace

  echo 'replacing all containers, with those of the image that TROUPE_IMAGE names'
  compose --profile=cli down --remove-orphans
  podman tag "$image" "$released_image"
  podman untag "$image" "$image"
  export TROUPE_IMAGE=$released_image
  compose up --wait
  expect_everywhere Grace
  cli verify

  echo 'running the demo in the image'
  [[ $(printf 'set a Ada\nget a\n' | compose run --no-TTY --entrypoint=troupe-demo cli) == *$'\n'Ada ]] ||
    fail 'the demo does not work in the image'
}

# Sets the variable $1 to the path that deploy_tools.sh prints for that name, with the cache $2.
get_tool() {
  local output status=0
  output=$("$checkout/tools/deploy_tools.sh" "$2/deploy" "$1") || status=$?
  ((status == 0)) || { echo "$output"; exit "$status"; }
  printf -v "$1" %s "$output"
}

main() {
  [[ $# == 1 || ($# == 2 && $2 == --prebuilt) ]] || fail 'usage: image_test.sh CACHE_ROOT [--prebuilt]' 2
  [[ $# == 1 ]] || compgen -G "$checkout/dist/troupe_*.deb" >/dev/null || fail 'dist/ has no .deb; use ./run package' 2
  unset TROUPE_IMAGE
  local cache root='' image_root='' compose='' isolated=(unshare --mount-proc --pid --kill-child)
  cache=$(realpath -m "$1")
  get_tool root "$cache"
  get_tool image_root "$cache"
  get_tool compose "$cache"
  # Podman keeps its cache mounts in TMPDIR too. /tmp may be in memory.
  TMPDIR=$(mktemp -d "$(realpath "${TMPDIR:-/var/tmp}")/troupe-image.XXXXXX")
  trap 'rm -rf --one-file-system "$TMPDIR"' EXIT
  export TMPDIR CONTAINERS_CONF=$checkout/tools/podman_test.conf
  # Each part has its own namespaces, so no mount, process or firewall rule outlives it, and the nodes' ports are free.
  "${isolated[@]}" "$script" --part build_image "$root" "$image_root" "$cache" "${2:-}" </dev/null
  "${isolated[@]}" --net "$script" --part check_compose "$compose" </dev/null
  echo 'three nodes from the image keep their data through a kill, a crash and a restart of all'
}

umask 022
trap 'exit 130' INT TERM
if [[ ${1:-} == --part ]]; then "${@:2}"; else main "$@"; fi
