"""`troupe watch`, `txn`, `lease`, `lock`, `elect` and `del --prefix` with a real node."""

import json
import os
import re
import shlex
import signal
import socket
import subprocess

import claims
import node
import pexpect
from cli_jobs import INTERRUPTED, LOST, NO, NOT_ACQUIRED, REFUSED, USAGE, CliJobsTest, is_running

UNKNOWN_LEASE = "00000000000000ab"


class WatchTest(CliJobsTest):
    def test_json_has_one_event_a_line_and_nothing_else(self):
        self.cli("set", "w/{a}old", "0")
        watch = self.watch("w/", "--initial").await_note("synced")
        lease = self.cli("lease", "grant", "1h").strip()
        self.cli("-c", r'set other 1; txn --then "set w/{a}1 \\xff" --then "del w/{a}old"')
        self.cli("set", "w/{a}2", "two\nlines", "--lease=" + lease)
        self.cli("lease", "revoke", lease)
        events = watch.await_lines(5).objects()
        self.assertEqual(
            [(each["type"], each["key"], each["value"], each["initial"], "cursor" in each) for each in events],
            [
                ("put", "w/{a}old", "0", True, True),
                ("put", "w/{a}1", None, False, False),
                ("delete", "w/{a}old", None, False, True),
                ("put", "w/{a}2", "two\nlines", False, True),
                ("expire", "w/{a}2", None, False, True),
            ],
        )
        self.assertEqual((events[1]["value_base64"], events[3]["lease"]), ("/w==", lease))
        versions = [int(each["version"]) for each in events]
        self.assertEqual(versions, sorted(versions))

    def test_the_cursor_after_a_signal_or_a_limit_resumes_without_a_gap(self):
        for number in (signal.SIGINT, signal.SIGTERM):
            watch = self.watch("k", "--exact")
            self.cli("-c", "set k seen; set k2 other")
            self.assertEqual(watch.await_lines(1).stop(number), 128 + number)
            cursor = re.search(r"--cursor=\S+", watch.errors())[0]
            self.cli("set", "k", "missed")
            self.assertRegex(self.cli("watch", "k", "--exact", cursor, "--limit=1"), r"\Aput\tk\tmissed\t\d+\n\Z")

        watch = self.watch("{t}", "--limit=1", "--keys-only")
        self.cli("mset", "{t}a", "1", "{t}b", "2", "--together")
        self.assertEqual(watch.wait(), 0)
        self.assertEqual([(each["value"], "cursor" in each) for each in watch.objects()], [(None, False)])
        self.assertIn("repeats 1 event", watch.errors())
        resumed = self.objects("watch", "{t}", re.search(r"--cursor=\S+", watch.errors())[0], "--limit=2")
        self.assertEqual([each["key"] for each in resumed], ["{t}a", "{t}b"])

    def test_a_cursor_that_is_no_longer_valid_gives_the_remedy(self):
        self.cli("set", "k", "1")
        cursor = self.objects("watch", "k", "--initial", "--cursor=", "--limit=1")[0]["cursor"]
        other = "--endpoint=" + self.start_node("--shards=4", name="other").address
        self.cli("watch", "k", "--cursor=" + cursor, other, code=REFUSED, says="watch with --initial")
        self.cli("watch", "k", "--cursor=" + cursor[:-3], code=REFUSED, says="cursor")

    def test_a_closed_pipe_ends_an_idle_watch(self):
        watch = self.watch(stdout=subprocess.PIPE)
        watch.process.stdout.close()
        self.assertEqual(watch.wait(), 0)


