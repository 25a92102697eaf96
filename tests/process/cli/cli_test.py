"""The CLI with a real node: what scripts rely on, byte for byte, and every exit code."""

import base64
import contextlib
import json
import os
import signal
import socket
import subprocess
import tempfile
import time

import claims
import node

from troupe.kv.v1 import kv_pb2

DONE, NO, USAGE, NO_CONNECTION, UNAVAILABLE, REFUSED = range(6)
MAX_KEY = 4096
MAX_VALUE = 1 << 20


class CliTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node()
        self.said = b""

    def start(self, *words, endpoint=None, **options):
        environment = node.clean_environment(TROUPE_ENDPOINT=endpoint or self.n1.address, HOME=self.directory,
                                             TROUPE_TIMEOUT="%ds" % node.DEADLINE)
        return subprocess.Popen([node.CLI, *words], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                stderr=subprocess.PIPE, env={**environment, **options})

    def run_cli(self, *words, stdin=b"", endpoint=None, **environment):
        """Returns exit code, standard output and standard error."""
        with self.start(*words, endpoint=endpoint, **environment) as process:
            try:
                out, err = process.communicate(stdin, timeout=2 * node.DEADLINE)
            except subprocess.TimeoutExpired:
                process.kill()
                raise
        self.said = err
        return process.returncode, out, err

    def circumstances(self):
        return "the CLI said: %s\n%s" % (self.said, super().circumstances())

    def assert_prints(self, out, *words, code=DONE, err=b"", **options):
        """Expects exactly these bytes on standard output and standard error."""
        self.assertEqual(self.run_cli(*words, **options), (code, out, err))

    def assert_prints_escaped(self, out, *words):
        self.assert_prints(out, *words, err=b"note: a value was printed with escapes; -o raw prints its exact bytes\n")

    def assert_ends(self, code, *words, says=b"", out=b"", **options):
        """Expects an error on standard error, and only `out` on standard output."""
        ended, printed, err = self.run_cli(*words, **options)
        self.assertEqual((ended, printed), (code, out), err)
        self.assertIn(says, err)
        return err

    def assert_ok(self, *words, **options):
        code, out, err = self.run_cli(*words, **options)
        self.assertEqual((code, err), (DONE, b""))
        self.assertTrue(out.startswith(b"OK"), out)

    def json(self, *words, code=DONE, **options):
        """The JSON objects that the command printed, one a line."""
        ended, out, err = self.run_cli(*words, "-o", "json", **options)
        self.assertEqual(ended, code, err)
        return [json.loads(line) for line in out.splitlines()]


