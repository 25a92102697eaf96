"""etcd's clients for Go, Java, Node.js and Python keep their watches through changes of users, as on Debian's etcd.

ETCD_CLIENTS is what tests/etcd/clients/install.sh prints, and ETCD_PYTHON_CLIENTS has requirements.txt."""

import os
from collections.abc import Callable

import claims
import etcd_api
import etcd_users
import grpc
import node
from etcd_programs import Program, ProgramsTest, debian_tool
from etcd_users import OK, outcome, password_of, prefix, troupe

CLIENTS = os.environ["ETCD_CLIENTS"]
WATCHERS = {
    "Go": [f"{CLIENTS}/go35-watch"],
    "Java": ["java", "-cp", f"{CLIENTS}/jetcd:{CLIENTS}/jetcd/dependency/*", "JetcdWatch"],
    "Node.js": ["node", f"{CLIENTS}/node/watch.js"],
    "Python": [os.environ["ETCD_PYTHON_CLIENTS"] + "/bin/python", os.path.dirname(__file__) + "/aetcd_watch.py"],
}
KEY = "/app/k"
PATIENCE = 4 * node.DEADLINE  # a JVM starts slowly on a busy machine

# After each, the user `app` may still read KEY. A client of root makes them, in this order.
CHANGES: dict[str, Callable[[etcd_api.Client], object]] = {
    "the same password": lambda root: root.UserChangePassword(name="app", password=password_of("app")),
    "another range is revoked": lambda root: root.RoleRevokePermission(role="app", **prefix(b"/old/")),
    "the range becomes read-only": lambda root: etcd_users.grant(root, "app", READ=b"/app/"),
    "another range is granted": lambda root: etcd_users.grant(root, "app", READWRITE=b"/new/"),
    "another user is added": lambda root: etcd_users.add_tenant(root, "other", READWRITE=b"/other/"),
    "another role is granted": lambda root: root.UserGrantRole(user="app", role="other"),
    "that role is deleted": lambda root: root.RoleDelete(role="other"),
    "the other user is deleted": lambda root: root.UserDelete(name="other"),
    "the role root is granted": lambda root: root.UserGrantRole(user="app", role="root"),
    "the role root is revoked": lambda root: root.UserRevokeRole(name="app", role="root"),
    "authentication is disabled": lambda root: root.AuthDisable(),
    "authentication is enabled again": lambda root: root.AuthEnable(),
}


class WatchersCase(ProgramsTest):
    def prepare(self, address: str) -> None:
        """Creates the users, and leaves authentication disabled."""
        self.address = address
        self.anonymous = etcd_api.Client(self.enterContext(grpc.insecure_channel(address)))
        node.wait_until("the server is up", lambda: outcome(self.anonymous.Range, key=b"a") == OK)
        etcd_users.add_root(self.anonymous)
        self.anonymous.RoleAdd(name="app")
        for keys in (b"/app/", b"/old/"):
            etcd_users.grant(self.anonymous, "app", READWRITE=keys)
        self.anonymous.UserAdd(name="app", password=password_of("app"))
        self.anonymous.UserGrantRole(user="app", role="app")

    def root(self) -> etcd_api.Client:
        """etcd's tokens do not outlast every change, so this logs in each time."""
        if outcome(self.anonymous.Range, key=b"a") == OK:
            return self.anonymous
        return etcd_users.log_in(self.anonymous, "root")

    def start_watchers(self, *languages: str) -> dict[str, Program]:
        arguments = (self.address, "app", password_of("app"), KEY)
        watchers = {language: self.spawn(*WATCHERS[language], *arguments) for language in languages}
        self.await_delivery(watchers, "the start")
        return watchers

    def await_delivery(self, watchers: dict[str, Program], value: str) -> None:
        """Writes the value until all have printed it, since a watch that has had no event resumes from the present."""
        root = self.root()
        for language, watcher in watchers.items():

            def delivered(watcher: Program = watcher) -> bool:
                root.Put(key=KEY.encode(), value=value.encode())
                return value in watcher.output().splitlines()

            node.wait_until(f"the watch of {language} works after: {value}", delivered, PATIENCE)

    def await_check_of_streams(self) -> None:
        """Troupe checks all its streams twice a second, so an event right after a change would prove nothing."""
        self.root().await_expiry(ttl=2)

    def check_routine_changes(self) -> None:
        self.anonymous.AuthEnable()
        watchers = self.start_watchers(*WATCHERS)
        for name, change in CHANGES.items():
            change(self.root())
            self.await_check_of_streams()
            self.await_delivery(watchers, name)

    def check_enabling(self) -> None:
        # The other clients refuse to run with a password while authentication is disabled.
        watchers = self.start_watchers("Go")
        self.anonymous.AuthEnable()
        self.await_check_of_streams()
        self.await_delivery(watchers, "authentication is enabled")


class OnEtcdTest(WatchersCase):
    """Shows that the checks ask for no more than etcd does."""

    def setUp(self) -> None:
        super().setUp()
        self.prepare(self.start_etcd(find=debian_tool))

    def test_routine_changes(self) -> None:
        self.check_routine_changes()

    def test_enabling_authentication(self) -> None:
        self.check_enabling()


class OnTroupeTest(WatchersCase):
    def setUp(self) -> None:
        super().setUp()
        self.n1 = self.start_node(etcd_api.LISTEN, "--shards=1")
        self.prepare(self.n1.etcd_address)

    def test_routine_changes(self) -> None:
        self.check_routine_changes()

    def test_enabling_authentication(self) -> None:
        self.check_enabling()

    def test_clients_that_can_log_in_again_resume_after_their_token_is_revoked(self) -> None:
        self.anonymous.AuthEnable()
        watchers = self.start_watchers("Go", "Java")
        troupe(self.n1, "auth", "token", "revoke", etcd_users.token_of(self.anonymous, "app"))
        self.await_check_of_streams()
        self.await_delivery(watchers, "the token is revoked")


if __name__ == "__main__":
    claims.main()
