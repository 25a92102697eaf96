# shellcheck shell=bash disable=SC2034,SC2154  # ./run sources this file, beside those that share its variables
# Repeats a command of ./run in a Debian container where the host cannot build; see docs/internals/container.md.
# This file, and what it calls in others, must work in the bash 3.2 of macOS.

container_log=.troupe/container.log
# Bazel refuses a workspace with a space in its path.
container_checkout=${checkout// /_}
engine='' engine_info='' engine_problem='' container_user='' container_image='' container_flags=() network_flags=()
proxy_variables=(http_proxy https_proxy no_proxy HTTP_PROXY HTTPS_PROXY NO_PROXY)

has() { command -v "$1" >/dev/null; }
inside_a_container() { [[ -e /.dockerenv || -e /run/.containerenv || -n ${container:-}${KUBERNETES_SERVICE_HOST:-} ]]; }
may_install() { ((EUID == 0)) || { has sudo && [[ $(LC_ALL=C sudo -nv 2>&1 </dev/null) != *'may not run'* ]]; }; }

# Whether this is Debian 12 or 13, and has the packages or can get them.
host_can_build() {
  grep -qsx ID=debian /etc/os-release && grep -qE '^VERSION_ID="1[23]"' /etc/os-release || return 1
  local needed=("${for_build[@]}")
  [[ $verb != test ]] || needed+=("${for_test[@]}")
  [[ -z $(missing_packages "${needed[@]}") ]] || may_install
}

# Replaces this process with ./run "$@" in a container. Returns only if the command is to run on the host.
enter_container_if_needed() {
  local engines=${TROUPE_CONTAINER_ENGINE:-podman docker} remedy='Install Podman or Docker, and try again.'
  [[ -z ${TROUPE_IN_CONTAINER:-} ]] || return 0
  among "$engines" 'podman docker' podman docker none ||
    fail "TROUPE_CONTAINER_ENGINE=$engines: no such engine; there are: podman docker none" 2
  if [[ $engines == none ]]; then
    engines='' remedy='Unset TROUPE_CONTAINER_ENGINE to allow one.'
  elif [[ $force_container == yes ]]; then
    :
  elif host_can_build || [[ -n ${TROUPE_BAZEL:-} ]]; then
    engines='' remedy='Unset TROUPE_BAZEL, which selects a native build.'
  elif inside_a_container; then
    engines='' remedy='This is another container, so run the command on its host.'
  fi
  for engine in $engines; do
    has "$engine" || continue
    [[ -n $engine_problem ]] || : >"$container_log"
    if prepare_container "$@"; then exec_container "$@"; fi
    say "note: $engine $engine_problem: $(grep . "$container_log" | tail -n 1)"
    remedy="Start or repair $engine, and try again; its output is in $container_log."
  done
  if [[ $force_container == yes ]] || ((BASH_VERSINFO[0] < 5)) || ! has apt-get; then
    fail "./run needs a Debian container here. $remedy" 2
  fi
  [[ -z $engine_problem ]] || say "note: trying without a container; the engine's output is in $container_log"
  step=0
}

# Makes sure that the engine can run an image with the packages for ./run "$@". Otherwise sets engine_problem and fails.
prepare_container() {
  local status=0
  engine_problem='is not usable'
  select_user && select_flags && ensure_image || return 1
  # This run ends as soon as it has recorded the packages that it lacks; see request_packages.
  "$engine" run "${container_flags[@]}" --env=TROUPE_IN_CONTAINER=probe "$container_image" \
    "$container_checkout/run" "$@" </dev/null >>"$container_log" 2>&1 || status=$?
  engine_problem='cannot start the container'
  # The real run reports a usage error.
  among "$status" "$probe_done" 2 && ensure_image
}

# Sets container_user to the IDs whose files belong to the caller. Rootless engines and Docker Desktop map root to them,
# except that under WSL 2, Docker Desktop mounts the distribution's files with their real owners.
select_user() {
  local format='{{.SecurityOptions}} {{.OperatingSystem}}' deadline=()
  [[ $engine != podman ]] ||
    format='{{with .Host}}{{if .Security.Rootless}}rootless{{end}} {{.CgroupsVersion}}/{{.CgroupManager}}{{end}}'
  ! has timeout || deadline=(timeout --foreground 60)
  engine_info=$("${deadline[@]}" "$engine" info --format "$format" </dev/null 2>>"$container_log") || return 1
  case "$engine_info $(uname -r)" in
    *rootless*) container_user=0:0 ;;
    *'Docker Desktop'*[Mm]icrosoft*) container_user=$(id -u):$(id -g) ;;
    *'Docker Desktop'*) container_user=0:0 ;;
    *) container_user=$(id -u):$(id -g) ;;
  esac
}

# Mounts the directory $1 at $2, or at its own path.
share() {
  [[ $1 != *:* ]] || { echo "it cannot mount $1; use a path without a colon" >>"$container_log"; return 1; }
  container_flags+=("--volume=$1:${2:-$1}")
}

