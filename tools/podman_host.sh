#!/usr/bin/env bash
# The host of ./run long container: a root file system in which the user ada has Git and rootless Podman. Needs root.
#   podman_host.sh ROOT reset COMMIT CACHE   gives her a clean clone, and the objects of the build cache CACHE
#   podman_host.sh ROOT reset COMMIT cold    the same with no objects, and with no image except the base
#   podman_host.sh ROOT run COMMAND...       runs a command as her, in the clone
# ROOT comes from: deploy_tools.sh DIR podman
set -euo pipefail
umask 022

readonly root=$1 home=/home/ada id=50000 base=docker.io/library/debian:12
tools=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
# Each command has new namespaces, which is like a reboot to Podman, so /run must be empty.
readonly as_ada=("$tools/in_root.sh" "$root" "$home/troupe" "HOME=$home" USER=ada TERM=xterm "XDG_RUNTIME_DIR=/run/user/$id"
  sh -ec "mount --make-rshared /; mount -t tmpfs tmpfs /run; install -d -o ada -g ada -m 700 /run/user/$id
          exec setpriv --reuid=ada --regid=ada --init-groups \"\$@\"" sh)

reset() {
  local clone=$root$home/troupe cache=$root$home/.cache
  grep -q ^ada: "$root/etc/passwd" ||
    chroot "$root" sh -ec "groupadd --gid=$id ada; useradd --create-home --uid=$id --gid=$id ada"
  cp "$tools/podman_test.conf" "$root/etc/containers/containers.conf"
  printf '[storage]\ndriver = "overlay"\n' >"$root/etc/containers/storage.conf"
  printf '[[registry]]\nlocation = "docker.io"\nblocked = true\n' >"$root/etc/containers/registries.conf"
  rm -rf --one-file-system "$clone" "$cache"
  git init --quiet "$clone"
  git -C "$clone" fetch --quiet --update-shallow "$tools/.." "$1"
  git -C "$clone" checkout --quiet "$1"
  chown -R "$id:$id" "$clone"
  mkdir -p "$cache/troupe/build"
  if [[ $2 == cold ]]; then
    rm -rf --one-file-system "$root$home/.local"
  elif [[ -d $2/cas ]]; then
    # Bazel never changes an entry, so hard links will do, which stay root's.
    mkdir "$cache/troupe/build/${2##*/}"
    cp --archive --link "$2"/{ac,cas} "$cache/troupe/build/${2##*/}"
  fi
  find "$cache" -type d -exec chown "$id:$id" {} +
  "${as_ada[@]}" podman image exists "$base" || "$tools/base_image.sh" "$root/../bookworm" |
    "${as_ada[@]}" podman import --change=ENV=PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin - "$base"
}

case $2 in
  reset) reset "$3" "$4" ;;
  run) exec "${as_ada[@]}" "${@:3}" ;;
  *) echo 'usage: podman_host.sh ROOT reset|run ARGUMENT...' >&2; exit 2 ;;
esac
