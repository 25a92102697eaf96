"""troupe-node accepts the usual spellings, limits its config file, and escapes what it prints."""

import os
import subprocess
import time
import tomllib
from pathlib import Path

import claims
import node

from troupe.cluster.v1 import cluster_pb2

UNPRINTABLE = "a\x1b[31m\n\x9bb"
ESCAPED = r"a\x1b[31m\n\xc2\x9bb"


class NodeSettingsTest(node.NodeTest):
    def print_config(self, *flags, stdin="", **variables):
        # The limit on memory protects the machine from a node that reads /dev/zero to its end.
        command = ["prlimit", f"--data={1 << 30}", node.NODE, "--print-config", *flags]
        return subprocess.run(command, input=stdin, capture_output=True, encoding="utf-8", timeout=node.DEADLINE,
                              env=node.clean_environment(**variables))

    def settings(self, *flags, **options):
        result = self.print_config(*flags, **options)
        self.assertEqual(result.returncode, 0, result.stderr)
        return tomllib.loads(result.stdout)

    def config_flag(self, text, name="c.toml", encoding="utf-8"):
        path = Path(self.directory, name)
        path.write_bytes(text.encode(encoding))
        return f"--config={path}"

    def assert_usage_error(self, flag, cause):
        result = self.print_config(flag)
        self.assertEqual(result.returncode, 2, result.stderr)
        self.assertIn(cause, result.stderr)

    def test_a_url_is_no_data_directory(self):
        self.assert_usage_error("--data-dir=s3://bucket/n1", "is a URL")

    def test_an_empty_join_list_is_the_same_as_none(self):
        self.assertEqual(self.settings(self.config_flag("join = []")), self.settings())
        self.assert_usage_error(self.config_flag('join = ["a:1", 2]'), "only strings, not an integer")

    def test_usual_spellings_work_in_flags_variables_files_and_pipes(self):
        given = {"disk-reserve": "1.5 gb", "snapshot-rate": "10Mi/s", "join": "a:1, b:2", "log-level": "WARN",
                 "log-format": "JSON", "http": "Off", "stop-timeout": "10 s", "name": "n2 "}
        expected = self.settings() | {
            "disk-reserve": "1.5 gb", "snapshot-rate": "10Mi", "join": "a:1,b:2", "log-level": "warning",
            "log-format": "json", "http": "off", "stop-timeout": "10s", "name": "n2", "data-dir": "./troupe-data/n2"}
        toml = "".join(f'{key} = "{value}"\r\n' for key, value in given.items())
        variables = {"TROUPE_" + key.upper().replace("-", "_"): value for key, value in given.items()}
        self.assertEqual(self.settings(*(f"--{key}={value}" for key, value in given.items())), expected)
        self.assertEqual(self.settings(**variables), expected)
        self.assertEqual(self.settings(self.config_flag(toml, encoding="utf-8-sig")), expected)
        self.assertEqual(self.settings("--config=/dev/stdin", stdin=toml), expected)

    def test_gossip_settings_must_be_in_range_and_agree(self) -> None:
        for flags in (["--gossip-period=2 s"], ["--gossip-period=2s", "--suspect-timeout=4s"]):
            self.assertEqual(self.settings(*flags)["gossip-period"], "2s")
        for value in ("0", "99ms", "11s", "inf", "500"):
            self.assert_usage_error("--gossip-period=" + value, "is not a duration from 100ms to 10s")
        for value in ("0s", "-2s", "11m", "soon"):
            self.assert_usage_error("--suspect-timeout=" + value, "is not a duration from 200ms to 10m")
        self.assert_usage_error("--suspect-timeout=999ms", "less than twice --gossip-period=500ms")
        self.assert_usage_error(self.config_flag('gossip-period = "3s"\nsuspect-timeout = "5s"'), "give at least 6s")

    def test_a_silent_node_stays_suspect_for_the_suspect_timeout(self) -> None:
        n1, n2 = self.start_cluster(size=2, flags=["--shards=1", "--gossip-period=100ms", "--suspect-timeout=5s"])
        paused = time.monotonic()
        n2.pause()
        node.wait_until("n2 is dead", lambda: n1.members()["n2"] == "DEAD")
        self.assertGreater(time.monotonic() - paused, 5)

    def test_deep_nesting_is_rejected(self):
        key = "a." * 400_000 + "a"
        for text in (key + "=1", f"[{key}]", f"[[{key}]]", f"a={{{key}=1}}", "a=" + "[" * 9999, "a={" * 9999):
            self.assert_usage_error(self.config_flag("\n" + text), "c.toml:2: nested too deeply")

    def test_huge_and_endless_files_are_rejected(self):
        huge = self.config_flag("")
        os.truncate(Path(self.directory, "c.toml"), 2 << 30)
        for flag in (huge, "--config=/dev/zero"):
            self.assert_usage_error(flag, "the size limit for a config file is 1 MiB")
        self.assert_usage_error("--config=" + self.directory, "Is a directory")

    def test_a_wrong_encoding_or_line_ending_is_named(self):
        self.assert_usage_error(self.config_flag('name = "n2"', encoding="utf-16"), "UTF-16")
        self.assert_usage_error(self.config_flag('# n2\rname = "n2"\r'), "CR line endings")

    def test_no_setting_is_truncated_or_ignored_silently(self):
        self.assert_usage_error(self.config_flag(r'data-dir = "a\u0000b"'), "NUL")
        self.assertEqual(self.print_config().stderr, "")
        self.assertIn("has no settings", self.print_config(self.config_flag("")).stderr)
        self.assertIn("not expanded", self.print_config("--data-dir=~/data").stderr)
        n1 = self.start_node(env=node.clean_environment(TROUPE_JOINS="a:1"))
        node.wait_until("the log warns", lambda: "TROUPE_JOINS is ignored; nearest: TROUPE_JOIN" in n1.log())

    def test_flags_and_config_paths_are_escaped(self):
        for flag in ("--", "--name=", "--config="):
            self.assert_usage_error(flag + UNPRINTABLE, ESCAPED)
        self.assert_usage_error(self.config_flag("name = 1", name=UNPRINTABLE), ESCAPED)
        self.assertNotRegex(self.print_config("--data-dir=" + UNPRINTABLE).stdout, "[\x1b\x9b]")
        self.assertEqual(self.settings("--data-dir=é\u202e" + UNPRINTABLE)["data-dir"], "é\u202e" + UNPRINTABLE)

    def test_the_data_directory_is_escaped(self):
        n1, n2 = self.node("n1"), self.node("n2")
        n1.data_dir = n2.data_dir = os.path.join(self.directory, UNPRINTABLE + os.fsdecode(b"\xff"))
        n1.start()
        status = n1.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE)
        self.assertEqual(n2.start(await_ready=False).wait(), 1)
        self.assertRegex(n2.log(), "is in use by .*\n  stop it")
        for text in (n1.output(), n2.log(), status.node.data_dir):
            self.assertIn(ESCAPED + r"\xff", text)
            self.assertNotRegex(text, "[\x1b\x9b]")


if __name__ == "__main__":
    claims.main()
