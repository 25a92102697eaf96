"""Random reads, writes and transactions, recorded in the format that tests/porcupine reads.

Each request stays within one group of keys, which is named by the text before their slash.
"""

import json
import time

import grpc
from coordination_client import compare, delete, get, increment, put
from coordination_workloads import Workload
from troupe.kv.v1 import kv_pb2


def tagged_groups(count):
    """Groups of three keys that share a tag."""
    return [[f"{{tag{group}}}/{i}" for i in range(3)] for group in range(count)]


def key_groups(client):
    """Two groups that share a tag, and three of five keys in three shards."""
    return [*tagged_groups(2),
            *([key.decode() for key in client.keys_in_shards(b"spread%d/" % group, 5, 3)] for group in range(3))]


def group_of(key):
    return key.partition("/")[0]


def step(op, key, value=""):
    return {"op": op, "key": key, "value": value}


def outcome_of_delete(deleted):
    return "deleted" if deleted else ""


def condition(expected):
    if expected is None:
        return None
    return {"value": expected.encode()} if expected else {"exists": False}


class Recorder:
    """Sends requests and records them. The empty value stands for a missing key."""

    def __init__(self, number):
        self.number = number
        self.records = []

    def add(self, called, reply, success, failure=(), expected=None):
        """The request began at `called`, and has just returned. `reply` is None for an unknown outcome."""
        # A read without a reply says nothing, and would only widen the search.
        if reply or any(each["op"] != "get" for each in [*success, *failure]):
            self.records.append({"group": group_of(success[0]["key"]), "client": self.number, "call": called,
                                 "return": time.monotonic_ns(), "reply": reply,
                                 "request": {"compare": expected or {}, "success": success, "failure": failure}})

    def add_listing(self, called: int, keys: list[str], entries: list[tuple[str, str]]) -> None:
        """`keys` is a whole group. A listing is no snapshot, so each listed or absent key is a read of its own."""
        values = dict(entries)
        assert [key for key, _ in entries] == sorted(values.keys() & keys), entries
        for key in keys:
            self.add(called, {"succeeded": True, "results": [values.get(key, "")]}, [step("get", key)])

    def _record(self, send, success, failure=(), expected=None):
        """`send` returns whether the comparisons held, and the results. Returns None if the outcome is unknown."""
        called, reply = time.monotonic_ns(), None
        try:
            succeeded, results = send()
            reply = {"succeeded": succeeded, "results": results}
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.DEADLINE_EXCEEDED:
                raise
        self.add(called, reply, success, failure, expected)
        return reply

    def get(self, client, key, **fields):
        """Returns the value and its version. Both are empty if the key is missing or the call timed out."""
        found = kv_pb2.GetResponse()

        def send():
            found.CopyFrom(client.get(key.encode(), **fields) or kv_pb2.GetResponse())
            return True, [found.value.decode()]

        self._record(send, [step("get", key)])
        return found.value.decode(), found.version

    def get_together(self, client, keys):
        def send():
            return True, [each.value.decode() for each in client.get_together([key.encode() for key in keys])]

        self._record(send, [step("get", key) for key in keys])

    def scan_snapshot(self, client, keys):
        """`keys` is a whole group."""
        def send():
            entries = client.scan(prefix=group_of(keys[0]).encode() + b"/", snapshot=True)
            values = {each.key.decode(): each.value.decode() for each in entries}
            return True, [values.get(key, "") for key in keys]

        self._record(send, [step("get", key) for key in keys])

    def _record_puts(self, write, values, expected):
        def send():
            try:
                write()
            except grpc.RpcError as error:
                if error.code() != grpc.StatusCode.FAILED_PRECONDITION:
                    raise
                return False, []
            return True, [""] * len(values)

        self._record(send, [step("put", key, value) for key, value in values.items()], expected=expected)

    def set(self, client, key, value, expected=None):
        """With `expected`, this is a compare-and-swap."""
        self._record_puts(lambda: client.set(key.encode(), value.encode(), condition=condition(expected)),
                          {key: value}, None if expected is None else {key: expected})

    def set_together(self, client, values, expected):
        """An atomic batch. `expected` has the values that some of its keys must have."""
        writes = [{"key": key.encode(), "value": value.encode(), "condition": condition(expected.get(key))}
                  for key, value in values.items()]
        self._record_puts(lambda: client.write_together(writes), values, expected)

    def increment(self, client, key, by):
        self._record(lambda: (True, [str(client.increment(key.encode(), int(by)).value)]), [step("increment", key, by)])

    def delete(self, client, key):
        self._record(lambda: (True, [outcome_of_delete(client.delete(key.encode()).deleted)]), [step("delete", key)])

    def txn(self, client, seen, success, failure):
        """Compares versions, and records that as comparing the values in `seen`: no value is written twice."""
        def operation(each):
            key, value = each["key"].encode(), each["value"].encode()
            if each["op"] == "increment":
                return increment(key, int(value))
            return {"get": get(key), "put": put(key, value), "delete": delete(key)}[each["op"]]

        def send():
            response = client.txn(*map(operation, success), failure=map(operation, failure),
                                  compare=[compare(key.encode(), version=seen[key][1]) for key in seen])
            return response.succeeded, [each.value.decode() or outcome_of_delete(each.deleted)
                                        for each in response.results]

        self._record(send, success, failure, {key: value for key, (value, _) in seen.items()})


