"""The table of workloads. Each makes a job from a name that no other job has, and from the size of its input."""

import base64
import random
import zlib
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Any, NamedTuple, TypeVar

from .jobs import Job, Json, Output, Script, Step, WrongResult, deal

T = TypeVar("T")

VALUE_BYTES = 200
BATCH_KEYS = 1000
BATCH_MESSAGES = 100
TTL_MS = 60_000
# Printable, so that both CLIs print it as it is, and random, so that it hardly compresses.
_NOISE = base64.b32encode(random.Random(1).randbytes(1_000_000))


def encode(data: bytes | str) -> str:
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


def value_of(key: str, size: int = VALUE_BYTES) -> str:
    start = zlib.crc32(key.encode()) % (len(_NOISE) - size)
    return encode(_NOISE[start : start + size])


def entry(key: str, size: int = VALUE_BYTES) -> Json:
    return {"key": encode(key), "value": value_of(key, size)}


def keys_of(name: str, count: int) -> list[str]:
    return [f"{name}/{number:06}" for number in range(count)]


def chunks(items: Sequence[T], size: int) -> Iterator[Sequence[T]]:
    return (items[start : start + size] for start in range(0, len(items), size))


def read(key: str, size: int = VALUE_BYTES) -> Step:
    return Step("get", {"value": value_of(key, size)}, key=encode(key))


def write_all(keys: list[str]) -> list[Step]:
    return [Step("batch_write", writes=list(map(entry, batch))) for batch in chunks(keys, BATCH_KEYS)]


def tally(prefix: str, count: int, last_key: str, **options: bool) -> Step:
    expect = {"count": count, "bytes": count * VALUE_BYTES, **entry(last_key)}
    return Step("tally", expect, prefix=encode(prefix), **options)


def all_exist(name: str, keys: list[str]) -> Step:
    return tally(f"{name}/", len(keys), keys[-1])


def none_exists(name: str) -> Step:
    return Step("delete_range", {"deleted": "0"}, prefix=encode(f"{name}/"))


# The workloads that only read share these keys.
STOCK, STOCK_KEYS = "stock", 100_000


def stock_prefix(count: int) -> str:
    """That of the first `count` keys, which must be a power of ten."""
    return f"{STOCK}/{count - 1:06}".rstrip("9")


def gets(callers: int, _: str, size: int) -> Job:
    return Job(deal(([read(key)] for key in keys_of(STOCK, size)), callers), size)


def sets(callers: int, name: str, size: int) -> Job:
    keys = keys_of(name, size)
    return Job(deal(([Step("set", **entry(key))] for key in keys), callers), size, verify=[all_exist(name, keys)])


def large_values(name: str, size: int) -> Job:
    keys = keys_of(name, 5)
    return Job(deal(([Step("set", **entry(key, size)), read(key, size)] for key in keys), 1), len(keys))


def batch_gets(_: str, size: int) -> Job:
    def batch_get(keys: Sequence[str]) -> Step:
        return Step("batch_get", {"entries": [{"value": value_of(key)} for key in keys]}, keys=list(map(encode, keys)))

    return Job([list(map(batch_get, chunks(keys_of(STOCK, size), BATCH_KEYS)))], size)


def batch_writes(name: str, size: int) -> Job:
    keys = keys_of(name, size)
    return Job([write_all(keys)], size, verify=[all_exist(name, keys)])


def transactions(name: str, size: int) -> Job:
    def create(pair: Sequence[str]) -> Script:
        compare = [{"key": encode(key), "version": "0"} for key in pair]
        puts = [{"op": "put", **entry(key)} for key in pair]
        return [Step("txn", {"succeeded": True}, compare=compare, success=puts, failure=[])]

    keys = keys_of(name, 2 * size)
    return Job(deal(map(create, chunks(keys, 2)), 64), size, verify=[all_exist(name, keys)])


def listing(_: str, size: int, **options: bool) -> Job:
    return Job([[tally(stock_prefix(size), size, f"{STOCK}/{size - 1:06}", **options)]], size)


