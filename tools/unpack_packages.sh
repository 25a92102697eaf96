#!/usr/bin/env bash
# Unpacks the list unpacked_GROUP of packages.sh, and the libraries that those packages lack, below DIRECTORY. Prints the
# root of their files. Installing them would start services. Exits with 3, and prints why, if apt does not have them.
#   unpack_packages.sh DIRECTORY GROUP
set -euo pipefail
# shellcheck source=tools/packages.sh
source "$(dirname "${BASH_SOURCE[0]}")/packages.sh"

declare -n wanted_packages=unpacked_${2:?usage: unpack_packages.sh DIRECTORY GROUP}
mkdir -p "$1"
cd "$1"
plan=$(LC_ALL=C apt-get install --simulate --reinstall --no-install-recommends "${wanted_packages[@]}") ||
  { echo "apt lacks one of ${wanted_packages[*]}; run apt-get update"; exit 3; }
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
