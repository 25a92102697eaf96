"""Runs the storage tests of k8s.io/apiserver against three nodes. Start it with: ./run long kubernetes

STORAGE_TESTS is the directory that tests/etcd/install.sh prints. --test_arg=-test.run=PATTERN selects tests.
"""

import os
import re
import subprocess
import sys

import claims
import etcd_api
import node
import tls_cluster
from etcd_programs import ProgramsTest

# These require RangeStream, which Troupe does not serve. The tests of Kubernetes' fallback to Range do run.
NOT_APPLICABLE = [
    "TestGetListStreamMultiChunk",
    "TestList/rangeStream=true",
    "TestWatchChanSync/RangeStream",
    "TestWatchChanSyncStreamCompactionError",
    "TestWatchChanSyncStreamMatchesPaginated",
    "TestWatchChanSyncStreamMetrics/success_records_a_listStream_request",
]


class StorageTest(ProgramsTest, tls_cluster.TlsTest):
    def run_package(self, package, skipped=()):
        nodes = self.start_tls_cluster(etcd_api.LISTEN, "--shards=3")
        self.await_balance()
        environment = node.clean_environment(
            CLI=node.CLI, ETCD_ENDPOINTS=" ".join("https://" + each.etcd_address for each in nodes),
            TROUPE_ENDPOINT=nodes[0].address, TROUPE_TLS_CA=self.cert_file("ca.crt"),
            TROUPE_TLS_CERT=self.cert_file("admin.crt"), TROUPE_TLS_KEY=self.cert_file("admin.key"))
        skip = "|".join("^" + name.replace("/", "$/^") + "$" for name in skipped)
        log = os.path.join(os.environ.get("TEST_UNDECLARED_OUTPUTS_DIR", self.directory), package + ".log")
        with open(log, "w") as output:
            done = subprocess.run(["./test", "-test.v", "-test.timeout=25m", "-test.skip=" + skip, *sys.argv[1:]],
                                  cwd=os.path.join(os.environ["STORAGE_TESTS"], package), env=environment,
                                  stdout=output, stderr=subprocess.STDOUT)
        text = node.read_text(log)
        print(f"{package}: {text.count('--- PASS')} tests and subtests passed; left out:", *skipped or ["none"])
        self.assertEqual(done.returncode, 0, "\n".join([f"see {log}", *re.findall(r"--- FAIL.*|panic: .*", text)]))
        self.assertIn("--- PASS", text)

    def test_the_store(self):
        self.run_package("etcd3", NOT_APPLICABLE)

    def test_the_watch_cache(self):
        self.run_package("cacher")


if __name__ == "__main__":
    claims.main()
