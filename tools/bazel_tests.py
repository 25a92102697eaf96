"""Builds and tests with Bazel, for the steps in steps.py."""

import dataclasses
import os
import re
import subprocess
from pathlib import Path

from job import CORES, Job, log_of, say
from report import report

# Process tests often wait, so two share a core. With more, those that compute starve and miss their deadlines. Under a
# sanitizer all tests compute, and each gets a core.
TESTS_PER_CORE = 2
BYTES_PER_TEST = 1_024_000_000
BAZEL = os.environ.get("TROUPE_BAZEL") or "/usr/bin/bazel"
PROGRESS = r"^\[[\d,]+ / [\d,]+\](?: \d+ / \d+ tests)?"
ORDINARY = "-gate,-bench,-mutants,-manual"  # the tag filter of ./run test --all


def query(expression: str) -> list[str] | None:
    command = [BAZEL, "query", "--noimplicit_deps", expression]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    return None if done.returncode else done.stdout.splitlines()


def flags_for(job: Job) -> tuple[str, ...]:
    """An idle step fills the shared cache from an output directory of its own, and its tests may get little time."""
    return ("--experimental_convenience_symlinks=ignore", "--test_timeout=7200") if job.idle else ()


def build(job: Job, config: str, *arguments: str, summary: str = "") -> bool:
    with job.line("build", summary or " ".join(arguments)):
        command = ("tools/run_bazel.sh", "build", f"--config={config}", *flags_for(job), *arguments)
        return job.check(f"{job.name}.build" if job.idle else "build", *command, progress=PROGRESS, cases=0)


def build_tests(job: Job, tags: str) -> None:
    """Builds all before any test runs. Beside gigabytes of new programs, a test can wait tens of seconds for a disk."""
    with job.line("build", "the programs and their tests"):
        targets = (f"--build_tag_filters={tags}", "--", "//...", "-//bench/...")
        job.check("build", "tools/run_bazel.sh", "build", "--config=quick", *targets, progress=PROGRESS, cases=0)
        job.call("sync", "sync", "--file-system", "bazel-quick-bin/")


@dataclasses.dataclass(frozen=True)
class Tests:
    """A selection of test targets. Calling it runs them, and counts each of their cases."""

    config: str
    targets: str = "//..."  # patterns, with spaces between them
    tags: str = ""  # as for --test_tag_filters
    flags: tuple[str, ...] = ()
    per_core: int = TESTS_PER_CORE

    def build(self, job: Job) -> bool:
        """Builds the tests without running any, so that no compiler competes with them later."""
        return build(job, self.config, "--build_tests_only", f"--test_tag_filters={self.tags}", "--",
                     *self.targets.split(), summary=f"--config={self.config}: the tests of {self.targets}")

    def __call__(self, job: Job, name: str = "", /, **environment: str) -> None:
        name, sanitized = name or job.name, self.config in ("asan", "tsan")
        memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
        at_once = max(1, min(CORES if sanitized else CORES * self.per_core, memory // BYTES_PER_TEST))
        events = Path(f".troupe/{name}.events.json")
        events.unlink(missing_ok=True)
        setup = [f"--config={self.config}", *(f"--test_env={key}={value}" for key, value in environment.items())]
        flags = ["--build_tests_only", "--keep_going", "--test_output=summary", f"--local_test_jobs={at_once}",
                 f"--build_event_json_file={events}", f"--test_tag_filters={self.tags}", *flags_for(job), *self.flags]
        with job.line(name):
            command = ("tools/run_bazel.sh", "test", *setup, *flags, "--", *self.targets.split())
            status, _ = job.call(name, *command, progress=PROGRESS)
            say("", end="")
            # With 3 a test failed, and with 4 there was none. The events tell of both.
            if status not in (0, 3, 4):
                errors = "".join(re.findall(r"(?m)^(?:ERROR|.*error:).*\n(?:.*\n){0,12}", log_of(name))).splitlines()
                print(*errors[:60] or log_of(name).splitlines()[-40:], sep="\n")
                print(f"the whole log is .troupe/{name}.log")
            # Without their number, a command would not reach the seed at which a long search has crashed.
            seeds = [flag for flag in self.flags if flag.startswith("--test_env=TROUPE_SEEDS=")]
            # Some cases never run under a sanitizer.
            no_skips = "no-skips" in job.flags and not sanitized
            passed, failed, skipped, job.summary = report(events, status, BAZEL, setup + seeds, no_skips)
            job.passed, job.failed, job.skipped = job.passed + passed, job.failed + failed, job.skipped + skipped


def process_tests(*names: str, config: str = "opt") -> Tests:
    return Tests(config, " ".join(f"//tests/process:{name}_test" for name in names))


# The gate's own tests. Only the simulations can run on idle processor time, since their time is virtual.
HELD_WORKERS = "//actor/testing:held_workers_gate_test"
SIMULATIONS = Tests("opt", f"//... -//tests/process/... -{HELD_WORKERS}", "gate,-mutants", per_core=1)
GATE_PROCESS_TESTS = Tests("opt", f"//tests/process/... {HELD_WORKERS}", "gate")
