# shellcheck shell=bash disable=SC2034,SC2154  # ./run sources this file, beside those that share its variables
# Installs Debian's packages, and selects the build cache. The bash 3.2 of macOS must be able to source this file.

# Debian's packages by use; see docs/internals/building.md. All that is compiled against is in for_build, even
# GoogleTest: these versions are the key of the build cache, which must be the same for every verb.
# These libraries need a reason:
#   nghttp2, zlib    our gRPC server, and compressed requests
#   toml++, libedit  the config file, and line editing
#   libarchive       tar archives of backups, only in the CLI
#   zstd             compresses restore points; librocksdb-dev installs it
#   libunistring     UTF-8, and the width of text on a terminal
#   hwloc            cores and NUMA nodes, for pinned workers
#   libmicrohttpd    HTTP on our event loop; cpp-httplib needs a thread per connection
#   wslay            WebSocket framing, without I/O of its own
#   nlohmann-json    strict JSON; protobuf's parser accepts invalid escapes
#   libcrypt         bcrypt, for the passwords of etcd's users; libc6-dev installs it
#   jemalloc         glibc's malloc is slow when one thread frees what another allocated
for_build=(
  bazel-bootstrap bazel-rules-cc bazel-skylib bazel-platforms bazel-rules-java bazel-rules-proto g++ pkgconf
  libgrpc++-dev protobuf-compiler protobuf-compiler-grpc libprotobuf-dev libabsl-dev libgoogle-glog-dev
  librocksdb-dev libxxhash-dev libtomlplusplus-dev libedit-dev libjemalloc-dev libnghttp2-dev libhwloc-dev
  libmicrohttpd-dev libwslay-dev prometheus-cpp-dev nlohmann-json3-dev zlib1g-dev libarchive-dev libgtest-dev libgmock-dev
  libunistring-dev
)
# The lists name the first of these versions of LLVM. Where apt lacks it, as on Ubuntu, the next one takes its place.
llvm_versions=(22 21 20 19)
# The toolchain of --config=quick. It is no part of the cache key.
for_quick=(clang-22 lld-22)
for_test=(git strace python3-grpcio python3-protobuf python3-xxhash python3-pexpect python3-websockets)
for_test+=(netcat-openbsd curl openssl rclone)
# Unlike the package uwsgi, these start no service.
for_test+=(uwsgi-core uwsgi-plugin-python3)
for_lint=(clang-tidy-22 clang-format-14 git python3-venv shellcheck)
# A browser, Prometheus and etcd, which test the programs from outside: 220 MB, so only ./run gate installs them.
for_looks=(chromium chromium-driver python3-selenium prometheus etcd-server etcd-client)
# Clang's ASan, UBSan and libFuzzer, and the symbolizer for their reports.
for_sanitizers=(libclang-rt-22-dev llvm-22)
# The compiler for h2spec and Porcupine, unless Go is there already.
for_go=()
command -v go >/dev/null || for_go=(golang-go)
for_sdks=(python3-venv chromium chromium-driver python3-selenium libnss3-tools)
# etcd 3.4, for its snapshots. Its clients need Java for jetcd, and PostgreSQL for Patroni.
for_etcd=(etcd-client etcd-server)
for_etcd_clients=(default-jdk-headless maven postgresql python3-venv)
for_cmake=(cmake git make)
for_partitions=(iproute2)
for_debs=(dpkg-dev libstdc++-12-pic patchelf python3)
for_package=("${for_debs[@]}" ca-certificates python3-venv)
for_docs=(ca-certificates doxygen python3-venv)
# Debian's npm conflicts with a Node.js from elsewhere.
command -v npm >/dev/null || for_package+=(npm) for_docs+=(npm) for_etcd_clients+=(npm)
for_arm64=(g++-aarch64-linux-gnu qemu-user)
for_systems=(ca-certificates cmake dpkg-dev g++-mingw-w64-x86-64-posix make python3-venv tzdata wine wine64)
for_deploy=(debootstrap dnsmasq-base iproute2 python3-yaml systemd)
for_helm=(iproute2 netbase python3-yaml tzdata)
for_debian13=(debootstrap git)
for_image=(aardvark-dns debootstrap iproute2 iptables netavark podman runc)
for_container=(debootstrap)
for_old_commits=(grpc-proto)
# These are never installed, since that starts services; see unpack_packages.sh. Pebble and lego speak ACME.
unpacked_proxies=(haproxy nginx libnginx-mod-stream caddy pebble lego)
# Likewise for the container runtime of ./run long helm. rclone goes into its image.
unpacked_kubelets=(containerd containernetworking-plugins nftables rclone runc)

