#!/usr/bin/env bash
# Installs an SDK of a release from the Git history into CACHE, once, and prints its directory. That has the SDK in
# installed/, and the release's scenarios in clients/. Exits with 3, and prints why, if it cannot.
#   install_released_sdk.sh CACHE python|typescript|go|dart 0.3|0.4|0.5|0.6
set -euo pipefail

declare -rA commits=([0.3]=97409523 [0.4]=79449540 [0.5]=63d6b6c7 [0.6]=3418bbd5)
commit=${commits[${3:-none}]:-}
if (($# != 3)) || [[ -z $commit || ! $2 =~ ^(python|typescript|go|dart)$ ]]; then
  echo "usage: $0 CACHE python|typescript|go|dart RELEASE (one of: ${!commits[*]})" >&2
  exit 2
fi
tools=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
mkdir -p "$1"
cache=$(cd "$1" && pwd)
release=$cache/release-$3-$2

# Other checkouts share the directory.
exec 8>"$release.lock"
flock 8
if [[ ! -e $release/clients ]]; then
  git cat-file -e "$commit^{commit}" 2>/dev/null || { echo 'it needs the Git history: git fetch --unshallow'; exit 3; }
  rm -rf "$release"
  mkdir -p "$release"/{source,kept}
  git archive "$commit" | tar -x -C "$release/source"
  cp -r "$release"/source/clients/{conformance,python} "$release/kept"
  # These checks say nothing about today's nodes, and their races cannot be corrected any more.
  sed -i '/^for test in tests\//d' "$release/source/clients/python/check.sh"
  sed -i -E '/^npm (test|run lint)$/d' "$release/source/clients/typescript/check.sh"
  (cd "$release/source" && "$tools/install_sdk.sh" "$cache" "$2" "$release/installed" 8>&-)
  rm -rf "$release/source"
  mv "$release/kept" "$release/clients"
fi
echo "$release"
