"""The overview's second table: Troupe beside etcd, Valkey and NATS KV, as bench/messaging has measured them."""

from typing import NamedTuple

from overview_results import Results, format_result, format_speedup, format_table


class Store(NamedTuple):
    name: str  # as in the names of its results
    title: str
    guarantees: tuple[str, str, str]  # in the order of GUARANTEES
    has_ranges: bool = True
    has_python_client: bool = True  # in this benchmark


class Workload(NamedTuple):
    name: str
    title: str
    needs_ranges: bool = False


GUARANTEES = ("An acknowledged write is", "A failover", "Reads")
CONSENSUS = ("synced on two of three nodes", "loses no acknowledged write", "are linearizable")

TROUPE = Store("troupe", "Troupe", CONSENSUS)
PEERS = [
    Store("etcd", "etcd", CONSENSUS),
    Store(
        "valkey",
        "Valkey",
        ("synced on the primary and a replica", "can lose acknowledged writes", "can be stale after a failover"),
        has_ranges=False,
        has_python_client=False,
    ),
    Store(
        "nats",
        "NATS KV",
        ("synced on two of three nodes", "loses no acknowledged write", "can be stale"),
        has_ranges=False,
        has_python_client=False,
    ),
]

WORKLOADS = [
    Workload("stores.get_64", "Get"),
    Workload("stores.get_1", "Get, one caller"),
    Workload("stores.set_64", "Set"),
    Workload("stores.set_1", "Set, one caller"),
    Workload("stores.ycsb_a", "YCSB A: 50% gets, 50% sets"),
    Workload("stores.ycsb_b", "YCSB B: 95% gets, 5% sets"),
    Workload("stores.ycsb_e", "YCSB E: 95% scans, 5% inserts", needs_ranges=True),
    Workload("python.get_64", "Python: get, 64 tasks"),
    Workload("python.set_64", "Python: set, 64 tasks"),
    Workload("python.get_1", "Python: get, one blocking caller"),
    Workload("python.set_1", "Python: set, one blocking caller"),
]


def why_not_measured(workload: Workload, store: Store) -> str | None:
    if workload.needs_ranges and not store.has_ranges:
        return "no ranges"
    if workload.name.startswith("python.") and not store.has_python_client:
        return "not measured"
    return None


def format_cell(workload: Workload, store: Store, results: Results) -> str:
    """The store's rate, and Troupe's as a multiple of it. The cell is empty if something was not installed."""
    if reason := why_not_measured(workload, store):
        return reason
    rate = format_result(results.get(f"messaging.{workload.name}.{store.name}.ops_per_s"))
    if ratio := results.get(f"messaging.{workload.name}.{store.name}_ratio"):
        return f"{rate}; {format_speedup(ratio['value'], ratio['min'], ratio['max'])}"
    return rate


def is_complete(results: Results) -> bool:
    return all(format_cell(workload, store, results) for workload in WORKLOADS for store in (TROUPE, *PEERS))


def format_peers_table(results: Results) -> str:
    stores = (TROUPE, *PEERS)
    rows = [[f"*{title}*", *(store.guarantees[i] for store in stores)] for i, title in enumerate(GUARANTEES)]
    rows += [[workload.title, *(format_cell(workload, store, results) for store in stores)] for workload in WORKLOADS]
    return format_table(["", *(store.title for store in stores)], rows, results)
