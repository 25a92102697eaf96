"""A Python application under uWSGI, which loads it once and then forks its workers without telling Python."""

import concurrent.futures
import contextlib
import http.client
import os
import pathlib
import signal
import socket
import subprocess
import sys

import claims
import node

from troupe.kv.v1 import kv_pb2

WORKERS = 4
SETS = 100
APPLICATION = """
import os, time, troupe, uwsgi

client = troupe.Client(timeout=20)
# With Debian 13's grpcio, only a parent that does not run gRPC itself can fork.
if troupe._channel.FORK_HANGS and uwsgi.worker_id() == 0:
    troupe._connection.Connection._channel_type = troupe._relay.RelayedChannel
{on_import}

def application(environ, start_response):
    key = environ["PATH_INFO"]
    if key.startswith("/meet/"):
        # No worker answers before each has such a request, so all of them take part.
        os.makedirs(f"arrived/{{uwsgi.worker_id()}}")
        while len(os.listdir("arrived")) < uwsgi.numproc:
            time.sleep(0.01)
    if key == "/task":
        key = client.pool("p").submit("").decode()
    client.set(key, str(uwsgi.worker_id()))
    start_response("200 OK", [])
    return [b"%d" % uwsgi.worker_id()]
"""


class UwsgiTest(node.NodeTest):
    def setUp(self) -> None:
        super().setUp()
        self.n1 = self.start_node("--shards=1")
        self.log = pathlib.Path(self.directory, "uwsgi.log")
        self.log.touch()

    def circumstances(self) -> str:
        return super().circumstances() + "log of uWSGI, its end:\n" + self.log.read_text()[-4000:]

    def start_uwsgi(self, on_import: str, *flags: str) -> None:
        program = pathlib.Path(self.directory, "application.py")
        program.write_text(APPLICATION.format(on_import=on_import))
        environment = node.clean_environment(TROUPE_ENDPOINT=self.n1.address,
                                             PYTHONPATH=os.path.join(node.RUNFILES, "clients/python"))
        with socket.create_server(("127.0.0.1", 0)) as listener, self.log.open("wb") as log:
            self.address = f"127.0.0.1:{listener.getsockname()[1]}"
            command = ["uwsgi-core", "--plugin=python%d%d" % sys.version_info[:2], f"--processes={WORKERS}",
                       f"--http-socket=fd://{listener.fileno()}", f"--wsgi-file={program}", *flags]
            server = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment,
                                      cwd=self.directory, pass_fds=[listener.fileno()], process_group=0)

        def stop() -> None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(server.pid, signal.SIGKILL)
            server.wait(node.DEADLINE)

        self.addCleanup(stop)

    def set(self, key: str) -> bytes:
        """Returns the number of the worker that has acknowledged the set."""
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=node.DEADLINE)) as connection:
            connection.request("GET", key)
            response = connection.getresponse()
            self.assertEqual(response.status, 200)
            return response.read()

    def assert_all_sets_are_stored(self) -> None:
        keys = [f"/meet/{i}" for i in range(WORKERS)] + [f"/key/{i}" for i in range(SETS)]
        with concurrent.futures.ThreadPoolExecutor(WORKERS) as callers:
            workers = list(callers.map(self.set, keys))
        self.assertEqual(len(set(workers)), WORKERS)
        stored = self.n1.kv.List(kv_pb2.ListRequest(prefix=b"/", page_size=1000), timeout=node.DEADLINE).entries
        self.assertEqual({each.key.decode(): each.value for each in stored}, dict(zip(keys, workers, strict=True)))

    def test_workers_share_a_client_that_was_created_on_import(self) -> None:
        self.start_uwsgi("")
        self.assert_all_sets_are_stored()

    def test_workers_share_a_client_that_has_read_before_the_fork(self) -> None:
        self.start_uwsgi('client.get("settings")')
        self.assert_all_sets_are_stored()

    def test_workers_share_a_client_that_has_written_before_the_fork(self) -> None:
        self.start_uwsgi('client.set("started", "")')
        self.assert_all_sets_are_stored()

    def test_workers_that_are_forked_long_after_the_import_do_not_hang(self) -> None:
        # uWSGI keeps the GIL during this hook. The workers would hang if a thread of the SDK were waiting for it.
        self.start_uwsgi('with client.lock("migration"): client.get("settings")', "--master",
                         "--hook-post-app=exec:sleep 1")
        self.assert_all_sets_are_stored()

    def test_a_service_that_starts_on_import_keeps_running_in_the_master(self) -> None:
        self.start_uwsgi('client.pool("p").serve(lambda _: "done")', "--master", "--enable-threads",
                         "--py-call-uwsgi-fork-hooks")
        worker = self.set("/task")
        self.assertEqual(self.n1.kv.Get(kv_pb2.GetRequest(key=b"done"), timeout=node.DEADLINE).value, worker)


if __name__ == "__main__":
    claims.main()
