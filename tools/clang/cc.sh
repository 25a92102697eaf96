#!/bin/bash
# Stands between Bazel and Clang, and does what Bazel's flags cannot express. precompiled.bzl has the overview.
set -euo pipefail

# Compiles with the highest-ranking precompiled header that the unit's dependencies offer.
compile() {
  local arguments=() best=''
  while (($# > 0)); do
    case $1 in
      -DTROUPE_PCH=*) [[ $1 < $best ]] || best=$1 ;;
      # These are GCC's, which .bazelrc sets for all configurations.
      --param=* | -munroll-only-small-loops) ;;
      -Winvalid-pch) shift 2 ;;
      *) arguments+=("$1") ;;
    esac
    # Bazel watches only the inputs that the dependency file names.
    [[ $1 != -DTROUPE_PCH=* ]] || arguments+=("-Xclang=-fdepfile-entry=${1#*:}")
    shift
  done
  [[ -z $best ]] || arguments+=(-include-pch "${best#*:}")
  exec clang-22 "${arguments[@]}"
}

# Links with the arguments in the file $1, and the optimized objects first. The linker keeps the first copy of an inline
# function, and an unoptimized copy would slow down the optimized code too. clang.bazelrc marks these objects.
link() {
  local optimized others
  mapfile -t optimized < <(grep '\.o$' "$1" | xargs -r grep -lF .GCC.command.line)
  mapfile -t others < <(printf '%s\n' "${optimized[@]}" | grep -vxFf - "$1")
  exec clang-22 "${optimized[@]}" "${others[@]}"
}

# A precompiled header records paths, which must hold in every sandbox. Huge pages save Clang about a tenth of its time.
export PATH=/usr/bin:/bin LC_ALL=C PWD=/proc/self/cwd GLIBC_TUNABLES=glibc.malloc.hugetlb=1
if [[ $1 == @* ]]; then link "${1#@}"; else compile "$@"; fi
