"""The HTTP routes with which the console reads topics, state pools and etcd keyspaces."""

import base64
import json
import urllib.parse

import claims
import etcd_api
import node
from https_client import HttpsCase
from troupe.messaging.v1 import durable_topics_pb2, durable_topics_pb2_grpc, state_pools_pb2, state_pools_pb2_grpc


class ReadingTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node("--shards=1", etcd_api.LISTEN)

    def read(self, route, **parameters):
        return self.n1.api(f"{route}?{urllib.parse.urlencode(parameters, doseq=True)}")

    def pages_of_keys(self, prefix):
        pages, token = [], ""
        while token or not pages:
            page = self.read("keyspace/keys", keyspace="default", prefix=prefix, page_token=token)
            self.assertFalse(any(item["value"] for item in page["kvs"]))
            pages.append([base64.b64decode(item["key"]) for item in page["kvs"]])
            token = page["next_page_token"]
        return pages

    def test_reading_records_leaves_the_cursors_alone(self):
        topics = durable_topics_pb2_grpc.DurableTopicServiceStub(self.n1.channel)
        topics.CreateTopic(durable_topics_pb2.CreateTopicRequest(topic="log"))
        topics.Append(durable_topics_pb2.AppendRequest(topic="log", messages=[{}] * 5))
        topics.CommitCursor(durable_topics_pb2.CommitCursorRequest(topic="log", consumer="mail", next=2))
        before = self.read("messaging/topic", topic="log")
        self.assertEqual([(each["name"], each["next"]) for each in before["consumers"]], [("mail", "2")])
        page = self.n1.api("messaging/records?topic=log&from=2&max_messages=3")
        self.assertEqual([each["sequence"] for each in page["messages"]], ["2", "3", "4"])
        self.assertEqual(self.n1.api("messaging/records?topic=log&from=6")["messages"], [])
        self.assertEqual(self.read("messaging/topic", topic="log"), before)

    def test_a_path_is_given_key_by_key(self):
        document = json.dumps({"z": {"": {"a/b": {"z": 2**64 - 1}}}})
        pools = state_pools_pb2_grpc.StatePoolServiceStub(self.n1.channel)
        pools.CreateStatePool(state_pools_pb2.CreateStatePoolRequest(pool="doc", initial_json=document))
        self.assertEqual(self.read("messaging/state", pool="doc", path=["z", "", "a/b", "z"])["json"], str(2**64 - 1))
        self.assertEqual(self.read("messaging/state_keys", pool="doc", path=["z", ""])["keys"], ["a/b"])
        self.assertEqual(self.read("messaging/state_keys", pool="doc")["keys"], ["z"])

    def test_keys_are_listed_in_pages_and_read_one_by_one(self):
        etcd = etcd_api.connect(self, self.n1)
        numbered = [b"a/%03d" % i for i in range(120)]
        longest, large = b"\xff" * 4000, b"\xfe" * 1_500_000
        keys = [b"\0", *numbered, b"a0", longest]
        etcd.Txn(success=[{"request_put": {"key": key, "value": b"v"}} for key in keys])
        etcd.Put(key=longest, value=large)
        self.assertEqual(self.pages_of_keys(b""), [keys[:100], keys[100:]])
        self.assertEqual(self.pages_of_keys(b"a/"), [numbered[:100], numbered[100:]])
        self.assertEqual(self.pages_of_keys(b"\0"), [[b"\0"]])
        self.assertEqual(self.pages_of_keys(b"\xff"), [[longest]])
        item = self.read("keyspace/key", keyspace="default", key=longest)
        self.assertEqual((item["version"], base64.b64decode(item["value"])), ("2", large))
        # This token points past the prefix.
        self.assertEqual(self.read("keyspace/keys", keyspace="default", prefix="a/", page_token="eg")["kvs"], [])

    def test_reading_what_does_not_exist_creates_nothing(self):
        for path in (
            "messaging/topic?topic=none",
            "messaging/records?topic=none",
            "messaging/state?pool=none",
            "messaging/state_keys?pool=none",
            "keyspace/keys?keyspace=none",
            "keyspace/key?keyspace=default&key=none",
        ):
            self.assertEqual(self.n1.http("/api/v1/" + path)[0], 404, path)
        self.assertEqual(self.pages_of_keys(b""), [[]])
        self.assertEqual(self.read("messaging/topics")["topics"], [])
        self.assertEqual(self.read("messaging/state_pools")["pools"], [])
        self.assertEqual(self.read("keyspaces")["keyspaces"], [])

    def test_invalid_parameters_are_rejected(self):
        for path in (
            "messaging/records",
            "messaging/records?topic=a&from=-1",
            "messaging/records?topic=a&wait_ms=1000",
            "messaging/records?topic=a&topic=b",
            "messaging/state?pool=a&pool=b",
            "messaging/state?pool=a&path=%ff",
            "messaging/state_keys?pool=a&page_size=many",
            "keyspace/keys",
            "keyspace/keys?keyspace=a%7Db",
            "keyspace/keys?keyspace=a&keyspace=b",
            "keyspace/keys?keyspace=default&page_token=%25",
            "keyspace/key?keyspace=default",
        ):
            self.assertEqual(self.n1.http("/api/v1/" + path)[0], 400, path)


class AccessTest(HttpsCase):
    def test_data_needs_a_grant_for_its_name(self):
        self.start()
        callers = {
            "admin": {"certificate": "admin"},
            "watcher": {"token": self.user("watcher", "--monitor", "--read=*")},
            "producer": {"token": self.user("producer", "--publish=ours")},
            "reader": {"token": self.user("reader", "--subscribe=ours", "--pool=ours")},
        }
        self.admin(self.n1, "auth", "user", "grant", "reader", "--keyspace=ours:read")
        node.wait_until(
            "the grant is in force",
            lambda: "keyspace" in json.loads(self.https("/api/v1/whoami", **callers["reader"])[2]),
        )
        admitted = {
            "messaging/topic?topic=ours": {"admin", "watcher", "producer", "reader"},
            "messaging/topic?topic=theirs": {"admin", "watcher"},
            "keyspace/key?key=a&keyspace=default": {"admin"},
        }
        for route in (
            "messaging/records?topic=",
            "messaging/state?pool=",
            "messaging/state_keys?pool=",
            "keyspace/keys?keyspace=",
            "keyspace/key?key=a&keyspace=",
        ):
            admitted[route + "ours"] = {"admin", "reader"}
            admitted[route + "theirs"] = {"admin"}
        for path, names in admitted.items():
            self.assertEqual(self.https("/api/v1/" + path)[0], 401, path)
            # Nothing exists, and only a caller who is admitted learns that.
            for name, credentials in callers.items():
                status = self.https("/api/v1/" + path, **credentials)[0]
                self.assertEqual(status, 404 if name in names else 403, (path, name))
        self.assertEqual(self.https("/api/v1/keyspace/keys", **callers["watcher"])[0], 403)


if __name__ == "__main__":
    claims.main()
