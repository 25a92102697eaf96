"""Python, TypeScript and Go workers host one type together, through the events of an application's life.

`./run gate --only=sdks` installs the SDKs below one directory, and passes it in SDK_ROOT. The test needs iproute2.
"""

import collections
import contextlib
import dataclasses
import itertools
import os
import random
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import claims
import node
import routed_network

from troupe.actor.v1 import virtual_pb2, virtual_pb2_grpc
from troupe.messaging.v1 import worker_pools_pb2, worker_pools_pb2_grpc

sys.path.append(os.path.abspath("clients/conformance"))

from renewal import RenewalTest  # noqa: E402
from sdk_driver import Command, Driver  # noqa: E402
from supervisor import Supervisor  # noqa: E402

LANGUAGES = ("python", "typescript", "go")
ENDPOINTS = [f"10.0.{number}.2:7101" for number in (1, 2, 3)]
OUTAGE_SECONDS = 60
# The first certificate of the workers and clients expires during the outage.
CERTIFICATE_SECONDS = 45
PATIENCE = 120
MESSAGES_PER_SECOND = 5
BUSY_ACTORS = 16
# An actor's k-th message adds BASE**k, so each digit of its count says how often one message took effect.
BASE = 8
MESSAGES_PER_ACTOR = 16


@dataclasses.dataclass
class Message:
    actor: str
    digit: int
    call: Command


