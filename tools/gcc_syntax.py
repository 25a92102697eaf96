"""Runs g++ -fsyntax-only on files of the current directory, and caches clean results by content.

The tests are compiled with Clang, and releases with GCC. This finds the code that only GCC rejects, except for the
warnings of its optimizer. Nearly all the time goes into headers, so a unit has many files, even of different packages.
Such a unit hides a missing include, which clang-tidy's smaller ones find.
"""

import concurrent.futures
import os
import re
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

from cpp_sources import MAIN, CleanResults, compiler_flags, has_code, inputs_of, text_alone, text_in_unit

# The warnings are those of .bazelrc, and as in the build they do not apply to generated headers.
COMMAND = [
    "g++", "-fsyntax-only", *(re.sub("^-I(?=bazel-)", "-isystem", flag) for flag in compiler_flags()),
    "-DNDEBUG", "-Wall", "-Wextra", "-Werror", "-Wno-missing-field-initializers", "-Wno-subobject-linkage", "-",
]
ERROR = re.compile(r"^(?:\./)?([^:\n]+):[\d:]* (fatal )?error: ", re.MULTILINE)
BATCH_SIZE = 30


def batches(units: list[Path]) -> list[list[Path]]:
    """Groups the tests of each top-level folder, and its other files. A program stays alone."""
    groups: dict[tuple[str, bool], list[Path]] = {}
    for unit in sorted(units):
        alone = MAIN.search(unit.read_text(errors="replace"))
        groups.setdefault((str(unit) if alone else unit.parts[0], unit.stem.endswith("_test")), []).append(unit)
    return [group[i : i + BATCH_SIZE] for group in groups.values() for i in range(0, len(group), BATCH_SIZE)]


class GccSyntax:
    """Checks `files`. CleanResults explains the other arguments."""

    def __init__(self, files: list[Path], cache: Path, follow_includes: bool) -> None:
        self.files = set(filter(has_code, files))
        self._clean = CleanResults(cache, (subprocess.check_output(["g++", "--version"]), COMMAND))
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

    def _files_in(self, units: list[Path]) -> set[Path]:
        return self.files & set().union(*map(inputs_of, units))

    def _check_batch(self, units: list[Path]) -> list[str]:
        entries = self._clean.entries(self._files_in(units))
        text_of = text_in_unit if len(units) > 1 else text_alone
        text = "".join(f'#include "{unit}"\n' if unit.suffix == ".h" else text_of(unit) for unit in units)
        result = subprocess.run(COMMAND, input=text, capture_output=True, text=True, errors="replace")
        if result.returncode == -signal.SIGINT:
            raise KeyboardInterrupt
        if result.returncode == 0:
            self._clean.add(self._files_in(units), entries)
            return [""] * len(units)
        if len(units) == 1:
            return [result.stderr or f"{units[0]}: g++ exited with {result.returncode}\n"]

        # Sources that Bazel compiles apart may define the same names, so an error counts only if it occurs alone.
        errors = ERROR.findall(result.stderr)
        blamed = {Path(file) for file, _ in errors}
        if not blamed or not blamed < set(units) or any(fatal for _, fatal in errors):
            half = len(units) // 2
            return self._check_batch(units[:half]) + self._check_batch(units[half:])
        # GCC has read the other files to their end, without a complaint.
        others = [unit for unit in units if unit not in blamed]
        self._clean.add(self._files_in(others) - blamed, entries)
        return [""] * len(others) + self._check_batch(sorted(blamed))
