"""Without flags, the CLI gives a program a complete and exact answer, from one point in time."""

import concurrent.futures
import json
import subprocess
import time

import claims
import node
from cli_jobs import NO, REFUSED, USAGE, CliJobsTest
from websocket_client import PUBSUB, WebSocket

from troupe.kv.v1 import kv_pb2


class WholeAnswersTest(CliJobsTest):
    def fill(self, keys: list[str], value: str) -> None:
        self.cli("import", "-", stdin="".join(json.dumps({"key": key, "value": value}) + "\n" for key in keys))

    def transfer(self, source: str, target: str) -> None:
        steps = [{"increment": {"key": key.encode(), "by": by}} for key, by in ((source, -30), (target, 30))]
        self.n1.kv.Txn(kv_pb2.TxnRequest(success=steps), timeout=node.DEADLINE)


class OneMomentTest(WholeAnswersTest):
    def test_a_transfer_during_a_listing_does_not_change_its_sum(self) -> None:
        accounts = [f"bank/{i:040}" for i in range(6000)]
        self.fill(accounts, "100")
        for words in (["export"], ["list", "-o", "json"], ["scan", "-o", "json"]):
            with self.subTest(words), subprocess.Popen(
                [node.CLI, *words], stdout=subprocess.PIPE, env=self.environment
            ) as process:
                assert process.stdout
                # The pipe is too small for the rest, so the command waits for this reader.
                lines = [process.stdout.readline()]
                self.transfer(accounts[0], accounts[-1])
                lines += process.stdout.readlines()
                self.assertEqual(process.wait(node.DEADLINE), 0)
                self.assertEqual(sum(int(json.loads(line)["value"]) for line in lines), 100 * len(accounts))

    def test_what_one_point_in_time_cannot_give_names_the_flag(self) -> None:
        self.cli("export", "--after=x", code=USAGE, says="--no-snapshot")
        keys = [f"k{i}" for i in range(1001)]
        self.fill(keys, "v")
        self.cli("get", *keys, code=REFUSED, says="--no-snapshot")
        self.assertEqual(len(self.objects("get", *keys, "--no-snapshot")), len(keys))

    def test_concurrent_commands_succeed_and_see_their_own_writes(self) -> None:
        # The small node has places for only four scans, and each listing takes several messages.
        self.environment["TROUPE_ENDPOINT"] = self.start_node("--shards=4", "--memory=256MiB", name="small").address
        self.environment["TROUPE_TIMEOUT"] = "15s"
        self.fill([f"a/{i}" for i in range(2500)], "v")

        def write_and_read(number: int) -> None:
            for key in (f"own/{number}/1", f"own/{number}/2"):
                self.cli("set", key, "v")
                if number % 2:
                    self.assertEqual(self.cli("count", f"own/{number}/"), key[-1] + "\n")
                else:
                    keys = self.cli("list", "--keys-only").splitlines()
                    self.assertIn(key, keys)
                    self.assertEqual(sum(each.startswith("a/") for each in keys), 2500)

        with concurrent.futures.ThreadPoolExecutor(48) as threads:
            list(threads.map(write_and_read, range(48)))

    def test_a_count_that_takes_a_shard_several_steps_has_each_key_once(self) -> None:
        # A shard counts 32 MiB in a step, and then lists up to 1,000 keys.
        self.fill([f"a/{{large}}{i}" for i in range(70)], "v" * 1_000_000)
        self.fill([f"a/{{large}}3/{i}" for i in range(2500)] + [f"a/{i}" for i in range(100)] + ["b"], "v")
        for flags in ([], ["--no-snapshot"]):
            self.assertEqual(self.cli("count", "a/", *flags), "2670\n")

    def test_a_scan_keeps_its_snapshot_when_the_others_end(self) -> None:
        self.fill([f"a/{i}" for i in range(8000)], "v" * 2000)
        request = kv_pb2.ScanRequest(snapshot=True, message_timeout_ms=30_000)
        # The others arrive while the first scan takes its snapshot, so they share the next one.
        self.n1.pause()
        alone, slow, cancelled, quick = (self.n1.kv.Scan(request, timeout=2 * node.DEADLINE) for _ in range(4))
        self.n1.resume()
        alone.cancel()
        first = len(next(slow).entries)
        next(cancelled)
        cancelled.cancel()
        self.assertEqual(sum(len(each.entries) for each in quick), 8000)
        self.cli("set", "z", "later")
        # Within three seconds, the node notices that the other scans have ended.
        until = time.monotonic() + 3.5
        while time.monotonic() < until:
            self.assertEqual(self.cli("count", "z"), "1\n")
        self.assertEqual(first + sum(len(each.entries) for each in slow), 8000)