class CommandTest(CliTest):
    def test_set_says_ok_and_get_prints_the_value(self):
        self.assert_ok("set", "user:1", "Ada Lovelace")
        self.assert_prints(b"Ada Lovelace\n", "get", "user:1")

    def test_get_of_a_key_that_is_not_there_is_a_no(self):
        self.assert_prints(b"", "get", "nobody", code=NO, err=b"(not found)\n")

    def test_get_of_several_keys_prints_those_that_are_there(self):
        self.assert_ok("-c", "set a 1; set b 2")
        self.assert_prints(b"a\t1\nb\t2\n", "get", "a", "b")
        self.assert_prints(b"b\t2\n", "get", "x", "b", code=NO, err=b'"x": (not found)\n')

    def test_conditions_of_set(self):
        self.assert_ok("set", "a", "1", "--if-absent")
        self.assert_ok("set", "a", "2", "--if-present")
        version = self.json("get", "a")[0]["version"]
        self.assert_ok("set", "a", "3", "--if-version=" + version)
        self.assert_ok("set", "a", "4", "--if-value=3")
        for condition in ("--if-absent", "--if-version=" + version, "--if-value=3"):
            code, out, err = self.run_cli("set", "a", "5", condition)
            self.assertEqual((code, err), (NO, b""))
            self.assertTrue(out.startswith(b"no: "), out)
        self.assert_prints(b"no: the key does not exist\n", "set", "b", "1", "--if-present", code=NO)
        self.assert_prints(b"4\n", "get", "a")

    def test_cas_writes_only_over_what_it_was_told(self):
        self.assert_ok("set", "color", "red")
        code, out, _ = self.run_cli("cas", "color", "blue", "green")
        self.assertEqual((code, out), (NO, b'no: the value is "red" (version 1), not "blue"\n'))
        self.assert_ok("cas", "color", "red", "green")
        self.assert_prints(b"green\n", "get", "color")

    def test_del_says_whether_the_keys_were_there(self):
        self.assert_ok("-c", "set a 1; set b 1; set c 1")
        self.assert_ok("del", "a")
        self.assertEqual(self.run_cli("del", "a")[0], NO)
        self.assertEqual(self.run_cli("del", "a", "b")[0], NO)
        self.assert_ok("del", "c")
        self.assert_prints(b"", "list")

    def test_list_gives_a_prefix_in_byte_order_and_says_when_there_is_more(self):
        self.assert_ok("-c", "set u:3 c; set u:1 a; set u:2 b; set v 1")
        self.assert_prints(b"u:1\ta\t1\nu:2\tb\t1\nu:3\tc\t1\n", "list", "u:")
        self.assert_prints(b"u:1\nu:2\nu:3\n", "list", "u:", "--keys-only")
        code, out, err = self.run_cli("list", "u:", "--limit=2")
        self.assertEqual((code, out), (DONE, b"u:1\ta\t1\nu:2\tb\t1\n"))
        self.assertIn(b"2 shown, more: --after=", err)
        token = err.split(b"--after=")[1].split()[0].decode()
        self.assert_prints(b"u:3\tc\t1\n", "list", "u:", "--after=" + token)
        self.assert_ends(REFUSED, "list", "v", "--after=" + token, says=b"another prefix")

    def test_list_without_a_limit_gives_everything(self):
        self.assert_ok("mset", *(word for i in range(1100) for word in ("k%04d" % i, "x")))
        self.assertEqual(len(self.run_cli("list", "--limit=0")[1].splitlines()), 1100)
        self.assertEqual(len(self.run_cli("list", "-o", "table")[1].splitlines()), 1 + 100)

    def test_list_and_scan_give_a_range_in_either_order(self):
        keys = [b"k%04d\n" % i for i in range(2500)]
        self.assert_ok("mset", *(word for key in keys for word in (key.strip(), b"v")))
        bounds = ["--from=k0100", "--to=k2400", "--keys-only"]
        for command in (["list"], ["list", "--no-snapshot"], ["scan", "--no-snapshot"], ["scan", "--snapshot"]):
            with self.subTest(command):
                self.assert_prints(b"".join(keys[100:2400]), *command, *bounds)
                self.assert_prints(b"".join(keys[2399:99:-1]), *command, *bounds, "--reverse")
                self.assert_prints(b"".join(keys[199:99:-1]), *command, "k01", "--keys-only", "--reverse")
                self.assert_prints(b"", *command, b"--from=\xff")
        _, page, note = self.run_cli("list", *bounds, "--reverse", "--limit=2")
        self.assertEqual(page, b"k2399\nk2398\n")
        self.assertEqual(self.run_cli("list", *bounds, "--reverse", "--limit=1", note.split()[-1])[1], b"k2397\n")
        self.assert_prints(self.run_cli("export", "--no-snapshot")[1], "export", "--snapshot")

    def test_an_export_brings_all_keys_back_whatever_their_bytes(self):
        self.assert_ok("mset", *(word for i in range(1500) for word in ("k%04d" % i, "v%d" % i)))
        self.assert_ok("-c", r'set "\xff\n" "\x00\xfe"')
        code, exported, err = self.run_cli("export")
        self.assertEqual((code, err, len(exported.splitlines())), (DONE, b"", 1501))
        before = self.run_cli("list", "--limit=0", "-o", "plain")[1]
        self.assert_ok("-c", r'del "\xff\n" k0000 k0007; set k0008 other')
        with tempfile.NamedTemporaryFile() as file:
            file.write(exported)
            file.flush()
            self.assert_prints(b"OK  1,501 keys written\n", "import", file.name)
        self.assert_prints(b"OK  1,501 keys written\n", "import", "-", stdin=exported)
        values = [line.split(b"\t")[:2] for line in before.splitlines()]
        after = self.run_cli("list", "--limit=0", "-o", "plain")[1]
        self.assertEqual([line.split(b"\t")[:2] for line in after.splitlines()], values)

    def test_status_shards_and_actors_say_how_the_node_is(self):
        [status] = self.json("status")
        self.assertEqual((status["health"], status["node"]["name"], status["shards_serving"]), ("ok", "n1", 3))
        self.assertEqual(status["node"]["address"], self.n1.address)
        self.assertIn(b"Health\tok\n", self.run_cli("status")[1])
        self.assertEqual([shard["shard"] for shard in self.json("shards")], [0, 1, 2])
        self.assert_prints(b"2\taa80-ffff\tn1\tn1\t0\t0\n", "shards", "2")
        self.assertEqual(self.run_cli("shards", "3")[0], NO)
        self.assertIn("shard/2@n1", [actor["name"] for actor in self.json("actors")])
        self.assertEqual(len(self.json("actors", "shard/")), 3)

    def test_help_and_version_need_no_node(self):
        nowhere = "127.0.0.1:1"
        for command in ("get", "set", "del", "cas", "list", "members", "shards", "actors", "status", "help",
                        "quit"):
            code, out, _ = self.run_cli("help", command, endpoint=nowhere)
            self.assertEqual(code, DONE)
            self.assertIn(command.encode(), out)
            self.assertEqual(self.run_cli(command, "--help", endpoint=nowhere), (DONE, out, b""))
            self.assertIn(command.encode(), self.run_cli("help", endpoint=nowhere)[1])
        out = self.run_cli("help", "exit-codes", endpoint=nowhere)[1]
        for code in range(7):
            self.assertIn(b"    %d  " % code, out)
        self.assertRegex(self.run_cli("--version", endpoint=nowhere)[1],
                         rb"\Atroupe (\(commit [0-9a-f]{8,}(-dirty)?\) )?\d+\.\d+\.\d+(-dev)?\n\Z")

    def test_quit_ends_with_0_and_what_follows_is_not_done(self):
        self.assert_prints(b"", "quit")
        self.assertEqual(self.run_cli(stdin=b"set a 1\nquit\nset a 2\n")[0], DONE)
        self.assert_prints(b"1\n", "get", "a")


