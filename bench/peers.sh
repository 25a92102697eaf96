# shellcheck shell=bash  # ./run reads this file
# The programs with which ./run bench compares ours: other actor runtimes, and other stores.

# Compiles them into .troupe/peers, each where its tools are installed. Cargo, Go and Maven fetch packages and take
# minutes, so they build a program for the first time only if $1 is yes. troupe-bench compares with each peer that has a
# file NAME.version there, which says what the peer is, such as "Actix 0.13.5 (rustc 1.95.0)".
compile_peers() {
  local install=$1 from=$PWD/bench/peers to=$PWD/.troupe/peers versions='' missing=()
  begin peers
  mkdir -p "$to"
  rm -f "$to"/*.version
  compile_peer erlang "$(command -v erlc)" 'apt-get install erlang-base'
  compile_peer caf /usr/include/caf/all.hpp 'apt-get install libcaf-dev'
  compile_peer actix "$(command -v cargo)" 'Cargo is not installed'
  compile_peer pekko "$(command -v mvn)" 'Maven is not installed'
  compile_peer protoactor "$(command -v go)" 'Go is not installed'
  finish ok "${versions:-none}"
  ((${#missing[@]} == 0)) || printf 'not compared with %s\n' "${missing[@]}" >&2
}

# Compiles the peers of the remote benchmark, under the same rules.
compile_remote_peers() {
  local install=$1 from=$PWD/bench/peers to=$PWD/.troupe/peers versions='' missing=()
  begin peers
  mkdir -p "$to"
  rm -f "$to"/*_remote.version
  compile_peer erlang_remote "$(command -v erlc)" '--install-peers installs erlang-base'
  compile_peer protoactor_remote "$(command -v go)" 'Go is not installed'
  finish ok "${versions:-none}"
  ((${#missing[@]} == 0)) || printf 'not compared with %s\n' "${missing[@]}" >&2
}

# Compiles the peer of the virtual benchmark, under the same rules.
compile_virtual_peer() {
  local install=$1 from=$PWD/bench/peers to=$PWD/.troupe/peers versions='' missing=()
  begin peers
  mkdir -p "$to"
  rm -f "$to/pekko_sharding.version"
  compile_peer pekko_sharding "$(command -v mvn)" 'Maven is not installed'
  finish ok "${versions:-none}"
  ((${#missing[@]} == 0)) || printf 'not compared with %s\n' "${missing[@]}" >&2
}

# Compiles etcd into .troupe/peers/etcd_peer, under the same rules.
compile_etcd() {
  local install=$1 from=$PWD/bench/peers to=$PWD/.troupe/peers versions='' missing=()
  begin peers
  mkdir -p "$to"
  compile_peer etcd "$(command -v go)" 'Go is not installed'
  finish ok "${versions:-none}"
  ((${#missing[@]} == 0)) || { say "not compared with the current ${missing[0]}"; return 1; }
}

# Installs the overview's peers, and the program in bench/messaging that calls them, under the same rules. If $2 is
# yes, etcd is left out, because the caller has named one.
compile_overview_peers() {
  local install=$1 from=$PWD/bench/peers to=$PWD/.troupe/peers versions='' missing=()
  begin peers
  mkdir -p "$to"
  rm -f "$to"/{etcd,valkey,nats,aetcd,go_clients}.version
  [[ $2 == yes ]] || compile_peer etcd "$(command -v go)" 'Go is not installed'
  compile_peer valkey "$(command -v micromamba || command -v valkey-server || command -v "$to/valkey_peer")" \
    'it needs micromamba, or a valkey-server on the PATH'
  compile_peer nats "$(command -v go)" 'Go is not installed'
  compile_peer aetcd "$(command -v python3)" 'Python is not installed'
  compile_peer go_clients "$(command -v go)" 'Go is not installed'
  finish ok "${versions:-none}"
  ((${#missing[@]} == 0)) || printf 'not compared with %s\n' "${missing[@]}" >&2
}

# Compiles the peer $1, which needs the file $2; $3 says what to do without that.
compile_peer() {
  local log=.troupe/peers.$1.log status=0
  if [[ ! -e $2 ]]; then
    missing+=("$1: $3")
    return
  elif [[ $install == no && $1 != erlang* && $1 != caf && ! -e $to/$1_peer ]]; then
    missing+=("$1: --install-peers builds it")
    return
  fi
  : >"$log"
  watch "$log" 's/^ *\(.\{1,70\}\).*/\1/p'
  "build_$1" >"$to/$1.version" 2>"$log" || status=$?
  unwatch
  if ((status == 0)); then
    versions+=${versions:+, }$(<"$to/$1.version")
  else
    rm "$to/$1.version"
    missing+=("$1: its build failed (is its registry within reach?); see $log")
  fi
}

# Without install scripts: Restate's package has one that reports each installation.
install_npm_packages() { npm ci --prefix "$1" --ignore-scripts --no-audit --no-fund --no-update-notifier >&2; }

# Each function build_* compiles one peer and prints what it is.

build_erlang() { erlc +inline -o "$to" "$from/troupe_peer.erl" >&2 && erlang_version; }

# +zdbbl raises the distribution buffer above the benchmark's window, so that the sender is never suspended.
build_erlang_remote() {
  local flags='+zdbbl 32768 -noshell -epmd_module troupe_remote_peer -run troupe_remote_peer main'
  # shellcheck disable=SC2016  # the script expands its own arguments
  erlc +inline -o "$to" "$from/troupe_remote_peer.erl" >&2 &&
    printf '#!/usr/bin/env bash\nexec erl +S "$1" -pa %q %s "${@:2}"\n' "$to" "$flags" >"$to/erlang_remote_peer" &&
    chmod +x "$to/erlang_remote_peer" &&
    erlang_version
}

