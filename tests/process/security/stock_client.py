"""A stock gRPC client of the services for topics, pools and actors."""

import queue
import threading

import grpc
import node
from troupe.actor.v1 import actor_pb2_grpc, host_pb2, host_pb2_grpc, virtual_pb2_grpc
from troupe.messaging.v1 import (
    durable_topics_pb2_grpc,
    pubsub_pb2,
    pubsub_pb2_grpc,
    state_pools_pb2_grpc,
    worker_pools_pb2,
    worker_pools_pb2_grpc,
)


class Services:
    def __init__(self, channel):
        self.pubsub = pubsub_pb2_grpc.PubSubServiceStub(channel)
        self.topics = durable_topics_pb2_grpc.DurableTopicServiceStub(channel)
        self.workers = worker_pools_pb2_grpc.WorkerPoolServiceStub(channel)
        self.states = state_pools_pb2_grpc.StatePoolServiceStub(channel)
        self.actors = actor_pb2_grpc.ActorServiceStub(channel)
        self.virtual = virtual_pb2_grpc.VirtualActorServiceStub(channel)
        self.hosts = host_pb2_grpc.HostServiceStub(channel)


class OpenStream:
    """A Subscribe, Work or Host stream that the node has opened."""

    def __init__(self, test, method, request, heartbeats=True):
        self.requests = queue.Queue()
        self.requests.put(request)
        over = threading.Event()

        def requests():
            while not over.is_set():
                try:
                    yield self.requests.get(timeout=0.5)
                except queue.Empty:
                    if heartbeats:
                        yield type(request)()

        self.call = method(requests(), timeout=node.DEADLINE)
        test.addCleanup(over.set)
        self.next("opened")

    def next(self, field):
        return next(getattr(response, field) for response in self.call if getattr(response, field))

    def end(self):
        try:
            list(self.call)
        except grpc.RpcError:
            pass
        return self.call.code()


def subscribing(pattern):
    return pubsub_pb2.SubscribeRequest(open={"pattern": pattern})


def working(pool):
    return worker_pools_pb2.WorkRequest(open={"pool": pool})


def hosting(*types):
    declared = [{"name": name, "durable": True, "methods": [{"name": "run"}]} for name in types]
    return host_pb2.HostRequest(open={"concurrency": 64, "types": declared})
