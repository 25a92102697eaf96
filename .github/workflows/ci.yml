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

  # Only the actor library runs beyond Linux.
  actors-macos:
    runs-on: macos-26
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: brew install abseil glog googletest nlohmann-json
      - run: cmake -S tests/platforms -B build -DCMAKE_CXX_FLAGS=-O1 -DCMAKE_PREFIX_PATH="$(brew --prefix)"
      - run: cmake --build build --parallel 3
      - run: ctest --test-dir build --output-on-failure

  actors-windows:
    runs-on: windows-latest
    timeout-minutes: 45
    defaults:
      run:
        shell: msys2 {0}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: msys2/setup-msys2@v2
        with:
          msystem: UCRT64
          pacboy: abseil-cpp:p cmake:p gcc:p glog:p gtest:p ninja:p nlohmann-json:p tzdata:p
      - run: cmake -S tests/platforms -B build -G Ninja -DCMAKE_CXX_FLAGS=-O1
      - run: cmake --build build
      - run: TZDIR=$(cygpath --mixed /ucrt64/share/zoneinfo) ctest --test-dir build --output-on-failure
