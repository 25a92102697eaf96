"""A rolling restart fails no call of a stock gRPC client that knows all addresses and has no retry policy."""

import itertools
import re
import signal
import socket
import threading

import claims
import node

import grpc
from troupe.kv.v1 import kv_pb2, kv_pb2_grpc

CALLERS_PER_POLICY = 3
KEYS = 16


class Caller:
    """Counts up some keys without request IDs, so a call that is lost or applied twice shows."""

    def __init__(self, name, channel, deletes=False):
        self.name, self.kv, self.deletes = name, kv_pb2_grpc.KvServiceStub(channel), deletes
        self.rounds, self.failures = 0, []

    def call_once(self):
        key, expected = b"%s-%d" % (self.name.encode(), self.rounds % KEYS), b"%d" % (self.rounds // KEYS + 1)
        try:
            self.kv.Increment(kv_pb2.IncrementRequest(key=key, by=1), timeout=node.DEADLINE)
            value = self.kv.Get(kv_pb2.GetRequest(key=key), timeout=node.DEADLINE).value
            if value != expected:
                self.failures.append("%s is %s, not %s" % (key, value, expected))
            if self.deletes:
                self.kv.Delete(kv_pb2.DeleteRequest(key=b"absent"), timeout=node.DEADLINE)
        except grpc.RpcError as error:
            self.failures.append("%s: %s: %s" % (self.name, error.code(), error.details()))
        self.rounds += 1

    def call_until(self, stop):
        while not stop.is_set() and not self.failures:
            self.call_once()


def has_served_a_delete(each):
    return re.search(rb'^troupe_kv_requests_total\{.*op="delete".*\} [1-9]', each.http("/metrics")[2], re.MULTILINE)


def is_listening(address):
    host, port = address.rsplit(":", 1)
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) == 0


class StockClientTest(node.NodeTest):
    def channel(self, nodes, policy):
        channel = grpc.insecure_channel("ipv4:" + ",".join(each.address for each in nodes),
                                        [("grpc.lb_policy_name", policy), ("grpc.use_local_subchannel_pool", 1)])
        self.addCleanup(channel.close)
        return channel

    def test_a_rolling_restart_fails_no_call(self):
        # A busy machine must not cut the handover or the last calls short.
        flag = "--stop-timeout=20s"
        nodes = self.start_cluster(flags=[flag])
        self.await_copies(nodes[0])
        channels = {policy: self.channel(nodes, policy) for policy in ("pick_first", "round_robin")}
        busy = [Caller("%s-%d" % (policy, i), channels[policy], deletes=policy == "round_robin")
                for policy, i in itertools.product(channels, range(CALLERS_PER_POLICY))]
        # This one does not read its connection while a node stops, and so never acknowledges the GOAWAY.
        idle = Caller("idle", self.channel(nodes, "pick_first"))
        stop = threading.Event()
        threads = [threading.Thread(target=caller.call_until, args=(stop,)) for caller in busy]
        for thread in threads:
            thread.start()
            self.addCleanup(thread.join)
            self.addCleanup(stop.set)

        def failures():
            return [failure for caller in [*busy, idle] for failure in caller.failures]

        for each in nodes:
            address, rounds = each.address, [caller.rounds for caller in busy]
            idle.call_once()
            self.assertEqual(each.stop(signal.SIGTERM)[0], 0)
            idle.call_once()
            each.start(flag, listen=address)
            self.await_copies(each)
            # gRPC reconnects after a backoff. A restart that outruns it would leave round_robin without any node.
            node.wait_until("round_robin is back at " + each.name,
                            lambda each=each: failures() or has_served_a_delete(each))
            self.assertEqual(failures(), [])
            self.assertTrue(all(caller.rounds > before for caller, before in zip(busy, rounds, strict=True)))
        stop.set()
        for thread in threads:
            thread.join()
        self.assertEqual(failures(), [])

    def test_round_robin_avoids_a_node_that_is_still_opening_its_files(self):
        n1, n2 = self.start_node(), self.start_node(name="n2", slow_disk=True, listen=node.lasting_address())
        address = n2.address
        n2.hold_syncs()
        n2.kill()
        n2.start(listen=address, slow_disk=True, await_ready=False)
        n2.address = address
        # The HTTP port opens after the gRPC port, just before the files.
        node.wait_until("n2 listens", lambda: is_listening(n2.http_address))
        caller = Caller("round_robin", self.channel([n1, n2], "round_robin"))
        while caller.rounds < 50 and not caller.failures:
            caller.call_once()
        self.assertEqual(caller.failures, [])
        self.assertNotIn("ready", n2.output())


if __name__ == "__main__":
    claims.main()
