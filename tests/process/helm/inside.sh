#!/usr/bin/env bash
# The part of cluster.sh that runs in the cluster's namespaces. Through `cluster.sh enter`, a test can also run:
#   /scripts/inside.sh cut-power N   kills every process of the machine N, and unplugs it
#   /scripts/inside.sh s3            starts an S3 server at 10.200.0.1:8333, with the identities in /share/s3.json
#
# The control plane, DNS and S3 are at 10.200.0.1. A machine is a further set of namespaces on the same bridge. Machine N
# is the Kubernetes node machineN, at 10.200.0.(10+N), with its pods in 10.244.N.0/24. All logs are in /share/logs.
set -euo pipefail
[[ $1 == boot && $$ == 1 || -e /state/contained ]] || { echo 'error: run this through cluster.sh' >&2; exit 2; }
# shellcheck source=tests/process/helm/cgroups.sh
source "$(dirname "$0")/cgroups.sh"
control=10.200.0.1

spawn() { "${@:2}" </dev/null &>>"/share/logs/$1.log" & }
stay() { while :; do sleep 3600; done; }

await() {
  local deadline=$((SECONDS + 300))
  until "$@" &>/dev/null; do
    ((SECONDS < deadline)) || { "$@"; return; }
    sleep 0.5
  done
}

# Mounts /proc and /sys below $1. Only this network namespace's settings and this cgroup namespace's groups are writable.
mount_kernel_files() {
  local setting file controller
  mount -t proc proc "$1/proc"
  mount --bind "$1/proc/sys" "$1/proc/sys"
  mount --bind "$1/proc/sys/net" "$1/proc/sys/net"
  mount -o remount,bind,ro "$1/proc/sys"
  [[ ! -e $1/proc/sysrq-trigger ]] || mount --bind /dev/null "$1/proc/sysrq-trigger"
  # A kubelet starts only with these values, which belong to the whole kernel. It reads them from private files.
  for setting in kernel/keys/root_maxbytes=25000000 kernel/keys/root_maxkeys=1000000 kernel/panic=10 \
    kernel/panic_on_oops=1 vm/overcommit_memory=1 vm/panic_on_oom=0; do
    file=$(mktemp --tmpdir="$1/run")
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "$1/proc/sys/${setting%=*}"
  done
  mount -t sysfs -o ro sysfs "$1/sys"
  mount -t tmpfs -o mode=755 cgroups "$1/sys/fs/cgroup"
  for controller in "${controllers[@]}"; do
    mkdir "$1/sys/fs/cgroup/$controller"
    mount -t cgroup -o "${controller/systemd/none,name=systemd}" cgroup "$1/sys/fs/cgroup/$controller"
  done
}

# Replaces the root by a tmpfs, in which the real /usr is read-only. Takes WORK, TOOLS and RUNTIME.
change_root() {
  local root=$1/root name
  mkdir -p "$root" "$1/share/logs"
  mount -t tmpfs -o size=4g,mode=755 root "$root"
  cd "$root"
  mkdir -p dev/{pts,shm} etc old proc run scripts share state sys tmp tools usr var/{lib,log} volumes
  for name in bin lib lib64 sbin; do ln -s "usr/$name" "$name"; done
  ln -s /run var/run
  mount -t overlay -o "ro,lowerdir=$3/usr:/usr" usr usr
  mount --bind -o ro "$2" tools
  mount --bind -o ro "$(dirname "$0")" scripts
  mount --bind "$1/share" share

  cp -a /dev/{full,null,random,tty,urandom,zero} dev/
  mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
  ln -s pts/ptmx dev/ptmx
  ln -s null dev/kmsg
  ln -s /proc/self/fd dev/fd
  for name in 0:stdin 1:stdout 2:stderr; do ln -s "fd/${name%:*}" "dev/${name#*:}"; done

  cp -a /etc/{alternatives,protocols} etc/
  cp -L /etc/os-release etc/
  echo 'root:x:0:0::/state:/bin/bash' >etc/passwd
  echo 'root:x:0:' >etc/group
  echo '127.0.0.1 localhost control' >etc/hosts
  ln -s /run/machine-id etc/machine-id
  ln -s /proc/self/mounts etc/mtab
  touch etc/resolv.conf state/contained

  mount_kernel_files "$root"
  pivot_root . old
  umount --lazy /old
}

