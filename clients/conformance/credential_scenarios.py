"""Certificate, CA and token files that are replaced while clients use them."""

import itertools
import os
from collections.abc import Callable
from pathlib import Path

import node
import openssl_ca
from renewal import RenewalTest, replace_file
from scenario import HostingScenario
from sdk_driver import Command, Driver
from sdk_profile import SDK, needs, slow

# Enough to open all streams on a busy machine.
LIFETIME_SECONDS = 8


@needs("credential_files")
class CredentialScenario(HostingScenario, RenewalTest):
    def setUp(self) -> None:
        super().setUp()
        self.secure = self.start_tls_node("--shards=1", *SDK.node_flags())
        self.add_user(self.secure, "bob", "--admin")

    def install_token(self, name: str, seconds: int) -> dict[str, str]:
        path = os.path.join(self.directory, name + ".token")
        replace_file(path, self.admin(self.secure, "auth", "token", "create", "bob", f"--ttl={seconds}s"))
        return {"token_file": path}


class CredentialTest(CredentialScenario):
    def assert_renewal_is_picked_up(self, install: Callable[[str, int], dict[str, str]]) -> None:
        """`install` writes the files of a name with a lifetime, and returns the arguments of `connect` for them."""
        endpoints, ca = [SDK.endpoint(self.secure)], self.cert_file("ca.crt")
        # A driver may take seconds to start, so both must be running before a lifetime begins.
        driver, neglected = self.start_driver(endpoints, ca=ca), self.start_driver(endpoints, ca=ca)
        for each, name in ((driver, "renewed"), (neglected, "neglected")):
            each.call("connect", endpoints=endpoints, ca=ca, **install(name, LIFETIME_SECONDS))
        expiring = self.subscribe(neglected, self.name)
        driver.call("state_create", pool=self.name, initial={"n": 0}, quota_bytes=0)
        state = self.open(driver, "state_watch", pool=self.name, path=["n"])
        subscription = self.subscribe(driver, self.name)
        self.work(driver)
        if SDK.has("watch"):
            watch = self.watch(driver, self.key)
        if SDK.has("hosting"):
            self.host(driver)
        if SDK.has("locks"):
            driver.call("lock", name=self.name, ttl_ms=6000)
        install("renewed", 3600)

        # These credentials expire last.
        error = next(event["error"] for event in iter(expiring.event, None) if event["error"])
        self.assertEqual(error["code"], "UNAUTHENTICATED", error)

        driver.call("set", key=self.key, value=b"after")
        driver.call("state_update", pool=self.name, operations=[{"op": "add", "path": ["n"], "value": 1}])
        state.events_until(lambda event: event["value"] == 1)
        # The subscription may be between two connections.
        publish = {"topic": self.name, "data": b"after", "max_attempts": 5}
        node.wait_until("the subscription acknowledges",
                        lambda: "ok" in driver.send("publish_acked", **publish).outcome())
        subscription.events_until(lambda event: event.bytes("data") == b"after")
        self.assertEqual(driver.call("submit", pool=self.name, tasks=[b"ab"])["results"][0].bytes("data"), b"ba")
        if SDK.has("watch"):
            self.assertEqual(watch.event().bytes("value"), b"after")
        if SDK.has("hosting"):
            self.assertEqual(driver.call("ask", actor=self.name + ":a", method="add", arg=1)["reply"], 1)
        if SDK.has("locks"):
            self.assertTrue(driver.call("held", name=self.name, wait=True, timeout_ms=6000)["held"])

    @slow
    def test_calls_and_streams_go_on_with_a_renewed_certificate(self) -> None:
        self.assert_renewal_is_picked_up(lambda name, seconds: self.install_certificate(name, "bob", seconds))

    @slow
    def test_calls_and_streams_go_on_with_a_new_token(self) -> None:
        self.assert_renewal_is_picked_up(self.install_token)

    def test_a_wrong_ca_file_and_token_file_can_be_corrected(self) -> None:
        ca, token_file = os.path.join(self.directory, "ca"), os.path.join(self.directory, "token")
        replace_file(ca, openssl_ca.Certificate(self.directory, "another CA").pem)
        replace_file(token_file, "wrong")
        driver = self.start_driver([SDK.endpoint(self.secure)], ca=ca, token_file=token_file)

        def code() -> str:
            return (driver.send("get", key=self.key, timeout_ms=500).outcome()["error"] or {"code": "OK"})["code"]

        self.assertIn(code(), ("UNAVAILABLE", "DEADLINE_EXCEEDED"))
        replace_file(ca, Path(self.cert_file("ca.crt")).read_text())
        node.wait_until("the node is trusted", lambda: code() == "UNAUTHENTICATED")
        replace_file(token_file, self.admin(self.secure, "auth", "token", "create", "bob"))
        node.wait_until("the token is accepted", lambda: code() == "OK")