def counting(_: str, size: int) -> Job:
    return Job([[Step("count", {"count": size}, prefix=encode(stock_prefix(size)))]], size)


def prefix_delete(name: str, size: int) -> Job:
    delete = Step("delete_range", {"deleted": str(size)}, prefix=encode(f"{name}/"))
    return Job([[delete]], size, prepare=write_all(keys_of(name, size)), verify=[none_exists(name)])


def leases(name: str, size: int) -> Job:
    def attach(key: str) -> Script:
        return [Step("grant", ttl_ms=TTL_MS), Step("set", **entry(key), granted=True), Step("revoke", granted=True)]

    return Job(deal(map(attach, keys_of(name, size)), 1), size, verify=[none_exists(name)])


def check_tokens(scripts: list[Script], output: Output) -> None:
    """Each caller's fencing tokens must rise, and no two holders of one lock may have the same."""
    seen: set[tuple[str, int]] = set()
    for script in scripts:
        held = [(step.command["name"], int(output.reply(step)["token"])) for step in script if step.op == "lock"]
        if held != sorted(set(held)) or not seen.isdisjoint(held):
            raise WrongResult(f"fencing tokens repeat or fall: {held!s:.300}")
        seen.update(held)


def lock_and_unlock(name: str, **holder: Any) -> Script:
    return [Step("lock", name=name, **holder), Step("unlock", name=name)]


def locks(callers: int, names: int, name: str, size: int) -> Job:
    scripts = deal((lock_and_unlock(f"{name}/{turn % names:02}", ttl_ms=TTL_MS) for turn in range(size)), callers)
    return Job(scripts, size, check=partial(check_tokens, scripts))


def locks_under_one_lease(name: str, size: int) -> Job:
    (turns,) = deal((lock_and_unlock(name, granted=True) for _ in range(size)), 1)
    scripts: list[Script] = [[Step("grant", ttl_ms=TTL_MS), *turns, Step("revoke", granted=True)]]
    return Job(scripts, size, check=partial(check_tokens, scripts))


def locked_commands(name: str, size: int) -> Job:
    return Job([[Step("run_locked", name=name) for _ in range(size)]], size)


