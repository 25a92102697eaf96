"""The steps of ./run docs, test, lint, gate and long. runner.py runs them; actions.py has the longer ones."""

import dataclasses
from collections.abc import Callable
from functools import partial

import actions
import current_libraries
import llvm
import other_systems
import platforms
import sdks
from actions import checks, with_go_program
from bazel_tests import ORDINARY, SIMULATIONS, Tests, build_tests, process_tests
from job import Job


@dataclasses.dataclass(frozen=True)
class Step:
    name: str
    run: Callable[[Job], object]
    packages: str = "test"  # the groups for_NAME of packages.sh that it needs besides for_build
    background: bool = False  # it runs beside the later steps, so it must not call Bazel
    # Idle steps begin with the run, one after the other, and get only the processor time that the other steps leave.
    # So they suit compilers and simulations, but nothing that has a deadline.
    idle: bool = False
    after: str = ""  # the idle step that builds what this one needs; without that, this one builds it itself
    essential: bool = False  # the later steps run only if it succeeds
    part_of: str = ""  # the step of the gate that it belongs to

    # For ./run long.
    about: str = ""
    flags: str = "no flags"  # as the list of slices shows them; a number is the default


CHECKS = Step("checks", packages="test quick", background=True, run=checks("layering, docs, version, scripts, locks", {
    "layering": "tests/layering_test.sh",
    "architecture": "tests/architecture_test.sh",
    "guarantees": "tests/guarantees_test.sh",
    "version": "tools/version.py --check",
    "version-tool": "tools/version_test.py",
    "release": "tools/release_test.py",
    "symbol-versions": "deploy/packaging/symbol_versions_test.py",
    "mutants": "tools/mutants.py",
    "mutants-tool": "tools/mutants_test.py",
    "run": "tools/run_test.sh",
    "container": "tools/container_test.sh",
    "runner": "tools/runner_test.py",
    "cache": "tools/build_cache_test.sh",
    "linking-tool": "tools/links.py --self-check",
    "locks": "tools/thread_safety.sh",
}, needs={"locks": llvm.newest("clang++")}))

REFERENCE = Step("reference", checks("the reference pages; each library links alone; each test runs once", {
    "reference": "tests/reference_docs_test.py",
    "tables": "tools/reference_tables.py --check",
    "linking": "tools/links.py",
    "schedule": "tools/schedule_test.py",
}))


def build_and_test(tags: str) -> list[Step]:
    return [
        Step("build", partial(build_tests, tags=tags), "test quick", essential=True),
        Step("tests", Tests("quick", "//... -//bench/...", tags)),
    ]


# ./run test, ./run test --slow, and ./run test --all, which is both.
QUICK_TESTS = build_and_test(f"{ORDINARY},quick")
SLOW_TESTS = [CHECKS, *build_and_test(f"{ORDINARY},-quick"), REFERENCE]
ALL_TESTS = [CHECKS, *build_and_test(ORDINARY), REFERENCE]
LEFT_OUT = """This was the quick tier. It left out the slow and the timed tests, most process tests, the examples, the
SDK scenarios, and the checks of the scripts and the manual. ./run test --slow runs those, and --all both tiers."""
SUITES = {"actor": "//actor/... //tests/actor/..."} | {
    name: f"//{name}/..." for name in "cluster kvstore durable server clients apps support proto tests".split()}
SETUP = Step("linters", actions.install_linters, "test lint quick")
LINT = Step("lint", actions.lint, "lint quick")
DOCS = [
    Step("cpp", actions.cpp_reference, "docs"),
    Step("python", actions.python_reference, "docs"),
    Step("typescript", actions.typescript_reference, "docs"),
]

# What .ci/run adds to the tests and the linters.
QUICK_GATE = [
    # The actor runtime's lock-free code, which compiles without protobuf or RocksDB.
    Step("tsan", Tests("tsan", (
        "//actor/base:block_allocator_test //actor/mailbox:mailbox_test //actor/timers:timer_service_test "
        "//actor/executor:thread_executor_test //actor/executor:workers_test //actor/cell:backpressure_test"))),
    *(Step(language, sdks.check_if_changed, "test quick") for language in sdks.CHECKED_IN_CI),
]


def gate_step(name: str, *parts: Step) -> list[Step]:
    return [dataclasses.replace(part, part_of=name) for part in parts]


ASAN = Tests("asan", tags=f"{ORDINARY},quick,-noasan")
TSAN_ACTORS = Tests("tsan", SUITES["actor"], "-notsan,-gate,-manual,-external")
TSAN_LANES = Tests("tsan", "//cluster/transport/... //server/rpc/...")

