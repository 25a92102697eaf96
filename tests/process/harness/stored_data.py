"""Opens the data directories that earlier releases have stored, and checks the cluster version that they get."""

import pathlib
import re
import subprocess

import node

from troupe.cluster.v1 import cluster_pb2

# A node raises a stored cluster to this version before it serves. Only `troupe upgrade finalize` leads beyond it.
OLDEST_SERVING_VERSION = 15


def directory_format(at: node.Node) -> int:
    (number,) = re.findall(r"^format = (\d+)$", pathlib.Path(at.data_dir, "NODE").read_text(), re.MULTILINE)
    return int(number)


def cluster_version(at: node.Node) -> int:
    version: int = at.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE).cluster_version
    return version


def assert_version(at: node.Node, expected: int) -> None:
    """Both the running node's cluster and its directory must have this version."""
    found = (cluster_version(at), directory_format(at))
    assert found == (expected, expected), f"{at.name} has the cluster version and format {found}, not {expected}"


def finalize(at: node.Node) -> None:
    subprocess.run([node.CLI, "--endpoint=" + at.address, "upgrade", "finalize"], stdout=subprocess.DEVNULL,
                   env=node.clean_environment(), timeout=node.DEADLINE, check=True)


def finalize_and_restart(at: node.Node, *flags: str) -> node.Node:
    """For a cluster of one node."""
    finalize(at)
    at.stop()
    assert_version(at.start(*flags), node.NEWEST_VERSION)
    return at


def open_directory(at: node.Node, *flags: str, finalized: bool = False) -> node.Node:
    """Starts the only node of a stored cluster. With `finalized`, also finalizes the upgrade and restarts the node."""
    expected = max(directory_format(at), OLDEST_SERVING_VERSION)
    assert_version(at.start(*flags), expected)
    return finalize_and_restart(at, *flags) if finalized else at
