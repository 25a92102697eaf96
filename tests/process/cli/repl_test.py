"""The CLI at a terminal, with a person who types."""

import os
import pathlib
import re
import shlex
import stat
import subprocess
import termios

import claims
import node

import pexpect
from terminal import Terminal
from troupe.kv.v1 import kv_pb2

UP = "\x1b[A"
PROMPT = "troupe> "
GOES_ON = r"   \.\.\.> "
QUESTION = re.escape("Continue? [y/N] ")


class ReplTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node()
        self.history = os.path.join(self.directory, "state/troupe/history")
        self.screen = None

    def circumstances(self):
        shown = repr(self.screen.before) if self.screen else "nothing"
        return "on the screen since what was seen last: %s\n%s" % (shown, super().circumstances())

    def start_repl(self, *flags, endpoint=None, term="xterm", wrapper=()):
        environment = node.clean_environment(TERM=term, XDG_STATE_HOME=os.path.join(self.directory, "state"))
        # Debian's libedit leaves its last lines allocated at the end.
        environment["ASAN_OPTIONS"] = environment.get("ASAN_OPTIONS", "") + ":detect_leaks=0"
        program, *words = [*wrapper, node.CLI, "--endpoint=" + (endpoint or self.n1.address)]
        self.screen = Terminal(
            program, [*words, "--timeout=%ds" % node.DEADLINE, *flags],
            env=environment, timeout=node.DEADLINE, encoding="utf-8", dimensions=(24, 120))
        self.addCleanup(self.screen.close, force=True)
        self.screen.expect(PROMPT)
        return self.screen

    def enter(self, line, *expected):
        """Types a line, and waits for its output and the next prompt."""
        self.screen.sendline(line)
        for pattern in expected:
            self.screen.expect(pattern)
        self.screen.expect(PROMPT)

    def leave(self):
        self.screen.send("\x04")
        self.screen.expect(pexpect.EOF)
        self.screen.wait()
        self.assertEqual((self.screen.exitstatus, self.screen.signalstatus), (0, None))

    def value(self, key):
        return self.n1.kv.Get(kv_pb2.GetRequest(key=key)).value