select_flags() {
  local name repository directory=$container_checkout
  [[ $caller_directory != "$checkout"/* ]] || directory+=${caller_directory#"$checkout"}
  # SELinux would deny access to the mounts, and relabelling would change the user's files.
  container_flags=(--rm --pull=never --log-driver=none --security-opt=label=disable "--user=$container_user"
    "--workdir=$directory" --env=USER=developer)
  # Bazel's sandbox mounts its own /proc.
  [[ $engine != podman ]] || container_flags+=('--security-opt=unmask=/proc/*')
  # With these cgroups, Podman allows 2,048 threads, which is few for tests on many cores.
  [[ $engine_info != *v2/systemd* ]] || container_flags+=(--pids-limit=-1)
  share "$checkout" "$container_checkout" || return 1
  if [[ -f .git ]] && repository=$(git rev-parse --git-common-dir 2>/dev/null); then
    share "$(cd "$repository" && pwd)" || return 1
  fi
  if [[ -f ${SSL_CERT_FILE:-} ]]; then
    container_flags+=("--volume=$SSL_CERT_FILE:/etc/host-ca.crt:ro")
    for name in SSL_CERT_FILE PIP_CERT NODE_EXTRA_CA_CERTS; do container_flags+=("--env=$name=/etc/host-ca.crt"); done
  fi
  # Only names are passed, because a command line would show tokens to other users.
  for name in ${!TROUPE_*} ${!ETCDCTL_*} "${proxy_variables[@]}" PIP_INDEX_URL NPM_CONFIG_REGISTRY GOPROXY NO_COLOR; do
    [[ -z ${!name:-} || $name == TROUPE_CACHE_DIR ]] || container_flags+=("--env=$name")
  done
  [[ -n ${TROUPE_BAZEL:-} ]] || container_flags+=("--env=TROUPE_BAZEL=$container_checkout/tools/container_bazel.sh")
  select_storage_and_network
}

# The container has a home of its own, so that its Bazel shares no server and no output with one on the host.
select_storage_and_network() {
  local home=/home/developer cache=/home/developer/.cache/troupe
  if [[ $(uname) == Linux ]]; then
    cache=${XDG_CACHE_HOME:-$HOME/.cache}/troupe
    [[ ${TROUPE_CACHE_DIR:-off} == off ]] || cache=$TROUPE_CACHE_DIR
    mkdir -p "$cache/container" || fail "$cache is not writable; set TROUPE_CACHE_DIR to a directory that is" 2
    cache=$(cd "$cache" && pwd) && share "$cache" || return 1
    home=$cache/container network_flags=(--network=host)
  else
    # Directories that are shared with the engine's virtual machine are slow, and ignore case.
    container_flags+=("--volume=troupe-home:$home")
  fi
  [[ ${TROUPE_CACHE_DIR:-} != off ]] || cache=off
  container_flags+=("${network_flags[@]}" "--env=HOME=$home" "--env=TROUPE_CACHE_DIR=$cache")
}

# Sets container_image, whose tag depends on all that goes into it, and builds it unless it exists.
ensure_image() {
  local more='' name flags status=0
  [[ ! -f $requested_packages ]] || more=$(sort -u "$requested_packages" | xargs)
  flags=("--build-arg=MORE_PACKAGES=$more" "--build-arg=USER_ID=${container_user%:*}")
  container_image=localhost/troupe-build:$(echo "${for_build[*]} ${for_quick[*]} ${for_test[*]} ${flags[*]}" |
    cat - tools/container.Dockerfile | cksum | cut -d' ' -f1)
  ! "$engine" image inspect "$container_image" </dev/null &>/dev/null || return 0
  for name in "${proxy_variables[@]}"; do
    [[ -z ${!name:-} ]] || flags+=("--build-arg=$name")
  done
  say "Building a Debian 12 image with $engine${more:+, adding $more}. Later runs reuse it."
  step=0 engine_problem='cannot build the image'
  begin image
  watch "$container_log" 's/.*Get:.*/downloading/p; s/.*Unpacking /installing /; s/^\(installing [^ ]*\).*/\1/p
    s/.*Setting up .*/configuring and saving/p'
  "$engine" build --force-rm "${network_flags[@]}" "${flags[@]}" --file=tools/container.Dockerfile \
    "--tag=$container_image" tools </dev/null >>"$container_log" 2>&1 || status=$?
  unwatch
  if ((status == 0)); then
    finish ok "$container_image"
  else
    finish FAILED "$container_image"
    # A package that cannot be installed must not block the commands that do not need it.
    rm -f "$requested_packages"
  fi
  return "$status"
}

exec_container() {
  # Docker Desktop accepts --network=host without that setting, and then uses the network of its virtual machine.
  if [[ $engine_info == *'Docker Desktop'* && ${#network_flags[@]} != 0 ]] && among "$verb" demo shell; then
    say "note: this host reaches the container's ports only if 'Enable host networking' is on in Docker Desktop's settings"
  fi
  # A container's terminal echoes its input and merges stderr into stdout, so it suits no pipe.
  if [[ -t 0 && -t 1 && -t 2 ]]; then
    # The default keys begin with Ctrl-P, which recalls a line at a prompt.
    container_flags+=(--interactive --tty '--detach-keys=ctrl-^,ctrl-^')
  elif among "$verb" demo shell; then
    container_flags+=(--interactive)
    [[ ! -t 1 ]] || container_flags+=(--env=TROUPE_DEMO_OUTPUT=table)
  fi
  exec "$engine" run "${container_flags[@]}" --env=TROUPE_IN_CONTAINER=yes "$container_image" \
    "$container_checkout/run" "$@"
}