class TxnTest(CliJobsTest):
    def test_the_exit_code_tells_which_branch_ran(self):
        self.cli("mset", "{b}a", "100", "{b}old", "x")
        words = ["txn", "--if", "value {b}a = 100", "--then", "incr {b}a -30", "--then", "set {b}note 'a b'"]
        words += ["--then", "del --prefix {b}o", "--else", "get {b}note", "--else", "get {b}old"]
        self.assertRegex(
            self.cli(*words), r"\AOK  revision .*\nincr\t{b}a\t70\t\d+\nset\t{b}note\t\t\d+\ndel\t{b}o\t1\t0\n\Z"
        )
        [result] = self.objects(*words, code=NO)
        self.assertFalse(result["succeeded"])
        self.assertEqual([(each["op"], each["value"]) for each in result["results"]], [("get", "a b"), ("get", None)])

        swap = {
            "if": [{"key": "{b}note", "version": result["results"][0]["version"]}],
            "then": [{"op": "set", "key": "{b}note", "value": "é", "ttl_ms": 3600000}],
        }
        self.cli("txn", "-", stdin=json.dumps(swap))
        (self.path / "swap.json").write_text(json.dumps(swap, indent=2))
        self.cli("txn", "swap.json", code=NO)
        [note] = self.objects("get", "{b}note")
        self.assertEqual(note["value"], "é")
        self.assertGreater(note["ttl_ms"], 3000000)

    def test_keys_in_several_shards_are_written_and_read_together(self):
        keys = list("abcdefgh")
        self.cli("mset", *(word for key in keys for word in (key, "100")), "--together")
        [result] = self.objects("txn", "--if", "value a = 100", *(f"--then=incr {key} -30" for key in keys))
        *read, missing = self.objects("get", *keys, "nobody", "--together", code=NO)
        self.assertEqual(missing, {"key": "nobody", "value": None})
        self.assertEqual([each["value"] for each in read], ["70"] * len(keys))
        self.assertGreater(len({each["shard"] for each in read}), 1)
        for field in ("key", "version", "shard"):
            self.assertEqual([each[field] for each in result["results"]], [each[field] for each in read])

    def test_a_rejected_transaction_writes_nothing(self):
        self.cli("txn", "--then", "set a 1", "--then", "del --prefix {t}", code=REFUSED, says="tag")
        self.cli("txn", "--then", "set a 1", "--then", "set b 2 --lease=" + UNKNOWN_LEASE, code=REFUSED)
        self.cli("txn", "--then", "set {t}a 1", "--then", "set {t}b 2 --lease=" + UNKNOWN_LEASE, code=REFUSED)
        self.assertEqual(self.cli("count"), "0\n")


class LeaseTest(CliJobsTest):
    def test_a_key_lives_as_long_as_its_lease(self):
        lease = self.cli("lease", "grant", "1h").strip()
        self.cli("-c", f"set a 1 --lease={lease}; set b 2")
        self.cli("set", "a", "2", "--lease=" + lease, "--if-absent", code=NO)
        self.assertEqual([each.get("lease") for each in self.objects("list")], [lease, None])
        self.assertEqual(self.objects("get", "a")[0]["lease"], lease)
        self.assertIn(lease, self.cli("ttl", "a"))
        [shown] = self.objects("lease", "show", lease)
        self.assertEqual((shown["ttl_ms"], shown["keys"]), (3600000, [{"key": "a"}]))
        self.assertRegex(self.cli("lease", "list"), rf"\A{lease}\t3600000\t\d+\t\n\Z")
        self.assertEqual(self.cli("lease", "keepalive", lease, "--once"), "OK  renewed for 1h\n")
        self.cli("lease", "revoke", lease)
        self.assertEqual(self.cli("list", "--keys-only"), "b\n")
        for action in ("revoke", "show", "keepalive"):
            self.cli("lease", action, lease, code=NO)
        self.cli("set", "a", "1", "--lease=" + lease, code=NO, says=lease)


