"""Runs the examples that release 0.3 added, built with today's libraries."""

import json
import os
import subprocess
from typing import Any

import claims
import grpc
import node
from troupe.actor.v1 import actor_pb2

EXAMPLES = os.path.join(node.RUNFILES, "tests/compat/0.3")


def ask(through: node.Node, actor: str, message: str, on: str = "", **fields: object) -> Any:
    call = actor_pb2.Call(actor=actor, node=on, message=message, json=json.dumps(fields))
    return json.loads(through.actors.Ask(call, timeout=node.DEADLINE).json or "{}")


def await_name(through: node.Node, actor: str) -> None:
    def resolves() -> bool:
        try:
            return bool(through.actors.Lookup(actor_pb2.LookupRequest(actor=actor), timeout=node.DEADLINE).node)
        except grpc.RpcError:
            return False

    node.wait_until(f"{through.name} finds {actor}", resolves)


def await_line(printer: node.Node, line: str) -> None:
    node.wait_until(f"{printer.name} prints {line!r}", lambda: line in printer.output().splitlines())


class Release03ProgramsTest(node.NodeTest):
    def output_of(self, example: str, *arguments: str) -> list[str]:
        done = subprocess.run([os.path.join(EXAMPLES, example), *arguments], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=node.DEADLINE, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.splitlines()

    def start_example(self, example: str, *flags: str, name: str = "n1") -> node.Node:
        return self.start_node(*flags, name=name, program=os.path.join(EXAMPLES, example))

    def test_shop_runs_out_of_stock(self) -> None:
        self.assertEqual(self.output_of("shop"),
                         ["items in the cart: 1", "items in the cart: 2", "NOT_FOUND: out of stock"])

    def test_supervision_tree_restarts_the_adder(self) -> None:
        lines = self.output_of("supervision_tree")
        self.assertEqual(lines[:3], ["adder: started", "adder: restarting", "adder: started"])
        self.assertEqual(lines[-1], "add 5: 5")

    def test_job_runner_claims_a_job(self) -> None:
        self.assertEqual(self.output_of("job_runner", self.start_node().address),
                         ["run 1", "{jobs}/running/report started", "{jobs}/running/report ended"])

    def test_calculator_answers_an_embedded_node(self) -> None:
        host = self.start_example("calculator")
        await_name(host, "calculator")
        self.assertEqual(ask(host, "calculator", "Add", n=5), {"value": 5})
        self.assertEqual(self.output_of("embedded_node", os.path.join(self.directory, "embedded"), host.address),
                         ["the value is 5"])

    def test_ping_pong_crosses_nodes(self) -> None:
        ponger = self.start_example("ping_pong")
        pinger = self.start_example("ping_pong", "--peer=n1", "--join=" + ponger.address, name="n2")
        await_line(pinger, "pong 2 from n1")

    def test_user_store_keeps_a_user(self) -> None:
        host = self.start_example("user_store")
        await_name(host, "users")
        ask(host, "users", "CreateUser", name="Ada", email="ada@example.com")
        self.assertEqual(ask(host, "users", "GetUser", id=1), {"id": 1, "name": "Ada", "email": "ada@example.com"})

    def test_chat_relays_a_line(self) -> None:
        ada = self.start_example("chat", name="ada")
        await_line(ada, "* ada joined")
        ask(ada, "guest", "Say", on="ada", text="hello")
        await_line(ada, "ada: hello")

    def test_bank_transfers(self) -> None:
        host = self.start_example("bank")
        ask(host, "account:ada", "Deposit", amount=100)
        ask(host, "account:ada", "Transfer", to="bob", amount=30)
        node.wait_until("bob has it", lambda: ask(host, "account:bob", "GetBalance") == {"balance": "30"})
        self.assertEqual(ask(host, "account:ada", "GetBalance"), {"balance": "70"})

    def test_orders_completes_a_saga_and_projects_it(self) -> None:
        host = self.start_example("orders")
        ask(host, "stock:tea", "Restock", quantity=10)
        ask(host, "order:1", "PlaceOrder", item="tea", quantity=2, cents=900, address="1 Main St")
        node.wait_until("the order ends", lambda: ask(host, "order:1", "GetSagaStatus")["phase"] == "COMPLETED")
        node.wait_until("the sale counts", lambda: ask(host, "sales:all", "GetSales") == {"sold": {"tea": 2}})


if __name__ == "__main__":
    claims.main()
