"""The flag --trace and the command trace."""

import json

import claims
import cli_jobs
from cli_jobs import NO, USAGE
from otlp_collector import span_counts

GET, SET = "troupe.kv.v1.KvService/Get", "troupe.kv.v1.KvService/Set"
UNKNOWN_ID = "1" * 32


class TraceFlagTest(cli_jobs.CliJobsTest):
    def traced(self, *words, code=0):
        """Returns the lines of stdout, and the trace."""
        job = self.start("--trace", "-o", "json", *words)
        self.assertEqual(job.wait(), code, job.errors())
        return job.lines(), json.loads(job.errors().splitlines()[-1])

    def test_every_kind_of_call_has_a_tree_under_the_command(self):
        for words, call in [
            (["set", "k", "v"], SET),
            (["get", "k"], GET),
            (["list", "--limit=100"], "troupe.kv.v1.KvService/List"),
            (["txn", "--then=get k"], "troupe.kv.v1.KvService/Txn"),
            (["ask", "counter:a", "Add", '{"n":1}'], "troupe.actor.v1.ActorService/Ask"),
            (["tell", "counter:a", "Add", '{"n":1}'], "troupe.actor.v1.ActorService/Tell"),
            (["publish", "news", "hi"], "troupe.messaging.v1.PubSubService/Publish"),
        ]:
            with self.subTest(words):
                out, trace = self.traced(*words)
                self.assertEqual(len(out), 1)
                root, *spans = trace["spans"]
                self.assertEqual((root["name"], root["depth"], root["offset_ms"]), ("troupe " + words[0], 0, 0))
                self.assertIn((call, "n1", 1), [(span["name"], span["node"], span["depth"]) for span in spans])
                depths = {root["span_id"]: 0}
                for span in spans:
                    self.assertEqual(span["depth"], depths[span["parent_span_id"]] + 1)
                    depths[span["span_id"]] = span["depth"]
                [again] = self.objects("trace", trace["trace_id"].upper())
                self.assertLessEqual(depths.keys() - {root["span_id"]}, {span["span_id"] for span in again["spans"]})

    def test_a_failed_command_keeps_its_exit_code_and_prints_its_trace(self):
        _, trace = self.traced("get", "missing", code=NO)
        self.assertEqual([span["status"] for span in trace["spans"] if span["name"] == GET], ["NOT_FOUND"])

    def test_the_tree_goes_to_stderr_and_only_that_command_is_traced(self):
        job = self.start("-c", "set a 1; get a --trace; set b 2")
        self.assertEqual((job.wait(), job.lines()[1]), (0, "1"))
        self.assertRegex(
            job.errors(), r"^trace \w{32}\nNODE +OFFSET +DURATION +SPAN\n\(cli\) +0.000 ms .* troupe get\n"
        )
        self.assertRegex(job.errors(), rf"\nn1 +\d+\.\d+ ms +\d+\.\d+ ms  [├└]─ {GET}")
        rows = [line.split("\t") for line in self.cli("trace", job.errors().split()[1]).splitlines()]
        self.assertEqual({len(row) for row in rows}, {6})
        self.assertIn(GET, [row[4] for row in rows])
        self.assertEqual(span_counts(self.n1)["recorded"], len(rows))

    def test_ctrl_c_ends_a_traced_command_at_the_prompt(self):
        screen = self.terminal("--trace")
        screen.expect("troupe> ")
        screen.sendline("watch")
        screen.expect("established")
        screen.sendintr()
        screen.expect(r"trace \w{32}")
        screen.expect("troupe> ")
        screen.sendline("set a 1")
        screen.expect(SET)

    def test_unknown_and_malformed_ids(self):
        self.assertEqual(self.cli("trace", f"00-{UNKNOWN_ID}-00f067aa0ba902b7-01", code=NO, says="no spans"), "")
        self.cli("trace", "xyz", code=USAGE, says="32 hexadecimal digits")

    def test_the_requests_for_routes_have_no_spans(self):
        _, trace = self.traced("lock", "l", "--", "sh", "-c", "exit 2", code=2)
        names = [span["name"] for span in trace["spans"]]
        self.assertIn("troupe.kv.v1.LockService/Acquire", names)
        self.assertNotIn("troupe.kv.v1.KvService/Session", names)


if __name__ == "__main__":
    claims.main()
