"""TraceService, and the export of a cluster's spans."""

import re
import time

import claims
import grpc
import node
import otlp_collector
import tls_cluster
from cli_jobs import REFUSED
from otlp_collector import Collector, span_counts
from troupe.cluster.v1 import cluster_pb2
from troupe.internal.v1 import otlp_pb2
from troupe.kv.v1 import kv_pb2
from troupe.tracing.v1 import tracing_pb2, tracing_pb2_grpc

GET, SET = "troupe.kv.v1.KvService/Get", "troupe.kv.v1.KvService/Set"
UNKNOWN_ID = "1" * 32


def get_trace(through, trace_id, timeout=node.DEADLINE):
    request = tracing_pb2.GetTraceRequest(trace_id=trace_id)
    return tracing_pb2_grpc.TraceServiceStub(through.channel).GetTrace(request, timeout=timeout)


class ClusterTracingTest(tls_cluster.TlsTest):
    def write_through_a_follower(self, nodes):
        """Returns the ID and the spans of a traced write that two nodes took part in."""
        shards = nodes[0].cluster.GetShardMap(cluster_pb2.GetShardMapRequest(), timeout=node.DEADLINE).shards
        follower = next(each for each in nodes if each.name != shards[0].leader)
        trace_id, metadata = otlp_collector.new_trace()
        metadata.append(("tracestate", "ot=th:8"))
        follower.kv.Set(kv_pb2.SetRequest(key=b"k", value=b"v"), metadata=metadata, timeout=node.DEADLINE)

        def complete():
            spans = get_trace(nodes[2], trace_id).spans
            return SET in [span.name for span in spans] and len({span.node for span in spans}) > 1 and spans

        return trace_id, node.wait_until("two nodes have spans", complete)

    def test_a_trace_spans_nodes_and_reaches_a_collector_that_was_down(self):
        collector = Collector(self).start()
        nodes = self.start_cluster(flags=["--shards=1", "--otlp-endpoint=" + collector.url])
        self.await_copies(nodes[0])
        self.assertEqual([span_counts(each)["recorded"] for each in nodes], [0, 0, 0])

        before = time.time_ns()
        trace_id, spans = self.write_through_a_follower(nodes)
        self.assertEqual([s.start_unix_nanos for s in spans], sorted(s.start_unix_nanos for s in spans))
        exported = {span.message.span_id.hex(): span for span in collector.await_spans(trace_id, len(spans))}
        for span in spans:
            _, resource, sent = exported[span.span_id]
            self.assertEqual(
                (resource["troupe.node"], sent.name, sent.kind, sent.parent_span_id.hex(), sent.status.code),
                (span.node, span.name, span.kind, span.parent_span_id, otlp_pb2.OtlpSpan.Status.UNSET),
            )
            self.assertEqual(sent.trace_state, "ot=th:8", span.name)
            added = otlp_collector.rpc_attributes(SET) if span.name == SET else {}
            self.assertEqual(otlp_collector.attributes(sent), {**span.attributes, **added})
            self.assertEqual(sent.end_time_unix_nano - sent.start_time_unix_nano, span.duration_nanos)
            self.assertTrue(before <= sent.start_time_unix_nano <= time.time_ns())
        [root] = [span for span in spans if span.parent_span_id == "00f067aa0ba902b7"]
        entry = next(each for each in nodes if each.name == root.node)
        status = entry.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE)
        self.assertEqual(
            exported[root.span_id].resource,
            {
                "service.name": "troupe",
                "service.version": status.node.version,
                "service.instance.id": status.node.node_id,
                "troupe.node": entry.name,
                "troupe.cluster_id": status.cluster_id,
            },
        )

        collector.stop()
        trace_id, spans = self.write_through_a_follower(nodes)
        entry = next(each for each in nodes if each.name == spans[0].node)
        node.wait_until("the export was retried", lambda: span_counts(entry)["failures"] >= 3)
        self.assertEqual(entry.log().count("cannot export spans to " + collector.url), 1)
        self.assertIn("check that the collector runs", self.run_cli("--endpoint=" + entry.address, "status").stdout)
        collector.start().await_spans(trace_id, len(spans))
        node.wait_until("the warning ends", lambda: f"spans are exported to {collector.url} again" in entry.log())
        node.wait_until("the last batch is counted", lambda: (now := span_counts(entry))["exported"] >= now["recorded"])
        counts = span_counts(entry)
        self.assertEqual((counts["exported"], counts["overflow"], counts["rejected"]), (counts["recorded"], 0, 0))

        absent = next(each for each in nodes if each is not entry)
        absent.kill()
        shown = self.run_cli("--endpoint=" + entry.address, "trace", trace_id)
        self.assertIn(SET, shown.stdout)
        self.assertIn("spans may be missing from " + absent.name, shown.stderr)

    def test_the_sample_ratio_applies_to_requests_without_a_context(self):
        collector = Collector(self).start()
        n1 = self.start_node("--shards=1", "--trace-sample-ratio=1", "--otlp-endpoint=" + collector.url)
        unsampled = [("traceparent", f"00-{UNKNOWN_ID}-00f067aa0ba902b7-00")]
        n1.kv.Set(kv_pb2.SetRequest(key=b"k"), metadata=unsampled, timeout=node.DEADLINE)
        self.assert_refused(grpc.StatusCode.NOT_FOUND, n1.kv.Get, kv_pb2.GetRequest(key=b"missing"))
        self.assert_refused(grpc.StatusCode.INVALID_ARGUMENT, n1.kv.Set, kv_pb2.SetRequest())

        def roots():
            found = [s.message for r in collector.requests for s in r.spans if not s.message.parent_span_id]
            return len(found) >= 2 and found

        self.assertEqual(
            [
                (root.name, otlp_collector.attributes(root)["troupe.status"], root.status.code)
                for root in node.wait_until("both roots are exported", roots)
            ],
            [
                (GET, "NOT_FOUND", otlp_pb2.OtlpSpan.Status.UNSET),
                (SET, "INVALID_ARGUMENT", otlp_pb2.OtlpSpan.Status.ERROR),
            ],
        )
        self.assertEqual(collector.spans(UNKNOWN_ID), [])
        self.assertEqual(list(get_trace(n1, UNKNOWN_ID).spans), [])
        for trace_id in ("", "0" * 32, "A" * 32, UNKNOWN_ID + "1"):
            self.assert_refused(grpc.StatusCode.INVALID_ARGUMENT, get_trace, n1, trace_id)

    def test_reading_a_trace_needs_the_monitor_permission(self):
        n1 = self.start_tls_node("--shards=1")
        writer, monitor = self.add_user(n1, "writer", "--write=a"), self.add_user(n1, "operator", "--monitor")
        flags = ["--endpoint=" + n1.address, "--tls-ca=" + self.cert_file("ca.crt")]
        done = self.run_cli(*flags, "set", "a", "1", "--trace", TROUPE_TOKEN=writer)
        trace_id = re.search(r"a user with the monitor permission can run: troupe trace (\w+)\n", done.stderr)[1]
        self.run_cli(*flags, "trace", trace_id, code=REFUSED, TROUPE_TOKEN=writer)
        self.assertIn(SET, self.run_cli(*flags, "trace", trace_id, TROUPE_TOKEN=monitor).stdout)


if __name__ == "__main__":
    claims.main()
