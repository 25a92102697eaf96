"""Backups as release 0.7 wrote them, whose files a test can read without the CLI."""

import json
import pathlib
import subprocess

import node


def write(at, directory):
    """Unpacks an archive of the cluster into the directory, and returns its manifest."""
    archive = subprocess.run(
        [node.CLI, "--endpoint=" + at.address, "backup", "-"],
        capture_output=True,
        check=True,
        timeout=3 * node.DEADLINE,
        env=node.clean_environment(),
    ).stdout
    pathlib.Path(directory).mkdir()
    subprocess.run(["tar", "-x", "-C", directory], input=archive, check=True)
    return json.loads(pathlib.Path(directory, "MANIFEST").read_text().splitlines()[0])
