"""Compares the measurements, and sorts them by their gap."""

import statistics
from collections.abc import Sequence
from typing import NamedTuple

from .clients import Client
from .workloads import Workload

# The most CPU time that ten times the input may take, as a multiple.
GROWTH_LIMIT = 12


class Sample(NamedTuple):
    items: int
    seconds: float
    server_cpu: float
    client_cpu: float


class Samples(NamedTuple):
    """One of each for every round."""

    small: list[Sample]
    large: list[Sample]

    def rate(self) -> float:
        return statistics.median(each.items / each.seconds for each in self.large)

    def cpu_per_item(self) -> tuple[float, float]:
        """That of the servers, and that of the client."""
        servers = statistics.median(each.server_cpu / each.items for each in self.large)
        return servers, statistics.median(each.client_cpu / each.items for each in self.large)

    def growth(self) -> float:
        """The CPU time of the large input over that of the small one, in all rounds together."""
        small, large = (sum(each.server_cpu + each.client_cpu for each in runs) for runs in self)
        return large / small


class Row(NamedTuple):
    workload: Workload
    interface: Client
    samples: Samples
    peer: Client | None
    peer_samples: Samples | None


class Comparison(NamedTuple):
    row: Row
    # The peer, or else the fastest interface.
    other: Client
    other_samples: Samples

    def ratio(self) -> float:
        return self.row.samples.rate() / self.other_samples.rate()

    def is_loss(self) -> bool:
        return self.row.peer is not None and self.ratio() < 1


def compare(rows: Sequence[Row]) -> list[Comparison]:
    """Those with another system come first, and in each group the worst."""

    def comparison(row: Row) -> Comparison:
        if row.peer and row.peer_samples:
            return Comparison(row, row.peer, row.peer_samples)
        fastest = max((each for each in rows if each.workload == row.workload), key=lambda each: each.samples.rate())
        return Comparison(row, fastest.interface, fastest.samples)

    return sorted(map(comparison, rows), key=lambda each: (each.row.peer is None, each.ratio()))