# These are installed only where apt has them. Without Clang, GCC compiles. Other versions of clang-format format
# differently. gold is a part of binutils in Debian 12, and only that release's tarball needs libstdc++-12-pic.
optional_packages=(clang-format-14 binutils-gold libstdc++-12-pic grpc-proto)
optional_packages+=("${llvm_versions[@]/#/clang-}" "${llvm_versions[@]/#/lld-}")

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

# Prints those of the packages "$@" that apt can install, according to the lists at hand.
available_packages() {
  LC_ALL=C apt-cache policy "$@" </dev/null 2>/dev/null |
    awk -F: '/^[^ ]/ { name = $1 } /^  Candidate:/ && !/[(]none[)]/ { print name }' || true
}

# Prints the packages "$@", with those of LLVM in the newest version that is installed or that apt can install.
with_newest_llvm() {
  local name version other
  for name in "$@"; do
    if [[ $name =~ ^(clang|lld|clang-tidy|libclang-rt|llvm)-([0-9]+)(-dev)?$ ]] && among "${BASH_REMATCH[2]}" "${llvm_versions[@]}"; then
      for version in "${llvm_versions[@]}"; do
        other=${name/[0-9][0-9]/$version}
        if [[ -z $(missing_packages "$other") || -n $(available_packages "$other") ]]; then
          name=$other
          break
        fi
      done
    fi
    echo "$name"
  done
}

all_optional() {
  local name
  for name in "$@"; do among "$name" "${optional_packages[@]}" || return 1; done
}

