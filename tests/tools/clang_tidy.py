"""Runs clang-tidy on files of the current directory, and caches clean results by content."""

import concurrent.futures
import contextlib
import functools
import hashlib
import os
import re
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

CLANG_TIDY = "clang-tidy-19"
INCLUDE_PATH = (
    Path("."),
    *sorted(Path(".").glob("*/compat")),
    Path("apps/public"),
    Path("bazel-bin/proto"),
    Path("bazel-bin"),
)
COMPILER_FLAGS = ("-xc++", "-std=c++20", "-w", *(f"-I{directory}" for directory in INCLUDE_PATH))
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
    return not all(map(NO_CODE.fullmatch, file.read_text(errors="replace").splitlines()))


def translation_units(files: list[Path]) -> list[Path]:
    """The sources among `files`, and the headers that are not already checked as part of another unit."""
    units = []
    covered: set[Path] = set()
    for file in sorted(files, key=lambda file: (file.suffix == ".h", -len(inputs_of(file)), file)):
        if file not in covered and (file.suffix == ".cc" or has_code(file)):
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


class ClangTidy:
    """Reports diagnostics in `files` only. `cache` must be specific to the versions of the system headers."""

    def __init__(self, files: list[Path], cache: Path) -> None:
        self.units = translation_units(files)
        self._files = set(files)
        self._cache = cache
        output = subprocess.check_output([CLANG_TIDY, "--version"], text=True)
        self._version = [line for line in output.splitlines() if "version" in line]

    def uncached_units(self) -> list[Path]:
        return [unit for unit in self.units if not self._is_cached(unit)]

    def check(self, units: list[Path]) -> Iterator[str]:
        """Yields a string for each unit. All are empty if the units are clean."""
        with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
            for diagnostics in pool.map(self._check_batch, batches(units)):
                yield from diagnostics

    def _command(self, unit: Path, *others: Path) -> list[str]:
        inputs = inputs_of(unit).union(*map(inputs_of, others))
        reported = "|".join(re.escape(str(file)) for file in sorted(inputs & self._files))
        options = ["--quiet", "--config-file=.clang-tidy", f"--header-filter=(^|/)({reported})$"]
        return [CLANG_TIDY, *options, str(unit), "--", *COMPILER_FLAGS]

    def _cache_entry(self, unit: Path) -> Path:
        digest = hashlib.sha256(repr((self._version, self._command(unit))).encode())
        for file in [Path(".clang-tidy"), *sorted(inputs_of(unit))]:
            digest.update(b"\0".join((bytes(file), file.read_bytes(), b"")))
        key = digest.hexdigest()
        return self._cache / key[:2] / key

    def _is_cached(self, unit: Path) -> bool:
        try:
            # Reading marks the entry as recently used for build_cache.sh.
            return self._cache_entry(unit).read_text() == str(unit)
        except OSError:
            return False

    def _check_batch(self, units: list[Path]) -> list[str]:
        entries = [self._cache_entry(unit) for unit in units]
        with tempfile.NamedTemporaryFile("w", suffix=".h") as others:
            others.writelines(f'#include "{unit}"\n' for unit in units[1:])
            others.flush()
            command = [*self._command(*units), f"-include{others.name}"]
            result = subprocess.run(command, capture_output=True, text=True, errors="replace")
        if result.returncode != 0 and len(units) > 1 and (COMPILE_ERROR in result.stdout or not result.stdout):
            # Sources may define the same names.
            return [self._check_batch([unit])[0] for unit in units]
        if result.returncode != 0:
            failure = result.stdout or f"{units[0]}: {CLANG_TIDY} exited with {result.returncode}\n{result.stderr}"
            return [failure] + [""] * (len(units) - 1)
        for unit, entry in zip(units, entries, strict=True):
            edited_meanwhile = entry != self._cache_entry(unit)
            if not edited_meanwhile:
                with contextlib.suppress(OSError):
                    entry.parent.mkdir(parents=True, exist_ok=True)
                    entry.write_text(str(unit))
        return [""] * len(units)
