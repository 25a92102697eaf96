#!/usr/bin/python3
"""Checks ./run through rootless Podman, on the host of podman_host.sh. Use it as: ./run long container

    podman_test.py ROOT PART    The parts are in platforms.py, and each needs those before it.
"""

import re
import socket
import subprocess
import sys
import time
import urllib.request
from pathlib import Path
from typing import Any

import pexpect  # type: ignore[import-untyped]

BUILD_SECONDS = 3 * 3600
REPLY_SECONDS = 120
PROMPT = r"troupe[^\n]*> "


class Host:
    def __init__(self, root: str) -> None:
        self.home = Path(root, "home/ada")
        self._shell = [str(Path(__file__).with_name("podman_host.sh")), root, "run", "bash", "-c"]

    def run(self, script: str, status: int = 0) -> str:
        """Returns the standard output of a script, which has no terminal and must exit with `status`."""
        done = subprocess.run([*self._shell, script], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True,
                              timeout=BUILD_SECONDS)
        print(done.stdout, end="", flush=True)
        assert done.returncode == status, f"{script} exited with {done.returncode} instead of {status}"
        return done.stdout

    def terminal(self) -> Any:
        """An interactive shell, whose prompt shows the last exit code."""
        # With script, the terminal belongs to the user and to her PID namespace.
        shell = """exec script -qec "PS1='[exit \\$?] ' bash --norc" /dev/null"""
        terminal = pexpect.spawn(self._shell[0], [*self._shell[1:], shell], encoding="utf-8", timeout=REPLY_SECONDS,
                                 dimensions=(50, 200))
        terminal.logfile_read = sys.stdout
        expect_exit(terminal, 0)
        return terminal


def expect_exit(terminal: Any, status: int) -> None:
    terminal.expect(r"\[exit (\d+)\] ")
    assert int(terminal.match[1]) == status, f"the exit code is {terminal.match[1]} instead of {status}"


def start_demo(terminal: Any, command: str) -> int:
    """Returns the port of n1."""
    terminal.sendline(command)
    terminal.expect(r"n1, n2, n3 at 127.0.0.1:(\d+)", timeout=5 * REPLY_SECONDS)
    return int(terminal.match[1])


def image(host: Host) -> None:
    host.run("command -v sudo g++ bazel", status=1)
    assert host.run("./run shell which bazel") == "/usr/bin/bazel\n"
    host.run("./run shell which cmake curl etcdctl make python3")  # for the guides


def demo(host: Host) -> None:
    caches = host.home / ".cache/troupe/build"
    before = set(caches.iterdir())
    assert host.run(r"printf 'set user:1 Ada\nget user:1\n' | ./run demo").endswith("Ada\n")
    if before and set(caches.iterdir()) != before:
        print("result: this machine's build cache is for other package versions")
    for actions in re.findall(r"INFO: (\d+ process.*)\.", (host.home / "troupe/.troupe/build.log").read_text()):
        print(f"result: {actions}")


def check_prompt(host: Host, terminal: Any) -> None:
    # A second ./run writes a key while the demo is open.
    second, port_file = "./run shell troupe --endpoint=127.0.0.1:$(<~/port) set from shell", host.home / "port"
    port_file.unlink(missing_ok=True)
    terminal.sendline(f"(until [[ -s ~/port ]]; do sleep 0.2; done; {second}) </dev/null &>/dev/null &")
    expect_exit(terminal, 0)
    port = start_demo(terminal, "./run demo")
    terminal.expect(PROMPT)
    for keys, reply in (("set user:1 Ada\r", "OK"), ("kill n2\r", "n2 killed"), ("start n2\r", "n2 started"),
                        ("unfinished\x03", "\n"), ("get user:1\r", '"Ada"'), ("\x10\r", '"Ada"')):
        terminal.send(keys)
        terminal.expect(reply)
        terminal.expect(PROMPT)
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    for path, text in (("", b"<html"), ("v1/kv/user:1", b"Ada")):
        assert text in browser.open(f"http://127.0.0.1:{port + 200}/{path}", timeout=REPLY_SECONDS).read()
    port_file.write_text(str(port))
    deadline = time.monotonic() + REPLY_SECONDS
    while '"shell"' not in terminal.before:
        assert time.monotonic() < deadline, "the write of a second ./run has not arrived"
        time.sleep(0.5)
        terminal.sendline("get from")
        terminal.expect(PROMPT)
    port_file.unlink()
    terminal.sendeof()
    expect_exit(terminal, 0)


def check_interrupted_script(terminal: Any) -> None:
    script = r'set a Ada\nget a\nlock b -- sh -c "echo held; sleep 600"\n'
    port = start_demo(terminal, f"printf '{script}' | ./run demo")
    terminal.expect('"Ada"')  # the format for terminals
    terminal.expect("held")
    terminal.sendintr()
    expect_exit(terminal, 130)
    with socket.socket() as probe:
        assert probe.connect_ex(("127.0.0.1", port)) != 0, "n1 has outlived the demo"


def session(host: Host) -> None:
    with host.terminal() as terminal:
        check_prompt(host, terminal)
        check_interrupted_script(terminal)
        terminal.sendline("./run test checks")
        terminal.expect(r"checks +\.\.\.")
        terminal.sendintr()
        expect_exit(terminal, 130)
        terminal.sendline("""test -z "$(podman ps --all --quiet)" """)
        expect_exit(terminal, 0)
        terminal.sendline("exit")
        terminal.expect(pexpect.EOF)
    assert not list(host.home.glob(".cache/troupe/container/troupe-demo.*")), "a demo has left its data"
    host.run("echo get absent | ./run demo", status=1)
    host.run("./run test no-such-suite", status=2)
    host.run("./run shell sh -c 'exit 42'", status=42)


def test(host: Host) -> None:
    counts = re.search(r"(?m)^[1-9]\d* passed, 0 failed.*", host.run("./run test"))
    assert counts, "no test has run"
    print(f"result: {counts[0]}")


def files(host: Host) -> None:
    assert not host.run("find . ~/.cache/troupe/container ! -user ada"), "these files belong to another user"
    assert not host.run("git status --porcelain"), "the clone has changed"
    host.run("test -x bazel-quick-bin/apps/troupe")


if __name__ == "__main__":
    parts = {"image": image, "demo": demo, "session": session, "test": test, "retest": test, "files": files}
    if len(sys.argv) != 3 or sys.argv[2] not in parts:
        sys.exit(f"usage: podman_test.py ROOT {'|'.join(parts)}")
    parts[sys.argv[2]](Host(sys.argv[1]))
