#!/usr/bin/env bash
# Names the C++ files that clang-format would change, and fails if there are any.
set -euo pipefail

find actor apps bench clients/cpp cluster durable include kvstore proto server support tests tools \
  \( -name '*.h' -o -name '*.cc' \) -print0 |
  xargs -0 clang-format-14 --dry-run -Werror 2>&1 |
  sed -n -e 's/^\(.*\):[0-9]*:[0-9]*: error: code should be.*/not formatted; run: clang-format-14 -i \1/p' -e '/error/p' | sort -u