class OutputTest(CliTest):
    def test_every_format_of_get(self):
        self.assert_ok("set", "a", 'say "hi"\n')
        self.assert_prints(b'"say \\"hi\\"\\n"\n', "get", "a", "-o", "table")
        self.assert_prints_escaped(b'say "hi"\\n\n', "get", "a", "-o", "plain")
        self.assert_prints(b'say "hi"\n', "get", "a", "-o", "raw")
        [entry] = self.json("get", "a")
        self.assertEqual((entry["key"], entry["value"], entry["version"]), ("a", 'say "hi"\n', "1"))

    def test_a_pipe_gets_plain_text_without_colours(self):
        self.assert_ok("set", "a", "1")
        self.assertEqual(self.run_cli("list", "-o", "plain"), self.run_cli("list"))
        for words in (["list", "-o", "table"], ["get", "x"], ["gett"]):
            self.assertNotIn(b"\x1b", b"".join(self.run_cli(*words)[1:]))

    def test_a_table_has_headings(self):
        self.assert_ok("set", "a", "1")
        self.assert_prints(b'KEY  VALUE  VERSION\na    "1"          1\n', "list", "-o", "table")

    def test_json_is_one_object_a_line_with_large_numbers_as_strings(self):
        self.assert_ok("set", "a", "1")
        [written] = self.json("set", "a", "2")
        self.assertEqual((written["ok"], written["version"]), (True, "2"))
        [refused] = self.json("set", "a", "3", "--if-absent", code=NO)
        self.assertEqual((refused["ok"], refused["value"], refused["version"]), (False, "2", "2"))
        [missing] = self.json("get", "x", code=NO)
        self.assertIsNone(missing["value"])
        self.assertEqual([entry["key"] for entry in self.json("list")], ["a"])
        self.assertEqual([self.json("del", "a")[0]["deleted"], self.json("del", "a", code=NO)[0]["deleted"]],
                         [True, False])

    def test_an_output_that_cannot_be_written_is_an_error(self):
        self.assert_ok("set", "a", "1")
        with open("/dev/full", "wb") as full, subprocess.Popen(
                [node.CLI, "--endpoint=" + self.n1.address, "get", "a"], stdout=full, stderr=subprocess.PIPE,
                stdin=subprocess.DEVNULL, env=node.clean_environment()) as process:
            err = process.communicate(timeout=node.DEADLINE)[1]
        self.assertNotEqual(process.returncode, DONE)
        self.assertIn(b"error: ", err)

    def test_a_reader_that_has_enough_ends_a_long_output_at_once(self):
        calls = [self.n1.kv.Set.future(kv_pb2.SetRequest(key=b"k%05d" % i, value=b"v" * 500)) for i in range(5000)]
        for call in calls:
            call.result()
        for command in ("list --limit=0", "list --no-snapshot", "export"):
            with self.start(*command.split()) as process:
                self.assertTrue(process.stdout.readline())
                process.stdout.close()
                self.assertEqual(process.wait(node.DEADLINE), -signal.SIGPIPE)


class BytesTest(CliTest):
    ODD = b"\xff\x01\xc3("

    def test_bytes_that_are_not_utf8_are_kept_and_shown_escaped(self):
        self.assert_ok("set", b"k" + self.ODD, self.ODD)
        self.assert_prints(self.ODD, "get", b"k" + self.ODD, "-o", "raw")
        self.assert_prints_escaped(b"\\xff\\x01\\xc3(\n", "get", b"k" + self.ODD, "-o", "plain")
        self.assert_prints(b"k\\xff\\x01\\xc3(\t\\xff\\x01\\xc3(\t1\n", "list")
        [entry] = self.json("get", b"k" + self.ODD)
        self.assertEqual((entry["key_base64"], entry["value_base64"]), ("a/8Bwyg=", "/wHDKA=="))

    def test_what_is_shown_escaped_can_be_typed_again(self):
        self.assert_ok("set", b"k" + self.ODD, "1")
        shown = self.run_cli("list", "--keys-only")[1]
        self.assert_prints(b"1\n", stdin=b"get " + shown)

    def test_utf8_is_shown_as_it_is(self):
        self.assert_ok("set", "größe", "5 µm 测试")
        self.assert_prints("größe\t5 µm 测试\t1\n".encode(), "list")

    def test_a_value_from_a_file_or_standard_input_is_taken_byte_for_byte(self):
        value = bytes(range(256)) * 100
        with open(self.directory + "/value", "wb") as file:
            file.write(value)
        self.assert_ok("set", "a", "@" + self.directory + "/value")
        self.assert_prints(value, "get", "a", "-o", "raw")
        self.assert_ok("set", "b", "-", stdin=value[::-1])
        self.assert_prints(value[::-1], "get", "b", "-o", "raw")
        self.assert_ends(USAGE, "set", "a", "@" + self.directory + "/none", says=b"No such file or directory")

    def test_values_that_look_like_something_else(self):
        self.assert_ok("set", "a", "--", "@not-a-file")
        self.assert_prints(b"@not-a-file\n", "get", "a")
        self.assert_ok("set", "a", "--", "--if-absent")
        self.assert_prints(b"--if-absent\n", "get", "a")
        self.assert_ok("set", "a", "")
        self.assert_prints(b"\n", "get", "a")
        self.assert_ok("set", "a", "-5")
        self.assert_prints(b"-5\n", "get", "a")


