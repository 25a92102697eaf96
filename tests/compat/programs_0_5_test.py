"""Runs the examples that release 0.5 added, built with today's libraries."""

import subprocess

import claims
import node


def output_of(example: str, *arguments: str) -> str:
    return subprocess.check_output([f"tests/compat/0.5/{example}", *arguments], text=True, timeout=node.DEADLINE)


class Release05ProgramsTest(node.NodeTest):
    def test_meters_adds_up_and_traces_what_is_published(self) -> None:
        output = output_of("meters")
        self.assertRegex(output, r"\d+ \(cause \d+\): .* handled .*Published")
        self.assertEqual(output.splitlines()[-1], "kitchen used 10")

    def test_order_events_bills_one_order_in_each_run(self) -> None:
        address = self.start_node().address
        for run in (1, 2):
            self.assertEqual(output_of("order_events", address), f'invoice for order 17\nOK {{"billed":{run}}}\n')


if __name__ == "__main__":
    claims.main()
