"""Who may call each method of etcd's port once authentication is enabled."""

import dataclasses
from collections.abc import Callable

import claims
import etcd_api
import etcd_users
import grpc
import tls_cluster
from etcd_users import DENIED, NO_USER, OK, outcome, prefix

# The callers. The first four are limited users: `outsider` has a range elsewhere, and the others have INSIDE. `owner`
# and `viewer` were made by `troupe auth`, with the whole keyspace to write and to read.
USERS = frozenset({"outsider", "reader", "writer", "editor", "owner", "viewer", "root"})
ROOT = frozenset({"root"})
READ_ALL = ROOT | {"owner", "viewer"}
WRITE_ALL = ROOT | {"owner"}
READ = READ_ALL | {"reader", "editor"}
WRITE = WRITE_ALL | {"writer", "editor"}
READ_AND_WRITE = READ & WRITE
NOT_READ_ONLY = USERS - {"viewer"}

INSIDE = b"in/"
KEY, FOREIGN_KEY = b"in/key", b"foreign/key"
ELECTION, FOREIGN_ELECTION = b"in/election", b"foreign/election"
# Leases without keys, with a key inside, with keys inside and outside, and of the two elections' leaders.
EMPTY_LEASE, LEASE, MIXED_LEASE, LEADER_LEASE, FOREIGN_LEADER_LEASE = range(1, 6)


@dataclasses.dataclass
class Rule:
    """`request` has the fields of a request, or makes them from the Keys that the call finds."""

    method: str
    allowed: frozenset[str]
    request: dict | Callable = dataclasses.field(default_factory=dict)


class Keys:
    """Replaces all keys and leases with those that the rules refer to."""

    def __init__(self, root):
        for lease in root.LeaseLeases().leases:
            root.LeaseRevoke(ID=lease.ID)
        root.DeleteRange(**etcd_api.ALL_KEYS)
        for lease in (EMPTY_LEASE, LEASE, MIXED_LEASE, LEADER_LEASE, FOREIGN_LEADER_LEASE):
            root.LeaseGrant(ID=lease, TTL=600)
        leases = {KEY: 0, FOREIGN_KEY: 0, b"in/leased": LEASE, b"in/mixed": MIXED_LEASE, b"later/mixed": MIXED_LEASE}
        root.Txn(success=[put(key, lease=lease) for key, lease in leases.items()])
        self.leader = root.Campaign(name=ELECTION, lease=LEADER_LEASE).leader
        self.foreign_leader = root.Campaign(name=FOREIGN_ELECTION, lease=FOREIGN_LEADER_LEASE).leader
        self.revision = self.foreign_leader.rev

    def leader_with_lease(self, lease):
        return {"name": self.leader.name, "key": self.leader.key, "rev": self.leader.rev, "lease": lease}


def get(key):
    return {"request_range": {"key": key}}


def put(key, **fields):
    return {"request_put": {"key": key, **fields}}


def delete(key, **fields):
    return {"request_delete_range": {"key": key, **fields}}


def nested(**fields):
    return {"request_txn": fields}


BEYOND_THE_END = {"key": INSIDE, "range_end": b"in0\0"}
BEFORE_THE_BEGINNING = {"key": b"in.", "range_end": b"in0"}
FROM_KEY = {"key": KEY, "range_end": b"\0"}

