"""The console in a real browser: Chromium looks at three real nodes, one of which is killed.

console_orders_test.py looks at every page of a cluster that runs an application.
"""

import json
import os
import subprocess
import time

from google.protobuf import json_format
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys

import claims
import node
from browser_case import CONTRAST, POOR_CONTRASTS, BrowserCase, LoginCase
from https_client import samples

from troupe.actor.v1 import actor_pb2, virtual_pb2
from troupe.cluster.v1 import cluster_pb2, placement_pb2, placement_pb2_grpc
from troupe.internal.v1 import remote_pb2
from troupe.keyspace.v1 import keyspace_pb2, keyspace_pb2_grpc
from troupe.kv.v1 import kv_pb2
from troupe.messaging.v1 import (
    durable_topics_pb2,
    durable_topics_pb2_grpc,
    state_pools_pb2,
    state_pools_pb2_grpc,
    worker_pools_pb2,
    worker_pools_pb2_grpc,
)

SEEN_WITHIN = 2.0
LARGEST = 2**63 - 1

# Notes when a condition is true for the first time.
NOTE_WHEN = """
window.noted = null;
const look = () => { if (window.noted === null && (%s)) window.noted = Date.now(); };
window.observer?.disconnect();
window.observer = new MutationObserver(look);
window.observer.observe(document.body, {subtree: true, childList: true, characterData: true, attributes: true});
look();
"""

# Answers for an event-sourced actor, a kind that troupe-node does not host. Takes its description and all its events.
FAKE_JOURNAL = """
const [described, {events}] = arguments;
const real = fetch;
window.fetch = (path, options) => {
  const {pathname, searchParams} = new URL(path, location);
  const page = events.filter((each) => each.sequence >= Number(searchParams.get('from'))).slice(0, searchParams.get('page_size'));
  const answer = {'/api/v1/virtual/describe': described, '/api/v1/virtual/events': {events: page}}[pathname];
  return answer ? Response.json(answer) : real(path, options);
};
"""


def add(actor, n):
    return actor_pb2.Call(actor=actor, message="Add", json='{"n":"%d"}' % n)


