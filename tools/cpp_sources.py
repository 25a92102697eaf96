"""What the checks of C++ sources share: their includes, their grouping into units, and a cache of clean results."""

import contextlib
import functools
import hashlib
import os
import re
from collections.abc import Iterable
from pathlib import Path

INCLUDE = re.compile(r'^\s*#\s*include\s*["<](.+?)[">]', re.MULTILINE)
NO_CODE = re.compile(r"\s*(//.*|#(include|ifndef|endif|pragma)\b.*|#define \w+)?")
MAIN = re.compile(r"^int main\(", re.MULTILINE)


@functools.cache
def compiler_flags() -> list[str]:
    """Editors read this file too."""
    return Path("compile_flags.txt").read_text().splitlines()


@functools.cache
def direct_includes(file: Path) -> list[Path]:
    """The project headers that `file` includes. Ignoring #if can only add headers, which is safe for a cache key."""
    headers = []
    include_path = [Path(flag.removeprefix("-I")) for flag in compiler_flags() if flag.startswith("-I")]
    for name in INCLUDE.findall(file.read_text(errors="replace")):
        candidates = (Path(os.path.normpath(directory / name)) for directory in (file.parent, *include_path))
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
    """False for a forwarding header, in which a check would take seconds to find nothing."""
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


def text_alone(source: Path) -> str:
    return f'#line 1 "{source}"\n{source.read_text()}\n'


def text_in_unit(source: Path) -> str:
    """Gives the helpers of a test their own namespace, as module_tests.bzl does."""
    text = text_alone(source)
    if source.stem.endswith("_test"):
        text = re.sub(r"(?m)^namespace \{$", f"namespace {source.stem}_cc {{ namespace {{", text)
        text = re.sub(r"(?m)^\}  // namespace$", "}}", text)
    return text


class CleanResults:
    """Remembers by their content the files that have passed the check that `setup` describes.

    `directory` must be specific to the versions of the system headers. A result holds until the file changes, and with
    `follow_includes` only until a header that it includes does.
    """

    def __init__(self, directory: Path, setup: object) -> None:
        self._directory, self._setup = directory, repr(setup)

    def has(self, file: Path, follow_includes: bool) -> bool:
        try:
            # Reading marks the entry as recently used for build_cache.sh.
            return self._entry(file, follow_includes).read_text() == "clean"
        except OSError:
            return False

    def entries(self, files: Iterable[Path]) -> set[Path]:
        return {self._entry(file, follow_includes) for file in files for follow_includes in (False, True)}

    def add(self, files: Iterable[Path], entries_before: set[Path]) -> None:
        """Takes the entries from before the check too, because they differ now if a file was edited meanwhile."""
        for entry in entries_before & self.entries(files):
            with contextlib.suppress(OSError):
                entry.parent.mkdir(parents=True, exist_ok=True)
                entry.write_text("clean")

    def _entry(self, file: Path, follow_includes: bool) -> Path:
        digest = hashlib.sha256(repr((self._setup, str(file), follow_includes)).encode())
        for source in sorted(inputs_of(file)) if follow_includes else [file]:
            digest.update(b"\0".join((bytes(source), source.read_bytes(), b"")))
        key = digest.hexdigest()
        return self._directory / key[:2] / key
