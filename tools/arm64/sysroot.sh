#!/usr/bin/env bash
# Prints the absolute path of a directory with the headers and libraries of Debian's arm64 PACKAGEs and their
# dependencies, and fetches them into DIR the first time.
#   sysroot.sh DIR PACKAGE...
# apt uses the host's sources, but keeps its state in DIR. Nothing is installed, and root is not needed.
set -euo pipefail

mkdir -p "$1"
cache=$(cd "$1" && pwd)
shift
# Other checkouts share the directory.
exec 9>"$cache/lock"
flock 9

# The name is part of each compile command, so the build cache never mixes two sysroots. An upgrade of the host's
# packages leads to a new one, whose libprotobuf matches the host's protoc again.
sysroot=$cache/sysroot-$(dpkg-query -W "$@" 'g++-*-aarch64-linux-gnu' | sha256sum | cut -c-16)

fetch() {
  mkdir -p "$scratch"/{lists,archives}/partial
  touch "$scratch/status"
  cat >"$scratch/apt.conf" <<CONF
#clear APT::Architectures;
#clear APT::Update;
APT::Architecture "arm64";
APT::Architectures { "arm64"; };
Dir::State "$scratch";
Dir::State::status "$scratch/status";
Dir::Cache "$scratch";
CONF
  # One source that fails is no reason to stop: the others may have all the packages.
  apt-get -c "$scratch/apt.conf" update || true
  apt-get -c "$scratch/apt.conf" install --download-only --yes --no-install-recommends "$@"
}

unpack() {
  local root=$scratch/root new=$scratch/sysroot package link
  for package in "$scratch"/archives/*.deb; do dpkg-deb --extract "$package" "$root"; done
  # QEMU looks for every file in the sysroot first, so a directory such as /etc would hide the host's.
  mkdir -p "$new/usr"
  mv "$root"/usr/{include,lib} "$new/usr"
  if [[ -d $root/lib ]]; then mv "$root/lib" "$new"; else ln -s usr/lib "$new/lib"; fi
  # Absolute links would lead to the host's files.
  find "$new" -type l -lname '/*' | while read -r link; do
    ln --symbolic --relative --force --no-dereference "$new$(readlink "$link")" "$link"
  done
  mv "$new" "$sysroot"
}

if [[ ! -d $sysroot ]]; then
  scratch=$cache/incomplete
  rm -rf "$scratch"
  fetch "$@" >&2
  unpack
  rm -rf "$scratch"
fi
echo "$sysroot"
