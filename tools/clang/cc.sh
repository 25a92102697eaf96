#!/bin/bash
# Stands between Bazel and Clang, and does what Bazel's flags cannot express. precompiled.bzl has the overview.
# ./run names the compiler in TROUPE_CLANG, through .troupe/compiler.bazelrc.
set -euo pipefail

# Compiles with the highest-ranking precompiled header that the unit's dependencies offer.
compile() {
  local argument arguments=() best=''
  for argument in "$@"; do
    if [[ $argument == -DTROUPE_PCH=* ]]; then
      [[ $argument < $best ]] || best=$argument
      # Bazel watches only the inputs that the dependency file names.
      argument=-Xclang=-fdepfile-entry=${argument#*:}
    fi
    arguments+=("$argument")
  done
  [[ -z $best ]] || arguments+=(-include-pch "${best#*:}")
  exec "$TROUPE_CLANG" "${arguments[@]}"
}

# Links with the arguments in the file $1, and the optimized objects first. The linker keeps the first copy of an inline
# function, and an unoptimized copy would slow down the optimized code too. clang.bazelrc marks these objects.
link() {
  local optimized others
  mapfile -t optimized < <(grep '\.o$' "$1" | xargs -r grep -lF .GCC.command.line)
  mapfile -t others < <(printf '%s\n' "${optimized[@]}" | grep -vxFf - "$1")
  exec "$TROUPE_CLANG" "${optimized[@]}" "${others[@]}"
}

# A precompiled header records paths, which must hold in every sandbox. Huge pages save Clang about a tenth of its time.
export PATH=/usr/bin:/bin LC_ALL=C PWD=/proc/self/cwd GLIBC_TUNABLES=glibc.malloc.hugetlb=1
if [[ $1 == @* ]]; then link "${1#@}"; else compile "$@"; fi
