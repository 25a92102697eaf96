"""Runs the command lines of the Compose file without a container engine.

The image is a bare Debian 13 root after the last stage of the Dockerfile. A container is a read-only view of it, with a
network namespace and a new address at each start. dnsmasq is the cluster's DNS.
"""

import itertools
import json
import re
import shlex
import signal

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
