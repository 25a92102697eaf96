#!/usr/bin/env bash
# Builds the previous release from the Git history into CACHE, once, and prints its directory. That has troupe-node,
# troupe, and the Python SDK in python/. Exits with 3, and prints why, if it cannot.
#   install_released_programs.sh CACHE
# The programs load system libraries, so CACHE should be the build cache, which is specific to their versions.
# shellcheck disable=SC1091,SC2154  # previous_release.sh sets the variables
set -euo pipefail
source tools/previous_release.sh

mkdir -p "$1"
release=$(cd "$1" && pwd)/release-$previous_release

build() (
  tools=$PWD/tools scratch=$(mktemp -d)
  trap 'chmod -R u+w "$scratch"; rm -rf "$scratch"' EXIT
  mkdir -p "$scratch/sources/.troupe"
  git archive "$previous_commit" | tar -x -C "$scratch/sources"
  for settings in .troupe/{cache,compiler}.bazelrc; do
    [[ ! -f $settings ]] || cp "$settings" "$scratch/sources/.troupe"
  done
  cd "$scratch/sources"
  # These programs only have to speak their protocols, so they need no optimized build.
  "$tools/run_bazel.sh" --batch --output_base="$scratch/output" build --config=quick //apps:troupe-node //apps:troupe
  rm -rf "$release"
  mkdir -p "$release/python"
  cp -r clients/python/troupe "$release/python"
  install bazel-quick-bin/apps/{troupe-node,troupe} "$release"
)

# Other checkouts share the directory.
exec 8>"$release.lock"
flock 8
if [[ ! -e $release/complete ]]; then
  require_history
  build >&2
  touch "$release/complete"
fi
echo "$release"
