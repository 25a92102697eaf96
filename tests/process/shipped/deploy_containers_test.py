"""Runs the command lines of the Kubernetes manifests and the Compose file without a container engine.

The image is a bare Debian 13 root after the last stage of the Dockerfile. A container is a read-only view of it, with a
network namespace and a new address at each start. dnsmasq is the cluster's DNS.
"""

import base64
import http.client
import itertools
import json
import os
import re
import shlex
import signal
import subprocess

import node
import sandbox
import yaml
from sandbox import CHECKOUT, run

DEPLOY = CHECKOUT / "deploy"
MANUAL = (CHECKOUT / "docs/operating/deployment.md").read_text()
GATEWAY = "10.77.0.1"
NUMBERS = itertools.count(2)
IMAGE = None


class Image:
    def __init__(self):
        self.root = sandbox.bare_root("IMAGE_ROOT")
        self.env = {}
        stage = (DEPLOY / "Dockerfile").read_text().replace("\\\n", "").rpartition("\nFROM ")[2]
        self.base = stage.split()[0]
        for instruction, value in re.findall(r"^([A-Z]+) (.*)$", stage, re.MULTILINE):
            if instruction == "RUN":
                if mount := re.match(r"--mount=type=bind,from=build,source=/src/(\S+),target=(\S+)", value):
                    self.root.bind(CHECKOUT / mount[1], mount[2], read_only=True)
                    value = value[mount.end():]
                self.root.run("sh", "-c", value)
            elif instruction == "ENV":
                self.env.update(each.split("=", 1) for each in value.split())
            else:
                assert instruction in ("USER", "WORKDIR", "ENTRYPOINT", "EXPOSE"), instruction
                setattr(self, instruction.lower(), value)
        self.entrypoint = json.loads(self.entrypoint)


def setUpModule():
    global IMAGE
    sandbox.mount_scratch()
    IMAGE = Image()
    (IMAGE.root / "/etc/hosts").write_text("127.0.0.1 localhost\n")
    sandbox.leave_the_network()
    # Without an address of its own, a bridge borrows that of a port, and changes it when the port is deleted.
    run("ip", "link", "add", "bridge0", "address", "02:00:00:00:00:01", "type", "bridge")
    run("ip", "address", "add", f"{GATEWAY}/24", "dev", "bridge0")
    run("ip", "link", "set", "bridge0", "up")


class Container:
    def __init__(self, hostname, mounts, env, user=None, search=""):
        """`mounts` has the source, the target, and whether it is read-only."""
        number = next(NUMBERS)
        self.hostname, self.namespace, self.address = hostname, f"c{number}", f"10.77.0.{number}"
        self.options = {"user": user or IMAGE.user, "cwd": IMAGE.workdir, "env": {**IMAGE.env, **env}}
        path = sandbox.new_directory()
        run("mount", "--bind", "--read-only", IMAGE.root.path, path)
        self.root = sandbox.Root(path)
        resolver = sandbox.new_directory() / "resolv.conf"
        resolver.write_text(f"nameserver {GATEWAY}\n" + (f"search {search}\noptions ndots:5\n" if search else ""))
        for mount in [*mounts, (resolver, "/etc/resolv.conf", True)]:
            self.root.bind(*mount)
        run("ip", "netns", "add", self.namespace)
        run("ip", "link", "add", self.namespace, "up", "master", "bridge0", "type", "veth",
            "peer", "eth0", "netns", self.namespace)
        run("ip", "-netns", self.namespace, "-batch", "-",
            stdin=f"address add {self.address}/24 dev eth0\nlink set eth0 up\nlink set lo up\n")

    def command(self, *arguments):
        return ["ip", "netns", "exec", self.namespace, "unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"',
                self.hostname, *self.root.command(*arguments, **self.options)]

    def unplug(self):
        """Packets to the address of a deleted pod get no answer, not even a refusal."""
        run("ip", "link", "delete", self.namespace)


