#!/usr/bin/python3
"""Tests symbol_versions.py on real shared libraries."""

import subprocess
import tempfile
import unittest
from pathlib import Path

from symbol_versions import check_baseline, newest_glibc, requirements


class SymbolVersionsTest(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / "lib").mkdir()

    def library(self, name, function, *flags):
        source = f"void {function}(); void* table[] = {{table, {function}}};"
        subprocess.run(["gcc", "-shared", "-fPIC", "-xc", "-", "-o", self.root / name, *flags], input=source, text=True,
                       check=True)

    def test_glibc_2_34_is_accepted_and_other_files_are_ignored(self):
        self.library("old", "dlopen")
        self.library("older", "openat")  # On amd64 this is 2.4, which sorts after 2.34 as text.
        (self.root / "notes").write_text("GLIBC_2.99")
        (self.root / "empty").touch()
        check_baseline(requirements(self.root))
        self.assertEqual(newest_glibc(requirements(self.root)), "2.34")

    def test_the_error_names_each_file_and_symbol(self):
        self.library("lib/random.so", "arc4random")
        self.library("unwind", "_dl_find_object")
        with self.assertRaises(ValueError) as raised:
            check_baseline(requirements(self.root))
        self.assertEqual(str(raised.exception).splitlines()[1:-1], [
            "  lib/random.so needs GLIBC_2.36 for arc4random",
            "  unwind needs GLIBC_2.35 for _dl_find_object",
        ])
        self.assertEqual(newest_glibc(requirements(self.root)), "2.36")

    def test_a_version_without_a_number_is_refused(self):
        self.library("private", "__libc_fatal")
        with self.assertRaisesRegex(ValueError, "private needs GLIBC_PRIVATE for __libc_fatal"):
            check_baseline(requirements(self.root))


if __name__ == "__main__":
    unittest.main()
