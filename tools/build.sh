# shellcheck shell=bash disable=SC2034,SC2154  # ./run sources this file, beside those that share its variables
# Runs Bazel.

# Runs bazel with the arguments "$2"... and its output in the file $1, and shows how far it is. Returns bazel's status.
run_bazel() {
  local log=$1 status=0
  : >"$log"
  watch "$log" 's/^\(\[[0-9,]* \/ [0-9,]*\]\( [0-9]* \/ [0-9]* tests\)\{0,1\}\).*/\1/p'
  "$checkout/tools/run_bazel.sh" "${@:2}" >"$log" || status=$?
  unwatch
  return "$status"
}

# Builds the targets "$@", with --config=opt unless the caller sets build_config.
build() {
  begin build
  if ! run_bazel .troupe/build.log build --config="${build_config:-opt}" "$@"; then
    finish FAILED "$*"
    tail -n 40 .troupe/build.log >&2
    fail 'the build failed; the whole log is .troupe/build.log'
  fi
  finish ok "$*"
}

# Builds bazel-release-bin/apps/troupe-node with profile-guided and link-time optimization. It needs the ordinary
# troupe and troupe-bench, and takes three steps.
build_release_node() {
  local profiles=$PWD/.troupe/profiles digest
  build --config=instrumented //apps:troupe-node
  begin train
  rm -rf "$profiles"
  mkdir -p "$profiles/new"
  if ! tools/train_node.sh bazel-release-bin/apps/troupe-node "$profiles/new" </dev/null &>.troupe/train.log; then
    finish FAILED 'the instrumented node'
    tail -n 40 .troupe/train.log >&2
    fail 'the training failed; the whole log is .troupe/train.log'
  fi
  finish ok 'the instrumented node'
  # Bazel does not know that the profile is an input. With its digest in the flag, no cache returns a stale object.
  digest=$(find "$profiles/new" -type f -exec cat {} + | sha256sum | cut -c-16)
  mv "$profiles/new" "$profiles/$digest"
  build --config=release "--copt=-fprofile-use=$profiles/$digest" //apps:troupe-node
}

# Writes the wheel and the npm package to the directory $1.
pack_sdks() {
  begin sdks
  rm -rf "$1"
  mkdir "$1"
  if ! { clients/python/pack.sh "$1" && clients/typescript/pack.sh "$1"; } </dev/null &>.troupe/pack.log; then
    finish FAILED 'the wheel and the npm package'
    tail -n 40 .troupe/pack.log >&2
    fail "the SDKs could not be packed, which needs PyPI and npm's registry; the whole log is .troupe/pack.log"
  fi
  finish ok 'the wheel and the npm package'
}

# Writes the packages to dist/ and prints their names. This takes six steps, of which --quick saves three and --no-sdks
# one. The library stays an ordinary build, which any compiler can link.
package() {
  local node=bazel-bin/apps/troupe-node sdks=()
  local targets=(//apps:troupe-node //apps:troupe //third_party:archives //deploy:library)
  # This needs the network, so it should not fail after the long build.
  if [[ $package_sdks == yes ]]; then
    pack_sdks .troupe/packed
    sdks=(.troupe/packed/*)
  fi
  if [[ $package_quick == yes ]]; then
    build "${targets[@]}"
  else
    build "${targets[@]}" //apps:troupe-bench
    build_release_node
    node=bazel-release-bin/apps/troupe-node
  fi
  begin dist
  deploy/packaging/package.py "$node" "${sdks[@]}" </dev/null ||
    { finish FAILED 'see above'; fail 'the packages could not be made'; }
  finish ok 'checksums in dist/SHA256SUMS'
}
