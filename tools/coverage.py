#!/usr/bin/env python3
"""Which lines of a folder its own tests run, as gcc counts them.

Compiles the folder's sources and tests without optimisation, apart from Bazel, whose own way to coverage needs a
download; runs the tests, and prints the share of lines that ran, of the whole and of the files that have the least.
Headers count, templates as far as somebody instantiates them; tests and what only tests use do not. Fails when a test
fails or the share is below --least.

  tools/coverage.py actor --least=90              some 3 minutes on 2 cores
  tools/coverage.py actor --missing               also every line that did not run
  tools/coverage.py actor --missing --no-build    the same of the last run
"""

import argparse
import collections
import concurrent.futures
import glob
import json
import os
import re
import subprocess
import sys

COMPILE = ["g++", "-std=c++20", "-O0", "--coverage", "-fprofile-update=atomic", "-I."]
LIBRARIES = [
    "-Wl,--as-needed", "-lgmock_main", "-lgmock", "-lgtest", "-lglog", "-lpthread", "-labsl_statusor", "-labsl_status",
    "-labsl_str_format_internal", "-labsl_strings", "-labsl_strings_internal", "-labsl_cord", "-labsl_time",
    "-labsl_time_zone", "-labsl_int128", "-labsl_base", "-labsl_raw_logging_internal", "-labsl_throw_delegate",
    "-labsl_bad_optional_access", "-lhwloc",
]
# The headers that most tests include. They are compiled once.
PRECOMPILED = "third_party/test_headers.h"
OTHER_SYSTEMS = ("actor/platform/macos.cc", "actor/platform/windows.cc")
# Only catches a hang. The interleaving test alone takes over five minutes on a slow machine.
TEST_SECONDS = 900


def run(command, **options):
    """Runs a command. Returns None, or what the command said when it failed."""
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace", **options)
    return None if done.returncode == 0 else "%s\n%s" % (" ".join(command), done.stdout[-4000:])


def in_parallel(function, arguments):
    """Calls the function with each of the arguments, in parallel. Returns the failures."""
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        return [failure for failure in pool.map(function, arguments) if failure is not None]


def is_newer(path, than):
    return os.path.exists(path) and os.path.getmtime(path) > than


def test_only_files(folder):
    """The files of the targets that are marked testonly."""
    marked = set()
    for path in glob.glob(os.path.join(folder, "**/BUILD.bazel"), recursive=True):
        with open(path) as build:
            for target in build.read().split("\n)\n"):
                if "testonly = True" in target:
                    names = re.findall(r'"([\w./]+\.(?:h|cc))"', target)
                    marked.update(os.path.join(os.path.dirname(path), name) for name in names)
    return marked


def compiled(source):
    """The name of the output for a source: slashes become dots, so that all outputs lie in one folder."""
    return source.replace("/", ".")[:-len(".cc")]


def files_of(folder, pattern):
    """The files of the folder, and of its tests in tests/."""
    return [path for top in (folder, "tests/" + folder) for path in glob.glob(f"{top}/**/{pattern}", recursive=True)]


def build_and_test(folder, out):
    os.makedirs(out, exist_ok=True)
    sources = sorted(set(files_of(folder, "*.cc")).difference(OTHER_SYSTEMS), key=os.path.getsize, reverse=True)
    # Removes the counts of former runs, and what was compiled from sources that are gone.
    present = set(map(compiled, sources))
    for path in glob.glob(os.path.join(out, "*")):
        if path.endswith(".gcda") or os.path.splitext(os.path.basename(path))[0] not in present:
            os.remove(path)
    header = os.path.join(out, "precompiled.h")
    failures = in_parallel(run, [COMPILE + ["-x", "c++-header", PRECOMPILED, "-o", header + ".gch"]])
    headers = max(map(os.path.getmtime, files_of(folder, "*.h")))
    object_of = {source: os.path.join(out, compiled(source) + ".o") for source in sources}
    stale = [s for s in sources if not is_newer(object_of[s], max(headers, os.path.getmtime(s)))]
    failures += in_parallel(lambda source: run(COMPILE + ["-include", header, "-c", source, "-o", object_of[source]]),
                            stale)
    if failures:
        return failures
    tests = [source for source in sources if source.endswith("_test.cc")]
    archive = os.path.join(out, "tested.a")
    if os.path.exists(archive):
        os.remove(archive)
    failures += in_parallel(run, [["ar", "rcs", archive] + [object_of[s] for s in sources if s not in tests]])
    if failures:
        return failures

    def link_and_run(test):
        program = object_of[test][:-2]
        failure = run(["g++", "--coverage", object_of[test], archive, "-o", program] + LIBRARIES)
        if failure is not None:
            return failure
        try:
            return run([os.path.abspath(program)], timeout=TEST_SECONDS)
        except subprocess.TimeoutExpired:
            return "%s took longer than %d s" % (test, TEST_SECONDS)

    return in_parallel(link_and_run, tests)


def lines_run(folder, out):
    """For each file and line, whether the line ran in any program."""
    ran = collections.defaultdict(dict)
    left_out = test_only_files(folder)
    for notes in sorted(glob.glob(os.path.join(out, "*.gcno"))):
        if "precompiled" in notes:
            continue
        # Only files named by a path relative to here are counted, and not the system's headers.
        done = subprocess.run(["gcov", "--json-format", "--stdout", "--relative-only", notes],
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, check=True)
        for document in done.stdout.splitlines():
            for file in json.loads(document)["files"]:
                name = os.path.normpath(file["file"])
                if not name.startswith(folder + "/") or name.endswith("_test.cc") or name in left_out:
                    continue
                for line in file["lines"]:
                    number = line["line_number"]
                    ran[name][number] = ran[name].get(number, False) or line["count"] > 0
    return ran


def share(lines):
    return 100 * sum(lines) / max(len(lines), 1)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder")
    parser.add_argument("--least", type=float, default=0, help="percent")
    parser.add_argument("--missing", action="store_true")
    parser.add_argument("--no-build", action="store_true")
    arguments = parser.parse_args()
    folder = os.path.normpath(arguments.folder)
    out = os.path.join(".troupe", "coverage")

    failures = [] if arguments.no_build else build_and_test(folder, out)
    for failure in failures:
        print("FAILED  %s" % failure)
    if failures:
        sys.exit(1)
    ran = lines_run(folder, out)
    whole = share([line for lines in ran.values() for line in lines.values()])
    # Printed first, since this is the line that the gate repeats.
    print("line coverage of %s/: %.1f %%" % (folder, whole))
    for name, lines in sorted(ran.items(), key=lambda item: share(item[1].values()))[:8]:
        print("  %5.1f %%  %s" % (share(lines.values()), name))
    if arguments.missing:
        for name, lines in sorted(ran.items()):
            missing = sorted(number for number, line_ran in lines.items() if not line_ran)
            if missing:
                print("%s: %s" % (name, " ".join(map(str, missing))))
    if whole < arguments.least:
        print("FAILED  that is less than %.0f %%" % arguments.least)
        sys.exit(1)


if __name__ == "__main__":
    main()
