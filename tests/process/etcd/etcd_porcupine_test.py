"""Checks a history of etcd's Go client for linearizability. Start it with: ./run gate --only=etcd

The driver also checks that a watch gets every revision once, and that no put is lost or runs twice.
"""

import json
import subprocess
import threading

import claims
import node
import routed_network
from coordination_history import step
from coordination_nemesis import host_of
from etcd_programs import leader_of, tool
from porcupine_history import LINEARIZABLE, VIOLATION, HistoryTest


class EtcdHistoryTest(HistoryTest):
    def flags_of(self, member):
        return [f"--etcd-listen=10.0.{host_of(member)}.2:2379"]

    def test_the_history_under_faults_is_linearizable(self):
        self.truncate_logs()
        path = self.directory + "/history.json"
        driver = self.enterContext(subprocess.Popen(
            [tool("driver"), "history", f"-seed={self.options.seed}", "-output=" + path,
             *(each.etcd_address for each in self.nodes)], stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.addCleanup(driver.kill)
        # It prints a line for each acknowledged put.
        threading.Thread(target=self.acknowledged.extend, args=[driver.stdout], daemon=True).start()
        self.await_condition("the keyspace exists", lambda: self.acknowledged)
        for fault in [self.kill, self.pause, self.isolate, self.break_one_link] * self.options.rounds:
            self.inject(fault, leader_of(self.running()))
        self.inject_faults_during_splits()
        self.inject_faults()
        driver.stdin.close()
        self.assertEqual(driver.wait(3 * node.DEADLINE), 0)

        records = json.loads(node.read_text(path))
        self.assertGreater(len(records), 1000)
        self.assertEqual({each["reply"]["succeeded"] for each in records if each["reply"]}, {True, False})
        self.assert_verdict(LINEARIZABLE, "faults", records)

        reads = sorted((each for each in records if each["request"]["success"] == [step("get", "group0/0")]
                        and each["reply"]["results"] != [""]), key=lambda each: each["call"])
        later = next(each for each in reads[10:] if each["reply"] != reads[0]["reply"])
        stale = {**reads[0], "call": later["return"] + 1, "return": later["return"] + 2}
        self.assert_verdict(VIOLATION, "planted-stale-read", [*records, stale])


if __name__ == "__main__":
    routed_network.become_router()
    claims.main()
