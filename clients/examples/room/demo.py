"""Runs three nodes, two workers and a web server on loopback, and kills or restarts one when you type its name."""

import argparse
import contextlib
import http.server
import json
import os
import random
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

HERE = Path(__file__).parent
START_SECONDS = 90


class Process:
    def __init__(self, name: str, command: list[str], directory: Path, **variables: str) -> None:
        self.name = name
        self._command = command
        self._log = directory / f"{name}.log"
        # The user's own TROUPE_ settings are meant for another cluster.
        self._environment = {k: v for k, v in os.environ.items() if not k.startswith("TROUPE_")} | variables
        self.start()

    def start(self) -> None:
        with self._log.open("w") as log:
            self._child = subprocess.Popen(
                self._command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=self._environment
            )

    def await_ready(self) -> None:
        deadline = time.monotonic() + START_SECONDS
        while "ready" not in (lines := self._log.read_text(errors="replace").splitlines()):
            if not self.running() or time.monotonic() > deadline:
                sys.exit("\n".join([f"error: {self.name} did not start; its log ends with:", *lines[-20:]]))
            time.sleep(0.05)
        print(f"{self.name} runs as process {self._child.pid}", flush=True)

    def running(self) -> bool:
        return self._child.poll() is None

    def kill(self) -> None:
        self._child.kill()
        self._child.wait()


def free_addresses(count: int) -> list[str]:
    """Outgoing connections get higher ports, so a killed node finds its own still free."""
    addresses = []
    for port in random.sample(range(10000, 32768), 1000):
        with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", port)):
            addresses.append(f"127.0.0.1:{port}")
        if len(addresses) == count:
            return addresses
    sys.exit("error: too few free ports on 127.0.0.1")


def serve(files: dict[str, tuple[str, bytes]]) -> str:
    """Serves each path with its content type and bytes, and returns the origin."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            if self.path not in files:
                return self.send_error(404)
            self.send_response(200)
            self.send_header("Content-Type", files[self.path][0])
            self.end_headers()
            self.wfile.write(files[self.path][1])

        def log_message(self, format: str, *args: object) -> None:
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://127.0.0.1:{server.server_port}"


def run(node: Path, bundle: Path, stack: contextlib.ExitStack) -> None:
    directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="troupe-room.")))
    addresses = free_addresses(6)
    grpc, web = addresses[:3], addresses[3:]
    origin = serve(
        {
            "/": ("text/html", (HERE / "index.html").read_bytes()),
            "/troupe.js": ("text/javascript", bundle.read_bytes()),
            "/endpoints.json": ("application/json", json.dumps([f"ws://{each}" for each in web]).encode()),
        }
    )
    processes: dict[str, Process] = {}

    def launch(name: str, command: list[str], **variables: str) -> None:
        processes[name] = Process(name, command, directory, **variables)
        stack.callback(processes[name].kill)

    for name, listen, console in zip(("n1", "n2", "n3"), grpc, web, strict=True):
        own = [f"--name={name}", f"--listen={listen}", f"--http={console}", f"--data-dir={directory / name}"]
        shared = ["--bootstrap-expect=3", f"--join={','.join(grpc)}", "--shards=8", f"--websocket-origins={origin}"]
        launch(name, [str(node.absolute()), *own, *shared])
    for name in ("w1", "w2"):
        launch(name, [sys.executable, "-B", str(HERE / "worker.py")], TROUPE_ENDPOINT=",".join(grpc))
    for process in processes.values():
        process.await_ready()

    print(f"\nPlay at {origin}/ in two tabs. The cluster's console is at http://{web[2]}/.")
    print("Type n1, n2, n3, w1 or w2 to kill that process, and again to restart it. Ctrl-D ends it all.", flush=True)
    for name in map(str.strip, sys.stdin):
        if name not in processes:
            print(f"Type one of {', '.join(processes)}.", flush=True)
        elif processes[name].running():
            processes[name].kill()
            print(f"{name} was killed", flush=True)
        else:
            processes[name].start()
            processes[name].await_ready()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("node", type=Path, help="the program troupe-node")
    parser.add_argument("bundle", type=Path, help="the TypeScript SDK's troupe.js")
    arguments = parser.parse_args()
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        with contextlib.suppress(KeyboardInterrupt), contextlib.ExitStack() as cleanup:
            run(arguments.node, arguments.bundle, cleanup)
    except OSError as error:
        sys.exit(f"error: {error}")