KEY_RULES = [
    Rule("Range", READ, {"key": KEY}),
    Rule("Range", READ, prefix(INSIDE)),
    Rule("Range", READ_ALL, {"key": b"in0"}),
    Rule("Range", READ_ALL, BEYOND_THE_END),
    Rule("Range", READ_ALL, BEFORE_THE_BEGINNING),
    Rule("Range", READ_ALL, FROM_KEY),
    Rule("Range", READ_ALL, {**etcd_api.ALL_KEYS, "count_only": True}),
    Rule("Put", WRITE, {"key": KEY}),
    Rule("Put", READ_AND_WRITE, {"key": KEY, "prev_kv": True}),
    Rule("Put", WRITE_ALL, {"key": FOREIGN_KEY}),
    Rule("DeleteRange", WRITE, prefix(INSIDE)),
    Rule("DeleteRange", READ_AND_WRITE, {"key": KEY, "prev_kv": True}),
    Rule("DeleteRange", WRITE_ALL, BEYOND_THE_END),
    Rule("DeleteRange", WRITE_ALL, FROM_KEY),
    Rule("Txn", USERS),
    Rule("Txn", READ, {"compare": [{"key": KEY}], "success": [get(KEY)]}),
    Rule("Txn", READ_ALL, {"compare": [BEYOND_THE_END]}),
    Rule("Txn", WRITE, {"success": [put(KEY)], "failure": [delete(KEY)]}),
    Rule("Txn", READ_AND_WRITE, {"compare": [{"key": KEY}], "success": [put(KEY)]}),
    Rule("Txn", READ_AND_WRITE, {"success": [put(KEY, prev_kv=True)]}),
    Rule("Txn", READ_AND_WRITE, {"success": [delete(KEY, prev_kv=True)]}),
    # Without a comparison, the failure branch never runs.
    Rule("Txn", READ_ALL, {"failure": [get(FOREIGN_KEY)]}),
    Rule("Txn", WRITE_ALL, {"success": [put(KEY)], "failure": [put(FOREIGN_KEY)]}),
    Rule("Txn", WRITE, {"success": [nested(success=[nested(success=[put(KEY)])])]}),
    Rule("Txn", READ_ALL, {"success": [nested(compare=[{"key": FOREIGN_KEY}])]}),
    Rule("Txn", READ_ALL, {"success": [nested(success=[nested(success=[get(FOREIGN_KEY)])])]}),
    Rule("Txn", WRITE_ALL, {"failure": [nested(failure=[nested(failure=[delete(FOREIGN_KEY)])])]}),
    Rule("Compact", WRITE_ALL, lambda keys: {"revision": keys.revision}),
    Rule("Watch", READ, {"create_request": prefix(INSIDE)}),
    Rule("Watch", READ_ALL, {"create_request": BEYOND_THE_END}),
    Rule("Watch", READ_ALL, {"create_request": FROM_KEY}),
    Rule("Watch", READ_ALL, {"create_request": {"range_end": b"\0"}}),
]

LEASE_RULES = [
    Rule("LeaseGrant", NOT_READ_ONLY, {"TTL": 600}),
    Rule("LeaseLeases", READ_ALL),
    Rule("LeaseTimeToLive", USERS, {"ID": MIXED_LEASE}),
    Rule("LeaseTimeToLive", READ, {"ID": LEASE, "keys": True}),
    Rule("LeaseTimeToLive", READ_ALL, {"ID": MIXED_LEASE, "keys": True}),
    Rule("LeaseTimeToLive", READ_ALL, {"ID": FOREIGN_LEADER_LEASE, "keys": True}),
    Rule("LeaseKeepAlive", NOT_READ_ONLY, {"ID": EMPTY_LEASE}),
    Rule("LeaseKeepAlive", WRITE, {"ID": LEASE}),
    Rule("LeaseKeepAlive", WRITE_ALL, {"ID": MIXED_LEASE}),
    Rule("LeaseRevoke", NOT_READ_ONLY, {"ID": EMPTY_LEASE}),
    Rule("LeaseRevoke", WRITE, {"ID": LEASE}),
    Rule("LeaseRevoke", WRITE_ALL, {"ID": MIXED_LEASE}),
    Rule("LeaseRevoke", WRITE_ALL, {"ID": FOREIGN_LEADER_LEASE}),
    Rule("Put", WRITE, {"key": KEY, "lease": LEASE}),
    Rule("Put", WRITE_ALL, {"key": KEY, "lease": MIXED_LEASE}),
    Rule("Txn", WRITE_ALL, {"success": [put(KEY, lease=MIXED_LEASE)]}),
    Rule("Txn", WRITE_ALL, {"failure": [nested(success=[put(KEY, lease=MIXED_LEASE)])]}),
    Rule("Lock", WRITE_ALL, {"name": b"in/free", "lease": MIXED_LEASE}),
    Rule("Campaign", WRITE_ALL, {"name": b"in/free", "lease": MIXED_LEASE}),
    Rule("Proclaim", WRITE_ALL, lambda keys: {"leader": keys.leader_with_lease(MIXED_LEASE)}),
]

