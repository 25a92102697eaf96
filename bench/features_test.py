#!/usr/bin/env python3
"""Tests the parts of ./run bench features that need no server."""

import unittest

from features import cli_clients, workloads
from features.clients import CLIENTS, INTERFACES
from features.jobs import Job, Output, Step, WrongResult, deal
from features.results import Row, Sample, Samples, compare
from features.tables import format_page_table, format_rows

WORKLOADS = {workload.name: workload for workload in workloads.WORKLOADS}


def output_of(replies: dict[Step, object]) -> Output:
    return Output({step.id: {"ok": reply} for step, reply in replies.items()})


class ChecksTest(unittest.TestCase):
    def test_a_reply_may_have_more_fields_than_expected(self) -> None:
        step = Step("batch_get", {"entries": [{"value": "a"}]})
        output = output_of({step: {"entries": [{"value": "a", "version": "7"}]}})
        output.check([step])
        self.assertEqual(output.reply(step)["entries"][0]["version"], "7")

    def test_a_wrong_or_missing_reply_fails(self) -> None:
        step = Step("batch_get", {"entries": [{"value": "a"}]})
        wrong = [None, {"entries": []}, {"entries": [{"value": "b"}]}, {"entries": [{"value": "a"}] * 2}]
        outputs = [Output(), Output({step.id: {"error": {}}}), *(output_of({step: reply}) for reply in wrong)]
        for output in outputs:
            with self.subTest(output), self.assertRaises(WrongResult):
                output.check([step])

    def test_fencing_tokens_must_rise_and_differ(self) -> None:
        job = workloads.locks(2, 1, "a", 4)
        locks = [step for script in job.scripts for step in script if step.op == "lock"]

        def check(*tokens: int) -> None:
            job.check(output_of({step: {"token": str(token)} for step, token in zip(locks, tokens, strict=True)}))

        check(1, 3, 2, 4)
        self.assertRaises(WrongResult, check, 3, 1, 2, 4)
        self.assertRaises(WrongResult, check, 1, 3, 2, 3)

    def test_messages_must_all_arrive_in_order(self) -> None:
        job = workloads.pubsub("a", 3)
        events = [{"data": data} for data in job.scripts[0][0].command["data"]]
        job.check(Output(events={job.setup[0].id: events}))
        for wrong in (events[1:], events[::-1], events + events[:1]):
            self.assertRaises(WrongResult, job.check, Output(events={job.setup[0].id: wrong}))

    def test_both_clis_listings_give_the_same_tally(self) -> None:
        expected = {"count": 2, "bytes": 5, "key": workloads.encode("b"), "value": workloads.encode("XYZ")}
        self.assertEqual(cli_clients.parse_entries(3, b"a\tVW\t1\nb\tXYZ\t2\n"), expected)
        self.assertEqual(cli_clients.parse_entries(2, b"a\nVW\nb\nXYZ\n"), expected)


class WorkloadsTest(unittest.TestCase):
    def offering(self, name: str) -> list[str]:
        features = WORKLOADS[name].make("a", 1).features()
        return [interface.name for interface in INTERFACES if features <= interface.offers]

    def test_a_workload_runs_where_it_is_offered(self) -> None:
        self.assertEqual(self.offering("get"), [interface.name for interface in INTERFACES])
        self.assertEqual(self.offering("count"), ["cli"])
        self.assertEqual(self.offering("lock_32"), ["cpp", "go", "python", "python-sync", "typescript"])
        self.assertNotIn("http", self.offering("get_64"))
        self.assertEqual([name for name in WORKLOADS if not self.offering(name)], [])

    def test_callers_get_their_turns_in_rotation(self) -> None:
        a, b, c, d = (Step("get") for _ in range(4))
        self.assertEqual(deal([[a, b], [c], [d]], 2), [[a, b, d], [c]])
        self.assertEqual(Job(deal([[a]], 2), 1).features(), {"get", "callers"})

    def test_a_prefix_of_the_stock_has_exactly_its_keys(self) -> None:
        keys = workloads.keys_of(workloads.STOCK, workloads.STOCK_KEYS)
        for count in (1000, 10_000, 100_000):
            prefix = workloads.stock_prefix(count)
            self.assertEqual([key for key in keys if key.startswith(prefix)], keys[:count])


def samples(rate: float, growth: float = 10) -> Samples:
    return Samples([Sample(10, 1, 0.5, 0.5)], [Sample(100, 100 / rate, growth - 1, 1)])


class TablesTest(unittest.TestCase):
    def setUp(self) -> None:
        self.comparisons = compare(
            [
                Row(WORKLOADS["ask"], CLIENTS["go"], samples(4000), None, None),
                Row(WORKLOADS["ask"], CLIENTS["dart"], samples(1000), None, None),
                Row(WORKLOADS["get"], CLIENTS["go"], samples(300), CLIENTS["clientv3"], samples(100)),
                Row(WORKLOADS["lock"], CLIENTS["go"], samples(400, growth=13), CLIENTS["clientv3"], samples(100)),
                Row(WORKLOADS["lock"], CLIENTS["python"], samples(25), CLIENTS["aetcd"], samples(50)),
            ]
        )

    def test_the_worst_gap_to_another_system_comes_first(self) -> None:
        lines = format_rows(self.comparisons).splitlines()[1:6]
        self.assertEqual(
            [" ".join(line.split()[:4]) for line in lines],
            [
                "lock python aetcd 0.50",
                "get go clientv3 3.00",
                "lock go clientv3 4.00",
                "ask dart go 0.25",
                "ask go go 1.00",
            ],
        )
        self.assertEqual([line[-20:] for line in lines if "over" in line], ["over the limit: 13.0"])

    def test_the_page_has_a_line_for_each_workload_with_its_losses_in_bold(self) -> None:
        self.assertEqual(
            format_page_table(self.comparisons, "small").splitlines()[2:],
            [
                "| Take and release a lock | etcd |  |  |  | 4.00 | **0.50** |  |  |  | **13.0** |",
                "| Get, one caller | etcd |  |  |  | 3.00 |  |  |  |  | 10.0 |",
                "| Ask a durable actor, one caller | Go: 4,000/s |  |  |  | 1.00 |  |  |  | 0.25 | 10.0 |",
                "",
                "Machine: small.",
            ],
        )


if __name__ == "__main__":
    unittest.main()
