"""The node's gRPC server against the gRPC specifications: HTTP/2, compression, health checking and reflection."""

import gzip
import json
import os
import signal
import struct

import claims
import http2
import http2_client
import node
from http2_client import ACK, DATA, END_STREAM, GOAWAY, PING, RST_STREAM, message, request

import grpc
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from standard.health.v1 import health_pb2, health_pb2_grpc
from standard.reflection.v1alpha import reflection_pb2
from troupe.internal.v1 import peer_pb2
from troupe.kv.v1 import kv_pb2, kv_pb2_grpc

Code = grpc.StatusCode
Health = health_pb2.HealthCheckResponse
KV = "/troupe.kv.v1.KvService/"
CHECK, WATCH = "/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/Watch"
GZIP = {"grpc-encoding": "gzip"}
MESSAGE_LIMIT = 4 << 20


def set_request(key, value=b"1"):
    return kv_pb2.SetRequest(key=key, value=value)


def session_set(number, key, value=b"1"):
    return kv_pb2.SessionRequest(calls=[kv_pb2.SessionRequest.Call(id=number, set=set_request(key, value))])


class ConformanceTest(node.NodeTest):
    def connect(self, n1):
        connection = http2_client.Connection(n1.address)
        self.addCleanup(connection.close)
        return connection

    def channel(self, n1, *options, **more):
        channel = grpc.insecure_channel(n1.address, [("grpc.use_local_subchannel_pool", 1), *options], **more)
        self.addCleanup(channel.close)
        return channel

    def assert_status(self, connection, stream, code):
        response = connection.response(stream)
        self.assertEqual(response.get("grpc-status"), str(code.value[0]), response)

    def assert_absent(self, n1, key):
        self.assert_refused(Code.NOT_FOUND, n1.kv.Get, kv_pb2.GetRequest(key=key))


class GracefulStopTest(ConformanceTest):
    def test_two_goaways_separate_the_calls_that_are_served_from_those_that_are_not_started(self):
        n1 = self.start_node()
        connection = self.connect(n1)
        connection.send(request(1, KV + "Set"))
        connection.sync()
        n1.send(signal.SIGTERM)
        self.assertEqual(struct.unpack(">II", connection.next_of(GOAWAY, PING).payload), (2**31 - 1, 0))
        ping = connection.next_of(GOAWAY, PING)
        self.assertEqual((ping.kind, ping.flags), (PING, 0))
        connection.send(http2.frame(PING, ACK, 0, ping.payload),
                        request(3, KV + "Set"), message(3, set_request(b"late").SerializeToString()))
        self.assertEqual(struct.unpack(">II", connection.next_of(GOAWAY).payload), (1, 0))
        connection.send(message(1, set_request(b"early").SerializeToString()))
        self.assert_status(connection, 1, Code.OK)
        self.assertEqual(n1.wait(), 0)
        n1.start()
        self.assertEqual(n1.kv.Get(kv_pb2.GetRequest(key=b"early")).value, b"1")
        self.assert_absent(n1, b"late")

    def test_idle_streams_end_with_unavailable_though_the_client_ignores_the_ping(self):
        n1 = self.start_node()
        connection = self.connect(n1)
        connection.send(request(1, WATCH), message(1, b""), request(3, KV + "Session"),
                        request(5, "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo"))
        connection.sync()
        n1.send(signal.SIGTERM)
        for stream in (1, 3, 5):
            self.assert_status(connection, stream, Code.UNAVAILABLE)
        self.assertEqual(n1.wait(), 0)

    def test_a_session_answers_its_pending_write_and_rejects_new_ones(self):
        n1 = self.start_node(slow_disk=True)
        n1.hold_syncs()
        connection = self.connect(n1)
        connection.send(request(1, KV + "Session"),
                        message(1, session_set(1, b"pending", b"a pending value").SerializeToString(), last=False))
        node.wait_until("the write is in the log", lambda: n1.has_in_hand(b"a pending value"))
        n1.send(signal.SIGTERM)
        connection.send(http2.frame(PING, ACK, 0, connection.next_of(PING).payload))
        connection.next_of(GOAWAY)
        connection.send(message(1, session_set(2, b"late").SerializeToString(), last=False))
        rejected, = kv_pb2.SessionResponse.FromString(connection.next_of(DATA).payload[5:]).answers
        self.assertEqual((rejected.id, peer_pb2.StatusDetails.FromString(rejected.error).code),
                         (2, Code.UNAVAILABLE.value[0]))
        n1.release_syncs()
        written, = kv_pb2.SessionResponse.FromString(connection.next_of(DATA).payload[5:]).answers
        self.assertEqual((written.id, written.WhichOneof("response")), (1, "set"))
        self.assert_status(connection, 1, Code.UNAVAILABLE)
        self.assertEqual(n1.wait(), 0)