class LockTest(CliJobsTest):
    def test_the_command_gets_its_arguments_input_and_token_and_gives_its_exit_code(self):
        self.assertEqual(self.cli("lock", "l", "--", "echo", "$HOME;", "--ttl", "--"), "$HOME; --ttl --\n")
        script = 'cat; troupe txn --if "version $TROUPE_LOCK_KEY = $TROUPE_LOCK_TOKEN" >&2 && exit 7'
        self.assertEqual(self.cli("lock", "l", "--", "sh", "-c", script, stdin="input", code=7), "input")
        added = set(self.cli("lock", "l", "--", "env", "-0").split("\0"))
        added -= {"", *(f"{name}={value}" for name, value in self.environment.items())}
        self.assertRegex(
            " ".join(sorted(added)),
            r"\ATROUPE_LOCK_KEY={l}/lock/(\w{16}) TROUPE_LOCK_LEASE=\1 TROUPE_LOCK_NAME=l TROUPE_LOCK_TOKEN=\d+\Z",
        )
        self.cli("lock", "l", "--", "sh", "-c", "kill -USR1 $$", code=128 + signal.SIGUSR1)
        self.cli("lock", "l", "--", "no such program", code=127, says="sh -c")
        self.cli("lock", "l", "--", self.directory, code=126, says="Permission denied")
        self.assertEqual(self.cli(stdin="lock l -- cat\n" + "#" * 100000 + "\ncount\n"), "0\n")
        self.assert_released()

    def test_the_command_calls_the_cluster_that_has_the_lock(self) -> None:
        other = self.start_node(name="other")
        self.cli("--endpoint=" + other.address, "--endpoints-only", "lock", "l", "--", "sh", "-c",
                 'troupe set only "$TROUPE_ENDPOINTS_ONLY"')
        self.assertEqual(self.cli("--endpoint=" + other.address, "get", "only"), "true\n")
        self.cli("get", "only", code=NO)

    def test_a_lock_has_the_value_that_its_holder_gives(self):
        for name, value, held in ("a", "nightly run", 'held by "nightly run" with lease'), ("b", "", "held by lease"):
            holder = self.start("lock", name, "--value=" + value, "-o", "json").await_lines(1)
            self.assertEqual(self.objects("get", holder.objects()[0]["key"])[0]["value"], value)
            self.cli("lock", name, "--wait=0", code=NOT_ACQUIRED, says=held)

    def test_waiters_get_the_lock_in_order_and_may_give_up(self):
        holder = self.start("lock", "l", "--ttl=1h").await_lines(1)
        waiters = [
            self.start(
                "lock", "l", "--ttl=1h", "--", "sh", "-c", f"echo {place} $TROUPE_LOCK_TOKEN >>order"
            ).await_note(f"{place} ahead")
            for place in range(1, 5)
        ]
        held = f'held by "{socket.gethostname()}:{holder.process.pid}" with lease'
        for wait in ("0", "1ms", "100ms"):
            self.cli("lock", "l", "--wait=" + wait, "--", "touch", "order", code=NOT_ACQUIRED, says=held)
        self.assertEqual(waiters.pop(1).stop(), INTERRUPTED)
        self.assertFalse((self.path / "order").exists())
        self.assertEqual(holder.stop(signal.SIGTERM), 128 + signal.SIGTERM)
        self.assertEqual([waiter.wait() for waiter in waiters], [0, 0, 0])
        order = [line.split() for line in (self.path / "order").read_text().splitlines()]
        self.assertEqual([place for place, _ in order], ["1", "3", "4"])
        tokens = [int(holder.lines()[0].split()[0]), *(int(token) for _, token in order)]
        self.assertEqual(tokens, sorted(set(tokens)))
        self.assert_released()

    def test_signals_are_passed_on_and_nothing_of_the_command_outlives_the_lock(self):
        holder, pids = self.start_stubborn("l")
        holder.process.terminate()
        node.wait_until("the command gets SIGTERM", (self.path / "terminated").exists)
        self.assertEqual(holder.stop(signal.SIGUSR1), 128 + signal.SIGUSR1)
        self.assertFalse(any(map(is_running, pids)))
        self.assert_released()

    def test_a_revoked_lease_stops_the_command_before_the_next_renewal(self):
        holder, pids = self.start_stubborn("l", "--ttl=1h")
        self.cli("lease", "revoke", self.objects("list")[0]["lease"])
        self.assertEqual(holder.wait(), LOST)
        self.assertIn("revoked", holder.errors())
        self.assertTrue((self.path / "terminated").exists())
        self.assertFalse(any(map(is_running, pids)))

    def test_the_command_does_not_outlive_a_killed_troupe_or_guard(self):
        holder, pids = self.start_stubborn("a", "--ttl=1h")
        holder.process.kill()
        self.await_gone(pids)

        holder, pids = self.start_stubborn("b", "--ttl=1h", process_group=0)
        os.killpg(holder.process.pid, signal.SIGKILL)
        self.await_gone(pids)

        holder, pids = self.start_stubborn("c", "--ttl=1h")
        guard = re.search(r"PPid:\s+(\d+)", node.read_text(f"/proc/{pids[0]}/status"))[1]
        os.kill(int(guard), signal.SIGKILL)
        self.assertEqual(holder.wait(), 128 + signal.SIGKILL)
        self.assertFalse(any(map(is_running, pids)))

    def test_the_command_reads_the_terminal_and_gets_ctrl_c(self):
        script = 'trap "exit 9" INT; echo ready; read -r line </dev/tty; echo "got $line"; read -r line'
        screen = self.terminal("lock", "l", "--", "sh", "-c", script)
        screen.expect("ready")
        screen.sendline("this")
        screen.expect("got this")
        screen.sendintr()
        screen.expect(pexpect.EOF)
        self.assertEqual(screen.wait(), 9)
        self.assert_released()

    def test_ctrl_c_at_the_prompt_ends_only_the_command(self):
        screen = self.terminal()
        lease = self.cli("lease", "grant", "1h").strip()
        for command, shows in (
            ("lock l", "locked"),
            ("lock l -- sh -c 'echo run$?; exec sleep 600'", "run0"),
            ("watch", "established"),
            ("elect e --observe", "no leader"),
            ("lease keepalive " + lease, "until Ctrl-C"),
        ):
            screen.expect("troupe> ")
            screen.sendline(command)
            screen.expect(shows)
            screen.sendintr()
        screen.expect("troupe> ")
        screen.sendline("lease revoke " + lease)
        screen.expect_exact("Continue? [y/N] ")
        screen.sendline("y")
        screen.expect("OK  revoked")
        self.assert_released()


