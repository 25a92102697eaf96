"""Runs steps of steps.py, and prints their times and counts. ./run starts it: runner.py yes|no VERB ARGUMENT..."""

import concurrent.futures
import itertools
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from job import Job, UsageError, interrupted, say, span, stop_if_interrupted
from plan import Plan, make_plan
from report import print_times


def prepare(plan: Plan, assume_yes: str) -> list[str]:
    groups = {group for step in plan.steps for group in step.packages.split()}
    command = ["tools/prepare.sh", str(len(plan.steps) + 1), assume_yes, "build", *sorted(groups)]
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True)
    stop_if_interrupted()
    if done.returncode:
        sys.exit(done.returncode)
    return done.stdout.splitlines()


def rows_of_times(plan: Plan, jobs: list[Job]) -> Iterator[tuple[str, str, float]]:
    """A row for each progress line. A step of the gate gets a row with its sum, and its lines are indented below."""
    for name, group in itertools.groupby(zip(plan.steps, jobs, strict=False), key=lambda pair: pair[0].part_of):
        parts = [job for _, job in group]
        rows = [row for job in parts for row in job.times]
        if name:
            yield name, "FAILED" if any(job.failed for job in parts) else "ok", sum(took for _, _, took in rows)
        yield from ((f"  {line}" if name else line, verdict, took) for line, verdict, took in rows)


def run(assume_yes: str, verb: str, *arguments: str) -> int:
    started = time.monotonic()
    plan = make_plan(verb, list(arguments))
    cache, build_cache, packages = prepare(plan, assume_yes)
    times = [("packages", "ok", time.monotonic() - started)]
    jobs, beside = [], []
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for number, step in enumerate(plan.steps, start=2):
            position = f"[{number}/{len(plan.steps) + 1}]"
            job = Job(step.name, position, cache, build_cache, packages.split(), plan.flags, step.background)
            jobs.append(job)
            if step.background:
                beside.append(pool.submit(step.run, job))
            else:
                step.run(job)
            stop_if_interrupted()
            if step.essential and job.failed:
                break
    for future in beside:
        future.result()

    passed, failed, skipped = map(sum, zip(*((job.passed, job.failed, job.skipped) for job in jobs), strict=True))
    if plan.if_no_case and not (passed or failed or (skipped and verb == "test")):
        print(f"FAILED  {plan.if_no_case}")
        failed = 1
    counts = f"{passed} passed, {failed} failed" + (f", {skipped} skipped" if skipped else "")
    took = time.monotonic() - started
    if verb == "long":
        print(f"{counts}, after {span(took)}")
    elif verb != "setup":
        if any(job.name == "tests" for job in jobs):
            print_times(Path(".troupe/tests.events.json"))
        if plan.note:
            print(f"\n{plan.note}")
        times += [*rows_of_times(plan, jobs), ("total", "", took)]
        print("", *(f"{name:22} {verdict:6} {span(seconds):>12}" for name, verdict, seconds in times), counts, sep="\n")
    return 1 if failed else 0


def main(arguments: list[str]) -> int:
    try:
        return run(*arguments)
    except UsageError as error:
        say(f"error: {error}")
        return 2
    except KeyboardInterrupt:
        say("\ninterrupted")
        return 130


if __name__ == "__main__":
    # Ctrl-C also reaches the running commands, which get the time to clean up.
    signal.signal(signal.SIGINT, lambda *_: interrupted.set())
    sys.exit(main(sys.argv[1:]))
