"""The HTTP routes behind the console's folders, locks, leases, traces and charts."""

import base64
import json
import os
import urllib.parse

import claims
import node
from https_client import HttpsCase, samples
from troupe.kv.v1 import coordination_pb2, coordination_pb2_grpc, kv_pb2


def grant(channel):
    request = coordination_pb2.GrantLeaseRequest(ttl_ms=3_600_000)
    return coordination_pb2_grpc.LeaseServiceStub(channel).Grant(request, timeout=node.DEADLINE).lease


def acquire(channel, name, lease):
    request = coordination_pb2.AcquireLockRequest(name=name, lease=lease)
    coordination_pb2_grpc.LockServiceStub(channel).Acquire(request, timeout=node.DEADLINE)


class ListingTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node("--shards=4")

    def pages(self, route, **parameters):
        pages = [self.n1.api(f"{route}?{urllib.parse.urlencode(parameters)}")]
        while token := pages[-1]["next_page_token"]:
            pages.append(self.n1.api(f"{route}?{urllib.parse.urlencode({**parameters, 'page_token': token})}"))
        return pages

    def write(self, keys):
        for start in range(0, len(keys), 1000):
            writes = [kv_pb2.BatchWriteRequest.Write(key=key, value=b"v") for key in keys[start : start + 1000]]
            self.n1.kv.BatchWrite(kv_pb2.BatchWriteRequest(writes=writes, not_atomic=True), timeout=node.DEADLINE)

    def folder(self, **parameters):
        pages = self.pages("folders", **parameters)
        folders = [base64.b64decode(each) for page in pages for each in page["folders"]]
        return folders, [base64.b64decode(each["key"]) for page in pages for each in page["entries"]]

    def listings(self):
        return sum(
            count
            for series, count in samples(self.n1.http("/metrics")[2]).items()
            if series.startswith("troupe_kv_requests_total") and '"list"' in series
        )

    def test_a_misspelled_repeated_or_malformed_parameter_is_refused(self):
        routes = ("status", "members", "shards", "placement", "nodes", "events", "actors", "keys")
        refusals = {f"{route}?prefx=a": 'there is no parameter "prefx"' for route in routes} | {
            "keys?reverse=1": "reverse must be true or false",
            "keys?keys_only=yes": "keys_only must be true or false",
            "keys?from=a&from=b": "give from only once",
            "events?page_size=many": "page_size must be a number",
            "actors?name_prefix=%ff": "name_prefix must be UTF-8",
        }
        for query, message in refusals.items():
            with self.subTest(query):
                status, _, body = self.n1.http("/api/v1/" + query)
                self.assertEqual(status, 400)
                self.assertIn(message, json.loads(body)["error"])

    def test_the_documented_parameters_are_accepted(self):
        self.write([b"k/a", b"k/b", b"k/c", b"k/d", b"other"])
        for reverse, expected in (("false", [b"k/b", b"k/c"]), ("true", [b"k/c", b"k/b"])):
            bounds = {"from": "k/b", "to": "k/d", "reverse": reverse}
            pages = self.pages("keys", prefix="k/", keys_only="true", page_size=1, **bounds)
            self.assertEqual([base64.b64decode(each["key"]) for page in pages for each in page["entries"]], expected)
        for query in ("keys?from=&to=", "events?node=n1&page_size=5", "actors?name_prefix=shard&node=n1&page_size=5"):
            self.assertEqual(self.n1.http("/api/v1/" + query)[0], 200, query)

    def test_a_folder_listing_seeks_past_subfolders(self):
        self.write([b"a", b"a/", b"a//x", b"a0", b"b:1", b"\xff/\xff", *(b"a/big/%d" % i for i in range(3000))])
        self.assertEqual(self.folder(), ([b"a/", b"\xff/"], [b"a", b"a0", b"b:1"]))
        self.assertEqual(self.listings(), 2)
        self.assertEqual(self.folder(prefix="a/"), ([b"a//", b"a/big/"], [b"a/"]))
        self.assertEqual(self.folder(prefix="b", delimiters="/:"), ([b"b:"], []))
        self.assertEqual(self.folder(prefix=b"\xff", delimiters=""), ([], [b"\xff/\xff"]))
        for query in ("delimiter=/", "delimiters=%ff", "delimiters=123456789", "page_token=!", "prefix=" + "a" * 5000):
            self.assertEqual(self.n1.http("/api/v1/folders?" + query)[0], 400, query)

    def test_folder_pages_are_bounded_and_miss_nothing(self):
        longest = [b"k%03d" % i + b"\xff" * 4092 for i in range(120)] + [b"\xff" * 4096]
        folders = [b"f%02d/" % i for i in range(40)]
        self.write(longest + [folder + b"%d" % i for folder in folders for i in range(100)])
        self.assertTrue(self.n1.api("folders")["next_page_token"])
        self.assertEqual(self.listings(), 32)
        self.assertEqual(self.folder(), (folders, longest))

    def test_locks_are_found_among_many_leases(self):
        leases = [grant(self.n1.channel) for _ in range(300)]
        holders = {b"first": min(leases), b"app/{jobs}/lock/x": max(leases), b"\xff": leases[0]}
        for name, lease in holders.items():
            acquire(self.n1.channel, name, lease)
        acquire(self.n1.channel, b"first", max(leases))
        self.n1.kv.Set(kv_pb2.SetRequest(key=b"{other}/lock/1", lease=leases[0]))
        pages = self.pages("locks")
        self.assertGreater(len(pages), 1)
        locks = {base64.b64decode(lock["name"]): lock for page in pages for lock in page["locks"]}
        self.assertEqual({name: int(lock["holder"]["lease"]) for name, lock in locks.items()}, holders)
        self.assertEqual(locks[b"first"]["waiters"], 1)
        listed = [int(each["lease"]) for page in self.pages("leases") for each in page["leases"]]
        self.assertEqual(sorted(listed), sorted(leases))
        keys = self.n1.api(f"lease?lease={leases[0]}&keys=true")["keys"]
        self.assertIn(b"{other}/lock/1", map(base64.b64decode, keys))
        for query in ("locks?page_token=x", "locks?page_token=0:x", "locks?name=a", "lease?lease=x", "trace"):
            self.assertEqual(self.n1.http("/api/v1/" + query)[0], 400, query)

    def test_a_node_reports_its_resources_and_their_history(self):
        def described(query=""):
            return self.n1.api("nodes" + query)["nodes"][0]

        def busy():
            self.n1.http("/v1/actors/counter:a/Add", "POST")
            load = described().get("load")
            return load and load["turns_per_second"] > 0 and load["cpu"] > 0 and load

        load = node.wait_until("the node reports turns and CPU time", busy)
        self.assertTrue(1 << 20 < int(load["resident_bytes"]) <= self.n1.peak_memory())
        disk = os.statvfs(self.n1.data_dir)
        total = str(disk.f_blocks * disk.f_frsize)
        node.wait_until("the node reports its disk", lambda: described()["capacity"]["disk_bytes"] == total)
        self.assertEqual(described()["history"], [])
        self.assertEqual(self.n1.http("/api/v1/nodes?history_seconds=-1")[0], 400)
        node.wait_until("a period is over", lambda: described("?history_seconds=3600")["history"])


