#!/usr/bin/env bash
# Unpacks Debian's proxies and the libraries that they lack below DIRECTORY, and prints the root of their files.
# Installing them would start web servers on all interfaces. Exits with 3, and prints why, if apt does not have them.
#   unpack_proxies.sh DIRECTORY
set -euo pipefail
# shellcheck source=tools/packages.sh
source "$(dirname "${BASH_SOURCE[0]}")/packages.sh"

mkdir -p "${1:?usage: unpack_proxies.sh DIRECTORY}"
cd "$1"
plan=$(LC_ALL=C apt-get install --simulate --reinstall --no-install-recommends "${unpacked_proxies[@]}") ||
  { echo "apt lacks one of ${unpacked_proxies[*]}; run apt-get update"; exit 3; }
mapfile -t versions < <(sed -n 's/^Inst \([^ ]*\) [^(]*(\([^ ]*\) .*/\1=\2/p' <<<"$plan")
unpacked=$PWD/$(sha256sum <<<"${versions[*]}" | cut -c 1-16)

# Other checkouts share the directory.
exec 9>lock
flock 9
if [[ ! -d $unpacked ]]; then
  rm -rf partial
  mkdir partial
  (cd partial && apt-get download "${versions[@]}" >&2)
  for archive in partial/*.deb; do dpkg-deb --extract "$archive" partial/root; done
  mv partial/root "$unpacked"
  rm -r partial
fi
echo "$unpacked"
