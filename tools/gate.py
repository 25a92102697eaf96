"""Decides whether a step of the gate has to run, and records its pass."""

import fnmatch
import hashlib
import os
import re
import time
from pathlib import Path

from bazel_tests import Tests
from checkout import changed_since, git, write_tree
from job import Job, UsageError, say
from steps import Step

DOC_OR_TEST = re.compile(r"^docs/|\.md$|[_.]test\.(cc|py|sh|go|ts|dart)$|_scenarios\.py$"
                         r"|^tests/process/.*\.(py|t?gz|json)$|^tests/compat/mocks/")


def inputs_id(step: Step) -> str | None:
    """A digest of the step's inputs, as Step defines them. None outside a Git checkout."""
    if not (tree := write_tree()) or not (listing := git("ls-tree", "-rz", tree)):
        return None
    tests = step.run if isinstance(step.run, Tests) else step.tests
    sources = tests.sources() if tests else set()
    compiler = Path(".troupe/compiler.bazelrc")
    digest = hashlib.sha256(compiler.read_bytes() if compiler.exists() else b"")
    for entry in listing.split("\0"):
        path = entry.partition("\t")[2]
        if (not DOC_OR_TEST.search(path) or sources is None or path in sources
                or any(fnmatch.fnmatchcase(path, pattern) for pattern in step.reads.split())):
            digest.update(os.fsencode(entry + "\0"))
    return digest.hexdigest()


def find_base(since: str | None) -> tuple[str, str] | None:
    """The commit to compare with, and a description of it."""
    if since:
        if not (commit := git("rev-parse", "--verify", f"{since}^{{commit}}")):
            raise UsageError(f"--since={since}: no such commit here")
        return commit, "named by --since"
    if commit := git("merge-base", "HEAD", "origin/main"):
        return commit, "where this branch left origin/main"
    if commit := git("rev-parse", "--verify", "HEAD~1"):
        return commit, "the commit before this one"
    say("there is no earlier commit to compare with: everything runs")
    return None


class Gate:
    def __init__(self, steps: list[Step], flags: dict[str, str]) -> None:
        compares = any(step.only_if_changed for step in steps) and not flags.keys() & {"all", "only"}
        self._base = find_base(flags.get("since")) if compares else None
        self._resumes = not flags.keys() & {"fresh", "only"}
        self._limit = int(flags.get("minutes", 0))
        self._started = time.monotonic()
        self._usual_minutes = 0  # the sum over the steps that have run

    def _reason_to_leave_out(self, step: Step) -> str | None:
        if self._base and step.only_if_changed and changed_since(self._base[0], *step.only_if_changed.split()) == set():
            return f"nothing that it reads differs from {self._base[0][:10]}, {self._base[1]}; --all runs it"
        elapsed = (time.monotonic() - self._started) / 60
        end = elapsed + (step.minutes * elapsed / self._usual_minutes if self._usual_minutes else 0)
        if 0 < self._limit < end:
            return f"at the pace of the steps before, it would end after {end:.0f} minutes, and --minutes={self._limit}"
        return None

    def run(self, step: Step, job: Job) -> None:
        inputs = inputs_id(step)
        # The build cache is specific to the versions of the compiler and the libraries, so the record is too.
        record = Path(job.build_cache, "gate", f"{inputs}.{step.name}")
        attempt = Path(f"{record}.attempt")
        if self._resumes and record.exists() and (counts := record.read_text().split()):
            with job.line(summary=f"{counts[0]} passed earlier with the same inputs; --fresh runs them again"):
                job.passed, job.skipped = map(int, counts)
            return
        if reason := self._reason_to_leave_out(step):
            with job.line():
                return job.skip(reason)
        self._usual_minutes += step.minutes
        if inputs:
            record.parent.mkdir(parents=True, exist_ok=True)
            record.unlink(missing_ok=True)
            if not (self._resumes and attempt.exists()):
                attempt.write_text(str(time.time_ns()))
            job.attempt = attempt.read_text()
        step.run(job)
        if not job.complete and not job.failed:
            attempt.unlink(missing_ok=True)  # or Bazel would repeat a skip from its cache
        elif inputs and job.passed and not job.failed and inputs_id(step) == inputs:
            record.write_text(f"{job.passed} {job.skipped}\n")