class LimitTest(CliTest):
    def test_a_key_has_1_to_4096_bytes(self):
        self.assert_ok("set", "k" * MAX_KEY, "1")
        self.assert_prints(b"1\n", "get", "k" * MAX_KEY)
        for words in (["get", ""], ["set", "", "1"], ["del", ""], ["cas", "", "1", "2"]):
            self.assert_ends(REFUSED, *words, says=b"key is empty")
        for words in (["get"], ["del"]):
            err = self.assert_ends(REFUSED, *words, "k" * (MAX_KEY + 1), says=b"4097 bytes")
            self.assertLess(len(err), 300)

    def test_a_value_has_at_most_a_mebibyte(self):
        value = b"v" * MAX_VALUE
        self.assert_ok("set", "a", "-", stdin=value)
        self.assert_prints(value, "get", "a", "-o", "raw")
        self.assert_ends(REFUSED, "set", "a", "-", stdin=value + b"v", says=b"1,048,576")
        self.assert_ends(REFUSED, "set", "a", "@/dev/zero", says=b"1,048,576")
        self.assert_prints(value, "get", "a", "-o", "raw")

    def test_a_page_larger_than_grpc_takes_by_default_is_shown(self):
        for i in range(6):
            self.assert_ok("set", "k%d" % i, "-", stdin=b"v" * MAX_VALUE)
        self.assertEqual(len(self.run_cli("list")[1].splitlines()), 6)


class UsageTest(CliTest):
    def test_wrong_use_ends_with_2_and_names_what_was_meant(self):
        for words, says in ((["gett", "a"], b"no such command: gett; nearest: get"),
                            (["set", "a", "1", "--if-absnt"], b"--if-absnt: no such flag; nearest: --if-absent"),
                            (["get"], b"get: KEY is missing"),
                            (["set", "a"], b"set: VALUE is missing"),
                            (["set", "a", "1", "2"], b'one argument too many: "2"'),
                            (["get", "a", "-o", "xml"], b'"xml" is not table, plain, json or raw'),
                            (["get", "a", "--timeout=soon"], b'"soon" is not a duration'),
                            (["list", "--limit=-1"], b"--limit"),
                            (["shards", "x"], b"is not a whole number"),
                            (["set", "a", "1", "--if-absent", "--if-present"], b"exclude each other"),
                            (["--endpoint=nowhere", "get", "a"], b'"nowhere" has no port'),
                            (["--endpoint=127.0.0.1:99999", "get", "a"], b"has no port from 1 to 65535"),
                            (["help", "gte"], b'no help on "gte"; nearest: get'),
                            (["-c", "get a", "get"], b"-c takes no command beside it"),
                            (["-c", 'get "a'], b"the quote is never closed"),
                            (["-c", "get \\q"], b"no such escape")):
            with self.subTest(words):
                err = self.assert_ends(USAGE, *words, says=says)
                self.assertTrue(err.startswith(b"error: "), err)

    def test_wrong_use_is_found_before_anything_is_asked(self):
        self.assert_ends(USAGE, "set", "a", "1", "--if-absnt", endpoint="127.0.0.1:1")

    def test_a_wrong_environment_is_named(self):
        self.assert_ends(USAGE, "get", "a", says=b"TROUPE_TIMEOUT: ", TROUPE_TIMEOUT="soon")


class ScriptTest(CliTest):
    def test_c_runs_commands_in_order(self):
        code, out, err = self.run_cli("-c", "set a 1; get a; set a '2; 3'; get a")
        self.assertEqual((code, err), (DONE, b""))
        self.assertEqual(out.splitlines()[1::2], [b"1", b"2; 3"])

    def test_c_stops_at_the_first_command_that_fails(self):
        self.assertEqual(self.run_cli("-c", "set a 1; get nobody; set a 2")[0], NO)
        self.assertEqual(self.run_cli("-c", "get nobody; nonsense", "--keep-going")[0], NO)
        self.assert_prints(b"1\n", "get", "a")

    def test_a_script_stops_at_the_first_error_and_names_its_line(self):
        self.assert_ends(USAGE, stdin=b"# a comment\n\nget\nset a 1\n", says=b"line 3: error: get: KEY is missing")
        self.assert_ends(REFUSED, stdin=b'get ""\nset a 1\n', says=b"line 1: error: the key is empty")
        err = self.assert_ends(NO, stdin=b"get nobody\nset a 1\n", says=b"line 1: (not found)")
        self.assertIn(b"line 1: stopped here, exit code 1; --keep-going continues", err)
        self.assertEqual(self.run_cli("get", "a")[0], NO)

    def test_keep_going_does_the_rest_and_ends_with_the_first_code(self):
        code, out, err = self.run_cli("--keep-going", stdin=b"get nobody\nnonsense\nset a 1\nget a\n")
        self.assertEqual((code, out.splitlines()[-1]), (NO, b"1"))
        self.assertIn(b"line 2: error: no such command: nonsense", err)

    def test_the_end_of_input_ends_with_0_with_or_without_a_last_line_end(self):
        self.assert_prints(b"", stdin=b"")
        self.assertEqual(self.run_cli(stdin=b"set a 1\nset a 2")[0], DONE)
        self.assert_prints(b"2\n", "get", "a")

    def test_a_script_in_quotes_and_escapes(self):
        self.assertEqual(self.run_cli(stdin=b'set "a b" "x\\n\\xff\\"" \n set c \'d  e\'\r\n')[0], DONE)
        self.assert_prints(b'x\n\xff"', "get", "a b", "-o", "raw")
        self.assert_prints(b"d  e", "get", "c", "-o", "raw")

    def test_each_answer_is_out_before_the_next_line_comes(self):
        with self.start() as process:
            for i in range(3):
                process.stdin.write(b"set a %d\nget a\n" % i)
                process.stdin.flush()
                self.assertTrue(process.stdout.readline().startswith(b"OK"))
                self.assertEqual(process.stdout.readline(), b"%d\n" % i)
            process.stdin.close()
            self.assertEqual(process.wait(node.DEADLINE), DONE)


