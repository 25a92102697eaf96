"""Runs steps of steps.py, and prints their times and counts. ./run starts it: runner.py yes|no VERB ARGUMENT..."""

import itertools
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

from job import Job, UsageError, awaiting_idle_steps, interrupt, say, span, stop_if_interrupted
from plan import Plan, make_plan
from report import print_times
from steps import Step


def prepare(plan: Plan, assume_yes: str) -> list[str]:
    groups = {group for step in plan.steps for group in step.packages.split()}
    command = ["tools/prepare.sh", str(len(plan.steps) + 1), assume_yes, "build", *sorted(groups)]
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True)
    stop_if_interrupted()
    if done.returncode:
        sys.exit(done.returncode)
    return done.stdout.splitlines()


def rows_of_times(plan: Plan, jobs: list[Job]) -> Iterator[tuple[str, str, float]]:
    """A row for each progress line. A step of the gate gets a row with its sum, and its lines are indented below.

    The sum leaves out the idle parts, whose time overlaps that of other steps."""
    for name, group in itertools.groupby(zip(plan.steps, jobs, strict=True), key=lambda pair: pair[0].part_of):
        parts = [job for _, job in group]
        if name:
            took = sum(seconds for job in parts if not job.idle for _, _, seconds in job.times)
            yield name, "FAILED" if any(job.failed for job in parts) else "ok", took
        for job in parts:
            for line, verdict, took in job.times:
                yield ("  " if name else "") + line + (" (idle)" if job.idle else ""), verdict, took


def await_idle_step(future: Future[object]) -> None:
    awaiting_idle_steps.set()
    try:
        future.result()
    finally:
        awaiting_idle_steps.clear()


def run_steps(work: list[tuple[Step, Job]]) -> None:
    with ThreadPoolExecutor() as background, ThreadPoolExecutor(max_workers=1) as idle_time:
        idle = {step.name: idle_time.submit(step.run, job) for step, job in work if job.idle}
        beside = []
        try:
            for step, job in work:
                if step.after in idle:
                    with job.line("wait", f"for the step {step.after}"):
                        await_idle_step(idle[step.after])
                if step.background:
                    beside.append(background.submit(step.run, job))
                elif not job.idle:
                    step.run(job)
                stop_if_interrupted()
                if step.essential and job.failed:
                    break
            for future in idle.values():
                await_idle_step(future)
        except Exception:
            # Otherwise the error would show only after all idle steps have ended.
            interrupt()
            raise
    for future in beside:
        future.result()


def run(assume_yes: str, verb: str, *arguments: str) -> int:
    started = time.monotonic()
    plan = make_plan(verb, list(arguments))
    cache, build_cache, packages = prepare(plan, assume_yes)
    times = [("packages", "ok", time.monotonic() - started)]
    # Idle steps pass on what they build through Bazel's disk cache. Without one, they run in turn with the others.
    has_disk_cache = build_cache != cache
    jobs = [Job(step.name, f"[{number}/{len(plan.steps) + 1}]", cache, build_cache, packages.split(), plan.flags,
                step.background, idle=step.idle and has_disk_cache)
            for number, step in enumerate(plan.steps, start=2)]
    run_steps(list(zip(plan.steps, jobs, strict=True)))

    passed, failed, skipped = map(sum, zip(*((job.passed, job.failed, job.skipped) for job in jobs), strict=True))
    if plan.if_no_case and not (passed or failed or (skipped and verb == "test")):
        print(f"FAILED  {plan.if_no_case}")
        failed = 1
    counts = f"{passed} passed, {failed} failed" + (f", {skipped} skipped" if skipped else "")
    took = time.monotonic() - started
    if verb == "long":
        print(f"{counts}, after {span(took)}")
    elif verb != "setup":
        if any(job.name == "tests" and job.times for job in jobs):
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


def die_of(number: int, _frame: object) -> None:
    interrupt()
    signal.signal(number, signal.SIG_DFL)
    signal.raise_signal(number)


if __name__ == "__main__":
    # Ctrl-C also reaches the running commands, which get the time to clean up.
    signal.signal(signal.SIGINT, lambda *_: interrupt())
    for number in (signal.SIGHUP, signal.SIGTERM):
        # nohup ignores a hangup.
        if signal.getsignal(number) == signal.SIG_DFL:
            signal.signal(number, die_of)
    sys.exit(main(sys.argv[1:]))
