#!/usr/bin/python3
"""Lints the tree in the current directory with shellcheck, ruff, mypy, clang-tidy and GCC. Use it as: ./run lint

clang-tidy and GCC read the files that differ from a base commit, unless the cache has a clean result for them. The base
is where the branch left origin/main, or 40 commits back if that is HEAD or unknown. They read all files with --all or
without Git history, and so does clang-tidy if .clang-tidy differs from the base. The other linters always read all.
"""

import argparse
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from checkout import base_commit, changed_since, git
from clang_tidy import ClangTidy
from cpp_sources import translation_units
from gcc_syntax import GccSyntax

EXEMPT_LIST = Path("tools/lint_exempt.txt")
# An SDK's check.sh checks its types, because that needs its dependencies. The rest of clients/ is tests.
SDKS = Path("clients")
# The compilers have only the headers of Linux. ./run long systems compiles these files.
FOR_OTHER_SYSTEMS = {Path("actor/platform/macos.cc"), Path("actor/platform/windows.cc")}
# These need the headers of other projects. The benchmarks compile them.
PEERS = Path("bench/peers")


def is_source_directory(directory: Path) -> bool:
    hidden = directory.name.startswith(".") and directory.name != ".ci"
    third_party = directory.name == "node_modules" or os.path.exists(directory / "pyvenv.cfg")
    return not hidden and not third_party


def source_files() -> Iterator[Path]:
    for parent, directories, names in os.walk("."):
        directories[:] = [name for name in directories if is_source_directory(Path(parent, name))]
        files = (Path(parent, name) for name in names)
        yield from filter(Path.is_file, files)


def is_shell_script(file: Path) -> bool:
    if file.suffix or not os.access(file, os.X_OK):
        return file.suffix == ".sh"
    with file.open("rb") as stream:
        return re.match(rb"#!.*\b(ba)?sh\b", stream.readline(100)) is not None


def is_test(file: Path) -> bool:
    return "tests" in file.parts or file.stem.endswith("_test") or file.stem.startswith("test_")


def changed_files() -> tuple[set[Path] | None, set[Path] | None]:
    """The files for GCC and those for clang-tidy. None stands for all files."""
    if not (base := base_commit()) or (changed := changed_since(base)) is None:
        return None, None
    print(f"reading the C++ files that differ from {base[:10]}", file=sys.stderr)
    once_exempt = (git("show", f"{base}:{EXEMPT_LIST}") or "").splitlines()
    return set(map(Path, changed)), None if ".clang-tidy" in changed else set(map(Path, [*changed, *once_exempt]))


def run_linter(command: list[str | Path], files: list[Path]) -> bool:
    return not files or subprocess.run([*command, *files], stderr=subprocess.STDOUT).returncode == 0


def check_cpp(name: str, checker: ClangTidy | GccSyntax, changed: set[Path] | None) -> bool:
    files = checker.files if changed is None else checker.files & changed
    stale = [file for file in checker.stale_files if file in files]
    print(f"{name}: {len(files) - len(stale)} of {len(files)} cached", file=sys.stderr)
    units = translation_units(stale)
    clean = True
    for done, diagnostics in enumerate(checker.check(units), start=1):
        print(diagnostics, end="", flush=True)
        print(f"{name}: {done} of {len(units)} checked", file=sys.stderr)
        clean &= not diagnostics
    return clean


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--venv", type=Path, required=True, help="the virtual environment with ruff and mypy")
    parser.add_argument("--cache", type=Path, required=True, help="the directory for the clean results of C++ files")
    parser.add_argument("--all", action="store_true", help="also check the C++ files that have not changed")
    arguments = parser.parse_args()

    sources, exempt = sorted(source_files()), set(map(Path, EXEMPT_LIST.read_text().splitlines()))
    files = [file for file in sources if file not in exempt]
    python = [file for file in files if file.suffix == ".py" and not file.stem.endswith(("_pb2", "_pb2_grpc"))]
    cpp = [file for file in sources if file.suffix in (".cc", ".h") and file not in FOR_OTHER_SYSTEMS]
    tidy = ClangTidy([file for file in cpp if file not in exempt], arguments.cache, arguments.all)
    # No file is exempt from compiling.
    gcc = GccSyntax([file for file in cpp if not file.is_relative_to(PEERS)], arguments.cache, arguments.all)
    ruff = [arguments.venv / "bin/ruff", "check", "--quiet", "--no-cache", "--output-format=concise"]
    mypy = [arguments.venv / "bin/mypy", "--strict", "--follow-imports=silent", "--no-error-summary"]
    typed = [file for file in python if not is_test(file) and not file.is_relative_to(SDKS)]
    for_gcc, for_tidy = (None, None) if arguments.all else changed_files()
    results = {
        "shellcheck": run_linter(["shellcheck", "--format=gcc"], list(filter(is_shell_script, files))),
        "ruff": run_linter(ruff, python),
        "mypy": run_linter([*mypy, "--cache-dir=.troupe/mypy"], typed),
        "clang-tidy": check_cpp("clang-tidy", tidy, for_tidy),
        "g++": check_cpp("g++", gcc, for_gcc),
    }
    if failed := [linter for linter, clean in results.items() if not clean]:
        print("failed:", ", ".join(failed))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
