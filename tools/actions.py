"""The steps of steps.py that take more than one call of Bazel."""

import glob
import math
import os
import random
import re
import shutil
import time
from collections.abc import Callable
from pathlib import Path

from bazel_tests import BAZEL, GATE_PROCESS_TESTS, Tests, build, process_tests
from checkout import describe_commit
from job import CORES, RUN_PROGRESS, Job, log_of

GENERATED_HEADERS = "kind(genrule, //proto/...) + kind(_protoc, //...)"
# This also builds every other target, for links.py.
BENCHMARK_TESTS = Tests("opt", tags="bench", flags=("--nobuild_tests_only",))
HELM_CASES = "drain takeover upgrade scale power deletion restore recovery trial".split()


def checks(summary: str, commands: dict[str, str], needs: dict[str, str] | None = None) -> Callable[[Job], None]:
    """A step in which each command is one case. A command that `needs` a program runs only where that exists."""

    def run(job: Job) -> None:
        with job.line(summary=summary):
            for name, command in commands.items():
                if not needs or name not in needs or shutil.which(needs[name]):
                    job.check(f"check.{name}", *command.split())
                else:
                    job.skip(f"{summary}; not checked: {name}, which needs {needs[name]}")

    return run


def install_linters(job: Job) -> str | None:
    return job.install("linters", "tools/lint_venv.sh", f"{job.cache}/venv", needs="PyPI")


def lint(job: Job, everything: bool = False) -> None:
    if not (venv := install_linters(job)):
        return
    flags = ["--all"] if everything or "all" in job.flags else []
    with job.line(summary="clang-format, shellcheck, ruff, mypy, clang-tidy, GCC; the log is .troupe/lint.log"):
        if shutil.which("clang-format-14"):
            job.check("format", "tools/check_format.sh")
        else:
            job.skip("not checked: formatting, which needs the clang-format-14 of Debian 12")
        job.check("linters", "tools/lint_test.py", venv)
        generate = f'"$0" query "{GENERATED_HEADERS}" | xargs tools/run_bazel.sh build --config=quick'
        if job.check("headers", "bash", "-o", "pipefail", "-c", generate, BAZEL, cases=0):
            job.check("lint", "tools/lint.py", f"--venv={venv}", f"--cache={job.build_cache}/lint", *flags,
                      progress=r"^(?:clang-tidy|g\+\+): \d.*", again=" ".join(["./run lint", *flags]))
        within_limit = job.check("compile-cost", "tools/compile_cost.py")
    if within_limit:
        print(log_of("compile-cost"), end="")


def write_reference(job: Job, *command: str) -> None:
    """Runs a command that writes to dist/docs/NAME. That is emptied first, so no page of a removed class stays."""
    directory = Path("dist/docs", job.name)
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True, exist_ok=True)
    with job.line(summary=f"{directory}/index.html"):
        job.check(f"docs.{job.name}", *command)


def cpp_reference(job: Job) -> None:
    write_reference(job, "doxygen", "tools/api_docs/Doxyfile")


def python_reference(job: Job) -> None:
    requirements = "tools/api_docs/requirements.txt"
    if venv := job.install("pdoc", "tools/lint_venv.sh", f"{job.cache}/pdoc", requirements, needs="PyPI"):
        write_reference(job, "PYTHONPATH=clients/python", f"{venv}/bin/pdoc", "--output-directory=dist/docs/python",
                        "troupe", "troupe.testing")


def typescript_reference(job: Job) -> None:
    npm = ("npm", "--prefix=clients/typescript", "--no-update-notifier")
    install = ("ci", "--ignore-scripts", "--include=dev", "--prefer-offline", "--no-audit", "--no-fund")
    if job.install("typedoc", *npm, *install, needs="npm's registry") is not None:
        write_reference(job, *npm, "run", "docs", "--", "--out", "../../dist/docs/typescript")


def ci(job: Job) -> None:
    with job.line(summary=".ci/run; the log is .troupe/ci.log"):
        job.check_nested_run("ci", ".ci/run")


def released_programs(job: Job) -> str | None:
    return job.install("previous", "tools/install_released_programs.sh", job.build_cache, needs="the Git history")


def gcc_build(job: Job) -> None:
    """Compiles what the process tests run, and what the packages contain."""
    if build(job, "opt", "//apps:programs", "//deploy:library") and GATE_PROCESS_TESTS.build(job):
        job.passed += 1


def build_neighbours(job: Job) -> None:
    released_programs(job)
    etcd_programs(job, "tools")


def build_with_sanitizers(job: Job, tests: list[Tests]) -> None:
    if all(selection.build(job) for selection in tests):
        build(job, "asan", "//tests/fuzz")


def random_seed_offset() -> int:
    """Some simulations keep a seed in an int, so this leaves room below 2^31."""
    return random.randrange(1, 1_000_000) * 1000


def search(job: Job, tests: Tests) -> None:
    """Runs seeded tests from a random seed on, so that two searches of one commit cover different runs."""
    offset, commit = random_seed_offset(), describe_commit()
    print(f"the seeds begin at {offset + 1}, at commit {commit}", flush=True)
    tests(job, TROUPE_SEED_OFFSET=str(offset))
    if job.failed:
        print(f"A seed repeats its run only at commit {commit}, with the same compiler. Turn it into a directed test.")


