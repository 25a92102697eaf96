"""Key requests share a stream, and go to the leader of their shard if that is safe."""

import os
import socket
import string
from typing import Any

import grpc
import node
import tls_cluster
from balancer import Balancer
from renewal import replace_file
from routed_node import LAST_SLOT, MEMBER, RoutedNode, led_by
from scenario import MIB, Scenario
from scripted_node import STAY_OPEN
from sdk_driver import Driver
from sdk_profile import needs

from troupe.kv.v1 import kv_pb2

# The versions with which the scripted nodes answer.
BY_ENDPOINT, BY_LEADER = 1, 2
STRANGERS = {"another cluster": kv_pb2.Routes.Identity(node_id="foreign", process_id=MEMBER.process_id),
             "a clone": kv_pb2.Routes.Identity(node_id=MEMBER.node_id, process_id="clone"),
             "no identity": None}
LETTERS = string.ascii_lowercase.encode() * 200
# By the length of a prefix of LETTERS. XXH3 changes its method between most of these neighbours.
SLOTS_BY_LENGTH = {1: 59078, 3: 30895, 4: 25751, 8: 28485, 9: 57565, 16: 15676, 17: 51839, 33: 1408, 65: 4149,
                   97: 39293, 128: 16025, 129: 34092, 240: 59918, 241: 47882, 1024: 24170, 1025: 49536, 4096: 16783}
SLOTS = {**{LETTERS[:length]: slot for length, slot in SLOTS_BY_LENGTH.items()},
         b"\xff\xff": 45656, b"{user:1}:name": 15191, b"}{a}{b}": 59078}


@needs("routing")
class RoutingScenario(Scenario):
    def routed(self, version: int, routes: kv_pb2.Routes | None = None, **options: Any) -> RoutedNode:
        return self.enterContext(RoutedNode(version, routes, **options))

    def routing_driver(self, *endpoints: str) -> Driver:
        return self.start_driver(list(endpoints), endpoints_only=False)

    def served_by(self, driver: Driver, key: bytes = b"k") -> int:
        return driver.call("set", key=key, value=b"v").int64("version")

    def await_leader(self, driver: Driver, key: bytes = b"k") -> None:
        node.wait_until("the leader serves the key", lambda: self.served_by(driver, key) == BY_LEADER)

    def assert_stays_with_endpoint(self, driver: Driver) -> None:
        self.assertEqual({self.served_by(driver) for _ in range(50)}, {BY_ENDPOINT})


class KeyStreamTest(RoutingScenario):
    def test_calls_share_one_stream(self) -> None:
        only = self.routed(BY_ENDPOINT)
        driver = self.routing_driver(only.address)
        for write in [driver.send("set", key=b"%d" % i, value=b"v") for i in range(50)]:
            write.result()
        self.assertEqual((only.sessions, only.streamed_calls, len(only.requests)), (1, 50, 50))

    def test_a_slow_call_does_not_hold_up_others(self) -> None:
        only = self.routed(BY_ENDPOINT)
        only.scripts = {b"small": [STAY_OPEN], b"large": [STAY_OPEN]}
        driver = self.routing_driver(only.address)
        slow = [driver.send("set", key=b"small", value=b"v"), driver.send("set", key=b"large", value=bytes(MIB))]
        node.wait_until("both calls have arrived", lambda: len(only.requests) == len(slow))
        self.assert_stays_with_endpoint(driver)
        only.end_open_call(grpc.StatusCode.FAILED_PRECONDITION)
        for write in slow:
            self.assert_fails(write, "FAILED_PRECONDITION")

    def test_a_request_that_is_too_large_fails_alone(self) -> None:
        before = [self.sdk.send("increment", key=self.key, by="1") for _ in range(20)]
        huge = self.sdk.send("set", key=self.key, value=bytes(5 * MIB))
        after = [self.sdk.send("increment", key=self.key, by="1") for _ in range(20)]
        self.assert_fails(huge, "INVALID_ARGUMENT")
        self.assertEqual(sorted(each.result().int64("value") for each in before + after), list(range(1, 41)))

    def test_calls_beyond_the_limits_of_a_stream_wait_for_their_turn(self) -> None:
        writes = [self.sdk.send("increment", key=self.key, by="1") for _ in range(2500)]
        self.assertEqual(sorted(each.result().int64("value") for each in writes), list(range(1, 2501)))

    @needs("unary_fallback")
    def test_calls_are_unary_where_there_are_no_sessions(self) -> None:
        only = self.routed(BY_ENDPOINT)
        only.has_sessions = False
        self.assert_stays_with_endpoint(self.routing_driver(only.address))
        self.assertEqual(len(only.requests), 50)


