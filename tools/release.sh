#!/usr/bin/env bash
# The steps of .github/workflows/release.yml. Run it from the top of the tree.
#   release.sh check TAG               fails unless TAG names the version in VERSION, and that is a release
#   release.sh image TAG               builds the image from the .deb in dist/, and adds it to dist/ as an archive
#   release.sh draft TAG DIRECTORY...  creates a draft release on GitHub, from the dist/ of each architecture
#   release.sh push TAG                pushes the images of the published release to ghcr.io/$GH_REPO, as one image
set -euo pipefail

fail() { echo "error: $1" >&2; exit "${2:-1}"; }

check() {
  [[ $tag == "v$version" ]] || fail "the tag is ${tag@Q}, but VERSION has $version; see docs/internals/releasing.md"
  [[ $version != *-dev ]] || fail "$version is not a release; remove -dev from VERSION"
  tools/version.py --check
}

image() {
  local name=troupe:$version archive
  archive=troupe-$version-image-$(dpkg --print-architecture).tar.gz
  (cd dist && sha256sum --check --quiet SHA256SUMS)
  # This replaces the Dockerfile's stage "build", so the image has the very programs that are released.
  mkdir "$scratch/src"
  cp -r dist "$scratch/src"
  docker buildx build --file=deploy/Dockerfile --build-context="build=$scratch" --load --tag="$name" .
  [[ $(docker run --rm "$name" --version) == *" $version" ]] || fail "the image's node does not report $version"
  docker save "$name" | gzip >"dist/$archive"
  (cd dist && sha256sum "$archive" >>SHA256SUMS)
}

draft() {
  local directory file files
  (($# > 0)) || fail 'draft needs at least one directory' 2
  for directory in "$@"; do
    (cd "$directory" && sha256sum --check --quiet SHA256SUMS)
    # Every architecture builds the SDKs' packages, under the same names. The last one stays.
    while read -r _ file; do cp "$directory/$file" "$scratch"; done <"$directory/SHA256SUMS"
  done
  (cd "$scratch" && files=(*) && sha256sum "${files[@]}" >SHA256SUMS)
  gh release create "$tag" --draft --verify-tag --title="Troupe $version" --notes='See CHANGELOG.md.' "$scratch"/*
}

push() {
  [[ -n ${GH_REPO:-} && -n ${GH_TOKEN:-} && -n ${GITHUB_ACTOR:-} ]] ||
    fail 'push needs the variables GH_REPO, GH_TOKEN and GITHUB_ACTOR' 2
  # Unlike the name of a repository, that of an image has no capital letters.
  local name=ghcr.io/${GH_REPO,,}:$version architecture archive part parts=()
  [[ $(gh release view "$tag" --json=isDraft --jq=.isDraft) == false ]] || fail "the release $tag is not published"
  gh release download "$tag" --dir="$scratch" --pattern=SHA256SUMS --pattern="troupe-$version-image-*.tar.gz"
  # Both images are checked before either is pushed.
  for architecture in amd64 arm64; do
    archive=troupe-$version-image-$architecture.tar.gz
    (cd "$scratch" && sha256sum "$archive" | grep -qxFf - SHA256SUMS) ||
      fail "the release lacks $archive, or that differs from SHA256SUMS"
    docker load --input="$scratch/$archive"
    # The next archive takes over the name troupe:VERSION.
    docker tag "troupe:$version" "$name-$architecture"
    parts+=("$name-$architecture")
  done
  docker login --username="$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$GH_TOKEN"
  for part in "${parts[@]}"; do docker push "$part"; done
  docker buildx imagetools create --tag="$name" "${parts[@]}"
}

[[ $# -ge 2 && $1 =~ ^(check|image|draft|push)$ ]] ||
  fail 'usage: release.sh check|image|draft|push TAG [DIRECTORY...]' 2
tag=$2 version=$(<VERSION)
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
check
case $1 in
  image) image ;;
  draft) draft "${@:3}" ;;
  push) push ;;
esac
