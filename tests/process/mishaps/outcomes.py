"""Runs a row of mishaps_test.py on three nodes, and checks its outcome."""

import dataclasses
import re
import time
from collections.abc import Callable, Sequence

import alerts
import application
import node
import remedies

SHARDS = 3
REPORTED_WITHIN = 60
# The report of a duplicate name lasts longest: two minutes.
CLEARS_WITHIN = 120 + node.DEADLINE


@dataclasses.dataclass
class Row:
    """Without a `cause`, the row must have outcome 1, and with one, outcome 2. The steps are in steps.py."""

    name: str
    fault: Sequence[Callable]
    cause: str = ""  # a pattern for what `status` must print
    alert: str = "TroupeProblem"  # its condition must hold after the fault, and neither before nor after the remedy
    remedy: Sequence[Callable] = ()
    given: Sequence[Callable] = ()  # prepares the cluster, which stays healthy
    quick: bool = False  # it also runs in CI


class OutcomeTest(remedies.RemedyTest):
    """The operator and the background writes use n2, so a fault of one node should hit another."""

    @classmethod
    def add_cases(cls, rows):
        for row in rows:
            name = f"test_{row.name}{'_quick' if row.quick else ''}"
            assert not hasattr(cls, name), f"two rows are called {row.name}"
            setattr(cls, name, lambda self, row=row: self.check(row))

    def setUp(self):
        super().setUp()
        self.common_flags += ["--disk-reserve=16MiB"]
        self.addresses = {each.name: each.address for each in self.create_cluster(3, shards=SHARDS)}
        self.volumes = {}
        self.worker = None
        self.etcd_revision = 0  # the last that a client has seen
        self.printed = ""  # what the operator has read since the fault
        self.application = application.Application(self)

    def members(self):
        return [self.named(name) for name in self.addresses]

    def start(self, member, *flags, join=True, **options):
        origin = "--join=" + ",".join(self.addresses.values()) if join else f"--shards={SHARDS}"
        if member.name in self.volumes:
            options["tracer"] = self.volumes[member.name].enter
        member.start(*self.common_flags, origin, *flags, **{"listen": self.addresses.get(member.name), **options})

    def await_status(self, pattern, via="n2", within=REPORTED_WITHIN):
        """Returns the first output that matches. The test's log gets each line when it first appears."""
        started, seen = time.monotonic(), set()

        def matching():
            time.sleep(0.3 if seen else 0)  # each poll starts a process
            status = self.execute(["troupe", "status"], self.named(via), codes=range(7))
            for line in status.splitlines():
                if line not in seen and not line.startswith(("Data", "Node", "Actors")):
                    seen.add(line)
                    print(f"status after {time.monotonic() - started:.0f} s: {line}")
            return re.search(pattern, status) and status

        return node.wait_until(f"status prints {pattern!r}", matching, within)

    def check(self, row):
        self.application.use(self.named("n2"))
        self.perform(row.given)
        self.await_all_clear(row)
        self.troupe("verify")  # every replica has the writes so far
        with self.application.writing(self.addresses["n2"]):
            self.perform(row.fault)
            if row.cause:
                self.assert_reported(row)
        for address in self.addresses.values():
            self.application.try_write(address)
        self.perform(row.remedy)
        self.await_all_clear(row)
        self.assert_works_and_survives_a_restart()

    def perform(self, steps):
        for step in steps:
            step(self)

    def assert_reported(self, row):
        deadline = time.monotonic() + REPORTED_WITHIN
        self.printed += self.await_status(row.cause)
        node.wait_until(row.alert, lambda: alerts.holds(row.alert, self.members()), deadline - time.monotonic())

    def await_all_clear(self, row):
        for name in self.addresses:
            self.await_status(r"Health\tok\nTolerance\t1 node may fail", name, CLEARS_WITHIN)
        node.wait_until(f"no {row.alert}", lambda: not alerts.holds(row.alert, self.members()), remedies.ENDS_WITHIN)
        if row.cause:
            node.wait_until(f"status omits {row.cause!r}", lambda: not re.search(row.cause, self.troupe("status")))

    def assert_works_and_survives_a_restart(self):
        for member in self.members():
            self.application.use(member)
        self.application.assert_intact(self.named("n2"))
        for member in self.members():
            member.kill()  # a clean stop could save what was only in memory
        for member in self.members():
            self.start(member)
        self.await_health()
        self.application.use(self.named("n2"))
        self.application.assert_intact(self.named("n2"))
        self.troupe("verify", "--full")
