#!/usr/bin/env bash
# Runs the mixed_*_test.py against the previous release, as `./run gate --only=mixed` does. The arguments go to
# `bazel test`. OLD_PROGRAMS names a directory with other programs, laid out as by tools/install_released_programs.sh.
set -euo pipefail
cd "$(dirname "$0")/../.."

# This installs the packages, and prints the cache directory and the build cache.
mkdir -p .troupe
caches=$(tools/prepare.sh 1 no build test go partitions)
{ read -r cache && read -r build_cache; } <<<"$caches"
old=${OLD_PROGRAMS:-$(tools/install_released_programs.sh "$build_cache")} || { echo "error: $old" >&2; exit 2; }
porcupine=$(tests/porcupine/install.sh "$cache/porcupine")
exec tools/run_bazel.sh test --config=opt //tests/process:mixed_{backup,cluster,porcupine}_test \
  --test_env=OLD_PROGRAMS="$old" --test_env=PORCUPINE="$porcupine" "$@"
