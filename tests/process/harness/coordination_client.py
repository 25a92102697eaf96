"""Requests for transactions, watches, leases and locks, and a client that sends them with stock gRPC stubs."""

import itertools
import os
import time

import node  # First, because it puts the stubs on the path.
from grpc import RpcError, StatusCode
from troupe.kv.v1 import coordination_pb2, coordination_pb2_grpc, kv_pb2, kv_pb2_grpc

Txn = kv_pb2.TxnRequest
Event = coordination_pb2.WatchEvent

# After these, the outcome of a write may be unknown.
TRANSIENT = (StatusCode.UNAVAILABLE, StatusCode.DEADLINE_EXCEEDED, StatusCode.UNKNOWN, StatusCode.CANCELLED)
# After these, nothing was done: a key stayed locked, or a snapshot was lost.
REPEATABLE = (StatusCode.RESOURCE_EXHAUSTED, StatusCode.ABORTED)
# For a channel that lasts across the restarts of its node.
CHANNEL_OPTIONS = [("grpc.initial_reconnect_backoff_ms", 100), ("grpc.max_reconnect_backoff_ms", 300),
                   ("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0)]


def compare(key, relation=Txn.Compare.EQUAL, **target):
    return Txn.Compare(key=key, relation=relation, **target)


def get(key):
    return Txn.Operation(get=Txn.Get(key=key))


def put(key, value, **options):
    return Txn.Operation(put=Txn.Put(key=key, value=value, **options))


def delete(key, prefix=False):
    return Txn.Operation(delete=Txn.Delete(key=key, prefix=prefix))


def increment(key, by=1):
    return Txn.Operation(increment=Txn.Increment(key=key, by=by))


def new_request_id():
    return kv_pb2.RequestId(client=os.urandom(16), sequence=1, first_unacked=1)


def _send(channel, stub, method, request, **options):
    """Returns the response, or a list of them for a scan."""
    response = getattr(stub(channel), method)(request, **options)
    return list(response) if method == "Scan" else response


class Api:
    """Each RPC as a method that takes the fields of its request. A subclass decides how it is sent."""

    def call(self, stub, method, request):
        raise NotImplementedError

    def _kv(self, method, fields):
        return self.call(kv_pb2_grpc.KvServiceStub, method, getattr(kv_pb2, method + "Request")(**fields))

    def _lease(self, method, request):
        return self.call(coordination_pb2_grpc.LeaseServiceStub, method, request)

    def _lock(self, method, fields):
        request = getattr(coordination_pb2, method + "LockRequest")(**fields)
        return self.call(coordination_pb2_grpc.LockServiceStub, method, request)

    def get(self, key, **fields):
        """None if the key is missing."""
        try:
            return self._kv("Get", {"key": key, **fields})
        except RpcError as error:
            if error.code() != StatusCode.NOT_FOUND:
                raise
            return None

    def set(self, key, value=b"v", **fields):
        return self._kv("Set", {"key": key, "value": value, **fields})

    def set_many(self, keys):
        for first in range(0, len(keys), 500):
            writes = [kv_pb2.BatchWriteRequest.Write(key=key, value=b"v") for key in keys[first:first + 500]]
            outcomes = self._kv("BatchWrite", {"writes": writes, "not_atomic": True}).outcomes
            assert not any(outcome.code for outcome in outcomes), outcomes

    def delete(self, key, **fields):
        return self._kv("Delete", {"key": key, **fields})

    def increment(self, key, by=1):
        return self._kv("Increment", {"key": key, "by": by})

    def write_together(self, writes):
        return self._kv("BatchWrite", {"writes": writes}).outcomes

    def get_together(self, keys):
        response = self._kv("BatchGet", {"keys": keys, "atomic": True})
        assert response.atomic, "the node has ignored `atomic`"
        return response.results

    def keys_in_shards(self, prefix, count, shards):
        """Keys with this prefix, which are in so many shards in turn."""
        candidates, by_shard = [prefix + b"%d" % i for i in range(200)], {}
        for key, result in zip(candidates, self._kv("BatchGet", {"keys": candidates}).results, strict=True):
            by_shard.setdefault(result.shard, []).append(key)
        chosen = list(by_shard.values())
        return [chosen[i % shards][i // shards] for i in range(count)]

    def scan(self, **fields):
        """The entries in the order in which they came."""
        messages, request = self._kv("Scan", fields), kv_pb2.ScanRequest(**fields)
        assert messages and all((each.range, each.snapshot) == (request.range, request.snapshot) for each in messages)
        return [entry for message in messages for entry in message.entries]

    def list_page(self, **fields):
        return self._kv("List", fields)

    def entries(self, prefix):
        """The entries with this prefix, by key."""
        found, token = {}, ""
        while True:
            page = self.list_page(prefix=prefix, page_size=1000, page_token=token)
            found.update((entry.key, entry) for entry in page.entries)
            if not (token := page.next_page_token):
                return found

    def txn(self, *success, **fields):
        return self._kv("Txn", {"success": success, **fields})

    def delete_range(self, prefix, **fields):
        return self._kv("DeleteRange", {"prefix": prefix, **fields})

    def grant(self, ttl_ms=600_000, **fields):
        return self._lease("Grant", coordination_pb2.GrantLeaseRequest(ttl_ms=ttl_ms, **fields)).lease

    def keep_alive(self, lease):
        return self._lease("KeepAlive", coordination_pb2.KeepLeaseAliveRequest(lease=lease))

    def revoke(self, lease):
        return self._lease("Revoke", coordination_pb2.RevokeLeaseRequest(lease=lease)).revoked

    def describe(self, lease, keys=False):
        return self._lease("Describe", coordination_pb2.DescribeLeaseRequest(lease=lease, keys=keys))

    def leases(self, token=""):
        found = []
        while True:
            page = self._lease("List", coordination_pb2.ListLeasesRequest(page_token=token))
            found += [info.lease for info in page.leases]
            if not (token := page.next_page_token):
                return found

    def acquire(self, name, lease, **fields):
        return self._lock("Acquire", {"name": name, "lease": lease, **fields})

    def release(self, name, lease, **fields):
        return self._lock("Release", {"name": name, "lease": lease, **fields}).released

    def observe(self, name, **fields):
        return self._lock("Observe", {"name": name, **fields})


class DirectClient(Api):
    """Sends each request once, to one node."""

    def __init__(self, channel, timeout=node.DEADLINE):
        self.channel = channel
        self._timeout = timeout

    def call(self, stub, method, request):
        return _send(self.channel, stub, method, request, timeout=self._timeout)


class FailoverClient(Api):
    """Retries a request at other nodes under the same request ID. For one thread."""

    ATTEMPT_TIMEOUT = 1.5
    # Shards remember request IDs for a minute.
    RETRIES_FOR = 50.0

    def __init__(self, channels, rng, acknowledged):
        """`channels` is a list that may change. `acknowledged` gets the key and version of each acknowledged put."""
        self._channels = channels
        self._rng = rng
        self._acknowledged = acknowledged
        self._channel = rng.choice(channels)
        self._id = os.urandom(16)
        self._sequence = 0
        self.gives_up_after = None  # If set, an attempt has this timeout, and is not retried after it.
        self.last_attempt_sent = None

    def call(self, stub, method, request):
        if "request_id" in request.DESCRIPTOR.fields_by_name:
            self._sequence += 1
            request.request_id.CopyFrom(
                kv_pb2.RequestId(client=self._id, sequence=self._sequence, first_unacked=self._sequence))
        if self._rng.random() < 0.05:
            self._channel = self._rng.choice(self._channels)
        deadline = time.monotonic() + self.RETRIES_FOR
        timeout = self.gives_up_after or self.ATTEMPT_TIMEOUT
        for attempt in itertools.count():
            self.last_attempt_sent = time.monotonic()
            try:
                # Python's gRPC drives connections only while some call waits, so not all may fail fast.
                response = _send(self._channel, stub, method, request, timeout=timeout, wait_for_ready=attempt >= 3)
                self._note_puts(method, request, response)
                return response
            except RpcError as error:
                if error.code() not in TRANSIENT + REPEATABLE or time.monotonic() > deadline:
                    raise
                self._channel = self._rng.choice([each for each in self._channels if each is not self._channel])
                if error.code() == StatusCode.DEADLINE_EXCEEDED and self.gives_up_after:
                    raise
            time.sleep(0.05)  # Backs off, since a closed port fails at once.

    def _note_puts(self, method, request, response):
        if method == "Set":
            self._acknowledged.append((request.key, response.version))
        elif method == "Txn":
            branch = request.success if response.succeeded else request.failure
            for operation, result in zip(branch, response.results, strict=True):
                if (kind := operation.WhichOneof("kind")) in ("put", "increment"):
                    self._acknowledged.append((getattr(operation, kind).key, result.version))


def open_watch(channel, key, timeout=node.DEADLINE, **fields):
    request = coordination_pb2.WatchRequest(key=key, **fields)
    return coordination_pb2_grpc.WatchServiceStub(channel).Watch(request, timeout=timeout)
