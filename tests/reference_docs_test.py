#!/usr/bin/env python3
"""Fails when a public RPC is missing from the tables of docs/reference/grpc.md. Run it from the top of the tree.

tools/reference_tables.py checks the tables of commands, settings and metrics.
"""

import re
import sys
from pathlib import Path

PAGE = Path("docs/reference/grpc.md")


def find(pattern: str, text: str) -> list[str]:
    """Returns the distinct matches. There must be one, or a change of format would turn the check off."""
    found = sorted(set(re.findall(pattern, text, re.MULTILINE)))
    if not found:
        sys.exit(f"nothing matches {pattern}; update {__file__}")
    return found


def main() -> int:
    protos = [path for path in Path("proto/troupe").rglob("*.proto") if "internal" not in path.parts]
    rpcs = find(r"^\s*rpc (\w+)", "\n".join(path.read_text() for path in protos))
    # A mention in prose or in an example is not a reference entry.
    documented = find(r"`([^`\n]+)`", "\n".join(find(r"^\|.*", PAGE.read_text())))
    errors = [f"{PAGE}: {rpc} is missing" for rpc in rpcs if rpc not in documented]
    print("\n".join(errors) or f"{PAGE} lists every RPC.")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