class LeaderTest(RoutingScenario):
    def test_a_key_goes_to_the_leader_of_its_slot(self) -> None:
        routes = kv_pb2.Routes(nodes=[self.routed(BY_LEADER).address], identities=[MEMBER])
        # The leader has exactly the slots of the keys, and the shards between them have no leader.
        for slot in sorted(set(SLOTS.values())):
            routes.shards.add(last_slot=slot - 1)
            routes.shards.add(last_slot=slot, leader=1)
        routes.shards.add(last_slot=LAST_SLOT)
        driver = self.routing_driver(self.routed(BY_ENDPOINT, routes).address)
        for key in SLOTS:
            self.await_leader(driver, key)
        for key in (b"b", b"{}{a}", b"{a", b"a}b{"):
            self.assertEqual(self.served_by(driver, key), BY_ENDPOINT, key)

    def test_calls_bypass_a_balancer(self) -> None:
        balancer = self.enterContext(Balancer(self.cluster.endpoints(0)))
        driver, value = self.routing_driver(balancer.address), os.urandom(10_000)

        def bypasses() -> bool:
            before = balancer.relayed_bytes()
            for i in range(20):
                driver.call("set", key=self.key + b"%d" % i, value=value)
            return balancer.relayed_bytes() - before < len(value)

        node.wait_until("all values go straight to their leaders", bypasses)

    def test_a_write_that_its_leader_has_lost_is_retried_under_its_id(self) -> None:
        for loss in ("broken", "silent"):
            with self.subTest(loss):
                leader = self.routed(BY_LEADER)
                leader.scripts[b"lost"] = [STAY_OPEN]
                link = self.enterContext(Balancer([leader.address]))
                endpoint = self.routed(BY_ENDPOINT, led_by(link.address))
                driver = self.routing_driver(endpoint.address)
                self.await_leader(driver)
                write = driver.send("set", key=b"lost", value=b"v")
                node.wait_until("the leader has the write", lambda leader=leader: leader.requests[-1].key == b"lost")
                if loss == "broken":
                    link.redirect()
                else:
                    link.silence_open_connections()
                self.assertEqual(write.result().int64("version"), BY_ENDPOINT)
                self.assertEqual(endpoint.requests[-1], leader.requests[-1])

    def test_a_refusal_after_a_lost_write_leaves_the_outcome_unknown(self) -> None:
        leader = self.routed(BY_LEADER)
        endpoint = self.routed(BY_ENDPOINT, led_by(leader.address))
        leader.scripts[b"lost"] = [grpc.StatusCode.UNKNOWN]
        endpoint.scripts[b"lost"] = [grpc.StatusCode.PERMISSION_DENIED]
        driver = self.routing_driver(endpoint.address)
        self.await_leader(driver)
        self.assert_unknown(driver.send("set", key=b"lost", value=b"v"))

    def test_a_call_that_waits_at_its_leader_stays_open_there(self) -> None:
        leader = self.routed(BY_LEADER)
        endpoint = self.routed(BY_ENDPOINT, led_by(leader.address))
        leader.scripts[b"locked"] = endpoint.scripts[b"locked"] = [STAY_OPEN]
        driver = self.routing_driver(endpoint.address)
        self.await_leader(driver)
        write = driver.send("set", key=b"locked", value=b"v")
        node.wait_until("the endpoint has the write too", lambda: endpoint.requests[-1].key == b"locked")
        leader.end_open_call(grpc.StatusCode.FAILED_PRECONDITION)
        self.assert_fails(write, "FAILED_PRECONDITION")