class ElectTest(CliJobsTest):
    def test_an_observer_sees_each_leader(self):
        observer = self.start("elect", "e", "--observe", "-o", "json").await_note("no leader")
        first = self.start("elect", "e", "host:1", "-o", "json").await_lines(1)
        second = self.start("elect", "e", "host:2", "--", "sleep", "600").await_note('held by "host:1"')
        self.assertEqual(observer.await_lines(1).objects(), first.objects())
        self.assertEqual(first.stop(), INTERRUPTED)
        self.assertEqual([each["value"] for each in observer.await_lines(2).objects()], ["host:1", "host:2"])
        self.assertRegex(self.cli("elect", "e", "--observe", "--limit=1"), r"\Ahost:2\t\d+\t{e}/lock/\w+\t\w+\n\Z")
        self.cli("del", "--prefix", "{e}/lock/")
        self.assertEqual(second.wait(), LOST)


class DelPrefixTest(CliJobsTest):
    def test_only_the_prefix_is_deleted_and_a_dry_run_deletes_nothing(self):
        self.cli("mset", "a/1", "", "a/2", "", "a", "", "b", "")
        self.assertEqual(self.cli("del", "--prefix", "a/", "--dry-run"), "OK  2 keys would be removed\n")
        self.assertEqual(self.objects("del", "--all", "--dry-run"), [{"prefix": "", "keys": 4, "dry_run": True}])
        self.assertEqual(self.cli("-c", "del --prefix=a/; del --prefix a/"), "OK  2 keys removed\nOK  0 keys removed\n")
        self.assertEqual(self.cli("list", "--keys-only"), "a\nb\n")
        self.assertEqual(self.cli("del", "--all"), "OK  2 keys removed\n")

    def test_a_delete_that_is_killed_halfway_can_be_run_again(self):
        total = 12_000  # three steps of four shards
        self.cli("import", "-", stdin="".join(f'{{"key":"k/{i}","value":""}}\n' for i in range(total)))
        self.cli("set", "other", "1")
        # A full pipe holds the command at its first progress note.
        with self.log_that_nobody_reads() as full:
            os.set_blocking(full.fileno(), True)
            deleting = self.start("del", "--prefix", "k/", stderr=full)
        node.wait_until("some keys are deleted", lambda: int(self.cli("count", "k/", "--no-snapshot")) < total)
        self.assertEqual(deleting.stop(signal.SIGKILL), -signal.SIGKILL)
        self.assertGreater(int(self.cli("count", "k/")), 0)
        self.cli("del", "--prefix", "k/", says="of 4 shards done")
        self.assertEqual(self.cli("list", "--keys-only"), "other\n")


class BadInputTest(CliJobsTest):
    def test_it_is_a_usage_error_that_changes_nothing(self):
        self.cli("set", "k", "1")
        (self.path / "cut.json").write_text('{"then": [{"op": "del", "key": "k"}')
        for line, says in (
            ("watch --exact", "needs a key"),
            ("watch k --cursor=", "--cursor is empty"),
            ("watch k --limit=x", "not a whole number"),
            ("txn", "the transaction is empty"),
            ("txn --then del k", "quote the words"),
            ("txn --if k=1 --then 'del k'", "expected value KEY = VALUE"),
            ("txn cut.json", "cut.json: invalid JSON"),
            ("txn missing.json", "No such file"),
            ("txn .", "Is a directory"),
            ("txn /dev/zero", "/dev/zero: "),
            ("lease renew", "lease: needs one of grant"),
            ("lease grant", "lease grant: TTL is missing"),
            ("lease grant 30", "from 1s to 30d"),
            ("lease grant 31d", "from 1s to 30d"),
            ("lease revoke 171", "not a lease ID"),
            ("lease list --once", "--once: not a flag of lease list"),
            ("set k 2 --lease=", "not a lease ID"),
            (f"set k 2 --lease={UNKNOWN_LEASE} --ttl=1s", "exclude each other"),
            ("lock l true", "-- and a command"),
            ("lock l --", "-- and a command"),
            ("lock -- echo hello", "-- and a command"),
            ("lock '' -- true", "a lock's name"),
            ("lock 'a{' -- true", "{tag}"),
            ("lock l --ttl=10ms", "from 1s to 30d"),
            ("lock l --wait=-1s", "is not a duration"),
            (r"-c 'lock l -- echo \0'", "NUL"),
            ("elect e", "NAME and VALUE"),
            ("elect e -- true", "NAME and VALUE"),
            ("elect e v --observe", "takes only NAME"),
            ("elect e v --limit=1", "needs --observe"),
            ("del", "KEY is missing"),
            ("del --prefix ''", "add --all"),
            ("del k --dry-run", "needs --prefix"),
            ("del k --all", "takes no KEY"),
            ("del --prefix=k other", "one PREFIX"),
        ):
            with self.subTest(line):
                self.assertEqual(self.cli(*shlex.split(line), code=USAGE, says=says), "")
        self.assertEqual(self.cli("-c", "list; lease list"), "k\t1\t1\n")


if __name__ == "__main__":
    claims.main()