class ImportTest(CliTest):
    A, B = b'{"key":"a","value":"1"}', b'{"key":"b","value":"2"}'

    def test_files_as_editors_save_them_are_imported(self):
        bom = b"\xef\xbb\xbf"
        for layout in (bom + b"%s\n" + bom + b"%s\n", b"%s\r\n\r\n%s\r\n", b"%s\r%s\r", b"\n \t\n %s \n%s"):
            self.assert_prints(b"OK  2 keys written\n", "import", "-", stdin=layout % (self.A, self.B))
            self.assert_prints(b"a\t1\nb\t2\n", "get", "a", "b")
            self.assert_ok("del", "a", "b")

    def test_an_empty_export_is_imported(self):
        with tempfile.NamedTemporaryFile() as file:
            self.assert_prints(b"OK  0 keys written\n", "import", file.name)
            self.assertIn(b"past the end", self.run_cli("import", file.name, "--from-line=5")[2])
        self.assert_ends(USAGE, "import", self.directory, says=b"Is a directory")

    def test_every_json_output_keeps_the_ttl_and_the_largest_value(self):
        self.assert_ok("set", "session", "-", "--ttl=1h", stdin=bytes(MAX_VALUE))
        for command in ("export", "list", "scan", "get"):
            lines = self.run_cli(command, "session", "-o", "json")[1]
            self.assert_ok("del", "session")
            self.assert_ok("import", "-", stdin=lines)
            self.assertAlmostEqual(self.json("ttl", "session")[0]["ttl_ms"], 3_600_000, delta=600_000, msg=command)
            self.assert_prints(bytes(MAX_VALUE), "get", "session", "-o", "raw")

    def test_a_bad_line_is_named_with_its_cause_and_can_be_skipped(self):
        for line, code, cause in (
                (rb'{"key":"path","value":"C:\Data\Logs"}', USAGE, b"invalid JSON at byte 27: invalid escape"),
                (b'{"key":"n","value":5}', USAGE, b'key "n": "value" must be a string, not a number'),
                (b'{"key":"big","value":"%s"}' % (b"0" * 1_100_000), REFUSED, b'key "big": the value has 1100000'),
                (b'{"key":"t","value":"","ttl_ms":18446744073709551615}', REFUSED, b'key "t": the TTL must be at most 100 years'),
                (b'{"key_base64":"%s","value":""}' % base64.b64encode(bytes(MAX_KEY + 1)), REFUSED, b"the key "),
                (b"x" * (9 << 20), USAGE, b"the line is too long")):
            with self.subTest(cause):
                lines = b"\n".join([self.A, b"", line, self.B])
                err = self.assert_ends(code, "import", "-", stdin=lines, says=b"error: line 3: " + cause)
                self.assertIn(b"(1 key written before it); to resume: import - --from-line=3\n", err)
                self.assert_prints(b"a\n", "list", "--keys-only")
                self.assert_prints(b"OK  1 key written\n", "import", "-", "--from-line=4", stdin=lines)
                self.assert_ok("del", "a", "b")

    def test_lines_are_counted_across_batches(self):
        lines = b"".join(b'{"key":"k%d","value":""}\n' % i for i in range(2000)) + b"{\n"
        self.assert_ends(USAGE, "import", "-", stdin=lines, says=b"--from-line=2001\n")
        self.assert_prints(b"2000\n", "count")

    def test_each_unknown_field_gets_one_warning_up_to_a_limit(self):
        lines = b"".join(b'{"key":"k","value":"v","ttl":60,"f%d":1}\n' % i for i in range(50))
        code, out, err = self.run_cli("import", "-", stdin=lines)
        self.assertEqual((code, out), (DONE, b"OK  50 keys written\n"))
        self.assertIn(b'warning: line 1: ignoring the unknown field "ttl"', err)
        self.assertEqual((err.count(b'"ttl"'), err.count(b"\n")), (1, 21))


