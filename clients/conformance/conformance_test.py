"""Runs all scenarios for one SDK. See README.md."""

import os
import sys
import unittest

sys.path.append(os.path.abspath("tests/process"))

import claims  # noqa: E402
from sdk_profile import SDK  # noqa: E402

MODULES = ["store_scenarios", "actor_scenarios", "messaging_scenarios", "setup_scenarios", "fault_scenarios"]


def load_tests(loader, _tests, _pattern):
    suite = unittest.TestSuite()
    for scenario in claims.cases_of(loader.loadTestsFromNames(MODULES)):
        feature = getattr(getattr(scenario, scenario.id().rpartition(".")[2], None), "needs", None)
        if feature is None or SDK.has(feature):
            suite.addTest(scenario)
        else:
            print(f"[  SKIPPED ] {claims.name_of(scenario)}: this SDK has no {feature}")
    return suite


if __name__ == "__main__":
    claims.main()