class ConsoleTest(BrowserCase):
    def setUp(self):
        super().setUp()
        self.cluster = self.start_cluster(flags=["--shards=64"])
        self.n1, self.n2, self.n3 = self.cluster
        self.await_copies(self.n1)
        self.start_browser()
        self.page = "http://%s/" % self.n1.http_address

    def cli(self, *words):
        return subprocess.run([node.CLI, "--endpoint=" + self.n2.address, *words], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, env=node.clean_environment(), timeout=node.DEADLINE).stdout

    def write(self, text):
        value = self.find("#value")
        value.send_keys(Keys.CONTROL, "a")
        value.send_keys(text)
        self.find("#save").click()

    def test_a_key_that_is_changed_here_is_read_there_and_a_conflict_is_told(self):
        self.cli("set", "color", "red")
        self.cli("set", "bytes", r"-")
        self.n1.kv.Set(kv_pb2.SetRequest(key=b"bytes", value=b"\0\xff\\"), timeout=node.DEADLINE)
        self.open("keys")
        self.find("#found button", "color").click()
        self.write("blue")
        self.find("#result", "Saved as version")
        self.assertEqual(self.cli("get", "color"), "blue\n")
        self.assert_no_complaints()
        # Somebody else is quicker.
        self.cli("set", "color", "green")
        self.write("yellow")
        self.find("#result", "Another client changed this key. Nothing was written.")
        self.find("#conflict", "Version 3")
        self.assertEqual(self.cli("get", "color"), "green\n")
        self.find("#reload").click()
        self.find("#discard-now").click()
        self.await_field("#value", "green")
        self.write("yellow")
        self.find("#result", "Saved as version")
        self.assertEqual(self.cli("get", "color"), "yellow\n")
        # Bytes that are no text are shown as such, and stay what they are.
        self.find("#found button", "bytes").click()
        self.await_field("#value", r"\x00\xff\\")
        self.write(r"\x01\xfe\\n")
        self.find("#result", "Saved as version")
        self.assertEqual(self.n1.kv.Get(kv_pb2.GetRequest(key=b"bytes"), timeout=node.DEADLINE).value, b"\1\xfe\\n")
        self.find("#delete").click()
        self.find("#delete-now").click()
        self.find("#outcomes", "bytes: The key was deleted.")
        self.assertEqual(self.cli("list", "--keys-only"), "color\n")
        # What is being typed outlives a look at another page. A browser would take .. out of a path.
        self.find("#new").click()
        self.find("#key").send_keys("..")
        self.find("#value").send_keys("dots")
        self.find("a[href='#members']").click()
        self.find("a[href='#shards']").click()
        self.find("#heat .cell")
        self.find("a[href='#keys']").click()
        self.find("#save").click()
        self.find("#result", "Saved as version")
        self.assertEqual(self.cli("get", ".."), "dots\n")

    def test_the_editor_keeps_a_lease(self):
        lease = json.loads(self.cli("lease", "grant", "1h", "-o", "json"))["lease"]
        self.cli("set", "service", "old", "--lease=" + lease)
        self.open("keys")
        self.find("#found button", "service").click()
        self.write("new")
        self.find("#save-now").click()
        self.find("#result", "Saved as version")
        saved = json.loads(self.cli("get", "service", "-o", "json"))
        self.assertEqual((saved["value"], saved.get("lease")), ("new", lease))

    def test_the_keys_follow_changes_only_on_request_and_while_in_sight(self):
        def await_keys(*keys):
            script = "return [...document.querySelectorAll('#found li')].map((each) => each.textContent)"
            node.wait_until(f"the list is {keys}", lambda: tuple(self.browser.execute_script(script)) == keys)

        def await_watchers(count):
            node.wait_until(f"{count} watchers",
                            lambda: samples(self.n1.http("/metrics")[2])["troupe_watchers"] == count)

        markup = "<img src=x>"
        self.cli("set", "color", "red")
        self.open("keys")
        watch = self.find("#live-toggle", "Watch for changes")
        self.assertEqual(samples(self.n1.http("/metrics")[2])["troupe_watchers"], 0)
        watch.click()
        self.find("#live[data-state=live]")
        self.find("#found button", "color").click()
        self.find("#value").send_keys(Keys.END, "dish")
        self.cli("set", markup, "1")
        self.cli("set", "color", "green")
        await_keys(markup, "color")
        self.find("#outdated", "This key was changed")
        self.assertEqual(self.find("#value").get_attribute("value"), "reddish")
        self.assertEqual(self.browser.execute_script(POOR_CONTRASTS, CONTRAST), [])
        self.keep_picture("keys-live", "light")
        self.cli("del", "color")
        await_keys(markup)

        self.find("#live-toggle", "Stop watching").click()
        await_watchers(0)
        self.cli("set", "missed", "1")
        self.find("#live-toggle", "Watch for changes").click()
        await_keys(markup, "missed")
        self.find("a[href='#members']").click()
        await_watchers(0)
        self.find("a[href='#keys']").click()
        await_watchers(1)
        window = self.browser.current_window_handle
        self.browser.switch_to.new_window("tab")
        await_watchers(0)
        self.browser.switch_to.window(window)
        self.find("#live[data-state=live]")

        def flood():
            writes = [kv_pb2.BatchWriteRequest.Write(key=b"{z}%03d" % i, value=b"") for i in range(1000)]
            self.n2.kv.BatchWrite(kv_pb2.BatchWriteRequest(writes=writes), timeout=node.DEADLINE)
            return self.browser.find_elements(By.CSS_SELECTOR, "#live[data-state=busy]")

        node.wait_until("the page stops listening to so many changes", flood)
        self.cli("del", "missed")
        await_keys(markup, *("{z}%03d" % i for i in range(99)))
        self.assert_no_complaints()

    def test_keys_are_shown_as_folders(self):
        for key in (b"app/db/host", b"app/db/port", b"app/name", b"app/\xff/x", b"user:1", b"top"):
            self.n1.kv.Set(kv_pb2.SetRequest(key=key, value=b"of " + key[:3]), timeout=node.DEADLINE)
        self.open("keys")
        self.await_texts("#found li", "app/", "top", "user:")
        self.find("#found a", "app/").send_keys(Keys.ENTER)
        self.await_texts("#found li", "db/", "name", r"\xff/")
        self.find("#found a", "xff").click()
        self.await_texts("#found li", "x")
        self.browser.back()
        self.find("#found a", "db/").click()
        self.await_texts("#found li", "host", "port")
        self.browser.refresh()
        self.find("#found button", "port").click()
        self.assertEqual(self.find("#key").get_attribute("value"), "app/db/port")
        self.find("#path a", "All keys").click()
        self.await_texts("#found li", "app/", "top", "user:")
        self.find("#delimiters").send_keys("none")
        self.find("#found button", "app/db/host")
        self.assert_no_complaints()

    def test_routine_events_are_folded(self):
        self.open("events")
        self.find("#events .fold", "election")
        self.assertNotRegex(self.find("#events").text, "is led by|has moved to|has its replicas on")
        self.find("#events .fold", "election").send_keys(Keys.ENTER)
        self.find("#events td", "is led by")
        self.find("#kind").send_keys("Raft")
        self.find("#events td", "has its replicas on")

    def test_what_a_killed_node_does_is_seen_within_two_seconds_and_its_return_too(self):
        windows = {}
        for page in ("overview", "members", "shards"):
            self.browser.switch_to.new_window("window")
            self.open(page)
            windows[page] = self.browser.current_window_handle
        self.find("#heat .cell")

        def note_when(conditions):
            for page, condition in conditions.items():
                self.browser.switch_to.window(windows[page])
                self.browser.execute_script(NOTE_WHEN % condition)

        def assert_noted(since):
            for page, window in windows.items():
                self.browser.switch_to.window(window)
                noted = node.wait_until(page + " has changed", lambda: self.browser.execute_script("return window.noted"))
                self.assertLess(noted / 1000 - since, SEEN_WITHIN, page)

        note_when({"overview": "!document.querySelector('#sentence').textContent.includes('Healthy')",
                   "members": "document.querySelector('#members table .warn, #members table .bad') !== null",
                   "shards": "document.querySelectorAll('.cell.gone').length === 64"})
        killed = time.time()
        self.n3.kill()
        assert_noted(killed)
        note_when({"overview": "document.querySelector('#sentence').textContent.includes('3 of 3')",
                   "members": "document.querySelector('#members table .warn, #members table .bad') === null",
                   "shards": "document.querySelectorAll('.cell.gone').length === 0"})
        self.n3.start(listen=self.n3.address)
        assert_noted(time.time())
        self.assert_no_complaints()

    def test_placement_shows_a_drain_and_under_replicated_shards(self):
        self.open("placement")
        self.find("#balance", "Balanced.")
        self.cli("drain", "n1")
        self.find("#placed tr", "draining 64 64 0")
        self.cli("rebalance", "--replicas=5")
        self.find("#warnings", "the replication factor is 5")
        self.open("events")
        self.find("#kind").send_keys("moves")
        self.find("#events tr", "drain")
        self.n3.kill()
        self.open("placement")
        self.find("#balance", "64 shards are under-replicated.")
        self.open("overview")
        self.find("#under", "64")
        self.open("shards")
        self.find("#heat .cell.under").click()
        self.find("#shards", "The shard is under-replicated.")
        self.assert_no_complaints()

    def test_a_split_shows_its_progress_and_its_children(self):
        self.cli("rebalance", "pause")
        self.cli("rebalance", "--shards=65")
        self.open("overview")
        self.find(".figures a", "64 of 65 shards")
        self.open("placement")
        self.find("#balance", "Splitting: 64 of 65 shards")
        self.find("#warnings", "troupe rebalance resume")
        self.cli("rebalance", "resume")
        self.find("#balance", "Balanced.")
        self.open("shards")
        self.find('#heat .cell[data-shard="65"]').click()
        self.find("#shards", "Slots 0200–03ff")
        self.assert_no_complaints()

    def test_shards_have_labels_followers_and_sizes(self):
        for i in range(4):
            self.n1.kv.Set(kv_pb2.SetRequest(key=b"{tag}%d" % i, value=os.urandom(500_000)), timeout=node.DEADLINE)
        shard = str(json.loads(self.cli("where", "{tag}", "-o", "json"))["shard"])
        self.open("shards")
        self.await_texts("#heat .label", *map(str, range(64)))
        node.wait_until("each shard has two followers", lambda: self.texts("#heat .cell").count("○") == 128)
        self.find("#largest tbody tr:first-child", shard + " 2.0 MB")
        self.find(f'#heat .cell[data-shard="{shard}"]').click()
        self.find("#shards", "Size 2.0 MB.")
        self.keep_picture("shards", "sizes")
        self.open("placement")
        self.find("#placed tr", " 2.0 MB ")
        placement = placement_pb2_grpc.PlacementServiceStub(self.n1.channel)

        def shows_the_wait():
            placement.ReserveSpace(placement_pb2.ReserveSpaceRequest(bytes=1 << 50), timeout=node.DEADLINE)
            return "restore" in self.texts("#waits tbody td")

        node.wait_until("a restore that cannot fit is listed", shows_the_wait)
        self.find("#balance", "Work waits for disk space.")
        self.keep_picture("placement", "waits")
        self.assert_no_complaints()

    def test_the_tree_shows_a_crash_and_its_reason(self):
        status = self.n1.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=node.DEADLINE)
        # What a node tells a copy that is not like the others. It then begins anew with the data of another one.
        distrust = remote_pb2.ActorFrame(
            cluster_id=status.cluster_id, from_id="f" * 32, from_generation=1,
            deliver=remote_pb2.Deliver(
                to=remote_pb2.ActorRef(actor=int(self.n1.api("actors/shard/5@n1")["actors"][0]["id"]), node_id=status.node.node_id,
                                       generation=status.node.generation),
                message="kv.Distrust"))
        node.talk(self.n1, node.ACTORS, [distrust.SerializeToString()])
        self.open("actors")
        self.find("#search").send_keys("differs")
        self.find("#trees .actor", "shard/5@n1")
        self.find("#trees .restarts", "1 restart: its content differs from that of most replicas")
        self.open("events")
        self.find("#events", "its content differs from that of most replicas")

    def test_dead_letters_are_replayed_and_discarded(self):
        name = "counter:<img src=x>&all=true"
        for i in range(60):
            self.n2.actors.Ask(add("counter:%d" % i, 1), timeout=node.DEADLINE)
        self.n2.actors.Ask(add(name, LARGEST), timeout=node.DEADLINE)
        for n in (1, 2):
            self.n2.actors.Tell(add(name, n), timeout=node.DEADLINE)
        self.open("virtual")
        self.find("#types a", "counter").click()
        self.find("#names .more").click()
        self.await_texts("#names td:first-child", *sorted([name, *("counter:%d" % i for i in range(60))]))
        self.find("#listed", "61 actors")
        self.find("#id-prefix").send_keys("59")
        self.await_texts("#names td:first-child", "counter:59")
        self.find("#id-prefix").send_keys(Keys.BACKSPACE, Keys.BACKSPACE)
        self.find("#attention").click()
        self.await_texts("#names td:first-child", name)
        self.find("#names a", name).click()
        self.find("#actor h2", name)
        self.find("#queues", "overflow")
        self.find("#dead-letters", '"2"')
        self.n2.actors.Ask(add(name, -LARGEST), timeout=node.DEADLINE)
        self.find("#dead-letters tr button", "Discard").click()
        self.find("#question", name)
        self.find("#discard-now").click()
        self.find("#replayed", "Discarded 1 dead letter.")
        self.find("#dead-letters button", "Replay all").click()
        self.find("#replayed", "Replayed 1 dead letter.")
        self.find("#state", '"value": "2"')
        self.assert_no_complaints()
        self.open("virtual")
        self.find("#wanted").send_keys("counters:a", Keys.ENTER)
        self.find("#actor .bad", "counters")


