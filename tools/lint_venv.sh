#!/usr/bin/env bash
# Prints the path of a virtual environment with the linters of lint_requirements.txt, under the directory $1.
# $2 names other requirements. Needs the network only to create it.
set -euo pipefail

requirements=${2:-$(dirname "${BASH_SOURCE[0]}")/lint_requirements.txt}
venv=$1/$({ /usr/bin/python3 --version && cat "$requirements"; } | sha256sum | cut -c-16)
mkdir -p "$1"
# Other checkouts share the directory.
exec 9>"$1/lock"
flock --timeout 600 9
if [[ ! -e $venv/complete ]]; then
  /usr/bin/python3 -m venv --clear "$venv" >&2
  "$venv/bin/pip" install --only-binary=:all: --no-compile --requirement "$requirements" >&2
  touch "$venv/complete"
fi
echo "$venv"
