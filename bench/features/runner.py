"""Runs a workload through its clients in turn, checks every result, and gives a row for each interface."""

import itertools
import signal
import statistics
import time
from collections.abc import Sequence

from .clients import GO_CLIENTS, Client, peer_of
from .jobs import Interface, Job, Output, Script, WrongResult
from .results import Row, Sample, Samples
from .systems import System
from .testbed import Testbed, is_installed
from .workloads import STOCK, STOCK_KEYS, Workload, keys_of, write_all

DEADLINE_SECONDS = 120


def run_untimed(interface: Interface, script: Script, output: Output) -> None:
    if not script:
        return
    interface.load([script])
    interface.play()
    interface.flush(output)
    output.check(script)


def run_timed(interface: Interface, system: System, job: Job, output: Output) -> Sample:
    run_untimed(interface, job.setup, output)
    interface.load(job.scripts)
    servers_before, client_before, began = system.cpu_seconds(), interface.cpu_seconds(), time.perf_counter()
    interface.play()
    seconds = time.perf_counter() - began
    sample = Sample(job.items, seconds, system.cpu_seconds() - servers_before, interface.cpu_seconds() - client_before)
    interface.flush(output)
    for script in job.scripts:
        output.check(script)
    run_untimed(interface, job.teardown, output)
    return sample


def give_up(*_: object) -> None:
    raise WrongResult(f"the job has not ended within {DEADLINE_SECONDS} s")


class Runner:
    def __init__(self, testbed: Testbed, rounds: int, divisor: int) -> None:
        """All inputs are divided by `divisor`."""
        self._testbed, self._rounds, self._divisor = testbed, rounds, divisor
        self._job_numbers = itertools.count()
        self._stocked: set[str] = set()
        signal.signal(signal.SIGALRM, give_up)

    def measure(self, workload: Workload, interfaces: Sequence[Client]) -> list[Row]:
        features = workload.make("", 1).features()
        peers = {each: self._installed_peer(each, workload) for each in interfaces if features <= each.offers}
        # A peer may stand beside interfaces with different inputs, so it runs once for each size.
        sizes = {each: self._large_size(workload, each) for each in peers}
        samples = {(client, sizes[each]): Samples([], []) for each in peers for client in (each, peers[each]) if client}
        for client, size in samples:
            # This run warms up. Node.js needs more of that, because it compiles the code that is used most.
            self._sample(workload, client, size if client.name == "typescript" else size // 10)
        for _ in range(self._rounds):
            # Followers apply the last writes after the reply. Of ten runs in a row, most of that work falls into the
            # next run. Ten also meet as many flushes and garbage collections as the large run.
            for (client, size), each in samples.items():
                each.small.append(self._sample(workload, client, size // 10, runs=10))
            for (client, size), each in samples.items():
                each.large.append(self._sample(workload, client, size))
        return [
            Row(workload, each, samples[each, sizes[each]], peer, samples[peer, sizes[each]] if peer else None)
            for each, peer in peers.items()
        ]

    def _installed_peer(self, interface: Client, workload: Workload) -> Client | None:
        peer = peer_of(interface, workload.peer)
        return peer if peer and is_installed(peer, self._testbed.peers) else None

    def _large_size(self, workload: Workload, interface: Client) -> int:
        size = workload.cli_size if interface.name == "cli" and workload.cli_size else workload.size
        return max(size // self._divisor, 10)

    def _sample(self, workload: Workload, client: Client, size: int, runs: int = 1) -> Sample:
        signal.alarm(DEADLINE_SECONDS)
        try:
            if workload.reads_stock and client.system not in self._stocked:
                self._stocked.add(client.system)
                self._stock(self._testbed.interface(GO_CLIENTS[client.system]))
            return self._run([workload.make(f"job{next(self._job_numbers)}", size) for _ in range(runs)], client)
        except WrongResult as error:
            raise WrongResult(f"{workload.name} through {client.name}: {error}") from None
        finally:
            signal.alarm(0)

    def _stock(self, helper: Interface) -> None:
        for step in write_all(keys_of(STOCK, STOCK_KEYS // self._divisor)):
            run_untimed(helper, [step], Output())

    def _run(self, jobs: Sequence[Job], client: Client) -> Sample:
        """Runs the jobs in a row, and returns their mean."""
        system, interface = self._testbed.system(client.system), self._testbed.interface(client)
        helper, output = self._testbed.interface(GO_CLIENTS[client.system]), Output()
        for job in jobs:
            run_untimed(helper, job.prepare, output)
        samples = [run_timed(interface, system, job, output) for job in jobs]
        for job in jobs:
            run_untimed(helper, job.verify, output)
            job.check(output)
        return Sample(*map(statistics.mean, zip(*samples, strict=True)))
