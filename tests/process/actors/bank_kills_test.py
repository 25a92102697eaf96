"""Stock gRPC clients transfer money in the bank example while its nodes get SIGKILL. Each transfer applies once."""

import argparse
import collections
import concurrent.futures
import json
import os
import random
import signal
import sys
import threading
import time

import claims
import grpc
import node
from troupe.actor.v1 import actor_pb2, actor_pb2_grpc

BANK = os.path.join(node.RUNFILES, "apps/examples/bank")
ACCOUNTS = [f"holder{number}" for number in range(12)]
OPENING_BALANCE = 10**15
CLIENTS = 6
# The progress that each client makes between two faults.
CALLS_PER_PHASE = 8
RETRIED = {
    grpc.StatusCode.UNAVAILABLE,
    grpc.StatusCode.UNKNOWN,
    grpc.StatusCode.DEADLINE_EXCEEDED,
    grpc.StatusCode.CANCELLED,
}
FAST_RECONNECT = [(f"grpc.{name}_reconnect_backoff_ms", 200) for name in ("initial", "max")]

ARGUMENTS = argparse.ArgumentParser(allow_abbrev=False)
ARGUMENTS.add_argument("--rounds", type=int, default=3, help="every third round kills all nodes")
ARGUMENTS.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 32))


class Customer:
    """A client that retries each call through any node until it succeeds, and adds up what it has transferred."""

    def __init__(self, stubs, seed):
        self.stubs = stubs
        self.random = random.Random(seed)
        self.id = self.random.randbytes(16)
        self.calls = 0
        self.retries = 0
        self.changes = collections.Counter()

    def make_call(self, account, message, **fields):
        self.calls += 1
        call = actor_pb2.Call(actor="account:" + account, message=message, json=json.dumps(fields))
        if self.random.random() < 0.5:
            call.request_id.CopyFrom(actor_pb2.CallId(client=self.id, sequence=self.calls, first_unacked=self.calls))
        else:
            call.idempotency_key = f"{self.id.hex()}/{self.calls}"
        return call

    def send(self, method, call):
        def attempt():
            try:
                return [getattr(self.random.choice(self.stubs), method)(call, timeout=3)]
            except grpc.RpcError as error:
                if error.code() not in RETRIED:
                    raise
                self.retries += 1
                return None

        return node.wait_until(f"{call.message} to {call.actor} succeeds", attempt)[0]

    def ask(self, account, message, **fields):
        return int(json.loads(self.send("Ask", self.make_call(account, message, **fields)).json)["balance"])

    def transfer(self):
        payer, payee = self.random.sample(ACCOUNTS, 2)
        # Amounts are so different that a lost and a repeated transfer cannot cancel out.
        transfer = {"to": payee, "amount": self.random.randrange(1, 10**9)}
        way = self.random.random()
        if way < 0.1:
            call = self.make_call(
                payer,
                "ScheduleTransfer",
                name=f"{self.id.hex()}/{self.calls}",
                delay_ms=self.random.randrange(1500),
                transfer=transfer,
            )
        else:
            call = self.make_call(payer, "Transfer", **transfer)
        method = "Tell" if way > 0.8 else "Ask"
        result = self.send(method, call)
        if self.random.random() < 0.2:  # as if the result had been lost
            repeated = self.send(method, call)
            assert method == "Tell" or repeated.json == result.json, f"{call} got {result} and then {repeated}"
        self.changes.update({payer: -transfer["amount"], payee: transfer["amount"]})

    def run(self, stop):
        while not stop.is_set():
            self.transfer()


class BankKillsTest(node.NodeTest):
    def connect(self, address):
        channel = grpc.insecure_channel(address, options=FAST_RECONNECT)
        self.addCleanup(channel.close)
        return actor_pb2_grpc.ActorServiceStub(channel)

    def await_progress(self, running):
        goals = {customer: customer.calls + CALLS_PER_PHASE for customer in running}

        def reached():
            for future in running.values():
                if future.done():
                    future.result()
            return all(customer.calls >= goal for customer, goal in goals.items())

        node.wait_until("all clients make progress", reached)

    def kill_and_restart(self, victims, running):
        addresses = {victim: victim.address for victim in victims}
        for victim in victims:
            victim.send(signal.SIGKILL)
        for victim in victims:
            victim.wait()
        if len(victims) == 1:
            self.await_progress(running)
        with concurrent.futures.ThreadPoolExecutor() as starts:
            list(starts.map(lambda victim: victim.start(listen=addresses[victim], program=BANK), victims))
        self.await_copies(victims[0])
        self.await_progress(running)

    def assert_balances(self, auditor, expected):
        end = time.monotonic() + node.DEADLINE
        while True:
            balances = {account: auditor.ask(account, "GetBalance") for account in ACCOUNTS}
            if balances == expected or time.monotonic() > end:
                break
        self.assertEqual(sum(balances.values()), OPENING_BALANCE * len(ACCOUNTS), "money is not conserved")
        self.assertEqual(balances, expected)

    def test_money_is_conserved_and_every_transfer_applies_once(self):
        print(f"seed {OPTIONS.seed}")
        chance = random.Random(OPTIONS.seed)
        nodes = self.start_cluster(program=BANK)
        self.await_copies(nodes[0])
        stubs = [self.connect(each.address) for each in nodes]
        auditor, *customers = (Customer(stubs, chance.random()) for _ in range(1 + CLIENTS))
        for account in ACCOUNTS:
            auditor.ask(account, "Deposit", amount=OPENING_BALANCE)

        stop = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            running = {customer: pool.submit(customer.run, stop) for customer in customers}
            try:
                self.await_progress(running)
                for number in range(1, OPTIONS.rounds + 1):
                    self.kill_and_restart(nodes if number % 3 == 0 else [chance.choice(nodes)], running)
            finally:
                stop.set()
        for future in running.values():
            future.result()
        retries = sum(customer.retries for customer in customers)
        print(f"{sum(customer.calls for customer in customers)} transfers, {retries} retries")
        self.assertGreater(retries, 0)

        expected = {
            account: OPENING_BALANCE + sum(customer.changes[account] for customer in customers) for account in ACCOUNTS
        }
        self.assert_balances(auditor, expected)
        # Messages between two accounts keep their order, so these arrive after any credit that is still on its way.
        for payer in ACCOUNTS:
            for payee in ACCOUNTS:
                auditor.ask(payer, "Transfer", to=payee, amount=1)
        self.assert_balances(auditor, expected)


if __name__ == "__main__":
    OPTIONS = ARGUMENTS.parse_args(sys.argv[1:])
    claims.main()
