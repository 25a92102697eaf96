"""The steps of steps.py that check the SDKs, in CI and in the gate."""

import contextlib
import json
import os
import shutil
import tempfile
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from bazel_tests import Tests, build, process_tests
from checkout import base_commit, changed_since
from job import Job

LANGUAGES = ("python", "typescript", "go", "dart")
# What the check of each SDK reads outside its own folder, as Git's patterns. Python's tests are in ./run test --all.
CHECKED_IN_CI = {
    "go": ["bench/messaging"],
    "typescript": ["clients/examples/orders/typescript"],
    "dart": ["clients/typescript/install_launcher.sh"],
}
SHARED_INPUTS = ["proto/*.proto", "third_party/*.proto", "clients/conformance/*.json", "tools/install_sdk.sh"]
# A scenario waits for timers and timeouts nearly all the time, and keeps about an eighth of a core busy.
SCENARIOS = Tests("opt", "//tests/process:installed_sdk_test", per_core=4)
RELEASED_SCENARIOS = replace(SCENARIOS, targets="//tests/process:released_sdk_test")
CONNECTION_SCENARIOS = replace(
    SCENARIOS, flags=("--test_filter=Slow*:BalancedConnection*:BalancedNodeFault*:Security*",))
# Each of these starts a browser. With more at once, a browser can miss its deadline to connect.
BROWSER_SCENARIOS = replace(CONNECTION_SCENARIOS, per_core=2)
DELIVERY_SCENARIOS = replace(SCENARIOS, flags=("--test_filter=UndoneTurn*",))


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


def test_all(job: Job) -> None:
    """Checks each SDK, and runs the scenarios with it and with that of the previous release."""
    if not build(job, "opt", "//apps:troupe-node"):
        return
    with scratch_directory(job) as root:
        installed = set()
        for language in LANGUAGES:
            if check(job, language, root / language, "bazel-bin", required=True):
                installed.add(language)
                run_scenarios(job, language, root / language)
                test_release(job, language)
        if installed >= {"python", "typescript", "go"}:
            workers = process_tests("orders", "jobs", "sdk_workers", "workflow_faults", "workflow_run_formats_sdks")
            workers(job, "workers", SDK_ROOT=str(root))
        else:
            with job.line("workers"):
                job.skip("not tested: it needs the SDKs for Python, TypeScript and Go")


def run_scenarios(job: Job, language: str, directory: Path) -> None:
    """Runs all scenarios with the main driver. Further drivers differ from that mostly in how they connect."""
    for kind in ("", "-sync", "-browser", "-portable"):
        driver, profile = directory / f"driver{kind}", directory / f"driver{kind}.json"
        if not kind or driver.exists():
            scenarios = {"": SCENARIOS, "-browser": BROWSER_SCENARIOS}.get(kind, CONNECTION_SCENARIOS)
            scenarios(job, language + kind, SDK_DIRECTORY=str(directory), SDK_DRIVER=driver.name,
                      SDK_ROOT=str(directory.parent))
        if profile.exists() and (lacks := json.loads(profile.read_text()).get("lacks")):
            print("  not tested, because this SDK does not offer them:", *lacks)
    if language == "typescript":
        process_tests("room")(job, "room", ROOM_BUNDLE=f"{directory}/site/troupe.js")


def test_release(job: Job, language: str) -> None:
    name = f"{language}-old"
    if path := job.install(f"{name}-sdk", "tools/install_released_sdk.sh", f"{job.cache}/sdks", language):
        RELEASED_SCENARIOS(job, name, RELEASED_SDK=path)
        # A released SDK cannot be corrected, so the node must choose errors that it does not misread.
        DELIVERY_SCENARIOS(job, f"{name}-delivery", SDK_DIRECTORY=f"{path}/installed")
        if language == "python":
            process_tests("released_growth")(job, "growth", RELEASED_SDK=path)
