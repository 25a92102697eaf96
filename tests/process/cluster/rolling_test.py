"""Restarts of all nodes, one after the other, under load: no request fails, and no shard loses its leader."""

import threading
import time

import claims
import node

import grpc
from troupe.kv.v1 import kv_pb2, kv_pb2_grpc


class Caller(threading.Thread):
    """Sets and gets one key after the other, through whatever node takes calls."""

    def __init__(self, nodes, number):
        super().__init__()
        # The connections are the caller's own: those of the nodes' objects are closed at a stop.
        options = [("grpc.initial_reconnect_backoff_ms", 50), ("grpc.max_reconnect_backoff_ms", 200)]
        self.channels = [grpc.insecure_channel(each.address, options) for each in nodes]
        self.stubs = [kv_pb2_grpc.KvServiceStub(channel) for channel in self.channels]
        self.number = number
        self.goes_on, self.done, self.failures = True, 0, []

    def run(self):
        while self.goes_on:
            key, value = b"%d-%d" % (id(self), self.done % 50), b"%d" % self.done
            try:
                self.call(lambda kv: kv.Set(kv_pb2.SetRequest(key=key, value=value), timeout=node.DEADLINE))
                got = self.call(lambda kv: kv.Get(kv_pb2.GetRequest(key=key), timeout=node.DEADLINE)).value
                if got != value:
                    self.failures.append("%s is %s, not %s" % (key, got, value))
            except grpc.RpcError as error:
                self.failures.append("%s: %s" % (error.code(), error.details()))
            self.done += 1

    def call(self, make):
        """A node that stops refuses calls with UNAVAILABLE, and does nothing; the caller then turns to the next."""
        deadline = time.monotonic() + node.DEADLINE
        while True:
            try:
                return make(self.stubs[self.number % len(self.stubs)])
            except grpc.RpcError as error:
                if error.code() != grpc.StatusCode.UNAVAILABLE or time.monotonic() > deadline:
                    raise
            self.number += 1


def await_progress(callers):
    goals = {caller: caller.done + 20 for caller in callers}
    node.wait_until("every caller is served", lambda: all(caller.done > goal for caller, goal in goals.items()))


class RollingRestartTest(node.NodeTest):
    def test_no_request_fails_and_all_shards_are_handed_over(self):
        # A busy machine must not cut the handover short.
        flag = "--stop-timeout=20s"
        nodes = self.start_cluster(flags=[flag, "--shards=64"])
        self.await_copies(nodes[0])
        callers = [Caller(nodes, i) for i in range(4)]
        for caller in callers:
            caller.start()
        try:
            for each in nodes:
                address = each.address
                each.stop()
                # So no request has waited for an election timeout.
                self.assertIn("no shard is left to hand over", each.log())
                await_progress(callers)
                each.start(flag, listen=address)
                self.await_copies(each)
        finally:
            for caller in callers:
                caller.goes_on = False
            for caller in callers:
                caller.join()
        self.assertEqual([failure for caller in callers for failure in caller.failures], [])


if __name__ == "__main__":
    claims.main()
