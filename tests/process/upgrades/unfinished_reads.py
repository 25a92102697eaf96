"""Listings, a prefix deletion and a watch that begin on one release, and continue after an upgrade and splits."""

import concurrent.futures

import node

from troupe.actor.v1 import actor_pb2, virtual_pb2, virtual_pb2_grpc
from troupe.kv.v1 import coordination_pb2, coordination_pb2_grpc, kv_pb2

KEYS = [b"old/%02d" % i for i in range(60)]
DOOMED = [b"doomed/%d" % i for i in range(60)]
ACTORS = [f"counter:old{i:02}" for i in range(30)]
# More than a page.
LEASES = 1100


def put_all(at, keys, value, **fields):
    for key in keys:
        at.kv.Set(kv_pb2.SetRequest(key=key, value=value, **fields), timeout=node.DEADLINE)


def leases(at):
    return coordination_pb2_grpc.LeaseServiceStub(at.channel)


def list_keys(at, token, prefix=b"old/"):
    page = at.kv.List(kv_pb2.ListRequest(prefix=prefix, page_size=7, page_token=token), timeout=node.DEADLINE)
    return [entry.key for entry in page.entries], page.next_page_token


def list_actors(at, token):
    request = virtual_pb2.ListVirtualActorsRequest(type="counter", page_size=4, page_token=token)
    page = virtual_pb2_grpc.VirtualActorServiceStub(at.channel).ListVirtualActors(request, timeout=node.DEADLINE)
    return list(page.actors), page.next_page_token


def list_leases(at, token):
    page = leases(at).List(coordination_pb2.ListLeasesRequest(page_token=token), timeout=node.DEADLINE)
    return [each.lease for each in page.leases], page.next_page_token


def delete_doomed(at, token):
    request = kv_pb2.DeleteRangeRequest(prefix=b"doomed/", token=token)
    return at.kv.DeleteRange(request, timeout=node.DEADLINE).next_token


def watch(at, cursor):
    request = coordination_pb2.WatchRequest(key=b"old/", prefix=True, cursor=cursor)
    return coordination_pb2_grpc.WatchServiceStub(at.channel).Watch(request, timeout=node.DEADLINE)


class UnfinishedReads:
    def __init__(self, test, at):
        self._test = test
        put_all(at, KEYS + DOOMED, b"first")
        for actor in ACTORS:
            at.actors.Ask(actor_pb2.Call(actor=actor, message="Add", json='{"n": 1}'), timeout=node.DEADLINE)
        grant = coordination_pb2.GrantLeaseRequest(ttl_ms=3_600_000)
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            self._leases = list(pool.map(lambda _: leases(at).Grant(grant, timeout=node.DEADLINE).lease, range(LEASES)))
        self._first_pages = {listing: listing(at, "") for listing in (list_keys, list_actors, list_leases)}
        self._deletion = delete_doomed(at, "")
        stream = watch(at, "")
        self._cursor = next(stream).cursor
        stream.cancel()
        put_all(at, KEYS, b"leased", lease=self._leases[0])

    def finish(self, at):
        for listing, expected in ((list_keys, KEYS), (list_actors, ACTORS), (list_leases, self._leases)):
            found, token = self._first_pages[listing]
            self._test.assertTrue(token, listing)
            while token:
                more, token = listing(at, token)
                found += more
            self._test.assertCountEqual([each for each in found if each in expected], expected)

        put_all(at, DOOMED[:1], b"written after the deletion began")
        while self._deletion:
            self._deletion = delete_doomed(at, self._deletion)
        self._test.assertEqual(list_keys(at, "", b"doomed/"), (DOOMED[:1], ""))

        leases(at).Revoke(coordination_pb2.RevokeLeaseRequest(lease=self._leases[0]), timeout=node.DEADLINE)
        stream, events = watch(at, self._cursor), []
        while len(events) < 2 * len(KEYS):
            events += next(stream).events
        stream.cancel()
        self._test.assertEqual([(event.key, event.value) for event in sorted(events, key=lambda event: event.key)],
                               [(key, value) for key in KEYS for value in (b"leased", b"")])
