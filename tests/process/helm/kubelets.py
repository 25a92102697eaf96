"""A Kubernetes cluster for each test case, from cluster.sh, and the manual's commands to run in it."""

import json
import os
import re
import shutil
import subprocess
import tempfile
import textwrap
import time
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

import images
import yaml

HERE = Path(__file__).resolve().parent
CHECKOUT = HERE.parents[2]
VERSION = (CHECKOUT / "VERSION").read_text().strip()
PROGRAMS = Path(os.environ.get("PROGRAMS_UNDER_TEST", "apps")).absolute()
MANUAL = (CHECKOUT / "docs/operating/kubernetes.md").read_text()
# Only something that hangs takes this long, even on a busy machine.
DEADLINE_SECONDS = 600


def blocks(heading: str, language: str = "sh") -> list[str]:
    """The manual's blocks of code between this heading and the next."""
    section = re.split(r"(?m)^#+ ", re.split(rf"(?m)^#+ {re.escape(heading)}\n", MANUAL)[1])[0]
    return [textwrap.dedent(block) for block in re.findall(rf"```{language}\n(.*?) *```", section, re.DOTALL)]


def wait_until(what: str, condition: Callable[[], Any]) -> Any:
    print(time.strftime("%T"), "waiting until", what)
    deadline = time.monotonic() + DEADLINE_SECONDS
    while not (result := condition()):
        assert time.monotonic() < deadline, f"waited {DEADLINE_SECONDS} s in vain until {what}"
        time.sleep(1)
    return result


def merge(values: dict[str, Any], changes: dict[str, Any]) -> dict[str, Any]:
    return values | {name: merge(values.get(name, {}), value) if isinstance(value, dict) else value
                     for name, value in changes.items()}


class KubeletsTest(unittest.TestCase):
    def setUp(self) -> None:
        # Images and logs stay in memory, since a busy disk would slow the cluster.
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="troupe-helm.", dir="/dev/shm")))
        self.share = self.work / "share"
        self.values: dict[str, Any] = {}
        for name in "bin", "images", "events":
            (self.share / name).mkdir(parents=True)
        shutil.copytree(CHECKOUT / "deploy/helm", self.share / "deploy/helm")
        shutil.copytree(CHECKOUT / "clients/python/troupe", self.share / "sdk/troupe")
        shutil.copy(PROGRAMS / "troupe", self.share / "bin")
        images.write_pause_image(self.share / "images/pause.tar")
        self.add_image([VERSION, "next"], PROGRAMS, Path(os.environ["CONTAINER_RUNTIME"], "usr/bin/rclone"))

    def add_image(self, tags: list[str], programs: Path, *others: Path) -> None:
        """Call this before start_kubernetes."""
        images.write_troupe_image(self.share / f"images/troupe-{tags[0]}.tar", tags,
                                  [programs / "troupe", programs / "troupe-node", *others])

    def start_kubernetes(self, machines: int) -> None:
        # The cluster ends with the script's standard input, so also if this process is killed.
        cluster = subprocess.Popen([HERE / "cluster.sh", "up", self.work, str(machines), os.environ["KUBELET_TOOLS"],
                                    os.environ["CONTAINER_RUNTIME"]],
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

        def take_down() -> None:
            cluster.terminate()
            cluster.communicate(timeout=DEADLINE_SECONDS)
            self.assertFalse((self.work / "cgroups").exists(), "the cluster's cgroups are left")

        self.addCleanup(take_down)
        self.assertEqual(cluster.stdout.readline(), "ready\n")
        shutil.rmtree(self.share / "images")

    def attempt(self, script: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Runs Bash in the cluster, in a directory that looks like the top of the checkout."""
        return subprocess.run([HERE / "cluster.sh", "enter", self.work, "bash", "-euo", "pipefail", "-c", script],
                              input=stdin, capture_output=True, text=True, timeout=DEADLINE_SECONDS)

    def shell(self, script: str, stdin: str = "") -> str:
        print(time.strftime("%T"), script.strip())
        done = self.attempt(script, stdin)
        self.assertEqual(done.returncode, 0, f"{script}\n{done.stdout[-3000:]}{done.stderr[-3000:]}")
        return done.stdout

    def troupe(self, arguments: str, stdin: str = "") -> str:
        return self.shell(f"kubectl exec -i -n troupe deploy/troupe-cli -- troupe {arguments}", stdin)

    def pods(self, name: str = "troupe") -> dict[str, Any]:
        listed = self.attempt(f"kubectl get pods -n troupe -l app.kubernetes.io/name={name} -o json")
        return {pod["metadata"]["name"]: pod for pod in json.loads(listed.stdout)["items"]}

    def edit_values(self, changes: dict[str, Any]) -> None:
        self.values = merge(self.values, changes)
        (self.share / "troupe.yaml").write_text(yaml.safe_dump(self.values))

    def circumstances(self) -> str:
        if not (self.share / "ready").exists():
            return ""
        return self.attempt("""
            set +e
            exec 2>&1
            kubectl get pods,pvc --all-namespaces -o wide
            kubectl get events -n troupe --sort-by=.lastTimestamp | tail -n 15
            kubectl logs --prefix --tail=10 -l role=client
            kubectl logs -n troupe --prefix --tail=15 -l app.kubernetes.io/name | cut -c-400
            kubectl exec -n troupe deploy/troupe-cli -- troupe status""").stdout
