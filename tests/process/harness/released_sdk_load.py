"""A load that checks every reply, for the previous release's Python SDK. It never retries, and exits with 1 on errors.

The argument lists the endpoints. It answers each line of its input once every workload has made progress since.
"""

import collections
import itertools
import os
import sys
import threading
import traceback

import troupe
from troupe import txn

TIMEOUT = 30
worker = troupe.Worker()


@worker.actor("tally", state=0)
class Tally:
    def add(self, ctx, n):
        ctx.state += n
        return ctx.state


def expect(found, wanted):
    assert found == wanted, f"{found!r} instead of {wanted!r}"


def rounds(prefix):
    """Twelve names, again and again, each with the number of its round."""
    return ((f"{prefix}{i}", count) for count in itertools.count(1) for i in range(12))


def watched_increments(client):
    with client.watch("sdk/hits/", prefix=True) as watch:
        for key, count in rounds("sdk/hits/"):
            expect(client.increment(key, 1), count)
            while not (events := watch.receive(timeout=TIMEOUT).events):
                pass
            expect([(event.key.decode(), int(event.value)) for event in events], [(key, count)])
            yield


def transactions(client):
    keys = [f"sdk/together/{i}" for i in range(6)]
    for count in itertools.count(1):
        client.txn([], [txn.increment(key, 1) for key in keys])
        expect([int(entry.value) for entry in client.get_many(keys)], [count] * len(keys))
        expect([int(entry.value) for entry in client.list("sdk/together/")], [count] * len(keys))
        yield


def locks_and_leases(client):
    tokens = collections.Counter()
    with client.lock("sdk/held", ttl=60) as held:
        for name, _ in rounds("sdk/lock"):
            with client.lock(name, ttl=60, wait=TIMEOUT) as lock, client.lease(ttl=60) as lease:
                assert lock.token > tokens[name]
                tokens[name] = lock.token
                client.set("leased/" + name, "", lease=lease.id)
            expect(client.get("leased/" + name), None)
            expect((held.alive, client.get(held.key).version), (True, held.token))
            yield


def actors(client):
    with client.host(worker):
        for name, count in rounds("t"):
            expect(client.actor("tally", name).ask("add", 1), count)
            yield


def topic_and_state_pool(client):
    topic, pool = client.topic("sdk"), client.state_pool("sdk")
    topic.create()
    pool.create({"n": 0})
    records = iter(topic.consume("reader"))
    with pool.watch("n") as watch:
        expect(watch.receive(timeout=TIMEOUT).value, 0)
        for count in itertools.count(1):
            expect(topic.append(str(count)), count)
            # Delivery is at least once.
            expect(next(int(record.data) for record in records if int(record.data) >= count), count)
            pool.update({"n": troupe.Add(1)})
            expect(watch.receive(timeout=TIMEOUT).value, count)
            yield


def run(workload, progress):
    try:
        with troupe.Client(sys.argv[1], timeout=TIMEOUT) as client:
            for step, _ in enumerate(workload(client), start=1):
                if step % 12 == 0:
                    progress.set()
    except Exception:
        traceback.print_exc()
        os._exit(1)


def main():
    workloads = (watched_increments, transactions, locks_and_leases, actors, topic_and_state_pool)
    progress = {workload: threading.Event() for workload in workloads}
    for arguments in progress.items():
        threading.Thread(target=run, args=arguments, daemon=True).start()
    for _ in sys.stdin:
        for event in progress.values():
            event.clear()
        stalled = [workload.__name__ for workload, event in progress.items() if not event.wait(TIMEOUT)]
        print(stalled or "ok", flush=True)


if __name__ == "__main__":
    main()