class LineTest(ReplTest):
    def test_commands_are_answered_for_people(self):
        self.start_repl()
        self.enter('set user:1 "Ada Lovelace"', "OK  version 1")
        self.enter("get user:1", '"Ada Lovelace"\r\n')
        self.enter("list", "KEY .*VALUE .*VERSION", "user:1 ")
        self.enter("set a 1; get a", "OK", '"1"\r\n')

    def test_an_error_keeps_the_prompt(self):
        self.start_repl()
        self.enter("gett a", "error:.* no such command: gett; nearest: get")
        self.enter("get nobody", r"\(not found\)")
        self.enter('get ""', "error:.* the key is empty")
        self.enter("set a 1", "OK")
        self.leave()

    def test_ctrl_d_ends_with_0_also_after_an_error(self):
        self.start_repl()
        self.enter("get nobody", "not found")
        self.leave()

    def test_quit_ends_with_0(self):
        screen = self.start_repl()
        screen.sendline("quit")
        screen.expect(pexpect.EOF)
        screen.wait()
        self.assertEqual(screen.exitstatus, 0)

    def test_a_terminal_that_goes_away_ends_it(self):
        screen = self.start_repl()
        screen.close(force=False)
        node.wait_until("the CLI has ended", lambda: not screen.isalive())

    def test_ctrl_c_gives_the_line_up_and_not_the_session(self):
        screen = self.start_repl()
        screen.send("set a 1")
        screen.expect("set a 1")
        screen.send("\x03")
        screen.expect(PROMPT)
        self.enter("get a", r"\(not found\)")
        self.leave()

    def test_the_line_is_drawn_again_after_ctrl_z_and_fg(self) -> None:
        # This shell has job control, and resumes the CLI each time that it stops.
        resume = '"$@"' + 2 * "; echo suspended; fg >/dev/null" + "; exit"
        screen = self.start_repl(wrapper=["bash", "-mc", resume, "bash"])
        screen.send("set a 1")
        screen.expect("set a 1")
        for _ in range(2):
            screen.send("\x1a")
            screen.expect("suspended\r\n")
            screen.expect(PROMPT + "set a 1")
        self.enter("2", "OK")
        self.assertEqual(self.value(b"a"), b"12")

    def test_ctrl_c_ends_a_command_that_waits_and_not_the_session(self):
        screen = self.start_repl()
        self.enter("set a 1", "OK")
        self.n1.pause()
        screen.sendline("set a 2")
        screen.expect("set a 2\r\n")
        # The terminal turns the key into a signal only when the line is no longer being edited.
        node.wait_until("the command runs", lambda: self.signals_are_on(screen))
        screen.send("\x03")
        screen.expect("error:")
        screen.expect(PROMPT)
        self.n1.resume()
        self.enter("set b 1", "OK")
        self.leave()

    def signals_are_on(self, screen):
        return termios.tcgetattr(screen.child_fd)[3] & termios.ISIG

    def test_ctrl_c_stops_a_long_listing_at_once_and_the_rest_of_the_line_with_it(self):
        calls = [self.n1.kv.Set.future(kv_pb2.SetRequest(key=b"long/%05d" % i, value=b"v" * 50)) for i in range(5000)]
        for call in calls:
            call.result()
        self.start_repl()
        self.screen.sendline("list long/ --limit=0; set late 1")
        for i in range(100):
            self.screen.expect("long/%05d" % i)
        self.screen.sendintr()
        self.screen.expect("interrupted")
        self.assertLess(self.screen.before.count("\n"), 2000)
        self.screen.expect(PROMPT)
        self.enter("get long/00001", "v{50}")
        self.enter("get late", r"\(not found\)")

    def test_an_open_quote_goes_on_in_the_next_line(self):
        screen = self.start_repl()
        screen.sendline('set a "first')
        screen.expect(GOES_ON)
        self.enter('second"', "OK")
        self.assertEqual(self.value(b"a"), b"first\nsecond")

    def test_a_value_is_stored_as_typed_or_refused(self) -> None:
        self.start_repl()
        self.enter('set j {"a": 1, "b": ["x;y"]}', "OK")
        self.assertEqual(self.value(b"j"), b'{"a": 1, "b": ["x;y"]}')
        self.enter(r"set p C:\new\table", "error:.* Windows path")
        self.enter(r"set p C:\\new\\table", "OK")
        self.assertEqual(self.value(b"p"), rb"C:\new\table")

    def test_a_backslash_at_the_end_joins_lines(self):
        screen = self.start_repl()
        screen.sendline("set a \\")
        screen.expect(GOES_ON)
        self.enter("joined", "OK")
        self.assertEqual(self.value(b"a"), b"joined")

    def test_ctrl_c_gives_an_open_quote_up(self):
        screen = self.start_repl()
        screen.sendline('set a "first')
        screen.expect(GOES_ON)
        screen.send("\x03")
        screen.expect(PROMPT)
        self.enter("set b 1", "OK")

    def test_utf8_can_be_typed(self):
        self.start_repl()
        self.enter("set größe 5µm", "OK")
        self.assertEqual(self.value("größe".encode()), "5µm".encode())

    def test_it_starts_without_a_node_and_goes_on_once_there_is_one(self):
        address = self.n1.address
        self.n1.stop()
        self.start_repl(endpoint=address)
        self.enter("get a", "error:.* no node answers at %s" % re.escape(address))
        self.n1.start(listen=address)
        self.enter("set a 1", "OK")


