"""Restarts a worker whenever it exits, as systemd or Kubernetes would."""

import threading
from collections.abc import Callable
from typing import Any

from sdk_driver import Command, Driver, Fields


class Supervisor:
    """Keeps a driver from `start` running, with one stream command."""

    def __init__(self, start: Callable[[], Driver], op: str, **arguments: Any) -> None:
        self.runs: list[tuple[Driver, Command]] = []
        self._start, self._op, self._arguments = start, op, arguments
        self._events: list[Fields] = []
        self._lock = threading.Lock()
        self._stopped = False
        self._run_again()
        threading.Thread(target=self._supervise, daemon=True).start()

    def events(self) -> list[Fields]:
        """All that have arrived, from all runs."""
        for _, stream in list(self.runs):
            self._events += stream.events_so_far()
        return list(self._events)

    def stop(self, drain: bool = False) -> None:
        with self._lock:
            self._stopped = True
        driver, stream = self.runs[-1]
        if drain:
            driver.call("close", stream=stream.id)
        driver.kill()
        driver.wait()

    def _run_again(self) -> None:
        driver = self._start()
        self.runs.append((driver, driver.send(self._op, **self._arguments)))

    def _supervise(self) -> None:
        while True:
            self.runs[-1][0].wait()
            with self._lock:
                if self._stopped:
                    return
                self._run_again()
