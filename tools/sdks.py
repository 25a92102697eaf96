"""The steps of steps.py that check the SDKs: in CI, in the gate, and for older releases in ./run long sdks."""

import contextlib
import json
import os
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

from bazel_tests import Tests, build, process_tests
from checkout import base_commit, changed_since
from job import Job

LANGUAGES = ("python", "typescript", "go", "dart")
RELEASES = ("0.3", "0.4", "0.5", "0.6")
# What the check of each SDK reads outside its own folder, as Git's patterns. Python's tests are in ./run test --all.
CHECKED_IN_CI = {
    "go": ["bench/messaging"],
    "typescript": ["clients/examples/orders/typescript"],
    "dart": ["clients/typescript/install_launcher.sh"],
}
SHARED_INPUTS = ["proto/*.proto", "third_party/*.proto", "clients/conformance/*.json", "tools/install_sdk.sh"]
CONNECTION_SCENARIOS = Tests("opt", "//tests/process:sdk_conformance_test",
                             flags=("--test_filter=Slow*:BalancedConnection*:BalancedNodeFault*:Security*",))
DELIVERY_SCENARIOS = Tests("opt", "//tests/process:sdk_conformance_test", flags=("--test_filter=UndoneTurn*",))


@contextlib.contextmanager
def scratch_directory(job: Job) -> Iterator[Path]:
    """A directory outside the checkout. It stays after a failure, because the command that repeats that names it."""
    directory = Path(tempfile.mkdtemp(prefix="troupe-sdk."))
    yield directory
    if not job.failed:
        shutil.rmtree(directory)


def check(job: Job, language: str, directory: Path, programs: str, required: bool) -> bool:
    """Compiles, lints and tests an SDK with the node of the build `programs`, and installs it into `directory`."""
    node = f"TROUPE_NODE={os.getcwd()}/{programs}/apps/troupe-node"
    command = (node, "tools/install_sdk.sh", f"{job.cache}/sdks", language, str(directory))
    if job.install(f"{language}-sdk", *command, required=required) is None:
        return False
    job.passed += 1
    return True


def check_if_changed(job: Job) -> None:
    """Checks the SDK that the step is named after, unless its inputs are those of lint's base commit."""
    base = base_commit()
    if base and changed_since(base, f"clients/{job.name}", *CHECKED_IN_CI[job.name], *SHARED_INPUTS) == set():
        with job.line():
            job.skip(f"neither this SDK nor a proto differs from {base[:10]}")
    elif build(job, "quick", "//apps:troupe-node"):
        with scratch_directory(job) as directory:
            check(job, job.name, directory, "bazel-quick-bin", required=False)


def test_current(job: Job) -> None:
    """Checks each SDK, and runs the scenarios with it and with its latest release."""
    if not build(job, "opt", "//apps:troupe-node"):
        return
    with scratch_directory(job) as root:
        installed = set()
        for language in LANGUAGES:
            if check(job, language, root / language, "bazel-bin", required=True):
                installed.add(language)
                run_scenarios(job, language, root / language)
                test_release(job, language, RELEASES[-1])
        if installed >= {"python", "typescript", "go"}:
            workers = process_tests("orders", "jobs", "sdk_workers", "workflow_faults", "workflow_run_formats")
            workers(job, "workers", SDK_ROOT=str(root))
        else:
            with job.line("workers"):
                job.skip("not tested: it needs the SDKs for Python, TypeScript and Go")


def run_scenarios(job: Job, language: str, directory: Path) -> None:
    for kind in ("", "-sync", "-browser"):
        driver, profile = directory / f"driver{kind}", directory / f"driver{kind}.json"
        if not kind or driver.exists():
            process_tests("sdk_conformance")(job, language + kind, SDK_DIRECTORY=str(directory), SDK_DRIVER=driver.name,
                                             SDK_ROOT=str(directory.parent))
        if profile.exists() and (lacks := json.loads(profile.read_text()).get("lacks")):
            print("  not tested, because this SDK does not offer them:", *lacks)
    if (directory / "driver-portable").exists():
        CONNECTION_SCENARIOS(job, f"{language}-portable", SDK_DIRECTORY=str(directory), SDK_DRIVER="driver-portable")
    if language == "typescript":
        process_tests("room")(job, "room", ROOM_BUNDLE=f"{directory}/site/troupe.js")


def test_release(job: Job, language: str, release: str, required: bool = False) -> None:
    command = ("tools/install_released_sdk.sh", f"{job.cache}/sdks", language, release)
    if path := job.install(f"{language}-{release}-sdk", *command, required=required):
        process_tests("released_sdk")(job, f"{language}-{release}", RELEASED_SDK=path)
        if release == RELEASES[-1]:
            # A released SDK cannot be corrected, so the node must choose errors that it does not misread.
            DELIVERY_SCENARIOS(job, f"{language}-{release}-delivery", SDK_DIRECTORY=f"{path}/installed")
        if (language, release) == ("python", RELEASES[-1]):
            process_tests("released_growth")(job, "growth", RELEASED_SDK=path)


def test_older_releases(job: Job) -> None:
    for release in RELEASES[:-1]:
        for language in LANGUAGES:
            test_release(job, language, release, required=True)
