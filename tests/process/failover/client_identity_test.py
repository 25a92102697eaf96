"""The CLI uses an advertised address only if a node of its endpoint's cluster answers there."""

import json
import shutil
import subprocess

import claims
import node
import tls_cluster

from troupe.kv.v1 import kv_pb2, kv_pb2_grpc

USAGE = 2
UNHEALTHY = 6


def keys_of(asked: node.Node) -> list[bytes]:
    return [entry.key for entry in asked.kv.List(kv_pb2.ListRequest(), timeout=node.DEADLINE).entries]


def cluster_of(asked: node.Node) -> str:
    return asked.api("status")["cluster_id"]


class ScriptTest(tls_cluster.TlsTest):
    def open_script(self, *flags: str, **environment: str) -> None:
        """Starts one CLI process, to which `command` sends its lines."""
        self.cli = subprocess.Popen([node.CLI, "--keep-going", "-o", "json", f"--timeout={node.DEADLINE}s", *flags],
                                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                    env=node.clean_environment(**environment))
        self.addCleanup(self.cli.communicate)
        self.addCleanup(self.cli.kill)

    def command(self, line: str) -> str:
        """Runs a command that prints one line, and skips the indented remedy of an earlier error."""
        print(line, file=self.cli.stdin, flush=True)
        return next(printed for printed in self.cli.stdout if not printed.startswith(" "))

    def assert_done(self, line: str) -> None:
        self.assertNotIn("error", json.loads(self.command(line)), line)


class TunnelTest(ScriptTest):
    """`far` is reached as through a tunnel: the address that it advertises leads to `near`."""

    def assert_all_goes_to(self, far: node.Node, near: node.Node) -> None:
        keys = [f"t{i}" for i in range(10)]
        self.open_script("--endpoint=" + far.address)
        for key in keys:
            self.assert_done(f"set {key} v")
        self.assertEqual((keys_of(far), keys_of(near)), ([key.encode() for key in keys], []))

        far.kill()
        for line in ("get k", "set k v", "count", "lease grant 1m", "status"):
            self.assertIn(f"{near.address} (not confirmed as a node of this cluster)", self.command(line), line)
        self.assertEqual(keys_of(near), [])

    def test_another_cluster_gets_no_calls(self) -> None:
        near = self.start_node("--shards=2", name="near")
        far = self.start_node("--shards=2", "--advertise=" + near.address, name="far", listen=node.lasting_address())
        self.assert_all_goes_to(far, near)

    def test_a_clone_gets_no_calls(self) -> None:
        advertised = node.lasting_address()
        near = self.start_node("--shards=2", listen=advertised)
        near.stop()
        far = node.Node(self.directory + "/far")
        shutil.copytree(near.data_dir, far.data_dir)
        self.addCleanup(far.disconnect)
        self.addCleanup(far.kill)
        far.start("--advertise=" + advertised, listen=node.lasting_address())
        near.start(listen=advertised)
        self.assert_all_goes_to(far, near)


class FailoverTest(ScriptTest):
    def test_a_limited_user_outlives_the_only_endpoint(self) -> None:
        n1, *others = self.start_tls_cluster("--shards=2")
        token = self.add_user(n1, "bob", "--read=app/", "--write=app/")
        for other in others:
            limits = kv_pb2_grpc.KvServiceStub(self.connect(other, token=token)).GetLimits
            node.wait_until(f"{other.name} knows the token", lambda limits=limits: (
                limits.future(kv_pb2.GetLimitsRequest(), timeout=node.DEADLINE).exception() is None))
        self.open_script("--endpoint=" + n1.address, "--tls-ca=" + self.cert_file("ca.crt"), TROUPE_TOKEN=token)
        self.assert_done("set app/a 1")
        n1.kill()
        for line in ("set app/b 2", "count app/", "lease grant 1m"):
            self.assert_done(line)

    def test_a_cluster_that_takes_over_a_discovered_address_gets_no_calls(self) -> None:
        nodes = self.start_cluster(flags=["--shards=2"])
        self.await_copies(nodes[0])
        self.open_script("--endpoint=" + nodes[0].address)
        self.assert_done("set a 1")
        nodes[0].kill()
        for line in ("set b 2", "count"):
            self.assert_done(line)
        for each in nodes[1:]:
            each.kill()
        for each in nodes:
            each.disconnect()  # or gRPC would reuse the broken connections
        strangers = [self.start_node("--shards=2", name="other-" + n.name, listen=n.address) for n in nodes[1:]]
        for line in ("set c 3 --timeout=1s", "count --timeout=1s"):
            self.assertIn("not confirmed as a node of this cluster", self.command(line), line)
        self.assertEqual([keys_of(each) for each in strangers], [[], []])


