# Builds the packages and the image of a tag, and attaches them to a draft release. Publishing that release pushes
# the image to the repository's container registry. See docs/internals/releasing.md.
name: Release

on:
  push:
    tags: ['v*']
  release:
    types: [published]

permissions:
  contents: read

# Commands get the tag only through a variable. An expression would paste its name into the script.
jobs:
  # The jobs up to "draft" depend on this one, so they too run only for a new tag.
  check:
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: tools/release.sh check "$GITHUB_REF_NAME"

  packages:
    needs: check
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    container:
      image: debian:12
      # The tests install the packages in root file systems, which needs namespaces and mounts.
      options: --init --privileged
    steps:
      # With Git, --version includes the commit.
      - run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates git
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # The checkout belongs to the runner's user, and the container runs as root.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # This builds the packages in dist/, and tests those very files.
      - run: ./run long release --yes
      - uses: actions/upload-artifact@v7
        with:
          name: packages-${{ matrix.runner }}
          path: dist/
          if-no-files-found: error

  image:
    needs: packages
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: packages-${{ matrix.runner }}
          path: dist
      - run: tools/release.sh image "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v7
        with:
          name: dist-${{ matrix.runner }}
          path: dist/
          if-no-files-found: error

  # Only this job and the next may write, so the build and its dependencies never see such a token.
  draft:
    needs: image
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          pattern: dist-*
          path: artifacts
      - run: tools/release.sh draft "$GITHUB_REF_NAME" artifacts/*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}

  # It pushes the release's own archives, so the registry has the very images that were checked in the draft.
  push:
    if: github.event_name == 'release' && startsWith(github.event.release.tag_name, 'v')
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: tools/release.sh push "$TAG"
        env:
          TAG: ${{ github.event.release.tag_name }}
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
