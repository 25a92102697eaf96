#!/usr/bin/env bash
# Runs a command in a root file system, with this machine's network and a nearly empty environment. Needs root.
#   in_root.sh ROOT DIRECTORY COMMAND...    DIRECTORY is the working directory, inside ROOT
# The command has its own mount and PID namespaces, so no mount and no process outlives it.
set -euo pipefail

(($$ == 1)) || exec unshare --mount --pid --kill-child "$BASH" "$0" "$@"

root=$(realpath -e "$1") directory=$2
shift 2

# What it takes to reach package registries from this machine: its resolver, proxies and certificate authorities.
environment=(HOME=/root PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin LANG=C.UTF-8)
cp --remove-destination /etc/hosts /etc/resolv.conf "$root/etc/"
for name in http_proxy https_proxy no_proxy TROUPE_PROGRESS_SECONDS; do
  [[ -z ${!name:-} ]] || environment+=("$name=${!name}")
done
authorities=${SSL_CERT_FILE:-/etc/ssl/certs/ca-certificates.crt}
if [[ -f $authorities ]]; then
  cp "$authorities" "$root/etc/host-ca.crt"
  environment+=({SSL_CERT_FILE,PIP_CERT,NODE_EXTRA_CA_CERTS}"=/etc/host-ca.crt")
fi

mount --bind "$root" "$root"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
mount --rbind /sys "$root/sys"
# After chroot, Linux would refuse the user namespaces that Bazel's sandbox and some tests create.
cd "$root"
pivot_root . mnt
cd /
umount --lazy /mnt
# This shell stays as PID 1, and reaps orphans.
env -i --chdir="$directory" "${environment[@]}" "$@" || exit
