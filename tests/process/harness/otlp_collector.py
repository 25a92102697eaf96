"""An OTLP/gRPC collector for tests, and what they need to send it spans."""

import collections
import os
import queue
import re
import threading
import time
from concurrent import futures

import node  # isort: skip; it puts the stubs on the path
import grpc
from troupe.internal.v1 import otlp_pb2

Request = collections.namedtuple("Request", "time headers spans")
Span = collections.namedtuple("Span", "trace_id resource message")


def attributes(message):
    return {each.key: getattr(each.value, each.value.WhichOneof("value")) for each in message.attributes}


def new_trace():
    """Returns a trace ID, and the metadata of a sampled request in that trace."""
    trace_id = os.urandom(16).hex()
    return trace_id, [("traceparent", f"00-{trace_id}-00f067aa0ba902b7-01")]


def rpc_attributes(method: str, code: grpc.StatusCode = grpc.StatusCode.OK) -> dict[str, str | int]:
    """What OpenTelemetry's conventions require of the span of "package.Service/Method"."""
    return {
        "rpc.system.name": "grpc",
        "rpc.method": method,
        "rpc.response.status_code": code.name,
        "rpc.system": "grpc",
        "rpc.service": method.partition("/")[0],
        "rpc.grpc.status_code": code.value[0],
    }


def span_counts(of):
    """The node's counters: recorded, exported, overflow, rejected and failures."""
    page = of.http("/metrics")[2].decode()
    names = {
        "recorded": "troupe_spans_recorded_total",
        "exported": "troupe_spans_exported_total",
        "overflow": 'troupe_spans_dropped_total{reason="overflow"}',
        "rejected": 'troupe_spans_dropped_total{reason="rejected"}',
        "failures": "troupe_span_export_failures_total",
    }
    return {key: int(re.search(rf"^{re.escape(name)} (\d+)$", page, re.MULTILINE)[1]) for key, name in names.items()}


class Collector:
    """Accepts all spans, unless `script` holds a function for the next request. It gets the call's context."""

    def __init__(self, test, credentials=None):
        self.address = node.lasting_address()
        self.url = ("https://" if credentials else "http://") + self.address
        self.script = queue.SimpleQueue()
        self.requests = []
        self._accepted = []
        self._credentials = credentials
        self._server = None
        test.addCleanup(self.stop)

    def start(self):
        export = grpc.unary_unary_rpc_method_handler(
            self._export,
            otlp_pb2.OtlpExportRequest.FromString,
            lambda reply: reply if isinstance(reply, bytes) else reply.SerializeToString(),
        )
        service = grpc.method_handlers_generic_handler(
            "opentelemetry.proto.collector.trace.v1.TraceService", {"Export": export}
        )
        self._server = grpc.server(futures.ThreadPoolExecutor(4), [service])
        if self._credentials:
            self._server.add_secure_port(self.address, self._credentials)
        else:
            self._server.add_insecure_port(self.address)
        self._server.start()
        return self

    def stop(self):
        if self._server is not None:
            self._server.stop(None).wait(node.DEADLINE)
            self._server = None

    def spans(self, trace_id):
        return [span for span in self._accepted if span.trace_id == trace_id]

    def await_spans(self, trace_id, count=1):
        node.wait_until(f"the collector has {count} spans of {trace_id}", lambda: len(self.spans(trace_id)) >= count)
        return self.spans(trace_id)

    def _export(self, request, context):
        spans = [
            Span(span.trace_id.hex(), attributes(resource.resource), span)
            for resource in request.resource_spans
            for scope in resource.scope_spans
            for span in scope.spans
        ]
        step = None if self.script.empty() else self.script.get()
        self.requests.append(Request(time.monotonic(), dict(context.invocation_metadata()), spans))
        if step is not None:
            return step(context)
        self._accepted += spans
        return otlp_pb2.OtlpExportResponse()


def hang(context):
    """A step of a script that never answers."""
    ended = threading.Event()
    if context.add_callback(ended.set):
        ended.wait(node.DEADLINE)
    return otlp_pb2.OtlpExportResponse()
