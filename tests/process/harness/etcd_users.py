"""Users and roles of etcd's Auth service, for tests.

root = etcd_users.enable_auth(etcd_api.connect(self, n1))
pg1 = etcd_users.add_tenant(root, "pg1", READWRITE=b"/pg1/")
self.assertEqual(etcd_users.outcome(pg1.Put, key=b"/pg2/a"), etcd_users.DENIED)
"""

import base64
import collections
import subprocess

import grpc
import node

# Outcomes of calls, as `outcome` returns them.
OK = ("OK", "")
DENIED = ("PERMISSION_DENIED", "etcdserver: permission denied")
NO_USER = ("INVALID_ARGUMENT", "etcdserver: user name is empty")
INVALID_TOKEN = ("UNAUTHENTICATED", "etcdserver: invalid auth token")
LOGIN_FAILED = ("INVALID_ARGUMENT", "etcdserver: authentication failed, invalid user ID or password")
USER_NOT_FOUND = ("FAILED_PRECONDITION", "etcdserver: user name not found")
ROLE_NOT_FOUND = ("FAILED_PRECONDITION", "etcdserver: role name not found")
TOO_MANY_REQUESTS = ("RESOURCE_EXHAUSTED", "etcdserver: too many requests")
CANNOT_DISABLE = ("FAILED_PRECONDITION", "etcdserver: authentication cannot be disabled while the nodes require TLS")
LOGIN_NEEDED = ("UNAVAILABLE", "etcdserver: this stream now needs a login; open it again")
LOGIN_REVOKED = ("UNAVAILABLE", "etcdserver: the token of this password is revoked; log in again")
WATCH_DENIED = "rpc error: code = PermissionDenied desc = etcdserver: permission denied"
# The outcome that each reason for a cancelled watch stands for.
WATCH_REFUSALS = {
    WATCH_DENIED: DENIED,
    "rpc error: code = InvalidArgument desc = etcdserver: user name is empty": NO_USER,
    "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token": INVALID_TOKEN,
}

# Values for the field hashedPassword. Checking a password takes about 1 ms with the first, and 1 s with the second.
CHEAP_PASSWORD = "cheap-password"
CHEAP_HASH = base64.b64encode(b"$2a$04$TroupeTestSaltTroupeTe0YN9sHfMtNf2Ivp9qHSpLIGfTVZ3ezm").decode()
COSTLY_HASH = base64.b64encode(b"$2a$14$TroupeTestSaltTroupeTeH2fBZjMrHCphBDI5ogS5JNMj8yIOr..").decode()


def outcome(call, **fields):
    """The name of the call's status code, and its message."""
    try:
        call(**fields)
    except grpc.RpcError as error:
        return error.code().name, error.details()
    return OK


def refusal_of_watch(stream):
    """The outcome for which the next response of the stream cancels a watch."""
    response = next(stream)
    assert response.canceled, response
    return WATCH_REFUSALS[response.cancel_reason]


def prefix(key):
    """The fields that select all keys with this prefix."""
    return {"key": key, "range_end": key[:-1] + bytes([key[-1] + 1])}


def password_of(name):
    return f"secret-of-{name}"


def token_of(client, name):
    return client.Authenticate(name=name, password=password_of(name)).token


def log_in(client, name):
    """A client of this user, on the connection of `client`."""
    return client.with_token(token_of(client, name))


def add_root(client, name="root"):
    client.UserAdd(name=name, password=password_of(name))
    client.UserGrantRole(user=name, role="root")


def enable_auth(client):
    """Does what etcd's installers do, and returns a client of the user root."""
    add_root(client)
    client.AuthEnable()
    return log_in(client, "root")


def grant(root, role, **prefixes):
    """The keywords are READ, WRITE and READWRITE."""
    for kind, key in prefixes.items():
        root.RoleGrantPermission(name=role, perm={"permType": kind, **prefix(key)})


def add_tenant(root, name, **prefixes):
    """Creates a user, and a role of the same name with the prefixes as for `grant`. Returns a client of the user."""
    root.RoleAdd(name=name)
    grant(root, name, **prefixes)
    root.UserAdd(name=name, password=password_of(name))
    root.UserGrantRole(user=name, role=name)
    return log_in(root, name)


def accounts(root):
    """The roles of each user, and the permissions of each role."""
    users = {name: list(root.UserGet(name=name).roles) for name in root.UserList().users}
    roles = {name: list(root.RoleGet(role=name).perm) for name in root.RoleList().roles}
    return users, roles


def assert_concurrent_additions(test, roots, **fields):
    """Adds 256 users at once through these clients. Exactly those that were not refused as too many must exist."""
    before = set(roots[0].UserList().users)
    calls = {
        f"user{i}": roots[i % len(roots)].UserAdd(name=f"user{i}", future=True, timeout=4 * node.DEADLINE, **fields)
        for i in range(256)
    }
    outcomes = {name: outcome(call.result) for name, call in calls.items()}
    counts = collections.Counter(outcomes.values())
    test.assertEqual(counts.keys() - {TOO_MANY_REQUESTS}, {OK}, counts)
    added = {name for name, result in outcomes.items() if result == OK}
    test.assertEqual(set(roots[0].UserList().users), before | added)


def troupe(to, *arguments, check=True):
    """Runs the CLI against a node, and returns its standard output."""
    command = [node.CLI, "--endpoint=" + to.address, *arguments]
    done = subprocess.run(
        command, capture_output=True, text=True, timeout=2 * node.DEADLINE, check=False, env=node.clean_environment()
    )
    assert done.returncode == 0 or not check, done.stdout + done.stderr
    return done.stdout
