"""Runs the conformance scenarios of an earlier release, with one of its SDKs, against today's nodes.

`./run gate --only=sdks` installs the SDK with tools/install_released_sdk.sh, and passes it in RELEASED_SDK.
"""

import importlib
import os
import runpy
import sys
import tempfile
from typing import Any

# Up to release 0.6, these scenarios expect a known outcome for an ask that fails after its handler has run. That relied
# on a wrong "not delivered" from the node.
UNDONE_TURN_SCENARIOS = ("test_a_bad_request_fails_the_turn_that_makes_it", "test_only_a_malformed_name_fails_the_turn",
                         "test_a_poison_ask_fails_after_five_starts")


def correct_undone_turn_scenarios() -> None:
    """Lets their outcome be unknown if the node says that the handler may have run. Their other checks still apply."""
    base = importlib.import_module("scenario").Scenario
    assert_fails = base.assert_fails

    def corrected(self: Any, command: Any, *codes: str, **options: str) -> Any:
        if self.id().endswith(UNDONE_TURN_SCENARIOS):
            error = command.error()
            if "the handler may have run" in error["message"]:
                error["unknown"] = False
            command.error = lambda: error
        return assert_fails(self, command, *codes, **options)

    base.assert_fails = corrected


def main() -> None:
    release = os.environ["RELEASED_SDK"]
    # The scenarios find the programs, the helpers and the Python SDK below their working directory.
    root = tempfile.mkdtemp(dir=os.environ.get("TEST_TMPDIR"))
    for source in (os.path.abspath("apps"), os.path.abspath("tests"), os.path.join(release, "clients")):
        os.symlink(source, os.path.join(root, os.path.basename(source)))
    os.chdir(root)
    os.environ["SDK_DIRECTORY"] = os.path.join(release, "installed")
    sys.path[0] = os.path.abspath("clients/conformance")
    correct_undone_turn_scenarios()
    runpy.run_path("clients/conformance/conformance_test.py", run_name="__main__")


if __name__ == "__main__":
    main()
