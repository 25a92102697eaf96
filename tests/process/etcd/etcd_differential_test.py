"""Compares three nodes with a real etcd, through the driver in tests/etcd. Start it with: ./run gate --only=etcd

Repeat the random requests with --test_arg=--seed=N.

It ignores IDs and terms in headers, the order of leases and their keys, and how revisions are grouped into watch
responses. It also ignores the leases that etcd 3.7 leaves out with `keys_only`.
"""

import argparse
import random
import subprocess

import claims
import etcd_api
from etcd_programs import ProgramsTest, tool
from google.protobuf import descriptor_pb2

ARGUMENTS = argparse.ArgumentParser(allow_abbrev=False)
ARGUMENTS.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 32))
ARGUMENTS.add_argument("--steps", type=int, default=20_000)


class DifferentialTest(ProgramsTest):
    def compare(self, *arguments):
        """Returns the driver's counts of what it has compared."""
        command = [tool("driver"), *arguments, "-etcd=" + self.start_etcd(), *self.start_troupe()]
        done = subprocess.run(command, stderr=subprocess.PIPE, text=True, errors="backslashreplace")
        self.assertEqual(done.returncode, 0, f"{arguments}\n{done.stderr}")
        print(done.stderr, end="")
        return done.stderr

    def test_descriptors(self):
        files = descriptor_pb2.FileDescriptorSet()
        for module in (etcd_api.pb, etcd_api.lock_pb2, etcd_api.election_pb2):
            files.file.add().ParseFromString(module.DESCRIPTOR.serialized_pb)
        ours = files.SerializeToString()
        subprocess.run([tool("driver"), "descriptors"], input=ours, check=True)
        planted = subprocess.run([tool("driver"), "descriptors"], input=ours.replace(b"grantedTTL", b"grantedTtl"),
                                 capture_output=True)
        self.assertIn(b"the descriptors differ", planted.stderr)

    def test_random_requests(self):
        options = ARGUMENTS.parse_args()
        counts = self.compare("random", f"-seed={options.seed}", f"-steps={options.steps}")
        for outcome in ("TxnRequest OK", "CompactionRequest OK", "duplicate key", "Watch compacted", "Watch events"):
            self.assertIn(outcome, counts)

    def test_limits_expiry_and_large_ranges(self):
        self.compare("scripted")

    def test_a_planted_difference_is_caught(self):
        servers = [self.start_etcd(), self.start_etcd()]
        for address in servers:
            self.run_program(tool("etcdctl"), "--endpoints=" + address, "--dial-timeout=30s", "--command-timeout=30s",
                             "put", "a/", address)
        self.assertIn("mismatch in request",
                      self.run_program(tool("driver"), "random", "-steps=200", "-etcd", *servers, code=1))


if __name__ == "__main__":
    claims.main()
