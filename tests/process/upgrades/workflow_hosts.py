"""The workers and clients of the runs that formats/make_workflow_runs.py records.

`./run gate --only=sdks` installs the SDKs below one directory, and passes it in SDK_ROOT. Without that, there is only
the Python SDK, from the source tree.
"""

import contextlib
import json
import os
import pathlib
import shlex
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

import node

from troupe.actor.v1 import virtual_pb2, virtual_pb2_grpc

sys.path.append(os.path.abspath("clients/conformance"))

from sdk_driver import Command, Driver  # noqa: E402
from sdk_profile import PYTHON  # noqa: E402

LANGUAGES = ("python", "typescript", "go")
SDK_ROOT = os.environ.get("SDK_ROOT")
DRIVERS = {"python": PYTHON.command}
if SDK_ROOT:
    DRIVERS = {language: [os.path.join(SDK_ROOT, language, "driver")] for language in LANGUAGES}
# Timers must not fire when the fixture is opened, years from now.
CENTURY_MS = 36_500 * 86_400_000
# Steps that are given this key wait, or fail, while it exists.
HOLD = "hold"


@contextlib.contextmanager
def connected(language: str, at: node.Node) -> Iterator[Driver]:
    """The driver writes to the node's log."""
    with open(at.data_dir + ".log", "ab") as log:
        driver = Driver(DRIVERS[language], log)
    try:
        driver.call("connect", endpoints=[at.address])
        yield driver
    finally:
        driver.kill()


@contextlib.contextmanager
def hosting(language: str, at: node.Node, version: int) -> Iterator[Command]:
    """Hosts the scripted workflow that is named like the language, and yields the stream of its steps' events."""
    with contextlib.ExitStack() as processes:
        if language == "typescript":
            processes.enter_context(hosting_branches(at))
        driver = processes.enter_context(connected(language, at))
        retry = {"max_duration_ms": CENTURY_MS, "max_backoff_ms": 1000}
        stream = driver.send("flow_host", type=language, version=version, keep_ms=CENTURY_MS, retry=retry)
        stream.result()
        yield stream


@contextlib.contextmanager
def hosting_branches(at: node.Node) -> Iterator[None]:
    """Runs with the driver's Node.js and in its directory, where the SDK is installed."""
    launcher = pathlib.Path(DRIVERS["typescript"][0])
    _, runtime, _ = shlex.split(launcher.read_text().splitlines()[-1])
    source = node.read_text(os.path.join(node.RUNFILES, "tests/process/formats/workflow_branches.mjs"))
    output = at.data_dir + ".branches"
    with open(output, "wb") as log:
        worker = subprocess.Popen([runtime, "--input-type=module", "--eval", source], cwd=launcher.parent, stdout=log,
                                  stderr=log, env=node.clean_environment(TROUPE_ENDPOINT=at.address))
    try:
        node.wait_until("the worker runs", lambda: "hosting" in node.read_text(output) or worker.poll() is not None)
        assert worker.poll() is None, node.read_text(output)
        yield
    finally:
        worker.kill()
        worker.wait()


def send(client: Driver, actor: str, command: dict[str, Any]) -> None:
    """Gives the driver a command, such as {"op": "flow_cancel"}, for the run that is this actor."""
    workflow, run = actor.split(":")
    client.call(type=workflow, run=run, actor=actor, **command)


def describe(at: node.Node, actor: str) -> Any:
    stub = virtual_pb2_grpc.VirtualActorServiceStub(at.channel)
    return stub.DescribeActor(virtual_pb2.DescribeActorRequest(actor=actor), timeout=node.DEADLINE)


def stored_state(at: node.Node, actor: str) -> Any:
    return json.loads(describe(at, actor).state.protobuf or "null")


def run_of(step: str) -> str:
    """A step's actor is GROUP:WORKFLOW:ID/ENTRY."""
    return step.split(":", 1)[1].split("/")[0]
