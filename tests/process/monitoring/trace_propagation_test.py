"""A trace context that enters through gRPC metadata, a stream or an HTTP header reaches the node's spans."""

import queue
import secrets
from collections.abc import Callable, Iterator

import claims
import grpc
import node
from troupe.actor.v1 import actor_pb2, host_pb2, host_pb2_grpc
from troupe.kv.v1 import kv_pb2
from troupe.messaging.v1 import (
    durable_topics_pb2,
    durable_topics_pb2_grpc,
    pubsub_pb2,
    pubsub_pb2_grpc,
    worker_pools_pb2,
    worker_pools_pb2_grpc,
)
from troupe.tracing.v1 import tracing_pb2, tracing_pb2_grpc

CLIENT_SPAN = "00f067aa0ba902b7"
KV = "troupe.kv.v1.KvService/"
ASK = "troupe.actor.v1.ActorService/Ask"
TOPICS = "troupe.messaging.v1.DurableTopicService/"
WRITE = " > shard.write > replica.write > raft.replicate"
COMMIT = " > actor.ask > actor.commit > replica.write > raft.replicate"


class Trace:
    def __init__(self, asked, flags="01"):
        self.service = tracing_pb2_grpc.TraceServiceStub(asked.channel)
        self.id = secrets.token_hex(16)
        self.header = f"00-{self.id}-{CLIENT_SPAN}-{flags}"
        self.options = {"metadata": [("traceparent", self.header)], "timeout": node.DEADLINE}

    def spans(self):
        """By their paths, as in "shard.write > replica.write"."""
        found = self.service.GetTrace(tracing_pb2.GetTraceRequest(trace_id=self.id), **self.options).spans
        by_id = {span.span_id: span for span in found}

        def path(span):
            if span.parent_span_id == CLIENT_SPAN:
                return span.name
            return f"{path(by_id[span.parent_span_id])} > {span.name}"

        return {path(span): span for span in found}


class TracePropagationTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node()

    def test_a_unary_call_has_a_span_with_its_status(self):
        trace = Trace(self.n1)
        self.n1.kv.Set(kv_pb2.SetRequest(key=b"k", value=b"v"), **trace.options)
        self.assert_refused(grpc.StatusCode.NOT_FOUND, self.n1.kv.Get, kv_pb2.GetRequest(key=b"x"), **trace.options)
        spans = trace.spans()
        self.assertIn(KV + "Set" + WRITE, spans)
        self.assertIn(KV + "Get > shard.read > replica.read", spans)
        self.assertEqual((spans[KV + "Set"].code, spans[KV + "Get"].code), (0, grpc.StatusCode.NOT_FOUND.value[0]))
        self.assertEqual(spans[KV + "Set > shard.write"].attributes["troupe.leader"], "n1")
        self.assertEqual(len(trace.spans()), 7, "GetTrace has no span")

    def test_each_call_of_a_stream_has_a_span(self):
        trace = Trace(self.n1)
        session_call = kv_pb2.SessionRequest.Call
        calls = [session_call(id=1, set=kv_pb2.SetRequest(key=b"k")), session_call(id=2, get={"key": b"k"})]
        list(self.n1.kv.Session(iter([kv_pb2.SessionRequest(calls=calls)]), **trace.options))
        frame = actor_pb2.ClientFrame(id=1, ask=actor_pb2.Call(actor="counter:c", message="Add", json="{}"))
        list(self.n1.actors.Connect(iter([actor_pb2.ClientFrames(frames=[frame])]), **trace.options))
        for path in (KV + "Set" + WRITE, KV + "Get > shard.read", ASK + " > actor.ask > actor.turn", ASK + COMMIT):
            self.assertIn(path, trace.spans())

    def test_durable_topics_show_their_turns(self):
        trace = Trace(self.n1)
        topics = durable_topics_pb2_grpc.DurableTopicServiceStub(self.n1.channel)
        topics.CreateTopic(durable_topics_pb2.CreateTopicRequest(topic="t"), timeout=node.DEADLINE)
        topics.Append(durable_topics_pb2.AppendRequest(topic="t", messages=[{"data": b"m"}]), **trace.options)
        topics.Fetch(durable_topics_pb2.FetchRequest(topic="t"), **trace.options)
        for path in ("Append > actor.ask > actor.turn", "Append" + COMMIT, "Fetch > actor.ask > actor.turn"):
            self.assertIn(TOPICS + path, trace.spans())

    def test_the_http_key_api_takes_the_header(self):
        trace = Trace(self.n1)
        self.assertEqual(self.n1.http("/v1/kv/k", "PUT", b"v", traceparent=trace.header)[0], 200)
        spans = trace.spans()
        self.assertIn("PUT /v1/kv/{key}" + WRITE, spans)
        self.assertEqual(spans["PUT /v1/kv/{key}"].attributes["http.response.status_code"], "200")

    def open_stream(self, method: Callable, first, field: str) -> tuple[Callable, Iterator]:
        """Returns a function that sends a request, and the elements of this field in all responses."""
        requests = queue.SimpleQueue()
        requests.put(first)
        self.addCleanup(requests.put, None)
        responses = method(iter(requests.get, None), timeout=node.DEADLINE)
        self.addCleanup(responses.cancel)
        next(response for response in responses if response.opened)
        return requests.put, (each for response in responses for each in getattr(response, field))

    def test_subscribers_and_pool_workers_get_the_tracestate_that_belongs_to_their_traceparent(self):
        pubsub = pubsub_pb2_grpc.PubSubServiceStub(self.n1.channel)
        pools = worker_pools_pb2_grpc.WorkerPoolServiceStub(self.n1.channel)
        _, messages = self.open_stream(pubsub.Subscribe, pubsub_pb2.SubscribeRequest(open={"pattern": "t"}), "messages")
        _, tasks = self.open_stream(pools.Work, worker_pools_pb2.WorkRequest(open={"pool": "p", "size": 9}), "tasks")
        request, own = Trace(self.n1, "00"), Trace(self.n1, "00").header
        request.options["metadata"].append(("tracestate", "request=1"))
        sent = [
            {},
            {"traceparent": own},
            {"traceparent": own, "tracestate": "own=1,Bad," + "x" * 100_000},
            {"traceparent": "junk", "tracestate": "own=1"},
        ]
        expected = [(request.header, "request=1"), (own, ""), (own, "own=1"), (request.header, "request=1")]
        pubsub.Publish(pubsub_pb2.PublishRequest(messages=[{"topic": "t", **each} for each in sent]), **request.options)
        submit = pools.Submit.future(worker_pools_pb2.SubmitRequest(pool="p", tasks=sent), **request.options)
        self.addCleanup(submit.cancel)
        for stream in (messages, tasks):
            received = [next(stream) for _ in sent]
            self.assertEqual([(each.traceparent, each.tracestate) for each in received], expected)

    def test_a_turn_and_its_sends_have_the_tracestate_until_a_restart(self):
        def host() -> tuple[Callable, Iterator]:
            types = [{"name": "w", "durable": True, "methods": [{"name": "m"}]}]
            first = host_pb2.HostRequest(open={"concurrency": 64, "types": types})
            return self.open_stream(host_pb2_grpc.HostServiceStub(self.n1.channel).Host, first, "invocations")

        def next_turn(actor: str, tracestate: str) -> int:
            invocation = next(invocations)
            [turn] = invocation.turns
            self.assertRegex(turn.traceparent, rf"\A00-{trace.id}-[0-9a-f]{{16}}-01\Z")
            self.assertEqual((invocation.actor, turn.tracestate), (actor, tracestate))
            return invocation.id

        trace = Trace(self.n1)
        send, invocations = host()
        call = actor_pb2.Call(actor="w:a", message="m", traceparent=trace.header, tracestate="ot=th:8")
        self.n1.actors.Tell(call, timeout=node.DEADLINE)
        result = {"id": next_turn("w:a", "ot=th:8"), "turns": [{"sends": [{"actor": "w:b", "method": "m"}]}]}
        send(host_pb2.HostRequest(results=[result]))
        next_turn("w:b", "ot=th:8")
        self.n1.kill()
        self.n1.start()
        _, invocations = host()
        next_turn("w:b", "")

    def test_a_call_with_a_malformed_or_unsampled_context_is_served_without_spans(self):
        for flags in ("00", "01-more", "01" + "x" * 2000):
            trace = Trace(self.n1, flags)
            self.n1.kv.Set(kv_pb2.SetRequest(key=b"k"), **trace.options)
            self.assertEqual(trace.spans(), {}, flags)


if __name__ == "__main__":
    claims.main()
