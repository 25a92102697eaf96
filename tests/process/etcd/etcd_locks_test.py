"""etcd's Lock and Election services on one node. etcd_endpoint_test.py has the failures of nodes."""

import claims
import etcd_api
import grpc
import node
from etcd_api import assert_error


class EtcdLocksTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node(etcd_api.LISTEN, "--shards=1")
        self.etcd = etcd_api.connect(self, self.n1)

    def lease(self, number=0):
        return self.etcd.LeaseGrant(ID=number, TTL=600).ID

    def enqueue(self, method, **fields):
        """Starts a call, and returns it when it has written its key."""
        revision = self.etcd.Status().header.revision
        call = method(name=b"q", future=True, **fields)
        node.wait_until("the key is written", lambda: self.etcd.Status().header.revision > revision or call.done())
        return call

    def await_watches(self, count):
        node.wait_until(f"there are {count} watches", lambda: self.n1.metric("troupe_etcd_watches") == count)

    def assert_unknown(self, text, call, **fields):
        self.assert_refused(grpc.StatusCode.UNKNOWN, call, says=text, **fields)

    def test_the_key_has_the_name_and_the_lease(self):
        self.assertEqual(self.etcd.Lock(name=b"a", lease=self.lease(255)).key, b"a/ff")
        self.assertEqual(self.etcd.Lock(name=b"a", lease=255).key, b"a/ff")
        self.assertEqual(self.etcd.Lock(name=b"ab", lease=self.lease(-255)).key, b"ab/-ff")
        [implicit] = self.etcd.Range(key=self.etcd.Lock(name=b"\xff").key).kvs
        self.assertEqual(self.etcd.LeaseTimeToLive(ID=implicit.lease).grantedTTL, 60)
        assert_error(self, "NOT_FOUND", "requested lease not found", self.etcd.Lock, name=b"c", lease=1)
        assert_error(self, "INVALID_ARGUMENT", "request is too large", self.etcd.Lock, name=bytes(4000))
        assert_error(self, "INVALID_ARGUMENT", "key is not provided", self.etcd.Unlock)

    def test_256_waiters_win_in_order_and_each_is_woken_once(self):
        held = self.etcd.Lock(name=b"q", lease=self.lease())
        leases = [self.lease() for _ in range(256)]
        waiters = {lease: self.etcd.Lock(name=b"q", lease=lease, future=True, timeout=None) for lease in leases}
        self.await_watches(2 * 256)
        queue = self.etcd.Range(**etcd_api.ALL_KEYS, sort_target="CREATE", sort_order="ASCEND")
        for entry in queue.kvs[1:]:
            self.assertFalse(any(waiter.done() for waiter in waiters.values()))
            self.etcd.Unlock(key=held.key)
            held = waiters.pop(entry.lease).result(node.DEADLINE)
            self.assertEqual(held.key, entry.key)
        self.assertEqual(held.header.revision, queue.header.revision + 256)
        self.assertEqual(self.n1.metric("troupe_etcd_watch_events_total"), 256)
        self.await_watches(0)

    def test_a_waiter_that_leaves_lets_nobody_overtake_the_holder(self):
        self.etcd.Put(key=b"q/1", lease=self.lease(1))  # as Go's client locks
        cancelled, revoked, last = (self.enqueue(self.etcd.Lock, lease=self.lease(i)) for i in (2, 3, 4))
        self.assert_refused(grpc.StatusCode.DEADLINE_EXCEEDED, self.etcd.Lock, name=b"q", timeout=0.3)
        cancelled.cancel()
        self.etcd.LeaseRevoke(ID=3)
        self.assert_unknown("mutex: session is expired", revoked.result)
        self.etcd.await_count(2)
        self.etcd.Compact(revision=self.etcd.Put(key=b"q/1", lease=1).header.revision)
        released = self.etcd.LeaseRevoke(ID=1).header.revision
        self.assertGreaterEqual(last.result().header.revision, released)

    def test_only_the_last_call_with_a_lease_deletes_their_key(self):
        held = self.etcd.Lock(name=b"q")
        first, retry = (self.enqueue(self.etcd.Lock, lease=lease) for lease in (self.lease(1), 1))
        other, its_retry = (self.enqueue(self.etcd.Lock, lease=lease) for lease in (self.lease(2), 2))
        first.cancel()
        self.await_watches(6)
        its_retry.cancel()
        self.assert_unknown("mutex: session is expired", other.result)
        self.etcd.Unlock(key=held.key)
        self.assertEqual(retry.result().key, b"q/1")
        self.assertEqual(self.etcd.items(), {b"q/1": b""})

    def test_a_stop_ends_the_waiters_and_deletes_their_keys(self):
        held = self.etcd.Lock(name=b"q", lease=self.lease())
        waiter, observer = self.enqueue(self.etcd.Lock, lease=self.lease()), self.etcd.Observe(name=b"q")
        next(observer)
        self.assertEqual(self.n1.stop()[0], 0)
        self.assertEqual({waiter.code(), observer.code()}, {grpc.StatusCode.UNAVAILABLE})
        self.n1.start(etcd_api.LISTEN)
        self.assertEqual(etcd_api.connect(self, self.n1).items(), {held.key: b""})

    def test_an_observer_sees_every_leader_and_value(self):
        self.assert_unknown("election: no leader", self.etcd.Leader, name=b"q")
        observer = self.etcd.Observe(name=b"q")
        self.await_watches(1)
        first = self.etcd.Campaign(name=b"q", lease=self.lease(9), value=b"a").leader
        self.assertEqual((first.name, first.key, first.rev, first.lease), (b"q", b"q/9", 2, 9))
        second = self.enqueue(self.etcd.Campaign, lease=self.lease(1), value=b"next")
        self.assertEqual(self.etcd.Campaign(name=b"q", lease=9, value=b"b").leader, first)
        large = [bytes([i]) * 1_000_000 for i in range(8)]  # the observer falls behind
        for value in large:
            self.etcd.Proclaim(leader=first, value=value)
        self.assertEqual(self.etcd.Leader(name=b"q").kv.key, b"q/9")
        self.etcd.Resign(leader=first)
        self.etcd.Resign(leader=second.result().leader)
        self.etcd.Campaign(name=b"q", lease=9, value=b"again")
        for value in (b"a", b"b", *large, b"next", b"again"):
            self.assertTrue(next(observer).kv.value == value, value[:5])
        observer.cancel()
        self.await_watches(0)

    def test_a_former_leader_changes_nothing(self):
        former = self.etcd.Campaign(name=b"q", lease=self.lease(1)).leader
        self.etcd.Resign(leader=former)
        self.etcd.Campaign(name=b"q", lease=1, value=b"new")
        for leader in (former, {"key": b"q/2"}):
            self.assert_unknown("election: not leader", self.etcd.Proclaim, leader=leader)
            self.etcd.Resign(leader=leader)
        for call in (self.etcd.Proclaim, self.etcd.Resign):
            self.assert_unknown('"leader" field must be provided', call)
        expired = self.enqueue(self.etcd.Campaign, lease=self.lease(2))
        self.etcd.LeaseRevoke(ID=2)
        self.assert_unknown("election: not leader", expired.result)
        self.assertEqual(self.etcd.items(), {b"q/1": b"new"})


if __name__ == "__main__":
    claims.main()