LOCK_RULES = [
    Rule("Lock", READ_AND_WRITE, {"name": b"in/free", "lease": EMPTY_LEASE}),
    Rule("Lock", READ_AND_WRITE, {"name": b"in/free"}),
    Rule("Lock", WRITE_ALL, {"name": b"foreign/free"}),
    Rule("Unlock", WRITE, {"key": KEY}),
    Rule("Unlock", WRITE_ALL, {"key": FOREIGN_KEY}),
    Rule("Campaign", READ_AND_WRITE, {"name": b"in/free", "lease": EMPTY_LEASE}),
    Rule("Campaign", WRITE_ALL, {"name": b"foreign/free", "lease": EMPTY_LEASE}),
    Rule("Proclaim", READ_AND_WRITE, lambda keys: {"leader": keys.leader}),
    Rule("Proclaim", WRITE_ALL, lambda keys: {"leader": keys.foreign_leader}),
    Rule("Resign", READ_AND_WRITE, lambda keys: {"leader": keys.leader}),
    Rule("Resign", WRITE_ALL, lambda keys: {"leader": keys.foreign_leader}),
    Rule("Leader", READ, {"name": ELECTION}),
    Rule("Leader", READ_ALL, {"name": FOREIGN_ELECTION}),
    Rule("Observe", READ, {"name": ELECTION}),
    Rule("Observe", READ_ALL, {"name": FOREIGN_ELECTION}),
]

CLUSTER_RULES = [
    Rule("MemberList", USERS),
    Rule("Status", USERS),
    Rule("Alarm", USERS),
    Rule("Alarm", READ_ALL, {"action": "DEACTIVATE", "alarm": "NOSPACE"}),
    Rule("Snapshot", READ_ALL),
    Rule("Defragment", WRITE_ALL),
]

# Each change builds on those before it.
AUTH_RULES = [
    Rule("Authenticate", USERS | {"anonymous"}, {"name": "reader", "password": etcd_users.password_of("reader")}),
    Rule("AuthStatus", USERS),
    Rule("UserGet", ROOT | {"reader"}, {"name": "reader"}),
    Rule("UserGet", ROOT | {"viewer"}, {"name": "viewer"}),
    Rule("RoleGet", ROOT | {"reader"}, {"role": "reader"}),
    Rule("UserList", ROOT),
    Rule("RoleList", ROOT),
    Rule("UserAdd", ROOT, {"name": "new", "hashedPassword": etcd_users.CHEAP_HASH}),
    Rule("UserChangePassword", ROOT, {"name": "new", "hashedPassword": etcd_users.CHEAP_HASH}),
    Rule("RoleAdd", ROOT, {"name": "new"}),
    Rule("RoleGrantPermission", ROOT, {"name": "new", "perm": {"key": KEY}}),
    Rule("UserGrantRole", ROOT, {"user": "new", "role": "new"}),
    Rule("UserRevokeRole", ROOT, {"name": "new", "role": "new"}),
    Rule("RoleRevokePermission", ROOT, {"role": "new", "key": KEY}),
    Rule("RoleDelete", ROOT, {"role": "new"}),
    Rule("UserDelete", ROOT, {"name": "new"}),
    Rule("AuthEnable", ROOT),
    Rule("AuthDisable", ROOT),
]

RULES = KEY_RULES + LEASE_RULES + LOCK_RULES + CLUSTER_RULES + AUTH_RULES


