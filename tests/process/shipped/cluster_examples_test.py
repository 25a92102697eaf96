"""The examples of apps/examples that run on a cluster, each in several processes."""

import json
import os
import re
import subprocess

import claims
import grpc
import node
from troupe.actor.v1 import actor_pb2

EXAMPLES = os.path.join(node.RUNFILES, "apps/examples")


def ask(through, actor, message, on="", **fields):
    call = actor_pb2.Call(actor=actor, node=on, message=message, json=json.dumps(fields))
    return json.loads(through.actors.Ask(call, timeout=node.DEADLINE).json or "{}")


def await_name(through, actor, holder):
    def resolves():
        try:
            return through.actors.Lookup(actor_pb2.LookupRequest(actor=actor), timeout=node.DEADLINE).node == holder
        except grpc.RpcError:
            return False

    node.wait_until(f"{through.name} finds {actor} on {holder}", resolves)


def await_output(printer, pattern):
    node.wait_until(f"{printer.name} prints {pattern!r}", lambda: re.search(pattern, printer.output(), re.MULTILINE))


class ClusterExamplesTest(node.NodeTest):
    def start_example(self, example, name, *flags, join=None):
        joining = ["--join=" + join.address] if join else []
        program = os.path.join(EXAMPLES, example)
        return self.start_node(*flags, *joining, name=name, program=program, listen=node.lasting_address())

    def test_the_calculator_answers_through_a_plain_node_and_an_embedded_one(self):
        host = self.start_example("calculator", "n1")
        plain = self.start_node("--join=" + host.address, name="n2")
        await_name(plain, "calculator", "n1")
        self.assertEqual(ask(plain, "calculator", "Add", n=5), {"value": 5})
        self.assertEqual(ask(plain, "calculator", "Subtract", n=7), {"value": -2})
        self.assertEqual(ask(plain, "calculator", "GetValue"), {"value": -2})

        command = [os.path.join(EXAMPLES, "embedded_node"), os.path.join(self.directory, "embedded"), plain.address]
        done = subprocess.run(command, capture_output=True, text=True, timeout=node.DEADLINE)
        self.assertEqual((done.returncode, done.stdout), (0, "the value is -2\n"), done.stderr)

    def test_the_pinger_loses_its_peer_and_finds_it_again_after_a_restart(self):
        ponger = self.start_example("ping_pong", "n1")
        pinger = self.start_example("ping_pong", "n2", "--peer=n1", join=ponger)
        await_output(pinger, r"^pong 2 from n1$")
        self.assertNotIn("lost", pinger.output())

        ponger.kill()
        ponger.start(listen=ponger.address, program=os.path.join(EXAMPLES, "ping_pong"))
        await_output(pinger, r"^lost n1\n(.*\n)*pong \d+ from n1$")

    def start_user_store(self):
        host = self.start_example("user_store", "n1")
        other = self.start_example("user_store", "n2", join=host)
        await_name(other, "users", "n1")
        return host, other

    def assert_rejected(self, code, says, *call, **fields):
        with self.assertRaises(grpc.RpcError) as caught:
            ask(*call, **fields)
        self.assertEqual(caught.exception.code(), code)
        self.assertIn(says, caught.exception.details())

    def test_users_are_created_read_updated_and_deleted_from_another_node(self):
        _, other = self.start_user_store()
        ada = {"id": 1, "name": "Ada", "email": "ada@example.com"}
        self.assertEqual(ask(other, "users", "CreateUser", name="Ada", email="ada@example.com"), ada)
        self.assertEqual(ask(other, "users", "GetUser", id=1), ada)
        self.assertEqual(ask(other, "users", "UpdateUser", id=1, email=""), {**ada, "email": ""})
        self.assert_rejected(grpc.StatusCode.INVALID_ARGUMENT, "needs a name", other, "users", "CreateUser")
        self.assert_rejected(grpc.StatusCode.INVALID_ARGUMENT, "at most 256 bytes", other, "users", "UpdateUser",
                             id=1, name="x" * 257)
        self.assertEqual(ask(other, "users", "GetUser", id=1), {**ada, "email": ""})
        self.assertEqual(ask(other, "users", "DeleteUser", id=1), {})
        for message in ("GetUser", "UpdateUser", "DeleteUser"):
            self.assert_rejected(grpc.StatusCode.NOT_FOUND, "no user has the id 1", other, "users", message, id=1)

    def test_the_user_store_is_bounded_and_its_successor_starts_empty(self):
        host, other = self.start_user_store()
        for number in range(1000):
            ask(host, "users", "CreateUser", name=f"user {number}")
        self.assert_rejected(grpc.StatusCode.RESOURCE_EXHAUSTED, "is full", other, "users", "CreateUser", name="x")
        self.assertRegex(host.http("/metrics")[2].decode(), r"(?m)^user_store_users(\{.*\})? 1000$")

        self.assertEqual(host.stop()[0], 0)
        await_name(other, "users", "n2")
        self.assert_rejected(grpc.StatusCode.NOT_FOUND, "no user has the id 1", other, "users", "GetUser", id=1)

    def test_the_room_announces_a_guest_whose_node_dies_and_moves_when_its_own_node_stops(self):
        ada = self.start_example("chat", "ada")
        await_output(ada, r"^\* ada joined$")
        bob = self.start_example("chat", "bob", join=ada)
        eve = self.start_example("chat", "eve", join=ada)
        for guest in (bob, eve):
            await_output(ada, rf"^\* {guest.name} joined$")

        ask(bob, "guest", "Say", on="bob", text="hello\x1b[2J")
        for guest in (ada, bob, eve):
            await_output(guest, r"^bob: hello\\033\[2J$")

        eve.kill()
        for guest in (ada, bob):
            await_output(guest, r"^\* eve is gone$")

        ada.stop()
        await_output(bob, r"^\* eve is gone\n(.*\n)*\* bob joined$")
        ask(bob, "guest", "Say", on="bob", text="anybody?")
        await_output(bob, r"^bob: anybody\?$")

    def start_three(self, example):
        first = self.start_example(example, "n1")
        nodes = [first, *(self.start_example(example, name, join=first) for name in ("n2", "n3"))]
        self.await_copies(first)
        return nodes

    def kill_owner(self, nodes, actor, query):
        """Returns a node that is still up."""
        owner = nodes[0].actors.Ask(actor_pb2.Call(actor=actor, message=query), timeout=node.DEADLINE).node
        next(each for each in nodes if each.name == owner).kill()
        return next(each for each in nodes if each.name != owner)

    def test_the_bank_keeps_its_transfers_when_an_owner_is_killed(self):
        nodes = self.start_three("bank")
        self.assertEqual(ask(nodes[0], "account:ada", "Deposit", amount=100), {"balance": "100"})
        self.assert_rejected(grpc.StatusCode.FAILED_PRECONDITION, "insufficient funds", nodes[1], "account:ada",
                             "Transfer", to="bob", amount=101)
        ask(nodes[1], "account:ada", "ScheduleTransfer", name="rent", delay_ms=500, transfer={"to": "bob", "amount": 5})
        ask(nodes[2], "account:ada", "Transfer", to="bob", amount=30)

        survivor = self.kill_owner(nodes, "account:ada", "GetBalance")
        node.wait_until("bob has both", lambda: ask(survivor, "account:bob", "GetBalance") == {"balance": "35"})
        self.assertEqual(ask(survivor, "account:ada", "GetBalance"), {"balance": "65"})

    def test_orders_complete_or_are_undone_when_an_owner_is_killed(self):
        nodes = self.start_three("orders")
        ask(nodes[0], "stock:tea", "Restock", quantity=10)
        ask(nodes[1], "order:1", "PlaceOrder", item="tea", quantity=2, cents=900, address="1 Main St")
        ask(nodes[2], "order:2", "PlaceOrder", item="tea", quantity=3, cents=1350)

        survivor = self.kill_owner(nodes, "order:2", "GetSagaStatus")
        node.wait_until("the orders end", lambda: [
            ask(survivor, order, "GetSagaStatus")["phase"] for order in ("order:1", "order:2")
        ] == ["COMPLETED", "COMPENSATED"])
        self.assertEqual(ask(survivor, "payment:2", "GetPayment"), {"charged": 1350, "refunded": 1350})
        node.wait_until("the sale counts", lambda: ask(survivor, "sales:all", "GetSales") == {"sold": {"tea": 2}})
        self.assertEqual(ask(survivor, "stock:tea", "GetStock"), {"available": 8, "reserved": {}})

        self.assertTrue(ask(survivor, "sales:all", "RebuildProjection")["rebuilding"])
        node.wait_until("it is rebuilt", lambda: not ask(survivor, "sales:all", "GetProjectionStatus")["rebuilding"])
        self.assertEqual(ask(survivor, "sales:all", "GetProjectionStatus")["rebuild_error"], "")
        self.assertEqual(ask(survivor, "sales:all", "GetSales"), {"sold": {"tea": 2}})


if __name__ == "__main__":
    claims.main()
