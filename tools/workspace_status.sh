#!/bin/sh
# Bazel's --workspace_status_command: prints the commit for --version, or nothing if it is unknown.

# Without this test, Git would report the repository that an unpacked source archive happens to be in.
[ -e .git ] || exit 0
commit=$(git rev-parse --verify --quiet --short=8 HEAD 2>/dev/null) || exit 0
[ -z "$(git --no-optional-locks status --porcelain --untracked-files=no 2>/dev/null)" ] || commit=$commit-dirty
echo "STABLE_TROUPE_COMMIT $commit"
