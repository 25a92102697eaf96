"""A browser that reaches its node over a link which a test can slow down or cut.

A test file derives its shared cases from SharedCases, and runs them in both settings: DirectCase and RemoteCase.
"""

import contextlib
import subprocess
from collections.abc import Iterator
from typing import TYPE_CHECKING

import node
from browser_case import BrowserCase, LoginCase
from delayed_links import DelayedLinks
from troupe.actor.v1 import actor_pb2
from troupe.kv.v1 import kv_pb2

SLOW_ROUND_TRIP = 1.2
MARKUP = "<img src=x>"

# The node serves the next write, but the page does not get the response. This also works inside TLS.
LOSE_RESPONSE = """
const real = fetch;
window.fetch = async (path, options) => {
  if (!options?.method) return real(path, options);
  window.fetch = real;
  await real(path, options);
  throw new TypeError('Failed to fetch');
};
"""

# The response to the next write arrives only once the test has called release().
HOLD_RESPONSE = """
const real = fetch;
const released = new Promise((resolve) => (window.release = resolve));
window.fetch = async (path, options) => {
  if (!options?.method) return real(path, options);
  window.fetch = real;
  return (await Promise.all([real(path, options), released]))[0];
};
"""


class LinkedCase(BrowserCase):
    n1: node.Node

    def start_link(self, scheme: str) -> None:
        self.link = DelayedLinks()
        self.addCleanup(self.link.close)
        self.page = f"{scheme}://{self.link.relay_to(self.n1.http_address)}/"

    def tearDown(self) -> None:
        self.assertEqual(self.texts("img"), (), "a user's text has become markup")

    def lose_next_response(self) -> None:
        self.browser.execute_script(LOSE_RESPONSE)

    @contextlib.contextmanager
    def response_is_held(self) -> Iterator[None]:
        self.browser.execute_script(HOLD_RESPONSE)
        yield
        self.browser.execute_script("release()")

    @contextlib.contextmanager
    def link_is_cut(self) -> Iterator[None]:
        self.link.blocked_content = b""
        yield
        self.link.blocked_content = None

    def put(self, key: str, value: str, **more: int) -> None:
        self.n1.kv.Set(kv_pb2.SetRequest(key=key.encode(), value=value.encode(), **more), timeout=node.DEADLINE)

    def get(self, key: str) -> tuple[str, int]:
        """The value and the version."""
        found = self.n1.kv.Get(kv_pb2.GetRequest(key=key.encode()), timeout=node.DEADLINE)
        return found.value.decode(), found.version

    def add(self, actor: str, n: int) -> str:
        """The reply, as JSON."""
        call = actor_pb2.Call(actor=actor, message="Add", json=f'{{"n":"{n}"}}')
        return self.n1.actors.Ask(call, timeout=node.DEADLINE).json


# It is no TestCase at run time, or the shared cases would also run without a setting.
if TYPE_CHECKING:
    SharedCases = LinkedCase
else:
    SharedCases = object


class DirectCase(LinkedCase):
    """No TLS, and no latency unless a case sets one."""

    def setUp(self) -> None:
        super().setUp()
        self.n1 = self.start_node("--shards=1")
        self.start_link("http")
        self.start_browser()

    def start_cli(self, *words: str) -> subprocess.Popen[bytes]:
        command = [node.CLI, "--endpoint=" + self.n1.address, *words]
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, env=node.clean_environment())
        self.addCleanup(process.wait)
        self.addCleanup(process.terminate)
        return process


class RemoteCase(LinkedCase, LoginCase):
    """TLS, a round trip of 1.2 s, and a user who may use only the keys below app/ and the counters."""

    def setUp(self) -> None:
        super().setUp()
        self.start_link("https")
        counters = [f"--{permission}=counter:" for permission in ("call", "inspect", "manage")]
        self.browser.get(self.page)
        self.log_in(self.user("alice", "--read=app/", "--write=app/", *counters))
        self.find("#user", "alice")
        # The start page needs the monitor permission.
        self.page += "console/index.html"
        self.link.round_trip = SLOW_ROUND_TRIP
