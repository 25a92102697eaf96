#!/usr/bin/python3
"""Compares or updates the files that must repeat the contents of VERSION. Run it from the top of the tree."""

import argparse
import re
import sys
from pathlib import Path

# Each pattern matches the text in front of every occurrence of the version in its file.
PREFIXES = {
    "clients/dart/pubspec.yaml": r"^version: ",
    "clients/python/pyproject.toml": r'^version = "',
    "clients/typescript/package-lock.json": r'"name": "@troupe/client",\s+"version": "',
    "clients/typescript/package.json": r'^  "version": "',
    "deploy/helm/troupe/Chart.yaml": r"^(?:version|appVersion): ",
    "docs/operating/kubernetes.md": r"registry\.example\.com/troupe:",
    "docs/operating/monitoring.md": r"^Node .*, version ",
}


def read_version() -> str:
    text = Path("VERSION").read_text()
    if not re.fullmatch(r"(0|[1-9][0-9]*)(\.(0|[1-9][0-9]*)){2}(-dev)?\n", text):
        raise ValueError(f"VERSION: {text!r} is not one line such as 1.2.3 or 1.2.3-dev")
    return text.strip()


def outdated_files(version: str) -> dict[Path, str]:
    """Returns the new contents of each file that has another version."""
    outdated = {}
    for name, prefix in PREFIXES.items():
        file = Path(name)
        # Python packages use the spelling of PEP 440.
        spelling = version.replace("-dev", ".dev0") if file.name == "pyproject.toml" else version
        text = file.read_text(encoding="utf-8")
        updated, count = re.subn(rf"({prefix})[0-9][\w.+-]*", rf"\g<1>{spelling}", text, flags=re.MULTILINE)
        if count == 0:
            raise ValueError(f"{file}: no version follows the pattern {prefix}")
        if updated != text:
            outdated[file] = updated
    return outdated


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    action = parser.add_mutually_exclusive_group(required=True)
    action.add_argument("--check", action="store_true", help="fail if a file has another version")
    action.add_argument("--write", action="store_true", help="update the files")
    arguments = parser.parse_args()

    version = read_version()
    outdated = outdated_files(version)
    for file, text in outdated.items():
        if arguments.write:
            file.write_text(text, encoding="utf-8")
            print(f"{file}: updated to {version}")
        else:
            print(f"{file}: the version is not {version}; run tools/version.py --write")
    return 1 if outdated and arguments.check else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (OSError, ValueError) as error:
        sys.exit(f"error: {error}")
