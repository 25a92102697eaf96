#!/usr/bin/python3
"""Shows that each linter can fail, and that the cache hides no finding. Usage: lint_test.py VENV"""

import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
VENV = Path(sys.argv.pop(1)).resolve()
BAD_CPP = "inline double Half(int n) { return 1.0 * (n / 2); }\n"
# Clang accepts this.
DANGLING_ELSE = "#define EXPECT(x) if (x) ; else return\nvoid Check(bool a, bool b) { if (a) EXPECT(b); }\n"
BAD_SHELL = "#!/bin/sh\necho $1\n"


class LintTest(unittest.TestCase):
    def setUp(self):
        self.tree = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for config in (".clang-tidy", "ruff.toml", "compile_flags.txt"):
            shutil.copy(ROOT / config, self.tree)
        self.write({"tools/lint_exempt.txt": "old.h\nold.py\n"})

    def write(self, files):
        for name, text in files.items():
            (self.tree / name).parent.mkdir(parents=True, exist_ok=True)
            (self.tree / name).write_text(text)

    def lint(self, exit_code, *flags, cache=".cache"):
        command = [ROOT / "tools/lint.py", f"--venv={VENV}", f"--cache={cache}", *flags]
        result = subprocess.run(command, cwd=self.tree, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.assertEqual(result.returncode, exit_code, result.stdout)
        return result.stdout

    def git(self, *arguments):
        settings = ["-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"]
        subprocess.run(["git", *settings, *arguments], cwd=self.tree, check=True, capture_output=True)

    def commit(self, files):
        self.write(files)
        self.git("add", ".")
        self.git("commit", "-m", "Change")

    def findings(self, *flags):
        return set(re.findall(r"(\w+)\.(?:cc|h):1:.*integer-division", self.lint(1, *flags)))

    def test_with_a_cold_cache_only_what_differs_from_the_base_is_read(self):
        self.git("init")
        self.commit({"a/a.cc": BAD_CPP, "old.h": BAD_CPP})
        self.assertEqual(self.findings(), {"a"}, "without history")
        self.commit({"b/b.cc": BAD_CPP})
        self.commit({"compile_flags.txt": "-xc++\n-I.\n"})
        self.assertEqual(self.findings(), {"b"}, "without origin/main")
        self.git("update-ref", "refs/remotes/origin/main", "HEAD")
        self.assertEqual(self.findings(), {"b"}, "at origin/main")
        self.commit({"c/c.cc": BAD_CPP})
        self.write({"d/d.cc": BAD_CPP, "tools/lint_exempt.txt": ""})
        self.assertEqual(self.findings(), {"c", "d", "old"}, "ahead of origin/main")
        self.assertEqual(self.findings("--all"), {"a", "b", "c", "d", "old"})
        self.write({".clang-tidy": "Checks: bugprone-*\nWarningsAsErrors: '*'\n"})
        self.assertEqual(self.findings(), {"a", "b", "c", "d", "old"})

    def test_each_linter_can_fail(self):
        files = {"a.sh": BAD_SHELL, "script": BAD_SHELL, "a_test.py": "import os\n", "b.py": "count: int = ''\n",
                 "a_test.cc": BAD_CPP, "alone.h": BAD_CPP, "include/included.h": BAD_CPP}
        self.write(files | {"b.cc": '#include "included.h"\n'})
        (self.tree / "script").chmod(0o755)
        output = self.lint(1)
        self.assertIn("failed: shellcheck, ruff, mypy, clang-tidy", output)
        for name in files:
            self.assertRegex(output, name + r":\d")

    def test_old_files_are_exempt_and_tests_need_no_types(self):
        self.write({"old.h": BAD_CPP, "old.py": "import os\n", "new.cc": '#include "old.h"\n',
                    "a_test.py": "def untyped(a):\n    return a\n"})
        self.lint(0)

    def test_a_clean_result_is_cached_until_an_indirect_header_changes(self):
        self.write({"old.h": "using Number = double;\n", "include/forward.h": '#include "old.h"\n',
                    "a.cc": '#include "forward.h"\n' + BAD_CPP.replace("int n", "Number n")})
        self.assertIn("clang-tidy: 0 of 1 cached", self.lint(0))
        self.assertIn("clang-tidy: 1 of 1 cached", self.lint(0, "--all"))
        self.write({"old.h": "using Number = int;\n"})
        for _ in range(2):
            self.assertIn("bugprone-integer-division", self.lint(1, "--all"))

    def test_a_changed_header_is_checked_without_the_files_that_include_it(self):
        self.write({"common.h": "int One();\n"} | {f"{name}/a.cc": '#include "common.h"\n' for name in "xyz"})
        self.lint(0)
        self.write({"common.h": BAD_CPP})
        self.assertRegex(self.lint(1), r"3 of 4 cached(?s:.*)common.h:1.*integer-division(?s:.*)1 of 1 checked")
        self.write({"common.h": "int Two();\n"})
        self.lint(0)
        self.assertIn("clang-tidy: 4 of 4 cached", self.lint(0))
        self.assertIn("clang-tidy: 3 of 3 checked", self.lint(0, "--all"))

    def test_tests_with_helpers_of_one_name_are_checked_in_one_run(self):
        self.write({f"a/{name}_test.cc": f"namespace {{\n{BAD_CPP}}}  // namespace\n" for name in "xy"})
        first_run = self.lint(1).partition("1 of 2 checked")[0]
        for name in ("x_test.cc", "y_test.cc"):
            self.assertRegex(first_run, name + r":2:.*integer-division")

    def test_a_changed_configuration_or_exemption_invalidates_the_cache(self):
        self.write({"old.h": BAD_CPP, "a.cc": '#include "old.h"\n'})
        self.lint(0)
        self.write({".clang-tidy": "Checks: bugprone-*\nWarningsAsErrors: '*'\n"})
        self.assertIn("clang-tidy: 0 of 1 cached", self.lint(0))
        self.write({"tools/lint_exempt.txt": ""})
        self.assertIn("old.h:1", self.lint(1))

    def test_sources_that_are_checked_together_are_each_reported(self):
        clean = "static int Same() { return 1; }\n"
        self.write({"a/1.cc": clean, "a/2.cc": clean, "b/1.cc": clean, "b/2.cc": "int Other();\n"})
        self.lint(0)
        self.assertIn("clang-tidy: 4 of 4 cached", self.lint(0))
        self.write({"a/1.cc": BAD_CPP, "a/2.cc": BAD_CPP, "b/1.cc": "int Other();\n", "b/2.cc": BAD_CPP})
        for _ in range(2):
            output = self.lint(1)
            for name in ("a/1.cc", "a/2.cc", "b/2.cc"):
                self.assertRegex(output, name + r":\d.*integer-division")

    def test_gcc_reads_the_changed_files_even_if_they_are_exempt(self):
        self.git("init")
        self.commit({"a/unchanged.cc": DANGLING_ELSE})
        self.commit({"a/fine.cc": "int Fine();\n"})
        self.assertIn("g++: 1 of 1 checked", self.lint(0))
        self.write({"old.h": DANGLING_ELSE})
        output = self.lint(1)
        self.assertRegex(output, r"(?s)g\+\+: 1 of 2 cached.*old.h:2:.*dangling-else.*failed: g\+\+\n")
        self.assertNotIn("unchanged.cc", output)

    def test_gcc_tells_an_error_from_a_clash_of_names_in_its_unit(self):
        self.write({f"a/{name}/a.cc": "int Same() { return 1; }\n" for name in "xyz"} | {"a/y/b.cc": DANGLING_ELSE})
        for cached in (0, 3):
            output = self.lint(1)
            self.assertIn(f"g++: {cached} of 4 cached", output)
            self.assertEqual(re.findall(r"(?m)^(\S+):\d+:\d+: error", output), ["a/y/b.cc"])

    def test_gcc_does_not_pass_the_files_after_a_fatal_error(self):
        self.write({"a/x/a.cc": '#include "missing.h"\n', "a/y/a.cc": DANGLING_ELSE})
        self.assertRegex(self.lint(1), r"a/y/a.cc:2:.*dangling-else")

    def test_a_forwarding_header_costs_no_run(self):
        self.write({"old.h": BAD_CPP, "a.h": '// Moved.\n#ifndef A_H_\n#define A_H_\n\n#include "old.h"\n#endif\n'})
        self.assertIn("clang-tidy: 0 of 0 cached", self.lint(0))

    def test_an_unwritable_cache_is_no_failure(self):
        self.write({"a.cc": "int main() {}\n"})
        self.lint(0, cache="a.cc/cache")


if __name__ == "__main__":
    unittest.main()