class HealthTest(ConformanceTest):
    def test_every_connection_has_room_for_a_watch(self):
        n1 = self.start_node()
        config = {"loadBalancingConfig": [{"round_robin": {}}],
                  "healthCheckConfig": {"serviceName": "troupe.kv.v1.KvService"}}
        descriptors = len(os.listdir("/proc/%d/fd" % n1.pid))
        # More than the 256 health calls that one address may have.
        channels = [self.channel(n1, ("grpc.service_config", json.dumps(config))) for _ in range(300)]
        for channel in channels:
            # Now and then, a connect in gRPC 1.51 fails with EINVAL. A channel without its watch never gets ready.
            get = kv_pb2_grpc.KvServiceStub(channel).Get
            self.assert_refused(Code.NOT_FOUND, get, kv_pb2.GetRequest(key=b"k"), wait_for_ready=True)
        self.assertEqual(n1.members(), {"n1": "ALIVE"})
        for channel in channels:
            channel.close()
        node.wait_until("the connections are closed",
                        lambda: len(os.listdir("/proc/%d/fd" % n1.pid)) < descriptors + 20)

    def test_unfinished_checks_do_not_block_operators(self):
        n1 = self.start_node()
        # Each connection gets half of what the others have left, so these take all that one address may have.
        for _ in range(9):
            connection = self.connect(n1)
            connection.send(*(request(2 * i + 1, CHECK) for i in range(129)))
            self.assert_status(connection, 257, Code.RESOURCE_EXHAUSTED)
        self.assertEqual(n1.members(), {"n1": "ALIVE"})

    def test_a_request_has_at_most_2_kib(self):
        connection = self.connect(self.start_node())
        for stream, path in ((1, CHECK), (3, WATCH)):
            connection.send(request(stream, path), message(stream, bytes(2049)))
            self.assert_status(connection, stream, Code.INVALID_ARGUMENT)
            self.assertIn("at most 2048 bytes", connection.headers[stream]["grpc-message"])

    def test_a_check_during_a_stop_says_not_serving(self):
        n1 = self.start_node()
        connection = self.connect(n1)
        connection.send(request(1, CHECK), request(3, WATCH), message(3, b""))
        self.assertEqual(Health.FromString(connection.next_of(DATA).payload[5:]).status, Health.SERVING)
        n1.send(signal.SIGTERM)
        self.assertEqual(Health.FromString(connection.next_of(DATA).payload[5:]).status, Health.NOT_SERVING)
        connection.send(message(1, b""))
        self.assert_status(connection, 1, Code.OK)
        self.assertEqual(Health.FromString(connection.bodies[1][5:]).status, Health.NOT_SERVING)

    def test_a_stock_client_hears_not_serving_while_the_node_hands_over_its_shards(self):
        n1 = self.start_node("--stop-timeout=1m")
        others = [self.start_node("--join=" + n1.address, name=name) for name in ("n2", "n3")]
        self.await_copies(n1)
        for each in others:
            each.pause()  # which makes the handover last
        n1.send(signal.SIGTERM)
        check = health_pb2_grpc.HealthStub(n1.channel).Check
        node.wait_until("n1 says that it stops", lambda: check(health_pb2.HealthCheckRequest(),
                                                               timeout=node.DEADLINE).status == Health.NOT_SERVING)
        self.assertNotIn("no new requests", n1.log())

    def test_the_backup_service_has_a_health(self):
        check = health_pb2_grpc.HealthStub(self.start_node().channel).Check
        answer = check(health_pb2.HealthCheckRequest(service="troupe.kv.v1.BackupService"), timeout=node.DEADLINE)
        self.assertEqual(answer.status, Health.SERVING)


