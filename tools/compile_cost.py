#!/usr/bin/python3
"""Estimates the CPU time of the last quick build from its files, and fails above the limits. ./run lint calls it.

Minutes vary with the machine, while these bytes depend only on the sources and the toolchain."""

import json
import platform
import subprocess
import sys
from pathlib import Path

from bazel_tests import BAZEL, ORDINARY, query

# A change that exceeds a limit saves the cost elsewhere.
DEMO_LIMIT_SECONDS = 857
TESTS_LIMIT_SECONDS = 1766
EXCLUSIVE_TARGETS_LIMIT = 11

# Fitted to the compile times of the demo on a 2.0 GHz Xeon, with Debian 12 (R² = 0.94).
SECONDS_PER_UNIT = 0.75
SECONDS_PER_MB_READ = 0.2
SECONDS_PER_MB_PRECOMPILED = 2.0
SECONDS_PER_MB_OF_CODE = {"-O0": 8.8, "-O1": 47.0}

DEMO = "//apps:troupe + //apps:troupe-node + labels(srcs, //apps/examples:in_guides)"
TESTS = f"//... - //bench/... - attr(tags, '{ORDINARY.replace('-', '').replace(',', '|')}', //...)"
EXECUTION_ROOT = Path("bazel-quick-out").resolve().parent


def compile_commands(targets: str) -> list[list[str]]:
    labels = query(f"kind('cc_.* rule', {targets})") or sys.exit(f"Bazel cannot list {targets}")
    flags = ["--config=quick", "--nocache_test_results", "--output=jsonproto", "--noinclude_artifacts"]
    expression = f"mnemonic(CppCompile, deps(set({' '.join(labels)})))"
    output = subprocess.check_output([BAZEL, "aquery", *flags, expression], stderr=subprocess.DEVNULL)
    return [action["arguments"] for action in json.loads(output)["actions"] if "clang" in action["arguments"][0]]


def megabytes(files: set[str]) -> float:
    paths = (EXECUTION_ROOT / file if file.startswith("bazel-out/") else Path(file) for file in files)
    return sum(path.stat().st_size for path in paths if path.suffix != ".pch") / 1e6


def costs(targets: str) -> dict[str, float]:
    """Seconds by source file. Raises FileNotFoundError unless all are compiled."""
    seconds, precompiled = {}, set()
    for command in compile_commands(targets):
        source, output = command[command.index("-c") + 1], EXECUTION_ROOT / command[command.index("-o") + 1]
        files = output.with_suffix(".d").read_text().replace("\\\n", " ").replace("/proc/self/cwd/", "").split()[1:]
        # Clang lists the contents of the precompiled header before the source.
        shared = set(files[: files.index(source)])
        precompiled |= shared
        code = int(subprocess.check_output(["size", output]).splitlines()[1].split()[0])
        level = [flag for flag in command if flag.startswith("-O")][-1]
        reading = SECONDS_PER_MB_READ * megabytes(set(files) - shared)
        seconds[source.rpartition("/bin/")[2]] = SECONDS_PER_UNIT + reading + SECONDS_PER_MB_OF_CODE[level] * code / 1e6
    return seconds | {"precompiled headers": SECONDS_PER_MB_PRECOMPILED * megabytes(precompiled)}


def within_limit(name: str, targets: str, limit: int) -> bool:
    try:
        seconds = costs(targets)
    except FileNotFoundError:
        print(f"compile cost of ./run {name}: not measured; run that command first")
        return True
    total = sum(seconds.values())
    print(f"compile cost of ./run {name}: {total:.0f} CPU seconds, of at most {limit}")
    if total > limit:
        print("Save that elsewhere; docs/internals/building.md says how. The costliest units:")
        for unit in sorted(seconds, key=seconds.__getitem__, reverse=True)[:10]:
            print(f"{seconds[unit]:6.1f} s  {unit}")
    return total <= limit


def main() -> int:
    exclusive = query(f"attr(tags, exclusive, {TESTS})") or []
    print(f"test targets that run alone: {len(exclusive)}, of at most {EXCLUSIVE_TARGETS_LIMIT}")
    results = [len(exclusive) <= EXCLUSIVE_TARGETS_LIMIT]
    system = platform.freedesktop_os_release().get("VERSION_CODENAME"), platform.machine()
    if system == ("bookworm", "x86_64") and Path("bazel-quick-bin/tools/clang").exists():
        results.append(within_limit("demo", DEMO, DEMO_LIMIT_SECONDS))
        results.append(within_limit("test --all", TESTS, TESTS_LIMIT_SECONDS))
    else:
        print("compile cost: not measured; it needs the Clang build of ./run test, on Debian 12 for amd64")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
