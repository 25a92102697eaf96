# shellcheck shell=bash disable=SC2034,SC2154  # ./run sources this file, beside those that share its variables
# Installs Debian's packages, and selects the build cache.

# Debian's packages by use; see docs/internals/building.md. All that is compiled against is in for_build, even
# GoogleTest: these versions are the key of the build cache, which must be the same for every verb.
for_build=(
  bazel-bootstrap bazel-rules-cc bazel-skylib bazel-platforms bazel-rules-java bazel-rules-proto g++
  libgrpc++-dev protobuf-compiler protobuf-compiler-grpc libprotobuf-dev libabsl-dev libgoogle-glog-dev
  librocksdb-dev libxxhash-dev libtomlplusplus-dev libedit-dev libjemalloc-dev libnghttp2-dev libhwloc-dev
  libmicrohttpd-dev libwslay-dev prometheus-cpp-dev nlohmann-json3-dev zlib1g-dev libarchive-dev libgtest-dev libgmock-dev
)
for_test=(strace python3-grpcio python3-protobuf python3-pexpect python3-websockets netcat-openbsd curl openssl)
for_lint=(clang-tidy-22 python3-venv shellcheck)
# A browser, Prometheus and etcd, which test the programs from outside: 220 MB, so only ./run gate installs them.
for_looks=(chromium chromium-driver python3-selenium prometheus etcd-server etcd-client)
# The gate's fuzzing engine, the compiler for h2spec and Porcupine unless Go is there already, and network partitions.
for_fuzz=(libfuzzer-14-dev)
for_go=(golang-go)
for_locks=(clang-14)
for_sdks=(python3-venv chromium chromium-driver python3-selenium libnss3-tools)
for_partitions=(iproute2)
for_package=(ca-certificates dpkg-dev patchelf python3 python3-venv)
# Debian's npm conflicts with a Node.js from elsewhere.
command -v npm >/dev/null || for_package+=(npm)
for_arm64=(g++-aarch64-linux-gnu qemu-user)
for_deploy=(debootstrap dnsmasq-base iproute2 python3-yaml systemd)
for_debian13=(debootstrap git)

debian_release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release 2>/dev/null || true)
case $debian_release in
  # The linker that Bazel prefers has a package of its own there. Its versions of clang-format format differently.
  trixie) for_build+=(binutils-gold) ;;
  # Only earlier commits need grpc-proto; ./run bench --beside and tests/process/mixed_cluster.sh build those.
  *) for_build+=(grpc-proto) for_lint+=(clang-format-14) ;;
esac
# For deploy/packaging/runtime.py.
[[ $debian_release != bookworm ]] || for_package+=(libstdc++-12-pic)

# Prints those of the packages "$@" that are not installed. dpkg-query also lists a package that was removed.
missing_packages() {
  local -A installed=()
  local name state
  while read -r name state; do
    [[ $state != installed ]] || installed[$name]=1
  done < <(dpkg-query -W -f='${Package} ${db:Status-Status}\n' "$@" 2>/dev/null || true)
  for name in "$@"; do
    [[ -n ${installed[$name]:-} ]] || echo "$name"
  done
}

# Makes sure that the packages "$@" are installed, and selects the build cache for their versions. Touches the network
# only when one is missing.
packages() {
  begin packages
  local missing
  mapfile -t missing < <(missing_packages "$@")
  if ((${#missing[@]} > 0)); then install_packages "${missing[@]}"; fi
  finish ok "$# present"
  select_compiler
  select_cache
}

select_compiler() {
  local rc=.troupe/compiler.bazelrc
  case $debian_release/$HOSTTYPE in
    trixie/x86_64) echo 'build --config=gcc14_x86' >"$rc" ;;
    */aarch64) echo 'build --config=gnu_ld' >"$rc" ;;
    *) rm -f "$rc" ;;
  esac
}

# Sets cache_root and build_cache, and points Bazel at the latter. Without a usable cache, Bazel gets none, and the
# linters keep their files in the checkout.
cache_root='' build_cache=''
select_cache() {
  local max_mib=${TROUPE_CACHE_MIB:-10240} rc=.troupe/cache.bazelrc
  [[ $max_mib =~ ^[1-9][0-9]{0,8}$ ]] || fail "TROUPE_CACHE_MIB=${max_mib@Q}: not a number of MiB, such as 10240" 2
  cache_root=${TROUPE_CACHE_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/troupe}
  if [[ $cache_root != off ]]; then
    if build_cache=$(tools/build_cache.sh "$cache_root/build" "$max_mib" "${for_build[@]}" 2>.troupe/cache.log); then
      printf 'build --disk_cache="%s"\n' "${build_cache//[\\\"]/\\&}" >"$rc"
      return
    fi
    say "note: building without a cache: ${cache_root@Q} is not usable (see .troupe/cache.log); set TROUPE_CACHE_DIR"
  fi
  rm -f "$rc"
  cache_root=$PWD/.troupe build_cache=$PWD/.troupe
}

install_packages() {
  local install=(apt-get install -y --no-install-recommends "$@")
  local root=()
  among "$debian_release" bookworm trixie || say "warning: ./run needs the packages of Debian 12 or 13. $use_docker"
  [[ $debian_release != trixie || $* != *-14* ]] || fail 'this command needs LLVM 14, which only Debian 12 has' 2
  if ((EUID != 0)); then
    command -v sudo >/dev/null || refuse_to_install "$# packages are missing, and this needs root or sudo" "${install[*]}"
    root=(sudo)
  fi
  local clear=''
  [[ ! -t 2 ]] || clear=$'\r\e[K'
  say "${clear}[$step/$steps] $step_name  $# missing; reading the package lists (${root[*]:+sudo }apt-get update)"
  # A failed update is not the end: the lists and archives that are here already may do.
  "${root[@]}" apt-get update </dev/null >.troupe/apt.log 2>&1 || say 'apt-get update failed (no network?); going on with the lists at hand'
  local bytes=0 size
  while read -r _ _ size _; do
    bytes=$((bytes + size))
  done < <("${install[@]}" --print-uris -qq </dev/null 2>/dev/null | grep "^'" || true)
  say "[$step/$steps] $step_name  $# missing ($(((bytes + 999999) / 1000000)) MB). Will run: ${root[*]:+sudo }${install[*]}"
  if [[ $assume_yes == no && -t 0 ]]; then
    local answer=''
    read -r -p 'go on? [Y/n] ' answer || answer=n
    [[ $answer =~ ^([Yy]|[Yy]es)?$ ]] || refuse_to_install 'nothing was installed' "${install[*]}"
  fi
  watch .troupe/apt.log 's/^\(Unpacking\|Setting up\) \([^ ]*\).*/\1 \2/p'
  if ! "${root[@]}" env DEBIAN_FRONTEND=noninteractive "${install[@]}" </dev/null >>.troupe/apt.log 2>&1; then
    tail -n 20 .troupe/apt.log >&2
    fail 'apt-get install failed; the whole log is .troupe/apt.log'
  fi
  unwatch
}

refuse_to_install() {
  say "error: $1. Run this as root, then start again:"
  say "  apt-get update && $2"
  exit 2
}
