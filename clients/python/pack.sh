#!/usr/bin/env bash
# Writes the SDK's wheel to DIRECTORY.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
out=$(realpath "${1:?usage: pack.sh DIRECTORY}")
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# pip builds in the source directory, and would pack what an earlier build left there.
cp -r "$here" "$scratch/source"
rm -rf "$scratch"/source/{build,*.egg-info}
cp "$here/../../LICENSE" "$scratch/source"
python3 -m venv "$scratch/venv"
"$scratch/venv/bin/pip" wheel --quiet --disable-pip-version-check --no-deps --wheel-dir="$out" "$scratch/source"
