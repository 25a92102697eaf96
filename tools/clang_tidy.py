"""Runs clang-tidy on files of the current directory, and caches clean results by content."""

import concurrent.futures
import json
import os
import re
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import llvm
from cpp_sources import MAIN, CleanResults, compiler_flags, has_code, inputs_of

# Version 19 also runs each check on the system headers, which more than doubles the time.
CLANG_TIDY = llvm.newest("clang-tidy")
COMPILE_ERROR = "[clang-diagnostic-error]"
BATCH_SIZE = 16


def batches(units: list[Path]) -> list[list[Path]]:
    """Groups the sources of each directory, since most of a unit's time goes into the headers that they share."""
    groups: dict[tuple[Path, bool], list[Path]] = {}
    for unit in units:
        alone = unit.suffix != ".cc" or MAIN.search(unit.read_text(errors="replace"))
        groups.setdefault((unit if alone else unit.parent, unit.stem.endswith("_test")), []).append(unit)
    return [group[i : i + BATCH_SIZE] for group in groups.values() for i in range(0, len(group), BATCH_SIZE)]


def write_overlay(units: list[Path], directory: Path) -> Path:
    """Writes a file system overlay in which each test has its own namespace, as module_tests.bzl compiles it."""
    roots = []
    for unit in units:
        if unit.stem.endswith("_test"):
            copy, opening = directory / unit.name, f"namespace {unit.stem}_cc {{ namespace {{".encode()
            text = re.sub(rb"(?m)^namespace \{$", opening, unit.read_bytes())
            copy.write_bytes(re.sub(rb"(?m)^\}  // namespace$", b"}}", text))
            roots.append({"type": "file", "name": str(unit.absolute()), "external-contents": str(copy)})
    overlay = directory / "overlay.json"
    overlay.write_text(json.dumps({"version": 0, "use-external-names": False, "roots": roots}))
    return overlay


class ClangTidy:
    """Reports diagnostics in `files` only. CleanResults explains the other arguments."""

    def __init__(self, files: list[Path], cache: Path, follow_includes: bool) -> None:
        self.files = set(filter(has_code, files))
        output = subprocess.check_output([CLANG_TIDY, "--version"], text=True)
        version = [line for line in output.splitlines() if "version" in line]
        self._clean = CleanResults(cache, (version, compiler_flags(), Path(".clang-tidy").read_text()))
        self.stale_files = [file for file in sorted(self.files) if not self._clean.has(file, follow_includes)]

    def check(self, units: list[Path]) -> Iterator[str]:
        """Yields a string for each unit, as soon as it is checked. All are empty if the units are clean."""
        with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
            running = [pool.submit(self._check_batch, batch) for batch in sorted(batches(units), key=len, reverse=True)]
            try:
                for batch in concurrent.futures.as_completed(running):
                    yield from batch.result()
            finally:
                pool.shutdown(cancel_futures=True)  # or Ctrl-C would wait for all batches

    def _run(self, units: list[Path], reported: list[Path]) -> subprocess.CompletedProcess[str]:
        names = "|".join(re.escape(str(file)) for file in reported)
        with tempfile.TemporaryDirectory() as scratch:
            others = Path(scratch, "others.h")
            others.write_text("".join(f'#include "{unit}"\n' for unit in units[1:]))
            options = ["--quiet", "--config-file=.clang-tidy", f"--header-filter=(^|/)({names})$"]
            if len(units) > 1:
                options.append(f"--vfsoverlay={write_overlay(units, Path(scratch))}")
            command = [CLANG_TIDY, *options, str(units[0]), "--", *compiler_flags(), "-w", f"-include{others}"]
            return subprocess.run(command, capture_output=True, text=True, errors="replace")

    def _check_batch(self, units: list[Path]) -> list[str]:
        reported = sorted(self.files & set().union(*map(inputs_of, units)))
        entries = self._clean.entries(reported)
        result = self._run(units, reported)
        if result.returncode == -signal.SIGINT:
            raise KeyboardInterrupt
        if result.returncode != 0 and len(units) > 1 and (COMPILE_ERROR in result.stdout or not result.stdout):
            # Sources may define the same names.
            half = len(units) // 2
            return self._check_batch(units[:half]) + self._check_batch(units[half:])
        if result.returncode != 0:
            failure = result.stdout or f"{units[0]}: {CLANG_TIDY} exited with {result.returncode}\n{result.stderr}"
            return [failure] + [""] * (len(units) - 1)
        self._clean.add(reported, entries)
        return [""] * len(units)
