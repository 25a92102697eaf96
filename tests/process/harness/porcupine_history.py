"""Runs tests/porcupine, whose path is in PORCUPINE, on the histories of real nodes."""

import os
import subprocess

from coordination_history import write_history
from coordination_nemesis import NemesisTest

LINEARIZABLE, VIOLATION, BAD_INPUT, UNDECIDED = range(4)
CLIENTS = 8


def check(directory, records, timeout="60s"):
    """Returns the checker's exit code and output."""
    os.makedirs(directory, exist_ok=True)
    write_history(os.path.join(directory, "history.jsonl"), records)
    run = subprocess.run([os.environ["PORCUPINE"], "-timeout=" + timeout, "history.jsonl"], cwd=directory, text=True,
                         stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=600, check=False)
    return run.returncode, run.stdout


class HistoryTest(NemesisTest):
    def output_directory(self, name):
        return os.path.join(os.environ.get("TEST_UNDECLARED_OUTPUTS_DIR", self.directory), name)

    def assert_verdict(self, expected, name, records):
        code, output = check(self.output_directory(name), records)
        print(output, end="")
        self.assertEqual(code, expected, output)

    def finish(self, clients):
        """Stops the clients, and returns their records. Faults must have left some outcomes unknown."""
        self.stop(clients)
        records = [record for each in clients for record in each.recorder.records]
        unknown = sum(record["reply"] is None for record in records)
        print(f"{len(records)} operations, {unknown} with an unknown outcome")
        self.assertGreater(len(records), 1000)
        self.assertGreater(unknown, 0)
        return records