class WorkersTest(RenewalTest):
    def setUp(self) -> None:
        super().setUp()
        self.began = time.monotonic()
        self.network = routed_network.Network(self)
        self.renew_node_certificates()
        for number, endpoint in enumerate(ENDPOINTS, start=1):
            self.start_tls_node("--join=" + ENDPOINTS[0] if number > 1 else "--shards=6", name=f"n{number}",
                                listen=endpoint, tracer=self.network.add_host(number))
        self.await_copies(self.nodes[0])
        self.actors = virtual_pb2_grpc.VirtualActorServiceStub(self.nodes[1].channel)
        self.driver_log = self.enterContext(open(os.path.join(self.directory, "drivers.log"), "ab"))

        self.credentials = self.install_certificate("app", "admin", CERTIFICATE_SECONDS)
        self.clients = [self.start_driver(language, spread=True) for language in LANGUAGES]
        self.workers = {language: self.start_worker(language, schema_version=1) for language in LANGUAGES}
        self.messages: list[Message] = []

    def tearDown(self) -> None:
        # Before the cleanups kill their drivers, which would restart them.
        for worker in self.workers.values():
            worker.stop()

    def circumstances(self) -> str:
        lines = node.read_text(self.driver_log.name).splitlines() if hasattr(self, "driver_log") else []
        return super().circumstances() + "log of the drivers, its end:\n" + "\n".join(lines[-node.LOG_LINES:])

    def renew_node_certificates(self) -> None:
        self.run_cli("certs", self.certs, "n1", "n2", "n3", "--renew", *(f"--host=10.0.{i}.2" for i in (1, 2, 3)))

    def report(self, what: str) -> None:
        print(f"{time.monotonic() - self.began:5.1f} s: {what}")

    def start_driver(self, language: str, spread: bool = False) -> Driver:
        """Without `spread`, it prefers n1."""
        # Nothing listens there, in this network of the test's own: an SDK must not use a web proxy.
        driver = Driver([os.path.join(os.environ["SDK_ROOT"], language, "driver")], self.driver_log,
                        HTTPS_PROXY="http://10.0.1.1:9", https_proxy="http://10.0.1.1:9", NO_PROXY="", no_proxy="")
        self.addCleanup(driver.kill)
        driver.call("connect", endpoints=ENDPOINTS, spread=spread, ca=self.cert_file("ca.crt"), **self.credentials)
        return driver

    def start_worker(self, language: str, **version: Any) -> Supervisor:
        retry = {"max_duration_ms": 600_000, "max_backoff_ms": 2000}
        worker = Supervisor(lambda: self.start_driver(language), "host", type="order", durable=True, stall=False,
                            concurrency=16, turn_timeout_ms=10_000, retry=retry, **version)
        self.addCleanup(worker.stop)
        worker.runs[0][1].result()
        return worker

    def send(self, op: str, actor: str, method: str, arg: Any = None, client: int = 0) -> Command:
        arguments = {} if arg is None else {"arg": arg}
        return self.clients[client].send(op, actor=actor, method=method, timeout_ms=PATIENCE * 1000, **arguments)

    def describe(self, actor: str) -> virtual_pb2.DescribeActorResponse:
        return self.actors.DescribeActor(virtual_pb2.DescribeActorRequest(actor=actor), timeout=node.DEADLINE)

    def await_condition(self, what: str, condition: Callable[[], Any], deadline: float = PATIENCE) -> None:
        node.wait_until(what, lambda: condition() or time.sleep(0.2), deadline)
        self.report(what)

    @contextlib.contextmanager
    def load(self) -> Iterator[None]:
        """Asks and tells from all clients, whose handlers take 0 to 2 s. Some tells need the downstream service."""
        def send_messages() -> None:
            choose = random.Random(48)
            for number in itertools.count():
                if done.wait(1 / MESSAGES_PER_SECOND):
                    return
                group, digit = divmod(number // BUSY_ACTORS, MESSAGES_PER_ACTOR)
                actor = f"order:{group}-{number % BUSY_ACTORS}"
                op, needs = choose.choice([("ask", {}), ("ask", {}), ("tell", {}), ("tell", {"outage": "outage"}),
                                           ("tell", {"outage": "outage", "later_ms": 1000})])
                arg = {"ms": choose.randint(0, 2000), "n": BASE**digit, **needs}
                call = self.send(op, actor, "run", arg, client=choose.randrange(len(self.clients)))
                self.messages.append(Message(actor, digit, call))

        done = threading.Event()
        sender = threading.Thread(target=send_messages)
        sender.start()
        try:
            yield
            self.assertTrue(sender.is_alive(), "a client has ended")
        finally:
            done.set()
            sender.join()

    def await_work(self, *workers: Supervisor) -> None:
        """Waits until each of these workers, or else of all, has run some more handlers."""
        def finished(worker: Supervisor) -> int:
            return sum(event["step"] == "waited" for event in worker.events())

        before = {worker: finished(worker) for worker in workers or self.workers.values()}
        self.await_condition("the workers make progress",
                             lambda: all(finished(worker) > count + 2 for worker, count in before.items()))

    def outlast_an_outage_and_rotate_certificates(self) -> None:
        self.clients[0].call("set", key=b"outage", value=b"")
        run = {"outage": "outage", "later_ms": 1000, "n": 1}
        self.send("ask", "order:reminded", "remind", {"ms": 100, "n": 0, "method": "run", "arg": run}).result()
        self.renew_node_certificates()
        self.install_certificate("app", "admin", 3600)
        self.report("the outage begins, and all certificates are replaced")
        time.sleep(OUTAGE_SECONDS)
        self.assertEqual(self.send("ask", "order:reminded", "get").result()["reply"], 0)
        self.clients[0].call("delete", key=b"outage")
        self.await_work()
        self.assertEqual([len(worker.runs) for worker in self.workers.values()], [1] * len(LANGUAGES))

    def deploy_a_new_method_and_state_field(self) -> list[str]:
        """Returns the actors that got a label meanwhile."""
        labelled = set()
        for language in LANGUAGES:
            old = self.workers[language]
            new = self.workers[language] = self.start_worker(language, schema_version=2, extended=True)
            for actor in sorted({message.actor for message in self.messages[-BUSY_ACTORS // 2:]}):
                self.send("tell", actor, "label", "new").result()
                labelled.add(actor)
            self.await_work(new)
            old.stop(drain=True)
            self.report(f"the {language} worker is replaced")
        return sorted(labelled)

    def send_poison(self) -> None:
        self.send("tell", "order:poison", "run", {"ms": 300, "crash": "exit"}).result()
        self.await_condition("the poison message is a dead letter", lambda: self.describe("order:poison").dead_letters)
        self.await_work()

    def isolate_the_node_of_all_workers(self) -> None:
        pools = worker_pools_pb2_grpc.WorkerPoolServiceStub(self.nodes[1].channel)
        for language in LANGUAGES:
            self.start_driver(language).call("work", pool="echo", size=1, stall=False)

        def pool_workers() -> int:
            listed = pools.ListWorkerPools(worker_pools_pb2.ListWorkerPoolsRequest(), timeout=node.DEADLINE)
            return sum(pool.workers for pool in listed.pools)

        for other in (2, 3):
            self.network.drop(1, other)
            self.network.drop(other, 1)
        self.report("n1 is cut off")
        self.await_condition("the pool's workers have left n1", lambda: pool_workers() == len(LANGUAGES), node.DEADLINE)
        self.admin(self.nodes[1], "ask", "order:isolated", "add", "1", "--timeout=15s")
        self.await_work()
        self.network.heal()
        self.await_condition("n1 is back", lambda: set(self.nodes[1].members().values()) == {"ALIVE"})
        self.await_work()

    def test_every_acknowledged_message_takes_effect_once(self) -> None:
        with self.load():
            self.await_work()
            self.outlast_an_outage_and_rotate_certificates()
            labelled = self.deploy_a_new_method_and_state_field()
            self.send_poison()
            self.isolate_the_node_of_all_workers()

        self.await_condition("all calls have ended", lambda: all(each.call.replies.qsize() for each in self.messages))
        counts = collections.Counter({"order:reminded": 1, "order:isolated": 1, "order:poison": 0})
        for message in self.messages:
            message.call.result()
            counts[message.actor] += BASE**message.digit
        self.await_condition(f"all {len(self.messages)} messages are handled",
                             lambda: not any(self.describe(actor).inbox.size for actor in counts))
        self.assertEqual({actor: oct(self.send("ask", actor, "get").result()["reply"]) for actor in counts},
                         {actor: oct(count) for actor, count in counts.items()})
        self.assertEqual({actor: letters for actor in counts if (letters := self.describe(actor).dead_letters)},
                         {"order:poison": 1})
        self.assertEqual({self.send("ask", actor, "label", "").result()["reply"] for actor in labelled}, {"new"})


if __name__ == "__main__":
    routed_network.become_router()
    claims.main()
