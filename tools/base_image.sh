#!/usr/bin/env bash
# Prints a tar archive for `podman import`, which takes the place of an official Debian image in tests.
#   base_image.sh ROOT    ROOT comes from: deploy_tools.sh DIR root|image_root
set -euo pipefail
umask 022

release=$(sed -n 's/^VERSION_CODENAME=//p' "$1/usr/lib/os-release")
changes=$(mktemp -d)
trap 'rm -rf "$changes"' EXIT
# Like the official image, it has the update suites and no package lists, and starts no services.
mkdir -p "$changes"/{etc/apt,usr/sbin}
printf 'deb http://deb.debian.org/%s main\n' "debian $release"{,-updates} "debian-security $release-security" \
  >"$changes/etc/apt/sources.list"
printf '#!/bin/sh\nexit 101\n' >"$changes/usr/sbin/policy-rc.d"
chmod +x "$changes/usr/sbin/policy-rc.d"
tar --create --numeric-owner --anchored --exclude=./{'dev/*','var/lib/apt/lists/*',etc/apt/sources.list} \
  --directory="$1" . --directory="$changes" etc/apt/sources.list usr/sbin/policy-rc.d