erlang_version() {
  erl -noshell -eval '{ok, Version} = file:read_file(filename:join(
    [code:root_dir(), "releases", erlang:system_info(otp_release), "OTP_VERSION"])),
    io:put_chars(["Erlang/OTP ", Version]), halt().'
}

build_caf() {
  local version
  version=$(sed -n 's/^#define CAF_VERSION //p' /usr/include/caf/config.hpp)
  g++ -std=c++17 -O2 -w "$from/caf_peer.cc" -o "$to/caf_peer" -lcaf_core -lpthread &&
    echo "CAF $((version / 10000)).$((version / 100 % 100)).$((version % 100))"
}

build_actix() {
  cargo build --release --locked --manifest-path "$from/actix/Cargo.toml" --target-dir "$to/actix" &&
    ln -sf actix/release/actix_peer "$to/actix_peer" &&
    echo "Actix $(sed -n 's/^actix = "=\(.*\)"/\1/p' "$from/actix/Cargo.toml") ($(rustc --version | cut -d' ' -f1,2))"
}

build_protoactor() { build_protoactor_program . protoactor_peer; }
build_protoactor_remote() { build_protoactor_program ./remote protoactor_remote_peer; }
build_protoactor_program() {
  local commit_date
  commit_date=$(sed -n 's/.*protoactor-go v0.0.0-\(.\{8\}\).*/\1/p' "$from/protoactor/go.mod")
  go build -C "$from/protoactor" -o "$to/$2" "$1" && echo "proto.actor $commit_date ($(go env GOVERSION))"
}

build_etcd() {
  go build -C "$from/etcd" -o "$to/etcd_peer" . && "$to/etcd_peer" --version | sed -n 's/^etcd Version:/etcd/p'
}

build_nats() {
  go build -C "$PWD/bench/peers/nats" -o "$to/nats_peer" github.com/nats-io/nats-server/v2 || return
  "$to/nats_peer" --version | sed -n 's/^nats-server: v/NATS /p' | grep .
}

# Debian 12 has no Valkey, so it comes from conda-forge where possible.
build_valkey() {
  if [[ ! -e $to/valkey_peer ]] && command -v micromamba >/dev/null; then
    rm -rf "$to/valkey"
    micromamba create --yes --prefix "$to/valkey" --override-channels --channel conda-forge valkey-server=9.1 >&2 &&
      ln -sf valkey/bin/valkey-server "$to/valkey_peer" || return
  elif [[ ! -e $to/valkey_peer ]]; then
    ln -sf "$(command -v valkey-server)" "$to/valkey_peer"
  fi
  "$to/valkey_peer" --version | sed -n 's/.* v=\([^ ]*\).*/Valkey \1/p' | grep .
}

# aetcd and the Python SDK share a virtual environment, and so one grpcio. The SDK is that of the current directory.
build_aetcd() {
  local python=$to/aetcd/bin/python
  if [[ $install == yes ]]; then
    python3 -m venv "$to/aetcd" >&2 && "$python" -m pip install --quiet aetcd==1.0.0 xxhash >&2 || return
  fi
  # shellcheck disable=SC2016  # the script expands its own arguments
  printf '#!/usr/bin/env bash\nPYTHONPATH=clients/python exec "${0%%/*}/aetcd/bin/python" -B %s "$@"\n' \
    bench/messaging/handlers/key_calls.py >"$to/aetcd_peer" &&
    chmod +x "$to/aetcd_peer" &&
    "$python" -c 'import platform; from importlib.metadata import version
print("aetcd", version("aetcd"), "on Python", platform.python_version(), "with grpcio", version("grpcio"))'
}

build_go_clients() {
  go build -C "$PWD/bench/messaging" -o "$to/go_clients_peer" . && echo "Go clients ($(go env GOVERSION))"
}

build_pekko() { build_pekko_program pekko PekkoPeer Pekko -XX:InitialRAMPercentage=25; }
# Three of these share the machine.
build_pekko_sharding() {
  build_pekko_program pekko_sharding PekkoShardingPeer 'Pekko Cluster Sharding' '-Xms1g -Xmx1g'
}

# Takes the peer's name, its main class, its title, and flags for Java. $JAVA names the Java that runs the program. By
# default that is the newest one: Pekko is twice as fast on Java 25 as on Java 17.
build_pekko_program() {
  local java flags="-XX:+UseParallelGC $4"
  # Newer versions warn of what Pekko does with memory.
  flags+=' -Dsun.misc.unsafe.memory.access=allow'
  mvn --batch-mode --file "$from/$1" -Dto="$to/$1" compile dependency:copy-dependencies >&2 || return
  java=${JAVA:-$(
    for java in "$(command -v java)" /usr/lib/jvm/*/bin/java; do echo "$(java_version "$java") $java"; done |
      sort -V | tail -n 1 | cut -d' ' -f2-
  )}
  printf '#!/usr/bin/env bash\nexec %q %s -cp %q %s "$@"\n' \
    "$java" "$flags" "$to/$1/classes:$to/$1/lib/*" "$2" >"$to/$1_peer" &&
    chmod +x "$to/$1_peer" &&
    echo "$3 $(sed -n 's,.*<pekko.version>\(.*\)</.*,\1,p' "$from/$1/pom.xml") (Java $(java_version "$java"))"
}
java_version() { "$1" -version 2>&1 | sed -n 's/.* version "\([^"]*\)".*/\1/p'; }
