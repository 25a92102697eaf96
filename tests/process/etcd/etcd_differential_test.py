"""Compares three nodes with a real etcd, through the driver in tests/etcd. Start it with: ./run gate --only=etcd

Repeat the random requests with --test_arg=--seed=N.

It ignores IDs and terms in headers, the order of leases and their keys, and how revisions are grouped into watch
responses. It also ignores the leases that etcd 3.7 leaves out with `keys_only`.

With authentication it uses one node, since a change takes up to 5 s to reach the others. It avoids or ignores these
intended differences:

- The headers of Auth's responses, `authRevision` and the values of tokens.
- LeaseLeases needs the role `root` in Troupe.
- An empty password never logs in.
- A name has at most 64 printable characters, and `admin` is taken.
- etcd may store a duplicate if a role has two permissions with the same key. Troupe replaces by `key` and `range_end`,
  and sorts by them.
- A token stays valid across AuthDisable and AuthEnable, as long as the password does.
- A watch is cancelled when its user loses its range.
- Setting the same password again keeps its token.
- Troupe checks the login before it looks at a request. etcd first refuses a malformed one, and answers an empty Txn.
- Without a valid login, the refusal of a watch has no revision in Troupe.
- Troupe refuses a revoked token even while authentication is disabled.
- For an empty range, a user needs only its first key in Troupe.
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

DENIED = "PermissionDenied etcdserver: permission denied"
ANONYMOUS = "InvalidArgument etcdserver: user name is empty"
# A limited user may make these requests for some keys, leases or names.
BY_PERMISSION = ["Range", "Put", "DeleteRange", "Txn", "LeaseRevoke", "LeaseKeepAlive", "LeaseTimeToLive",
                 "AuthUserGet", "AuthRoleGet"]
ONLY_FOR_ROOTS = ["Compaction", "AuthEnable", "AuthDisable", "AuthUserAdd", "AuthUserList", "AuthUserDelete",
                  "AuthUserChangePassword", "AuthUserGrantRole", "AuthUserRevokeRole", "AuthRoleAdd", "AuthRoleList",
                  "AuthRoleDelete", "AuthRoleGrantPermission", "AuthRoleRevokePermission"]
AUTH_OUTCOMES = [
    *(f"limited: {name}Request OK" for name in [*BY_PERMISSION, "WatchCreate", "LeaseGrant", "AuthStatus"]),
    *(f"limited: {name}Request {DENIED}" for name in BY_PERMISSION + ONLY_FOR_ROOTS),
    *(f"root: {name}Request OK" for name in BY_PERMISSION + ONLY_FOR_ROOTS),
    *(f"anonymous: {name}Request {ANONYMOUS}" for name in [*BY_PERMISSION, "LeaseGrant"]),
    "anonymous: WatchCreateRequest refused: rpc error: code = InvalidArgument desc = etcdserver: user name is empty",
    "limited: WatchCreateRequest refused: rpc error: code = PermissionDenied",
    "limited: PutRequest Unauthenticated etcdserver: invalid auth token",
    "anonymous: AuthenticateRequest OK",
    "limited: AuthenticateRequest InvalidArgument etcdserver: authentication failed",
    "disabled: PutRequest OK",
    "disabled: AuthEnableRequest OK",
    "disabled: AuthEnableRequest FailedPrecondition etcdserver: root user does not exist",
    "disabled: AuthEnableRequest FailedPrecondition etcdserver: root user does not have root role",
]


class DifferentialTest(ProgramsTest):
    def compare(self, *arguments, nodes=None):
        """Returns the driver's counts of what it has compared."""
        command = [tool("driver"), *arguments, "-etcd=" + self.start_etcd(), *(nodes or self.start_troupe())]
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

    def test_random_users_roles_and_requests(self):
        options = ARGUMENTS.parse_args()
        single = self.start_node(etcd_api.LISTEN, "--shards=1", sync_ms=0)
        counts = self.compare("auth", f"-seed={options.seed}", f"-steps={options.steps}", nodes=[single.etcd_address])
        self.assertEqual([outcome for outcome in AUTH_OUTCOMES if outcome not in counts], [], options)

    def test_limits_expiry_and_large_ranges(self):
        self.compare("scripted")

    def test_a_planted_difference_is_caught(self):
        servers = [self.start_etcd(), self.start_etcd()]
        for address in servers:
            self.run_program(tool("etcdctl"), "--endpoints=" + address, "--dial-timeout=30s", "--command-timeout=30s",
                             "put", "a/", address)
        self.assertIn("mismatch in request",
                      self.run_program(tool("driver"), "random", "-steps=200", "-etcd", *servers, code=1))

    def test_a_planted_role_is_caught(self):
        servers = [self.start_etcd(), self.start_etcd()]
        self.run_program(tool("etcdctl"), "--endpoints=" + servers[1], "--dial-timeout=30s", "--command-timeout=30s",
                         "role", "add", "planted")
        self.assertRegex(self.run_program(tool("driver"), "auth", "-steps=2000", "-etcd", *servers, code=1),
                         "mismatch in request .*AuthRoleListRequest")


if __name__ == "__main__":
    claims.main()
