# shellcheck shell=bash disable=SC2034,SC2154  # what it misses is in ./run, which reads this file
# ./run long arm64: cross-compiles the programs and some tests, and runs them under QEMU.

arm64_unit_tests=(//actor/... //tests/actor/... //cluster/swim/... //kvstore/{raft,storage}/... //tests/raft/...)
arm64_process_tests=(//tests/process:{arm64,formats,messaging_formats}_test)

# Fetches the arm64 libraries, and writes the parts of Bazel's configurations that depend on their location.
arm64_sysroot() {
  local package libraries=() sysroot program programs=$PWD/.troupe/arm64-programs log=.troupe/sysroot.log
  begin sysroot
  # The compiler's flags and the linker's script would split at a space.
  [[ $cache_root$PWD != *[[:space:]\'\"\\]* ]] ||
    fail 'the paths of the checkout and of TROUPE_CACHE_DIR must have no space, quote or backslash' 2
  for package in "${for_build[@]}"; do
    [[ $package != *-dev ]] || libraries+=("$package")
  done
  if ! sysroot=$(tools/arm64/sysroot.sh "$cache_root/arm64" "${libraries[@]}" </dev/null 2>"$log"); then
    finish FAILED "Debian's arm64 libraries"
    tail -n 20 "$log" >&2
    fail "they could not be fetched; apt's sources must offer arm64. The whole log is $log"
  fi
  mkdir -p "$programs"
  for program in troupe troupe-node; do
    printf '#!/bin/bash\nexec qemu-aarch64 -L %q %q "$@"\n' "$sysroot" "$PWD/bazel-arm64-bin/apps/$program" \
      >"$programs/$program"
    chmod +x "$programs/$program"
  done
  cat >.troupe/arm64.bazelrc <<RC
build:arm64 --copt=--sysroot=$sysroot --linkopt=--sysroot=$sysroot
build:arm64 --action_env=CROSS_LIBRARY_DIR=$sysroot/usr/lib/aarch64-linux-gnu --test_env=QEMU_LD_PREFIX=$sysroot
build:arm64-programs --config=opt --test_env=PROGRAMS_UNDER_TEST=$programs
RC
  finish ok "$sysroot"
}

long_arm64() {
  local left_out=-gate,-bench,-mutants,-manual
  [[ $HOSTTYPE == x86_64 ]] || fail './run long arm64 cross-compiles on amd64; to test this machine, use ./run test' 2
  steps=5
  packages "${for_build[@]}" "${for_test[@]}" "${for_arm64[@]}"
  arm64_sysroot
  build_config=arm64 build //apps:troupe-node //apps:troupe
  # These tests are built for amd64, because they also start an amd64 node.
  bazel_tests cluster arm64-programs "${arm64_process_tests[@]}"
  bazel_tests units arm64 --build_tests_only --test_lang_filters=cc,_gtest "--test_tag_filters=$left_out" \
    "${arm64_unit_tests[@]}"
}