class NetworkTest(sandbox.SandboxTest):
    def setUp(self):
        super().setUp()
        self.records = {}
        self.hosts = sandbox.new_directory() / "hosts"
        self.hosts.touch()
        self.dns = self.spawn("dnsmasq", [
            "dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--log-facility=-", "--pid-file=",
            "--no-resolv", "--no-hosts", "--local=/#/", f"--addn-hosts={self.hosts}", f"--listen-address={GATEWAY}",
        ])
        node.wait_until("dnsmasq has started", self.dns_loads)

    def dns_loads(self):
        return self.dns.log.read_text().count(f"read {self.hosts}")

    def publish(self, container, *names):
        """Replaces the DNS records of the container's host name."""
        self.records[container.hostname] = "".join(f"{container.address} {name}\n" for name in names)
        self.hosts.write_text("".join(self.records.values()))
        before = self.dns_loads()
        self.dns.send_signal(signal.SIGHUP)
        node.wait_until("dnsmasq has the new records", lambda: self.dns_loads() > before)

    def stop(self, container, grace_seconds):
        container.process.terminate()
        self.assertEqual(container.process.wait(grace_seconds), 0)
        container.unplug()
        self.publish(container)


def manifests(name):
    return list(yaml.safe_load_all((DEPLOY / "kubernetes" / name).read_text()))


class ImageTest(sandbox.SandboxTest):
    def test_the_image_is_on_debian_13(self) -> None:
        self.assertEqual((IMAGE.base, IMAGE.root.os_release("VERSION_ID")), ("docker.io/library/debian:13-slim", "13"))

    def test_the_image_has_the_system_cas_and_the_time_zones(self):
        self.assertIn("BEGIN CERTIFICATE", (IMAGE.root / "/etc/ssl/certs/ca-certificates.crt").read_text())
        self.assertTrue((IMAGE.root / "/usr/share/zoneinfo/Europe/Berlin").is_file())
        self.assertTrue((IMAGE.root / "/usr/share/zoneinfo/Asia/Calcutta").is_file())
        # A base image may have them by chance.
        depends = IMAGE.root.run("dpkg-query", "--show", "--showformat=${Depends}", "troupe").split(", ")
        self.assertLessEqual({"ca-certificates", "tzdata", "tzdata-legacy | tzdata-bookworm"}, set(depends))


