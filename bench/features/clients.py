"""The table of interfaces: what each offers, and with which clients of other systems it is compared."""

from typing import NamedTuple


class Client(NamedTuple):
    name: str
    title: str
    system: str
    # The operations and options of Job.features. A peer is only asked for what the interface beside it offers.
    offers: frozenset[str] = frozenset()
    # The program in the directory of peers, and its arguments.
    driver: tuple[str, ...] = ()
    etcd: str = "clientv3"


def words(text: str) -> frozenset[str]:
    return frozenset(text.split())


HTTP = words("get set tally ask state_get")
CLI = HTTP | words("scan count delete_range run_locked take")
MESSAGING = words("callers publish subscribe await_events close append take state_update")
COORDINATION = words("batch_get batch_write txn scan delete_range watch grant granted revoke lock unlock")
POOLS = words("work submit")
SDK = HTTP | MESSAGING | COORDINATION | POOLS | words("host flow_host flow_start flow_result")

INTERFACES = [
    Client("cli", "CLI", "troupe", CLI, etcd="etcdctl"),
    Client("http", "HTTP", "troupe", HTTP, etcd="gateway"),
    Client("cpp", "C++", "troupe", HTTP | MESSAGING | COORDINATION, ("cpp_driver_peer",)),
    Client("go", "Go", "troupe", SDK, ("go_driver_peer",)),
    Client("python", "Python, asyncio", "troupe", SDK, ("python_driver_peer",), etcd="aetcd"),
    Client("python-sync", "Python, blocking", "troupe", SDK, ("python_driver_peer", "--sync"), etcd="aetcd"),
    Client("typescript", "TypeScript", "troupe", SDK, ("typescript_driver_peer",)),
    Client("dart", "Dart", "troupe", HTTP | MESSAGING | POOLS, ("dart_driver_peer",)),
]

PEERS = [
    Client("etcdctl", "etcdctl", "etcd"),
    Client("gateway", "etcd's gateway", "etcd"),
    Client("clientv3", "etcd in Go", "etcd", driver=("other_drivers_peer", "etcd")),
    Client("aetcd", "aetcd", "etcd", driver=("aetcd_driver_peer",)),
    Client("nats.go", "NATS in Go", "nats", driver=("other_drivers_peer", "nats")),
]

CLIENTS = {client.name: client for client in INTERFACES + PEERS}
# These prepare and verify the jobs of each system.
GO_CLIENTS = {"troupe": CLIENTS["go"], "etcd": CLIENTS["clientv3"], "nats": CLIENTS["nats.go"]}


def peer_of(interface: Client, system: str) -> Client | None:
    return CLIENTS[interface.etcd] if system == "etcd" else GO_CLIENTS.get(system)
