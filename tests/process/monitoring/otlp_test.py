"""The OTLP exporter of one node, against collectors that fail in various ways."""

import pathlib
import subprocess

import claims
import grpc
import node
import otlp_collector
import tls_cluster
import websocket_client
from google.protobuf import text_format
from otlp_collector import Collector, span_counts
from troupe.actor.v1 import actor_pb2
from troupe.cluster.v1 import cluster_pb2
from troupe.internal.v1 import otlp_pb2, peer_pb2
from troupe.kv.v1 import kv_pb2

SECRET = "s3cr3t-0123456789"


def fail(code, message="no", retry_after_ms=None):
    def step(context):
        if retry_after_ms is not None:
            hint = peer_pb2.RetryInfo()
            hint.retry_delay.FromMilliseconds(retry_after_ms)
            details = peer_pb2.StatusDetails(code=code.value[0], message=message)
            details.details.add(type_url="type.googleapis.com/google.rpc.RetryInfo", value=hint.SerializeToString())
            context.set_trailing_metadata([("grpc-status-details-bin", details.SerializeToString())])
        context.abort(code, message)

    return step


class OtlpTest(tls_cluster.TlsTest):
    def start_exporting(self, collector, *flags):
        self.n1 = self.start_node("--shards=1", "--otlp-endpoint=" + collector.url, *flags)

    def record_span(self):
        """Returns the ID of a new trace, which has exactly one span."""
        trace_id, metadata = otlp_collector.new_trace()
        self.n1.kv.GetLimits(kv_pb2.GetLimitsRequest(), metadata=metadata, timeout=node.DEADLINE)
        return trace_id

    def await_counts(self, **expected):
        node.wait_until(f"the counters have {expected}", lambda: expected.items() <= span_counts(self.n1).items())

    def warnings(self):
        return str(self.n1.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE).warnings)

    def await_warning(self, text):
        node.wait_until(f"status warns of {text}", lambda: text in self.warnings())

    def file(self, content):
        """Replaces the file in one step, since the node may be reading it."""
        new = pathlib.Path(self.directory, "file.new")
        new.write_text(content)
        return str(new.rename(new.with_suffix("")))

    def test_our_messages_match_the_bytes_of_the_official_library(self):
        # opentelemetry-proto 1.27.0 from PyPI serialized these, with every field that otlp.proto has.
        request = bytes.fromhex(
            "0a6b0a090a070a017212020a00125e0a060a017312013112540a103031323334353637383961626364656612087370616e2d69"
            "64212208706172656e7421212a016e30053901000000000000004102000000000000004a080a016b12030a01767a0512016d18"
            "02850101000000"
        )
        ours = """resource_spans {
            resource { attributes { key: "r" value { string_value: "" } } }
            scope_spans {
              scope { name: "s" version: "1" }
              spans { trace_id: "0123456789abcdef" span_id: "span-id!" parent_span_id: "parent!!" name: "n" kind: 5
                      start_time_unix_nano: 1 end_time_unix_nano: 2 attributes { key: "k" value { string_value: "v" } }
                      status { message: "m" code: ERROR } flags: 1 } } }"""
        self.assertEqual(text_format.Parse(ours, otlp_pb2.OtlpExportRequest()).SerializeToString(), request)
        span = otlp_pb2.OtlpSpan(trace_state="a=b", attributes=[{"key": "i", "value": {"int_value": 200}}])
        self.assertEqual(span.SerializeToString().hex(), "1a03613d624a080a0169120318c801")
        partial = otlp_pb2.OtlpExportResponse.FromString(bytes.fromhex("0a050803120165")).partial_success
        self.assertEqual((partial.rejected_spans, partial.error_message), (3, "e"))

    def test_retries_only_what_otlp_allows_and_waits_as_asked(self):
        collector = Collector(self).start()
        self.start_exporting(collector)
        collector.script.put(fail(grpc.StatusCode.UNAVAILABLE))
        collector.script.put(fail(grpc.StatusCode.RESOURCE_EXHAUSTED, retry_after_ms=1000))
        collector.await_spans(self.record_span())
        first, throttled, accepted = collector.requests
        self.assertEqual([throttled.spans, accepted.spans], [first.spans] * 2)
        self.assertGreaterEqual(accepted.time - throttled.time, 1.0)

        for rejected, code in enumerate([grpc.StatusCode.INVALID_ARGUMENT, grpc.StatusCode.RESOURCE_EXHAUSTED], 1):
            collector.script.put(fail(code))
            self.record_span()
            self.await_counts(rejected=rejected)
        collector.await_spans(self.record_span())
        self.await_counts(recorded=4, exported=2, rejected=2, overflow=0, failures=4)
        self.assertEqual(len(collector.requests), 6)

    def test_a_partial_success_is_counted_and_not_retried(self):
        collector = Collector(self).start()
        self.start_exporting(collector)
        partial = {"rejected_spans": 99, "error_message": "too old\n\x1b[2J"}
        collector.script.put(lambda _: otlp_pb2.OtlpExportResponse(partial_success=partial))
        self.record_span()
        self.await_counts(rejected=1)
        collector.await_spans(self.record_span())
        self.await_counts(recorded=2, exported=1, rejected=1, failures=0)
        self.assertEqual(len(collector.requests), 2)
        self.n1.await_log("objects to some spans: too old")
        self.assertNotIn("\x1b", self.n1.log())

    def test_a_compressed_reply_is_read_and_a_malformed_one_is_reported(self):
        collector = Collector(self).start()
        self.start_exporting(collector)

        def compressed(context: grpc.ServicerContext) -> otlp_pb2.OtlpExportResponse:
            context.set_compression(grpc.Compression.Gzip)
            return otlp_pb2.OtlpExportResponse(partial_success={"rejected_spans": 1, "error_message": "too old " * 99})

        collector.script.put(compressed)
        self.record_span()
        self.await_counts(rejected=1, exported=0, failures=0)
        node.wait_until("the log has the cause", lambda: "objects to some spans: too old" in self.n1.log())
        collector.script.put(lambda _: b"\xff\xff")
        self.record_span()
        self.await_counts(rejected=2, exported=0, failures=1)

    def test_spans_follow_the_semantic_conventions(self):
        collector = Collector(self).start()
        self.start_exporting(collector)

        def exported(trace_id: str, name: str) -> dict[str, str | int]:
            [span] = node.wait_until(name, lambda: [s for s in collector.spans(trace_id) if s.message.name == name])
            return otlp_collector.attributes(span.message)

        trace_id, metadata = otlp_collector.new_trace()
        self.assertEqual(self.n1.http("/v1/kv/secret", "PUT", b"v", **dict(metadata))[0], 200)
        self.assertEqual(
            exported(trace_id, "PUT /v1/kv/{key}"),
            {
                "http.request.method": "PUT",
                "http.response.status_code": 200,
                "http.route": "/v1/kv/{key}",
                "url.path": "/v1/kv/REDACTED",
                "url.scheme": "http",
            },
        )
        invalid = grpc.StatusCode.INVALID_ARGUMENT
        self.assert_refused(invalid, self.n1.kv.Set, kv_pb2.SetRequest(), metadata=metadata)
        method = "troupe.kv.v1.KvService/Set"
        failure = {"troupe.status": invalid.name, "error.type": invalid.name}
        self.assertEqual(exported(trace_id, method), otlp_collector.rpc_attributes(method, invalid) | failure)
        session = kv_pb2.SessionRequest(calls=[{"id": 1, "get": {"key": b"secret"}}])
        list(self.n1.kv.Session(iter([session]), metadata=metadata, timeout=node.DEADLINE))
        method = "troupe.kv.v1.KvService/Get"
        self.assertEqual(exported(trace_id, method), otlp_collector.rpc_attributes(method))

    def test_every_span_has_the_tracestate_of_its_request(self):
        collector = Collector(self).start()
        self.start_exporting(collector)
        state = "ot=th:8,vendor=a b"
        n1, socket = self.n1, websocket_client.WebSocket(self, self.n1.http_address).hello()
        session = kv_pb2.SessionRequest(calls=[{"id": 1, "set": {"key": b"k"}}])
        ask = actor_pb2.Call(actor="counter:c", message="Add", json="{}")
        frames = actor_pb2.ClientFrames(frames=[{"id": 1, "ask": ask}])

        def split(parent: str) -> dict:
            metadata = [("traceparent", parent), ("tracestate", "ot=th:8"), ("tracestate", "Bad, vendor=a b")]
            return {"metadata": metadata, "timeout": node.DEADLINE}

        for name, send in {
            "unary": lambda parent: n1.kv.Set(kv_pb2.SetRequest(key=b"k"), **split(parent)),
            "session": lambda parent: list(n1.kv.Session(iter([session]), **split(parent))),
            "ask": lambda parent: n1.actors.Ask(ask, **split(parent)),
            "connect": lambda parent: list(n1.actors.Connect(iter([frames]), **split(parent))),
            "http": lambda parent: n1.http("/v1/kv/k", "PUT", b"v", traceparent=parent, tracestate=state),
            "websocket": lambda parent: socket.call(
                "/troupe.kv.v1.KvService/Set", {"key": "aw=="}, traceparent=parent, tracestate=state
            ),
        }.items():
            with self.subTest(name):
                trace_id, [(_, parent)] = otlp_collector.new_trace()
                send(parent)
                self.await_counts(exported=span_counts(n1)["recorded"])
                states = {span.message.name: span.message.trace_state for span in collector.spans(trace_id)}
                self.assertIn("raft.replicate", states)
                self.assertEqual(states, dict.fromkeys(states, state))

    def test_overflow_drops_the_oldest_spans_and_counts_them(self):
        collector = Collector(self)
        self.start_exporting(collector)
        oldest = self.record_span()
        node.wait_until("an export has failed", lambda: span_counts(self.n1)["failures"])
        lost = self.record_span()
        _, metadata = otlp_collector.new_trace()
        # Each call of a session has its own spans.
        calls = [{"id": i, "get": {"key": b"k"}} for i in range(1, 501)]
        while span_counts(self.n1)["recorded"] < 9000:
            requests = iter([kv_pb2.SessionRequest(calls=calls)])
            list(self.n1.kv.Session(requests, metadata=metadata, timeout=node.DEADLINE))
        newest = self.record_span()
        collector.start().await_spans(newest)
        # The batch that was being retried is kept apart from the buffer.
        self.await_counts(exported=8193, overflow=span_counts(self.n1)["recorded"] - 8193, rejected=0)
        self.assertEqual((len(collector.spans(oldest)), collector.spans(lost)), (1, []))
        self.assertEqual(max(len(request.spans) for request in collector.requests), 512)

    def test_a_stop_exports_the_last_spans(self):
        collector = Collector(self).start()
        self.start_exporting(collector, "--stop-timeout=30s")
        # Without the stop, nothing would be sent for a minute.
        collector.script.put(fail(grpc.StatusCode.UNAVAILABLE, retry_after_ms=60_000))
        traces = [self.record_span()]
        self.await_counts(failures=1)
        traces.append(self.record_span())
        self.assertEqual(self.n1.stop()[0], 0)
        self.assertEqual([len(collector.spans(trace)) for trace in traces], [1, 1])
        self.assertNotIn("spans are lost", self.n1.log())

    def test_a_hanging_collector_blocks_neither_requests_nor_the_stop(self):
        collector = Collector(self).start()
        self.start_exporting(collector)
        collector.script.put(otlp_collector.hang)
        self.record_span()
        node.wait_until("the export hangs", lambda: collector.requests)
        for _ in range(20):
            self.record_span()
        self.assertEqual(self.n1.stop()[0], 0)
        self.assertIn("21 spans are lost", self.n1.log())

    def tls_collector(self):
        pair = [tls_cluster.read_bytes(self.cert_file(name)) for name in ("n2.key", "n2.crt")]
        return Collector(self, grpc.ssl_server_credentials([pair])).start()

    def test_headers_are_sent_over_tls_reloaded_and_never_shown(self):
        collector = self.tls_collector()
        headers = self.file(f"# a comment\r\nAuthorization: Bearer {SECRET}\r\nx-tenant:a:b\r\n")
        self.start_exporting(collector, "--otlp-ca=" + self.cert_file("ca.crt"), "--otlp-headers-file=" + headers)
        collector.script.put(fail(grpc.StatusCode.UNAUTHENTICATED, f"the token {SECRET} has expired"))
        self.record_span()
        self.await_warning("check the credentials in --otlp-headers-file")
        sent = collector.requests[0].headers
        self.assertEqual((sent["authorization"], sent["x-tenant"]), ("Bearer " + SECRET, "a:b"))

        for content in ("authorization: rotated", SECRET + " is no header"):
            self.file(content)
            collector.await_spans(self.record_span())
            self.assertEqual(collector.requests[-1].headers["authorization"], "rotated")
        self.await_warning("--otlp-headers-file: line 1")
        self.n1.await_log(r"the token \[redacted\] has expired")
        shown = [self.n1.log(), self.n1.output(), self.warnings(), self.n1.api("config"), self.n1.api("events")]
        self.assertNotIn(SECRET, str(shown))

    def test_a_collector_with_an_unknown_ca_gets_nothing(self):
        collector = self.tls_collector()
        self.start_exporting(collector)
        self.record_span()
        self.await_warning("--otlp-ca")
        self.assertEqual(collector.requests, [])

    def test_bad_settings_stop_the_node_without_showing_credentials(self):
        url = "--otlp-endpoint=https://" + node.lasting_address()
        for flags, content, code, says in [
            ([f"--otlp-endpoint=https://me:{SECRET}@127.0.0.1:4317"], "", 2, "belong in --otlp-headers-file"),
            (["--otlp-endpoint=127.0.0.1:4317"], "", 2, "must be http://HOST:PORT"),
            ([url + "/v1/traces"], "", 2, "without a path"),
            (["--otlp-ca=FILE"], "", 2, "needs an --otlp-endpoint with https://"),
            (["--otlp-headers-file=FILE"], "", 2, "needs --otlp-endpoint"),
            (["--trace-sample-ratio=nan"], "", 2, "from 0 to 1"),
            (["--config=FILE"], "trace-sample-ratio = 1.5", 2, "from 0 to 1"),
            ([url, "--otlp-ca=FILE"], SECRET, 1, "has no PEM certificate"),
            ([url, "--otlp-headers-file=FILE.missing"], "", 1, "cannot read"),
            ([url, "--otlp-headers-file=FILE"], "", 1, 'has no "name: value" line'),
            ([url, "--otlp-headers-file=FILE"], f"a: b\nkey={SECRET}", 1, 'line 2 is not "name: value"'),
            ([url, "--otlp-headers-file=FILE"], "\ufeffa: b\nc", 1, 'line 2 is not "name: value"'),
            ([url, "--otlp-ca=FILE"], "  -----BEGIN CERTIFICATE-----", 1, "has a damaged or incomplete certificate"),
            ([url, "--otlp-headers-file=FILE"], f"key: {SECRET}\x7f", 1, "not printable ASCII"),
            ([url, "--otlp-headers-file=FILE"], "grpc-timeout: 1S", 1, "gRPC reserves"),
            ([url, "--otlp-headers-file=FILE"], "key: " + SECRET * 500, 1, "more than 8192 bytes"),
        ]:
            with self.subTest(flags=flags, says=says):
                words = [node.NODE, "--listen=127.0.0.1:0", *(f.replace("FILE", self.file(content)) for f in flags)]
                done = subprocess.run(
                    words,
                    capture_output=True,
                    text=True,
                    cwd=self.directory,
                    env=node.clean_environment(),
                    timeout=node.DEADLINE,
                )
                self.assertEqual(done.returncode, code, done.stderr)
                self.assertIn(says, done.stderr)
                self.assertNotIn(SECRET, done.stdout + done.stderr)


if __name__ == "__main__":
    claims.main()