class JournalTest(BrowserCase):
    def test_reminders_are_shown_and_events_are_paged(self):
        self.page = "http://%s/" % self.start_node("--shards=1").http_address
        self.start_browser()
        described = virtual_pb2.DescribeActorResponse(
            open_requests=3,
            durable=True, inbox={}, outbox={"size": 2, "oldest_age_ms": 61_000},
            journal={"first": 3, "last": 1050, "gaps": [{"first": 41, "last": 1040}]},
            reminders=[{"name": "a"}, {"name": "b", "interval_ms": 90_000}, {"name": "c", "cron": "0 0 * * *", "zone": "UTC"}])
        journal = virtual_pb2.ReadEventsResponse(events=[
            {"sequence": i if i <= 40 else i + 1000,
             "event": {"type": "cart.v1.Added", "size_bytes": 2, "json": '{"item":%d}' % i if i > 3 else ""}}
            for i in range(3, 51)])
        self.open("virtual")
        self.browser.execute_script(FAKE_JOURNAL, *(
            json_format.MessageToDict(each, including_default_value_fields=True, preserving_proto_field_name=True)
            for each in (described, journal)))
        self.find("#wanted").send_keys("cart:1", Keys.ENTER)
        self.find("#summary .figures div", "Open requests\n3")
        self.find("#queues", "Outbox 2 1 min 1 s")
        for repeats in ("once", "every 1 min 30 s", "0 0 * * * (UTC)"):
            self.find("#reminders", repeats)
        self.find("#journal tbody tr:first-child", 'Added {"item":31}')
        self.keep_picture("journal", "light")
        for button, first in (("Older", '{"item":11}'), ("Older", "2 bytes, not decoded"), ("Newer", '{"item":23}'),
                              ("Newest", '{"item":31}')):
            self.find("#journal button", button).click()
            self.find("#journal tbody tr:first-child", first)
        self.assert_no_complaints()


