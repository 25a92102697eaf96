#!/usr/bin/python3
"""Lints the tree in the current directory with shellcheck, ruff, mypy and clang-tidy. Use it as: ./run lint

clang-tidy reads the files that differ from a base commit, unless the cache has a clean result for them. The base is
where the branch left origin/main, or 40 commits back if that is HEAD or unknown. It reads all files with --all, without
Git history, or if .clang-tidy differs from the base. The other linters always read all files.
"""

import argparse
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from checkout import base_commit, changed_since, git
from clang_tidy import ClangTidy, translation_units

EXEMPT_LIST = Path("tools/lint_exempt.txt")
# An SDK's check.sh checks its types, because that needs its dependencies. The rest of clients/ is tests.
SDKS = Path("clients")
# clang-tidy has only the headers of Linux. ./run long systems compiles these files.
FOR_OTHER_SYSTEMS = {Path("actor/platform/macos.cc"), Path("actor/platform/windows.cc")}


def is_source_directory(directory: Path) -> bool:
    hidden = directory.name.startswith(".") and directory.name != ".ci"
    third_party = directory.name == "node_modules" or os.path.exists(directory / "pyvenv.cfg")
    return not hidden and not third_party


def files_to_lint() -> Iterator[Path]:
    exempt = set(map(Path, EXEMPT_LIST.read_text().splitlines()))
    for parent, directories, names in os.walk("."):
        directories[:] = [name for name in directories if is_source_directory(Path(parent, name))]
        files = (Path(parent, name) for name in names)
        yield from (file for file in files if file.is_file() and file not in exempt)


def is_shell_script(file: Path) -> bool:
    if file.suffix or not os.access(file, os.X_OK):
        return file.suffix == ".sh"
    with file.open("rb") as stream:
        return re.match(rb"#!.*\b(ba)?sh\b", stream.readline(100)) is not None


def is_test(file: Path) -> bool:
    return "tests" in file.parts or file.stem.endswith("_test") or file.stem.startswith("test_")


def changed_files() -> set[Path] | None:
    """The files that differ from the base commit, or were exempt there. None if all files must be checked."""
    if not (base := base_commit()):
        return None
    changed = changed_since(base)
    if changed is None or ".clang-tidy" in changed:
        return None
    print(f"clang-tidy: reading what differs from {base[:10]}", file=sys.stderr)
    return set(map(Path, [*changed, *(git("show", f"{base}:{EXEMPT_LIST}") or "").splitlines()]))


def run_linter(command: list[str | Path], files: list[Path]) -> bool:
    return not files or subprocess.run([*command, *files], stderr=subprocess.STDOUT).returncode == 0


def run_clang_tidy(tidy: ClangTidy, changed: set[Path] | None) -> bool:
    files = tidy.files if changed is None else tidy.files & changed
    stale = [file for file in tidy.stale_files if file in files]
    print(f"clang-tidy: {len(files) - len(stale)} of {len(files)} cached", file=sys.stderr)
    units = translation_units(stale)
    clean = True
    for done, diagnostics in enumerate(tidy.check(units), start=1):
        print(diagnostics, end="", flush=True)
        print(f"clang-tidy: {done} of {len(units)} checked", file=sys.stderr)
        clean &= not diagnostics
    return clean


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--venv", type=Path, required=True, help="the virtual environment with ruff and mypy")
    parser.add_argument("--cache", type=Path, required=True, help="the directory for clean clang-tidy results")
    parser.add_argument("--all", action="store_true", help="also run clang-tidy on the files that have not changed")
    arguments = parser.parse_args()

    files = sorted(files_to_lint())
    python = [file for file in files if file.suffix == ".py" and not file.stem.endswith(("_pb2", "_pb2_grpc"))]
    cpp = [file for file in files if file.suffix in (".cc", ".h") and file not in FOR_OTHER_SYSTEMS]
    ruff = [arguments.venv / "bin/ruff", "check", "--quiet", "--no-cache", "--output-format=concise"]
    mypy = [arguments.venv / "bin/mypy", "--strict", "--follow-imports=silent", "--no-error-summary"]
    typed = [file for file in python if not is_test(file) and not file.is_relative_to(SDKS)]
    changed = None if arguments.all else changed_files()
    results = {
        "shellcheck": run_linter(["shellcheck", "--format=gcc"], list(filter(is_shell_script, files))),
        "ruff": run_linter(ruff, python),
        "mypy": run_linter([*mypy, "--cache-dir=.troupe/mypy"], typed),
        "clang-tidy": run_clang_tidy(ClangTidy(cpp, arguments.cache, follow_includes=arguments.all), changed),
    }
    if failed := [linter for linter, clean in results.items() if not clean]:
        print("failed:", ", ".join(failed))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
