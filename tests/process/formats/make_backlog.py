#!/usr/bin/python3
"""Records a directory and a backup with durable actors that have work queued, for backlog_formats_test.py.

Run it with the programs of release 0.4, or with those of format 12:

    TROUPE_BIN=path/to/programs PYTHONPATH=clients/python tests/process/formats/make_backlog.py release-0.4|12
"""

import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

import troupe
from make_messaging import BIN, HERE, cli, pack, running_node

SHOP, LEDGER, PAYER = "shop:main", "ledger:main", "payer:東京"
ALARM, WAITER = "alarm:main", "waiter:main"
JOBS = [f"job:{number}" for number in range(24)]
QUEUE_LIMIT = 1024


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError("does TROUPE_BIN have the programs for this fixture?")
        time.sleep(0.2)


class Recorder:
    def __init__(self, work: pathlib.Path) -> None:
        self.work = work
        self.endpoint = ""
        self.workers: list[subprocess.Popen[bytes]] = []

    @contextlib.contextmanager
    def node(self, *flags: str, name: str = "n1", stop: signal.Signals = signal.SIGTERM) -> Iterator[troupe.Client]:
        """The node stops before its workers, so it sees no crash."""
        try:
            with running_node(self.work / name, stop, *flags) as self.endpoint, troupe.Client(self.endpoint) as client:
                yield client
        finally:
            for worker in self.workers:
                worker.kill()
                worker.wait()

    def start_worker(self, *types: str) -> subprocess.Popen[bytes]:
        command = [sys.executable, str(HERE.parent / "harness/backlog_worker.py"), str(self.work), "8", *types]
        worker = subprocess.Popen(command, env={**os.environ, "TROUPE_ENDPOINT": self.endpoint})
        self.workers.append(worker)
        wait_until(lambda: (self.work / f"{worker.pid}.hosting").exists() or worker.poll() is not None)
        return worker

    def describe(self, actor: str) -> Any:
        command = [str(BIN / "troupe"), f"--endpoint={self.endpoint}", "-o", "json", "actor", "describe", actor]
        return json.loads(subprocess.check_output(command, timeout=60))

    def await_size(self, actor: str, queue: str, size: int) -> None:
        wait_until(lambda: self.describe(actor)[queue]["size"] >= size)

    def record_payments(self) -> None:
        """Leaves two dead letters and two queued messages. `declined/` gets the IDs that this release gives them."""
        (self.work / "declined").mkdir()
        with self.node("--replicas=1", "--shards=4") as client:
            self.start_worker("payer", "shop", "ledger", "job", "crasher")
            for invoice in "ab":
                client.actor(PAYER).tell("pay", invoice)
            wait_until(lambda: self.describe(PAYER)["dead_letters"] == 2)
        with self.node() as client:
            for invoice in "cd":
                client.actor(PAYER).tell("pay", invoice)
        shutil.copytree(self.work / "n1", self.work / "probe")
        with self.node(name="probe"):
            self.start_worker("payer")
            wait_until(lambda: self.describe(PAYER)["dead_letters"] == 4)

    def jobs_running_after_restart(self) -> int:
        for file in self.work.glob("*.running"):
            file.unlink()
        with self.node():
            self.start_worker("job")
            time.sleep(2)
            return len(list(self.work.glob("*.running")))

    def record_release_0_4(self) -> None:
        with self.node() as client:
            for job in JOBS:
                client.actor(job).tell("run", job)
            for _ in range(60):
                client.actor(SHOP).tell("order", 100)
        # That release takes restarts for crashes, and then isolates the jobs from each other.
        wait_until(lambda: self.jobs_running_after_restart() == 1)
        with self.node(stop=signal.SIGKILL):
            self.start_worker("shop", "ledger")
            for actor in (SHOP, LEDGER):
                self.await_size(actor, "inbox", QUEUE_LIMIT)
            wait_until(lambda: all(self.describe(actor)["inbox"]["blocked"] for actor in (SHOP, LEDGER)))
            cli(self.endpoint, "backup", str(self.work / "backup"))

    def record_tick_rows(self, client: troupe.Client) -> None:
        """Leaves more ticks than memory and the head can hold, behind a message that cancels the last."""
        for _ in range(50):
            client.actor(ALARM).tell("set", 64)
        client.actor(ALARM).tell("cancel", "3200")
        self.start_worker("alarm")
        wait_until(lambda: self.describe(ALARM)["inbox"]["size"] == 3201)

    def record_timed_requests(self, client: troupe.Client) -> None:
        """Their target has no worker. One times out soon after the recording, and one a year later."""
        self.start_worker("waiter")
        for seconds in (20, 365 * 86400):
            client.actor(WAITER).ask("wait", seconds)
        wait_until(lambda: self.describe(WAITER)["outbox"]["size"] == 0)

    def record_format_12(self) -> None:
        with self.node() as client:
            client.actor("crasher:a").tell("crash")
            for _ in range(4):
                self.start_worker("crasher").wait(60)
            self.start_worker("alarm", "child")
        with self.node(stop=signal.SIGKILL) as client:
            self.start_worker("shop", "ledger")
            for name in ("kept", "cancelled"):
                client.actor(LEDGER).ask("remind", name)
            # This message holds up the inbox. Without a worker, the reminders would not fire.
            (self.work / "held").touch()
            client.actor(LEDGER).tell("cancel", "cancelled")
            # The two ticks come after 1,500 requests, and before 100 more.
            for _ in range(15):
                client.actor(SHOP).ask("order", 100)
                wait_until(lambda: self.describe(SHOP)["outbox"]["size"] == 0)
            self.await_size(LEDGER, "inbox", 1503)
            client.actor(SHOP).ask("order", 100)
            self.await_size(LEDGER, "inbox", 1603)
            self.record_tick_rows(client)
            self.record_timed_requests(client)
            cli(self.endpoint, "backup", str(self.work / "backup"))


def main(version: str) -> None:
    record = {"release-0.4": Recorder.record_release_0_4, "12": Recorder.record_format_12}[version]
    archive = HERE / f"backlog-{version}.tgz"
    if archive.exists():
        sys.exit(f"{archive} exists, and a fixture is never made again")
    with tempfile.TemporaryDirectory() as name:
        recorder = Recorder(pathlib.Path(name))
        recorder.record_payments()
        record(recorder)
        pack(recorder.work, archive, "declined")


if __name__ == "__main__":
    main(sys.argv[1])
