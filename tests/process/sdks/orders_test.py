"""The order service of clients/examples/orders, in each language and from the installed package.

`./run gate --only=sdks` installs the SDKs below one directory, which also runs the example's unit tests, and passes it
in SDK_ROOT.
"""

import json
import os
import subprocess
from typing import Any

import claims
import grpc
import node

from troupe.actor.v1 import actor_pb2, virtual_pb2, virtual_pb2_grpc

TEA = {"item": "tea", "quantity": 2, "cents": 900}


class OrdersTest(node.NodeTest):
    def setUp(self) -> None:
        super().setUp()
        self.n1 = self.start_node("--shards=4")
        self.inspection = virtual_pb2_grpc.VirtualActorServiceStub(self.n1.channel)
        self.output = os.path.join(self.directory, "orders.log")

    def circumstances(self) -> str:
        return super().circumstances() + (node.read_text(self.output) if os.path.exists(self.output) else "")

    def start_service(self, language: str) -> subprocess.Popen[bytes]:
        with open(self.output, "wb") as output:
            service = subprocess.Popen([os.path.join(os.environ["SDK_ROOT"], language, "orders")], stdout=output,
                                       stderr=output, env=node.clean_environment(TROUPE_ENDPOINT=self.n1.address))
        self.addCleanup(service.wait)
        self.addCleanup(service.kill)
        node.wait_until("the service is ready", lambda: "ready" in node.read_text(self.output))
        return service

    def ask(self, actor: str, method: str, argument: Any = None) -> Any:
        call = actor_pb2.Call(actor=actor, message=method, json=None if argument is None else json.dumps(argument))
        return json.loads(self.n1.actors.Ask(call, timeout=node.DEADLINE).json)

    def tell(self, actor: str, method: str, argument: Any = None) -> None:
        call = actor_pb2.Call(actor=actor, message=method, json=None if argument is None else json.dumps(argument))
        self.n1.actors.Tell(call, timeout=node.DEADLINE)

    def await_order(self, order: str, status: str, available: int) -> None:
        node.wait_until(f"{order} is {status}", lambda: self.ask(order, "get")["status"] == status)
        node.wait_until(f"{available} are left", lambda: self.ask("stock:tea", "get") == {"available": available})

    def run_shop(self, language: str) -> None:
        service = self.start_service(language)
        self.ask("stock:tea", "restock", 10)
        self.assert_refused(grpc.StatusCode.INVALID_ARGUMENT,
                            lambda timeout: self.ask("order:bad", "place", {**TEA, "quantity": -1}))
        self.ask("order:large", "place", {**TEA, "quantity": 11})
        self.await_order("order:large", "cancelled", 10)
        self.ask("order:unpaid", "place", {**TEA, "pay_within_ms": 200})
        self.await_order("order:unpaid", "expired", 10)
        self.ask("order:declined", "place", TEA)
        self.await_order("order:declined", "reserved", 8)
        self.ask("order:declined", "pay", {"card": "declined"})
        self.await_order("order:declined", "cancelled", 10)

        self.ask("order:1", "place", TEA)
        self.await_order("order:1", "reserved", 8)
        self.tell("order:1", "ship")
        letters = virtual_pb2.ListDeadLettersRequest(actor="order:1")
        node.wait_until("the shipment is a dead letter",
                        lambda: self.inspection.ListDeadLetters(letters, timeout=node.DEADLINE).dead_letters)

        service.terminate()
        self.assertEqual(service.wait(node.DEADLINE), 0)
        self.tell("order:1", "pay", {"card": "visa"})
        self.start_service(language)
        self.await_order("order:1", "paid", 8)
        self.inspection.ReplayDeadLetters(virtual_pb2.ReplayDeadLettersRequest(actor="order:1", all=True),
                                          timeout=node.DEADLINE)
        self.await_order("order:1", "shipped", 8)
        self.assertEqual([self.ask(f"payment:{order}", "get")["charged"] for order in ("1", "declined")], [900, 0])

    def test_python(self) -> None:
        self.run_shop("python")

    def test_typescript(self) -> None:
        self.run_shop("typescript")


if __name__ == "__main__":
    claims.main()
