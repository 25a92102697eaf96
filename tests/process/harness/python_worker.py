"""Runs the actors of a few lines of Python in a worker process. A test that uses it needs //clients:python_sdk."""

import os
import subprocess
import sys
import tempfile

import node


def start(test, at, actors, concurrency=None, **variables):
    """`actors` declares them on `worker`, and `variables` join its environment. Returns the process once it hosts."""
    program = "\n".join(
        [
            "import troupe",
            "worker = troupe.Worker()",
            actors,
            f"service = troupe.Client().host(worker, concurrency={concurrency})",
            "print('hosting', flush=True)",
            "service.wait()",
        ]
    )
    environment = node.clean_environment(
        TROUPE_ENDPOINT=at.address, PYTHONPATH=os.path.join(node.RUNFILES, "clients/python"), **variables
    )
    with tempfile.NamedTemporaryFile(dir=test.directory, prefix="worker", delete=False) as log:
        worker = subprocess.Popen([sys.executable, "-B", "-c", program], env=environment, stdout=log, stderr=log)
    test.addCleanup(worker.wait)
    test.addCleanup(worker.kill)
    node.wait_until("the worker runs", lambda: "hosting" in node.read_text(log.name) or worker.poll() is not None)
    test.assertIsNone(worker.poll(), node.read_text(log.name))
    return worker
