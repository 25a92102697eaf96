"""Data at the size limits, and for each reading RPC the requests that load the most of it."""

import json
import queue

import node
from google.protobuf import descriptor_pool, symbol_database
from node import DEADLINE, kv_pb2
from troupe.actor.v1 import host_pb2, host_pb2_grpc, virtual_pb2  # noqa: F401 (these imports register their services)
from troupe.auth.v1 import auth_pb2  # noqa: F401
from troupe.cluster.v1 import placement_pb2  # noqa: F401
from troupe.keyspace.v1 import keyspace_pb2  # noqa: F401
from troupe.kv.v1 import backup_pb2, coordination_pb2  # noqa: F401
from troupe.messaging.v1 import durable_topics_pb2, pubsub_pb2, state_pools_pb2, worker_pools_pb2  # noqa: F401
from troupe.tracing.v1 import tracing_pb2  # noqa: F401

KV, BACKUP = "kv.v1.KvService/", "kv.v1.BackupService/"
LEASES, LOCKS = "kv.v1.LeaseService/", "kv.v1.LockService/"
TOPICS, POOLS = "messaging.v1.DurableTopicService/", "messaging.v1.StatePoolService/"
ACTORS = "actor.v1.VirtualActorService/"
WITHOUT_ARGUMENTS = {
    KV: "GetLimits",
    BACKUP: "VerifyShard VerifyFiles",
    ACTORS: "ListTypes",
    "actor.v1.ActorService/": "ListActors",
    "auth.v1.AuthService/": "WhoAmI ListRoles ListUsers",
    "cluster.v1.ClusterService/": "GetStatus ListMembers GetShardMap DescribeNodes ListEvents",
    "cluster.v1.PlacementService/": "GetPlacement GetUpgrade",
    "keyspace.v1.KeyspaceService/": "ListKeyspaces",
    "messaging.v1.PubSubService/": "ListSubscriptions",
    "messaging.v1.WorkerPoolService/": "ListWorkerPools",
    "tracing.v1.TraceService/": "ListTraces",
}


class Rpc:
    """A request to a method. Calling it on a channel starts the call, whose responses are an iterator of bytes."""

    def __init__(self, method, **fields):
        service, name = method.split("/")
        self.types = descriptor_pool.Default().FindServiceByName("troupe." + service).methods_by_name[name]
        self.path = "/troupe." + method
        request_type = symbol_database.Default().GetSymbol(self.types.input_type.full_name)
        self.request = request_type(**fields).SerializeToString()

    def __call__(self, channel, timeout=DEADLINE):
        return channel.unary_stream(self.path)(self.request, timeout=timeout)

    def first_response(self, channel, timeout=DEADLINE):
        call = self(channel, timeout)
        try:
            return symbol_database.Default().GetSymbol(self.types.output_type.full_name).FromString(next(call))
        finally:
            call.cancel()


