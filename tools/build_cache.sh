#!/usr/bin/env bash
# Prepares Bazel's disk cache, which lives outside the checkout so that a clean clone reuses compiled objects.
#   tools/build_cache.sh ROOT MAX_MIB PACKAGE...
# Prunes ROOT to MAX_MIB, then prints the directory ROOT/KEY for the installed versions of the compiler and the
# packages. Bazel does not track system headers and libraries, so without the key it would reuse stale objects.
# Fails if that directory is not writable.
set -euo pipefail

# Packages that ./run installs only as dependencies, but whose code ends up in our binaries.
gcc_major=$("${CC:-gcc}" -dumpversion 2>/dev/null || true)
readonly indirect_packages=(
  "g++-$gcc_major" "libstdc++-$gcc_major-dev" "libgcc-$gcc_major-dev" libc6-dev binutils
  libgrpc-dev libre2-dev libc-ares-dev libssl-dev zlib1g-dev libsnappy-dev liblz4-dev libzstd-dev libbz2-dev
)

cache_key() {
  {
    "${CC:-gcc}" -dumpfullversion || true
    dpkg-query -W -f='${Package} ${Architecture} ${Version}\n' "$@" "${indirect_packages[@]}" || true
  } 2>/dev/null | LC_ALL=C sort -u | sha256sum | cut -c-16
}

# Applies find's actions "$2"... to the entries whose kind matches $1. No other file is ever counted or deleted.
# The kinds: ac (Bazel's action results), cas (the outputs that they refer to) and lint (clean results of clang-tidy and GCC).
find_entries() {
  find . -regextype posix-extended -type f -regex "\./[0-9a-f]{16}/($1)/[0-9a-f]{2}/[0-9a-f]{64}" "${@:2}"
}

# Prints the least recently used entries, of all keys, that do not fit into $1 MiB.
entries_beyond() {
  find_entries 'ac|cas|lint' -printf '%A@ %k %p\n' | LC_ALL=C sort -rn |
    awk -v max_kib=$(($1 * 1024)) '(kib += $2) > max_kib { print $3 }'
}

# Prints the action results that refer to the outputs on stdin.
results_referring_to() {
  local outputs key
  outputs=$(grep /cas/) || return 0
  cut -d/ -f2 <<<"$outputs" | sort -u | while read -r key; do
    grep "^\./$key/" <<<"$outputs" | cut -d/ -f5 | LC_ALL=C grep -rlsF -f - "./$key/ac" |
      grep -E '/ac/[0-9a-f]{2}/[0-9a-f]{64}$' || true
  done
}

prune() {
  local evicted
  evicted=$(entries_beyond "$1")
  # Bazel 4.2 never overwrites an action result. One whose output is gone would miss forever, unless the action is
  # reproducible, which precompiling a header is not.
  { results_referring_to <<<"$evicted" && echo "$evicted"; } | xargs -r -d '\n' rm -f
  # A cache hit only reads. Under relatime, a read updates the access time once a day, or after the inode has changed.
  find_entries 'ac|cas|lint' -exec chmod u+r {} +
}

root=$1 max_mib=$2
key=$(cache_key "${@:3}")
mkdir -p -- "$root/$key"
cd -- "$root"
# A concurrent run may delete entries first, and those of other users cannot be deleted. Neither stops a build.
prune "$max_mib" 2>/dev/null || true
probe=$(mktemp "$key/probe.XXXXXX")
rm "$probe"
echo "$PWD/$key"