# Makes sure that the packages "$@" are installed, and selects the compiler and the build cache for their versions.
# Touches the network only when there is one to install.
packages() {
  begin packages
  local name wanted=() missing
  for name in "$@"; do among "$name" "${wanted[@]}" || wanted+=("$name"); done
  [[ -x /usr/bin/ld.gold ]] || wanted+=(binutils-gold)
  mapfile -t wanted < <(with_newest_llvm "${wanted[@]}")
  mapfile -t missing < <(missing_packages "${wanted[@]}")
  if ((${#missing[@]} > 0)) && { ! all_optional "${missing[@]}" || [[ -n $(available_packages "${missing[@]}") ]]; }; then
    [[ -z ${TROUPE_IN_CONTAINER:-} ]] || request_packages "${missing[@]}"
    install_packages "${missing[@]}"
    mapfile -t missing < <(with_newest_llvm "${missing[@]}")
    mapfile -t missing < <(missing_packages "${missing[@]}")
  fi
  end_if_probe
  finish ok "$((${#wanted[@]} - ${#missing[@]})) present"
  if among "${for_quick[0]}" "$@" && [[ -z $(installed_clang) ]]; then
    say "note: building with GCC; with Clang and lld ${llvm_versions[-1]} to ${llvm_versions[0]}, it takes half the time"
  fi
  select_cache
  select_compiler | replace_file .troupe/compiler.bazelrc
}

# Writes stdin to the file $1 in one step, because the gate's idle steps read Bazel's settings at any time.
replace_file() { cat >"$1.$$" && mv "$1.$$" "$1"; }

# Prints the newest Clang that is installed together with its linker, if any.
installed_clang() {
  local version
  for version in "${llvm_versions[@]}"; do
    [[ -n $(missing_packages "clang-$version" "lld-$version") ]] || { echo "clang-$version"; return; }
  done
}

select_compiler() {
  local clang
  clang=$(installed_clang)
  [[ $HOSTTYPE != aarch64 ]] || echo 'build --config=gnu_ld'
  if [[ -n $clang ]]; then
    # With these versions in the flags, an upgrade of Clang or of a library precompiles the headers again.
    echo "build:quick --config=clang --action_env=TROUPE_CLANG=$clang" \
      "--copt=-DTROUPE_CLANG=$(dpkg-query -W -f='${Version}' "$clang")/${build_cache##*/}"
  else
    echo 'build:quick --config=opt'
  fi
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
      printf 'build --disk_cache="%s"\n' "${build_cache//[\\\"]/\\&}" | replace_file "$rc"
      return
    fi
    say "note: building without a cache: ${cache_root@Q} is not usable (see .troupe/cache.log); set TROUPE_CACHE_DIR"
  fi
  rm -f "$rc"
  cache_root=$PWD/.troupe build_cache=$PWD/.troupe
}

# A container of ./run is discarded, so nothing is installed in it. container.sh first runs each command as a probe,
# which ends with this exit code, and then adds the packages in this file to the image.
probe_done=75 requested_packages=.troupe/container-packages
end_if_probe() { [[ ${TROUPE_IN_CONTAINER:-} != probe ]] || exit "$probe_done"; }

request_packages() {
  printf '%s\n' "$@" >>"$requested_packages"
  end_if_probe
  fail "the container lacks $*. The next ./run on the host adds that, so start again from there." 2
}

install_packages() {
  local root=() name available lacking=() chosen=()
  if ((EUID != 0)); then
    command -v sudo >/dev/null || { refuse_to_install "$# packages are missing, and this needs root or sudo" "$@"; return; }
    root=(sudo)
  fi
  local clear=''
  [[ ! -t 2 ]] || clear=$'\r\e[K'
  say "${clear}[$step/$steps] $step_name  $# missing; reading the package lists (${root[*]:+sudo }apt-get update)"
  # A failed update is not the end: the lists and archives that are here already may do.
  "${root[@]}" apt-get update </dev/null >.troupe/apt.log 2>&1 || say 'apt-get update failed (no network?); going on with the lists at hand'
  # The new lists may have another version of LLVM.
  mapfile -t available < <(with_newest_llvm "$@")
  set -- "${available[@]}"
  mapfile -t available < <(available_packages "$@")
  for name in "$@"; do
    if among "$name" "${available[@]}"; then chosen+=("$name"); else all_optional "$name" || lacking+=("$name"); fi
  done
  ((${#lacking[@]} == 0)) || fail "apt has no package ${lacking[*]}.
Debian 12 has all that ./run needs, if its main and security sources are enabled and reachable; see .troupe/apt.log.
Elsewhere, install Podman or Docker, and ./run builds in a debian:12 container." 2
  set -- "${chosen[@]}"
  (($# > 0)) || return 0
  local install=(apt-get install -y --no-install-recommends "$@") bytes=0 size
  while read -r _ _ size _; do
    bytes=$((bytes + size))
  done < <("${install[@]}" --print-uris -qq </dev/null 2>/dev/null | grep "^'" || true)
  say "[$step/$steps] $step_name  $# missing ($(((bytes + 999999) / 1000000)) MB). Will run: ${root[*]:+sudo }${install[*]}"
  if [[ $assume_yes == no && -t 0 ]]; then
    local answer=''
    read -r -p 'go on? [Y/n] ' answer || answer=n
    among "$answer" '' y Y yes Yes || { refuse_to_install 'nothing was installed' "$@"; return; }
  fi
  watch .troupe/apt.log 's/^\(Unpacking\|Setting up\) \([^ ]*\).*/\1 \2/p'
  if ! "${root[@]}" env DEBIAN_FRONTEND=noninteractive "${install[@]}" </dev/null >>.troupe/apt.log 2>&1; then
    tail -n 20 .troupe/apt.log >&2
    all_optional "$@" || fail 'apt-get install failed; the whole log is .troupe/apt.log'
  fi
  unwatch
}

# Ends with the reason $1 and the command that installs the packages "$2"..., unless all of them are optional.
refuse_to_install() {
  local name available remedy='apt-get update && apt-get install -y --no-install-recommends'
  mapfile -t available < <(available_packages "${@:2}")
  for name in "${@:2}"; do
    if ! all_optional "$name" || among "$name" "${available[@]}"; then remedy+=" $name"; fi
  done
  if all_optional "${@:2}"; then
    say "note: going on without optional packages. To get them, run this as root: $remedy"
    return
  fi
  say "error: $1. Run this as root, then start again:"
  say "  $remedy"
  say 'With Podman or Docker, ./run --container needs none of them.'
  exit 2
}