class MessagingTest(BrowserCase):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node("--shards=4")
        self.start_browser()
        self.page = "http://%s/" % self.n1.http_address

    def rows(self, section):
        return self.browser.execute_script("""return [...document.querySelectorAll(`#${arguments[0]} tbody tr`)]
            .map((row) => [...row.cells].map((cell) => cell.textContent))""", section)

    def fill(self, name, consumers):
        """Makes a subscription, a topic of 40 messages, a worker pool and a state pool with this name."""
        subscriber = subprocess.Popen([node.CLI, "--endpoint=" + self.n1.address, "subscribe", name + ".#",
                                       "--group=" + name, "--client=" + next(iter(consumers))],
                                      stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL, env=node.clean_environment())
        self.addCleanup(subscriber.wait)
        self.addCleanup(subscriber.kill)
        topics = durable_topics_pb2_grpc.DurableTopicServiceStub(self.n1.channel)
        topics.CreateTopic(durable_topics_pb2.CreateTopicRequest(topic=name, max_age_ms=7 * 86_400_000, max_bytes=5_000_000))
        topics.Append(durable_topics_pb2.AppendRequest(topic=name, messages=[{}] * 40))
        for consumer, cursor in consumers.items():
            topics.CommitCursor(durable_topics_pb2.CommitCursorRequest(topic=name, consumer=consumer, next=cursor))
        self.addCleanup(worker_pools_pb2_grpc.WorkerPoolServiceStub(self.n1.channel).Submit.future(
            worker_pools_pb2.SubmitRequest(pool=name, tasks=[{}] * 3)).cancel)
        self.create_state_pool(name)

    def create_state_pool(self, name):
        state_pools_pb2_grpc.StatePoolServiceStub(self.n1.channel).CreateStatePool(
            state_pools_pb2.CreateStatePoolRequest(pool=name, initial_json='{"a":"hidden"}', quota_bytes=1000))

    def test_topics_and_pools_are_shown_and_their_names_stay_text(self):
        self.fill("orders", {"billing": 41, "shipping": 29})
        self.open("messaging")
        for section in ("subscriptions", "topics", "worker-pools", "state-pools"):
            self.find("#" + section, "orders")
        self.assertEqual(self.rows("topics"),
                         [["orders", "40", "0 bytes", "1,000,000 messages, 7 d, 5.0 MB", "shipping", "29", "12", "0"],
                          ["", "", "", "", "billing", "41", "0", "0"]])
        self.assertEqual(self.rows("subscriptions"), [["orders.#", "orders", "billing", "n1", "0", "0", "0 bytes"]])
        self.assertEqual(self.rows("worker-pools"), [["orders", "0", "0", "0", "3", "0", "0"]])
        self.assertEqual(self.rows("state-pools"), [["orders", "1", "14 bytes", "1.0 kB"]])
        for theme in ("light", "dark"):
            self.set_theme(theme)
            self.assertEqual(self.browser.execute_script(POOR_CONTRASTS, CONTRAST), [], theme)
            self.keep_picture("messaging", theme)

        markup = "<img src=x onerror=alert(1)>" + "x" * 90
        self.fill(markup, {markup: 1, **{"c%d" % i: 2 for i in range(11)}})
        for section in ("subscriptions", "topics", "worker-pools", "state-pools"):
            self.find("#" + section, markup)
        self.find("#topics", "and 2 others")
        self.assertEqual(self.browser.find_elements(By.CSS_SELECTOR, "#messaging img"), [])
        self.set_size(360)
        self.assert_nothing_is_cut_off(360)
        self.assert_no_complaints()

    def test_keyspaces_are_listed_with_their_settings(self):
        self.open("keyspaces")
        self.find("#etcd-keyspaces", "No keyspaces")
        create = keyspace_pb2_grpc.KeyspaceServiceStub(self.nodes[0].channel).CreateKeyspace
        create(keyspace_pb2.CreateKeyspaceRequest(name="blue", settings={"history_ms": 0}), node.DEADLINE)
        create(keyspace_pb2.CreateKeyspaceRequest(name="red", creation_id=1, loading=True), node.DEADLINE)
        self.find("#etcd-keyspaces .warn", "loading")
        shown = [(*row[:2], row[-1]) for row in self.rows("etcd-keyspaces")]
        self.assertEqual(shown, [("blue", "open", "all"), ("red", "loading", "1 d")])
        self.keep_picture("keyspaces", "light")
        self.set_size(360)
        self.assert_nothing_is_cut_off(360)
        self.assert_no_complaints()

    def test_long_lists_are_shown_in_parts(self):
        for i in range(80):
            self.create_state_pool("pool%d" % i)
        self.open("messaging")
        more = self.find("#state-pools button", "Show more")
        self.assertLess(len(self.rows("state-pools")), 80)
        more.click()
        node.wait_until("all pools are shown", lambda: len(self.rows("state-pools")) == 80)
        self.assertEqual(self.texts("#state-pools .more"), ())


