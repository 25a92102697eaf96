"""Bare Debian roots and private networks for the deployment tests. `./run gate --only=deploy` runs those."""

import ctypes
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import claims

CHECKOUT = Path(__file__).resolve().parents[3]
DIST = CHECKOUT / "dist"
# A tmpfs that only this test sees, so that installing packages does not load the disk.
SCRATCH = Path("/run")
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
TIMEOUT_SECONDS = 900
CLONE_NEWNET = 0x40000000


def main():
    """Runs the test as PID 1 of its own namespaces, so that no process and no mount outlives it."""
    if os.getpid() != 1:
        os.execvp("unshare", ["unshare", "--mount-proc", "--pid", "--kill-child", sys.executable, *sys.argv])
    os.environ["PATH"] = PATH
    os.umask(0o022)
    claims.main()


def attempt(*command, timeout=TIMEOUT_SECONDS, stdin="", **options):
    return subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=timeout, **options)


def run(*command, **options):
    """Returns the standard output of a command that must succeed."""
    done = attempt(*command, **options)
    assert done.returncode == 0, (
        f"{shlex.join(map(str, command))} exited with {done.returncode}:\n{done.stdout[-3000:]}{done.stderr[-3000:]}")
    return done.stdout


def new_directory():
    directory = Path(tempfile.mkdtemp(dir=SCRATCH))
    directory.chmod(0o755)
    return directory


def mount_scratch():
    run("mount", "-t", "tmpfs", "-o", "size=6g", "scratch", SCRATCH)


def leave_the_network():
    """From here on, this process and its new children have only a loopback interface of their own."""
    assert ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0
    run("ip", "link", "set", "lo", "up")


class Root:
    """A root file system, in which commands run with an empty environment."""

    def __init__(self, path):
        self.path = path
        run("mount", "-t", "proc", "proc", path / "proc")

    def __truediv__(self, name):
        return self.path / name.lstrip("/")

    def bind(self, source, target, read_only=False):
        if not (self / target).exists():
            (self / target).mkdir(parents=True)
        run("mount", "--bind", *(["--read-only"] if read_only else []), source, self / target)

    def command(self, *arguments, user="root", cwd="/", env=None):
        variables = [f"{name}={value}" for name, value in {"PATH": PATH, **(env or {})}.items()]
        return ["chroot", f"--userspec={user}", self.path, "env", "-i", f"--chdir={cwd}", *variables, *arguments]

    def run(self, *arguments, **options):
        return run(*self.command(*arguments, **options))

    def os_release(self, field: str) -> str:
        return self.run("sh", "-c", f'. /etc/os-release && printf %s "${field}"')


def bare_root(variable="DEBIAN_ROOT"):
    """A private, writable view of the minimal Debian that the variable names. Its apt keeps downloads for later."""
    lower = Path(os.environ[variable])
    upper, work, merged = new_directory(), new_directory(), new_directory()
    run("mount", "-t", "overlay", "-o", f"lowerdir={lower},upperdir={upper},workdir={work}", "overlay", merged)
    root = Root(merged)
    downloads = lower.with_name("archives")
    (downloads / "partial").mkdir(parents=True, exist_ok=True)
    root.bind(downloads, "/var/cache/apt/archives")
    release = root.os_release("VERSION_CODENAME")
    # The packages were built against this machine's libraries, which may come from the update suites.
    (root / "/etc/apt/sources.list").write_text(
        f"deb http://deb.debian.org/debian {release} main\n"
        f"deb http://deb.debian.org/debian-security {release}-security main\n")
    (root / "/etc/resolv.conf").unlink(missing_ok=True)
    (root / "/etc/resolv.conf").write_text(RESOLVER)
    shutil.copy("/etc/hosts", root / "/etc/hosts")
    return root


# Read before the scratch directory hides /run, where the file may really be.
RESOLVER = Path("/etc/resolv.conf").read_text()


class SandboxTest(unittest.TestCase):
    def setUp(self):
        self.logs = []

    def spawn(self, name, command, **options):
        """Starts a process that ends with the test case. A failure shows its output."""
        self.logs.append(new_directory() / name)
        with self.logs[-1].open("w") as log:
            options = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log, **options}
            process = subprocess.Popen(command, **options)
        process.log = self.logs[-1]
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def circumstances(self):
        return "".join(
            f"end of the log of {log.name}:\n" + "".join(log.read_text(errors="replace").splitlines(True)[-12:])
            for log in self.logs)
