"""Runs released_sdk_load.py beside a test."""

import pathlib
import subprocess
import sys

import node


class ReleasedSdkLoad:
    def __init__(self, test, sdk, nodes):
        """`sdk` is the directory that has the release's Python package."""
        command = [sys.executable, pathlib.Path(__file__).with_name("released_sdk_load.py"),
                   ",".join(each.address for each in nodes)]
        self._test = test
        self._process = test.enterContext(subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0,
            env=node.clean_environment(PYTHONPATH=sdk)))
        test.addCleanup(self._process.kill)

    def await_progress(self):
        """Fails if any request has failed so far, or a workload stalls."""
        self._test.assertIsNone(self._process.poll(), "the load has failed, and has printed why")
        self._process.stdin.write(b"\n")
        self._test.assertEqual(self._process.stdout.readline(), b"ok\n")

    def close(self):
        """Ends the load, after a last check that no request has failed."""
        self.await_progress()
        self._process.kill()
        self._process.wait()
