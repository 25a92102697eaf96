"""Builds the workspace of docs/guides/cluster-actors.md outside the checkout, and runs its programs with a cluster.

The workspace fetches a snapshot of the working tree with git_repository. With an empty build cache this takes minutes.
"""

import json
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import claims
import node

CHECKOUT = Path(__file__).resolve().parents[3]
BUILD_TIMEOUT_SECONDS = 2400
# In the tutorial, a paragraph that ends with "`NAME`:" introduces the content of that file, or more of it.
TUTORIAL_FILE = re.compile(r"`([\w.]+)`:\n\n```\w*\n(.*?)^```$", re.MULTILINE | re.DOTALL)
TUTORIAL_REMOTE = "file:///home/you/troupe"

# What the tutorial does not show: the other public targets, imports between packages, and a test that links a node.
MORE_FILES = {
    "more/BUILD.bazel": """
load("@troupe//:defs.bzl", "troupe_binary", "troupe_proto_library")
troupe_binary(name = "greeter", srcs = ["greeter.cc"], deps = ["@troupe//:actor"])
cc_binary(name = "visits", srcs = ["visits.cc"], deps = ["@troupe//:client"])
troupe_proto_library(name = "log_proto", srcs = ["log.proto"], deps = ["//more/entry:entry_proto"])
cc_test(name = "node_test", srcs = ["node_test.cc"], deps = [":log_proto", "@troupe//:node", "@troupe//:testkit"])
troupe_proto_library(name = "bank_proto", srcs = ["bank.proto"])
cc_test(
    name = "bank_test",
    srcs = ["bank.h", "bank_test.cc"],
    deps = [":bank_proto", "@troupe//:node", "@troupe//:testkit"],
)
""",
    "more/entry/BUILD.bazel": """
load("@troupe//:defs.bzl", "troupe_proto_library")
troupe_proto_library(name = "entry_proto", srcs = ["entry.proto"], visibility = ["//more:__pkg__"])
""",
    "more/entry/entry.proto": """
syntax = "proto3";
import "google/protobuf/timestamp.proto";
message Entry { google.protobuf.Timestamp time = 1; }
""",
    "more/log.proto": """
syntax = "proto3";
import "more/entry/entry.proto";
message Append { Entry entry = 1; }
""",
    "more/node_test.cc": """
#include "more/log.pb.h"
#include "troupe/node.h"
#include "troupe/testkit.h"

TROUPE_REPLY(Append, Entry);

struct Log : troupe::Actor<Log> {
  Entry Handle(Append append, Context&) { return append.entry(); }
};

TEST(NodeTest, RunsAnActor) {
  troupe::App app;
  app.Named<Log, Append>("log");
  auto node = troupe::Node::Start({.config = {.listen = "127.0.0.1:0", .data_dir = testing::TempDir() + "/n1"}}, app);
  ASSERT_TRUE(node.ok()) << node.status();
  Append append;
  append.mutable_entry()->mutable_time()->set_seconds(7);
  EXPECT_EQ((*node)->actors().Lookup<Append>("log").value().Ask(append).Wait().value().time().seconds(), 7);
}
""",
}


def run(*command, cwd=None, timeout=node.DEADLINE):
    """Returns the standard output of a command that must succeed."""
    done = subprocess.run(command, cwd=cwd, env=node.clean_environment(), stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=timeout)
    assert done.returncode == 0, f"{command} exited with {done.returncode}:\n{done.stdout}{done.stderr[-10000:]}"
    return done.stdout


