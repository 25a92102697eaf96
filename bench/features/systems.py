"""Starts three servers of Troupe, etcd or NATS on loopback."""

import json
import subprocess
import time
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from processes import free_addresses, node_flags, running

from .workloads import BATCH_KEYS

SERVERS = 3


def cpu_seconds_of(pid: int) -> float:
    # This is the clock that clock_getcpuclockid gives. The times in /proc have steps of 10 ms.
    return time.clock_gettime(~pid << 3 | 2)


class System(NamedTuple):
    endpoints: list[str]
    http_endpoints: list[str]
    pids: list[int]

    def cpu_seconds(self) -> float:
        return sum(map(cpu_seconds_of, self.pids))


def start_server(stack: ExitStack, *command: str | Path) -> int:
    process = stack.enter_context(running(*command, stderr=subprocess.DEVNULL))
    stack.callback(process.kill)  # a graceful stop waits for the servers that have stopped before
    return process.pid


def start_troupe(stack: ExitStack, directory: Path, programs: Path) -> System:
    addresses = free_addresses(2 * SERVERS)
    endpoints, http = addresses[:SERVERS], addresses[SERVERS:]
    pids = [
        start_server(stack, programs / "troupe-node", *node_flags(number, endpoints, directory), f"--http={address}")
        for number, address in enumerate(http)
    ]
    wait = [f"--endpoint={','.join(endpoints)}", "status", "--wait=balanced", "--timeout=60s"]
    subprocess.run([programs / "troupe", *wait], check=True, capture_output=True)
    return System(endpoints, http, pids)


def start_etcd(stack: ExitStack, directory: Path, peers: Path) -> System:
    """The first endpoint is the leader, which the clients with only one endpoint call."""
    addresses = free_addresses(2 * SERVERS)
    endpoints, links = addresses[:SERVERS], addresses[SERVERS:]
    cluster = ",".join(f"etcd{number}=http://{link}" for number, link in enumerate(links))
    pids = []
    for number, (endpoint, link) in enumerate(zip(endpoints, links, strict=True)):
        flags = [f"--name=etcd{number}", f"--data-dir={directory}/etcd{number}", f"--initial-cluster={cluster}"]
        flags += [f"--{flag}=http://{endpoint}" for flag in ("listen-client-urls", "advertise-client-urls")]
        flags += [f"--{flag}=http://{link}" for flag in ("listen-peer-urls", "initial-advertise-peer-urls")]
        pids.append(start_server(stack, peers / "etcd_peer", *flags, f"--max-txn-ops={BATCH_KEYS}"))
    etcdctl = [f"{peers}/etcdctl_peer", f"--endpoints={','.join(endpoints)}", "--dial-timeout=60s"]
    subprocess.run([*etcdctl, "--command-timeout=60s", "get", "ready"], check=True, stderr=subprocess.DEVNULL)
    members = json.loads(subprocess.check_output([*etcdctl, "endpoint", "status", "--write-out=json"]))
    members.sort(key=lambda member: member["Status"]["leader"] != member["Status"]["header"]["member_id"])
    endpoints = [member["Endpoint"] for member in members]
    return System(endpoints, endpoints, pids)


def start_nats(stack: ExitStack, directory: Path, peers: Path) -> System:
    """Its driver waits until the servers are ready."""
    addresses = free_addresses(2 * SERVERS)
    endpoints, routes = addresses[:SERVERS], addresses[SERVERS:]
    pids = []
    for number, (endpoint, route) in enumerate(zip(endpoints, routes, strict=True)):
        settings = {
            "server_name": f"nats{number}",
            "listen": endpoint,
            "cluster": {"name": "bench", "listen": route, "routes": [f"nats://{each}" for each in routes]},
            "jetstream": {"store_dir": f"{directory}/nats{number}", "sync_interval": "always"},
        }
        file = directory / f"nats{number}.conf"
        file.write_text(json.dumps(settings))
        pids.append(start_server(stack, peers / "nats_peer", "--config", file))
    return System(endpoints, [], pids)