def gate_process_tests(job: Job) -> None:
    if GATE_PROCESS_TESTS.build(job):
        # Beside gigabytes of new programs, a test can wait tens of seconds for the disk.
        with job.line("sync", "the new programs are on disk"):
            job.call("sync", "sync", "--file-system", "bazel-bin/")
        GATE_PROCESS_TESTS(job)


def with_go_program(job: Job, installer: str) -> None:
    """Builds the Go program of the step NAME, and runs the process test NAME_test with its path in $NAME."""
    if program := job.install("install", installer, f"{job.cache}/{job.name}", needs="Go's module proxy"):
        process_tests(job.name)(job, **{job.name.upper(): program})


def etcd_programs(job: Job, kind: str) -> str | None:
    return job.install(kind, "tests/etcd/install.sh", f"{job.cache}/etcd", kind, needs="Go's module proxy")


def history_checker(job: Job) -> str | None:
    return job.install("checker", "tests/porcupine/install.sh", f"{job.cache}/porcupine", needs="Go's module proxy")


def mixed_cluster(job: Job) -> None:
    if old := released_programs(job):
        process_tests("mixed_cluster", "mixed_backup")(job, OLD_PROGRAMS=old)
        if checker := history_checker(job):
            process_tests("mixed_porcupine")(job, "mixed-history", OLD_PROGRAMS=old, PORCUPINE=checker)


def etcd(job: Job) -> None:
    """etcd's own programs against the nodes' etcd endpoint. They run in turn, since each keeps two cores busy."""
    if tools := etcd_programs(job, "tools"):
        process_tests("etcd_differential")(job, "differential", ETCD_TOOLS=tools)
        process_tests("etcdctl")(job, "etcdctl", ETCD_TOOLS=tools)
        process_tests("etcdctl_auth")(job, "etcdctl-auth", ETCD_TOOLS=tools)
        process_tests("etcd_migration")(job, "migration", ETCD_TOOLS=tools)
        if checker := history_checker(job):
            process_tests("etcd_porcupine")(job, "history", ETCD_TOOLS=tools, PORCUPINE=checker)


def etcd_clients(job: Job) -> None:
    registries = "Go's module proxy, Maven Central and npm's registry"
    if clients := job.install("clients", "tests/etcd/clients/install.sh", f"{job.cache}/etcd", needs=registries):
        process_tests("etcd_clients")(job, "java-and-go", ETCD_CLIENTS=clients)
    requirements = "tests/process/etcd/requirements.txt"
    if venv := job.install("patroni", "tools/lint_venv.sh", f"{job.cache}/patroni", requirements, needs="PyPI"):
        process_tests("python_clients")(job, "python-clients", ETCD_PYTHON_CLIENTS=venv)
        if clients:
            process_tests("etcd_watchers")(job, "watchers", ETCD_CLIENTS=clients, ETCD_PYTHON_CLIENTS=venv)


def kubernetes(job: Job) -> None:
    if (tools := etcd_programs(job, "tools")) and (programs := deploy_tool(job, "kubernetes")):
        process_tests("etcd_kubernetes")(job, "apiserver", ETCD_TOOLS=tools, KUBERNETES_TOOLS=programs)
    if tests := etcd_programs(job, "storage"):
        process_tests("etcd_storage")(job, STORAGE_TESTS=tests)


def unpacked_packages(job: Job, group: str) -> str | None:
    return job.install("unpack", "tools/unpack_packages.sh", f"{job.cache}/{group}", group,
                       needs="current package lists")


def proxies(job: Job) -> None:
    if root := unpacked_packages(job, "proxies"):
        process_tests("proxies")(job, PROXIES=root)


def deploy_tool(job: Job, name: str) -> str | None:
    return job.install(name, "tools/deploy_tools.sh", f"{job.cache}/deploy", name)


def deploy(job: Job, package: str) -> None:
    """Makes the packages with the command `package`. Installs and runs them, the image and the chart."""
    if not (root := deploy_tool(job, "root")) or not (image_root := deploy_tool(job, "image_root")):
        return
    with job.line("package", package):
        if not job.check("package", *package.split(), progress=RUN_PROGRESS, cases=0):
            return
        job.check("imports", "tests/sdk_packages_test.sh")
    # Without Helm, the chart's commands cannot be rendered, but those of the image and of Compose still run.
    programs = deploy_tool(job, "kubernetes")
    tests = process_tests("deploy_packages", "deploy_containers", *(["deploy_pods"] if programs else []))
    tests(job, "deploy", DEBIAN_ROOT=root, IMAGE_ROOT=image_root, KUBERNETES_TOOLS=programs or "")
    if glibc := deploy_tool(job, "glibc"):
        process_tests("deploy_glibc")(job, "tarball", OLD_GLIBC=glibc)
    if actionlint := deploy_tool(job, "actionlint"):
        with job.line("workflows", ".github/workflows"):
            job.check("workflows", actionlint, *glob.glob(".github/workflows/*.yml"))
    if programs:
        process_tests("deploy_chart", "deploy_manifests")(job, "manifests", KUBERNETES_TOOLS=programs)


