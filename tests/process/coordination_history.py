"""Random gets, sets, deletes, compare-and-swaps and transactions, recorded in the format that tests/porcupine reads."""

import json
import time

import grpc
from coordination_client import compare, delete, get, put
from coordination_workloads import Workload
from troupe.kv.v1 import kv_pb2

TAGS = [f"r{i}" for i in range(6)]
KEYS_PER_TAG = 3


def step(op, key, value=""):
    return {"op": op, "key": key, "value": value}


def outcome_of_delete(deleted):
    return "deleted" if deleted else ""


class Recorder:
    """Sends requests and records them. The empty value stands for a missing key."""

    def __init__(self, number):
        self.number = number
        self.records = []

    def _record(self, send, success, failure=(), expected=None):
        """`send` returns whether the comparisons held, and the results. Returns None if the outcome is unknown."""
        key = success[0]["key"]
        record = {"tag": key[1:key.index("}")], "client": self.number, "call": time.monotonic_ns(), "reply": None,
                  "request": {"compare": expected or {}, "success": success, "failure": failure}}
        try:
            succeeded, results = send()
            record["reply"] = {"succeeded": succeeded, "results": results}
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.DEADLINE_EXCEEDED:
                raise
        record["return"] = time.monotonic_ns()
        # A read without a reply says nothing, and would only widen the search.
        if record["reply"] or any(each["op"] != "get" for each in [*success, *failure]):
            self.records.append(record)
        return record["reply"]

    def get(self, client, key, **fields):
        """Returns the value and its version. Both are empty if the key is missing or the call timed out."""
        found = kv_pb2.GetResponse()

        def send():
            found.CopyFrom(client.get(key.encode(), **fields) or kv_pb2.GetResponse())
            return True, [found.value.decode()]

        self._record(send, [step("get", key)])
        return found.value.decode(), found.version

    def set(self, client, key, value, expected=None):
        """With `expected`, this is a compare-and-swap."""
        def send():
            condition = {"value": expected.encode()} if expected else {"exists": False}
            try:
                client.set(key.encode(), value.encode(), condition=None if expected is None else condition)
            except grpc.RpcError as error:
                if error.code() != grpc.StatusCode.FAILED_PRECONDITION:
                    raise
                return False, []
            return True, [""]

        self._record(send, [step("put", key, value)], expected=None if expected is None else {key: expected})

    def delete(self, client, key):
        self._record(lambda: (True, [outcome_of_delete(client.delete(key.encode()).deleted)]), [step("delete", key)])

    def txn(self, client, seen, success, failure):
        """Compares versions, and records that as comparing the values in `seen`: no value is written twice."""
        def operation(each):
            key = each["key"].encode()
            return {"get": get(key), "put": put(key, each["value"].encode()), "delete": delete(key)}[each["op"]]

        def send():
            response = client.txn(*map(operation, success), failure=map(operation, failure),
                                  compare=[compare(key.encode(), version=seen[key][1]) for key in seen])
            return response.succeeded, [each.value.decode() or outcome_of_delete(each.deleted)
                                        for each in response.results]

        self._record(send, success, failure, {key: value for key, (value, _) in seen.items()})


class Registers(Workload):
    """Gives up on some requests that time out, so that the history has unknown outcomes."""

    def __init__(self, number, *arguments):
        super().__init__(*arguments)
        self.recorder = Recorder(number)
        self._values = 0

    def _new_value(self):
        self._values += 1
        return f"{self.recorder.number}.{self._values}"

    def _random_steps(self, keys):
        ops = self.rng.choices(["get", "put", "delete"], [3, 3, 1], k=self.rng.randint(1, 4))
        return [step(op, self.rng.choice(keys), self._new_value() if op == "put" else "") for op in ops]

    def round(self):
        client, recorder = self.client, self.recorder
        [client.gives_up_after] = self.rng.choices([None, client.ATTEMPT_TIMEOUT, 0.001], [49, 49, 2])
        tag = self.rng.choice(TAGS)
        keys = [f"{{{tag}}}{i}" for i in range(KEYS_PER_TAG)]
        key = self.rng.choice(keys)
        match self.rng.choice(["get", "get", "set", "delete", "cas", "txn", "txn"]):
            case "get":
                recorder.get(client, key)
            case "set":
                recorder.set(client, key, self._new_value())
            case "delete":
                recorder.delete(client, key)
            case "cas":
                recorder.set(client, key, self._new_value(), expected=recorder.get(client, key)[0])
            case "txn":
                seen = {each: recorder.get(client, each) for each in self.rng.sample(keys, self.rng.randint(0, 2))}
                recorder.txn(client, seen, self._random_steps(keys), self._random_steps(keys))


def write_history(path, records):
    with open(path, "w") as file:
        file.writelines(json.dumps(record) + "\n" for record in records)
