#!/usr/bin/env bash
# Prints the absolute path of something that the deployment tests need, and fetches it into the directory $1 the first
# time. Exits with 3, and prints why, if this machine cannot have it.
#   deploy_tools.sh DIR root         a minimal Debian 12 root file system
#   deploy_tools.sh DIR image_root   a minimal Debian 13 root file system, which stands for the base of the image
#   deploy_tools.sh DIR debian13     a Debian 13 root file system with Git, in which ./run long debian13 builds
#   deploy_tools.sh DIR podman       a Debian 12 root file system with Git and Podman, but no compiler and no sudo
#   deploy_tools.sh DIR compose      the program docker-compose
#   deploy_tools.sh DIR kubernetes   the directory with kube-apiserver, kubectl, helm, etcd and docker-compose
#   deploy_tools.sh DIR kubelets     a conda prefix with all of Kubernetes, Helm, CoreDNS and SeaweedFS
#   deploy_tools.sh DIR glibc        a conda prefix with AlmaLinux 9's glibc 2.34, GCC 11's libgcc_s and time zones
#   deploy_tools.sh DIR seaweedfs    the program weed, an S3 server
#   deploy_tools.sh DIR actionlint   the linter for GitHub's workflows
set -euo pipefail

mkdir -p "$1"
cache=$(cd "$1" && pwd)
# Other checkouts share the directory.
exec 9>"$cache/lock"
flock 9

require_namespaces() {
  ((EUID == 0)) || unavailable 'it needs root'
  unshare --mount --net --pid --fork true || unavailable 'it needs mount, network and PID namespaces'
}

# Prints the path of the directory $1 in the cache, which has a minimal root file system of the Debian release $2.
# "$3"... are flags of debootstrap.
debian_root() {
  require_namespaces
  local path=$cache/$1
  if [[ ! -e $path.complete ]]; then
    rm -rf --one-file-system "$path"
    # In its own namespace, an interrupted debootstrap leaves nothing mounted.
    unshare --mount debootstrap --variant=minbase "${@:3}" "$2" "$path" >&2
    rm -f "$path"/var/cache/apt/archives/*.deb
    touch "$path.complete"
  fi
  echo "$path"
}

unavailable() { echo "$1"; exit 3; }

# Sets path to the directory $1 in the cache, which has the packages "$2"... from conda-forge.
from_conda() {
  path=$cache/$1
  [[ ! -e $path.complete ]] || return 0
  command -v micromamba >/dev/null || unavailable "it needs micromamba, to get $2 from conda-forge"
  rm -rf "$path"
  micromamba create --yes --prefix "$path" --override-channels --channel conda-forge "${@:2}" >&2
  touch "$path.complete"
}

case $2 in
  root) debian_root bookworm bookworm ;;
  image_root) debian_root trixie-minimal trixie ;;
  debian13) debian_root trixie trixie --include=ca-certificates,git ;;
  podman)
    require_namespaces
    debian_root bookworm bookworm >/dev/null
    path=$cache/podman
    if [[ ! -e $path.complete ]]; then
      rm -rf --one-file-system "$path"
      cp --archive "$cache/bookworm" "$path"
      "$(dirname "${BASH_SOURCE[0]}")/in_root.sh" "$path" / DEBIAN_FRONTEND=noninteractive sh -ec \
        'apt-get update; apt-get install -y --no-install-recommends ca-certificates git netavark podman runc uidmap; apt-get clean' >&2
      touch "$path.complete"
    fi
    echo "$path"
    ;;
  compose)
    from_conda compose docker-compose
    echo "$path/bin/docker-compose"
    ;;
  kubernetes)
    from_conda kubernetes-1.34-helm-4 kubernetes-{server,client}=1.34 kubernetes-helm=4 etcd docker-compose
    echo "$path/bin"
    ;;
  seaweedfs)
    from_conda seaweedfs seaweedfs
    echo "$path/bin/weed"
    ;;
  kubelets)
    require_namespaces
    [[ -e /sys/fs/cgroup/memory/tasks ]] || unavailable 'it needs cgroup v1'
    from_conda kubelets-1.34 kubernetes-{server,node,client}=1.34 kubernetes-helm=4 etcd coredns seaweedfs
    echo "$path"
    ;;
  glibc)
    grep -qsx VERSION_CODENAME=bookworm /etc/os-release || unavailable 'it needs a tarball from Debian 12'
    from_conda glibc-2.34 "sysroot_linux-$(uname -m | sed s/x86_64/64/)=2.34" libgcc-ng=11 tzdata
    echo "$path"
    ;;
  actionlint)
    from_conda actionlint actionlint
    echo "$path/bin/actionlint"
    ;;
esac
