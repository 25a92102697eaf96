"""Counts the test cases of one `bazel test` from its build events, and tells of those that failed.

Prints, for each failure, its name, the end of its log and the command that runs it again, and for each skipped case
the reason. A shell test is one case. A target that did not build or died without a result is one failed case, so that
nothing which should have run is silently left out.
"""

import collections
import json
import pathlib
import re
import shlex
import urllib.parse
import xml.etree.ElementTree as ElementTree

LOG_LINES = 30


class Target:
    """The last attempt of one test target."""

    def __init__(self, label):
        self.label = label
        self.passed = []
        self.failed = []  # (case, its output)
        self.skipped = []  # (case, the reason)
        self.runs = []  # (start, duration) of each shard, in seconds
        self.exclusive = False


def path_of(uri):
    return urllib.parse.unquote(urllib.parse.urlparse(uri).path)


def read_text(path):
    try:
        with open(path, errors="replace") as file:
            return file.read()
    except OSError:
        return ""


def log_of_case(log, case):
    """The part of a GoogleTest log that belongs to one case, or all of it; cut to its end."""
    own = re.search(r"\[ RUN      \] %s\n(.*?\[  FAILED  \][^\n]*)" % re.escape(case), log, re.DOTALL)
    lines = (own.group(1) if own else log).rstrip().splitlines()
    return lines[-LOG_LINES:]


def read_result(target, files, status):
    log = read_text(files.get("test.log", ""))
    try:
        root = ElementTree.parse(files["test.xml"]).getroot()
        cases = list(root.iter("testcase"))
    except (KeyError, OSError, ElementTree.ParseError):
        cases = []
    failed_before = len(target.failed)
    for case in cases:
        # The report of a script or a crashed program is Bazel's own: one case without a class.
        name = "%s.%s" % (case.get("classname"), case.get("name")) if case.get("classname") else None
        if case.find("failure") is not None or case.find("error") is not None:
            target.failed.append((name, log_of_case(log, name or "")))
        elif (skip := case.find("skipped")) is not None:
            target.skipped.append((name, " ".join((skip.get("message") or skip.text or "no reason given").split())))
        elif case.get("status") == "notrun" or case.get("result") in ("skipped", "suppressed"):
            target.skipped.append((name, "no reason given"))
        else:
            target.passed.append(name)
    # A sanitizer's complaint at exit, a crash or a timeout comes after the report of the cases, or instead of it.
    if status != "PASSED" and len(target.failed) == failed_before:
        target.failed.append((None, ["(%s)" % status.lower()] + log_of_case(log, "")))


def read_events(path):
    """The test targets that ran, by label, and the labels of the targets that could not be built."""
    results = {}  # (label, run, shard) -> (files, result); a later attempt replaces an earlier one
    unbuilt = set()
    exclusive = set()
    for line in read_text(path).splitlines():
        event = json.loads(line)
        event_id = event["id"]
        if "testResult" in event_id and "testResult" in event:
            which = event_id["testResult"]
            files = {
                output["name"]: path_of(output["uri"])
                for output in event["testResult"].get("testActionOutput", [])
                if "uri" in output
            }
            key = (which["label"], which.get("run", 1), which.get("shard", 1))
            results[key] = (files, event["testResult"])
        elif "exclusive" in event.get("configured", {}).get("tag", []):
            exclusive.add(event_id["targetConfigured"]["label"])
        elif "targetCompleted" in event_id:
            if not event.get("completed", {}).get("success", False):
                unbuilt.add(event_id["targetCompleted"]["label"])
    targets = {}
    for (label, _, _), (files, result) in sorted(results.items()):
        target = targets.setdefault(label, Target(label))
        target.exclusive = label in exclusive
        start, duration = result.get("testAttemptStartMillisEpoch", 0), result.get("testAttemptDurationMillis", 0)
        target.runs.append((int(start) / 1000, int(duration) / 1000))
        read_result(target, files, result.get("status", "NO_STATUS"))
    return targets, sorted(unbuilt - set(targets))


