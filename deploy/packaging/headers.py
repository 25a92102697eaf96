"""Chooses the headers of the development package: the public ones, and those that they include."""

import re
from collections.abc import Mapping
from pathlib import Path

PUBLIC = re.compile(
    r"troupe/(?!internal/).*|actor/.*"
    # The paths that earlier releases documented.
    r"|kvstore/client/.*|apps/library/.*|kvstore/keyspace/(content_hash|limits|shard_map|slots)\.h"
    r"|cluster/(operators/actor_service|remote/wire_status|transport/tcp_transport)\.h"
)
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
