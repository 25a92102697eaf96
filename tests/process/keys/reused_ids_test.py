"""With plain stubs, a write under the request ID of another is refused as not applied, and a retry is not."""

import claims
import grpc
import node

from troupe.internal.v1 import peer_pb2
from troupe.kv.v1 import coordination_pb2, coordination_pb2_grpc, kv_pb2

IN_USE = grpc.StatusCode.ALREADY_EXISTS


def request_id(nonce=0):
    return kv_pb2.RequestId(client=b"c" * 16, sequence=1, first_unacked=1, nonce=nonce)


class ReusedIdsTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node()
        self.kv = self.n1.kv

    def assert_not_applied(self, call, request):
        error = self.assert_refused(IN_USE, call, request, says="nothing was done")
        details = peer_pb2.StatusDetails.FromString(dict(error.trailing_metadata())["grpc-status-details-bin"]).details
        self.assertTrue(any(detail.Is(kv_pb2.NotApplied.DESCRIPTOR) for detail in details))

    def keys(self):
        return [entry.key for entry in self.kv.List(kv_pb2.ListRequest(), timeout=node.DEADLINE).entries]

    def test_any_difference_makes_it_another_write(self):
        first = {"key": b"{t}/a", "value": b"v", "request_id": request_id()}
        version = self.kv.Set(kv_pb2.SetRequest(**first), timeout=node.DEADLINE).version
        for change in ({"key": b"{t}/b"}, {"value": b"w"}, {"ttl_ms": 60_000}, {"condition": {"exists": True}},
                       {"return_previous": True}, {"request_id": request_id(nonce=1)}):
            with self.subTest(change):
                self.assert_not_applied(self.kv.Set, kv_pb2.SetRequest(**{**first, **change}))
        self.assert_not_applied(self.kv.Delete, kv_pb2.DeleteRequest(key=b"{t}/a", request_id=request_id()))
        self.assertEqual(self.kv.Set(kv_pb2.SetRequest(**first), timeout=node.DEADLINE).version, version)
        self.assertEqual(self.keys(), [b"{t}/a"])

    def test_a_transaction_that_one_shard_refuses_writes_to_none(self):
        self.kv.Set(kv_pb2.SetRequest(key=b"k0", request_id=request_id()), timeout=node.DEADLINE)
        puts = [{"put": {"key": b"k%d" % i}} for i in range(20)]
        self.assert_not_applied(self.kv.Txn, kv_pb2.TxnRequest(success=puts, request_id=request_id()))
        self.assertEqual(self.keys(), [b"k0"])

    def test_a_batch_names_the_writes_that_were_refused(self):
        self.kv.Set(kv_pb2.SetRequest(key=b"first", request_id=request_id()), timeout=node.DEADLINE)
        writes = [{"key": b"k%02d" % i, "value": b"v"} for i in range(20)]
        batch = kv_pb2.BatchWriteRequest(writes=writes, not_atomic=True, request_id=request_id())
        codes = [outcome.code for outcome in self.kv.BatchWrite(batch, timeout=node.DEADLINE).outcomes]
        self.assertEqual(set(codes), {0, IN_USE.value[0]})
        written = [write["key"] for write, code in zip(writes, codes, strict=True) if code == 0]
        self.assertEqual(self.keys(), [b"first", *written])

    def test_a_lock_is_not_taken_with_the_answer_to_another_lease(self):
        grant = coordination_pb2_grpc.LeaseServiceStub(self.n1.channel).Grant
        acquire = coordination_pb2_grpc.LockServiceStub(self.n1.channel).Acquire
        first, second = (
            coordination_pb2.AcquireLockRequest(
                name=b"job", request_id=request_id(),
                lease=grant(coordination_pb2.GrantLeaseRequest(ttl_ms=60_000), timeout=node.DEADLINE).lease)
            for _ in range(2))
        self.assertTrue(acquire(first, timeout=node.DEADLINE).acquired)
        self.assert_not_applied(acquire, second)


if __name__ == "__main__":
    claims.main()
