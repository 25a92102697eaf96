"""Certificate, CA and token files that are replaced while clients use them."""

import os
from collections.abc import Callable
from pathlib import Path

import node
import openssl_ca
from renewal import RenewalTest, replace_file
from scenario import Scenario
from sdk_profile import SDK, needs, slow

# Enough to open all streams on a busy machine.
LIFETIME_SECONDS = 8


@needs("credential_files")
class CredentialTest(Scenario, RenewalTest):
    def setUp(self) -> None:
        super().setUp()
        self.secure = self.start_tls_node("--shards=1", *SDK.node_flags())
        self.add_user(self.secure, "bob", "--admin")

    def assert_renewal_is_picked_up(self, install: Callable[[str, int], dict[str, str]]) -> None:
        """`install` writes the files of a name with a lifetime, and returns the arguments of `connect` for them."""
        driver, neglected = self.launch(), self.launch()
        for each, name in ((driver, "renewed"), (neglected, "neglected")):
            each.call("connect", endpoints=[SDK.endpoint(self.secure)], ca=self.cert_file("ca.crt"),
                      **install(name, LIFETIME_SECONDS))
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
        def install(name: str, seconds: int) -> dict[str, str]:
            path = os.path.join(self.directory, name + ".token")
            replace_file(path, self.admin(self.secure, "auth", "token", "create", "bob", f"--ttl={seconds}s"))
            return {"token_file": path}

        self.assert_renewal_is_picked_up(install)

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
