name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: debian:12
      # An init process reaps the nodes that tests leave as orphans. Other tests mount a tmpfs or use strace, and
      # .ci/run fails if they are skipped.
      options: --init --privileged
    env:
      # GitHub keeps 10 GB of caches for a repository, and each commit saves a new one.
      TROUPE_CACHE_MIB: 4096
    steps:
      # Without Git, the checkout would be an archive. The cache is compressed with zstd.
      - run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates git zstd
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # Lint compares with a base commit, and reads all files without one.
          fetch-depth: 0
      # The checkout belongs to the runner's user, and the container runs as root.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/cache/restore@v6
        id: cache
        with:
          path: ~/.cache/troupe
          key: troupe-${{ runner.arch }}-${{ github.sha }}
          restore-keys: troupe-${{ runner.arch }}-
      - run: .ci/run
      # What a failed run has compiled is worth keeping too.
      - uses: actions/cache/save@v6
        if: ${{ !cancelled() && steps.cache.outcome == 'success' && steps.cache.outputs.cache-hit != 'true' }}
        with:
          path: ~/.cache/troupe
          key: ${{ steps.cache.outputs.cache-primary-key }}
