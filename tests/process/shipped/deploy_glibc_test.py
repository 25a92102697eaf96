"""Runs the tarball in a root that has only AlmaLinux 9's glibc 2.34, GCC 11's libgcc_s, time zones and a CA bundle."""

import json
import os
import shutil
import sys
import time
from pathlib import Path

import node
import sandbox
from sandbox import CHECKOUT, DIST, run

NOBODY = 65534
ADDRESSES = {"db1": "db1:7101", "db2": "db2:7102", "db3": "db3:7103"}
CERTIFICATE = ["--tls-cert=tls/admin.crt", "--tls-key=tls/admin.key"]
# Without an IPv6 address in the file, gRPC would ask a name server for one, and give up only after 3 s.
HOSTS = "".join(f"{address} localhost db1 db2 db3 db4 other\n" for address in ("127.0.0.1", "::1"))

# The programs throw only from users' actors. This throws inside the tarball's libstdc++, and uses its arc4random.
PROBE = """
#include <gnu/libc-version.h>
#include <iostream>
#include <random>
#include <thread>
int main() {
  std::thread([] {
    try {
      std::stoi("x");
    } catch (const std::invalid_argument&) {
      std::random_device random("arc4random");
      if (random() != random() || random() != random()) std::cout << gnu_get_libc_version();
    }
  }).join();
}
"""
# The node, not the SDK, looks up a reminder's time zone.
WORKER = """
import troupe
worker = troupe.Worker()

@worker.actor("alarm", state={})
class Alarm:
    def set(self, ctx, zone):
        ctx.remind("noon", "set", zone, cron="0 12 1 1 *", zone=zone)

with troupe.Client() as client, client.host(worker):
    client.actor("alarm", "a").ask("set", "Asia/Kathmandu")
"""


class GlibcRoot(sandbox.Root):
    """It has no programs of its own, not even env."""

    def command(self, program, *arguments):
        return ["env", "-i", "unshare", f"--root={self.path}", "--wd=/tmp", f"--setuid={NOBODY}", f"--setgid={NOBODY}",
                f"/opt/bin/{program}", *arguments]


def make_root():
    prefix, path = Path(os.environ["OLD_GLIBC"]), sandbox.new_directory()
    [sysroot] = prefix.glob("*/sysroot")
    for directory in ("dev", "etc/pki/tls/certs", "opt", "proc", "tmp"):
        (path / directory).mkdir(parents=True)
    os.chown(path / "tmp", NOBODY, NOBODY)
    shutil.copytree(sysroot / "lib64", path / "lib64", symlinks=True)
    (path / "lib").symlink_to("lib64")
    shutil.copy(prefix / "lib/libgcc_s.so.1", path / "lib64")
    shutil.copytree(prefix / "share/zoneinfo", path / "usr/share/zoneinfo")
    shutil.copy(sysroot / "etc/nsswitch.conf", path / "etc")
    (path / "etc/hosts").write_text(HOSTS)
    run("cp", "--archive", "/dev/null", "/dev/urandom", path / "dev")
    [tarball] = DIST.glob("troupe-*-linux-*.tar.gz")
    run("tar", "-xzf", tarball, "--strip-components=1", "-C", path / "opt")
    return GlibcRoot(path)


def setUpModule():
    sandbox.mount_scratch()
    sandbox.leave_the_network()


class GlibcTest(sandbox.SandboxTest):
    def setUp(self):
        super().setUp()
        self.root = make_root()

    def start(self, name, address, *flags):
        port = address.partition(":")[2]
        return self.spawn(name, self.root.command(
            "troupe-node", f"--name={name}", f"--data-dir={name}", f"--listen=127.0.0.1:{port}",
            f"--advertise={address}", "--tls-ca=tls/ca.crt", f"--tls-cert=tls/{name}.crt", f"--tls-key=tls/{name}.key",
            *flags))

    def cli(self, endpoints, *arguments):
        """Without --tls-ca, so it needs the system's CAs."""
        return self.root.run("troupe", f"--endpoint={endpoints}", "--timeout=60s", *CERTIFICATE, *arguments)

    def trust_new_certificates(self, *names):
        self.root.run("troupe", "certs", "tls", *names)
        shutil.copy(self.root / "/tmp/tls/ca.crt", self.root / "/etc/pki/tls/certs/ca-bundle.crt")

    def test_the_tarball_says_what_it_needs(self):
        self.assertIn("needs glibc 2.34 or later", (self.root / "/opt/README").read_text())

    def test_exceptions_and_random_numbers_work(self):
        run("g++", "-xc++", "-", "-o", self.root / "/opt/bin/probe", "-Wl,--disable-new-dtags,-rpath,/opt/lib/troupe",
            stdin=PROBE)
        self.assertEqual(self.root.run("probe"), "2.34")

    def test_a_tls_cluster_with_host_names_survives_a_failure_and_is_backed_up(self):
        self.trust_new_certificates(*ADDRESSES, "db4")
        everyone = ",".join(ADDRESSES.values())
        nodes = [self.start(*each, f"--join={everyone}", "--bootstrap-expect=3") for each in ADDRESSES.items()]
        self.cli(everyone, "status", "--wait=balanced")
        self.cli(everyone, "set", "user:1", "Ada")
        nodes[0].kill()
        self.assertEqual(self.cli(everyone, "get", "user:1").strip(), "Ada")
        self.cli(everyone, "backup", "saved")
        for process in nodes[1:]:
            process.terminate()
            self.assertEqual(process.wait(node.DEADLINE), 0)

        self.start("db4", "db4:7104")
        self.cli("db4:7104", "status", "--wait=healthy")
        self.cli("db4:7104", "restore", "saved")
        self.assertEqual(self.cli("db4:7104", "get", "user:1").strip(), "Ada")
        with (self.root / "/tmp/saved.tar").open("w") as archive:
            backup = self.root.command("troupe", "--endpoint=db4:7104", "--timeout=60s", *CERTIFICATE, "backup", "-")
            self.assertEqual(self.spawn("backup", backup, stdout=archive).wait(sandbox.TIMEOUT_SECONDS), 0)
        self.assertNotEqual(run("tar", "-tf", archive.name), "")

    def test_time_zones_and_the_explanation_of_a_tls_failure_use_the_systems_files(self):
        self.trust_new_certificates("db1")
        self.start("db1", "db1:7101")
        self.cli("db1:7101", "status", "--wait=healthy")

        tls = self.root / "/tmp/tls"
        run(sys.executable, "-B", "-c", WORKER, env={
            "PYTHONPATH": CHECKOUT / "clients/python", "TROUPE_ENDPOINT": "127.0.0.1:7101",
            "TROUPE_TLS_CA": tls / "ca.crt", "TROUPE_TLS_CERT": tls / "admin.crt", "TROUPE_TLS_KEY": tls / "admin.key"})
        [reminder] = json.loads(self.cli("db1:7101", "-o", "json", "actor", "describe", "alarm:a"))["reminders"]
        self.assertEqual(time.strftime("%m-%d %H:%M", time.gmtime(int(reminder["due_ms"]) / 1000)), "01-01 06:15")

        refused = sandbox.attempt(*self.root.command("troupe", "--endpoint=other:7101", *CERTIFICATE, "get", "a"))
        self.assertIn("the node's certificate is not valid for other", refused.stderr)


if __name__ == "__main__":
    sandbox.main()