class AccessTest(HttpsCase):
    def test_each_listing_shows_only_what_its_caller_may_see(self):
        self.start()
        alice = self.user("alice", "--read={a}/", "--write={a}/", "--write={hidden}/")
        watcher = self.user("bob", "--monitor")
        channel = self.connect(self.n1, token=alice)
        own, foreign = grant(channel), grant(self.n1.channel)
        acquire(channel, b"a", own)
        acquire(self.n1.channel, b"hidden", foreign)
        acquire(self.n1.channel, b"hidden", own)
        trace = "trace?trace_id=" + "1" * 32
        for route, expected in (
            ("folders?prefix={a}/", (200, 403)),
            ("folders", (403, 403)),
            ("leases", (200, 403)),
            (f"lease?lease={own}", (200, 403)),
            (f"lease?lease={foreign}&owner=admin", (404, 403)),
            ("locks", (200, 403)),
            (trace, (403, 200)),
            ("traces", (403, 403)),
            ("nodes?history_seconds=10", (403, 200)),
        ):
            path = "/api/v1/" + route
            self.assertEqual(tuple(self.https(path, token=each)[0] for each in (alice, watcher)), expected, route)
            self.assertEqual((self.https(path)[0], self.https(path, certificate="admin")[0]), (401, 200), route)

        def listed(what, field, **proof):
            return sorted(each[field] for each in json.loads(self.https("/api/v1/" + what, **proof)[2])[what])

        self.assertEqual(listed("leases", "lease", token=alice), [str(own)])
        self.assertEqual([base64.b64decode(name) for name in listed("locks", "name", token=alice)], [b"a"])
        self.assertEqual(len(listed("locks", "name", certificate="admin")), 2)


if __name__ == "__main__":
    claims.main()
