# shellcheck shell=bash disable=SC2034  # cluster.sh and inside.sh source this file
# The cgroup v1 hierarchies that a kubelet and runc use.
controllers=(blkio cpu cpuacct cpuset devices freezer memory pids systemd)

# A new cpuset has neither processors nor memory, and takes no process until it gets its parent's.
create_cgroup() {
  local file
  mkdir -p "$1"
  for file in cpuset.cpus cpuset.mems; do
    [[ ! -e $1/$file ]] || cat "$1/../$file" >"$1/$file"
  done
}