def helm(job: Job) -> None:
    """Each name in HELM_CASES stands for a class of helm_test.py."""
    cases = job.flags["only"].split(",") if "only" in job.flags else HELM_CASES
    if not (tools := deploy_tool(job, "kubelets")) or not (runtime := unpacked_packages(job, "kubelets")):
        return
    environment = {"KUBELET_TOOLS": tools, "CONTAINER_RUNTIME": runtime}
    if "takeover" in cases:
        if old := released_programs(job):
            environment["OLD_PROGRAMS"] = old
        elif not (cases := [name for name in cases if name != "takeover"]):
            return
    flags = ("--test_timeout=7200", "--test_filter=" + ":".join(f"{name.title()}Test.*" for name in cases))
    Tests("quick", "//tests/process:helm_test", flags=flags)(job, **environment)


def s3(job: Job) -> None:
    if server := deploy_tool(job, "seaweedfs"):
        process_tests("s3_backup")(job, SEAWEEDFS=server)


def image(job: Job) -> None:
    with job.line(summary="deploy/Dockerfile; the log is .troupe/image.log"):
        flags = ["--prebuilt"] if "prebuilt" in job.flags else []
        job.check("image", "tools/image_test.sh", job.cache, *flags, progress=RUN_PROGRESS)


def fuzz(job: Job, minutes: int = 2) -> None:
    """Each target is one case, and continues from its corpus in .troupe/fuzz/."""
    fuzzer = "bazel-asan-bin/tests/fuzz/fuzz"
    if not build(job, "asan", "//tests/fuzz"):
        return
    with job.line():
        if not (targets := job.call("fuzz", fuzzer, capture=True)[1].split()):
            return job.fail("fuzz", fuzzer)
        seconds = math.ceil(minutes * 60 / len(targets))
        job.summary = f"{len(targets)} targets, {seconds} s each; logs in .troupe/fuzz/"
        for target in targets:
            name, corpus = f"fuzz/{target}", f".troupe/fuzz/{target}/corpus"
            os.makedirs(corpus, exist_ok=True)
            flags = (f"-max_total_time={seconds}", f"-artifact_prefix=.troupe/{name}/")
            if job.call(name, fuzzer, target, *flags, corpus)[0] == 0:
                job.passed += 1
            else:
                crash = re.search(r"Test unit written to (.*)", log_of(name))
                job.fail(name, f"{fuzzer} {target} {crash[1] if crash else corpus}", progress=r"#\d|INFO: ")


def benchmarks(job: Job) -> None:
    BENCHMARK_TESTS(job)
    checks("each library links alone", {"linking": "tools/links.py --all"})(job)
    # Clang checks the use of locks, and ./run test leaves these sources out.
    build(job, "quick", "//apps:troupe-bench")


def coverage(job: Job) -> None:
    with job.line():
        job.check("coverage", "tools/coverage.py", "actor", "--least=90")
        job.summary = log_of("coverage").partition("\n")[0]


def long_tests(job: Job, bazel_flags: str) -> None:
    minutes = int(job.flags.get("minutes", 0))
    # With a time limit, at least one round runs.
    values = {"rounds": 1, **job.flags, "minutes": minutes, "seconds": minutes * 60}
    flags = ("--test_timeout=604800", *bazel_flags.format(**values).split())
    tests = Tests("opt", tags=f"long-{job.name}", flags=flags)
    if "seeds" in job.flags:
        search(job, tests)
    else:
        tests(job)


def gigabytes(job: Job) -> None:
    long_tests(job, "--test_env=TROUPE_MEGABYTES={megabytes} --test_output=all")
    for line in re.findall(r"(?m)^result: (.*)", log_of(job.name)):
        print(line)


def catch_up(job: Job) -> None:
    if build(job, "opt", "//apps:troupe-bench"):
        with job.line(summary="a node that was down has caught up"):
            down = f"--down={int(job.flags['minutes']) * 60}"
            if job.check("catchup", "bazel-bin/apps/troupe-bench", "kv", "--nodes=3", down):
                print(log_of("catchup"), end="")


def raft(job: Job) -> None:
    """One case: from a random seed on, either --seeds schedules, or batches until --minutes are over."""
    if not build(job, "opt", "//tests/raft:check-raft"):
        return
    deadline = time.monotonic() + int(job.flags.get("minutes", 0)) * 60
    first, batch = random_seed_offset() + 1, int(job.flags.get("seeds", 20000))
    with job.line():
        done = 0
        while not done or (not job.failed and time.monotonic() < deadline):
            job.check("raft", "bazel-bin/tests/raft/check-raft", f"--schedules={batch}", f"--first={first + done}",
                      f"--threads={CORES}", progress=r"^\d+ schedules, \d+ violations", cases=0)
            done += batch
        job.passed, job.summary = 1 - job.failed, f"{done} schedules from seed {first} on, at {describe_commit()}"
