#!/usr/bin/python3
"""Tests mutants.py on a tree with one source and one mutant."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

TOOL = Path(__file__).resolve().with_name("mutants.py")
SOURCE = Path("raft/vote.cc")
PLANT = "/^  Sync/i if (Planted(Mutant::kEarly)) return;"


class MutantsTest(unittest.TestCase):
    def setUp(self):
        os.chdir(self.enterContext(tempfile.TemporaryDirectory()))
        os.makedirs("tests/mutants")
        os.mkdir("raft")
        Path("tests/mutants/raft.h").write_text("  kEarly,\n")
        Path("tests/mutants/raft.patch").touch()
        SOURCE.write_text("void Vote() {\n  Sync();\n}\n")
        self.assertIn("no patch plants kEarly", self.errors())
        self.assertEqual(self.errors("--edit", SOURCE, sed=PLANT), "")

    def errors(self, *arguments, sed=""):
        environment = os.environ | {"EDITOR": f"sed -i '{sed}'"}
        result = subprocess.run([TOOL, *arguments], env=environment, capture_output=True, text=True)
        self.assertEqual(result.returncode != 0, result.stderr != "")
        return result.stderr

    def test_a_hunk_follows_its_line_unless_that_is_ambiguous(self):
        SOURCE.write_text("void Grant() {\n  Check();\n  Sync();\n  Send();\n}\n")
        self.assertEqual(self.errors(), "")
        SOURCE.write_text(SOURCE.read_text() + "void Append() {\n  Sync();\n}\n")
        self.assertIn("tools/mutants.py --edit", self.errors())

    def test_a_hunk_is_stale_until_its_conflict_is_resolved(self):
        SOURCE.write_text("void Vote() {\n  Sync(log);\n}\n")
        self.assertIn("does not match", self.errors("--edit"))
        self.assertEqual(self.errors("--edit", sed="/^<<</,/^>>>/d;" + PLANT), "")
        subprocess.run("GIT_DIR=none git apply --unidiff-zero tests/mutants/raft.patch", shell=True, check=True)
        self.assertEqual(SOURCE.read_text(), "void Vote() {\nif (Planted(Mutant::kEarly)) return;\n  Sync(log);\n}\n")


if __name__ == "__main__":
    unittest.main()
