"""Installs the files in dist/ into bare Debian roots, and uses them as docs/operating/deployment.md says."""

import os
import re
import shlex
import shutil
import signal
import socket
import tomllib
from pathlib import Path

import node
import sandbox
from sandbox import CHECKOUT, DIST, run

NOBODY = "65534:65534"
ADDRESSES = {"db1": "127.0.0.1:7101", "db2": "127.0.0.1:7102", "db3": "127.0.0.1:7103"}
UNIT = "/lib/systemd/system/troupe.service"
CONFIG = "/etc/troupe/troupe.toml"
ROOTS = {}

# What the manual's CMakeLists.txt does not show: a client, a test, and imports between .proto files.
MORE_CMAKE = """
add_executable(visits visits.cc)
target_link_libraries(visits Troupe::troupe)
troupe_proto_library(log_proto more/log.proto DEPS calculator_proto)
add_executable(calculator_test calculator_test.cc)
target_link_libraries(calculator_test log_proto Troupe::testkit)
"""
LOG_PROTO = """
syntax = "proto3";
import "calculator.proto";
import "troupe/kv/v1/kv.proto";
message Log { calculator.v1.Add add = 1; troupe.kv.v1.SetRequest set = 2; }
"""


def root_with(*packages):
    root = sandbox.bare_root()
    root.bind(DIST, "/dist", read_only=True)
    if packages:
        root.run("sh", "-c", "apt-get update && apt-get install --yes --no-install-recommends " + " ".join(packages))
    return root


def setUpModule():
    sandbox.mount_scratch()
    ROOTS.update(
        deb=root_with("/dist/troupe_*.deb"),
        purged=root_with("/dist/troupe_*.deb"),
        dev=root_with("/dist/troupe_*.deb", "/dist/libtroupe-dev_*.deb", "cmake", "g++", "make", "pkgconf"),
        tarball=root_with(),
    )
    sandbox.leave_the_network()


def unit_values(root, key):
    return re.findall(f"^{key}=(.*)$", (root / UNIT).read_text(), re.MULTILINE)


def system_calls(name):
    """The calls in a group of systemd's, such as @system-service."""
    if not name.startswith("@"):
        return {name}
    members = re.findall(r"^ +([@\w-]+)$", run("systemd-analyze", "syscall-filter", name), re.MULTILINE)
    return set().union(*map(system_calls, members))


