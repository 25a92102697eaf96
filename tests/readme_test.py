#!/usr/bin/env python3
"""Tests the manual: its commands, its C++ excerpts and its links.

    tests/readme_test.py            everything
    tests/readme_test.py PAGE...    only these Markdown files
    --built=DIRECTORY               take the programs from there instead of letting ./run call Bazel, as ./run test does

Commands: the `console` blocks of a tutorial run in order, in one shell and one scratch directory. A line that starts
with "$ " is a command, and the lines below it are its standard output on a terminal. There, "..." stands for any text
within a line, or for any number of lines if it is alone. A command without output lines may print anything. Every
command must exit with 0. It continues after a backslash, and while a quote is open. A line that starts with
"troupe> " is typed into the command above it. `sh` blocks are not run.
Excerpts: each `cpp` or `proto` block of a tutorial is a verbatim part of a file in apps/examples. An #include may omit
that directory, as it would in the reader's own workspace.
Links: every relative link and anchor in a tracked Markdown file resolves.
"""

import argparse
import collections
import contextlib
import dataclasses
import functools
import os
import pty
import re
import select
import shlex
import signal
import socket
import subprocess
import sys
import tempfile
import termios
import time
import tty
import urllib.parse
from collections.abc import Iterator
from pathlib import Path

from process.harness import ports

ROOT = Path(__file__).resolve().parent.parent
TUTORIALS = [
    ROOT / "README.md",
    ROOT / "docs/getting-started.md",
    *(ROOT / "docs/guides" / page for page in ("keys.md", "actors.md", "cluster-actors.md", "durable-actors.md")),
    ROOT / "docs/guides/durable-actors-cpp.md",
    ROOT / "docs/reference/local-actors.md",
    *(ROOT / "docs/operating" / page for page in ("running.md", "scaling.md", "security.md", "backup.md")),
]
# These would start this test again from within itself.
RECURSIVE_COMMANDS = ("./run test", "./run gate", "./run long")
PROMPT = "troupe> "
DEFAULT_PORT = 7101
COMMAND_TIMEOUT_SECONDS = 120
# Without --built, ./run may have to build.
BUILD_TIMEOUT_SECONDS = 1800
STOP_TIMEOUT_SECONDS = 15

FENCED_BLOCK = re.compile(r"^(?P<indent> *)```(?P<language>\S*)\n(?P<body>.*?)^ *```$", re.MULTILINE | re.DOTALL)
CODE_SPAN = re.compile(r"(`+)(?:(?!\n\n).)+?\1", re.DOTALL)
LINK = re.compile(r'\]\(([^)\s]+)[^)]*\)|\b(?:href|src|srcset)="([^"]+)"|^\[[^\]]+\]: +(\S+)', re.MULTILINE)


@dataclasses.dataclass
class Command:
    line: int
    text: str
    expected: list[str]
    typed: list[str] = dataclasses.field(default_factory=list)


def line_number(text: str, offset: int) -> int:
    return text.count("\n", 0, offset) + 1


def blocks(text: str, language: str) -> Iterator[tuple[int, str]]:
    """Yields the first line number and the body of each fenced block in `language`."""
    for block in FENCED_BLOCK.finditer(text):
        if block["language"] == language:
            body = re.sub(f"^{block['indent']}", "", block["body"], flags=re.MULTILINE)
            yield line_number(text, block.start("body")), body


def is_unfinished(command: str) -> bool:
    try:
        shlex.split(command, comments=True)
    except ValueError:  # an open quote, or a final backslash
        return True
    return False


def parse_commands(first_line: int, block: str) -> list[Command]:
    commands: list[Command] = []
    for number, line in enumerate(block.splitlines(), first_line):
        if line.startswith("$ "):
            commands.append(Command(number, line[2:], []))
        elif is_unfinished(commands[-1].text):
            commands[-1].text += "\n" + line
        elif line.startswith(PROMPT):
            commands[-1].typed.append(line.removeprefix(PROMPT))
        else:
            commands[-1].expected.append(line)
    return commands


def output_matches(expected: list[str], output: str) -> bool:
    pattern = "".join(
        r"(?:.*\n)*" if line == "..." else ".*".join(map(re.escape, line.rstrip().split("..."))) + r"\n"
        for line in "\n".join(expected).rstrip().splitlines()
    )
    return re.fullmatch(pattern, "".join(line.rstrip() + "\n" for line in output.rstrip().splitlines())) is not None


def busy_ports(commands: list[Command]) -> list[int]:
    named = re.findall(r"(?:127\.0\.0\.1:|localhost:|--port=)(\d+)", "\n".join(command.text for command in commands))
    busy = []
    for port in sorted({DEFAULT_PORT, *map(int, named)}):
        try:
            socket.create_server(("127.0.0.1", port)).close()
        except OSError:
            busy.append(port)
    return busy


