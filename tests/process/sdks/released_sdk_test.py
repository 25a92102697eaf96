"""Runs the conformance scenarios of an earlier release, with one of its SDKs, against today's nodes.

`./run gate --only=sdks` installs the SDK with tools/install_released_sdk.sh, and passes it in RELEASED_SDK.
"""

import os
import pathlib
import shutil
import sys
import tempfile

# The changelog's upgrade steps for roles, as an operator would apply them to the scenarios' own.
UPGRADED_GRANTS = {
    "routing_scenarios.py": ('"--read="', '"--read=*"'),
    "job_scenarios.py": ('f"--call={self.name}",', 'f"--call={self.name}", f"--inspect={self.name}",'),
}


def main() -> None:
    release = os.environ["RELEASED_SDK"]
    # The scenarios find the programs, the helpers and the Python SDK below their working directory.
    root = tempfile.mkdtemp(dir=os.environ.get("TEST_TMPDIR"))
    for source in (os.path.abspath("apps"), os.path.abspath("tests")):
        os.symlink(source, os.path.join(root, os.path.basename(source)))
    shutil.copytree(os.path.join(release, "clients"), os.path.join(root, "clients"))
    for name, (old, new) in UPGRADED_GRANTS.items():
        scenarios = pathlib.Path(root, "clients/conformance", name)
        scenarios.write_text(scenarios.read_text().replace(old, new))
    os.chdir(root)
    os.environ["SDK_DIRECTORY"] = os.path.join(release, "installed")
    os.execv(sys.executable, [sys.executable, "-B", "clients/conformance/conformance_test.py"])


if __name__ == "__main__":
    main()