class KeyboardTest(ReplTest):
    def paste(self, text):
        os.write(self.screen.child_fd, b"\x1b[200~" + text + b"\x1b[201~")

    def test_a_tab_is_stored_where_the_terminal_does_not_mark_a_paste(self):
        screen = self.start_repl(term="screen")
        self.enter('set\tk\t"a\t\tb"', "OK")
        self.assertEqual(self.value(b"k"), b"a\t\tb")
        screen.send('set k "typed\t')
        screen.expect("typed")
        self.enter('"', "OK")
        self.assertEqual(self.value(b"k"), b"typed\t")

    def test_a_paste_is_stored_as_given(self):
        screen = self.start_repl(term="screen")
        self.assertIn("\x1b[?2004h", screen.before)
        value = "a\tb\x01\x03\x04\x13\x11\x15\x16\x7f\x1b[31m\x85\xa0é😀".encode()
        self.paste(b'set k "%s\r\n\r\nend"\rset long %s\r' % (value, b"v" * 5000))
        screen.expect("OK")
        screen.expect("OK")
        self.assertIn("\x1b[?2004l", screen.before)
        self.assertEqual((self.value(b"k"), self.value(b"long")), (value + b"\n\nend", b"v" * 5000))

    def test_the_terminal_is_ready_for_a_paste_before_the_prompt_shows(self):
        claims.require_ptrace()
        slow_terminal = ["strace", "-D", "-o", os.devnull, "-e", "trace=ioctl", "-e", "inject=ioctl:delay_enter=30000"]
        screen = self.start_repl(wrapper=slow_terminal)
        self.assertEqual(termios.tcgetattr(screen.child_fd)[3] & (termios.ECHO | termios.ICANON), 0)

    def test_input_that_is_not_text_runs_nothing(self):
        screen = self.start_repl()
        for text in (b"caf\xe9", b"a\0b", b"\xffa"):
            self.paste(b"set k %s\rset k next\r" % text)
            screen.expect("not UTF-8")
            screen.expect(PROMPT)
        self.enter("get k", "not found")

    def test_ctrl_c_drops_the_rest_of_a_paste(self):
        screen = self.start_repl()
        self.paste(b"watch\rset k 1\r")
        screen.expect("established")
        screen.sendintr()
        screen.expect(PROMPT)
        self.enter("get k", "not found")

    def test_special_keys_edit_and_insert_nothing(self):
        cases = {
            "^[1;5D": "Xone", "^Od": "Xone", "^^[D": "Xone", "^b": "Xone", "^[1;3D^[1;5C": "oneX", "^[D^OD^[C": "onXe",
            "^[D^[3~": "onX", "^[1~^[4~": "oneX", "^[H" + 7 * "^OC": "oXne", "^[5~^[15;2~^OP^[[A^[2$^[Z^[I": "oneX",
        }
        for term in ("screen", "xterm", "vt100"):
            self.start_repl(term=term)
            for keys, value in cases.items():
                self.enter("set k one" + keys.replace("^", "\x1b") + "X", "OK")
                self.assertEqual(self.value(b"k").decode(), value, (term, keys))
            self.enter("\x12oXn\x1b[FY", "OK")  # End also ends a search
            self.assertEqual(self.value(b"k"), b"oXneY")


