# shellcheck shell=bash disable=SC2034,SC2154  # what it misses is in ./run and peers.sh, which ./run reads first
# ./run bench features: builds the drivers and their peers into .troupe/peers, and runs the package in this directory.

# $1: whether to install the peers. The other arguments are those of ./run bench.
bench_features() {
  local install=$1 from=$PWD/bench/peers to=$PWD/.troupe/peers versions='' missing=() for_peers=() targets=()
  shift
  [[ $install == no ]] || for_peers=(python3-venv)
  [[ " $* " == *' --programs'* ]] || targets=(//apps:troupe //apps:troupe-node)
  ! selects cpp "$@" || targets+=(//bench:cpp-driver)
  steps=$((${#targets[@]} > 0 ? 3 : 2))
  packages "${for_build[@]}" python3 "${for_peers[@]}"
  ((${#targets[@]} == 0)) || build "${targets[@]}"

  begin peers
  mkdir -p "$to"
  ! selects cpp "$@" || install bazel-bin/bench/cpp-driver "$to/cpp_driver_peer"
  local peer
  for peer in etcd etcdctl nats other_drivers go_driver; do
    compile_peer "$peer" "$(command -v go)" 'Go is not installed'
  done
  compile_peer aetcd "$(command -v python3)" 'Python is not installed'
  [[ ! -e $to/aetcd.version ]] || write_python_drivers
  ! selects typescript "$@" || compile_peer typescript_driver "$(command -v npm)" 'Node.js is not installed'
  ! selects dart "$@" || compile_peer dart_driver "$(command -v dart || command -v micromamba)" 'Dart is not installed'
  finish ok "${versions:-none}"
  if ((${#missing[@]} > 0)); then
    printf 'left out %s\n' "${missing[@]}" >&2
    # A driver of older sources must not be measured in place of one that does not build.
    for peer in "${missing[@]}"; do rm -f "$to/${peer%%:*}_peer"; done
  fi
  PYTHONPATH=bench exec python3 -B -m features "$@" </dev/null
}

# Whether the arguments after $1 select the interface $1.
selects() { [[ " ${*:2} " != *' --interfaces'* || " ${*:2} " == *[=,\ ]"$1"[,\ ]* ]]; }

build_etcdctl() { go build -C "$from/etcd" -o "$to/etcdctl_peer" go.etcd.io/etcd/etcdctl/v3 && echo etcdctl; }
build_other_drivers() { go build -C bench/messaging -o "$to/other_drivers_peer" ./peerdriver && echo 'their drivers'; }
build_go_driver() { go build -C clients/go -o "$to/go_driver_peer" ./conformance && go env GOVERSION; }

# Both run in aetcd's virtual environment. The SDK is that of the current directory.
write_python_drivers() {
  # shellcheck disable=SC2016  # the script expands its own arguments
  local script='#!/usr/bin/env bash\nPYTHONPATH=clients/python exec "${0%%/*}/aetcd/bin/python" -B %s "$@"\n'
  # shellcheck disable=SC2059
  printf "$script" clients/python/conformance_driver.py >"$to/python_driver_peer"
  # shellcheck disable=SC2059
  printf "$script" bench/features/aetcd_driver.py >"$to/aetcd_driver_peer"
  chmod +x "$to"/{python,aetcd}_driver_peer
}

# esbuild skips the type check, which takes most of the time of the SDK's own build.
build_typescript_driver() {
  local sdk=$PWD/clients/typescript
  if [[ $install == yes || ! -d $sdk/node_modules ]]; then install_npm_packages "$sdk" || return; fi
  npm run --prefix "$sdk" generate >&2 &&
    (cd "$sdk" && node_modules/.bin/esbuild conformance/driver.ts --bundle --platform=node --format=esm \
      --target=es2022 --packages=external --alias:@troupe/client=./src/index.ts --outfile=dist/bench-driver.js >&2) &&
    printf '#!/usr/bin/env bash\nexec node %q\n' "$sdk/dist/bench-driver.js" >"$to/typescript_driver_peer" &&
    chmod +x "$to/typescript_driver_peer" &&
    echo "Node.js $(node --version | tr -d v)"
}

# Debian has no Dart, so it comes from conda-forge unless it is on the PATH.
build_dart_driver() {
  local PATH=$PATH:$to/dart/bin
  local -x DASH__SUPPRESS_ANALYTICS=true
  command -v dart >/dev/null ||
    micromamba create --yes --prefix "$to/dart" --override-channels --channel conda-forge dart-sdk=3.12.1 >&2 || return
  dart pub get --offline --directory=clients/dart >&2 &&
    dart compile exe clients/dart/tool/driver.dart -o "$to/dart_driver_peer" >&2 &&
    dart --version | sed -n 's/^Dart SDK version: \([^ ]*\).*/Dart \1/p' | grep .
}