def count_up(actor_type: str, callers: int, name: str, size: int, add: Callable[[str, int], Step]) -> list[Script]:
    """Each caller has an actor, so it knows the count after each addition."""
    return deal(([add(f"{actor_type}:{name}-{turn % callers}", turn // callers + 1)] for turn in range(size)), callers)


def asks(callers: int, name: str, size: int) -> Job:
    def add(actor: str, count: int) -> Step:
        return Step("ask", {"reply": {"value": str(count)}}, actor=actor, method="Add", arg={"n": 1})

    return Job(count_up("counter", callers, name, size, add), size)


def close(stream: Step) -> Step:
    return Step("close", stream=stream.id)


def hosted_asks(name: str, size: int) -> Job:
    def add(actor: str, count: int) -> Step:
        return Step("ask", {"reply": count}, actor=actor, method="add", arg=1)

    host = Step("host", type="hosted", durable=True, schema_version=1, stall=False)
    return Job(count_up("hosted", 64, name, size, add), size, setup=[host], teardown=[close(host)])


def workflows(name: str, size: int) -> Job:
    def run(number: int) -> Script:
        tags = [f"{number}{step}" for step in "abc"]
        script = {"do": [{"op": "call", "arg": {"tag": tag}} for tag in tags]}
        start = Step("flow_start", type="flow", run=f"{name}-{number}", input=script)
        return [start, Step("flow_result", {"result": tags}, type="flow", run=f"{name}-{number}")]

    host = Step("flow_host", type="flow", version=1)
    return Job(deal(map(run, range(size)), 16), size, setup=[host], teardown=[close(host)])


def check_equal(what: str, actual: list[Any], expected: list[Any]) -> None:
    if actual != expected:
        raise WrongResult(f"the {len(actual)} {what} are not the {len(expected)} that were expected")


def await_events(stream: Step, count: int) -> Step:
    return Step("await_events", stream=stream.id, count=count)


def pubsub(name: str, size: int) -> Job:
    def check(output: Output) -> None:
        check_equal("messages", [event.get("data") for event in output.events[subscribe.id]], list(messages))

    messages = list(map(value_of, keys_of(name, size)))
    subscribe = Step("subscribe", pattern=name, reject=0)
    script = [Step("publish", topic=name, data=batch) for batch in chunks(messages, BATCH_MESSAGES)]
    script.append(await_events(subscribe, size))
    return Job([script], size, setup=[subscribe], teardown=[close(subscribe)], check=check)


def append(topic: str, keys: Sequence[str]) -> Step:
    return Step("append", topic=topic, messages=[{"subject": "", "data": value_of(key)} for key in keys])


def appends(name: str, size: int) -> Job:
    def check(output: Output) -> None:
        sequences = sorted(int(output.reply(step)["sequence"]) for step in steps)
        check_equal("sequence numbers", sequences, list(range(1, size + 1)))

    steps = [append(name, [key]) for key in keys_of(name, size)]
    create, delete = Step("topic_create", topic=name), Step("topic_delete", topic=name)
    return Job(deal(([step] for step in steps), 64), size, prepare=[create], verify=[delete], check=check)


def consuming(name: str, size: int) -> Job:
    # A driver leaves its loop when it receives one more record.
    fill = [append(name, batch) for batch in chunks(keys_of(name, size + 1), BATCH_MESSAGES)]
    prepare = [Step("topic_create", topic=name), *fill, Step("commit", topic=name, consumer="reader", next="1")]
    take = Step("take", {"sequences": list(map(str, range(1, size + 1)))}, topic=name, consumer="reader", count=size)
    return Job([[take]], size, prepare=prepare, verify=[Step("topic_delete", topic=name)])


def tasks(name: str, size: int) -> Job:
    def submit(keys: Sequence[str]) -> Step:
        results = [{"data": encode(key[::-1])} for key in keys]
        return Step("submit", {"results": results}, pool=name, tasks=list(map(encode, keys)))

    work = Step("work", pool=name, size=16, stall=False)
    return Job([list(map(submit, chunks(keys_of(name, size), 100)))], size, setup=[work], teardown=[close(work)])


def create_pool(name: str, count: int) -> Step:
    return Step("state_create", pool=name, initial={"count": count}, quota_bytes=1024)


def read_pool(name: str, count: int) -> Step:
    return Step("state_get", {"value": count}, pool=name, path=["count"])


def state_gets(name: str, size: int) -> Job:
    return Job([[read_pool(name, 7) for _ in range(size)]], size, prepare=[create_pool(name, 7)])


def state_updates(name: str, size: int) -> Job:
    add = {"op": "add", "path": ["count"], "value": 1}
    scripts = deal(([Step("state_update", pool=name, operations=[add])] for _ in range(size)), 64)
    return Job(scripts, size, prepare=[create_pool(name, 0)], verify=[read_pool(name, size)])


def watch(prefix: str) -> Step:
    return Step("watch", key=encode(prefix), prefix=True, initial=False)


def check_changes(watches: dict[Step, list[str]], output: Output) -> None:
    for stream, keys in watches.items():
        changes = sorted((event["key"], event["value"]) for event in output.events[stream.id])
        check_equal("changes", changes, sorted((encode(key), value_of(key)) for key in keys))


def short_watches(name: str, size: int) -> Job:
    watches = {watch(key): [key] for key in keys_of(name, size)}
    turns = ([each, Step("set", **entry(key)), await_events(each, 1), close(each)] for each, (key,) in watches.items())
    return Job(deal(turns, 1), size, check=partial(check_changes, watches))


def watched_writes(name: str, size: int) -> Job:
    keys, stream = keys_of(name, size), watch(f"{name}/")
    script = [*write_all(keys), await_events(stream, size)]
    return Job([script], size, setup=[stream], teardown=[close(stream)], check=partial(check_changes, {stream: keys}))


class Workload(NamedTuple):
    name: str
    title: str
    make: Callable[[str, int], Job]
    size: int  # of the large input
    peer: str = ""  # the system that can do the same job
    cli_size: int = 0  # replaces `size` where each step would start a process
    reads_stock: bool = False


# The small input gives each caller at least three turns. First turns all begin together, and share their log writes
# more than later ones, so they cost up to 40% less.
SMALL_REQUESTS = [
    Workload("get", "Get, one caller", partial(gets, 1), 300, "etcd", cli_size=10, reads_stock=True),
    Workload("get_64", "Get, 64 callers", partial(gets, 64), 3200, "etcd", reads_stock=True),
    Workload("set", "Set, one caller", partial(sets, 1), 200, "etcd", cli_size=10),
    Workload("set_64", "Set, 64 callers", partial(sets, 64), 1920, "etcd"),
    Workload("txn", "Create two keys in a transaction, 64 callers", transactions, 1920, "etcd"),
    Workload("lease", "Grant a lease, attach a key, revoke", leases, 50, "etcd"),
    Workload("lock", "Take and release a lock", partial(locks, 1, 1), 100, "etcd"),
    Workload("lock_32", "Take and release 32 locks, 32 callers", partial(locks, 32, 32), 960, "etcd"),
    Workload("lock_lease", "Take and release a lock under one lease", locks_under_one_lease, 100, "etcd"),
    Workload("lock_command", "Run `true` under a lock", locked_commands, 10, "etcd"),
    Workload("ask", "Ask a durable actor, one caller", partial(asks, 1), 200, cli_size=10),
    Workload("ask_64", "Ask durable actors, 64 callers", partial(asks, 64), 1920),
    Workload("host", "Host and ask durable actors, 64 callers", hosted_asks, 1920),
    Workload("workflow", "Host and run workflows of three steps, 16 callers", workflows, 480),
    Workload("pubsub", "Publish to one subscriber, in batches of 100", pubsub, 3000, "nats"),
    Workload("append", "Append to a topic, 64 callers", appends, 1920, "nats"),
    Workload("consume", "Consume a topic", consuming, 3000, "nats"),
    Workload("tasks", "Submit and run tasks, in batches of 100", tasks, 2000),
    Workload("state_get", "Read a state pool, one caller", state_gets, 200, cli_size=10),
    Workload("state_update", "Update a state pool, 64 callers", state_updates, 1920),
    Workload("lock_queue", "Take and release one lock, 8 callers", partial(locks, 8, 1), 240, "etcd"),
    Workload("watch", "Open a watch, get one event, close", short_watches, 50, "etcd"),
]
MANY_KEYS = [
    Workload("batch_get", "Get keys in batches of 1,000", batch_gets, 10_000, "etcd", reads_stock=True),
    Workload("list", "List 100,000 keys", listing, STOCK_KEYS, "etcd", reads_stock=True),
    Workload("scan", "Scan 100,000 keys", partial(listing, scan=True), STOCK_KEYS, "etcd", reads_stock=True),
    Workload("count", "Count 100,000 keys", counting, STOCK_KEYS, "etcd", reads_stock=True),
    Workload("batch_write", "Set keys in batches of 1,000", batch_writes, 10_000, "etcd"),
    Workload("delete_prefix", "Delete a prefix of 20,000 keys", prefix_delete, 20_000, "etcd"),
    Workload("watch_events", "Set keys in batches, and watch them", watched_writes, 10_000, "etcd"),
]
LARGE_VALUES = [
    Workload("large_value", "Set and get 1 MB", large_values, 1_000_000, "etcd"),
]

# Each stage gets new clusters, because the compactions after heavy writes would slow the workloads that follow.
# Within a stage, watches come last, because a shard that has been watched stores each later write twice.
STAGES = [SMALL_REQUESTS, MANY_KEYS, LARGE_VALUES]
WORKLOADS = [workload for stage in STAGES for workload in stage]
