"""How to run a driver, how it connects, and which features it lacks. README.md describes driver.json."""

import dataclasses
import glob
import json
import os
import re
import sys
from collections.abc import Callable

import node

FEATURES = {"watch", "txn", "get_many", "scan", "locks", "hosting", "client_certificates", "environment",
            "credential_files", "consume", "batches", "retention", "jobs", "routing", "unary_fallback", "workflows",
            "await_check", "branches", "throttle", "feed"}
PYTHON_SDK = os.path.join(node.RUNFILES, "clients/python")


@dataclasses.dataclass
class Profile:
    command: list
    transport: str = "grpc"
    sends_origin: bool = False
    lacks: list = ()

    def __post_init__(self):
        assert self.transport in ("grpc", "websocket"), f"transport must be grpc or websocket: {self}"
        assert set(self.lacks) <= FEATURES, f"lacks may only list {sorted(FEATURES)}: {self}"

    def has(self, feature):
        assert feature in FEATURES, feature
        return feature not in self.lacks

    def endpoint(self, of):
        address = of.address if self.transport == "grpc" else of.http_address
        assert address, f"{of.name} has no HTTP port"
        return address

    def node_flags(self):
        return ["--websocket-origins=*"] if self.sends_origin else []


def installed(driver, program=None):
    """The profile of DIRECTORY/driver, or of another program that connects in the same way."""
    declaration = os.path.join(DIRECTORY, driver + ".json")
    declared = json.loads(node.read_text(declaration)) if os.path.exists(declaration) else {}
    return Profile([os.path.join(DIRECTORY, program or driver)], **declared)


def other_sdks() -> list[Profile]:
    """Python from the source tree, and all SDKs that are installed below SDK_ROOT."""
    root = os.environ.get("SDK_ROOT")
    drivers = sorted(glob.glob(f"{os.path.abspath(root)}/*/driver")) if root and DIRECTORY else []
    return [PYTHON, *map(installed, drivers)]


def example():
    if not DIRECTORY:
        guide = node.read_text(f"{PYTHON_SDK}/README.md")
        code = re.search(r"^```python\n(.*?)^```", guide, re.MULTILINE | re.DOTALL)[1]
        return Profile(["env", f"PYTHONPATH={PYTHON_SDK}", sys.executable, "-B", "-c", code])
    own = DRIVER.replace("driver", "example")
    return installed(DRIVER, own) if os.path.exists(os.path.join(DIRECTORY, own)) else installed("driver", "example")


def needs(feature):
    """Marks a scenario, or a class of them, that tests nothing but this feature."""
    assert feature in FEATURES, feature

    def mark(scenario):
        scenario.needs = feature
        return scenario

    return mark


def slow(scenario: Callable[..., None]) -> Callable[..., None]:
    """Marks a scenario, or a class of them, that ./run test --all leaves to the gate."""
    scenario.slow = True
    return scenario


# Where a check.sh has installed the SDK. Without that, the Python SDK runs from the source tree.
DIRECTORY = os.environ.get("SDK_DIRECTORY")
DRIVER = os.environ.get("SDK_DRIVER", "driver")
RUNS_SLOW = bool(DIRECTORY or os.environ.get("SLOW_SCENARIOS"))
PYTHON = Profile([sys.executable, "-B", f"{PYTHON_SDK}/conformance_driver.py"], lacks=["branches"])
SDK = installed(DRIVER) if DIRECTORY else PYTHON