class ConfirmationTest(ReplTest):
    def cli(self, *words: str, script: str = "") -> str:
        done = subprocess.run([node.CLI, "--endpoint=" + self.n1.address, *words], input=script, capture_output=True,
                              text=True, env=node.clean_environment(), timeout=node.DEADLINE, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def answer(self, line: str, says: str, keys: str, *expected: str) -> None:
        self.screen.sendline(line)
        self.screen.expect_exact(says)
        self.screen.expect(QUESTION)
        self.screen.send(keys)
        for pattern in (*expected, PROMPT):
            self.screen.expect(pattern)

    def test_each_command_that_cannot_be_undone_says_so_and_can_be_refused(self) -> None:
        backup, export, txn = (os.path.join(self.directory, name) for name in ("backup", "keys.jsonl", "txn.json"))
        lease = self.cli("lease", "grant", "1h").strip()
        self.cli(script=f"""mset {{a}}1 x {{a}}2 y
            set leased z --lease={lease}
            keyspace create blue
            topic create orders
            topic append orders one two
            ask counter:a Add {{"n":1}}
            auth role add app
            auth user add alice
            backup {backup}""")
        token = self.cli("auth", "token", "create", "alice").strip()
        pathlib.Path(export).write_text('{"key":"{a}1","value":"imported"}')
        pathlib.Path(txn).write_text('{"else":[{"op":"del","key":"{a}","prefix":true}]}')
        state = "scan; topic read orders; ask counter:a Get; auth role list; auth user list"
        before = self.cli("-c", state)
        self.start_repl()
        for line, says in (
            ("del --all", "deletes every key (3 keys now)"),
            ("del --prefix '{a}'", 'every key that starts with "{a}" (2 keys now)'),
            ("txn --then 'del --prefix \"{a}\"'", 'delete every key that starts with "{a}"'),
            (f"txn {txn}", 'delete every key that starts with "{a}"'),
            (f"lease revoke {lease}", "deletes its keys (1 key)"),
            (f"import {export}", "overwrites every existing key"),
            (f"restore {backup} --mix", "brings back what was deleted"),
            (f"restore {backup} --keyspace=blue --replace", "discards the present contents of the etcd keyspace blue"),
            ("keyspace delete blue", "deletes the keyspace blue"),
            ("keyspace set blue --history=1h", "older than 1h"),
            ("actor delete counter:a", "deletes the actor counter:a"),
            ("actor forget counter", "removes the actor type counter"),
            ("actor skip counter:a", "out of the inbox of counter:a"),
            ("actor replay counter --discard", "all dead letters of every actor of the type counter"),
            ("topic delete orders", "with its 2 messages and 0 consumers"),
            ("topic update orders --max-messages=1", "beyond the new limits"),
            ("topic seek orders billing end", "skip or repeat messages"),
            ("topic delete-consumer orders billing", "deletes the consumer billing"),
            ("auth role remove app", "deletes the role app"),
            ("auth user remove alice", "deletes the user alice"),
            (f"auth token revoke {token}", f"revokes the token {token.split('_')[1]}."),
            ("decommission n1", "removes it from the cluster permanently"),
            ("rebalance --shards=100", "into 100. Shards can never be merged"),
        ):
            with self.subTest(line):
                self.answer(line, says, "\r", "cancelled")
        self.assertEqual(self.cli("-c", state), before)
        self.assertIn("blue", self.cli("keyspace", "list"))

    def test_harmless_forms_of_those_commands_do_not_ask(self) -> None:
        self.cli(script="set a 1\nkeyspace create blue\ntopic create orders")
        self.start_repl()
        for line, answer in (
            ("del --all --dry-run", "1 key would be removed"),
            ("del --all --help", "Examples"),
            ("del a", "OK"),
            ("txn --then 'del a'", "OK"),
            ("keyspace set blue --quota=1GiB --history=all", "OK"),
            ("keyspace delete red", "error:"),
            ("topic update orders --max-age=none", "OK"),
            ("actor replay counter", "OK"),
            ("rebalance pause", "OK"),
            ("upgrade finalize", "OK"),
            (f"backup {self.directory}/new", "OK"),
        ):
            self.enter(line, answer)

    def test_yes_runs_the_command_and_ctrl_c_and_ctrl_d_only_refuse_it(self) -> None:
        self.start_repl()
        self.enter("set a 1", "OK")
        for key in "\x03\x04":
            self.answer("del --all; set b 1", "(1 key now)", key, "cancelled")
        self.answer("del --all; set b 1", "(1 key now)", "y\r", "1 key removed", "OK")
        self.assertEqual(self.cli("list", "--keys-only"), "b\n")
        self.leave()

    def test_the_rest_of_a_paste_waits_for_the_answer(self) -> None:
        screen = self.start_repl()
        screen.send("\x1b[200~set a 1\rdel --all\ry\rset b 1\r\x1b[201~")
        screen.expect(QUESTION)
        self.enter("no", "cancelled")
        self.enter("count", "count\r\n.*1\r\n")
        self.assertEqual(self.cli("list", "--keys-only"), "a\n")
        screen.send("\x1b[200~del --all\rset c 1\r\x1b[201~")
        screen.expect(QUESTION)
        self.enter("y", "1 key removed", "OK  version")
        self.assertEqual(self.cli("list", "--keys-only"), "c\n")

    def test_arguments_and_scripts_never_ask_even_on_a_terminal(self) -> None:
        command = f"{node.CLI} --endpoint={self.n1.address}"
        for line in f"{command} del --all", f"{command} -c 'del --all'", f"echo del --all | {command}":
            self.cli("set", "a", "1")
            screen = Terminal("sh", ["-c", line], env=node.clean_environment(), timeout=node.DEADLINE, encoding="utf-8")
            self.addCleanup(screen.close, force=True)
            self.assertEqual(screen.read(), "OK  1 key removed\r\n")


class ActorsTest(ReplTest):
    def test_every_actor_of_a_plain_node_is_a_hidden_system_actor(self) -> None:
        self.start_repl()
        self.enter('ask counter:a Add {"n":1}', "value")
        self.enter("actors", "no application actors", r"\d+ system actors are hidden")
        self.enter("actors --all", "troupe::Replica")


class NodeControlTest(ReplTest):
    def test_ctrl_c_does_not_reach_what_kill_runs(self):
        go = os.path.join(self.directory, "go")
        control = os.path.join(self.directory, "control")
        with open(control, "w") as file:
            file.write("#!/bin/sh\n: >%s.begun\nwhile [ ! -e %s ]; do sleep 0.01; done\necho $2 is dead\n" % (go, go))
        os.chmod(control, 0o700)
        screen = self.start_repl("--node-control=" + control)
        screen.sendline("kill n2")
        node.wait_until("the program runs", lambda: os.path.exists(go + ".begun"))
        screen.send("\x03")
        screen.expect(r"\^C")
        open(go, "w").close()
        screen.expect("n2 is dead")
        screen.expect(PROMPT)
        self.enter("get a", "not found")
        self.leave()


class HistoryTest(ReplTest):
    def test_the_up_key_brings_the_last_line_back_also_in_the_next_session(self):
        self.start_repl()
        self.enter("set a 1", "OK")
        self.enter("get a", '"1"')
        self.leave()
        screen = self.start_repl()
        screen.send(UP)
        screen.expect("get a")
        screen.send(UP)
        screen.expect("s.*et a 1|set a 1")
        self.enter("", "OK  version 2")

    def test_only_its_owner_may_read_the_history(self):
        self.start_repl()
        self.enter("set secret 1", "OK")
        self.assertEqual(stat.S_IMODE(os.stat(self.history).st_mode), 0o600)
        os.chmod(self.history, 0o644)
        self.enter("get secret", '"1"')
        self.assertEqual(stat.S_IMODE(os.stat(self.history).st_mode), 0o600)

    def remembered(self) -> list[str]:
        return pathlib.Path(self.history).read_text().replace("\\040", " ").splitlines()[1:]

    def test_two_prompts_keep_each_others_lines(self) -> None:
        first, second = self.start_repl(), self.start_repl()
        for self.screen, line in ((first, "set a 1"), (second, "set b 2"), (first, "set c 3")):
            self.enter(line, "OK")
        self.assertEqual(self.remembered(), ["set a 1", "set b 2", "set c 3"])

    def test_the_history_is_trimmed_at_the_start(self) -> None:
        self.start_repl()
        self.enter("set a 1", "OK")
        with open(self.history, "a") as file:
            file.writelines(f"{i}\n" for i in range(1200))
        self.start_repl()
        self.assertEqual(self.remembered(), [str(i) for i in range(200, 1200)])

    def test_a_device_in_place_of_the_history_keeps_its_mode(self) -> None:
        # A named pipe stands in for /dev/null, since making a device needs root.
        pipe = os.path.join(self.directory, "pipe")
        os.mkfifo(pipe)
        os.chmod(pipe, 0o620)
        self.addCleanup(os.close, os.open(pipe, os.O_RDWR))
        os.makedirs(os.path.dirname(self.history))
        os.symlink(pipe, self.history)
        self.start_repl()
        self.enter("set a 1", "OK")
        self.assertEqual(stat.S_IMODE(os.stat(pipe).st_mode), 0o620)

    def test_a_variable_turns_the_history_off(self) -> None:
        self.start_repl(wrapper=["env", "TROUPE_NO_HISTORY=1"])
        self.enter("set a 1", "OK")
        self.assertFalse(os.path.exists(self.history))

    def test_a_history_that_cannot_be_written_harms_nothing(self):
        open(os.path.join(self.directory, "state"), "w").close()
        self.start_repl()
        self.enter("set a 1", "OK")
        self.leave()


class CompletionTest(ReplTest):
    def press_tab_after(self, typed, *shown, too_slow="\x07"):
        """Tab rings the bell if the node does not answer in time, which on a busy machine is not a fault."""
        def press():
            self.screen.send("\t")
            return self.screen.expect([shown[0], too_slow]) == 0

        self.screen.send(typed)
        node.wait_until("Tab shows " + shown[0], press)
        for pattern in shown[1:]:
            self.screen.expect(pattern)

    def test_tab_completes_a_command(self):
        self.start_repl()
        self.press_tab_after("sta", "tus ")
        self.enter("", "Health")

    def test_tab_completes_a_key(self):
        for key in (b"user:ada", b"user:bob", b"other"):
            self.n1.kv.Set(kv_pb2.SetRequest(key=key, value=b"v"))
        self.start_repl()
        self.enter("get other", '"v"')
        self.press_tab_after("get user:a", "da ")
        self.enter("", '"v"')

    def test_tab_completes_a_virtual_actor_and_its_message(self):
        self.start_repl()
        self.enter("ask counter:ada Add '{\"n\":7}'", '"value":"7"')
        self.press_tab_after("ask cou", "nter:")
        # A node that runs out of time returns part of the list, which Tab shows instead of completing the name.
        self.press_tab_after("a", "da ", too_slow="\x07|\r\ncounter:ada")
        self.press_tab_after("G", "et ")
        self.enter("", '"value":"7"')

    def test_tab_shows_the_choices(self):
        for key in (b"user:ada", b"user:bob"):
            self.n1.kv.Set(kv_pb2.SetRequest(key=key, value=b"v"))
        self.start_repl()
        self.enter("get user:ada", '"v"')
        self.press_tab_after("get us", "er:")
        self.press_tab_after("", "user:ada +user:bob", "get user:")
        self.press_tab_after("b", "ob ")
        self.enter("", '"v"')

    def test_tab_inserts_only_what_all_keys_share(self):
        for key in [b"app/cache/%d" % i for i in range(100, 130)] + [b"app/db"]:
            self.n1.kv.Set(kv_pb2.SetRequest(key=key, value=key))
        self.start_repl()
        self.press_tab_after("get app/", "app/cache/100 +app/cache/101", "get app/")
        self.enter("db", '"app/db"')

    def test_tab_completes_a_flag(self):
        self.start_repl()
        self.press_tab_after("set a 1 --if-a", "bsent ")
        self.enter("", "OK")

    def test_tab_without_a_node_does_not_hang(self):
        screen = self.start_repl()
        self.n1.pause()
        screen.send("get us\t")
        screen.send("er\x03")
        screen.expect(PROMPT)
        self.n1.resume()
        self.leave()


class ScreenTest(node.NodeTest):
    def watch(self, n1, command="shards"):
        screen = Terminal(node.CLI, ["--endpoint=" + n1.address, command, "--watch=10m"],
                          env=node.clean_environment(TERM="xterm"), timeout=node.DEADLINE, encoding="utf-8",
                          dimensions=(24, 120))
        self.addCleanup(screen.close, force=True)
        screen.expect("q leaves")
        return screen

    def test_subscriptions_can_be_watched(self):
        self.assertIn("no subscriptions", self.watch(self.start_node(), "subscriptions").before)

    def test_keys_move_through_what_has_no_room(self):
        screen = self.watch(self.start_node("--shards=64"))
        for keys, top in ((3 * "\x1b[B", 4), (UP, 3), ("\x1b[6~", 26), ("\x1b[5~", 3)):
            screen.send(keys)
            screen.expect("lines %d to %d of [0-9]+;.* q leaves" % (top, top + 22))

    def test_the_terminal_is_given_back_however_it_ends(self):
        n1 = self.start_node()
        for key, code in (("q", 0), ("\x1b", 0), ("\x03", 130)):
            screen = self.watch(n1)
            screen.send(key)
            screen.expect(pexpect.EOF)
            self.assertTrue(screen.before.endswith("\x1b[?25h\x1b[?1049l"), screen.before[-40:])
            self.assertTrue(termios.tcgetattr(screen.child_fd)[3] & termios.ECHO)
            screen.close()
            self.assertEqual(screen.exitstatus, code)


class ShellCompletionTest(node.NodeTest):
    """What bash offers after a line, by the script that `troupe completion bash` prints."""

    # Bash replaces only what stands after the last ":" or "=".
    OFFERS = {
        "troupe sh": ["shards"],
        "troupe get user:": ["1", "2"],
        "troupe get us": ["user:1", "user:2"],
        "troupe --color=never get a=": ["b"],
        "troupe get app/": [f"app/cache/{i}" for i in range(10, 30)] + ["app/db"],
        "troupe get '": [],
        "troupe set --if-a": ["--if-absent"],
        "troupe set with": [r"with\ \$\(touch\ oops\)"],
        "troupe forget ": ["n1"],
        "troupe completion --w": [],
        "troupe completion z": ["zsh"],
        "troupe -o json --timeout 5s sta": ["status"],
        "troupe --endpoint=127.0.0.1:1 sta": ["status"],
        "troupe events --node=": ["n1"],
    }

    def test_bash_offers_commands_flags_keys_and_nodes(self):
        n1 = self.start_node()
        many = [f"app/cache/{i}" for i in range(10, 40)]
        for key in ("user:1", "user:2", "a=b", "with $(touch oops)", "app/db", *many):
            n1.kv.Set(kv_pb2.SetRequest(key=key.encode(), value=b"x"), timeout=node.DEADLINE)
        bash = """
            source <(troupe completion bash)
            for COMP_LINE; do COMP_POINT=${#COMP_LINE}; _troupe; echo "${COMPREPLY[*]@Q}"; done
            """
        environment = node.clean_environment(TROUPE_ENDPOINT=n1.address, HOME=self.directory)
        environment["PATH"] = os.path.dirname(node.CLI) + ":" + environment["PATH"]
        offers = {}

        def press_tab():
            """The script offers nothing if the node takes 300 ms to answer, as it may on a busy machine."""
            lines = [line for line in self.OFFERS if line not in offers or len(offers[line]) < len(self.OFFERS[line])]
            done = subprocess.run(["bash", "-euc", bash, "bash", *lines], env=environment, cwd=self.directory,
                                  capture_output=True, text=True, timeout=node.DEADLINE)
            self.assertEqual((done.returncode, done.stderr), (0, ""))
            offers.update(zip(lines, map(shlex.split, done.stdout.splitlines())))
            return all(len(offers[line]) >= len(expected) for line, expected in self.OFFERS.items())

        node.wait_until("the node answers each completion in time", press_tab)
        self.assertEqual(offers, self.OFFERS)
        self.assertNotIn("oops", os.listdir(self.directory))


if __name__ == "__main__":
    claims.main()
