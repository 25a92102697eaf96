#!/usr/bin/env bash
# Prints the absolute path of something that the deployment tests need, and fetches it into the directory $1 the first
# time. Exits with 3, and prints why, if this machine cannot have it.
#   deploy_tools.sh DIR root         a minimal Debian 12 root file system
#   deploy_tools.sh DIR debian13     a Debian 13 root file system with Git, in which ./run long debian13 builds
#   deploy_tools.sh DIR kubernetes   the directory with kube-apiserver, kubectl, etcd and docker-compose
set -euo pipefail

mkdir -p "$1"
cache=$(cd "$1" && pwd)
# Other checkouts share the directory.
exec 9>"$cache/lock"
flock 9

# Prints the path of a minimal root file system of the Debian release $1. "$2"... are flags of debootstrap.
debian_root() {
  ((EUID == 0)) || unavailable 'it needs root'
  unshare --mount --net --pid --fork true || unavailable 'it needs mount, network and PID namespaces'
  local path=$cache/$1
  if [[ ! -e $path.complete ]]; then
    rm -rf --one-file-system "$path"
    # In its own namespace, an interrupted debootstrap leaves nothing mounted.
    unshare --mount debootstrap --variant=minbase "${@:2}" "$1" "$path" >&2
    rm -f "$path"/var/cache/apt/archives/*.deb
    touch "$path.complete"
  fi
  echo "$path"
}

unavailable() { echo "$1"; exit 3; }

case $2 in
  root) debian_root bookworm ;;
  debian13) debian_root trixie --include=ca-certificates,git ;;
  kubernetes)
    path=$cache/kubernetes-1.34
    if [[ ! -e $path.complete ]]; then
      command -v micromamba >/dev/null || unavailable 'it needs micromamba, to get kube-apiserver from conda-forge'
      rm -rf "$path"
      micromamba create --yes --prefix "$path" --override-channels --channel conda-forge \
        kubernetes-server=1.34 kubernetes-client=1.34 etcd docker-compose >&2
      touch "$path.complete"
    fi
    echo "$path/bin"
    ;;
esac
