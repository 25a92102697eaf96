"""Runs the examples that release 0.4 added or changed, built with today's libraries."""

import os
import pathlib
import subprocess
import unittest

import claims
import node


class Release04ProgramsTest(node.NodeTest):
    def output_of(self, example: str, *arguments: str) -> str:
        done = subprocess.run([f"tests/compat/0.4/{example}", *arguments], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=node.DEADLINE, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_line_count_counts_a_mapped_file(self) -> None:
        file = pathlib.Path(self.directory, "lines")
        file.write_text("a line\n" * 1001)
        self.assertEqual(self.output_of("line_count", str(file)), "1001 lines\n")

    @unittest.skipIf(len(os.sched_getaffinity(0)) < 2, "needs two CPUs")
    def test_pinned_workers_runs_its_actor_on_the_given_cpu(self) -> None:
        cpu = max(os.sched_getaffinity(0))
        self.assertEqual(self.output_of("pinned_workers", str(cpu)), f"the quoter runs on CPU {cpu}\n")

    def test_visits_counts(self) -> None:
        self.assertEqual(self.output_of("visits", self.start_node().address), "Ada Lovelace had 100 visits\n")


if __name__ == "__main__":
    claims.main()
