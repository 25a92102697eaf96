"""Programs that gevent has patched. It needs gevent, so only check.sh runs it."""

import os
import subprocess
import sys
import unittest

from troupe.testing import Node


@unittest.skipUnless(os.environ.get("TROUPE_NODE"), "TROUPE_NODE is not set")
class GeventTest(unittest.TestCase):
    def setUp(self):
        self.connect = f"import troupe; client = troupe.Client({self.enterContext(Node()).endpoint!r})"

    def run_program(self, *lines):
        code = "\n".join(["from gevent.monkey import patch_all", *lines])
        return subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, timeout=30)

    def test_calls_and_streams_fail_with_the_remedy_if_threads_are_patched(self):
        for start in (["patch_all()", self.connect], [self.connect, "patch_all()"]):
            for call in ("client.set('k', 'v')", "client.publish('t', 'm')", "client.subscribe('t', print)"):
                error = self.run_program(*start, call).stderr
                self.assertRegex(error, "FailedPreconditionError: .*gevent.*gthread")

    def test_calls_work_if_they_are_not(self):
        done = self.run_program("patch_all(thread=False)", self.connect, "print(client.increment('n'))")
        self.assertEqual((done.returncode, done.stdout), (0, "1\n"), done.stderr)


if __name__ == "__main__":
    unittest.main()
