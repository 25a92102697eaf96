#!/usr/bin/env bash
# Checks an SDK and installs it into DIRECTORY, with its check.sh. Debian's Node.js and Go are too old for the SDKs, and it
# has no Dart, so a toolchain that is missing or too old comes from conda-forge, into CACHE. Exits with 3, and prints why,
# if it cannot.
#   install_sdk.sh CACHE python|typescript|go|dart DIRECTORY
set -euo pipefail

mkdir -p "$1" "$3"
cache=$(cd "$1" && pwd)

# Whether the first version number that the command "$2"... prints is at least $1.
at_least() {
  local version
  version=$("${@:2}" 2>/dev/null | grep -m 1 -oE '[0-9]+(\.[0-9]+)+') || return 1
  printf '%s\n' "$1" "$version" | sort --check=quiet --version-sort
}

# Puts the conda-forge package $1 on the PATH.
use_conda_package() {
  local prefix=$cache/${1/=/-}
  # Other checkouts share the directory.
  exec 9>"$cache/lock"
  flock 9
  if [[ ! -e $prefix.complete ]]; then
    command -v micromamba >/dev/null || { echo "it needs $2, or micromamba to get it from conda-forge"; exit 3; }
    rm -rf "$prefix"
    micromamba create --yes --prefix "$prefix" --override-channels --channel conda-forge "$1" >&2 ||
      { echo "it needs $2, and micromamba could not get $1 from conda-forge"; exit 3; }
    # The package omits this file of the Dart SDK, without which the analyzer does not start.
    [[ $1 != dart-sdk=* || -e $prefix/version ]] || echo "${1#*=}" >"$prefix/version"
    touch "$prefix.complete"
  fi
  exec 9>&-
  PATH=$prefix/bin:$PATH
}

# Dart's driver for browsers uses TypeScript's launcher.
if [[ $2 == typescript || $2 == dart ]]; then
  { at_least 20.3 node --version && command -v npm >/dev/null; } || use_conda_package nodejs=22 'Node.js 20.3'
fi
case $2 in
  go) at_least 1.25 go version || use_conda_package go-nocgo=1.25 'Go 1.25' ;;
  dart) at_least 3.12 dart --version || use_conda_package dart-sdk=3.12.1 'Dart 3.12' ;;
esac
"clients/$2/check.sh" "$3" >&2 || exit 1
# The benchmark uses the Go SDK.
[[ $2 != go ]] || bench/messaging/check.sh >&2 || exit 1