class InputTest(CliTest):
    def ways_to_run(self, line: str) -> list[tuple[list[str], bytes]]:
        """The arguments and standard input that run a line as a script, with -c and in a transaction."""
        return [([], line.encode()), (["-c", line], b""), (["txn", "--then", line], b"")]

    def test_json_is_stored_as_typed(self) -> None:
        for value in ('{"port":8080}', '{ "a": [1, 2],  "b": "x; y # z" }', '["a", "it\'s"]', "[1, 2, 3]",
                      r'{"say":"\"hi\"\n\u00e9","dir":"C:\\new\\table"}'):
            for words, stdin in self.ways_to_run(f"set cfg {value} --ttl=1h"):
                with self.subTest(value=value, words=words):
                    self.assert_ok(*words, stdin=stdin)
                    self.assertEqual(self.n1.kv.Get(kv_pb2.GetRequest(key=b"cfg")).value, value.encode())
                    self.n1.kv.Delete(kv_pb2.DeleteRequest(key=b"cfg"))
        self.assert_ok("set", "cfg", '{"a": 1}')
        self.assert_ok(stdin=b'set cfg {"a": 2} --if-value={"a": 1}\ncas cfg {"a": 2} {"a": 3}')
        self.assert_ok("txn", "--if", 'value cfg = {"a": 3}', "--then", "del cfg")

    def test_a_value_that_would_be_altered_is_refused(self) -> None:
        for value, hint in (('{"a":1,}', b"in quotes"), ('a="b"', b"in quotes"), ('"say "hi""', b"in quotes"),
                            (r"C:\new\table", rb"write \\"), (r"\\host\reports", rb"write \\")):
            for words, stdin in self.ways_to_run("set k " + value):
                with self.subTest(value=value, words=words):
                    self.assert_ends(USAGE, *words, stdin=stdin, says=hint)
        self.assert_prints(b"", "list")

    def test_a_transaction_beyond_a_limit_is_known_to_have_done_nothing(self) -> None:
        self.n1.kv.Set(kv_pb2.SetRequest(key=b"big", value=bytes(100_000)))
        err = self.run_cli("txn", "--then", "get big", "--then", "del big")[2]
        self.assertIn(b"nothing was done", err)
        self.assertNotIn(b"unknown", err)

    def test_a_null_list_of_a_transaction_counts_as_absent(self) -> None:
        self.assert_ok("txn", "-", stdin=b'{"if":null,"then":[{"op":"set","key":"a","value":"1"}],"else":null}')
        self.assert_prints(b"1\n", "get", "a")

    def test_what_is_not_a_local_path_is_refused(self) -> None:
        with contextlib.chdir(tempfile.mkdtemp(dir=self.directory)):
            for command in ("backup", "backup verify", "restore", "certs", "import", "txn"):
                with self.subTest(command):
                    self.assert_ends(USAGE, *command.split(), "s3://bucket/x", says=b"looks like a URL")
            for path, says in (("file:/x", b"URL"), ("me@host:/x", b"URL"), ("s3:bucket/x", b"URL"),
                               ("me@host:2026", b"URL"), ("~/x", b"expands ~")):
                with self.subTest(path):
                    self.assert_ends(USAGE, "backup", path, says=says)
            self.assert_ends(USAGE, "certs", "-", says=b"streamed")
            self.assertEqual(os.listdir(), [])
            for path in ("./s3:/x", "./-", "at-10:30"):
                self.assertEqual(self.run_cli("backup", path)[0], DONE)

    def test_commands_of_etcdctl_get_a_hint(self) -> None:
        for line, hint in (("put a 1", "set KEY VALUE"), ("endpoint health", "status"), ("member list", "members"),
                           ("-o json snapshot save x", "backup DIR"), ("snapshot restore x", "restore DIR"),
                           ("get user: --prefix", "list PREFIX"), ("get a --prefix --count-only", "count PREFIX"),
                           ("get a --from-key", "list --from=KEY"),
                           ("get a --limit=1", "list PREFIX"), ("del a --prev-kv", "txn"),
                           ("get a -w json", "-o json"), ("--cacert=x get a", "--tls-ca")):
            with self.subTest(line):
                says = b"coming from etcdctl: use " + hint.encode()
                self.assert_ends(USAGE, *line.split(), says=says)
                self.assert_ends(USAGE, stdin=line.encode(), says=says)
        self.assertNotIn(b"etcdctl", self.assert_ends(USAGE, "set", "put"))

    def test_a_trailing_comment_is_not_taken_for_keys(self):
        self.assert_ok("mset", "old", "1", "config", "2")
        for line in (b"del old #replaced by config", b"del old // see config", b"del 'old'; get config",
                     b"mset old 3 #see the config file", b"del old //see config", b"del old;get config",
                     b"del old ; see config", b"del old && get config"):
            self.assert_ends(USAGE, stdin=line, says=b"in quotes")
        self.assert_prints(b"OK  removed\n", stdin=b"del old # it's replaced by config\n")
        self.assert_ok(stdin=b"mset #a 1 #b 2\ndel #a #b\nmset c 1 #d 2\ndel c #d\nmset fg #fff; '#' #000\n")
        self.assertEqual({entry["key"]: entry["value"] for entry in self.json("list")},
                         {"config": "2", "fg": "#fff;", "#": "#000"})

    def test_a_carriage_return_ends_a_line_outside_quotes(self):
        self.assert_ok(stdin=b"# seed\rset a 1\r")
        self.assert_ok(stdin=b"set b 'x\ry'\n# mixed\rset c 3\n")
        self.assert_prints_escaped(b"a\t1\nb\tx\\ry\nc\t3\n", "get", "a", "b", "c")
        self.assert_ends(USAGE, stdin=b"# one\r\rget\r", says=b"line 3: ")

    def test_utf16_is_named(self):
        self.assert_ends(USAGE, stdin="set a 1\n".encode("utf-16"), says=b"if it is UTF-16")
        self.assert_ends(USAGE, "import", "-", stdin='{"key":"a","value":"1"}\n'.encode("utf-16"), says=b"is UTF-16")

    def test_a_script_in_latin_1_stops_before_it_stores_wrong_bytes(self):
        script = "# names\nset name Müller\n".encode("latin-1")
        self.assert_ends(USAGE, stdin=script, says=b"line 2: error: the input is not UTF-8")
        self.assert_prints(b"", "list")

    def test_unreadable_standard_input_is_an_error(self):
        self.assert_ok("set", "a", "1")
        for redirection, cause in (("<.", b"Is a directory"), ("<&-", b"cannot read")):
            for words in ([], ["import", "-"], ["set", "a", "-"]):
                command = ["sh", "-c", 'exec "$@" ' + redirection, "sh", node.CLI, "--endpoint=" + self.n1.address]
                done = subprocess.run(command + words, capture_output=True, timeout=node.DEADLINE)
                self.assertEqual(done.returncode, USAGE, done)
                self.assertIn(cause, done.stderr)
        self.assert_prints(b"1\n", "get", "a")

    def test_a_script_line_is_limited_but_holds_the_largest_values(self):
        self.assert_ends(USAGE, "--keep-going", stdin=bytes(17 << 20), says=b"line 1: error: the line is too long")
        self.assert_ends(USAGE, stdin=b"set" + b" k" * 250_000, says=b"250,000 words")
        old, new = rb"\x00" * MAX_VALUE, rb"\xff" * MAX_VALUE
        self.assert_ok(stdin=b"set a %s\ncas a %s %s\n" % (old, old, new))
        self.assert_prints(b"\xff" * MAX_VALUE, "get", "a", "-o", "raw")

    def test_an_invalid_key_or_contradictory_conditions_change_nothing(self):
        self.assert_ok("set", "a", "1")
        self.assert_ends(REFUSED, "del", "a", "", says=b"the key is empty")
        self.assertNotIn(b'"a"', self.assert_ends(REFUSED, "mset", "a", "2", "", "3", says=b"the key is empty"))
        self.assert_ends(USAGE, "set", "a", "2", "--if-value=0", "--if-value=1", says=b"given twice")
        self.assert_prints(b"1\n", "get", "a")

    def test_endpoints_may_have_spaces_around_commas(self):
        endpoints = "{0}, {0} ,\t{0} ".format(self.n1.address)
        self.assert_ok("set", "a", "1", "--endpoint=" + endpoints)
        self.assert_prints(b"1\n", "get", "a", endpoint=endpoints)

    def test_messages_escape_paths_and_other_text_from_the_user(self):
        odd = "a\x1b[31m\nb"
        parent = self.directory + "/parent"
        path = os.path.join(parent, odd)
        os.makedirs(path + "/other")
        for words in (["backup", parent], ["backup", path], ["backup", "verify", path], ["restore", path],
                      ["import", path], ["set", "k", "@" + path], ["start", "n", "--node-control=" + path],
                      ["start", odd, "--node-control=false"], [odd], ["help", odd], ["get", "--" + odd],
                      ["get", "k", odd], ["del", odd, "k"], ["ttl", "k", odd], ["forget", odd],
                      ["actors", "--node=" + odd], ["events", "--node=" + odd], ["--endpoint=" + odd]):
            with self.subTest(words):
                said = b"".join(self.run_cli(*words)[1:])
                self.assertIn(rb"a\x1b[31m\nb", said)
                self.assertNotIn(b"\x1b", said)


