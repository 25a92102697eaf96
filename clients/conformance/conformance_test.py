"""Runs all scenarios for one SDK. See README.md."""

import os
import sys
import unittest

sys.path.append(os.path.abspath("tests/process/harness"))

import claims  # noqa: E402
from sdk_profile import RUNS_SLOW, SDK  # noqa: E402

MODULES = ["store_scenarios", "batch_scenarios", "transaction_scenarios", "listing_scenarios", "lock_scenarios",
           "actor_scenarios", "request_scenarios", "handler_scenarios", "scheduling_scenarios", "crash_scenarios",
           "deployment_scenarios", "messaging_scenarios", "retention_scenarios", "setup_scenarios",
           "credential_scenarios", "fault_scenarios", "waiting_scenarios", "balancer_scenarios", "job_scenarios",
           "consumer_scenarios", "cluster_scenarios", "bad_job_scenarios", "reminder_scenarios", "value_scenarios",
           "delivery_scenarios", "routing_scenarios", "workflow_scenarios", "workflow_limit_scenarios",
           "workflow_cancel_scenarios", "workflow_parallel_scenarios", "workflow_failure_scenarios",
           "throttle_scenarios", "feed_scenarios", "copy_scenarios"]


def load_tests(loader, _tests, _pattern):
    suite = unittest.TestSuite()
    for scenario in claims.cases_of(loader.loadTestsFromNames(MODULES)):
        method = getattr(scenario, scenario.id().rpartition(".")[2], None)
        missing = [each.needs for each in (scenario, method) if hasattr(each, "needs") and not SDK.has(each.needs)]
        if missing:
            print(f"[  SKIPPED ] {claims.name_of(scenario)}: this SDK has no {missing[0]}")
        elif RUNS_SLOW or not any(hasattr(each, "slow") for each in (scenario, method)):
            suite.addTest(scenario)
    return suite


if __name__ == "__main__":
    claims.main()