# All components share one certificate and one token.
start_control_plane() {
  local token
  token=$(openssl rand -hex 16)
  echo "$token,admin,admin,system:masters" >tokens.csv
  openssl req -config /dev/null -x509 -newkey rsa:2048 -nodes -days 1 -keyout key.pem -out cert.pem -subj /CN=control \
    -addext "subjectAltName=IP:$control" -addext basicConstraints=CA:true
  cat >kubeconfig <<END
clusters: [{name: test, cluster: {server: "https://$control:6443", certificate-authority: /state/cert.pem}}]
users: [{name: test, user: {token: "$token"}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
current-context: test
END
  chmod 600 kubeconfig
  spawn etcd etcd --data-dir=etcd --unsafe-no-fsync --log-level=warn
  spawn apiserver kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address="$control" \
    --tls-cert-file=cert.pem --tls-private-key-file=key.pem --token-auth-file=tokens.csv --authorization-mode=RBAC \
    --service-account-issuer=test --service-account-key-file=cert.pem --service-account-signing-key-file=key.pem \
    --service-cluster-ip-range=10.96.0.0/16 --kubelet-preferred-address-types=InternalIP
  await kubectl get --raw=/readyz
  spawn controllers kube-controller-manager --kubeconfig=kubeconfig --leader-elect=false --secure-port=0 \
    --root-ca-file=cert.pem --service-account-private-key-file=key.pem --flex-volume-plugin-dir=/state/flex
  spawn scheduler kube-scheduler --kubeconfig=kubeconfig --leader-elect=false --secure-port=0
  spawn volumes python3 /scripts/volumes.py
}

# For 30 s after a pod has moved, its name still leads to its old address. Names outside the cluster do not exist.
start_dns() {
  cat >Corefile <<END
cluster.local:53 {
  bind $control
  kubernetes cluster.local {
    kubeconfig /state/kubeconfig test
    ttl 30
  }
  cache 30
}
.:53 {
  bind $control
  template ANY ANY {
    rcode NXDOMAIN
  }
}
END
  spawn dns coredns -conf Corefile
}

power_on() {
  local name=machine$1 controller
  mkdir -p "/state/$name"/{cni,lib,log}
  ip netns add "$name"
  ip link add "$name" type veth peer name eth0 address "02:00:00:00:01:0$1" netns "$name"
  ip link set "$name" master lan up
  ip route add "10.244.$1.0/24" via "10.200.0.$((10 + $1))"
  (
    for controller in "${controllers[@]}"; do
      create_cgroup "/sys/fs/cgroup/$controller/$name"
      echo "$BASHPID" >"/sys/fs/cgroup/$controller/$name/cgroup.procs"
    done
    exec setsid nsenter --net="/run/netns/$name" \
      unshare --mount --propagation=slave --pid --uts --ipc --cgroup --kill-child bash "$0" machine "$1"
  ) </dev/null &>>"/share/logs/$name.log" &
  echo $! >"/state/$name/pid"
}

connect_machine() {
  local other
  ip link set lo up
  ip address add "10.200.0.$((10 + $1))/24" dev eth0
  ip link set eth0 up
  ip route add default via "$control"
  for other in {1..9}; do
    ((other == $1)) || ip route add "10.244.$other.0/24" via "10.200.0.$((10 + other))"
  done
  # A packet for a pod that is gone gets no answer, which is harder on its sender than a refusal.
  ip route add blackhole "10.244.$1.0/24"
  echo 1 >/proc/sys/net/ipv4/ip_forward
  cat >cni/pods.conflist <<END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [
  {"type": "ptp", "ipam": {"type": "host-local", "subnet": "10.244.$1.0/24", "routes": [{"dst": "0.0.0.0/0"}]}}]}
END
}

start_kubelet() {
  local name=machine$1 archive
  # Root may lack the capability to lower a process's OOM score.
  cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
grpc.address = "$PWD/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "registry.example.com/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "/usr/lib/cni", conf_dir = "$PWD/cni"}
END
  cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix://$PWD/containerd.sock
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDNS: [$control]
clusterDomain: cluster.local
resolvConf: ""
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
protectKernelDefaults: true
makeIPTablesUtilChains: false
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
volumePluginDir: /var/lib/flex
evictionHard: {memory.available: "0%", nodefs.available: "0%", nodefs.inodesFree: "0%", imagefs.available: "0%"}
imageGCHighThresholdPercent: 100
END
  spawn "$name-containerd" containerd --config=containerd.toml
  await ctr --address=containerd.sock version
  for archive in /share/images/*.tar; do ctr --address=containerd.sock --namespace=k8s.io images import "$archive"; done
  spawn "$name-kubelet" kubelet --config=kubelet.yaml --kubeconfig=/state/kubeconfig --node-ip="10.200.0.$((10 + $1))" \
    --node-labels="topology.kubernetes.io/zone=zone$((($1 - 1) % 3 + 1))"
  # With these zeros, kube-proxy leaves the kernel's connection tracking as it is.
  spawn "$name-proxy" kube-proxy --kubeconfig=/state/kubeconfig --proxy-mode=nftables --cluster-cidr=10.244.0.0/16 \
    --oom-score-adj=0 --conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0
}

case $1 in
  boot)
    change_root "$2" "$4" "$5"
    exec bash /scripts/inside.sh control "$3"
    ;;
  control)
    cd /state
    hostname control
    # The machines must see the volumes that are mounted later.
    mount --bind /volumes /volumes
    mount --make-shared /volumes
    ip link set lo up
    ip link add lan address 02:00:00:00:00:01 type bridge
    ip address add "$control/24" dev lan
    ip link set lan up
    start_control_plane
    start_dns
    for ((number = 1; number <= $2; number++)); do power_on "$number"; done
    for ((number = 1; number <= $2; number++)); do await kubectl wait --for=condition=Ready "node/machine$number"; done
    touch /share/ready
    stay
    ;;
  machine)
    cd "/state/machine$2"
    hostname "machine$2"
    umount --lazy /sys /run/netns
    mount -t tmpfs -o mode=755 run /run
    mount_kernel_files ''
    mount --bind lib /var/lib
    mount --bind log /var/log
    mount --make-rshared /
    printf '%032d\n' "$2" >/run/machine-id
    connect_machine "$2"
    start_kubelet "$2"
    stay
    ;;
  cut-power)
    ip link delete "machine$2"
    kill -KILL "$(<"/state/machine$2/pid")"
    ;;
  s3)
    mkdir /state/s3
    spawn s3 setsid weed server -dir=/state/s3 -ip="$control" -ip.bind="$control" -master.telemetry=false \
      -master.volumeSizeLimitMB=64 -volume.max=32 -s3 -s3.config=/share/s3.json
    await curl --silent "http://$control:8333/"
    ;;
esac
