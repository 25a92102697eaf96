"""A client of etcd's API for tests.

n1 = self.start_node(etcd_api.LISTEN)
client = etcd_api.connect(self, n1)
watch = client.watch(key=b"a")
client.Put(key=b"a", value=b"1")
next(watch).events
"""

import queue

import grpc
import node
from standard.health.v1 import health_pb2, health_pb2_grpc
from troupe.etcd.v3 import election_pb2, election_pb2_grpc, lock_pb2, lock_pb2_grpc
from troupe.etcd.v3 import etcd_pb2 as pb
from troupe.etcd.v3 import etcd_pb2_grpc as stubs

LISTEN = "--etcd-listen=127.0.0.1:0"
ALL_KEYS = {"key": b"\0", "range_end": b"\0"}

# The classes of each method's stub and request.
METHODS = {
    method.name: (getattr(services, service.name + "Stub"), getattr(messages, method.input_type.name))
    for messages, services in [(pb, stubs), (lock_pb2, lock_pb2_grpc), (election_pb2, election_pb2_grpc)]
    for service in messages.DESCRIPTOR.services_by_name.values()
    for method in service.methods
}


class Stream:
    """A bidirectional stream. It iterates over the responses."""

    def __init__(self, method, request_type, **options):
        self._request_type = request_type
        self._requests = queue.SimpleQueue()
        self.call = method(iter(self._requests.get, None), **options)
        self.call.add_done_callback(lambda _: self.half_close())

    def send(self, **fields):
        self._requests.put(self._request_type(**fields))

    def half_close(self):
        self._requests.put(None)

    def __iter__(self):
        return self

    def __next__(self):
        return next(self.call)


class Client:
    """Has each RPC as a method. A unary one takes the fields of its request, and the others return a Stream."""

    def __init__(self, channel, metadata=()):
        self.channel = channel
        self._metadata = metadata

    def __getattr__(self, name):
        if name not in METHODS:
            raise AttributeError(name)
        stub, request_type = METHODS[name]
        method = getattr(stub(self.channel), name)

        def call(timeout=node.DEADLINE, metadata=(), future=False, **fields):
            options = {"timeout": timeout, "metadata": (*self._metadata, *metadata)}
            if isinstance(method, grpc.StreamStreamMultiCallable):
                return Stream(method, request_type, **options)
            return (method.future if future else method)(request_type(**fields), **options)

        return call

    def with_token(self, token):
        """A client that sends this token on the same connection."""
        return Client(self.channel, [("token", token)])

    def healthy(self):
        response = health_pb2_grpc.HealthStub(self.channel).Check(health_pb2.HealthCheckRequest(), node.DEADLINE)
        return response.status == response.SERVING

    def items(self):
        """All keys with their values."""
        return {kv.key: kv.value for kv in self.Range(**ALL_KEYS).kvs}

    def await_count(self, count):
        """Waits until the keyspace has so many keys."""
        node.wait_until(f"there are {count} keys", lambda: self.Range(**ALL_KEYS, count_only=True).count == count)

    def await_expiry(self, ttl):
        """Grants a lease and waits until it expires. Any shorter time limit that began earlier has then passed."""
        deletions = self.watch(key=b"sentinel", filters=["NOPUT"], timeout=ttl + node.DEADLINE)
        self.Put(key=b"sentinel", lease=self.LeaseGrant(TTL=ttl).ID)
        next(deletions)
        deletions.call.cancel()

    def watch(self, timeout=node.DEADLINE, metadata=(), **fields):
        """A stream with one watch, whose `created` has been read."""
        stream = self.Watch(timeout, metadata)
        stream.send(create_request=fields)
        created = next(stream)
        assert created.created and not created.canceled, created
        return stream


def assert_error(test, code, text, call, **fields):
    """Expects one of etcd's errors, whose whole text counts. `code` is a name such as "NOT_FOUND"."""
    with test.assertRaises(grpc.RpcError) as caught:
        call(**fields)
    test.assertEqual((caught.exception.code().name, caught.exception.details()), (code, "etcdserver: " + text))


def bystander(test):
    """A client of a new cluster of one node, whose leases expire while the tested cluster has no quorum."""
    return connect(test, test.start_node(LISTEN, "--shards=1", name="bystander"))


def connect(test, to, certificate=None, token=None, tls=False):
    """A client of the node `to`, with its own connection. A certificate's name, a token or `tls` need a TlsTest."""
    options = [("grpc.use_local_subchannel_pool", 1), ("grpc.max_receive_message_length", -1)]
    if certificate or token or tls:
        files = ["ca.crt", certificate + ".key", certificate + ".crt"] if certificate else ["ca.crt"]
        credentials = grpc.ssl_channel_credentials(*(node.read_text(test.cert_file(name)).encode() for name in files))
        channel = grpc.secure_channel(to.etcd_address, credentials, options)
    else:
        channel = grpc.insecure_channel(to.etcd_address, options)
    test.addCleanup(channel.close)
    return Client(channel, [("token", token)] if token else [])
