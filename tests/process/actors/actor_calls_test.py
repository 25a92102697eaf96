"""Calls the calculator example through a plain troupe-node, with the CLI and with stock gRPC."""

import json
import os
import queue
import subprocess

import claims
import grpc
import node
from google.protobuf import wrappers_pb2
from troupe.actor.v1 import actor_pb2
from troupe.internal.v1 import peer_pb2

CALCULATOR = os.path.join(node.RUNFILES, "apps/examples/calculator")
CallError = actor_pb2.CallError
Frame = actor_pb2.ClientFrame
MAX_PAYLOAD = 1 << 20
MAX_IN_FLIGHT = 1024


def call(message, actor="calculator", **fields):
    return actor_pb2.Call(actor=actor, message=message, **fields)


def add(n, **fields):
    return call("Add", json=json.dumps({"n": n}), **fields)


def summary(code, error):
    """As in "NOT_FOUND UNKNOWN_ACTOR NOT_DELIVERED"."""
    name = next(known.name for known in grpc.StatusCode if known.value[0] == code)
    return f"{name} {CallError.Reason.Name(error.reason)} {CallError.Delivery.Name(error.delivery)}"


def summary_of_rpc(failure):
    error = CallError()
    details = dict(failure.trailing_metadata()).get("grpc-status-details-bin", b"")
    for detail in peer_pb2.StatusDetails.FromString(details).details:
        detail.Unpack(error)
    return summary(failure.code().value[0], error)


def summary_of_frame(frame):
    return summary(frame.failure.code, frame.failure.error)


class ActorCallsTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.plain = self.start_node(listen=node.lasting_address())
        self.host = self.node("n2")
        self.host_address = node.lasting_address()
        self.start_host()

    def start_host(self):
        self.host.start("--join=" + self.plain.address, listen=self.host_address, program=CALCULATOR)
        node.wait_until("the name resolves", lambda: self.outcome(call("GetValue")) == "OK")

    def outcome(self, request, method="Ask"):
        try:
            getattr(self.plain.actors, method)(request, timeout=node.DEADLINE)
        except grpc.RpcError as failure:
            return summary_of_rpc(failure)
        return "OK"

    def value(self):
        return json.loads(self.plain.actors.Ask(call("GetValue"), timeout=node.DEADLINE).json)["value"]

    def cli(self, *words, stdin="", endpoints=None):
        command = [node.CLI, "--endpoint=" + (endpoints or self.plain.address), "--timeout=30s", *words]
        return subprocess.run(command, input=stdin, capture_output=True, text=True, env=node.clean_environment(),
                              timeout=2 * node.DEADLINE)

    def cli_output(self, *words, **options):
        result = self.cli(*words, **options)
        self.assertEqual((result.returncode, result.stderr), (0, ""))
        return result.stdout

    def cli_failure(self, *words, **options):
        """Returns the exit code, the summary of the JSON error, and stderr."""
        result = self.cli("-o", "json", *words, **options)
        error = json.loads(result.stdout)
        return result.returncode, f"{error['code']} {error['reason']} {error['delivery']}", result.stderr

    def results(self, *batches):
        """Sends the batches on one stream, and returns the results by ID."""
        requests = (actor_pb2.ClientFrames(frames=batch) for batch in batches)
        stream = self.plain.actors.Connect(requests, timeout=node.DEADLINE)
        frames = [frame for message in stream for frame in message.frames]
        self.assertCountEqual([frame.id for frame in frames], [frame.id for batch in batches for frame in batch])
        return {frame.id: frame for frame in frames}

    def test_cli_asks_tells_and_lists_the_messages(self):
        self.assertEqual(self.cli_output("ask", "calculator", "GetValue"), '{"value":0}\n')
        self.assertEqual(self.cli_output("ask", "calculator", "Add", '{"n":5}'), '{"value":5}\n')
        self.assertEqual(self.cli_output("tell", "calculator", "Subtract", "-", stdin='{"n":2}\n'),
                         "OK  queued on n2\n")
        self.assertEqual(self.cli_output("-c", "ask calculator calculator.v1.Add '{\"n\":1}' --node=n2 -o json",
                                         endpoints=f"{node.lasting_address()},{self.plain.address}"), '{"value":4}\n')

        self.assertIn("accepts Add, Subtract, GetValue", self.cli_output("actors", "calculator", "-o", "table"))
        plain = self.cli_output("actors", "calculator").rstrip("\n").split("\t")
        self.assertEqual(plain[8:], ["", "Add,Subtract,GetValue"])
        listed = map(json.loads, self.cli_output("actors", "-o", "json").splitlines())
        [exposed] = [actor for actor in listed if actor["messages"]]
        self.assertIn({"name": "calculator.v1.Add", "reply": "calculator.v1.Value", "json_template": '{"n":0}'},
                      exposed["messages"])

        script = 'source <(troupe completion bash); COMP_LINE="troupe ask c" COMP_POINT=12 _troupe; echo $COMPREPLY'
        environment = node.clean_environment(TROUPE_ENDPOINT=self.plain.address,
                                             PATH=f"{os.path.dirname(node.CLI)}:{os.environ['PATH']}")
        # Completion gives up after 300 ms, which a busy machine may exceed.
        node.wait_until("bash completes the name",
                        lambda: subprocess.check_output(["bash", "-c", script], env=environment) == b"calculator\n")

    def test_grpc_calls_with_json_and_protobuf(self):
        found = self.plain.actors.Lookup(actor_pb2.LookupRequest(actor="calculator"), timeout=node.DEADLINE)
        self.assertEqual(found.node, "n2")
        self.assertCountEqual([message.name for message in found.messages],
                              ["calculator.v1.Add", "calculator.v1.Subtract", "calculator.v1.GetValue"])
        self.assertEqual(self.plain.actors.Ask(add(5), timeout=node.DEADLINE),
                         actor_pb2.Reply(node="n2", message="calculator.v1.Value", json='{"value":5}'))
        # Int32Value has the same wire format as Add and Value.
        binary = call("calculator.v1.Add", protobuf=wrappers_pb2.Int32Value(value=2).SerializeToString())
        self.assertEqual(self.plain.actors.Tell(binary, timeout=node.DEADLINE).node, "n2")
        reply = self.plain.actors.Ask(binary, timeout=node.DEADLINE)
        self.assertEqual(wrappers_pb2.Int32Value.FromString(reply.protobuf).value, 9)
        self.assertEqual(self.outcome(call("Add", json='{"n":1}'.ljust(MAX_PAYLOAD))), "OK")

    def test_each_rejection_has_its_own_error(self):
        cases = [
            (add(1, actor="abacus"), 1, "NOT_FOUND UNKNOWN_ACTOR NOT_DELIVERED"),
            (add(1, actor="shard/0@n1"), 1, "NOT_FOUND UNKNOWN_ACTOR NOT_DELIVERED"),
            (add(1, actor="shard/0", node="n1"), 1, "NOT_FOUND UNKNOWN_ACTOR NOT_DELIVERED"),
            (add(1, node="n1"), 1, "NOT_FOUND UNKNOWN_ACTOR NOT_DELIVERED"),
            (call("Multiply", json="{}"), 5, "UNIMPLEMENTED UNKNOWN_MESSAGE NOT_DELIVERED"),
            (call("Add", json='{"n":'), 5, "INVALID_ARGUMENT MALFORMED NOT_DELIVERED"),
            (call("Add", json='{"m":1}'), 5, "INVALID_ARGUMENT MALFORMED NOT_DELIVERED"),
            (call("Add", json='{"n":1}'.ljust(MAX_PAYLOAD + 1)), 5, "OUT_OF_RANGE TOO_LARGE NOT_DELIVERED"),
            (call("Add", json='{"n":1}'.ljust(5 * MAX_PAYLOAD)), 5, "OUT_OF_RANGE TOO_LARGE NOT_DELIVERED"),
        ]
        for request, exit_code, expected in cases:
            with self.subTest(actor=request.actor, node=request.node, message=request.message, json=request.json[:9]):
                self.assertEqual(self.outcome(request), expected)
                self.assertEqual(self.outcome(request, "Tell"), expected)
                code, error, text = self.cli_failure("ask", request.actor, request.message, "-",
                                                     "--node=" + request.node, stdin=request.json)
                self.assertEqual((code, error), (exit_code, expected))
                self.assertRegex(text, r"^error: .+; the message was not delivered\n  \w.+\n$")
        self.assertEqual(self.outcome(call("Add", protobuf=b"\xff")), "INVALID_ARGUMENT MALFORMED NOT_DELIVERED")
        self.assertEqual(self.value(), 0)

        self.assertEqual(self.outcome(add(2**31 - 1)), "OK")
        code, error, text = self.cli_failure("ask", "calculator", "Add", '{"n":1}')
        self.assertEqual((code, error), (1, "OUT_OF_RANGE APPLICATION DELIVERED"))
        self.assertRegex(text, r"^error: .*overflow.*; the message was delivered\n$")

    def test_a_stream_keeps_the_order_and_fails_single_frames(self):
        frames = [Frame(id=n, ask=add(n)) if n % 3 else Frame(id=n, tell=add(n)) for n in range(1, 301)]
        bad = [Frame(id=1001, ask=call("Multiply")), Frame(id=1002, tell=add(1, actor="abacus")), Frame(id=1003)]
        results = self.results(frames[:100], bad + frames[100:200], frames[200:])
        for n in range(1, 301):
            if n % 3:
                self.assertEqual(json.loads(results[n].reply.json), {"value": n * (n + 1) // 2})
            else:
                self.assertEqual(results[n].accepted.node, "n2")
        self.assertEqual([summary_of_frame(results[frame.id]) for frame in bad],
                         ["UNIMPLEMENTED UNKNOWN_MESSAGE NOT_DELIVERED", "NOT_FOUND UNKNOWN_ACTOR NOT_DELIVERED",
                          "INVALID_ARGUMENT MALFORMED NOT_DELIVERED"])

    def test_a_stream_limits_the_calls_in_flight(self):
        requests = queue.Queue()
        self.addCleanup(requests.put, None)
        stream = self.plain.actors.Connect(iter(requests.get, None), timeout=node.DEADLINE)
        results = (frame for message in stream for frame in message.frames)
        self.host.pause()
        requests.put(actor_pb2.ClientFrames(
            frames=[Frame(id=n, timeout_ms=30_000, ask=add(1)) for n in range(MAX_IN_FLIGHT + 1)]))
        first = next(results)
        self.host.resume()
        self.assertEqual((first.id, summary_of_frame(first)),
                         (MAX_IN_FLIGHT, "RESOURCE_EXHAUSTED OVERLOADED NOT_DELIVERED"))
        self.assertEqual({next(results).WhichOneof("kind") for _ in range(MAX_IN_FLIGHT)}, {"reply"})
        requests.put(actor_pb2.ClientFrames(frames=[Frame(ask=call("GetValue"))]))
        self.assertEqual(json.loads(next(results).reply.json), {"value": MAX_IN_FLIGHT})

    def test_a_frozen_host_times_out_and_may_have_the_message(self):
        self.host.pause()
        result = self.results([Frame(id=1, timeout_ms=100, ask=add(1))])[1]
        code, error, text = self.cli_failure("ask", "calculator", "Add", '{"n":1}', "--timeout=1s")
        self.host.resume()
        self.assertEqual(summary_of_frame(result), "DEADLINE_EXCEEDED TIMEOUT MAYBE_DELIVERED")
        self.assertEqual((code, error), (4, "DEADLINE_EXCEEDED TIMEOUT MAYBE_DELIVERED"))
        self.assertIn("; the message may have been delivered\n", text)

    def test_a_dead_host_is_unavailable_until_it_restarts(self):
        self.assertEqual(self.outcome(add(5)), "OK")
        self.host.kill()
        unavailable = "UNAVAILABLE HOST_UNAVAILABLE NOT_DELIVERED"
        # A call may be written to the connection before the node notices that it is closed.
        self.assertIn(self.outcome(add(1)), [unavailable, "UNKNOWN CONNECTION_LOST MAYBE_DELIVERED"])
        self.assertEqual(self.outcome(add(1)), unavailable)
        node.wait_until("n2 is declared dead", lambda: self.plain.members()["n2"] == "DEAD")
        for flags in ([], ["--node=n2"]):
            self.assertEqual(self.cli_failure("tell", "calculator", "Add", *flags)[:2], (4, unavailable))
        self.start_host()
        self.assertEqual(self.cli_output("ask", "calculator", "Add", '{"n":2}'), '{"value":2}\n')


if __name__ == "__main__":
    claims.main()