def outcome_of_rule(client, rule, keys):
    """For a stream, the first response decides."""
    fields = rule.request(keys) if callable(rule.request) else rule.request
    method = getattr(client, rule.method)
    try:
        if rule.method in ("Watch", "LeaseKeepAlive"):
            stream = method()
            stream.send(**fields)
            response = next(stream)
            stream.call.cancel()
            if rule.method == "Watch" and response.canceled:
                return etcd_users.WATCH_REFUSALS.get(response.cancel_reason, response.cancel_reason)
        elif rule.method in ("Observe", "Snapshot"):
            stream = method(**fields)
            next(stream)
            stream.cancel()
        else:
            return outcome(method, **fields)
    except grpc.RpcError as error:
        return error.code().name, error.details()
    return OK


def stored_state(root, rule):
    """What a refused call of this rule must leave as it is."""
    if rule in AUTH_RULES:
        return root.AuthStatus().enabled, etcd_users.accounts(root)
    keys = root.Range(**etcd_api.ALL_KEYS)
    leases = sorted(lease.ID for lease in root.LeaseLeases().leases)
    return keys.header.revision, list(keys.kvs), leases


class EtcdAuthRulesTest(tls_cluster.TlsTest):
    def add_callers(self, anonymous, root, run_cli):
        callers = {"anonymous": anonymous, "root": root}
        callers["outsider"] = etcd_users.add_tenant(root, "outsider", READWRITE=b"elsewhere/")
        for name, kind in (("reader", "READ"), ("writer", "WRITE"), ("editor", "READWRITE")):
            callers[name] = etcd_users.add_tenant(root, name, **{kind: INSIDE})
        for name, keyspace in (("owner", "default"), ("viewer", "default:read")):
            run_cli("auth", "user", "add", name, "--keyspace=" + keyspace)
            callers[name] = anonymous.with_token(run_cli("auth", "token", "create", name).strip())
        return callers

    def check_rules(self, callers, exceptions):
        """`exceptions` maps a method and a caller to an outcome that differs from the rule."""
        root = callers["root"]

        def check(rule, name, keys, expected):
            with self.subTest(rule.method, request=rule.request, caller=name):
                actual = outcome_of_rule(callers[name], rule, keys)
                self.assertEqual(actual, exceptions.get((rule.method, name), expected))

        keys = Keys(root)
        for rule in RULES:
            before = stored_state(root, rule)
            for name in sorted(callers.keys() - rule.allowed):
                check(rule, name, keys, NO_USER if name == "anonymous" else DENIED)
            self.assertEqual(stored_state(root, rule), before, rule)
            for name in sorted(rule.allowed):
                check(rule, name, keys, OK)
                if "viewer" not in rule.allowed and rule not in AUTH_RULES:  # the call may have written
                    keys = Keys(root)

    def test_every_method_has_a_rule(self):
        self.assertEqual({rule.method for rule in RULES}, set(etcd_api.METHODS))

    def test_the_rules_hold_without_tls(self):
        n1 = self.start_node(etcd_api.LISTEN, "--shards=1")
        anonymous = etcd_api.connect(self, n1)
        root = etcd_users.enable_auth(anonymous)
        callers = self.add_callers(anonymous, root, lambda *words: etcd_users.troupe(n1, *words))
        self.check_rules(callers, exceptions={("AuthStatus", "anonymous"): OK})

    def test_the_rules_hold_when_the_nodes_require_tls(self):
        n1 = self.start_tls_node(etcd_api.LISTEN, "--shards=1")
        root = etcd_users.enable_auth(etcd_api.connect(self, n1, "admin"))
        callers = self.add_callers(etcd_api.connect(self, n1, tls=True), root, lambda *words: self.admin(n1, *words))
        self.check_rules(callers, exceptions={("AuthDisable", "root"): etcd_users.CANNOT_DISABLE})


if __name__ == "__main__":
    claims.main()