class CompleteTest(WholeAnswersTest):
    def test_only_a_table_of_keys_has_a_limit(self) -> None:
        self.fill([f"k{i}" for i in range(250)], "v")
        self.assertEqual(len(self.objects("list")), 250)
        self.assertEqual(len(self.cli("list").splitlines()), 250)
        self.assertEqual(len(self.cli("list", "-o", "table", says="100 shown").splitlines()), 1 + 100)

    def test_only_a_table_of_actors_has_a_limit(self) -> None:
        self.cli(stdin="".join(f'ask counter:{i} Add {{"n":1}}\n' for i in range(120)))
        self.assertEqual(len(self.objects("actor", "list", "counter")), 120)
        self.cli("actor", "list", "counter", "-o", "table", says="100 shown")

    def test_only_a_table_of_events_has_a_limit(self) -> None:
        endpoint = "--endpoint=" + self.start_node("--shards=32", name="many").address
        node.wait_until("there are many events", lambda: len(self.objects(endpoint, "events", "--limit=100")) > 20)
        numbers = [int(each["number"]) for each in self.objects(endpoint, "events")]
        self.assertGreater(len(numbers), 20)
        self.assertCountEqual(numbers, range(1, len(numbers) + 1))
        self.assertEqual(len(self.cli(endpoint, "events", "-o", "table").splitlines()), 1 + 20)

    def test_lease_show_has_all_keys(self) -> None:
        lease = self.cli("lease", "grant", "1h").strip()
        keys = [f"{{t}}{i:04}" for i in range(1100)]
        for part in (keys[:600], keys[600:]):
            puts = [{"op": "set", "key": key, "value": "", "lease": lease} for key in part]
            self.cli("txn", "-", stdin=json.dumps({"then": puts}))
        self.cli("set", "other", "1")
        self.assertEqual(self.cli("lease", "show", lease).splitlines()[1:], keys)
        self.assertEqual([each.get("lease") for each in self.objects("get", keys[0], "other")], [lease, None])

    def test_subscriptions_has_all_of_a_node(self) -> None:
        # This node has to ask the other one for each page.
        n2 = self.start_node("--join=" + self.n1.address, name="n2")
        socket = WebSocket(self, self.n1.http_address).hello()

        def listed() -> list[str]:
            return sorted(each["pattern"] for each in self.objects("--endpoint=" + n2.address, "subscriptions"))

        patterns = [f"topic{i:04}" for i in range(1010)]
        calls = [socket.start(PUBSUB + "Subscribe", {"open": {"pattern": pattern}}) for pattern in patterns]

        def all_are_listed() -> bool:
            socket.send(*({"id": call, "message": {}} for call in calls))  # heartbeats
            return listed() == patterns

        node.wait_until("all subscriptions are listed", all_are_listed)


class ExactTest(WholeAnswersTest):
    def test_get_into_a_pipe_prints_the_stored_bytes(self) -> None:
        config = '{\n\t"path": "C:\\\\temp"\n}'
        self.cli("set", "config", "-", stdin=config)
        self.assertEqual(self.cli("get", "config"), config + "\n")
        self.assertEqual(self.cli("get", "config", "-o", "plain"), r'{\n\t"path": "C:\\\\temp"\n}' + "\n")

    def test_a_withdrawal_compares_the_balance_as_a_number(self) -> None:
        self.cli("set", "bank/ada", "9")
        withdraw = ["--then", "incr bank/ada -30", "--then", "incr bank/alan 30"]
        self.cli("txn", "--if", "value bank/ada > 29", *withdraw, code=USAGE, says="write number")
        self.cli("txn", "--if", "number bank/ada > 29", *withdraw, code=NO)
        self.cli("txn", "--if", "bytes bank/ada > 29")
        self.cli("set", "bank/ada", "100")
        self.cli("txn", "--if", "number bank/ada > 29", "--if", "number bank/alan = 0", *withdraw)
        self.assertEqual(self.cli("get", "bank/ada", "bank/alan"), "bank/ada\t70\nbank/alan\t30\n")

    def test_a_decimal_is_not_ordered_as_bytes_by_mistake(self) -> None:
        self.cli("set", "n", "100")
        for decimal in ("29.5", "-0.5", ".5", "29."):
            self.cli("txn", "--if", f"value n > {decimal}", code=USAGE, says="10 is less than 9")
            test = {"key": "n", "op": "<", "value": decimal}
            self.cli("txn", "-", stdin=json.dumps({"if": [test]}), code=USAGE, says="10 is less than 9")
        for text in ("bytes n < 29.5", "value n != 29.5", "value n > 1.2.3", "value n > ."):
            self.cli("txn", "--if", text)

    def test_a_value_that_is_no_number_runs_neither_branch_in_any_shard(self) -> None:
        self.cli("set", "price", "9.5")
        writes = [f"--{branch}=set k{i} 1" for branch in ("then", "else") for i in range(8)]
        for operations in ([], ["--then=get k0", "--then=get k1", "--then=get k2"], writes):
            self.cli("txn", "--if", "number price < 10", *operations, code=REFUSED, says="not an integer")
        self.assertEqual(self.cli("list", "--keys-only"), "price\n")


if __name__ == "__main__":
    claims.main()
