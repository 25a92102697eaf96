"""Runs etcdctl 3.7 against three nodes. Start it with: ./run gate --only=etcd"""

import json
import pathlib
import signal
import subprocess

import claims
import node
from etcd_programs import ProgramsTest, tool


class EtcdctlTest(ProgramsTest):
    def setUp(self):
        super().setUp()
        self.endpoints = self.start_troupe()

    def command(self, *arguments, at=None):
        return [tool("etcdctl"), "--endpoints=" + (at or ",".join(self.endpoints)), "--dial-timeout=30s",
                "--command-timeout=30s", *arguments]

    def etcdctl(self, *arguments, at=None, **options):
        return self.run_program(*self.command(*arguments, at=at), **options)

    def await_key_count(self, prefix, count):
        node.wait_until(f"{count} keys begin with {prefix}",
                        lambda: len(self.etcdctl("get", "--prefix", "--keys-only", prefix).split()) == count)

    def test_keys_watches_and_leases(self):
        watch = self.spawn(*self.command("watch", "greeting", "--rev=1"))
        self.assertEqual(self.etcdctl("put", "greeting", "hello"), "OK\n")
        self.assertEqual(self.etcdctl("txn", stdin='value("greeting") = "hello"\n\nput greeting hi\n\n\n').split(),
                         ["SUCCESS", "OK"])
        self.assertEqual(self.etcdctl("get", "greeting", "--rev=2"), "greeting\nhello\n")
        self.assertEqual(self.etcdctl("del", "greeting", "--prev-kv"), "1\ngreeting\nhi\n")
        watch.await_output("PUT\ngreeting\nhello\nPUT\ngreeting\nhi\nDELETE\ngreeting\n")
        self.etcdctl("compaction", "3")
        self.assertIn("required revision has been compacted", self.etcdctl("get", "greeting", "--rev=2", code=1))

        lease = self.etcdctl("lease", "grant", "600").split()[1]
        self.etcdctl("put", "leased", "1", "--lease=" + lease)
        self.assertIn("TTL(600)", self.etcdctl("lease", "keep-alive", "--once", lease))
        self.assertIn("attached keys([leased])", self.etcdctl("lease", "timetolive", "--keys", lease))
        self.assertIn(lease, self.etcdctl("lease", "list"))
        self.etcdctl("lease", "revoke", lease)
        self.assertEqual(self.etcdctl("get", "leased"), "")

    def test_members_and_maintenance(self):
        members = json.loads(self.etcdctl("member", "list", "--write-out=json"))["members"]
        self.assertCountEqual([each["clientURLs"] for each in members], [["http://" + at] for at in self.endpoints])
        statuses = json.loads(self.etcdctl("endpoint", "status", "--cluster", "--write-out=json"))
        self.assertCountEqual([each["Status"]["leader"] == each["Status"]["header"]["member_id"] for each in statuses],
                              [True, False, False])
        self.etcdctl("endpoint", "status", "--write-out=table")
        self.etcdctl("endpoint", "health", "--cluster")
        self.etcdctl("defrag")
        self.assertEqual(self.etcdctl("alarm", "list"), "")
        self.assertIn("Snapshot saved",
                      self.etcdctl("snapshot", "save", self.directory + "/snapshot", at=self.endpoints[0]))

    def test_down_member(self):
        down, restarted, untouched = self.nodes[2], self.nodes[1], self.nodes[0]

        def start_again(member):
            member.start("--etcd-listen=" + member.etcd_address, listen=member.address)

        def check_health(asked):
            return subprocess.run(self.command("endpoint", "health", "--cluster", "--command-timeout=5s", at=asked),
                                  capture_output=True, text=True, timeout=node.DEADLINE)

        def assert_only_one_is_unhealthy(asked):
            def two_are_healthy():
                done = check_health(asked.etcd_address)
                self.assertNotEqual(done.returncode, 0, done.stdout + done.stderr)
                return (done.stdout + done.stderr).count(" is healthy") == 2 and done

            report = node.wait_until("two are healthy", two_are_healthy)
            self.assertIn(down.etcd_address + " is unhealthy", report.stderr)
            members = json.loads(self.etcdctl("member", "list", "--write-out=json", at=asked.etcd_address))["members"]
            self.assertCountEqual([each["clientURLs"] for each in members], [["http://" + at] for at in self.endpoints])

        node.wait_until("all are healthy", lambda: check_health(untouched.etcd_address).returncode == 0)
        down.kill()
        node.wait_until("the node counts as dead", lambda: untouched.members().get(down.name) in (None, "DEAD"))
        assert_only_one_is_unhealthy(untouched)
        restarted.stop()
        start_again(restarted)
        assert_only_one_is_unhealthy(restarted)
        start_again(down)
        node.wait_until("all are healthy again", lambda: check_health(restarted.etcd_address).returncode == 0)

    def test_a_lock_passes_from_a_killed_holder_to_one_waiter_at_a_time(self):
        holder = self.spawn(*self.command("lock", "--ttl=5", "job"))
        holder.await_output("job/")
        journal = pathlib.Path(self.directory, "journal")
        job = ["sh", "-c", 'echo begin >>"$0"; "$@"; echo end >>"$0"', journal, *self.command("put", "work", "done")]
        waiters = [self.spawn(*self.command("lock", "job", "--", *job, at=at)) for at in 2 * self.endpoints]
        self.await_key_count("job/", 1 + len(waiters))
        self.assertFalse(journal.exists())
        holder.kill()
        self.assertEqual({each.wait(node.DEADLINE) for each in waiters}, {0})
        self.assertEqual(journal.read_text(), "begin\nend\n" * len(waiters))

    def test_candidates_are_elected_in_order(self):
        observer = self.spawn(*self.command("elect", "--listen", "office"))
        names, candidates = ["first", "second", "third"], []
        for name, at in zip(names, self.endpoints, strict=True):
            candidates.append(self.spawn(*self.command("elect", "office", name, at=at)))
            self.await_key_count("office/", len(candidates))
        for name in names:
            leader = candidates.pop(0)
            leader.await_output(name)
            observer.await_output(name)
            self.assertFalse(any("office/" in each.output() for each in candidates))
            leader.send_signal(signal.SIGINT)
            self.assertEqual(leader.wait(node.DEADLINE), 0)

    def test_make_mirror_in_both_directions(self):
        etcd = self.start_etcd()
        for prefix, source, target in [("in/", etcd, self.endpoints[0]), ("out/", self.endpoints[1], etcd)]:
            self.assert_mirrors(prefix, source, target)

    def assert_mirrors(self, prefix, source, target):
        def await_equality():
            expected = self.etcdctl("get", "--prefix", prefix, at=source)
            node.wait_until("the mirror is complete",
                            lambda: self.etcdctl("get", "--prefix", prefix, at=target) == expected)

        self.etcdctl("txn", at=source, stdin="\n" + "".join(f"put {prefix}{i} {i}\n" for i in range(100)) + "\n\n")
        self.spawn(*self.command("make-mirror", "--prefix=" + prefix, target, at=source))
        await_equality()
        self.assertEqual(self.etcdctl("del", "--prefix", prefix + "1", at=source), "11\n")
        self.etcdctl("put", prefix + "2", "changed", at=source)
        await_equality()


if __name__ == "__main__":
    claims.main()