class NodeControlTest(CliTest):
    def control(self, body):
        path = self.directory + "/control"
        with open(path, "w") as file:
            file.write("#!/bin/sh\n" + body)
        os.chmod(path, 0o700)
        return "--node-control=" + path

    def test_kill_and_start_run_the_program(self):
        control = self.control('echo "I $1 $2"')
        err = b"n2 led none of the 3 shards\n"
        self.assert_prints(b"I kill n2\n", "kill", "n2", control, err=err)
        self.assert_prints(b"I kill n2\nI start n2\n", control, "-c", "kill n2; start n2", err=err)

    def test_without_the_program_there_are_no_such_commands(self):
        self.assert_ends(USAGE, "kill", "n2", says=b"no such command: kill")

    def test_what_the_program_says_of_its_failure_is_the_error(self):
        self.assert_ends(REFUSED, "kill", "n2", self.control("echo 'error: n2 does not run' >&2; exit 1"),
                         says=b"error: n2 does not run\n")

    def test_ctrl_c_ends_the_cli_and_not_what_it_started(self):
        done = self.directory + "/done"
        control = self.control(": >%s.begun; while [ ! -e %s.go ]; do sleep 0.01; done; : >%s" % (done, done, done))
        with subprocess.Popen([node.CLI, control, "-c", "kill n2"], stdin=subprocess.DEVNULL, start_new_session=True,
                              stdout=subprocess.DEVNULL, env=node.clean_environment()) as process:
            node.wait_until("the program runs", lambda: os.path.exists(done + ".begun"))
            # The signal goes to the whole process group, as from a terminal.
            os.killpg(process.pid, signal.SIGINT)
            self.assertEqual(process.wait(node.DEADLINE), 130)
        open(done + ".go", "w").close()
        node.wait_until("the program has finished", lambda: os.path.exists(done))


