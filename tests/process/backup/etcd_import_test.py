"""`troupe import --format=etcd` with Debian's etcd and etcdctl."""

import base64
import json
import random
import subprocess

import claims
import etcd_api
import node
from cli_jobs import REFUSED, USAGE, CliJobsTest


class EtcdImportTest(CliJobsTest):
    def setUp(self):
        super().setUp()
        self.etcd_url, peer_url = (f"http://{node.lasting_address()}" for _ in range(2))
        flags = [f"--listen-client-urls={self.etcd_url}", f"--advertise-client-urls={self.etcd_url}"]
        flags += [f"--listen-peer-urls={peer_url}", f"--initial-advertise-peer-urls={peer_url}"]
        flags += [f"--initial-cluster=default={peer_url}", f"--data-dir={self.path / 'etcd'}"]
        with (self.path / "etcd.log").open("wb") as log:
            etcd = subprocess.Popen(["etcd", *flags], stdout=log, stderr=log, env=self.without_etcd_settings())
        self.addCleanup(etcd.wait)
        self.addCleanup(etcd.kill)
        node.wait_until("etcd serves", lambda: self.run_etcdctl("endpoint", "health").returncode == 0)

    def without_etcd_settings(self):
        return {name: value for name, value in self.environment.items() if not name.startswith("ETCD")}

    def run_etcdctl(self, *words, stdin=b""):
        command = ["etcdctl", f"--endpoints={self.etcd_url}", "--command-timeout=20s", *words]
        environment = self.without_etcd_settings()
        return subprocess.run(command, input=stdin, capture_output=True, env=environment, timeout=node.DEADLINE)

    def etcdctl(self, *words, stdin=b""):
        done = self.run_etcdctl(*words, stdin=stdin)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.decode()

    def dump(self, *flags):
        return self.etcdctl("get", "--prefix", "", "-w", "json", *flags)

    def keys(self):
        def bytes_of(line, name):
            return line[name].encode() if name in line else base64.b64decode(line[name + "_base64"])

        lines = map(json.loads, self.cli("export").split("\n")[:-1])
        return {bytes_of(line, "key"): bytes_of(line, "value") for line in lines}

    def test_all_keys_without_a_lease_arrive_byte_for_byte(self):
        self.assertEqual(self.cli("import", "--format=etcd", "-", stdin=self.dump()), "OK  0 keys written\n")
        keys = {b"\xff\xfe\n": bytes(range(256)), "é".encode(): b"text", b"k" * 4096: b"longest"}
        keys |= {b"large/%d" % i: random.Random(i).randbytes(1 << 20) for i in range(8)}
        for key, value in keys.items():
            self.etcdctl("put", key, stdin=value)
        self.etcdctl("put", "empty", "")
        keys[b"empty"] = b""
        for first in range(0, 1200, 100):
            batch = {b"many/%d" % i: b"%d" % i for i in range(first, first + 100)}
            self.etcdctl("txn", stdin=b"\n" + b"".join(b"put %s %s\n" % each for each in batch.items()) + b"\n\n")
            keys |= batch
        lease = self.etcdctl("lease", "grant", "600").split()[1]
        self.etcdctl("put", "session", "x", f"--lease={lease}")

        (self.path / "etcd.json").write_text(self.dump())
        result = self.objects("import", "--format=etcd", "etcd.json", says='skipped "session": it has a lease')
        self.assertEqual(result, [{"written": len(keys), "skipped_leased_keys": 1}])
        self.assertTrue(self.keys() == keys)
        self.cli("import", "etcd.json", code=USAGE, says="add --format=etcd")

    def test_a_keyspace_gives_etcdctl_the_same_keys_and_revisions(self):
        self.etcdctl("txn", stdin=b"\nput a 1\nput b 2\nput c 3\n\n\n")
        self.etcdctl("put", "b", stdin=b"v" * 1_570_000)
        dump = self.dump()
        target = self.start_node(etcd_api.LISTEN, "--shards=1", name="target")
        self.cli("--endpoint=" + target.address, "import", "--format=etcd", "--keyspace=default", "-", stdin=dump)
        self.etcd_url = "http://" + target.etcd_address
        self.assertTrue(json.loads(self.dump())["kvs"] == json.loads(dump)["kvs"])

    def test_output_that_lacks_keys_or_values_is_refused(self):
        for key in ("a", "b"):
            self.etcdctl("put", key, "v")
        for text, cause in (
            (self.dump("--limit=1"), "without --limit"),
            (self.dump("--keys-only"), "without --keys-only"),
            (self.dump()[:-3], "truncated"),
            (self.etcdctl("get", "--prefix", ""), "-w json"),
        ):
            self.cli("import", "--format=etcd", "-", stdin=text, code=USAGE, says=cause)
        self.assertEqual(self.keys(), {})

        self.etcdctl("put", "ab", stdin=b"v" * ((1 << 20) + 1))
        self.cli("import", "--format=etcd", "-", stdin=self.dump(), code=REFUSED, says='skipped "ab"')
        self.assertEqual(self.keys(), {b"a": b"v", b"b": b"v"})


if __name__ == "__main__":
    claims.main()