# Each test runs once, in the build that tells the most about it. Only the sanitizers repeat tests, and schedule_test.py
# checks that. Process tests wait for much of their time, and the idle steps compile and simulate meanwhile.
GATE = [
    *gate_step("ci", Step("ci", actions.ci, "test lint quick")),
    *gate_step("build", Step("build", actions.gcc_build, idle=True)),
    *gate_step("seeds", Step("seeds", partial(actions.search, tests=SIMULATIONS), idle=True)),
    *gate_step(
        "processes",
        Step("nodes", actions.gate_process_tests, "test partitions", after="build"),
        Step("porcupine", partial(with_go_program, installer="tests/porcupine/install.sh"), "test go partitions"),
        Step("readme", checks("./run demo, and the README's commands with its programs", {
            "demo": "./run demo --yes",
            "readme": "tests/readme_test.py README.md",
        }), "test quick"),
        Step("deploy", partial(actions.deploy, package="./run package --quick"), "test package deploy"),
    ),
    *gate_step("sdks", Step("sdks", sdks.test_all, "test sdks partitions")),
    *gate_step(
        "neighbours",
        Step("peers", actions.build_neighbours, "test quick go", idle=True),
        Step("mixed", actions.mixed_cluster, "test go partitions", after="peers"),
        Step("etcd", actions.etcd, "test go partitions etcd"),
        Step("s3", actions.s3),
        Step("console", process_tests("console", "console_changes", "console_data", "console_orders", "console_reading",
                                      "prometheus", "etcd_import"), "test looks"),
    ),
    *gate_step(
        "sanitizers",
        Step("instrument", partial(actions.build_with_sanitizers, tests=[ASAN, TSAN_ACTORS, TSAN_LANES]),
             "test quick sanitizers", idle=True),
        Step("asan", ASAN, "test quick sanitizers", after="instrument"),
        Step("fuzz", actions.fuzz, "quick sanitizers"),
        Step("tsan", TSAN_ACTORS),
        Step("lanes", TSAN_LANES),
    ),
]

DEBIAN13 = [
    Step("root", platforms.debian13_root, "test debian13", essential=True),
    Step("demo", partial(platforms.on_debian13, command="./run demo --yes && tests/readme_test.py README.md")),
    Step("data", platforms.debian13_data),
    Step("test", partial(platforms.on_debian13, command="./run test --all --yes --no-skips")),
    Step("package", partial(platforms.on_debian13, command="tests/built_packages_test.sh --quick")),
    Step("release", partial(platforms.on_debian13, command="tests/built_packages_test.sh")),
]


def tagged(name: str, flags: str, bazel_flags: str, about: str) -> Step:
    """The slice of the tests with the tag long-NAME."""
    return Step(name, partial(actions.long_tests, bazel_flags=bazel_flags), flags=flags, about=about)


