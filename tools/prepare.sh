#!/usr/bin/env bash
# The first step of runner.py: installs the packages for_GROUP of packages.sh. Prints three lines: the cache directory,
# the build cache, and the packages of the build.
#   prepare.sh NUMBER_OF_STEPS yes|no GROUP...    "yes" installs without asking
# shellcheck disable=SC1091,SC2034,SC2154  # it shares variables with the files that it sources
set -euo pipefail
source tools/output.sh
source tools/packages.sh

steps=$1 assume_yes=$2 needed=()
for group in "${@:3}"; do
  members="for_${group}[@]"
  needed+=("${!members}")
done
packages "${needed[@]}"
printf '%s\n' "$cache_root" "$build_cache" "${for_build[*]}"