class KubernetesTest(NetworkTest):
    def setUp(self):
        super().setUp()
        self.namespace = manifests("kustomization.yaml")[0]["namespace"]
        [self.stateful_set] = manifests("statefulset.yaml")
        self.pod_spec = self.stateful_set["spec"]["template"]["spec"]
        [self.spec] = self.pod_spec["containers"]
        self.services = {each["metadata"]["name"]: each["spec"] for each in manifests("services.yaml")}
        self.pods, self.volumes = {}, {}

        # The administrator's machine is in another namespace.
        self.home = sandbox.new_directory()
        self.admin = Container("admin", [(self.home, IMAGE.workdir)], user="root", env={
            "TROUPE_ENDPOINT": f"troupe.{self.namespace}.svc:7101", "TROUPE_TIMEOUT": "60s",
            "TROUPE_TLS_CA": "certs/ca.crt", "TROUPE_TLS_CERT": "certs/admin.crt", "TROUPE_TLS_KEY": "certs/admin.key",
        }, search="default.svc.cluster.local svc.cluster.local cluster.local")
        self.secret = sandbox.new_directory()
        self.issue_certificates(0)

    def issue_certificates(self, step):
        """Runs the manual's first or second `troupe certs` command for pods, and updates the secret's volume."""
        run(*self.admin.command("bash", "-c", re.findall(r"^troupe certs certs troupe-.*", MANUAL, re.MULTILINE)[step]))
        secret = yaml.safe_load(run(DEPLOY / "kubernetes/tls-secret.sh", self.home / "certs"))
        [volume] = self.pod_spec["volumes"]
        self.assertEqual(volume["secret"]["secretName"], secret["metadata"]["name"])
        self.assertFalse({"ca.key", "admin.key"} & set(secret["data"]))
        for name, content in secret["data"].items():
            (self.secret / name).write_bytes(base64.b64decode(content))
            (self.secret / name).chmod(volume["secret"]["defaultMode"])
            os.chown(self.secret / name, 0, self.pod_spec["securityContext"]["fsGroup"])

    def start_pod(self, ordinal, zone=""):
        name = f"{self.stateful_set['metadata']['name']}-{ordinal}"
        security = self.pod_spec["securityContext"]
        if ordinal not in self.volumes:
            self.volumes[ordinal] = volume = sandbox.new_directory()
            (volume / "lost+found").mkdir()
            os.chown(volume, 0, security["fsGroup"])
            volume.chmod(0o2775)
        fields = {"metadata.name": name, "metadata.namespace": self.namespace,
                  "metadata.labels['topology.kubernetes.io/zone']": zone}
        env = {"TROUPE_SHARDS": "12"}  # fewer moves to wait for

        def expand(text):
            return re.sub(r"\$\((\w+)\)", lambda reference: env[reference[1]], text)

        for each in self.spec["env"]:
            field = each.get("valueFrom", {}).get("fieldRef")
            env[each["name"]] = fields[field["fieldPath"]] if field else expand(each["value"])
        sources = {"data": self.volumes[ordinal], "tls": self.secret}
        mounts = [(sources[each["name"]], each["mountPath"], each.get("readOnly"))
                  for each in self.spec["volumeMounts"]]
        domain = f"{self.namespace}.svc.cluster.local"
        pod = Container(name, mounts, env, user="{runAsUser}:{runAsGroup}".format_map(security),
                        search=f"{domain} svc.cluster.local cluster.local")
        pod.process = self.spawn(name, pod.command(*IMAGE.entrypoint, *map(expand, self.spec["args"])))
        headless = self.stateful_set["spec"]["serviceName"]
        self.assertTrue(self.services[headless]["publishNotReadyAddresses"])
        pod.names = [f"{name}.{headless}.{domain}", *(f"{service}.{domain}" for service in self.services)]
        self.publish(pod, pod.names[0])
        self.pods[ordinal] = pod
        return pod

    def probe(self, pod, kind):
        """The HTTP status that the kubelet would get."""
        request = self.spec[kind + "Probe"]["httpGet"]
        [port] = [port["containerPort"] for port in self.spec["ports"] if port["name"] == request["port"]]
        connection = http.client.HTTPConnection(pod.address, port, timeout=node.DEADLINE)
        try:
            connection.request("GET", request["path"], headers={"User-Agent": "kube-probe/1.34"})
            return connection.getresponse().status
        except ConnectionError:
            return None
        finally:
            connection.close()

    def await_ready(self, *pods):
        for pod in pods:
            node.wait_until(f"{pod.hostname} is ready", lambda pod=pod: self.probe(pod, "readiness") == 200, 60)
            self.publish(pod, *pod.names)
        self.cli(f"--endpoint={pods[-1].names[0].removesuffix('.cluster.local')}:7101", "status", "--wait=balanced")

    def delete_pod(self, ordinal):
        self.stop(self.pods[ordinal], self.pod_spec["terminationGracePeriodSeconds"])

    def cli(self, *arguments):
        return run(*self.admin.command("troupe", *arguments))

    def start_cluster(self):
        self.await_ready(*map(self.start_pod, range(self.stateful_set["spec"]["replicas"])))
        self.cli("set", "user:1", "Ada")

    def test_pods_are_live_while_they_wait_and_then_form_a_tls_cluster(self):
        pods = [self.start_pod(0, zone="eu-west-1a"), self.start_pod(1, zone="eu-west-1b")]
        for pod in pods:
            node.wait_until("the startup probe passes", lambda pod=pod: self.probe(pod, "startup") == 200)
            self.assertEqual((self.probe(pod, "liveness"), self.probe(pod, "readiness")), (200, 503))
        self.await_ready(*pods, self.start_pod(2, zone="eu-west-1c"))
        self.assertRegex(self.cli("rebalance", "--output=table"), r"troupe-2 +eu-west-1c +active +12")
        anonymous = sandbox.attempt(*self.admin.command("env", "-i", "troupe", f"--endpoint={pods[0].address}:7101",
                                                        "get", "user:1"))
        self.assertEqual(anonymous.returncode, 5)
        self.assertIn("this node requires TLS", anonymous.stderr)

    def test_pods_can_share_the_certificate_that_the_manual_requests_from_cert_manager(self):
        request = yaml.safe_load(re.search(r"```yaml\n(.*?)```", MANUAL, re.DOTALL)[1])["spec"]
        names = [*(f"DNS:{name}" for name in request["dnsNames"]), *(f"IP:{ip}" for ip in request["ipAddresses"])]
        usages = [usage.replace(" auth", "Auth") for usage in request["usages"] if usage.endswith(" auth")]
        run("openssl", "req", "-config", "/dev/null", "-newkey", "rsa:2048", "-noenc", "-subj", "/",
            "-CA", self.home / "certs/ca.crt", "-CAkey", self.home / "certs/ca.key",
            "-addext", "subjectAltName=critical," + ",".join(names), "-addext", "extendedKeyUsage=" + ",".join(usages),
            "-keyout", "tls.key", "-out", "tls.crt", cwd=self.secret)
        (self.secret / "tls.key").chmod(0o444)
        for variable in self.spec["env"]:
            if "value" in variable:
                variable["value"] = variable["value"].replace("$(POD_NAME).", "tls.")
        self.start_cluster()
        self.assertEqual(self.cli("get", "user:1").strip(), "Ada")

    def test_a_client_works_through_a_forwarded_port(self):
        self.start_cluster()
        # It reaches one pod on loopback, and cannot resolve the names that the pods advertise.
        outside = Container("outside", [(self.home, IMAGE.workdir)], self.admin.options["env"], user="root")
        outside.namespace = self.pods[0].namespace
        script = "".join(f"set key{i} {i}\n" for i in range(20)) + "status\ncount key\n"
        output = run(*outside.command("troupe", "--endpoint=127.0.0.1:7101", "--timeout=5s"), stdin=script)
        self.assertEqual(output.split()[-1], "20")

    def test_the_cluster_scales_to_four_pods_and_back(self):
        self.start_cluster()
        self.issue_certificates(1)
        self.await_ready(self.start_pod(3))
        self.assertRegex(self.cli("rebalance", "--output=table"), r"troupe-3 +- +active +9")

        self.cli("decommission", "troupe-3")
        self.assertEqual(self.pods[3].process.wait(node.DEADLINE), 0)
        # The kubelet restarts the container until the StatefulSet is scaled down.
        restarted = self.start_pod(3)
        self.assertEqual(restarted.process.wait(node.DEADLINE), 1)
        self.assertIn("decommissioned", restarted.process.log.read_text())
        self.cli("status", "--wait=balanced")
        self.assertEqual(self.cli("get", "user:1").strip(), "Ada")

        del self.volumes[3]
        self.await_ready(self.start_pod(3))
        self.assertRegex(self.cli("rebalance", "--output=table"), r"troupe-3 +- +active +9")

    def test_a_pod_with_a_new_volume_rejoins(self):
        self.start_cluster()
        self.delete_pod(0)
        del self.volumes[0]
        self.await_ready(self.start_pod(0))
        self.assertEqual(json.loads(self.cli("verify", "--output=json").splitlines()[-1])["keys"], 1)

    def test_nodes_and_a_connected_client_follow_new_addresses(self):
        self.start_cluster()
        client = self.spawn("client", self.admin.command("troupe"), stdin=subprocess.PIPE, text=True)
        total = 0

        def count():
            nonlocal total
            total += 1
            print("incr visits\ncount visit\nget user:1", file=client.stdin, flush=True)
            node.wait_until("the client has its answers", lambda: client.log.read_text().count("Ada") == total, 90)

        count()
        for ordinal in (2, 1, 0):
            self.delete_pod(ordinal)
            self.await_ready(self.start_pod(ordinal))
            count()
        for ordinal in range(3):
            self.delete_pod(ordinal)
        self.await_ready(*map(self.start_pod, range(3)))
        count()
        self.assertEqual(self.cli("get", "visits").strip(), str(total))


