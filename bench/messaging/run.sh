# shellcheck shell=bash disable=SC2034,SC2154  # what it misses is in ./run and peers.sh, which ./run reads first
# ./run bench messaging: builds the Go program in this directory and its peers, and runs it.

# $1: whether to install the peers. The other arguments are those of ./run bench.
bench_messaging() {
  local install=$1 from=$PWD/bench/messaging to=$PWD/.troupe/peers versions='' missing=() argument arguments=()
  shift
  for argument in "$@"; do [[ $argument == messaging ]] || arguments+=("$argument"); done
  command -v go >/dev/null || fail 'bench messaging needs Go 1.25 or later on the PATH' 2
  local with_peers=yes
  [[ " $* " != *' --quick '* && " $* " != *' --peers'* ]] || with_peers=no
  steps=3
  [[ $with_peers == no ]] || steps=4
  packages "${for_build[@]}" iproute2
  begin go
  if ! go build -C "$from" -o "$PWD/.troupe/bench-messaging" . >.troupe/bench-messaging.log 2>&1; then
    finish FAILED bench/messaging
    tail -n 20 .troupe/bench-messaging.log >&2
    fail 'the benchmark does not build; it needs Go 1.25 or later, and the first time a Go module proxy'
  fi
  finish ok bench/messaging
  build //apps:troupe-bench
  if [[ $with_peers == yes ]]; then
    begin peers
    mkdir -p "$to"
    rm -f "$to"/{nats,python,typescript,restate}.version
    compile_peer nats "$(command -v go)" 'Go is not installed'
    compile_peer python "$(command -v python3)" 'Python is not installed'
    compile_peer typescript "$(command -v npm)" 'Node.js is not installed'
    compile_peer restate "$to/typescript.version" 'it needs the TypeScript handler'
    finish ok "${versions:-none}"
    ((${#missing[@]} == 0)) || printf 'not compared with %s\n' "${missing[@]}" >&2
    arguments+=(--peers=.troupe/peers)
  fi
  # Restate asks GitHub for its latest release whatever its settings, so it runs only where there is nothing but loopback.
  # shellcheck disable=SC2016  # the inner shell expands its own arguments
  local isolate=(unshare --map-root-user --net sh -c 'PATH=$PATH:/sbin ip link set lo up && exec "$@"' sh)
  "${isolate[@]}" true 2>/dev/null || isolate=()
  exec "${isolate[@]}" .troupe/bench-messaging "${arguments[@]}" </dev/null
}

# The peer is a virtual environment with the current grpcio, protobuf and xxhash. The SDK runs from the source tree.
build_python() {
  local python=$to/python_peer/bin/python program
  if [[ $install == yes ]]; then
    python3 -m venv "$to/python_peer" >&2 && "$python" -m pip install --quiet grpcio protobuf xxhash >&2 || return
  fi
  for program in producer workflows; do
    printf '#!/usr/bin/env bash\nPYTHONPATH=%q exec %q -B %q "$@"\n' \
      "$PWD/clients/python" "$python" "$from/handlers/$program.py" >"$to/python_peer_$program" &&
      chmod +x "$to/python_peer_$program" || return
  done
  "$python" -c 'import grpc, platform; print("Python", platform.python_version(), "with grpcio", grpc.__version__)'
}

# Compiles the SDK every time, since it is what is measured.
build_typescript() {
  local sdk=$PWD/clients/typescript
  if [[ $install == yes || ! -d $sdk/node_modules ]]; then install_npm_packages "$sdk" || return; fi
  npm run --prefix "$sdk" build >&2 &&
    mkdir -p "$to/typescript/node_modules/@troupe" &&
    echo '{"type": "module"}' >"$to/typescript/package.json" &&
    ln -sfn "$sdk" "$to/typescript/node_modules/@troupe/client" &&
    compile_handler troupe "$to/typescript" "$to/typescript_peer" &&
    compile_handler producer "$to/typescript" "$to/typescript_peer_producer" &&
    echo "Node.js $(node --version | tr -d v)"
}

build_restate() {
  if [[ $install == yes ]]; then
    mkdir -p "$to/restate" && cp "$from"/handlers/package*.json "$to/restate/" && install_npm_packages "$to/restate" &&
      ln -sf "$to"/restate/node_modules/@restatedev/restate-server-linux-*/bin/restate-server "$to/restate_peer" || return
  fi
  compile_handler restate "$to/restate" "$to/restate_peer_handler" &&
    "$to/restate_peer" --version | sed -n 's/^restate-server /Restate /p' | grep .
}

# Compiles handlers/$1.ts with the packages in the directory $2, and writes the program $3 that runs it.
compile_handler() {
  local tools=$PWD/clients/typescript/node_modules
  cp "$from/handlers/$1.ts" "$2/" &&
    "$tools/.bin/tsc" --strict --skipLibCheck --target es2022 --module nodenext --typeRoots "$tools/@types" \
      --types node "$2/$1.ts" >&2 &&
    printf '#!/usr/bin/env bash\nexec node %q "$@"\n' "$2/$1.js" >"$3" &&
    chmod +x "$3"
}
