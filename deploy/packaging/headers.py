"""Chooses the headers of the development package: the public ones, and those that they include."""

import re
from collections.abc import Mapping
from pathlib import Path

PUBLIC = re.compile(r"troupe/(?!internal/).*|actor/.*")
INCLUDE = re.compile(r'^#include "(.*)"', re.MULTILINE)


def installed_headers(headers: Mapping[str, Path]) -> dict[str, Path]:
    """Both the argument and the result map the name by which a header is included to its file."""
    installed: dict[str, Path] = {}
    waiting = [name for name in headers if PUBLIC.fullmatch(name)]
    while waiting:
        name = waiting.pop()
        if name in headers and name not in installed:
            installed[name] = headers[name]
            waiting += INCLUDE.findall(headers[name].read_text())
    return installed
