"""The pytest fixtures of troupe.testing. pytest loads this for every run, so it imports the SDK only when needed."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from troupe.testing import Kit, LocalKit, NodeKit


@pytest.fixture
def troupe_local() -> Iterator["LocalKit"]:
    """A kit that runs actors in this process. Give it workers with `host`."""
    from troupe.testing import LocalKit

    with LocalKit() as kit:
        yield kit


@pytest.fixture
def troupe_node() -> Iterator["NodeKit"]:
    """A kit with a throw-away node. Give it workers with `host`, or use its `client`."""
    from troupe.testing import NodeKit

    with NodeKit() as kit:
        yield kit


@pytest.fixture(params=["local", "node"])
def troupe_kit(request: pytest.FixtureRequest) -> "Kit":
    """Runs the test twice: with `troupe_local`, and with `troupe_node`."""
    kit: Kit = request.getfixturevalue(f"troupe_{request.param}")
    return kit