class CompressionTest(ConformanceTest):
    def test_a_stock_client_may_use_gzip(self):
        n1 = self.start_node()
        kv = kv_pb2_grpc.KvServiceStub(self.channel(n1, compression=grpc.Compression.Gzip))
        value = b"compressible" * 80000
        kv.Set(set_request(b"k", value), timeout=node.DEADLINE)
        self.assertEqual(n1.kv.Get(kv_pb2.GetRequest(key=b"k")).value, value)
        kv.Set(set_request(b"k", b""), timeout=node.DEADLINE)

    def test_a_session_may_inflate_to_more_than_the_budget_of_its_connection(self):
        n1 = self.start_node()
        connection = self.connect(n1)
        connection.accept_settings()
        # The values are too large to store, which spares the disk. Each is rejected in an answer of its own.
        large = [gzip.compress(session_set(i, b"k", bytes(2 << 20)).SerializeToString(), 1) for i in range(1, 13)]
        connection.send(request(1, KV + "Session", GZIP),
                        *(message(1, content, compressed=True, last=False) for content in large),
                        message(1, session_set(13, b"k", b"plain").SerializeToString()))
        self.assert_status(connection, 1, Code.OK)
        self.assertEqual(connection.bodies[1].count(b"2097152"), len(large))
        self.assertEqual(n1.kv.Get(kv_pb2.GetRequest(key=b"k")).value, b"plain")

    def test_only_valid_gzip_within_the_limits_is_accepted_and_responses_name_it(self):
        connection = self.connect(self.start_node())
        valid = set_request(b"k").SerializeToString()
        cases = (
            (KV + "Set", GZIP, gzip.compress(valid), Code.OK, ""),
            (KV + "Set", GZIP, gzip.compress(valid[:2]) + gzip.compress(valid[2:]), Code.OK, ""),
            (KV + "Set", GZIP, gzip.compress(valid)[:-1], Code.INTERNAL, "not valid gzip"),
            (KV + "Set", GZIP, valid, Code.INTERNAL, "not valid gzip"),
            (KV + "Set", GZIP, b"", Code.INTERNAL, "not valid gzip"),
            (KV + "Set", GZIP, gzip.compress(bytes(MESSAGE_LIMIT)), Code.INVALID_ARGUMENT, "SetRequest"),
            (KV + "Set", GZIP, gzip.compress(bytes(MESSAGE_LIMIT + 1)), Code.INVALID_ARGUMENT, "decompressed"),
            (KV + "Session", GZIP, valid, Code.INTERNAL, "not valid gzip"),
            (CHECK, GZIP, gzip.compress(bytes(1 << 20)), Code.RESOURCE_EXHAUSTED, "too much"),
            (KV + "Set", {"grpc-encoding": "snappy"}, valid, Code.UNIMPLEMENTED, "gzip"),
            (KV + "Set", {}, gzip.compress(valid), Code.UNIMPLEMENTED, "gzip"),
        )
        for i, (path, headers, content, code, says) in enumerate(cases):
            with self.subTest(i):
                stream = 2 * i + 1
                connection.send(request(stream, path, headers), message(stream, content, compressed=True))
                self.assert_status(connection, stream, code)
                self.assertIn(says, connection.headers[stream].get("grpc-message", ""))
                self.assertEqual(connection.headers[stream].get("grpc-accept-encoding"), "identity,gzip")


