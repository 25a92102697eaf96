"""The example of the gRPC reference, built and run by the page's own commands."""

import concurrent.futures
import os
import re
import subprocess
from pathlib import Path

import grpc

import claims
import node

PAGE = "docs/reference/grpc.md"


def first_block(language: str) -> str:
    return re.search(rf"^```{language}\n(.*?)^```", node.read_text(PAGE), re.MULTILINE | re.DOTALL)[1]


class LossyProxy(grpc.GenericRpcHandler):
    """Forwards all calls, but replaces the first successful response to each write with UNAVAILABLE."""

    def __init__(self, channel: grpc.Channel):
        self._channel = channel
        self.writes_to_lose = {"Grant", "Set", "Txn"}

    def service(self, handler_call_details):
        path = handler_call_details.method
        method = path.rpartition("/")[2]

        # On the wire, a unary call is a stream with one response.
        def forward(request, context):
            call = self._channel.unary_stream(path)(request, timeout=node.DEADLINE)
            context.add_callback(call.cancel)
            try:
                for response in call:
                    if method in self.writes_to_lose:
                        self.writes_to_lose.remove(method)
                        context.abort(grpc.StatusCode.UNAVAILABLE, "the response was lost")
                    yield response
            except grpc.RpcError as error:
                context.set_trailing_metadata(error.trailing_metadata() or ())
                context.abort(error.code(), error.details())

        return grpc.unary_stream_rpc_method_handler(forward)


class GrpcExampleTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node()
        self.clone = Path(self.directory, "clone")
        self.clone.mkdir()
        (self.clone / "proto").symlink_to(os.path.join(node.RUNFILES, "proto"))
        (self.clone / "status.proto").write_text(first_block("proto"))
        (self.clone / "client.py").write_text(first_block("python"))

    def assert_prints_its_comments(self, address: str) -> None:
        installation, commands = first_block("sh").split("\n", 1)
        self.assertIn("apt-get install", installation)
        self.assertIn("127.0.0.1:7101", commands)
        output = subprocess.check_output(["bash", "-ec", commands.replace("127.0.0.1:7101", address)], cwd=self.clone,
                                         env=node.clean_environment(), text=True, timeout=node.DEADLINE)
        expected = re.findall(r"^ *print\(.*\)  # (.*)$", first_block("python"), re.MULTILINE)
        self.assertTrue(expected)
        self.assertEqual(output.splitlines(), expected)

    def test_it_prints_what_the_page_says_each_time(self) -> None:
        self.assert_prints_its_comments(self.n1.address)
        self.assert_prints_its_comments(self.n1.address)

    def test_its_writes_apply_once_although_their_responses_are_lost(self) -> None:
        proxy = LossyProxy(self.n1.channel)
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(4), handlers=[proxy])
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        self.addCleanup(server.stop, None)
        self.assert_prints_its_comments(f"127.0.0.1:{port}")
        self.assertEqual(proxy.writes_to_lose, set())


if __name__ == "__main__":
    claims.main()