class Shell:
    """A bash in `directory`, whose standard output is a terminal. It stops its jobs when its input closes."""

    def __init__(self, directory: Path, built: Path | None):
        self._stderr = directory / "stderr"
        # The user's own settings would redirect the commands to another cluster.
        environment = {name: value for name, value in os.environ.items() if not re.match("TROUPE_(?!CACHE_)", name)}
        environment.update(TMPDIR=str(directory), NO_COLOR="1", no_proxy="localhost,127.0.0.1")
        # There is no bazel-bin, because a page may use only the demo's programs.
        (directory / "bazel-quick-bin").symlink_to(built or ROOT / "bazel-quick-bin")
        (directory / "proto").symlink_to(ROOT / "proto")
        if built:
            # ./run works in the directory that contains it. It finds nothing to build, and no optional package.
            for name in ("run", "tools"):
                (directory / name).symlink_to(ROOT / name)
            (directory / ".bin").mkdir()
            (directory / ".bin/apt-cache").symlink_to("/bin/true")
            environment.update(PATH=f"{directory}/.bin:{os.environ['PATH']}", TROUPE_CACHE_DIR="off",
                               TROUPE_BAZEL="/bin/true")
        else:
            # Bazel must not see the temporary TMPDIR.
            (directory / "run").write_text(f'#!/bin/sh\nunset TMPDIR\nexec {shlex.quote(str(ROOT / "run"))} "$@"\n')
            (directory / "run").chmod(0o755)
        self._terminal, stdout = pty.openpty()
        tty.setraw(stdout)
        termios.tcsetwinsize(stdout, (50, 200))
        self._bash = subprocess.Popen(
            ["bash"], stdin=subprocess.PIPE, stdout=stdout, cwd=directory, env=environment, start_new_session=True
        )
        os.close(stdout)
        self._send("trap 'kill $(jobs -p) 2>/dev/null; wait' EXIT")

    def _send(self, line: str) -> None:
        self._bash.stdin.write(f"{line}\n".encode())
        self._bash.stdin.flush()

    def run(self, command: str, timeout: float) -> tuple[int | None, str, str]:
        """Returns the exit status (None if the command did not finish), standard output and standard error."""
        redirections = f"</dev/null 2>{shlex.quote(str(self._stderr))}"
        self._send(f"eval {shlex.quote(command)} {redirections}; printf '\\0exit %d\\0' $?")
        deadline = time.monotonic() + timeout
        output, status = b"", None
        # The read fails once nothing has the terminal open.
        with contextlib.suppress(OSError):
            while status is None and select.select([self._terminal], [], [], max(0, deadline - time.monotonic()))[0]:
                output += os.read(self._terminal, 65536)
                if end := re.search(rb"\0exit (\d+)\0", output):
                    output, status = output[: end.start()], int(end[1])
        return status, output.decode(errors="replace"), self._stderr.read_text(errors="replace")

    def close(self) -> None:
        # SIGTERM comes first, so that ./run demo can stop its nodes, which are in other process groups.
        with contextlib.suppress(ProcessLookupError, subprocess.TimeoutExpired):
            os.killpg(self._bash.pid, signal.SIGTERM)
            self._bash.wait(STOP_TIMEOUT_SECONDS)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._bash.pid, signal.SIGKILL)
        self._bash.communicate()
        os.close(self._terminal)


def with_wait(command: str) -> str:
    """Makes a command that starts an example server in the background wait until the server listens.

    Pages wait for nodes themselves, with `troupe status`. The chat example has no such probe, and would announce a
    test connection to its guests.
    """
    server = re.search(r"--port=(\d+).*&$", command)
    if not server:
        return command
    listening = f"grep -q ':{int(server[1]):04X} 00000000:0000 0A' /proc/net/tcp"
    return f"{command} until {listening} || ! kill -0 $!; do :; done; kill -0 $!"


def run_command(shell: Shell, command: Command) -> str | None:
    """Returns a description of what went wrong, if anything did."""
    timeout = BUILD_TIMEOUT_SECONDS if "./run " in command.text else COMMAND_TIMEOUT_SECONDS
    pipe = f"printf '%s\\n' {shlex.join(command.typed)} | " if command.typed else ""
    status, output, errors = shell.run(pipe + with_wait(command.text), timeout)
    if status is None:
        problem = "did not finish"
    elif status != 0:
        problem = f"exited with {status}"
    elif command.expected and not output_matches(command.expected, output):
        problem = "the page shows:\n" + "\n".join(command.expected)
    else:
        return None
    return f"$ {command.text}\n{problem}\nstandard output:\n{output}standard error:\n{errors}"


