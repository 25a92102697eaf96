#!/usr/bin/env bash
# Runs Kubernetes with several kubelets on one machine. It needs root and cgroup v1.
#   cluster.sh up WORK MACHINES TOOLS RUNTIME   prints "ready", and runs until its standard input ends or it gets a signal
#   cluster.sh enter WORK COMMAND...            runs a command inside, where WORK/share is /share and its directory
# TOOLS comes from `deploy_tools.sh DIR kubelets`, and RUNTIME from `unpack_packages.sh DIR kubelets`. WORK/share/images
# has the archives that each machine loads, among them that of the pause image.
#
# A kubelet changes mounts, routes, firewall rules, cgroups and sysctls, so the cluster is contained: it has its own mount,
# network, PID, UTS, IPC and cgroup namespaces, no interface leads outside, and /sys and /proc/sys are read-only. Of this
# machine's files, it can write only to WORK/share. inside.sh sets that up.
set -euo pipefail
here=$(dirname "$(realpath "$0")") work=$(realpath "$2")
environment=(PATH=/tools/bin:/share/bin:/usr/sbin:/usr/bin HOME=/state KUBECONFIG=/state/kubeconfig PYTHONDONTWRITEBYTECODE=1)
# shellcheck source=tests/process/helm/cgroups.sh
source "$here/cgroups.sh"

# The cluster's cgroups lie below the caller's, whose limits therefore still apply.
create_cgroups() {
  local controller parent group
  for controller in "${controllers[@]}"; do
    parent=/sys/fs/cgroup/$controller$(sed -nE "s/^[0-9]+:(.*[=,])?$controller(,[^:]*)?://p" /proc/self/cgroup)
    [[ -e $parent/tasks ]] || { echo "error: the cgroup v1 hierarchy $controller is missing" >&2; exit 1; }
    group=${parent%/}/troupe-helm-$$
    create_cgroup "$group"
    echo "$group" >>"$work/cgroups"
    [[ $controller != memory ]] || echo 7G >"$group/memory.limit_in_bytes"
  done
}

join_cgroups() {
  local group
  while read -r group; do echo "$BASHPID" >"$group/cgroup.procs"; done <"$work/cgroups"
}

take_down() {
  local group deadline=$((SECONDS + 60))
  trap '' HUP INT TERM
  # unshare takes the first process of the PID namespace with it, and so every process and mount inside.
  # shellcheck disable=SC2046  # there is one job or none
  { kill -KILL $(jobs -pr) || true; wait; } 2>/dev/null
  while read -r group; do
    until [[ ! -e $group ]] || find "$group" -depth -type d -delete 2>/dev/null; do
      ((SECONDS < deadline)) || { echo "error: cannot remove $group" >&2; exit 1; }
      sleep 0.2
    done
  done <"$work/cgroups"
  rm -f "$work"/{cgroups,pid,share/ready}
}

case $1 in
  up)
    (set -o noclobber; : >"$work/cgroups")
    trap take_down EXIT
    trap 'exit 1' HUP INT TERM
    create_cgroups
    # With --pdeathsig, the cluster also ends if this script is killed.
    (
      join_cgroups
      exec setsid setpriv --pdeathsig=KILL env -i "${environment[@]}" \
        unshare --mount --net --pid --uts --ipc --cgroup --kill-child bash "$here/inside.sh" boot "$work" "${@:3}"
    ) </dev/null &>"$work/boot.log" &
    echo $! >"$work/pid"
    until [[ -e $work/share/ready ]]; do
      kill -0 $! 2>/dev/null || { tail -n 30 "$work/boot.log" >&2; exit 1; }
      sleep 0.2
    done
    echo ready
    while read -r; do :; done
    ;;
  enter)
    pid=$(<"$work/pid")
    first=$(<"/proc/$pid/task/$pid/children")
    join_cgroups
    exec nsenter --target="${first% }" --mount --net --pid --uts --ipc --cgroup --root --wdns=/share \
      /usr/bin/env -i "${environment[@]}" "${@:3}"
    ;;
esac
