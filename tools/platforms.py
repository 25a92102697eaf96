"""The steps of ./run long arm64, debian13 and container."""

import fcntl
import os
import platform
import re
import shlex
from pathlib import Path

from actions import deploy_tool
from bazel_tests import ORDINARY, Tests, build, process_tests
from checkout import git, write_tree
from job import RUN_PROGRESS, Job, UsageError, log_of

ARM64_TESTS = ("//actor/... //tests/actor/... //cluster/swim/... //kvstore/raft/... //kvstore/storage/... "
               "//tests/raft/...")
ROOT_LINK = Path(".troupe/debian13-root")
CLONE = "/root/troupe"  # inside that root
CONTAINER_PARTS = {
    "image": "./run shell, which builds the image if it must",
    "demo": "the first ./run demo",
    "session": "prompt, console, Ctrl-C and exit codes",
    "test": "the first ./run test",
    "retest": "the second ./run test",
    "files": "all belong to the user",
}


def write_launchers(name: str, loader: list[str], programs: str) -> str:
    """Returns a directory with scripts that start the CLI and the node in `programs` through `loader`."""
    directory = Path(".troupe", name).absolute()
    directory.mkdir(exist_ok=True)
    for program in ("troupe", "troupe-node"):
        (directory / program).write_text(f'#!/bin/sh\nexec {shlex.join([*loader, f"{programs}/{program}"])} "$@"\n')
        (directory / program).chmod(0o755)
    return str(directory)


def arm64(job: Job) -> None:
    # The compiler's flags and the linker's script would split at a space.
    if re.search(r"""[\s'"\\]""", job.cache + os.getcwd()):
        raise UsageError("the paths of the checkout and of TROUPE_CACHE_DIR must have no space, quote or backslash")
    libraries = [package for package in job.build_packages if package.endswith("-dev")]
    if not (sysroot := job.install("sysroot", "tools/arm64/sysroot.sh", f"{job.cache}/arm64", *libraries,
                                   needs="apt sources that offer arm64")):
        return
    programs = write_launchers("arm64-programs", ["qemu-aarch64", "-L", sysroot], f"{os.getcwd()}/bazel-arm64-bin/apps")
    Path(".troupe/arm64.bazelrc").write_text(f"""\
build:arm64 --copt=--sysroot={sysroot} --linkopt=--sysroot={sysroot}
build:arm64 --action_env=CROSS_LIBRARY_DIR={sysroot}/usr/lib/aarch64-linux-gnu --test_env=QEMU_LD_PREFIX={sysroot}
build:arm64-programs --config=opt --test_env=PROGRAMS_UNDER_TEST={programs}
""")
    if build(job, "arm64", "//apps:troupe-node", "//apps:troupe"):
        # These tests are built for amd64, because they also start an amd64 node.
        process_tests("arm64", "formats", "messaging_formats", config="arm64-programs")(job, "cluster")
        Tests("arm64", ARM64_TESTS, ORDINARY, ("--test_lang_filters=cc,_gtest",))(job, "units")


def lock_root(root: str, slice_name: str) -> None:
    """Other checkouts share the root. The lock lasts until this process ends."""
    try:
        fcntl.lockf(os.open(f"{root}.lock", os.O_WRONLY | os.O_CREAT, 0o644), fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        raise SystemExit(f"error: another ./run long {slice_name} is using {root}; wait until it ends") from None


def commit_of_work_tree() -> str:
    """HEAD, or a commit on top of it with the uncommitted changes."""
    commit, tree = git("rev-parse", "HEAD"), write_tree()
    if tree != git("rev-parse", "HEAD^{tree}"):
        author = ("-c", "user.name=run", "-c", "user.email=run@troupe.invalid")
        commit = git(*author, "commit-tree", "-p", "HEAD", "-m", "Add the work tree", str(tree))
    return str(commit)


def container(job: Job) -> None:
    """Runs the README's commands as a user who has only Git and Podman."""
    if not git("rev-parse", "HEAD"):
        raise UsageError("./run long container needs a Git checkout")
    if not (root := deploy_tool(job, "podman")):
        return
    lock_root(root, "container")
    cache = "cold" if "cold" in job.flags else job.build_cache
    with job.line("clone", f"for the user ada in {root}"):
        if not job.check("clone", "tools/podman_host.sh", root, "reset", commit_of_work_tree(), cache, cases=0):
            return
    for part, summary in CONTAINER_PARTS.items():
        with job.line(part, summary):
            if not job.check(f"container.{part}", "tools/podman_test.py", root, part, progress=RUN_PROGRESS):
                return
            job.summary = "; ".join([summary, *re.findall(r"(?m)^result: (.*)", log_of(f"container.{part}"))])


def debian13_root(job: Job) -> None:
    """Clones the work tree into a Debian 13 root, which keeps its packages and its build cache between runs."""
    if not (root := deploy_tool(job, "debian13")):
        if job.skipped:
            raise UsageError("./run long debian13 cannot run here")
        return
    lock_root(root, "debian13")
    ROOT_LINK.unlink(missing_ok=True)
    ROOT_LINK.symlink_to(root)
    script = 'git init "$0"; cd "$0"; git fetch --update-shallow "$1" "$2"; git checkout -f "$2"; git clean -fd'
    with job.line("clone", root + CLONE):
        job.check("clone", "sh", "-ec", script, root + CLONE, os.getcwd(), commit_of_work_tree(), cases=0)


def on_debian13(job: Job, command: str) -> None:
    """Runs a shell command in the clone. It is one case, unless it prints its own counts."""
    name, enter = f"debian13.{job.name}", ("tools/in_root.sh", str(ROOT_LINK.resolve()), CLONE)
    again = f"./run long debian13 --only={job.name}\n  for a shell there: {shlex.join(enter)} bash"
    with job.line(summary=f"on Debian 13; the log is .troupe/{name}.log"):
        job.check_nested_run(name, *enter, "sh", "-c", command, again=again)


def debian13_data(job: Job) -> None:
    """Checks that each build reads what the other wrote. The root's programs run here, with the root's libraries."""
    # bazel-quick-bin is an absolute link, which resolves only inside the root.
    on_debian13(job, "./run demo --yes && cp -f bazel-quick-bin/apps/troupe bazel-quick-bin/apps/troupe-node .troupe/")
    if not job.failed:
        libraries = ROOT_LINK.resolve() / f"usr/lib/{platform.machine()}-linux-gnu"
        loader = [*map(str, libraries.glob("ld-linux-*.so.?")), "--library-path", str(libraries)]
        programs = write_launchers("debian13", loader, f"{ROOT_LINK.resolve()}{CLONE}/.troupe")
        process_tests("other_build")(job, OTHER_BUILD=programs)
