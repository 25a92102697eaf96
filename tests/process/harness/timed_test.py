"""Runs the cases of all process tests that are marked as timed. Their own targets leave them out."""

import importlib
import re
import sys
from pathlib import Path

import claims


def import_timed_modules():
    for file in sorted(Path("tests/process").glob("*/*_test.py")):
        if re.search(r"(?m)^ +@claims\.timed\b", file.read_text()):
            sys.path.append(str(file.parent.absolute()))
            yield importlib.import_module(file.stem).__name__


if __name__ == "__main__":
    claims.main(list(import_timed_modules()))
