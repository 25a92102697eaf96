#!/usr/bin/env python3
"""Checks that each library of the product links with its declared dependencies alone.

A static library may refer to a function that only a library above it defines. Every program links both, so nobody
notices, and the dependency that no BUILD file names ties the two together.
  tools/links.py               the libraries that ./run test --all builds in bazel-quick-bin; others may be out of date
  tools/links.py --all         all libraries in bazel-bin, which `bazel build --config=opt //...` makes
  tools/links.py --self-check  shows that the check can fail
"""

import pathlib
import subprocess
import sys
import xml.etree.ElementTree

from bazel_tests import BAZEL

ROOT = pathlib.Path(__file__).resolve().parent.parent
BUILT = ROOT / ("bazel-bin" if sys.argv[1:] == ["--all"] else "bazel-quick-bin")
ROOMS = ("actor", "cluster", "kvstore", "durable", "server", "clients", "support", "apps", "bench")


def output_of(*command):
    return subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True).stdout


def dependencies():
    """Returns the labels of the dependencies of each cc_library and alias, by its label."""
    query = 'kind("(cc_library|alias) rule", deps(//...))'
    rules = xml.etree.ElementTree.fromstring(output_of(BAZEL, "query", "--output=xml", "--noimplicit_deps", query))
    return {
        rule.get("name"): [
            label.get("value") for path in ("list[@name='deps']/label", "label[@name='actual']")
            for label in rule.findall(path)
        ]
        for rule in rules.iter("rule")
    }


def archive_of(label):
    package, name = label.removeprefix("//").split(":")
    return BUILT / package / f"lib{name}.a"


def symbols_of(archive):
    """Returns the symbols of troupe:: that the library defines, and those that it uses and does not define."""
    defined, used = set(), set()
    for line in output_of("nm", str(archive)).splitlines():
        kind, _, name = line[17:].partition(" ")
        if "6troupe" in name:
            (used if kind == "U" else defined).add(name)
    return defined, used - defined


def closure(label, deps):
    """Returns the library and everything that it depends on."""
    seen, waiting = set(), [label]
    while waiting:
        next_label = waiting.pop()
        if next_label in seen:
            continue
        seen.add(next_label)
        waiting += deps.get(next_label, [])
    return seen


def missing(deps, symbols):
    """Yields each library that uses symbols which neither it nor its dependencies define, with the symbols."""
    for label, (_, used) in symbols.items():
        defined = set().union(*(symbols[other][0] for other in closure(label, deps) if other in symbols))
        if not used <= defined:
            yield label, sorted(used - defined)


def self_check():
    deps = {"//a": [], "//b": ["//a"], "//c": ["//b"]}
    symbols = {"//a": ({"f"}, {"h"}), "//b": ({"g"}, {"f"}), "//c": ({"h"}, {"f", "g"})}
    return list(missing(deps, symbols)) == [("//a", ["h"])]


def main():
    if sys.argv[1:] == ["--self-check"]:
        return 0 if self_check() else "a planted use of a library above was not found"
    deps = dependencies()
    # A library that has lost its sources may have left an archive behind.
    with_sources = output_of(BAZEL, "query", 'attr(srcs, "[.]cc", kind("cc_library rule", //...))').split()
    ours = [label for label in with_sources if archive_of(label).exists()]
    if sys.argv[1:] != ["--all"]:
        left_to_gate = output_of(BAZEL, "query", '//bench/... + attr(tags, "bench|gate|mutants", //...)').split()
        ours = [label for label in ours if label not in left_to_gate]
    symbols = {label: symbols_of(archive_of(label)) for label in ours}
    found = [(label, names) for label, names in missing(deps, symbols) if label[2:].startswith(ROOMS)]
    for label, names in found:
        print(f"{label} does not link alone; its dependencies lack:")
        print(subprocess.run(["c++filt"], input="".join(f"  {n}\n" for n in names), capture_output=True, text=True,
                             check=True).stdout, end="")
    print(f"{len(symbols)} libraries read, {len(found)} do not link alone")
    return 1 if found or not symbols else 0


if __name__ == "__main__":
    sys.exit(main())