class Registers(Workload):
    """Gives up on some requests that time out, so that the history has unknown outcomes."""

    # Snapshots are rare, because a cluster takes only one at a time.
    WEIGHTS = {"get": 15, "set": 10, "delete": 5, "increment": 5, "cas": 5, "txn": 30, "batch": 8, "atomic get": 12,
               "read-only txn": 10, "snapshot": 0.3}

    def __init__(self, number, groups, *arguments):
        super().__init__(*arguments)
        self.recorder = Recorder(number)
        self._groups = groups

    def _new_value(self):
        """So large that neither a value nor a sum of them occurs twice."""
        return str(self.rng.randrange(1, 1 << 48))

    def _random_steps(self, keys):
        ops = self.rng.choices(["get", "put", "increment", "delete"], [3, 3, 2, 1], k=self.rng.randint(1, 4))
        return [step(op, self.rng.choice(keys), "" if op in ("get", "delete") else self._new_value()) for op in ops]

    def round(self):
        client, recorder = self.client, self.recorder
        # The short timeouts end a transaction at any of its steps.
        timeouts = [None, client.ATTEMPT_TIMEOUT, self.rng.uniform(0.001, 0.005)]
        [client.gives_up_after] = self.rng.choices(timeouts, [49, 49, 2])
        keys = self.rng.choice(self._groups)
        key, several = self.rng.choice(keys), self.rng.sample(keys, self.rng.randint(2, len(keys)))
        match self.rng.choices(list(self.WEIGHTS), self.WEIGHTS.values())[0]:
            case "get":
                recorder.get(client, key)
            case "set":
                recorder.set(client, key, self._new_value())
            case "delete":
                recorder.delete(client, key)
            case "increment":
                recorder.increment(client, key, self._new_value())
            case "cas":
                recorder.set(client, key, self._new_value(), expected=recorder.get(client, key)[0])
            case "txn":
                seen = {each: recorder.get(client, each) for each in several[:self.rng.randint(0, 2)]}
                recorder.txn(client, seen, self._random_steps(keys), self._random_steps(keys))
            case "batch":
                expected = {each: recorder.get(client, each)[0] for each in several[:self.rng.randint(0, 1)]}
                recorder.set_together(client, {each: self._new_value() for each in several}, expected)
            case "atomic get":
                recorder.get_together(client, several)
            case "read-only txn":
                recorder.txn(client, {}, [step("get", each) for each in several], [])
            case "snapshot":
                recorder.scan_snapshot(client, keys)


def write_history(path, records):
    with open(path, "w") as file:
        file.writelines(json.dumps(record) + "\n" for record in records)