SEEDS = "--test_env=TROUPE_SEEDS={seeds}"
ROUNDS = "--test_arg=--rounds={rounds}"
SECONDS = "--test_arg=--seconds={seconds}"
# These slices fail if too little has happened in them.
LEAST_SEEDS = {"seeds": 1000, "timed": 1000}
LONG = [
    Step("raft", actions.raft, flags="--seeds=1000000 or --minutes=N",
         about="Raft cores under every order of events"),
    tagged("seeds", "--seeds=200000", SEEDS, "supervision and the other features of actors, in every order of turns"),
    tagged("sim", "--seeds=10000", SEEDS, "whole nodes: crashes, partitions, breaking connections"),
    tagged("timed", "--seeds=20000", SEEDS, "Raft on a virtual clock, with faults that heal"),
    tagged("disk", "--seeds=10000", SEEDS, "power failures at any moment, on a file system that loses unsynced data"),
    tagged("power", "--seeds=250", SEEDS, "the same under a whole node, with four failures per seed"),
    tagged("damage", "--rounds=400", "--test_env=TROUPE_DAMAGES={rounds}", "flipped bytes in the files of one node"),
    tagged("snapshots", "--rounds=1", "--test_arg=--megabytes=1024 --test_arg=--quick-ms=20 --runs_per_test={rounds}",
           "a snapshot transfer of a gigabyte, while both ends are killed and others write"),
    Step("gigabytes", actions.gigabytes, flags="--megabytes=2000",
         about="splits, moves, a replacement and a backup on volumes that are two thirds full"),
    tagged("crash", "--rounds=100 or --minutes=N", ROUNDS + " --test_arg=--minutes={minutes}",
           "kill -9 of a node, and of three at once"),
    tagged("failover", "--minutes=10", SECONDS, "kill -9 of one of three nodes after the other, under checked load"),
    tagged("exactly-once", "--minutes=10", SECONDS, "increments that are retried while nodes are killed"),
    tagged("overload", "--minutes=1", SECONDS, "far more writes than three nodes can do"),
    tagged("sessions", "--rounds=10000", ROUNDS, "sessions that break off, overrun their window or send junk"),
    Step("catchup", actions.catch_up, "", flags="--minutes=10",
         about="one of three nodes is down under full load, then comes back"),
    tagged("soak", "--minutes=60", SECONDS, "good clients beside bad ones of every kind"),
    tagged("churn", "--minutes=60", SECONDS, "nodes and names come and go; memory and idle traffic level off"),
    Step("fuzz", lambda job: actions.fuzz(job, int(job.flags["minutes"])), "quick sanitizers", flags="--minutes=60",
         about="libFuzzer on the gRPC server and the peer protocols, one target after the other"),
    Step("mutants", Tests("opt", tags="mutants"), about="the tests must find each planted bug"),
    Step("h2spec", partial(with_go_program, installer="tools/h2spec/install.sh"), "test go",
         about="the HTTP/2 conformance suite, against a node's gRPC ports"),
    Step("proxies", actions.proxies, "test partitions", about="HAProxy, nginx and Caddy in front of three nodes"),
    Step("broken-link", process_tests("broken_link"), "test partitions",
         about="a link between two nodes fails; it needs an idle machine"),
    Step("many-nodes", process_tests("many_nodes"),
         about="36 nodes start at once on two cores, and none is declared dead; it needs an idle machine"),
    Step("kubernetes", actions.kubernetes, "test go partitions etcd",
         about="kube-apiserver and its storage tests, against the etcd endpoint of three nodes"),
    Step("helm", actions.helm, "test quick helm", flags="--only=" + ",".join(actions.HELM_CASES),
         about="the Helm chart and its manual on real kubelets, as root"),
    Step("etcd-clients", actions.etcd_clients, "test go partitions etcd etcd_clients",
         about="Patroni, and etcd's clients for Go, Java, Node.js and Python"),
    Step("bench", actions.benchmarks, "test quick", about="builds the benchmarks, and runs each briefly"),
    Step("coverage", actions.coverage, about="the tests must reach 90% of the lines in actor/"),
    Step("cmake", checks("the actor library through FetchContent", {
        "cmake-debian": "tests/cmake_test.py DebianTest SubprojectTest",
        "cmake-conda-forge": "tests/cmake_test.py CondaForgeTest",
    }, needs={"cmake-conda-forge": "micromamba"}), "cmake",
         about="builds the actor guide's CMake project, with Debian's libraries and with conda-forge's"),
    Step("workspace", process_tests("workspace"), about="builds the guide's Bazel workspace, which fetches Troupe"),
    Step("lint", partial(actions.lint, everything=True), "lint quick", about="clang-tidy and GCC on all C++ files"),
    Step("scripts", checks("./run long with few seeds", {"long": "tools/long_test.sh"}),
         about="runs ./run long itself from end to end, with few seeds"),
    Step("debian13", platforms.debian13_root, flags="--only=demo,data,test,package,release",
         about="builds and tests in a Debian 13 root"),  # stands for the steps of DEBIAN13
    Step("systems", other_systems.check, "systems",
         about="the actor library for Windows, with its tests under Wine, and for macOS, where it is only compiled"),
    Step("arm64", platforms.arm64, "test arm64",
         about="cross-compiles, and runs the actor, Raft and storage tests and clusters under QEMU"),
    Step("libraries", current_libraries.check, "test quick",
         about="checks the syntax of the C++ sources against conda-forge's current libraries, with micromamba"),
    Step("image", actions.image, "test image", flags="--prebuilt to install the .deb in dist/ instead of compiling",
         about="builds deploy/Dockerfile and runs compose.yaml, as root"),
    Step("container", platforms.container, "test container", flags="--cold for a new image and an empty cache",
         about="as root, lets a user without sudo run the demo and the tests through Podman"),
    Step("release", partial(actions.deploy, package="./run package"), "test package deploy",
         about="builds the profile-guided packages and tests them as the gate's deploy does, as root"),
]
