#!/usr/bin/python3
"""Checks that each Bazel test target runs in exactly one of CI, a step of the gate and a check of ./run long.

It runs every step with stand-ins for its commands, and applies the recorded calls of Bazel to the real list of tests.
"""

import collections
import re
import subprocess
import unittest
from pathlib import Path
from xml.etree import ElementTree

import steps
from bazel_tests import BAZEL
from runner_test import ROOT, RunnerCase, write

# These repeat tests on purpose: on another architecture, and on the profile-guided packages.
REPEATING_CHECKS = ("arm64", "release")


def tags_by_test():
    listing = subprocess.run([BAZEL, "query", "--output=xml", "tests(//...)"], cwd=ROOT, stdout=subprocess.PIPE,
                             stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=True).stdout
    return {rule.get("name"): {tag.get("value") for tag in rule.findall("list[@name='tags']/string")}
            for rule in ElementTree.fromstring(listing)}


def selected(call, tests):
    """The tests that a call of `bazel test` runs."""
    labels = set()
    for pattern in call.partition(" -- ")[2].split():
        name = pattern.removeprefix("-")
        if name.endswith("..."):
            found = {label for label, tags in tests.items()
                     if label.replace(":", "/").startswith(name.removesuffix("...")) and "manual" not in tags}
        else:
            assert name in tests, f"{name} is no test, in: {call}"
            found = {name}
        labels = labels | found if name == pattern else labels - found
    filters = set(re.search(r"--test_tag_filters=(\S*)", call)[1].split(",")) - {""}
    unwanted = {tag[1:] for tag in filters if tag.startswith("-")}
    wanted = {tag for tag in filters if not tag.startswith("-")}
    return {label for label in labels if not tests[label] & unwanted and (not wanted or tests[label] & wanted)}


class ScheduleTest(RunnerCase):
    def commands(self):
        """The arguments of ./run for each place in which tests run. The gate's step "ci" calls .ci/run."""
        ci = re.findall("'(.+?)'", re.search("for command in (.*); do", (ROOT / ".ci/run").read_text())[1])
        gate = [f"gate --only={name}" for name in dict.fromkeys(step.part_of for step in steps.GATE)]
        # The check "container" only repeats ./run test, in a root file system of its own.
        return [*ci, *gate, *(f"long {step.name}" for step in steps.LONG if step.name != "container")]

    def misplaced(self, tests):
        """The tests that do not run in exactly one place, with their places."""
        self.commit("a")
        self.patch("platform.machine", lambda: "x86_64")
        self.replies |= {
            "deploy_tools.sh": (0, f"{self.home}/.troupe/root"),
            "install_sdk.sh": lambda command: write(Path(command[-1], "driver")),
        }
        places, repeats = collections.defaultdict(set), collections.defaultdict(set)
        for command in self.commands():
            self.call(command)
            for call in self.calls:
                if call.startswith("tools/run_bazel.sh test") and not re.search("--config=[at]san", call):
                    # A tag long-NAME runs a test with more seeds or for longer.
                    repeating = "--test_tag_filters=long-" in call or command.removeprefix("long ") in REPEATING_CHECKS
                    for label in selected(call, tests):
                        (repeats if repeating else places)[label].add(command)
        found = {label: sorted(places[label] or repeats[label]) for label in tests}
        return {label: commands for label, commands in found.items() if len(commands) != 1}

    def test_each_test_runs_in_exactly_one_place(self):
        planted = {"//a:forgotten_test": {"manual"}, "//a:twice_test": {"gate", "bench"}}
        self.assertEqual(self.misplaced(tags_by_test() | planted),
                         {"//a:forgotten_test": [], "//a:twice_test": ["gate --only=seeds", "long bench"]})


if __name__ == "__main__":
    unittest.main()