class RequestTest(ConformanceTest):
    def test_only_a_post_with_the_content_type_of_grpc_is_a_call(self):
        n1 = self.start_node()
        connection = self.connect(n1)
        cases = (({":method": "GET", "content-type": "text/plain"}, "405"),
                 ({":method": "PUT"}, "405"),
                 ({"content-type": "text/plain"}, "415"),
                 ({"content-type": "application/grpc-web"}, "415"),
                 ({"content-type": None}, "415"),
                 ({"content-type": "application/grpc+proto"}, "200"),
                 ({"content-type": "Application/GRPC; charset=utf-8"}, "200"))
        for i, (headers, status) in enumerate(cases):
            with self.subTest(headers):
                stream, key = 2 * i + 1, b"k%d" % i
                connection.send(request(stream, KV + "Set", headers),
                                message(stream, set_request(key).SerializeToString()))
                response = connection.response(stream)
                self.assertEqual(response[":status"], status)
                self.assertEqual(response.get("allow"), "POST" if status == "405" else None)
                if status == "200":
                    self.assert_status(connection, stream, Code.OK)
                else:
                    self.assert_absent(n1, key)

    def test_streams_end_at_their_deadline(self):
        connection = self.connect(self.start_node())
        soon = {"grpc-timeout": "200m"}
        connection.send(request(1, WATCH, soon), message(1, b""), request(3, KV + "Session", soon),
                        request(5, KV + "Set", soon), request(7, KV + "Session", {"grpc-timeout": "99999999H"}))
        for stream in (1, 3, 5):
            self.assert_status(connection, stream, Code.DEADLINE_EXCEEDED)
        connection.send(message(7, b""))
        self.assert_status(connection, 7, Code.OK)

    def test_a_connection_outlasts_10_000_cancelled_calls(self):
        connection = self.connect(self.start_node())
        connection.send(request(1, KV + "Session"))
        cancel = struct.pack(">I", 8)
        for first in range(3, 20_003, 200):
            for stream in range(first, first + 200, 2):
                connection.send(request(stream, KV + "Session"), http2.frame(RST_STREAM, 0, stream, cancel))
            connection.send(http2.frame(PING, 0, 0, bytes(8)))
            self.assertEqual(connection.next_of(PING, GOAWAY).kind, PING)
        connection.send(message(1, b""))
        self.assert_status(connection, 1, Code.OK)

    def test_a_write_with_a_timeout_of_zero_is_not_applied(self):
        n1 = self.start_node()
        connection = self.connect(n1)
        connection.send(request(1, KV + "Set", {"grpc-timeout": "0n"}),
                        message(1, set_request(b"late").SerializeToString()))
        self.assert_status(connection, 1, Code.DEADLINE_EXCEEDED)
        n1.kv.Set(set_request(b"later"), timeout=node.DEADLINE)
        self.assert_absent(n1, b"late")

    def test_a_stream_that_ends_inside_a_message_is_an_internal_error(self):
        connection = self.connect(self.start_node())
        for stream, content in ((1, b"\0\0\0\0\5ab"), (3, b"\0\0")):
            connection.send(request(stream, KV + "Session"), http2.frame(DATA, END_STREAM, stream, content))
            self.assert_status(connection, stream, Code.INTERNAL)


class ReflectionTest(ConformanceTest):
    def reflect(self, n1, version, **question):
        call = n1.channel.stream_stream("/grpc.reflection.%s.ServerReflection/ServerReflectionInfo" % version,
                                        reflection_pb2.ServerReflectionRequest.SerializeToString,
                                        reflection_pb2.ServerReflectionResponse.FromString)
        answer, = call(iter([reflection_pb2.ServerReflectionRequest(**question)]), timeout=node.DEADLINE)
        self.assertFalse(answer.HasField("error_response"), (question, answer.error_response))
        return answer

    def resolve(self, n1, version, name):
        """The class of a message, built only from what reflection says."""
        pool = descriptor_pool.DescriptorPool()
        answer = self.reflect(n1, version, file_containing_symbol=name)
        for file in answer.file_descriptor_response.file_descriptor_proto:
            pool.Add(descriptor_pb2.FileDescriptorProto.FromString(file))
        return message_factory.MessageFactory(pool).GetPrototype(pool.FindMessageTypeByName(name))

    def test_each_version_lists_both(self):
        n1 = self.start_node()
        for version in ("v1", "v1alpha"):
            listed = self.reflect(n1, version, list_services="").list_services_response.service
            self.assertLessEqual({"grpc.reflection.v1.ServerReflection", "grpc.reflection.v1alpha.ServerReflection",
                                  "troupe.kv.v1.KvService"}, {service.name for service in listed})

    def test_the_details_of_an_error_can_be_decoded_by_reflection_alone(self):
        n1 = self.start_node()
        error = self.assert_refused(Code.RESOURCE_EXHAUSTED, n1.channel.unary_unary(CHECK), bytes(1 << 20))
        trailer = dict(error.trailing_metadata())["grpc-status-details-bin"]
        for version in ("v1alpha", "v1"):
            detail, = self.resolve(n1, version, "google.rpc.Status").FromString(trailer).details
            hint = self.resolve(n1, version, detail.type_url.rpartition("/")[2]).FromString(detail.value)
            self.assertEqual((hint.DESCRIPTOR.full_name, hint.retry_delay.nanos), ("google.rpc.RetryInfo", 10**8))
            for name in ("troupe.actor.v1.CallError", "troupe.kv.v1.KeyState", "troupe.internal.v1.ListPageToken"):
                self.assertEqual(self.resolve(n1, version, name).DESCRIPTOR.full_name, name)


if __name__ == "__main__":
    claims.main()