class PackagesTest(sandbox.SandboxTest):
    def check_three_nodes(self, root, prefix, user, directory):
        """Runs a TLS cluster on the sample configuration with all its settings enabled, and kills one node."""
        options = {"user": user, "cwd": directory}
        root.run(f"{prefix}/bin/troupe", "certs", "tls", *ADDRESSES, **options)
        sample = root / (CONFIG if prefix == "/usr" else f"{prefix}/share/doc/troupe/troupe.toml")
        sample = re.sub(r"^#(?=\w)", "", sample.read_text(), flags=re.MULTILINE)
        nodes = []
        for number, (name, address) in enumerate(ADDRESSES.items(), 1):
            config = sample.replace("/etc/troupe/", "").replace("/var/lib/troupe", name)
            config = config.replace('advertise = "db1:7101"', f'advertise = "{address}"')
            config = config.replace("0.0.0.0:7101", address).replace(":7401", f":740{number}")
            config = config.replace(":2379", f":{2378 + number}")
            config = re.sub(r"(db\d):7101", lambda host: ADDRESSES[host[1]], config).replace("db1", name)
            (root / directory / f"{name}.toml").write_text(config)
            command = root.command(f"{prefix}/bin/troupe-node", f"--config={name}.toml", **options)
            nodes.append(self.spawn(name, command))

        cli = [f"{prefix}/bin/troupe", "--endpoint=" + ",".join(ADDRESSES.values()), "--timeout=60s",
               "--tls-ca=tls/ca.crt", "--tls-cert=tls/admin.crt", "--tls-key=tls/admin.key"]
        root.run(*cli, "status", "--wait=balanced", **options)
        root.run(*cli, "set", "user:1", "Ada", **options)
        for process in nodes:
            self.assertNotEqual(os.stat(f"/proc/{process.pid}").st_uid, 0)
        nodes[0].kill()
        self.assertEqual(root.run(*cli, "get", "user:1", **options).strip(), "Ada")
        for process in nodes[1:]:
            process.terminate()
            self.assertEqual(process.wait(node.DEADLINE), 0)

    def check_demo(self, root: sandbox.Root, program: str) -> None:
        """Runs the demo as an ordinary user, with a node killed and started again."""
        root.run("mkdir", "/tmp/my demo", user=NOBODY)
        command = root.command(program, user=NOBODY, env={"TMPDIR": "/tmp/my demo"})
        output = run(*command, stdin="set user:1 Ada\nkill n2\nstart n2\nget user:1 --timeout=60s\n")
        self.assertRegex(output, r"(?s)^OK .*\nn2 killed .*\nn2 started\nAda\n$")
        self.assertEqual(list((root / "/tmp/my demo").iterdir()), [])
        self.assertNotIn("/tmp/my demo", root.run("sh", "-c", "cat /proc/[0-9]*/cmdline 2>/dev/null || true"))

    def test_the_deb_runs_the_demo(self) -> None:
        self.check_demo(ROOTS["deb"], "troupe-demo")
        self.assertEqual(ROOTS["deb"].run("dpkg", "--verify", "troupe"), "")

    def test_the_tarball_runs_the_demo_through_a_link_from_a_path_with_spaces(self) -> None:
        root = ROOTS["tarball"]
        root.run("sh", "-ec", "mkdir '/opt/my troupe'; cd '/opt/my troupe'; tar -xzf /dist/troupe-*.tar.gz; "
                 'ln -s "$PWD"/troupe-*/bin/troupe-demo /usr/local/bin/try')
        self.check_demo(root, "try")

    def test_the_checksums_cover_all_packages(self):
        self.assertEqual(run("sha256sum", "--check", "SHA256SUMS", cwd=DIST).count(": OK"), 6)

    def test_the_deb_runs_a_cluster(self):
        ROOTS["deb"].run("install", "-d", "-o", "troupe", "/srv/troupe")
        self.check_three_nodes(ROOTS["deb"], "/usr", "troupe:troupe", "/srv/troupe")

    def test_the_tarball_runs_a_cluster_and_loads_only_glibc_and_libgcc_from_the_system(self):
        root = ROOTS["tarball"]
        root.run("sh", "-c", "mkdir /opt/t && tar -xzf /dist/troupe-*.tar.gz --strip-components=1 -C /opt/t")
        # Even a minimal Debian has libstdc++ and GnuTLS, so running is not proof enough.
        loaded = re.findall(r"=> (/\S+|not found)", root.run("ldd", "/opt/t/bin/troupe", "/opt/t/bin/troupe-node"))
        from_system = {Path(path).name for path in loaded if not path.startswith("/opt/t/")}
        self.assertIn("libc.so.6", from_system)
        glibc = {Path(path).name for path in root.run("dpkg", "-L", "libc6").split()}
        self.assertLessEqual(from_system, {*glibc, "libgcc_s.so.1"})
        self.check_three_nodes(root, "/opt/t", NOBODY, "/tmp")

    def test_the_service_notifies_and_needs_only_the_system_calls_that_its_unit_allows(self):
        root = ROOTS["deb"]
        manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        manager.bind("\0notify")
        manager.settimeout(node.DEADLINE)
        trace = sandbox.new_directory() / "trace"
        [user], [start] = unit_values(root, "User"), unit_values(root, "ExecStart")
        command = root.command(*shlex.split(start), user=f"{user}:{user}", env={"NOTIFY_SOCKET": "@notify"})
        tracer = self.spawn("service", ["strace", "--follow-forks", f"--output={trace}", *command])
        while b"READY=1" not in manager.recv(4096).split(b"\n"):
            pass
        root.run("troupe", "--timeout=60s", "-c", "set a 1; status; verify --full")
        os.kill(int(trace.read_text().split(maxsplit=1)[0]), signal.SIGTERM)
        while b"STOPPING=1" not in manager.recv(4096).split(b"\n"):
            pass
        self.assertEqual(tracer.wait(node.DEADLINE), 0)

        after_exec = trace.read_text().partition('execve("/usr/bin/troupe-node"')[2]
        used = set(re.findall(r"^\d+ +(\w+)\(", after_exec, re.MULTILINE))
        allowed = set()
        for value in unit_values(root, "SystemCallFilter"):
            calls = set().union(*map(system_calls, value.removeprefix("~").split()))
            allowed = allowed - calls if value.startswith("~") else allowed | calls
        self.assertIn("fdatasync", used)
        self.assertEqual(used - allowed, set())
        families = set(re.findall(r" socket(?:pair)?\((\w+)", after_exec))
        self.assertLessEqual(families, set(unit_values(root, "RestrictAddressFamilies")[0].split()))

    def test_systemd_accepts_the_unit(self):
        root = ROOTS["deb"]
        # The bare root has none of systemd's own units.
        shutil.copy("/lib/systemd/system/sysinit.target", (root / UNIT).parent)
        done = sandbox.attempt("systemd-analyze", "verify", "--man=no", f"--root={root.path}", "troupe.service")
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        run("systemd-analyze", "security", "--offline=yes", "--threshold=20", root / UNIT)

    def test_systemd_accepts_the_backup_service(self):
        root = ROOTS["deb"]
        service = root / "/lib/systemd/system/troupe-backup.service"
        done = sandbox.attempt("systemd-analyze", "verify", "--man=no", f"--root={root.path}", service.name)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        run("systemd-analyze", "security", "--offline=yes", "--threshold=20", service)
        # Together, these keep the spooled keys out of memory.
        self.assertLessEqual({"Environment=TMPDIR=/var/tmp", "PrivateTmp=yes"}, set(service.read_text().splitlines()))

    def test_the_deb_has_man_pages_completions_and_licences(self):
        root = ROOTS["deb"]
        self.assertIn("decommission", root.run("zcat", "/usr/share/man/man1/troupe.1.gz"))
        self.assertIn(r"\-\-keep", root.run("zcat", "/usr/share/man/man1/troupe-demo.1.gz"))
        manual = root.run("zcat", "/usr/share/man/man1/troupe-node.1.gz").replace("\\-", "-")
        settings = tomllib.loads(re.sub(r"^#(?=\w)", "", (root / CONFIG).read_text(), flags=re.MULTILINE))
        for flag in [*settings, "zone", "allow-data-loss"]:
            self.assertIn(f"--{flag}", manual)
        root.run("bash", "-c", "source /usr/share/bash-completion/completions/troupe && complete -p troupe")
        for source in ("grpc", "jemalloc", "libarchive", "openssl", "rocksdb"):
            self.assertIn(f"\n{source} ", (root / "/usr/share/doc/troupe/copyright").read_text())

    def test_an_upgrade_keeps_the_settings_and_a_purge_keeps_the_data(self):
        root = ROOTS["purged"]
        kept = [root / "/var/lib/troupe/NODE", root / "/etc/troupe/tls/db1.key"]
        for file in [*kept, root / CONFIG]:
            file.write_text("# mine\n")
        root.run("sh", "-c", "dpkg --install /dist/troupe_*.deb")
        self.assertEqual((root / CONFIG).read_text(), "# mine\n")
        root.run("dpkg", "--purge", "troupe")
        self.assertFalse((root / CONFIG).exists())
        self.assertEqual([file.read_text() for file in kept], ["# mine\n"] * 2)

    def test_the_dev_package_has_every_header_that_its_headers_include(self):
        root = ROOTS["dev"]
        headers = (root / "/usr/include/troupe").rglob("*.h")
        included = set(re.findall(r'^#include "(.*)"', "".join(file.read_text() for file in headers), re.MULTILINE))
        self.assertIn("actor/actor.h", included)
        for name in included:
            self.assertTrue((root / "/usr/include/troupe" / name).exists() or (root / "/usr/include" / name).exists(),
                            name)

    def test_the_dev_package_has_the_public_headers_and_no_internals(self):
        include = ROOTS["dev"] / "/usr/include/troupe"
        public = {header.name for header in (CHECKOUT / "include/troupe").glob("*.h")}
        self.assertIn("actor.h", public)
        self.assertEqual({name for name in public if not (include / "troupe" / name).exists()}, set())
        for internal in ("kvstore/raft", "kvstore/replica", "kvstore/storage", "server/rpc", "server/http"):
            self.assertFalse((include / internal).exists(), internal)

    def test_projects_build_against_the_dev_package(self):
        root = ROOTS["dev"]
        for name in ("calculator.cc", "calculator.h", "calculator.proto", "calculator_test.cc", "visits.cc"):
            source = (CHECKOUT / "apps/examples" / name).read_text().replace("apps/examples/", "")
            (root / "/tmp" / name).write_text(source)
        [cmake] = re.findall(r"```cmake\n(.*?)```", (CHECKOUT / "docs/operating/deployment.md").read_text(), re.DOTALL)
        (root / "/tmp/CMakeLists.txt").write_text(cmake + MORE_CMAKE)
        (root / "/tmp/more").mkdir()
        (root / "/tmp/more/log.proto").write_text(LOG_PROTO)
        options = {"user": NOBODY, "cwd": "/tmp"}
        root.run("sh", "-c", "cmake -B build && cmake --build build --parallel 2", **options)
        root.run("sh", "-c", "g++ -o test build/CMakeFiles/calculator_test.dir/*.o build/libcalculator_proto.a "
                 "$(pkg-config --libs troupe-testkit)", **options)
        root.run("sh", "-c", "g++ -std=c++20 -E $(pkg-config --cflags troupe) visits.cc >/dev/null", **options)
        for test in ("build/calculator_test", "./test"):
            self.assertIn("[  PASSED  ]", root.run(test, **options))

        self.spawn("calculator", root.command("build/calculator", **options))
        root.run("troupe", "status", "--wait=healthy", "--timeout=60s")
        self.assertEqual(root.run("build/visits", **options), "Ada Lovelace had 100 visits\n")
        self.assertRegex(root.run("troupe", "ask", "calculator", "Add", '{"n":5}'), r'"value": ?5')


if __name__ == "__main__":
    sandbox.main()
