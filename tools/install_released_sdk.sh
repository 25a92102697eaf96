#!/usr/bin/env bash
# Installs an SDK of the previous release from the Git history into CACHE, once, and prints its directory. That has the
# SDK in installed/, and the release's scenarios in clients/. Exits with 3, and prints why, if it cannot.
#   install_released_sdk.sh CACHE python|typescript|go|dart
# shellcheck disable=SC1091,SC2154  # previous_release.sh sets the variables
set -euo pipefail

if (($# != 2)) || [[ ! $2 =~ ^(python|typescript|go|dart)$ ]]; then
  echo "usage: $0 CACHE python|typescript|go|dart" >&2
  exit 2
fi
tools=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
source "$tools/previous_release.sh"
mkdir -p "$1"
cache=$(cd "$1" && pwd)
release=$cache/release-$previous_release-$2

# Other checkouts share the directory.
exec 8>"$release.lock"
flock 8
if [[ ! -e $release/clients ]]; then
  require_history
  rm -rf "$release"
  mkdir -p "$release"/{source,kept}
  git archive "$previous_commit" | tar -x -C "$release/source"
  cp -r "$release"/source/clients/{conformance,python} "$release/kept"
  # These checks say nothing about today's nodes, and their races cannot be corrected any more.
  sed -i -E '/^for test in tests\/|^"[$]bin\/ruff" /d; /^"[$]bin\/mypy" /,+1d' "$release/source/clients/python/check.sh"
  sed -i -E '/^npm (test|run lint)$/d' "$release/source/clients/typescript/check.sh"
  sed -i -E '/^go (vet|run|test) /d' "$release"/source/{clients/go,bench/messaging}/check.sh
  sed -i -E '/^dart (format|analyze) |^timeout 300 |test\/browser[.]dart/d' "$release/source/clients/dart/check.sh"
  # Without bytecode, each of the scenarios' many drivers would take twice as long to start.
  sed -i 's/ --no-compile//' "$release/source/clients/python/check.sh"
  (cd "$release/source" && "$tools/install_sdk.sh" "$cache" "$2" "$release/installed" 8>&-)
  rm -rf "$release/source"
  mv "$release/kept" "$release/clients"
fi
echo "$release"