class LargeReads:
    LARGE = [b"large/%d" % i for i in range(4)]
    MANY = [b"many/%d" % i for i in range(500)]

    def __init__(self, asked: node.Node):
        self.channel = asked.channel
        self.lease = self.call(LEASES + "Grant", ttl_ms=3_600_000).lease
        self.shard = self.call(KV + "Set", key=b"largest", value=bytes(1 << 20), lease=self.lease).shard
        self.call(KV + "Set", key=b"small", value=b"v")
        for keys, size in ((self.LARGE, 500_000), (self.MANY, 4000)):
            writes = [{"key": key, "value": bytes(size)} for key in keys]
            asked.kv.BatchWrite(kv_pb2.BatchWriteRequest(writes=writes, not_atomic=True), timeout=DEADLINE)
        self.call(LOCKS + "Acquire", name=b"lock", value=bytes(1024), lease=self.lease)
        self.call(TOPICS + "CreateTopic", topic="large")
        for _ in range(4):
            self.call(TOPICS + "Append", topic="large", messages=[{"data": bytes(500_000)}])
        self.call(POOLS + "CreateStatePool", pool="large", initial_json='{"a":"%s"}' % ("x" * 500_000))
        self.call(POOLS + "CreateStatePool", pool="largest", quota_bytes=4 << 20)
        for key in "abcd":
            operation = {"path": [key], "set_json": json.dumps("x" * 500_000)}
            self.call(POOLS + "UpdateState", pool="largest", operations=[operation])
        self.call("actor.v1.ActorService/Ask", actor="counter:c", message="Add", json='{"n":1}')
        self.store_large_actor()

    def store_large_actor(self):
        """Leaves `large:a` with a large state, two large dead letters and a large queued message."""
        state, message = (json.dumps("x" * size) for size in (850_000, 500_000))
        requests = queue.Queue()
        declared = {"name": "large", "durable": True, "methods": [{"name": "run"}]}
        requests.put(host_pb2.HostRequest(open={"concurrency": 64, "types": [declared]}))
        worker = host_pb2_grpc.HostServiceStub(self.channel).Host(iter(requests.get, None), timeout=3 * DEADLINE)
        next(response for response in worker if response.opened)
        invocations = (each for response in worker for each in response.invocations)
        tell = Rpc("actor.v1.ActorService/Tell", actor="large:a", message="run", json=message)
        for turn in ({"state_json": state}, *[{"code": 2, "error": "no", "no_retry": True}] * 2):
            tell.first_response(self.channel)
            requests.put(host_pb2.HostRequest(results=[{"id": next(invocations).id, "turns": [turn]}]))
        node.wait_until("both fail", lambda: self.call(ACTORS + "DescribeActor", actor="large:a").dead_letters == 2)
        tell.first_response(self.channel)
        requests.put(None)
        worker.cancel()

    def call(self, method, **fields):
        return Rpc(method, **fields).first_response(self.channel)

    def requests(self):
        """Yields a name and an Rpc for each."""
        yield "Get", Rpc(KV + "Get", key=b"largest")
        for name, keys in (("large", self.LARGE), ("many", self.MANY), ("tiny", [b"small"] * 1000)):
            yield f"BatchGet {name}", Rpc(KV + "BatchGet", keys=keys)
            yield f"BatchGet atomic {name}", Rpc(KV + "BatchGet", keys=keys, atomic=True)
            yield f"Txn {name}", Rpc(KV + "Txn", compare=[{"key": key, "value": b"v"} for key in keys])
            yield f"Session {name}", Rpc(KV + "Session", calls=[{"id": 1, "batch_get": {"keys": keys}}])
        yield "Txn gets", Rpc(KV + "Txn", success=[{"get": {"key": self.MANY[0]}}] * 16)
        yield "List", Rpc(KV + "List", prefix=b"large/")
        yield "Watch", Rpc("kv.v1.WatchService/Watch", key=b"large", prefix=True, initial_state=True)
        for method in ("ReadShard", "HashShard", "ReadSystemRows"):
            held = self.call(BACKUP + "HoldShard", shard=self.shard, with_system_rows=True,
                             known_version=node.NEWEST_VERSION)
            yield method, Rpc(BACKUP + method, moment=held.moment, shard=self.shard)
        for method in ("DescribeActor", "GetActorStatus", "ReadEvents", "ListDeadLetters"):
            yield f"{method} large", Rpc(ACTORS + method, actor="large:a")
        yield "ListDeadLetters of a type", Rpc(ACTORS + "ListDeadLetters", type="large")
        in_need = {"type": "large", "sorted": True, "needing_attention": True}
        yield "ListVirtualActors in need", Rpc(ACTORS + "ListVirtualActors", **in_need)
        for method in ("GetState", "ListStateKeys", "WatchState"):
            yield f"{method} largest", Rpc(POOLS + method, pool="largest")
        for method, fields in (
                (LEASES + "Describe", {"lease": self.lease, "keys": True}),
                (LEASES + "List", {}),
                (LOCKS + "Observe", {"name": b"lock"}),
                (TOPICS + "Fetch", {"topic": "large", "from": 1}),
                (TOPICS + "DescribeTopic", {"topic": "large"}),
                (TOPICS + "ListTopics", {}),
                (POOLS + "GetState", {"pool": "large"}),
                (POOLS + "WatchState", {"pool": "large"}),
                (POOLS + "ListStatePools", {}),
                (ACTORS + "ListVirtualActors", {}),
                (ACTORS + "DescribeActor", {"actor": "counter:c"}),
                (ACTORS + "ReadEvents", {"actor": "counter:c"}),
                (ACTORS + "ListDeadLetters", {"actor": "counter:c"}),
                ("actor.v1.ActorService/Lookup", {"actor": "counter:c"}),
                ("tracing.v1.TraceService/GetTrace", {"trace_id": "1" * 32}),
                *((service + name, {}) for service, names in WITHOUT_ARGUMENTS.items() for name in names.split()),
                (KV + "Scan", {"prefix": b"large"})):
            yield method.split(".")[-1], Rpc(method, **fields)