class LoginTest(LoginCase):
    def test_a_user_logs_in_and_out_and_is_sent_back_by_a_revocation(self):
        token = self.user("alice", "--monitor")
        self.browser.get(self.page + "#members")
        self.log_in("wrong")
        self.find("#result", "Login failed")
        self.assertEqual(self.browser.execute_script(POOR_CONTRASTS, CONTRAST), [])
        self.keep_picture("login", "light")
        self.log_in(token)
        self.find("#members", "n1")
        self.find("#user", "alice")
        self.assertEqual(self.browser.execute_script("return document.cookie"), "")
        self.open("traces")
        self.find("#traces", "needs the admin permission")
        self.open("keys")
        self.find("#keys .bad", "user alice may not read")

        with open(self.cert_file("n1.crt"), "w") as certificate:
            certificate.write("not a certificate")
        self.open("overview")
        self.find("#status-warnings", "n1.crt")
        self.find("#health", "warning")
        self.keep_picture("warning", "light")

        self.find("#logout").click()
        self.find("#token")
        self.browser.get(self.page)
        self.log_in(token)
        self.find("#sentence", "Healthy")
        self.admin(self.n1, "auth", "user", "remove", "alice")
        self.find("#result", "Your token has expired or was revoked")

    def test_a_user_without_the_monitor_permission_gets_the_keys(self):
        token = self.user("alice", "--read=app/", "--write=app/", "--inspect=counter:a")
        for key in ("app/a", "other"):
            self.admin(self.n1, "set", key, "old")
        self.browser.get(self.page)
        self.log_in(token)
        self.find("#granted", "app/")
        self.find("#found button[title='app/a']").click()
        self.find("#value").send_keys(Keys.END, " and new")
        self.find("#save").click()
        self.find("#result", "Saved")
        self.assertIn("old and new", self.admin(self.n1, "get", "app/a"))
        self.keep_picture("granted", "light")
        self.open("virtual")
        self.find("#wanted").send_keys("counter:a", Keys.ENTER)
        self.find("#state", "No state is stored.")
        self.browser.back()
        self.find("#wanted").send_keys(Keys.BACKSPACE, "b", Keys.ENTER)
        self.find("#actor", "user alice may not inspect")
        self.open("shards")
        self.find("#shards", "needs the monitor permission")
        self.admin(self.n1, "auth", "user", "grant", "alice", "--role=monitor")
        self.find("#heat .cell")


if __name__ == "__main__":
    claims.main()