def print_failure(command, label, case, lines):
    print("FAILED  %s%s" % (label, "  " + case if case else ""))
    for line in lines:
        print("    " + line)
    print("  run it again: " + command_to_repeat(command, label, case, "\n".join(lines)))


def command_to_repeat(command: str, label: str, case: str | None, log: str) -> str:
    """A test of many seeds or rounds names the seed that failed, and then the command runs only that one."""
    # tools/test_seeds.h names a target that does not set its own seeds.
    if replay := re.search(r"again: ((?:TROUPE_\w+=\d+ )+)bazel (run --config=\w+ //[\w/]+:\w+)", log):
        only = f" -- --gtest_filter='{case}'" if case and "/" not in case else ""
        return f"{replay[1]}{command.partition(' test ')[0]} {replay[2]}{only}"
    again = f" --test_filter='{case}'" if case else ""
    if seed := re.search(r"\bTROUPE_SEED=\d+", log):
        command = re.sub(r" --test_env=TROUPE_SEED(S|_OFFSET)=\d+", "", command)
        again += f" --test_env={seed[0]}"
    if seed := re.search(r"--test_arg=--seed=\d+", log):
        again += f" {seed[0]}"
    return f"{command} {label}{again} --test_output=all"


def print_times(events: pathlib.Path) -> None:
    """Prints the slowest targets, and how long the exclusive ones took, which run one at a time after the others."""
    targets = read_events(events)[0].values()
    if not targets:
        return
    seconds = collections.Counter({target: sum(duration for _, duration in target.runs) for target in targets})
    print("\nslowest targets:")
    for target, took in seconds.most_common(10):
        shards = " (sum of %d shards)" % len(target.runs) if len(target.runs) > 1 else ""
        print("%5.0f s  %s%s" % (took, target.label, shards))
    if alone := [run for target in targets if target.exclusive for run in target.runs]:
        took = max(start + duration for start, duration in alone) - min(start for start, _ in alone)
        print("exclusive phase: %.0f s, targets: %d" % (took, sum(target.exclusive for target in targets)))


def report(
    events: pathlib.Path, status: int, bazel: str, flags: list[str], no_skips: bool
) -> tuple[int, int, int, str]:
    """Returns the numbers of passed, failed and skipped cases, and a summary by folder."""
    command = shlex.join([bazel, "test", *flags])
    targets, unbuilt = read_events(events)
    passed = collections.Counter()
    failed = collections.Counter()
    skipped = 0
    for target in targets.values():
        folder = target.label[2:].split("/")[0].split(":")[0]
        for case, reason in target.skipped:
            if no_skips:
                target.failed.append((case, ["skipped, which --no-skips forbids: " + reason]))
            else:
                skipped += 1
                print("SKIPPED %s  %s: %s" % (target.label, case, reason))
        passed[folder] += len(target.passed)
        failed[folder] += len(target.failed)
        for case, lines in target.failed:
            print_failure(command, target.label, case, lines)
    for label in unbuilt:
        failed[label[2:].split("/")[0].split(":")[0]] += 1
        print("FAILED  %s did not build" % label)
        print("  build it again: %s" % shlex.join([bazel, "build", *flags, label]))
    # Status 0 says that all passed, 3 that some failed, 4 that there was no test to run. Any other status without a
    # failure to show for it counts as a failure itself.
    if status not in (0, 3, 4) and not sum(failed.values()):
        failed["bazel"] += 1
        print("FAILED  %s ended with status %d" % (command, status))

    parts = []
    for folder in sorted(set(passed) | set(failed)):
        part = "%s %d" % (folder, passed[folder])
        parts.append(part + (" (%d failed)" % failed[folder] if failed[folder] else ""))
    if skipped:
        parts.append("skipped %d" % skipped)
    return sum(passed.values()), sum(failed.values()), skipped, "  ".join(parts) or "no tests"