class WorkerRenewalTest(CredentialScenario):
    """A worker opens a stream with its new credentials, and then drains the old one."""

    def setUp(self) -> None:
        super().setUp()
        self.sdk, self.worker = self.launch(), self.launch()
        self.log_in(self.sdk, self.install_token("caller", 3600))

    def log_in(self, driver: Driver, files: dict[str, str]) -> None:
        driver.call("connect", endpoints=[SDK.endpoint(self.secure)], ca=self.cert_file("ca.crt"), **files)

    def host_in_memory(self, **options: int) -> Command:
        """The actor `marker` keeps the count 1 for as long as the first stream gets its turns."""
        host = self.worker.send("host", type=self.name, durable=False, schema_version=1, stall=False, **options)
        host.result()
        self.ask("marker", "add", arg=1)
        return host

    def assert_no_work_is_lost(self, install: Callable[[str, int], dict[str, str]]) -> None:
        self.log_in(self.worker, install("worker", LIFETIME_SECONDS))
        pool = self.work(self.worker, size=2, ms=700)
        # Two at a time, these last until the first credentials have expired.
        names = [str(i) for i in range(3 * LIFETIME_SECONDS)]
        submit = self.sdk.send("submit", pool=self.name, tasks=[each.encode() for each in names])
        if SDK.has("hosting"):
            host = self.host(self.worker, concurrency=2)
            asks = [self.send_run(each, ms=700, n=1, tag=each) for each in names]
        first = pool.event()
        install("worker", 3600)

        self.assertEqual([each.bytes("data").decode()[::-1] for each in submit.result()["results"]], names)
        self.assertEqual([each["attempt"] for each in (first, *(pool.event() for _ in names[1:]))], [1] * len(names))
        if SDK.has("hosting"):
            self.assertEqual([each.result()["reply"] for each in asks], [1] * len(names))
            steps = [host.event()["step"] for _ in 2 * names]
            self.assertEqual(sorted(steps), ["started"] * len(names) + ["waited"] * len(names))
            self.assertEqual(max(itertools.accumulate(1 if each == "started" else -1 for each in steps)), 2)

    @slow
    def test_no_turn_or_task_is_lost_when_a_renewed_certificate_expires(self) -> None:
        self.assert_no_work_is_lost(lambda name, seconds: self.install_certificate(name, "bob", seconds))

    @slow
    def test_no_turn_or_task_is_lost_when_a_replaced_token_expires(self) -> None:
        self.assert_no_work_is_lost(self.install_token)

    @needs("hosting")
    def test_limits_and_closing_cover_both_streams(self) -> None:
        self.log_in(self.worker, self.install_certificate("worker", "bob", 3600))
        pool = self.worker.send("work", pool=self.name, size=1, stall=True)
        self.sdk.send("submit", pool=self.name, tasks=[b"a", b"b"])
        pool.event()
        host = self.host_in_memory(concurrency=2)
        # This ask is never repeated, so it fails if the worker's client cuts its old connection.
        long = self.worker.send("ask", actor=self.actor("long"), method="run", arg={"ms": 60000, "tag": "long"})
        self.await_step(host, "started", "long")
        self.install_certificate("worker", "bob", 3600)
        self.await_count("marker", 0)

        for ask in [self.send_run(each, ms=300) for each in "ab"]:
            ask.result()
        self.assertEqual([host.event()["step"] for _ in range(4)], ["started", "waited"] * 2)
        self.assertEqual(pool.events_so_far(), [])
        self.assertTrue(long.replies.empty())
        self.worker.send("close", stream=host.id, timeout_ms=200).outcome()
        self.await_step(host, "cancelled", "long")

    @slow
    @needs("hosting")
    def test_a_worker_keeps_its_stream_until_new_credentials_are_accepted(self) -> None:
        files = self.install_token("worker", 3600)
        self.log_in(self.worker, files)
        self.host_in_memory()
        replace_file(files["token_file"], "wrong")
        self.assertEqual(self.send_run("marker", ms=3000).result()["reply"], 1)
        self.assertEqual(self.ask("marker", "get"), 1)
        self.install_token("worker", 3600)
        self.await_count("marker", 0)