def log_tails(directory: Path) -> str:
    return "".join(
        f"end of {log.name}:\n" + "".join(log.read_text(errors="replace").splitlines(keepends=True)[-5:])
        for log in sorted(directory.rglob("*.log"))
        if not log.stem.isdigit()  # RocksDB's write-ahead logs
    )


def check_commands(page: Path, built: Path | None) -> Iterator[tuple[int, str]]:
    commands = []
    for line, block in blocks(page.read_text(), "console"):
        if not block.startswith("$ ") or any(command in block for command in RECURSIVE_COMMANDS):
            yield line, "this console block cannot be run; mark it as sh"
            return
        commands += parse_commands(line, block)
    if not commands:
        yield 1, "no console block"
        return
    # Otherwise the commands would write to whatever cluster is running there.
    if busy := busy_ports(commands):
        yield 1, f"the commands need ports that are in use: {', '.join(map(str, busy))}"
        return
    with tempfile.TemporaryDirectory(prefix="troupe-readme.") as scratch:
        with contextlib.closing(Shell(Path(scratch), built)) as shell:
            for command in commands:
                if problem := run_command(shell, command):
                    # The remaining commands depend on this one.
                    yield command.line, problem + log_tails(Path(scratch))
                    return


def check_excerpts(page: Path) -> Iterator[tuple[int, str]]:
    for language, suffixes in (("cpp", (".cc", ".h")), ("proto", (".proto",))):
        examples = [file.read_text() for file in (ROOT / "apps/examples").iterdir() if file.suffix in suffixes]
        examples += [example.replace('#include "apps/examples/', '#include "') for example in examples]
        for line, block in blocks(page.read_text(), language):
            if not any(block in example for example in examples):
                yield line, "this code is not a verbatim part of a file in apps/examples"


def blank_out(pattern: re.Pattern[str], text: str) -> str:
    """Removes the matches of `pattern`, but keeps the line numbers."""
    return pattern.sub(lambda match: "\n" * match[0].count("\n"), text)


def anchors(page: Path) -> set[str]:
    """Returns the anchors that GitHub gives the page."""
    text = blank_out(FENCED_BLOCK, page.read_text())
    found = set(re.findall(r'<a (?:id|name)="([^"]+)"', text))
    repeats: collections.Counter[str] = collections.Counter()
    for heading in re.findall(r"^#{1,6} +(.*?) *$", text, re.MULTILINE):
        slug = re.sub(r"\]\([^)]*\)|[^\w\- ]", "", heading.lower()).replace(" ", "-")
        found.add(f"{slug}-{repeats[slug]}" if repeats[slug] else slug)
        repeats[slug] += 1
    return found


def check_links(page: Path) -> Iterator[tuple[int, str]]:
    text = blank_out(CODE_SPAN, blank_out(FENCED_BLOCK, page.read_text()))
    for match in LINK.finditer(text):
        link = match[match.lastindex]
        url = urllib.parse.urlsplit(link)
        if url.scheme or url.netloc:
            continue
        target = page.parent / urllib.parse.unquote(url.path) if url.path else page
        if not target.exists() or not target.resolve().is_relative_to(ROOT):
            yield line_number(text, match.start()), f"{link}: no such file in the repository"
        elif url.fragment and target.suffix == ".md" and urllib.parse.unquote(url.fragment) not in anchors(target):
            yield line_number(text, match.start()), f"{link}: no such heading"


def all_pages() -> list[Path]:
    tracked = subprocess.check_output(["git", "ls-files", "-z", "*.md"], cwd=ROOT, text=True).split("\0")
    return sorted({*TUTORIALS, *(ROOT / name for name in tracked if (ROOT / name).is_file())})


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("pages", metavar="PAGE", nargs="*", type=Path)
    parser.add_argument("--built", metavar="DIRECTORY", type=os.path.abspath)
    arguments = parser.parse_args()
    pages = [page.resolve() for page in arguments.pages] or all_pages()
    if missing := [str(page) for page in pages if not page.is_file()]:
        parser.error(f"no such file: {', '.join(missing)}")
    # Unwind on these signals, so that the shell and its nodes are stopped.
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda received, _: sys.exit(128 + received))

    ports.reserve_default_ports()
    commands = functools.partial(check_commands, built=arguments.built)
    problems = 0
    for page in pages:
        for check in (check_links, check_excerpts, commands) if page in TUTORIALS else (check_links,):
            for line, problem in check(page):
                print(f"{os.path.relpath(page)}:{line}: {problem}", flush=True)
                problems += 1
    print(f"pages: {len(pages)}, problems: {problems}")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
