"""Renders the Helm chart for the deployment tests."""

import json
import os
import subprocess
from pathlib import Path

import yaml
from sandbox import CHECKOUT, attempt

HELM = Path(os.environ["KUBERNETES_TOOLS"], "helm")
CHART = CHECKOUT / "deploy/helm/troupe"
MANUAL = (CHECKOUT / "docs/operating/kubernetes.md").read_text()
REQUIRED = {"image": {"repository": "registry.example.com/troupe"}, "tls": {"existingSecret": "troupe-tls"}}


def template(values: dict, *flags: str, release: str = "troupe", chart: Path = CHART) -> subprocess.CompletedProcess:
    return attempt(HELM, "template", release, chart, "--namespace=troupe", "--values=-", *flags,
                   stdin=json.dumps(values))


def render(values: dict, *flags: str, **options: str | Path) -> dict[str, dict]:
    """Returns the objects by KIND/NAME."""
    done = template(values, *flags, **options)
    assert done.returncode == 0, done.stderr
    return {f"{each['kind']}/{each['metadata']['name']}": each for each in yaml.safe_load_all(done.stdout) if each}
