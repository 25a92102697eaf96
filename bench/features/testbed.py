"""The running systems and their clients. Each starts when it is first needed."""

import tempfile
from contextlib import ExitStack
from pathlib import Path

from .cli_clients import Cli, etcdctl_invocation, troupe_invocation
from .clients import GO_CLIENTS, Client
from .driver import Driver
from .http_clients import Http, call_etcd, call_troupe
from .jobs import Interface
from .systems import System, start_etcd, start_nats, start_troupe

PEER_PROGRAMS = {"troupe": [], "etcd": ["etcd_peer", "etcdctl_peer"], "nats": ["nats_peer"]}


def is_installed(client: Client, peers: Path) -> bool:
    programs = [*client.driver[:1], GO_CLIENTS[client.system].driver[0], *PEER_PROGRAMS[client.system]]
    return all((peers / program).exists() for program in programs)


class Testbed:
    def __init__(self, stack: ExitStack, programs: Path, peers: Path) -> None:
        self._stack, self._programs, self.peers = stack, programs, peers
        self._directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="troupe-bench-")))
        self._systems: dict[str, System] = {}
        self._interfaces: dict[str, Interface] = {}

    def system(self, name: str) -> System:
        if name not in self._systems:
            start = {"troupe": start_troupe, "etcd": start_etcd, "nats": start_nats}[name]
            self._systems[name] = start(
                self._stack, self._directory, self._programs if name == "troupe" else self.peers
            )
        return self._systems[name]

    def interface(self, client: Client) -> Interface:
        if client.name not in self._interfaces:
            self._interfaces[client.name] = self._connect(client, self.system(client.system))
        return self._interfaces[client.name]

    def _connect(self, client: Client, system: System) -> Interface:
        match client.name:
            case "cli":
                return Cli(self._programs / "troupe", f"--endpoint={','.join(system.endpoints)}", troupe_invocation)
            case "etcdctl":
                return Cli(self.peers / "etcdctl_peer", f"--endpoints={system.endpoints[0]}", etcdctl_invocation)
            case "http":
                return Http(system.http_endpoints[0], call_troupe)
            case "gateway":
                return Http(system.http_endpoints[0], call_etcd)
        program, *arguments = client.driver
        # Dart's SDK speaks WebSocket.
        endpoints = system.http_endpoints if client.name == "dart" else system.endpoints
        return Driver(self._stack, [self.peers / program, *arguments], endpoints)