class ConnectionTest(CliTest):
    def test_nothing_at_the_endpoint_is_told_at_once_with_a_remedy(self):
        nowhere = node.lasting_address()
        started = time.monotonic()
        for words in (["get", "a"], ["set", "a", "1"], ["list"], ["status"], ["shards"], ["actors"]):
            err = self.assert_ends(NO_CONNECTION, *words, endpoint=nowhere,
                                   says=b"no node answers at %s (connection refused)" % nowhere.encode())
            self.assertIn(b"\n  start one: troupe-node ", err)
        # Six attempts take far less than the timeout of one.
        self.assertLess(time.monotonic() - started, node.DEADLINE / 2)

    def test_a_name_that_is_nowhere_is_told(self):
        self.assert_ends(NO_CONNECTION, "get", "a", endpoint="no-such-host.invalid:7101", says=b"no-such-host.invalid")

    def test_dead_endpoints_in_a_list_are_passed_over(self):
        self.assert_ok("set", "a", "1")
        dead = node.lasting_address()
        self.assert_prints(b"1\n", "get", "a", endpoint="%s,%s" % (dead, self.n1.address))
        self.assert_prints(b"1\n", "get", "a", endpoint="%s,%s" % (self.n1.address, dead))
        err = self.assert_ends(NO_CONNECTION, "get", "a", endpoint="%s,%s" % (dead, node.lasting_address()))
        self.assertEqual(err.count(b"connection refused"), 2)

    def test_a_session_goes_on_at_the_next_endpoint_when_its_node_dies(self):
        n2, _ = (self.start_node("--join=" + self.n1.address, name=name) for name in ("n2", "n3"))
        self.await_copies(self.n1)
        with self.start(endpoint="%s,%s" % (self.n1.address, n2.address)) as process:
            for expected in (b"1\n", b"2\n"):
                process.stdin.write(b"incr count\n")
                process.stdin.flush()
                self.assertEqual(process.stdout.readline(), expected)
                self.n1.kill()
            out, err = process.communicate(b"set a 1\n", timeout=node.DEADLINE)
        self.assertEqual((process.returncode, out[:2]), (DONE, b"OK"), err)

    def test_at_most_16_endpoints(self):
        self.assert_ends(USAGE, "get", "a", endpoint=",".join([self.n1.address] * 17),
                         says=b"17 endpoints are too many; give at most 16")

    def test_an_endpoint_that_is_no_node_is_told(self):
        with socket.create_server(("127.0.0.1", 0)) as mute:
            self.assert_ends(NO_CONNECTION, "get", "a", "--timeout=300ms",
                             endpoint="127.0.0.1:%d" % mute.getsockname()[1], says=b"no answer")

    def test_a_node_that_cannot_be_connected_to_in_time_ends_with_3_for_nothing_was_sent(self):
        self.n1.pause()
        started = time.monotonic()
        err = self.assert_ends(NO_CONNECTION, "set", "a", "1", "--timeout=500ms", says=b"no answer in ")
        self.assertGreaterEqual(time.monotonic() - started, 0.5)
        self.assertNotIn(b"unknown", err)
        self.n1.resume()
        self.assertEqual(self.run_cli("get", "a")[0], NO)

    def test_a_node_that_pauses_in_between_ends_with_4_and_a_write_says_that_it_may_be_done(self):
        for command, effect in ((b"set a 2 --timeout=500ms\n", True), (b"del a --timeout=500ms\n", True),
                                (b"get a --timeout=500ms\n", False)):
            with self.subTest(command), self.start() as process:
                process.stdin.write(b"set a 1\n")
                process.stdin.flush()
                self.assertTrue(process.stdout.readline().startswith(b"OK"))
                self.n1.pause()
                out, err = process.communicate(command, timeout=node.DEADLINE)
                self.n1.resume()
                self.assertEqual((process.returncode, out), (UNAVAILABLE, b""), err)
                self.assertIn(b"line 2: error: no answer from %s within 500ms" % self.n1.address.encode(), err)
                self.assertEqual(b"whether it was written is unknown" in err, effect)

    def test_a_node_that_dies_in_between_ends_with_4_and_a_write_says_that_it_may_be_done(self):
        self.n1.stop()
        self.n1.start(slow_disk=True)
        self.n1.hold_syncs()
        # The CLI asks until its time is up, for the node may come back and know what became of the set.
        with self.start("set", "a", "the value of the set under way", "--timeout=8s") as process:
            node.wait_until("a shard has the set in hand", lambda: self.n1.has_in_hand(b"the value of the set under way"))
            self.n1.kill()
            out, err = process.communicate(timeout=node.DEADLINE)
        self.assertEqual((process.returncode, out), (UNAVAILABLE, b""), err)
        self.assertIn(b"broke before the answer", err)
        self.assertIn(b"whether it was written is unknown", err)

    def test_a_session_finds_a_node_again_that_was_started_again(self):
        with self.start("--keep-going") as process:
            process.stdin.write(b"set a 1\n")
            process.stdin.flush()
            self.assertTrue(process.stdout.readline().startswith(b"OK"))
            address = self.n1.address
            self.n1.kill()
            self.n1.start(listen=address)
            # The first call may be the one that finds the old connection broken.
            out, err = process.communicate(b"get a\nget a\n", timeout=node.DEADLINE)
        self.assertTrue(out.endswith(b"1\n"), err)
        self.assertIn(process.returncode, (DONE, UNAVAILABLE))

    def test_ctrl_c_ends_a_command_with_130(self):
        with self.start() as process:
            process.stdin.write(b"set a 1\n")
            process.stdin.flush()
            self.assertTrue(process.stdout.readline().startswith(b"OK"))
            process.send_signal(signal.SIGINT)
            self.assertEqual(process.wait(node.DEADLINE), 130)
            process.stdin.close()


if __name__ == "__main__":
    claims.main()