def commit_working_tree(repository):
    for name in run("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", cwd=CHECKOUT).split("\0"):
        if (CHECKOUT / name).is_file():
            (repository / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(CHECKOUT / name, repository / name)
    run("git", "init", "--initial-branch=main", cwd=repository)
    run("git", "add", "--force", ".", cwd=repository)
    run("git", "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-m", "Snapshot", cwd=repository)


def write_workspace(workspace, repository):
    tutorial = (CHECKOUT / "docs/guides/cluster-actors.md").read_text().replace(TUTORIAL_REMOTE, repository.as_uri())
    examples = CHECKOUT / "apps/examples"
    for name, text in [
        *TUTORIAL_FILE.findall(tutorial),
        *MORE_FILES.items(),
        ("more/greeter.cc", (examples / "greeter.cc").read_text().replace("actor/actor.h", "troupe/actor.h")),
        ("more/visits.cc", (examples / "visits.cc").read_text()),
        *((f"more/{name}", (examples / name).read_text().replace("apps/examples/", "more/"))
          for name in ("bank.proto", "bank.h", "bank_test.cc")),
    ]:
        (workspace / name).parent.mkdir(parents=True, exist_ok=True)
        with open(workspace / name, "a") as file:
            file.write(text)


class WorkspaceTest(node.NodeTest):
    @classmethod
    def setUpClass(cls):
        scratch = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="troupe-workspace.")))
        cls.workspace = scratch / "workspace"
        commit_working_tree(scratch / "troupe")
        write_workspace(cls.workspace, scratch / "troupe")
        cls.startup = ["/usr/bin/bazel", "--nohome_rc", f"--output_user_root={scratch}/output", "--max_idle_secs=60",
                       "--host_jvm_args=-XX:TieredStopAtLevel=1"]
        # ./run writes the location of its disk cache to this file.
        if (cache := CHECKOUT / ".troupe/cache.bazelrc").exists():
            cls.startup.append(f"--bazelrc={cache}")
        cls.addClassCleanup(run, *cls.startup, "shutdown", cwd=cls.workspace)

    def bazel(self, verb, *arguments):
        # The flags keep the cache's keys independent of PATH, and large binaries out of it.
        run(*self.startup, verb, "--incompatible_strict_action_env", "--modify_execution_info=CppLink=+no-cache",
            "--keep_going", "--noshow_progress", *arguments, cwd=self.workspace, timeout=BUILD_TIMEOUT_SECONDS)

    def build(self, path, *flags):
        self.bazel("build", *flags, path)
        return str(self.workspace / "bazel-bin" / path)

    def test_a_build_without_cxx20_is_told_what_to_add(self):
        settings = self.workspace / ".bazelrc"
        self.addCleanup(settings.write_text, settings.read_text())
        settings.unlink()
        with self.assertRaisesRegex(AssertionError, r"Add this line .*: build --cxxopt=-std=c\+\+20"):
            self.bazel("build", "--nobuild", "//:calculator")

    def test_the_cli_asks_the_calculator_through_a_plain_node(self):
        calculator = self.build("calculator")
        plain = self.start_node()
        self.start_node("--join=" + plain.address, name="n2", program=calculator)
        cli = [node.CLI, "--endpoint=" + plain.address, "ask", "calculator"]
        node.wait_until("the name resolves", lambda: subprocess.run(
            [*cli, "GetValue"], capture_output=True, timeout=node.DEADLINE).returncode == 0)
        self.assertEqual(json.loads(run(*cli, "Add", '{"n":5}')), {"value": 5})

    def test_a_plain_cc_binary_uses_the_client(self):
        self.assertEqual(run(self.build("more/visits"), self.start_node().address), "Ada Lovelace had 100 visits\n")

    def test_an_optimised_troupe_binary_contains_its_libraries_and_jemalloc(self):
        greeter = self.build("more/greeter", "--compilation_mode=opt")
        self.assertEqual(run(greeter), "Hello, Cinema!\n")
        self.assertNotIn("libabsl", run("readelf", "--dynamic", greeter))
        self.assertIn(" mallctl\n", run("nm", "--defined-only", greeter))

    def test_tests_use_the_testkit_and_an_embedded_node(self):
        self.bazel("test", "--nocache_test_results", "--test_output=errors", "//:calculator_test", "//more:node_test",
                   "//more:bank_test")
        for test in ("calculator_test", "more/node_test", "more/bank_test"):
            self.assertIn("[  PASSED  ] 1 test.", (self.workspace / "bazel-testlogs" / test / "test.log").read_text())


if __name__ == "__main__":
    claims.main()
