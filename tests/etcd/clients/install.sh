#!/usr/bin/env bash
# Builds checks that use other projects' clients under the directory $1, and prints the absolute path of their
# directory. Needs Go's module proxy, Maven Central and npm's registry only when a file here has changed.
set -euo pipefail

mkdir -p "$1"
root=$(cd "$1" && pwd)
cd "$(dirname "${BASH_SOURCE[0]}")"
# Other checkouts share the directory.
exec 9>"$root/clients.lock"
flock 9

built=$root/clients-$(cat install.sh go35/*.* go35/watch/* jetcd/* node/*.js* | sha256sum | cut -c-16)
if [[ ! -e $built.complete ]]; then
  (cd go35 && go build -buildvcs=false -o "$built/go35" .) >&2
  (cd go35 && go build -buildvcs=false -o "$built/go35-watch" ./watch) >&2
  mvn --batch-mode --quiet --file jetcd -Dto="$built/jetcd" dependency:copy-dependencies >&2
  javac -cp "$built/jetcd/dependency/*" -d "$built/jetcd" jetcd/*.java >&2
  cp -r node "$built/"
  npm ci --prefix "$built/node" --ignore-scripts --no-audit --no-fund >&2
  touch "$built.complete"
fi
echo "$built"
