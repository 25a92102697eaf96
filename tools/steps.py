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
from bazel_tests import ORDINARY, Tests, build_tests, process_tests
from job import Job


@dataclasses.dataclass(frozen=True)
class Step:
    name: str
    run: Callable[[Job], object]
    packages: str = "test"  # the groups for_NAME of packages.sh that it needs besides for_build
    background: bool = False  # it runs beside the later steps, so it must not call Bazel
    essential: bool = False  # the later steps run only if it succeeds

    # For gate.py. A pass holds until an input changes. Every file is an input, except for docs and test files: those
    # count if Bazel lists them for `run` or `tests`, or if they match `reads`.
    minutes: int = 0  # its usual time on two cores; without one, it always runs
    tests: Tests | None = None  # the tests that `run` starts, if it is a function
    reads: str = ""  # patterns of what its scripts and unsandboxed tests read from the checkout
    only_if_changed: str = ""  # it is left out unless these paths differ from the base commit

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

REFERENCE = Step("reference", checks("the reference pages; each library links alone", {
    "reference": "tests/reference_docs_test.py",
    "tables": "tools/reference_tables.py --check",
    "linking": "tools/links.py",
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

# CI's slice of the gate.
QUICK_GATE = [
    # The actor runtime's lock-free code, which compiles without protobuf or RocksDB.
    Step("tsan", Tests("tsan", (
        "//actor/base:block_allocator_test //actor/mailbox:mailbox_test //actor/timers:timer_service_test "
        "//actor/executor:thread_executor_test //actor/executor:workers_test //actor/cell:backpressure_test"))),
    *(Step(language, sdks.check_if_changed, "test quick") for language in sdks.CHECKED_IN_CI),
]

ACTOR_RUNTIME = "actor tests/actor third_party tools .bazelrc WORKSPACE"
# Tests that read docs are kept out of the long steps, so that an edited page does not repeat those. They are these two,
# and the ordinary ones with the tag "external", which run in the step "commands".
GUIDES = process_tests("python_guide", "workspace")
GATE = [
    Step("lint", partial(actions.lint, everything=True), "lint quick", minutes=1, reads="*.cc *.h *.py *.sh"),
    Step("tsan", Tests("tsan", SUITES["actor"], "-notsan,-gate,-manual,-external"), minutes=2,
         only_if_changed=ACTOR_RUNTIME),
    Step("lanes", Tests("tsan", "//cluster/transport/... //server/rpc/..."), minutes=1),
    Step("asan", Tests("asan", tags="-noasan,-gate,-manual,-external"), minutes=45),
    Step("gcc", Tests("opt", "//... -//bench/...", f"{ORDINARY},-external"), minutes=18),
    Step(
        "console",
        process_tests("console", "console_data", "console_orders", "prometheus", "etcd_import"),
        "test looks",
        minutes=7,
    ),
    Step("h2spec", partial(with_go_program, installer="tools/h2spec/install.sh"), "test go", minutes=1,
         tests=process_tests("h2spec")),
    Step("porcupine", partial(with_go_program, installer="tests/porcupine/install.sh"), "test go partitions", minutes=2,
         tests=process_tests("porcupine"), reads="tests/porcupine/*"),
    Step("etcd", actions.etcd, "test go partitions etcd", minutes=15,
         reads="tests/etcd/* tests/porcupine/* tests/process/etcd/requirements.txt",
         tests=process_tests("etcd_differential", "etcdctl", "etcd_porcupine", "etcd_kubernetes", "python_clients",
                             "etcd_clients", "etcd_migration", "etcdctl_auth")),
    Step("sdks", sdks.test_current, "test sdks partitions", minutes=50,
         reads="clients/* bench/messaging/* tests/compat/mocks/*",
         tests=process_tests("sdk_conformance", "room", "released_sdk", "orders", "jobs", "sdk_workers",
                             "workflow_faults", "workflow_run_formats")),
    Step("proxies", actions.proxies, "test partitions", minutes=1, tests=process_tests("proxies")),
    Step("deploy", partial(actions.deploy, package="./run package --quick"), "test package deploy", minutes=5,
         tests=process_tests("deploy_packages", "deploy_containers", "deploy_glibc", "deploy_manifests"),
         reads="CHANGELOG.md docs/operating/deployment.md deploy/* clients/python/* clients/typescript/* "
               "docs/operating/backup.md apps/examples/* tests/sdk_packages_test.sh"),
    Step("cmake", checks("the actor library through FetchContent", {
        "cmake-debian": "tests/cmake_test.py DebianTest SubprojectTest",
        "cmake-conda-forge": "tests/cmake_test.py CondaForgeTest",
    }, needs={"cmake-conda-forge": "micromamba"}), "cmake", minutes=3,
         reads="docs/guides/actors.md apps/examples/* tests/cmake_test.py"),
    Step("fuzz", actions.fuzz, "fuzz", minutes=3, reads="tests/fuzz/*"),
    Step("bench", actions.benchmarks, "test quick", minutes=4, tests=actions.BENCHMARK_TESTS, reads="*.cc *.h"),
    Step("mutants", Tests("opt", tags="mutants"), minutes=4),
    Step("commands", actions.commands, "test quick", minutes=3, reads="*"),
    Step("guides", GUIDES, minutes=5, reads="docs/guides/cluster-actors.md apps/examples/*"),
    Step("seeds", Tests("opt", "//... " + GUIDES.targets.replace("//", "-//"), "gate"), "test partitions", minutes=65),
    Step("coverage", actions.coverage, minutes=12, reads="actor/*.cc actor/*.h tests/actor/*.cc tests/actor/*.h",
         only_if_changed=ACTOR_RUNTIME),
]

DEBIAN13 = [
    Step("root", platforms.debian13_root, "test debian13", essential=True),
    Step("demo", partial(platforms.on_debian13, command="./run demo --yes && tests/readme_test.py README.md"),
         minutes=15, reads="*"),
    Step("data", platforms.debian13_data, minutes=3, reads="*"),
    Step("test", partial(platforms.on_debian13, command="./run test --all --yes --no-skips"), minutes=45, reads="*"),
    Step("package", partial(platforms.on_debian13, command="tests/built_packages_test.sh --quick"),
         minutes=15, reads="*"),
    Step("release", partial(platforms.on_debian13, command="tests/built_packages_test.sh"), minutes=25, reads="*"),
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
    Step("fuzz", lambda job: actions.fuzz(job, int(job.flags["minutes"])), "fuzz", flags="--minutes=60",
         about="libFuzzer on the gRPC server and the peer protocols, one target after the other"),
    Step("kubernetes", actions.kubernetes_storage, "test go",
         about="the storage tests of k8s.io/apiserver, against the etcd endpoint of three nodes"),
    Step("sdks", sdks.test_older_releases, "test sdks partitions",
         about="the SDKs of the releases before the latest, with their own scenarios, against today's nodes"),
    Step("debian13", platforms.debian13_root, flags="--only=demo,data,test,package,release or --fresh",
         about="builds and tests in a Debian 13 root, and resumes"),  # stands for the steps of DEBIAN13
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
         about="the gate's deploy step on the profile-guided packages, as root"),
]
