"""Checks the arguments of ./run setup, docs, test, lint, gate and long, and selects the steps that they ask for."""

import dataclasses
import difflib
import os
import platform
import re
from collections.abc import Collection

import actions
import steps
from bazel_tests import ORDINARY, Tests
from job import UsageError
from steps import Step

FLAGS = {
    "test": "--all --slow --no-skips",
    "lint": "--all --no-skips",
    "gate": "--no-skips --quick --only=STEP",
}


@dataclasses.dataclass
class Plan:
    steps: list[Step]
    flags: dict[str, str]
    if_no_case: str = ""  # if set, it is a failure with this message that no case ran
    note: str = ""  # printed before the times and counts


def require(word: str, known: Collection[str], complaint: str) -> None:
    if word not in known:
        near = difflib.get_close_matches(word, known, n=1)
        raise UsageError(f"{complaint}; " + (f"nearest: {near[0]}" if near else f"there are: {' '.join(known)}"))


def parse_flags(command: str, arguments: list[str], synopsis: str) -> dict[str, str]:
    known = dict(re.findall(r"(--[\w-]+)(=?)", f"--yes --help {synopsis}"))
    flags: dict[str, str] = {}
    for argument in arguments:
        flag, equals, value = argument.partition("=")
        if not flag.startswith("-"):
            raise UsageError(f'./run {command} takes no "{argument}"')
        if flag not in known and command.startswith("long"):
            raise UsageError(f"{flag}: no flag of ./run {command}, which has: {synopsis}")
        require(flag, known, f"{argument}: no such flag of ./run {command}")
        if known[flag] and not value:
            raise UsageError(f"{argument}: its value is missing; put it after =")
        if equals and not known[flag]:
            raise UsageError(f"{argument}: this flag takes no value")
        if flag in ("--seeds", "--rounds", "--minutes") and not re.fullmatch(r"[1-9][0-9]{0,9}", value):
            raise UsageError(f"{argument}: not a whole number from 1 on")
        flags[flag[2:]] = f"{flags['only']},{value}" if flag == "--only" and "only" in flags else value
    return flags


def only_named(table: list[Step], flags: dict[str, str]) -> Plan:
    """--only may name a step of the gate, or one of its parts."""
    names = dict.fromkeys(name for step in table if not step.essential for name in (step.part_of, step.name) if name)
    chosen = flags["only"].split(",") if "only" in flags else list(names)
    for name in chosen:
        require(name, names, f"--only={name}: no such step")
    return Plan([step for step in table if step.essential or step.name in chosen or step.part_of in chosen], flags)


def plan_test(selection: str, flags: dict[str, str]) -> Plan:
    suite, _, pattern = selection.partition(":")
    scripts = {"checks": dataclasses.replace(steps.CHECKS, background=False), "lint": steps.LINT}
    if "slow" in flags and (selection or "all" in flags):
        raise UsageError("--slow: runs what ./run test leaves out, so it takes neither a suite nor --all")
    if not suite and not pattern:
        if "all" in flags:
            return Plan(steps.ALL_TESTS, flags)
        return Plan(steps.SLOW_TESTS, flags) if "slow" in flags else Plan(steps.QUICK_TESTS, flags, note=steps.LEFT_OUT)
    if suite:
        require(suite, [*steps.SUITES, *scripts], f"{suite}: no such suite")
    if suite in scripts:
        if pattern:
            raise UsageError(f"{selection}: a filter selects C++ tests, and {suite} has none")
        return Plan([scripts[suite]], flags)
    filters = (f"--test_filter={pattern}", "--test_lang_filters=cc,_gtest") if pattern else ()
    tests = Tests("quick", steps.SUITES.get(suite, "//... -//bench/..."), ORDINARY, filters)
    return Plan([Step("tests", tests, "test quick")], flags, pattern and f"no test case of {suite} matches '{pattern}'")


def plan_long(name: str, arguments: list[str]) -> Plan:
    slices = {step.name: step for step in steps.LONG}
    if not name:
        listing = "".join(f"\n{step.name:13} {step.about}; {step.flags}" for step in steps.LONG)
        raise UsageError(f"./run long takes one of these slices, whose flags are shown with their defaults:{listing}")
    require(name, slices, f"{name}: no such slice")
    flags = parse_flags(f"long {name}", arguments, slices[name].flags)
    flags = flags or dict(re.findall(r"--(\w+)=(\d+)", slices[name].flags))
    if "minutes" in flags and len(flags) > 1:
        raise UsageError("--minutes: instead of a number of seeds or rounds")
    if int(flags.get("seeds", 0)) < (least := steps.LEAST_SEEDS.get(name, 0)):
        raise UsageError(f"--seeds={flags['seeds']}: {least} is the least for ./run long {name}")
    if name == "arm64" and platform.machine() != "x86_64":
        raise UsageError("./run long arm64 cross-compiles on amd64; to test this machine, use ./run test")
    if name == "helm" and "only" in flags:
        for case in flags["only"].split(","):
            require(case, actions.HELM_CASES, f"--only={case}: no such case")
    if name != "debian13":
        return Plan([slices[name]], flags, f"./run long {name} ran no test")
    parts = only_named(steps.DEBIAN13, flags)
    if not os.path.exists(".git"):
        raise UsageError("./run long debian13 needs a Git checkout")
    return parts


def make_plan(verb: str, arguments: list[str]) -> Plan:
    operands = [index for index, argument in enumerate(arguments) if not argument.startswith("-")]
    operand = arguments.pop(operands[0]) if operands and verb in ("test", "long") else ""
    if verb == "long":
        return plan_long(operand, arguments)
    flags = parse_flags(verb, arguments, FLAGS.get(verb, ""))
    if verb == "test":
        return plan_test(operand, flags)
    if verb == "docs":
        return Plan(steps.DOCS, flags)
    if verb != "gate":
        return Plan([steps.LINT if verb == "lint" else steps.SETUP], flags)
    if "quick" in flags and len(flags) > 1:
        raise UsageError("--quick: a fixed slice, which takes no other flag")
    return Plan(steps.QUICK_GATE, flags) if "quick" in flags else only_named(steps.GATE, flags)