class OtherClusterTest(ScriptTest):
    def start_empty(self, name: str, address: str, *flags: str) -> node.Node:
        return self.start_node("--shards=2", *flags, name=name, listen=address)

    def replace(self, old: node.Node, *flags: str) -> node.Node:
        old.kill()
        old.disconnect()
        return self.start_empty("new-" + old.name, old.address, *flags)

    def restore(self, source: node.Node, target_address: str) -> None:
        self.run_cli("--endpoint=" + target_address, "restore", source.data_dir + ".backup")

    def back_up(self, source: node.Node) -> None:
        self.run_cli("--endpoint=" + source.address, "backup", source.data_dir + ".backup")

    def assert_notice(self, line: str, notice: str) -> str:
        """Returns the command's result, which follows the notice."""
        self.assertIn(notice, self.command(line))
        return self.cli.stdout.readline()

    def test_a_script_stays_with_its_cluster_until_all_endpoints_have_its_restored_copy(self) -> None:
        first = node.lasting_address()
        own = self.start_empty("own", node.lasting_address())
        own_id = cluster_of(own)
        self.open_script(f"--endpoint={first},{own.address}")
        self.assert_done("set k mine")

        other = self.start_empty("other", first)
        other_id = cluster_of(other)
        mismatch = f"belongs to cluster {other_id}, but this client uses cluster {own_id}"
        # This is the first call of the CLI's client for topics.
        self.assertNotIn("error", self.assert_notice("topic create t", mismatch))
        own.kill()
        for line in ("get k", "set k stray", "count", "lease grant 1m", "status", "topic create u", "ask a m"):
            self.assertIn(mismatch, self.command(line + " -o plain --timeout=2s"), line)
        self.assertEqual(keys_of(other), [])

        own.start(listen=own.address)
        self.assertIn("mine", self.command("get k"))
        self.back_up(own)
        self.restore(own, first)
        self.assertIn("mine", self.run_cli("--endpoint=" + first, "get", "k").stdout)
        self.replace(own, "--join=" + first)
        self.assertNotIn("error", self.assert_notice("set k new", f"{other_id}, so this client has left cluster"))
        self.assertEqual(keys_of(other), [b"k"])

    def test_an_empty_cluster_at_the_only_endpoint_gets_no_calls(self) -> None:
        only = self.start_empty("n1", node.lasting_address())
        self.open_script("--endpoint=" + only.address)
        self.assert_done("set k v")
        empty = self.replace(only)
        mismatch = f"belongs to cluster {cluster_of(empty)}, but this client uses cluster"
        self.assertIn("restart the client", self.assert_notice("get k -o plain --timeout=2s", mismatch))
        for line in ("incr n", "count", "ask a m"):
            self.assertIn(mismatch, self.command(line + " -o plain --timeout=2s"), line)
        self.assertEqual(keys_of(empty), [])

    def test_a_script_moves_to_the_recovery_of_its_cluster(self) -> None:
        only = self.start_empty("n1", node.lasting_address())
        self.open_script("--endpoint=" + only.address)
        self.assert_done("set k mine")
        address = only.address
        only.stop()
        subprocess.run([node.NODE, "recover", "--yes", only.data_dir], check=True, timeout=node.DEADLINE)
        only.start(listen=address)
        self.assertIn("mine", self.assert_notice("get k", "has left cluster"))

    def test_the_call_that_finds_a_restored_cluster_at_the_only_endpoint_is_served(self) -> None:
        only = self.start_empty("n1", node.lasting_address())
        self.open_script("--endpoint=" + only.address)
        self.assert_done("set k v")
        for line, result in (("set k v", "version"), ("count", "keys"), ("ask a m", "NOT_FOUND")):
            self.back_up(only)
            old, only = only, self.replace(only)
            self.restore(old, only.address)
            self.assertIn(result, self.assert_notice(line, "has left cluster"))

    def test_status_names_an_endpoint_of_another_cluster(self) -> None:
        a, b = (self.start_node("--shards=2", name=name) for name in "ab")
        endpoints = f"--endpoint={a.address},{node.lasting_address()},{b.address}"
        summary = f"the endpoint {b.address} belongs to another cluster, {cluster_of(b)}"
        self.assertIn(summary, self.run_cli(endpoints, "status", code=UNHEALTHY).stdout)
        status = json.loads(self.run_cli(endpoints, "status", "-o", "json", code=UNHEALTHY).stdout)
        self.assertEqual((status["health"], [each["summary"] for each in status["problems"]]), ("degraded", [summary]))
        b.pause()
        self.run_cli(endpoints, "status", "--timeout=1h")


class EndpointFlagsTest(ScriptTest):
    def test_endpoints_only_never_tries_an_advertised_address(self) -> None:
        advertised, listen = node.lasting_address(), node.lasting_address()
        n1 = self.node()
        for flags, value, tried in (([], "0", True), (["--endpoints-only"], "", False), ([], "true", False)):
            n1.start("--shards=2", "--advertise=" + advertised, listen=listen)
            self.open_script("--endpoint=" + listen, *flags, TROUPE_ENDPOINTS_ONLY=value)
            self.assert_done("set k v")
            n1.kill()
            error = self.command("get k")
            self.assertIn("no node answers at " + listen, error)
            self.assertEqual(advertised in error, tried, error)
        self.assertIn('TROUPE_ENDPOINTS_ONLY: "maybe" is not true',
                      self.run_cli("status", code=USAGE, TROUPE_ENDPOINTS_ONLY="maybe").stderr)

    def test_an_http_url_is_an_endpoint_and_an_https_url_gets_a_hint(self) -> None:
        n1 = self.start_node("--shards=2")
        self.run_cli(f"--endpoint=http://{n1.address}/", "set", "k", "v")
        self.assertIn("--tls-ca", self.run_cli("--endpoint=https://" + n1.address, "get", "k", code=USAGE).stderr)


if __name__ == "__main__":
    claims.main()
