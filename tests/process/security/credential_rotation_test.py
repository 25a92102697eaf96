"""Running commands whose certificate or token expires after its file has been replaced."""

import os
import pathlib
import shutil
import signal
import time
import types

import claims
import grpc
import node
import openssl_ca
import tls_cluster
from cli_jobs import Background
from troupe.actor.v1 import actor_pb2
from troupe.internal.v1 import peer_pb2
from troupe.messaging.v1 import worker_pools_pb2, worker_pools_pb2_grpc


class CredentialRotationTest(tls_cluster.TlsTest):
    def setUp(self) -> None:
        super().setUp()
        self.path = pathlib.Path(self.directory)
        self.n1 = self.start_tls_node("--shards=1")
        self.admin(self.n1, "auth", "user", "add", "alice", "--role=admin")

    def new_token(self) -> str:
        return self.admin(self.n1, "auth", "token", "create", "alice").strip()

    def revoke(self, token: str) -> None:
        self.admin(self.n1, "auth", "token", "revoke", token.split("_")[1])

    def start(self, stem: str, *words: str) -> Background:
        environment = node.clean_environment(TROUPE_ENDPOINT=self.n1.address, TROUPE_TLS_CA=self.cert_file("ca.crt"))
        running = Background([node.CLI, *words], self.path / stem, env=environment)
        self.addCleanup(running.process.wait)
        self.addCleanup(running.process.kill)
        return running

    def start_streams(self, *flags: str) -> tuple[Background, Background, Background]:
        watch = self.start("watch", *flags, "watch", "w/")
        subscriber = self.start("subscribe", *flags, "subscribe", "news")
        holder = self.start("lock", *flags, "lock", "job", "--ttl=30s")
        return watch.await_note("established"), subscriber.await_note("established"), holder.await_lines(1)

    def assert_streams_go_on(self, watch: Background, subscriber: Background, holder: Background) -> None:
        node.wait_until("the subscription has ended",
                        lambda: "reconnected" in subscriber.errors() or subscriber.process.poll() is not None)
        self.assertIsNone(subscriber.process.poll(), subscriber.errors())
        self.admin(self.n1, "set", "w/a", "1")
        self.admin(self.n1, "publish", "news", "hello")
        self.assertRegex(watch.await_lines(1).lines()[0], "^put\tw/a\t1")
        self.assertEqual(subscriber.await_lines(1).lines(), ["news\thello"])
        self.assertEqual((holder.stop(signal.SIGTERM), holder.errors()), (128 + signal.SIGTERM, ""))
        self.assertEqual(self.admin(self.n1, "lease", "list"), "")

    def test_streams_outlive_their_first_token_and_end_with_their_last(self) -> None:
        file, old, new = self.path / "token", self.new_token(), self.new_token()
        file.write_text(old)
        watch, subscriber, holder = self.start_streams(f"--token-file={file}")
        file.with_suffix(".new").write_text(new + "\n")
        file.with_suffix(".new").rename(file)
        self.revoke(old)
        self.assert_streams_go_on(watch, subscriber, holder)
        self.revoke(new)
        for stream in (watch, subscriber):
            self.assertNotEqual(stream.wait(), 0)
            self.assertIn("revoked", stream.errors())

    def test_streams_outlive_their_first_certificate(self) -> None:
        ca = types.SimpleNamespace(path=self.cert_file("ca.crt"), key_path=self.cert_file("ca.key"), is_root=True)
        brief = openssl_ca.Certificate(self.directory, "alice", ca, openssl_ca.CLIENT, seconds=8)
        streams = self.start_streams("--tls-cert=" + brief.path, "--tls-key=" + brief.key_path)
        for name, path in (("alice.key", brief.key_path), ("alice.crt", brief.path)):
            os.rename(shutil.copy(self.cert_file(name), path + ".new"), path)
        node.wait_until("the certificate has expired", lambda: time.time() > brief.expires)
        self.assert_streams_go_on(*streams)

    def test_a_submit_that_loses_its_token_does_not_look_like_a_refusal(self) -> None:
        token = self.new_token()
        pools = worker_pools_pb2_grpc.WorkerPoolServiceStub(self.connect(self.n1, token=token))
        call = pools.Submit.future(worker_pools_pb2.SubmitRequest(pool="jobs", tasks=[{}]), timeout=node.DEADLINE)
        node.wait_until("the task is queued", lambda: "jobs" in self.admin(self.n1, "pool", "workers"))
        self.revoke(token)
        self.assertEqual(call.code(), grpc.StatusCode.UNAUTHENTICATED)
        status = peer_pb2.StatusDetails.FromString(dict(call.trailing_metadata()).get("grpc-status-details-bin", b""))
        self.assertEqual([actor_pb2.CallError.FromString(detail.value).delivery for detail in status.details],
                         [actor_pb2.CallError.MAYBE_DELIVERED])


if __name__ == "__main__":
    claims.main()
