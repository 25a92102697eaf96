#!/usr/bin/python3
"""Tests version.py on a copy of the files that it updates, and the script that gives Bazel the commit."""

import json
import os
import shutil
import subprocess
import tempfile
import tomllib
import unittest
from pathlib import Path

from version import PREFIXES

CHECKOUT = Path(__file__).resolve().parents[1]


class ScratchTest(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))


class VersionToolTest(ScratchTest):
    def setUp(self) -> None:
        super().setUp()
        for name in ("VERSION", *PREFIXES):
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(CHECKOUT / name, self.root / name)

    def run_tool(self, flag: str, status: int) -> str:
        done = subprocess.run([CHECKOUT / "tools/version.py", flag], cwd=self.root, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, check=False)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def contents(self) -> dict[str, str]:
        return {name: (self.root / name).read_text(encoding="utf-8") for name in PREFIXES}

    def test_check_names_each_outdated_file_and_changes_none(self) -> None:
        before = self.contents()
        (self.root / "VERSION").write_text("91.2.3\n")
        self.assertEqual([line.split(":")[0] for line in self.run_tool("--check", 1).splitlines()], list(PREFIXES))
        self.assertEqual(self.contents(), before)

    def test_write_updates_troupe_and_leaves_its_dependencies_alone(self) -> None:
        lock = json.loads(self.contents()["clients/typescript/package-lock.json"])
        for version, pep_440 in (("91.2.3-dev", "91.2.3.dev0"), ("91.2.3", "91.2.3")):
            (self.root / "VERSION").write_text(version + "\n")
            self.run_tool("--write", 0)
            self.assertEqual(self.run_tool("--check", 0), "")
            files = self.contents()
            self.assertEqual(tomllib.loads(files["clients/python/pyproject.toml"])["project"]["version"], pep_440)
            self.assertEqual(json.loads(files["clients/typescript/package.json"])["version"], version)
            lock["version"] = lock["packages"][""]["version"] = version
            self.assertEqual(json.loads(files["clients/typescript/package-lock.json"]), lock)
            self.assertIn(f"\nversion: {version}\n", files["clients/dart/pubspec.yaml"])
            self.assertIn(f"\nversion: {version}\nappVersion: {version}\n", files["deploy/helm/troupe/Chart.yaml"])

    def test_a_malformed_version_is_rejected(self) -> None:
        for text in ("", "1.2\n", "v1.2.3\n", "1.02.3\n", "1.2.3~dev\n", "1.2.3\n\n"):
            (self.root / "VERSION").write_text(text)
            self.assertIn("error: VERSION: ", self.run_tool("--write", 1))

    def test_a_file_without_a_version_is_an_error(self) -> None:
        (self.root / "clients/dart/pubspec.yaml").write_text("name: troupe\n")
        self.assertIn("pubspec.yaml: no version", self.run_tool("--check", 1))


class WorkspaceStatusTest(ScratchTest):
    def output_of(self, *command: str | Path, directory: str = ".") -> str:
        # In a Git hook, variables such as GIT_DIR would point at the checkout.
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.root)}
        return subprocess.check_output(command, cwd=self.root / directory, env=environment, text=True)

    def status(self, directory: str = ".") -> str:
        return self.output_of(CHECKOUT / "tools/workspace_status.sh", directory=directory)

    def test_the_commit_is_printed_only_at_the_top_of_a_checkout(self) -> None:
        self.assertEqual(self.status(), "")
        self.output_of("git", "init", "--quiet")
        self.assertEqual(self.status(), "")
        (self.root / "tracked").write_text("a")
        self.output_of("git", "add", "tracked")
        self.output_of("git", "-c", "user.name=Test", "-c", "user.email=test@troupe.invalid", "commit", "-qm", "Add")
        line = "STABLE_TROUPE_COMMIT " + self.output_of("git", "rev-parse", "HEAD")[:8]
        (self.root / "archive").mkdir()
        (self.root / "archive/untracked").touch()
        self.assertEqual(self.status(), line + "\n")
        self.assertEqual(self.status("archive"), "")
        (self.root / "tracked").write_text("changed")
        self.assertEqual(self.status(), line + "-dirty\n")


if __name__ == "__main__":
    unittest.main()
