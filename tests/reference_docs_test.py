#!/usr/bin/env python3
"""Fails when a CLI command or flag, a node flag, a public RPC or a metric is missing from its reference page.

Run from the top of the tree: tests/reference_docs_test.py [DIRECTORY with troupe and troupe-node]
"""

import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

FLAG = r"--[a-z][a-z-]*"


def output_of(program: Path, *arguments: str) -> str:
    return subprocess.run([program, *arguments], stdout=subprocess.PIPE, text=True, check=True, timeout=60).stdout


def find(pattern: str, text: str) -> list[str]:
    """Returns the distinct matches. There must be one, or a change of format would turn the check off."""
    found = sorted(set(re.findall(pattern, text, re.MULTILINE)))
    if not found:
        sys.exit(f"nothing matches {pattern}; update {__file__}")
    return found


def code_spans(page: str) -> list[str]:
    """Returns the `code` in the page's tables. A mention in prose or in an example is not a reference entry."""
    return find(r"`([^`\n]+)`", "\n".join(find(r"^\|.*", Path(page).read_text())))


def missing_from_cli_page(troupe: Path) -> Iterator[str]:
    spans = code_spans("docs/reference/cli.md")
    script = output_of(troupe, "completion", "fish")
    global_flags = find(r"^complete -c troupe(?: -n 'test -z [^']*')? -l (\S+)", script)
    yield from (f"--{flag}" for flag in global_flags if not any(re.match(f"--{flag}(=|$)", span) for span in spans))
    for command in find(r"-n 'test -z [^']*' -a (\S+)", script):
        usages = [span for span in spans if span.split()[0] == command]
        if not usages:
            yield command
        flags = {f"--{flag}" for flag in re.findall(rf"= {command}' -l (\S+)", script)}
        yield from (f"{command} {flag}" for flag in sorted(flags - set(re.findall(FLAG, " ".join(usages)))))


def rpcs() -> list[str]:
    protos = [path for path in Path("proto/troupe").rglob("*.proto") if "internal" not in path.parts]
    return find(r"^\s*rpc (\w+)", "\n".join(path.read_text() for path in protos))


def metrics() -> list[str]:
    # metrics.cc builds the RocksDB names from this list of tickers.
    tickers = find(r'\{"(\w+)", rocksdb::[A-Z_]+\}', Path("kvstore/storage/rocksdb_support.cc").read_text())
    named = find(r'"((?:troupe|process)_\w*[a-z0-9])"', Path("server/http/metrics.cc").read_text())
    return named + [f"troupe_rocksdb_{ticker.replace('_micros', '_seconds')}_total" for ticker in tickers]


def missing_from(page: str, names: list[str]) -> list[str]:
    documented = {span.split("=")[0] for span in code_spans(page)}
    return [f"{page}: {name} is missing" for name in names if name not in documented]


def main() -> int:
    binaries = Path(sys.argv[1] if len(sys.argv) > 1 else "bazel-bin/apps").resolve()
    errors = [f"docs/reference/cli.md: {name} is missing" for name in missing_from_cli_page(binaries / "troupe")]
    errors += missing_from("docs/reference/configuration.md", find(FLAG, output_of(binaries / "troupe-node", "--help")))
    errors += missing_from("docs/reference/grpc.md", rpcs())
    errors += missing_from("docs/operating/monitoring.md", metrics())
    print("\n".join(errors) or "The reference pages are complete.")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
