#!/usr/bin/env bash
# Runs an arm64 test program under QEMU, with the libraries of the sysroot QEMU_LD_PREFIX.
#   emulate.sh PROGRAM ARGUMENT...
set -euo pipefail

# The tests of module_tests.bzl are scripts that start the program beside them.
program=$1
[[ $(head -c 2 "$1") != '#!' ]] || program=${1%/*}/all_tests

# A death test executes argv[0], and the kernel cannot run an arm64 program. So argv[0] is a script that starts QEMU. It
# has the program's name, from which tools/test_main.cc knows the cases to run.
launcher=$(mktemp -d -p "${TEST_TMPDIR:-}")/${1##*/}
# shellcheck disable=SC2016  # the launcher expands these
printf '#!/bin/bash\nexec qemu-aarch64 -0 "$0" %q "$@"\n' "$(realpath "$program")" >"$launcher"
chmod +x "$launcher"
exec "$launcher" "${@:2}"
