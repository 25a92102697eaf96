"""Runs clang-tidy on files of the current directory, and caches clean results by content."""

import concurrent.futures
import contextlib
import functools
import hashlib
import json
import os
import re
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import llvm

# Version 19 also runs each check on the system headers, which more than doubles the time.
CLANG_TIDY = llvm.newest("clang-tidy")
# Editors read this file too.
COMPILER_FLAGS = Path("compile_flags.txt").read_text().splitlines()
INCLUDE_PATH = [Path(flag.removeprefix("-I")) for flag in COMPILER_FLAGS if flag.startswith("-I")]
INCLUDE = re.compile(r'^\s*#\s*include\s*["<](.+?)[">]', re.MULTILINE)
NO_CODE = re.compile(r"\s*(//.*|#(include|ifndef|endif|pragma)\b.*|#define \w+)?")
MAIN = re.compile(r"^int main\(", re.MULTILINE)
COMPILE_ERROR = "[clang-diagnostic-error]"
BATCH_SIZE = 16


@functools.cache
def direct_includes(file: Path) -> list[Path]:
    """The project headers that `file` includes. Ignoring #if can only add headers, which is safe for a cache key."""
    headers = []
    for name in INCLUDE.findall(file.read_text(errors="replace")):
        candidates = (Path(os.path.normpath(directory / name)) for directory in (file.parent, *INCLUDE_PATH))
        if header := next(filter(Path.is_file, candidates), None):
            headers.append(header)
    return headers


def inputs_of(file: Path) -> set[Path]:
    """`file` and all project headers that it includes, directly or not."""
    inputs = set()
    pending = [file]
    while pending:
        if (current := pending.pop()) not in inputs:
            inputs.add(current)
            pending += direct_includes(current)
    return inputs


def has_code(file: Path) -> bool:
    """False for a forwarding header, in which clang-tidy would take seconds to find nothing."""
    return file.suffix == ".cc" or not all(map(NO_CODE.fullmatch, file.read_text(errors="replace").splitlines()))


def translation_units(files: list[Path]) -> list[Path]:
    """The sources among `files`, and the headers that are not already checked as part of another unit."""
    units = []
    covered: set[Path] = set()
    for file in sorted(files, key=lambda file: (file.suffix == ".h", -len(inputs_of(file)), file)):
        if file not in covered:
            units.append(file)
            covered |= inputs_of(file)
    return units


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
    """Reports diagnostics in `files` only. `cache` must be specific to the versions of the system headers.

    A clean result holds until the file changes, and with `follow_includes` also until a header that it includes does.
    """

    def __init__(self, files: list[Path], cache: Path, follow_includes: bool) -> None:
        self.files = set(filter(has_code, files))
        self._cache = cache
        output = subprocess.check_output([CLANG_TIDY, "--version"], text=True)
        version = [line for line in output.splitlines() if "version" in line]
        self._setup = repr((version, COMPILER_FLAGS, Path(".clang-tidy").read_text()))
        self.stale_files = [file for file in sorted(self.files) if not self._is_cached(file, follow_includes)]

    def check(self, units: list[Path]) -> Iterator[str]:
        """Yields a string for each unit, as soon as it is checked. All are empty if the units are clean."""
        with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
            running = [pool.submit(self._check_batch, batch) for batch in sorted(batches(units), key=len, reverse=True)]
            try:
                for batch in concurrent.futures.as_completed(running):
                    yield from batch.result()
            finally:
                pool.shutdown(cancel_futures=True)  # or Ctrl-C would wait for all batches

    def _cache_entry(self, file: Path, follow_includes: bool) -> Path:
        digest = hashlib.sha256(repr((self._setup, str(file), follow_includes)).encode())
        for source in sorted(inputs_of(file)) if follow_includes else [file]:
            digest.update(b"\0".join((bytes(source), source.read_bytes(), b"")))
        key = digest.hexdigest()
        return self._cache / key[:2] / key

    def _cache_entries(self, files: list[Path]) -> list[Path]:
        return [self._cache_entry(file, follow_includes) for file in files for follow_includes in (False, True)]

    def _is_cached(self, file: Path, follow_includes: bool) -> bool:
        try:
            # Reading marks the entry as recently used for build_cache.sh.
            return self._cache_entry(file, follow_includes).read_text() == "clean"
        except OSError:
            return False

    def _run(self, units: list[Path], reported: list[Path]) -> subprocess.CompletedProcess[str]:
        names = "|".join(re.escape(str(file)) for file in reported)
        with tempfile.TemporaryDirectory() as scratch:
            others = Path(scratch, "others.h")
            others.write_text("".join(f'#include "{unit}"\n' for unit in units[1:]))
            options = ["--quiet", "--config-file=.clang-tidy", f"--header-filter=(^|/)({names})$"]
            if len(units) > 1:
                options.append(f"--vfsoverlay={write_overlay(units, Path(scratch))}")
            command = [CLANG_TIDY, *options, str(units[0]), "--", *COMPILER_FLAGS, "-w", f"-include{others}"]
            return subprocess.run(command, capture_output=True, text=True, errors="replace")

    def _check_batch(self, units: list[Path]) -> list[str]:
        reported = sorted(self.files & set().union(*map(inputs_of, units)))
        entries = self._cache_entries(reported)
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
        # An entry differs now if a file was edited meanwhile.
        for entry in set(entries) & set(self._cache_entries(reported)):
            with contextlib.suppress(OSError):
                entry.parent.mkdir(parents=True, exist_ok=True)
                entry.write_text("clean")
        return [""] * len(units)
