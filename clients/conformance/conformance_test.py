"""Runs all scenarios for one SDK. See README.md."""

import os
import sys

sys.path.append(os.path.abspath("tests/process"))

import claims  # noqa: E402

MODULES = ["store_scenarios", "actor_scenarios", "messaging_scenarios", "setup_scenarios", "fault_scenarios"]


def load_tests(loader, _tests, _pattern):
    return loader.loadTestsFromNames(MODULES)


if __name__ == "__main__":
    claims.main()