class ComposeTest(NetworkTest):
    def setUp(self):
        super().setUp()
        self.services = yaml.safe_load((DEPLOY / "compose.yaml").read_text())["services"]
        self.volumes = {}

    def container(self, name):
        service = self.services[name]
        mounts = []
        for volume, target, *flags in (each.split(":") for each in service["volumes"]):
            if volume not in self.volumes:
                self.volumes[volume] = sandbox.new_directory()
                run("cp", "--archive", f"{IMAGE.root / target}/.", self.volumes[volume])
            mounts.append((self.volumes[volume], target, "ro" in flags))
        container = Container(service.get("hostname", name), mounts, service.get("environment", {}))
        container.start = container.command(*service.get("entrypoint", IMAGE.entrypoint), *service.get("command", []))
        return container

    def healthy(self, container):
        kind, check = self.services[container.hostname]["healthcheck"]["test"]
        self.assertEqual(kind, "CMD-SHELL")
        return sandbox.attempt(*container.command("sh", "-c", check)).returncode == 0

    def up(self):
        run(*self.container("certs").start)
        nodes = [self.container(name) for name in ("n1", "n2", "n3")]
        self.assertFalse(self.healthy(nodes[0]))
        for each in nodes:
            each.process = self.spawn(each.hostname, each.start)
            self.publish(each, each.hostname)
        for each in nodes:
            node.wait_until(f"{each.hostname} is healthy", lambda each=each: self.healthy(each), 60)
        return nodes

    def test_the_cluster_starts_and_keeps_its_data_when_it_is_recreated(self):
        nodes = self.up()
        cli = self.container("cli").start
        run(*cli, "--timeout=60s", "-c", "status --wait=balanced; set user:1 Ada")
        self.assertEqual(sorted(file.stem for file in self.volumes["tls"].glob("*.key")), ["n1", "n2", "n3"])
        before = (self.volumes["tls"] / "n1.crt").read_text()
        # The manual's commands for a token and for renewal.
        for command in re.findall(r"docker compose run --rm cli ((?:auth|certs) [^`\n]*)", MANUAL):
            run(*cli, *command.split())
        for each in nodes:
            self.stop(each, grace_seconds=10)
        self.up()
        self.assertNotEqual((self.volumes["tls"] / "n1.crt").read_text(), before)
        self.assertEqual(run(*cli, "--timeout=60s", "get", "user:1").strip(), "Ada")

    def test_the_manuals_commands_back_up_and_restore_through_a_pipe(self):
        manual = (CHECKOUT / "docs/operating/backup.md").read_text()
        prefix = "docker compose run --rm -T cli"
        backup, restore = (line for line in manual.splitlines() if prefix in line)
        directory = sandbox.new_directory()

        def shell(line):
            cli = shlex.join(map(str, [*self.container("cli").start, "--timeout=60s"]))
            return run("bash", "-o", "pipefail", "-c", line.replace(prefix, cli), cwd=directory)

        nodes = self.up()
        shell(f"{prefix} set user:1 Ada")
        shell(backup)
        for each in nodes:
            self.stop(each, grace_seconds=10)
        self.volumes.clear()
        self.up()
        shell(restore)
        self.assertEqual(shell(f"{prefix} get user:1").strip(), "Ada")


if __name__ == "__main__":
    sandbox.main()
