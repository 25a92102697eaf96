"""What a new user does first: run the guide's example, and connect securely."""

import pathlib
import re
import socket
import subprocess

import node
import tls_cluster
from scenario import Scenario
from sdk_profile import SDK, example, needs
from workflow_scripts import call, signal


class GuideTest(Scenario):
    def test_the_first_example_runs(self):
        program = example()
        endpoints = self.cluster.endpoints(0, program)
        environment = node.clean_environment(
            TROUPE_ENDPOINT=",".join(endpoints) if program.has("environment") else endpoints[0])
        done = subprocess.run(program.command, env=environment, stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=node.DEADLINE, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("hello", done.stdout)
        self.assertEqual(self.sdk.call("get", key=b"greeting").bytes("value"), b"hello")


class EndpointTest(Scenario):
    def test_clients_with_the_same_endpoints_spread_over_the_nodes(self) -> None:
        def workers(of: node.Node) -> int:
            return int(re.search(rb"^troupe_pool_workers (\d+)$", of.http("/metrics")[2], re.MULTILINE)[1])

        node.wait_until("earlier workers have left", lambda: not any(map(workers, self.cluster.nodes)))
        driver, unused = self.launch(), set(self.cluster.nodes)
        for _ in range(60):  # a random choice misses a node once in 10^10 runs
            driver.call("connect", endpoints=self.cluster.endpoints(0), spread=True)
            worker = self.work(driver)
            unused = {each for each in unused if not workers(each)}
            worker.close()
            if not unused:
                break
        self.assertEqual([each.name for each in unused], [])


class SecurityTest(Scenario, tls_cluster.TlsTest):
    @needs("environment")
    def test_endpoints_and_credentials_come_from_the_variables_of_the_cli(self) -> None:
        secure = self.start_tls_node("--shards=1", *SDK.node_flags())
        token, token_file = self.add_user(secure, "bob", "--admin"), pathlib.Path(self.directory, "token")
        token_file.write_text(token + "\n")
        closed = self.enterContext(socket.socket())
        closed.bind(("127.0.0.1", 0))
        common = {"TROUPE_ENDPOINT": f"127.0.0.1:{closed.getsockname()[1]},{SDK.endpoint(secure)}",
                  "TROUPE_TLS_CA": self.cert_file("ca.crt")}
        drivers = [self.launch(**common, TROUPE_TOKEN=token),
                   self.launch(**common, TROUPE_TOKEN_FILE=str(token_file), TROUPE_TOKEN="wrong")]
        if SDK.has("client_certificates"):
            drivers.append(self.launch(**common, TROUPE_TLS_CERT=self.cert_file("admin.crt"),
                                       TROUPE_TLS_KEY=self.cert_file("admin.key")))
        for driver in drivers:
            driver.call("connect")
            driver.call("set", key=self.key, value=b"v")

    @needs("environment")
    def test_endpoints_from_code_get_the_ca_of_the_variable_and_no_identity(self) -> None:
        secure = self.start_tls_node("--shards=1", *SDK.node_flags())
        token = self.add_user(secure, "bob", "--admin")
        driver = self.launch(TROUPE_TLS_CA=self.cert_file("ca.crt"), TROUPE_TOKEN=token)
        driver.call("connect", endpoints=[SDK.endpoint(secure)], token=token)
        driver.call("set", key=self.key, value=b"v")
        driver.call("connect", endpoints=[SDK.endpoint(secure)])
        self.assert_fails(driver.send("set", key=self.key, value=b"v"), "UNAUTHENTICATED")

    @needs("environment")
    def test_nothing_is_sent_in_plaintext_while_the_variable_names_a_ca(self) -> None:
        driver = self.launch(TROUPE_TLS_CA=self.cert_file("ca.crt"))
        driver.call("connect", endpoints=self.cluster.endpoints(0))
        write = driver.send("set", key=self.key, value=b"v", timeout_ms=2000)
        self.assertIn("TROUPE_TLS_CA", self.assert_fails(write, "UNAVAILABLE", "DEADLINE_EXCEEDED")["message"])
        self.assertFalse(self.sdk.call("get", key=self.key)["found"])

    @needs("workflows")
    def test_the_permission_to_call_a_run_gives_its_status_and_result_but_not_its_values(self) -> None:
        secure = self.start_tls_node("--shards=1", *SDK.node_flags())
        admin, caller = (
            self.start_driver([SDK.endpoint(secure)], ca=self.cert_file("ca.crt"), token=self.add_user(secure, *user))
            for user in (("operator", "--admin"), ("bob", f"--call={self.name}:")))
        self.open(admin, "flow_host", type=self.name, version=1)
        run, script = {"type": self.name, "run": "a"}, {"do": [call("first"), signal("go")]}
        caller.call("flow_start", **run, input=script)
        node.wait_until("it waits for the signal", lambda: len(caller.call("flow_status", **run).list("log")) == 2)
        result = caller.send("flow_result", **run)
        caller.call("flow_signal", **run, name="go", value=1)
        self.assertEqual(result.result()["result"], ["first", 1])
        shown, whole = (driver.call("flow_status", **run) for driver in (caller, admin))
        self.assertEqual((shown["status"], shown["result"], shown["log"]), ("completed", ["first", 1], whole["log"]))
        self.assertEqual((shown["input"], whole["input"]), (None, script))
        self.assertEqual((shown["values_withheld"], whole["values_withheld"]), (True, False))

    def test_certificates_and_tokens_identify_the_caller(self):
        secure = self.start_tls_node("--shards=1", *SDK.node_flags())
        ca = self.cert_file("ca.crt")
        write = {"key": b"app/1", "value": b"v"}

        if SDK.has("client_certificates"):
            admin = {"cert": self.cert_file("admin.crt"), "key": self.cert_file("admin.key")}
        else:
            admin = {"token": self.add_user(secure, "operator", "--admin")}
        driver = self.start_driver([SDK.endpoint(secure)], ca=ca, **admin)
        driver.call("set", **write)
        self.subscribe(driver, self.name).close()

        def reconnect(**credentials):
            driver.call("connect", endpoints=[SDK.endpoint(secure)], **credentials)

        reconnect(ca=ca, token=self.add_user(secure, "bob", "--read=app/"))
        self.assertEqual(driver.call("get", key=b"app/1").bytes("value"), b"v")
        if SDK.has("watch"):
            watch = self.watch(driver, b"app/1", initial=True)
            self.assertEqual(watch.event().bytes("value"), b"v")
            watch.close()
        self.assert_fails(driver.send("set", **write), "PERMISSION_DENIED")
        self.assert_fails(driver.send("publish", topic=self.name, data=[b"m"]), "PERMISSION_DENIED")
        self.assert_fails(driver.send("subscribe", pattern="#", reject=0), "PERMISSION_DENIED")
        self.assert_fails(driver.send("work", pool=self.name, size=1, stall=False), "PERMISSION_DENIED")
        if SDK.has("hosting"):
            self.assert_fails(driver.send("host", type=self.name, durable=True, schema_version=1, stall=False),
                              "PERMISSION_DENIED")

        for credentials in ({"ca": ca, "token": "wrong"}, {"ca": ca}):
            reconnect(**credentials)
            self.assert_fails(driver.send("set", **write), "UNAUTHENTICATED")

        reconnect()
        if SDK.transport == "grpc":
            self.assert_fails(driver.send("set", **write), "UNAUTHENTICATED")
        else:  # A browser does not say why a handshake failed.
            self.assert_fails(driver.send("set", **write, timeout_ms=500),
                              "UNAUTHENTICATED", "UNAVAILABLE", "DEADLINE_EXCEEDED")

        # A node whose certificate is from another CA is not trusted.
        self.run_cli("certs", self.cert_file("other"), "n1")
        reconnect(ca=self.cert_file("other/ca.crt"))
        self.assert_fails(driver.send("get", key=b"app/1", timeout_ms=500), "UNAVAILABLE", "DEADLINE_EXCEEDED")
