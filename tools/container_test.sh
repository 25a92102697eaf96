#!/usr/bin/env bash
# Checks when ./run enters a container, and with which command lines. The engines are stand-ins; ./run long container
# uses a real one.
#   container_test.sh [BASH]    BASH runs ./run in the cases without apt; try version 3.2
set -euo pipefail

host_bash=${1:-$BASH}
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
clone="$scratch/my clone" mounted=${scratch// /_}/my_clone
mkdir -p "$clone/tools" "$scratch"/{bin,etc,run,main/.git}
cd "$(dirname "${BASH_SOURCE[0]}")/.."
cp run "$clone"
cp tools/*.sh tools/container.Dockerfile "$clone/tools"
cd "$clone"
# The cases decide what kind of host this is, and nobody is root.
sed -Ei "s,/(etc/os-release|[.]dockerenv|run/[.]containerenv),'$scratch'&,g; s/EUID == 0/0/" tools/container.sh
for tool in bash cat cksum cut dirname echo grep mkdir rm sed sleep sort tail touch xargs awk; do
  ln -s "$(PATH=/usr/bin:/bin type -P "$tool")" "$scratch/bin"
done

stand_in() {
  { echo '#!/usr/bin/env bash'; cat; } >"$scratch/bin/$1"
  chmod +x "$scratch/bin/$1"
}
stand_in id <<<'echo 501'
stand_in git <<<'echo ../main/.git'
stand_in apt-cache <<<':'
stand_in uname <<'UNAME'
if [[ ${1:-} == -r ]]; then echo "${RELEASE:-6.1.0}"; else echo "${KERNEL:-Linux}"; fi
UNAME
stand_in dpkg-query <<'DPKG'
printf '%s installed\n' "${@:3}" | grep -v "^${MISSING:-} "
DPKG
# It logs each call with its arguments in brackets.
engine() {
  stand_in "$1" <<'ENGINE'
echo "${0##*/} $1 $(printf '[%s]' "${@:2}")" >>calls
input=$(cat)
[[ "${0##*/} $1" != "${FAILS:-}" ]] || { echo 'it is broken' >&2; exit 125; }
case $* in
  info*) echo "${INFO:-}" ;;
  image*) grep -qsF -- "$3 " images ;;
  build*) echo "$*" >>images ;;
  *=probe*)
    until [[ $1 == localhost/* ]]; do shift; done
    TROUPE_IN_CONTAINER=probe MISSING=${IMAGE_LACKS:-} ./run "${@:3}" ;;
  *) echo "container$input"; exit "${EXIT:-0}" ;;
esac
ENGINE
}

failures=0
expect() {  # $1: the claim; $2...: the command that must succeed
  "${@:2}" || { echo "not so: $1"; tail -n 20 out err calls; failures=$((failures + 1)); }
}
# Runs ./run with the leading NAME=VALUE as its environment, and the rest as its arguments.
call() {
  local settings=(PATH="$scratch/bin" HOME="$scratch/home")
  while [[ $1 == *=* ]]; do settings+=("$1"); shift; done
  : >calls
  status=0
  timeout 60 env -i "${settings[@]}" "$host_bash" ./run "$@" >out 2>err || status=$?
}
# Prints where a command runs with the settings and flags "$@".
place() { call "$@" shell bash -c 'echo host'; cat out; }
# shellcheck disable=SC2317  # called through expect
ran_with() {
  local argument
  for argument in "$@"; do [[ $(tail -n 1 calls) == *"[$argument]"* ]] || return 1; done
}
count() { grep -c -- "$1" "${2:-calls}"; }
exec </dev/null

echo ID=fedora >"$scratch/etc/os-release"
call demo
expect 'without an engine, one line says what to install' \
  test "$status/$(cat err)" = '2/error: ./run needs a Debian container here. Install Podman or Docker, and try again.'
call help
expect 'help needs no engine' test "$status" = 0 -a -s out

engine docker
call demo --kep
expect 'a usage error starts no engine' test "$status/$(count 'nearest: --keep' err)/$(cat calls)" = 2/1/
call 'FAILS=docker build' demo
expect 'a failed build shows its cause' test "$status/$(count 'docker cannot build the image: it is broken' err)" = 2/1
call EXIT=3 https_proxy=secret TROUPE_TOKEN=secret ETCDCTL_USER=secret demo --keep <<<' input'
expect 'the command gets all input, and decides output and exit code' test "$status/$(cat out)" = '3/container input'
cache=$scratch/home/.cache/troupe
expect 'Docker runs it as the caller' ran_with --user=501:501 --security-opt=label=disable "$mounted/run][demo][--keep"
expect 'checkout and cache are mounted' ran_with "--volume=$clone:$mounted" "--volume=$cache:$cache" "--workdir=$mounted"
expect 'it has the network and its own home' ran_with --network=host "--env=HOME=$cache/container"
expect 'it gets the input and the settings' ran_with --interactive --env=https_proxy --env=TROUPE_TOKEN --env=ETCDCTL_USER
expect 'the build gets the proxy' grep -q '^docker build .*--build-arg=https_proxy' calls
expect 'there is no terminal, no secret, and no flag of Podman' test "$(count '--tty\|secret\|unmask')" = 0
call build
expect 'the image is built once, and a build reads no input' test "$status/$(count '^docker build\|--interactive')" = 0/0
sed -i 's/^for_test=(/&jq /' tools/packages.sh
call build
expect 'a changed package list rebuilds the image' test "$(count '^docker build')" = 1
call IMAGE_LACKS=patchelf package
expect 'a package that a command needs is added' test "$status/$(count 'MORE_PACKAGES=patchelf]')" = 0/1
expect 'the command runs in that image' ran_with "$(sed -n 's/.*--tag=\([^]]*\).*/\1/p' calls)"
call IMAGE_LACKS=dpkg-dev 'FAILS=docker build' package
expect 'a package that cannot be added blocks no other command' test "$status/$(place 'FAILS=docker build')" = 2/container
call 'INFO=[name=seccomp name=rootless]' shell troupe --help 'a b'
expect 'in rootless Docker, root is the caller' ran_with --user=0:0
expect 'the command of a shell keeps its arguments' ran_with 'shell][troupe][--help][a b'
expect 'only Docker Desktop gets a note about the network' test "$(count 'host networking' err)" = 0
call 'INFO=[name=seccomp] Docker Desktop' demo
expect 'in Docker Desktop, root is the caller' ran_with --user=0:0
expect 'its host network needs a setting' test "$(count 'Enable host networking' err)" = 1
call 'INFO=[name=seccomp] Docker Desktop' RELEASE=5.15.167.4-microsoft-standard-WSL2 demo
expect 'under WSL 2, it runs as the caller' ran_with --user=501:501
call KERNEL=Darwin demo
expect 'macOS builds in a volume' ran_with --volume=troupe-home:/home/developer
expect 'macOS has no host network' test "$(count --network)" = 0
touch .git
call TROUPE_CACHE_DIR=../cache demo
expect 'a worktree brings its repository' ran_with "--volume=$scratch/main/.git:$scratch/main/.git"
expect 'the cache can be moved' ran_with "--volume=$scratch/cache:$scratch/cache" "--env=TROUPE_CACHE_DIR=$scratch/cache"
call TROUPE_CACHE_DIR=a:b demo
expect 'a colon in a path is explained' test "$status/$(count 'without a colon' err)" = 2/1

engine podman
expect 'Podman is preferred' test "$(place)/$(count ^docker)" = container/0
call 'INFO=rootless v2/systemd' demo
expect 'its limit on threads is lifted' ran_with --user=0:0 --pids-limit=-1
expect 'Docker replaces a broken Podman' test "$(place 'FAILS=podman run')/$(count '^docker run')" = container/2
expect 'the engine can be chosen' test "$(place TROUPE_CONTAINER_ENGINE=docker)/$(count ^podman)" = container/0
call TROUPE_CONTAINER_ENGINE=lxc demo
expect 'an unknown engine is a usage error' test "$status/$(count 'no such engine' err)" = 2/1
rm "$scratch/bin/podman"

host_bash=$BASH
stand_in apt-get <<<'exit 1'
echo ID=ubuntu >"$scratch/etc/os-release"
expect 'Ubuntu prefers the container' test "$(place)" = container
for command in info build run; do
  rm -f images
  expect "it builds natively if docker $command fails" test "$(place "FAILS=docker $command")" = host
done
expect '--container has no fallback' test "$(place 'FAILS=docker info' --container)/$(count 'repair docker' err)" = /1
for setting in TROUPE_CONTAINER_ENGINE=none TROUPE_BAZEL=/bin/true container=oci; do
  expect "$setting starts no engine" test "$(place "$setting")/$(cat calls)" = host/
done
for marker in .dockerenv run/.containerenv; do
  touch "$scratch/$marker"
  expect "/$marker prevents nesting" test "$(place)" = host
  rm "$scratch/$marker"
done
expect 'its own container ignores --container' test "$(place TROUPE_IN_CONTAINER=yes --container)" = host

for version_and_place in 11/container 12/host 13/host; do
  printf 'ID=debian\nVERSION_ID="%s"\n' "${version_and_place%/*}" >"$scratch/etc/os-release"
  expect "Debian $version_and_place" test "$(place)" = "${version_and_place#*/}"
done
expect '--container works on Debian' test "$(place --container)" = container
expect 'Debian without packages and sudo uses the container' test "$(place MISSING=g++)" = container
stand_in sudo <<<'echo "Sorry, user ada may not run sudo on this host." >&2; exit 1'
expect 'so it does if sudo refuses the user' test "$(place MISSING=g++)" = container
stand_in sudo <<<'echo "sudo: a password is required" >&2; exit 1'
expect 'with sudo it builds natively' test "$(place MISSING=g++)" = host

((failures == 0)) && echo 'run enters a container where it should'
exit "$((failures > 0))"