class AdvertisedAddressTest(RoutingScenario):
    def test_an_unreachable_address_fails_no_call(self) -> None:
        refusing = self.enterContext(socket.socket())
        refusing.bind(("127.0.0.1", 0))
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        for address in (*(f"127.0.0.1:{each.getsockname()[1]}" for each in (refusing, silent)), "no port"):
            with self.subTest(address):
                endpoint = self.routed(BY_ENDPOINT, led_by(address))
                self.assert_stays_with_endpoint(self.routing_driver(endpoint.address))
                self.assertEqual(len(endpoint.requests), 50)

    def test_a_stranger_gets_no_calls(self) -> None:
        for name, identity in STRANGERS.items():
            with self.subTest(name):
                stranger = self.routed(BY_LEADER, identity=identity)
                self.assert_rejects(self.routing_driver(self.routed(BY_ENDPOINT, led_by(stranger.address)).address),
                                    stranger)

    def test_a_stranger_that_takes_over_an_address_gets_no_calls(self) -> None:
        link = self.enterContext(Balancer([self.routed(BY_LEADER).address]))
        driver = self.routing_driver(self.routed(BY_ENDPOINT, led_by(link.address)).address)
        self.await_leader(driver)
        stranger = self.routed(BY_LEADER, identity=STRANGERS["a clone"])
        link.redirect(stranger.address)
        self.assert_rejects(driver, stranger)

    def assert_rejects(self, driver: Driver, stranger: RoutedNode) -> None:
        node.wait_until("the client asks who is there", lambda: self.served_by(driver) and stranger.identity_checks)
        self.assert_stays_with_endpoint(driver)
        self.assertEqual(stranger.requests, [])

    def test_endpoints_only_routes_among_the_endpoints(self) -> None:
        leader = self.routed(BY_LEADER)
        link = self.enterContext(Balancer([leader.address]))
        routes = kv_pb2.Routes(nodes=[link.address, leader.address], identities=[MEMBER, MEMBER], shards=[
            {"last_slot": SLOTS[b"a"] - 1, "leader": 1}, {"last_slot": LAST_SLOT, "leader": 2}])
        driver = self.start_driver([self.routed(BY_ENDPOINT, routes).address, leader.address], endpoints_only=True)
        self.await_leader(driver, b"a")
        self.assertEqual({self.served_by(driver, b"abc") for _ in range(50)}, {BY_ENDPOINT})
        self.assertEqual(link.client_ports, [])

    @needs("environment")
    def test_endpoints_only_comes_from_the_variable_of_the_cli(self) -> None:
        link = self.enterContext(Balancer([self.routed(BY_LEADER).address]))
        endpoint = self.routed(BY_ENDPOINT, led_by(link.address))

        def connect(value: str) -> Driver:
            driver = self.launch(TROUPE_ENDPOINT=endpoint.address, TROUPE_ENDPOINTS_ONLY=value)
            driver.call("connect")
            return driver

        for value in ("true", "1"):
            self.assert_stays_with_endpoint(connect(value))
        self.assertEqual(link.client_ports, [])
        self.await_leader(connect("0"))


class OwnNodeRoutingTest(RoutingScenario, tls_cluster.TlsTest):
    def test_a_tunnel_whose_advertised_address_leads_to_another_cluster(self) -> None:
        near = self.start_node("--shards=2", name="near")
        link = self.enterContext(Balancer([near.address]))
        far = self.start_node("--shards=2", "--advertise=" + link.address, name="far", listen=node.lasting_address())
        driver, sums = self.routing_driver(far.address), []

        def increment() -> None:
            sums.append(driver.call("increment", key=self.key, by="1").int64("value"))

        node.wait_until("the client tries the advertised address", lambda: increment() or link.relayed_bytes())
        for _ in range(100):
            increment()
        self.assertEqual(sums, list(range(1, len(sums) + 1)))
        far.kill()
        driver.send("set", key=self.key, value=b"stray", timeout_ms=1000).error()
        self.assertEqual(list(near.kv.List(kv_pb2.ListRequest(), timeout=node.DEADLINE).entries), [])

    def test_an_idle_stream_lets_its_node_stop_and_come_back(self) -> None:
        only = self.start_node("--shards=1", listen=node.lasting_address())
        driver = self.routing_driver(only.address)
        driver.call("increment", key=self.key, by="1")
        self.assertEqual(only.stop()[0], 0)
        # A stream that the node had not seen end would leave this outcome unknown.
        self.assert_fails(driver.send("increment", key=self.key, by="1", timeout_ms=500), "UNAVAILABLE")
        only.start(listen=only.address)
        self.assertEqual(driver.call("increment", key=self.key, by="1").int64("value"), 2)

    @needs("credential_files")
    def test_a_stream_follows_a_rotated_token_and_ends_with_a_revoked_one(self) -> None:
        secure, token_file = self.start_tls_node("--shards=1"), os.path.join(self.directory, "token")
        reader, writer = self.add_user(secure, "reader", "--read=*"), self.add_user(secure, "writer", "--admin")
        replace_file(token_file, reader)
        driver = self.start_driver([secure.address], ca=self.cert_file("ca.crt"), token_file=token_file)

        def code() -> str:
            return (driver.send("set", key=self.key, value=b"v").outcome()["error"] or {"code": "OK"})["code"]

        self.assertEqual(code(), "PERMISSION_DENIED")
        replace_file(token_file, writer)
        node.wait_until("the new token is in use", lambda: code() == "OK")
        self.admin(secure, "auth", "token", "revoke", writer.split("_")[1])
        node.wait_until("the revoked token is refused", lambda: code() == "UNAUTHENTICATED")
        self.assert_fails(driver.send("get", key=self.key), "UNAUTHENTICATED")
        replace_file(token_file, reader)
        node.wait_until("the first token is in use again", lambda: code() == "PERMISSION_DENIED")
