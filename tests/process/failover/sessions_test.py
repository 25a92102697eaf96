"""Sessions that go wrong, one after the other: each is refused or ended, and leaves nothing behind.

By hand: ./run long sessions --rounds=10000
"""

import argparse
import os
import sys

import claims
import node

import grpc
from troupe.internal.v1 import peer_pb2
from troupe.kv.v1 import kv_pb2, kv_pb2_grpc

ARGUMENTS = argparse.ArgumentParser(allow_abbrev=False)
ARGUMENTS.add_argument("--rounds", type=int, default=1000)

CLIENT = bytes(range(16))


def megabytes(each):
    return int(node.read_text("/proc/%d/statm" % each.pid).split()[1]) * 4096 / 1e6


def write(number, sequence):
    call = kv_pb2.SessionRequest.Call(id=number, set=kv_pb2.SetRequest(key=b"k%d" % number, value=b"v"))
    call.set.request_id.CopyFrom(kv_pb2.RequestId(client=CLIENT, sequence=sequence, first_unacked=1))
    return call


class SessionsTest(node.NodeTest):
    def session(self, requests):
        """A session on a connection of its own, which ends when the test drops it."""
        channel = grpc.insecure_channel(self.n1.address, options=[("grpc.use_local_subchannel_pool", 1)])
        return channel, kv_pb2_grpc.KvServiceStub(channel).Session(iter(requests), timeout=node.DEADLINE)

    def overrun(self):
        """Write 1,025 comes while write 1 is not acknowledged."""
        channel, answers = self.session([kv_pb2.SessionRequest(calls=[write(1, 1024), write(2, 1025)])])
        ends = {answer.id: answer for response in answers for answer in response.answers}
        self.assertTrue(ends[1].HasField("set"), ends[1])
        status = peer_pb2.StatusDetails.FromString(ends[2].error)
        self.assertEqual(status.code, grpc.StatusCode.INVALID_ARGUMENT.value[0])
        self.assertIn("at most 1024 may be in flight", status.message)
        channel.close()

    def vanish(self):
        """Asks for much, and goes without a word when the first answer has come."""
        calls = [kv_pb2.SessionRequest.Call(id=i, get=kv_pb2.GetRequest(key=b"large")) for i in range(1, 200)]
        channel, answers = self.session([kv_pb2.SessionRequest(calls=calls)])
        next(answers)
        channel.close()

    def junk(self):
        """A call without a request, and one whose id is taken."""
        request = kv_pb2.SessionRequest(calls=[kv_pb2.SessionRequest.Call(id=7), write(8, 1), write(8, 2)])
        channel, answers = self.session([request])
        self.assertEqual(sum(len(response.answers) for response in answers), 3)
        channel.close()

    def test_a_thousand_sessions_that_go_wrong_leave_nothing_behind(self):
        self.n1 = self.start_node()
        self.n1.kv.Set(kv_pb2.SetRequest(key=b"large", value=bytes(100000)), timeout=node.DEADLINE)
        descriptors = "/proc/%d/fd" % self.n1.pid
        for i in range(OPTIONS.rounds):
            (self.overrun, self.vanish, self.junk)[i % 3]()
            # By then all caches have their size.
            if i == OPTIONS.rounds // 3:
                memory, files = megabytes(self.n1), len(os.listdir(descriptors))
        node.wait_until("the connections are closed", lambda: len(os.listdir(descriptors)) <= files + 3)
        node.wait_until("the memory is as it was, %d MB" % memory, lambda: megabytes(self.n1) < 1.1 * memory + 8)


if __name__ == "__main__":
    OPTIONS = ARGUMENTS.parse_args(sys.argv[1:])
    claims.main()
