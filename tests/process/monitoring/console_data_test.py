"""The console's pages for users' data, in Chromium: topics, workflows, state pools, keyspaces, and the pages' URLs."""

import json
import urllib.parse

import claims
import etcd_api
import node
import order_workflow
import python_worker
from browser_case import CONTRAST, POOR_CONTRASTS, BrowserCase, LoginCase
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.support.select import Select
from troupe.actor.v1 import actor_pb2
from troupe.cluster.v1 import placement_pb2, placement_pb2_grpc
from troupe.kv.v1 import kv_pb2
from troupe.messaging.v1 import durable_topics_pb2 as topics_pb2
from troupe.messaging.v1 import durable_topics_pb2_grpc, state_pools_pb2, state_pools_pb2_grpc

# It also has the characters that mean something in an address.
MARKUP = "<img src=x onerror=alert(1)>/é?key=1&path=%2F+"
LARGEST = 2**63 - 1


class DataCase(BrowserCase):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node("--shards=1", etcd_api.LISTEN)
        self.start_browser()
        self.page = f"http://{self.n1.http_address}/"

    def check_appearance(self, picture):
        self.assertEqual(self.texts("main img"), ())
        for width, theme in (360, "dark"), (1280, "light"):
            self.set_size(width)
            self.set_theme(theme)
            self.keep_picture(picture, theme)
            self.assertEqual(self.browser.execute_script(POOR_CONTRASTS, CONTRAST), [])
            self.assert_nothing_is_cut_off(width)


class TopicTest(DataCase):
    def create(self, name, values, **limits):
        self.topics = durable_topics_pb2_grpc.DurableTopicServiceStub(self.n1.channel)
        self.topics.CreateTopic(topics_pb2.CreateTopicRequest(topic=name, **limits))
        self.append(name, values)

    def append(self, name, values):
        for value in values:
            self.topics.Append(topics_pb2.AppendRequest(topic=name, messages=[{"subject": name, "data": value}]))

    def await_records(self, first, last):
        self.await_texts("#records td:first-child", *map(str, range(first, last + 1)))

    def test_records_are_paged_and_no_cursor_moves(self):
        self.create(MARKUP, [MARKUP.encode()] * 50)
        self.topics.CommitCursor(topics_pb2.CommitCursorRequest(topic=MARKUP, consumer=MARKUP, next=7))
        describe = topics_pb2.DescribeTopicRequest(topic=MARKUP)
        before = self.topics.DescribeTopic(describe)
        self.open("messaging")
        self.find("#topics a", MARKUP).click()
        self.find("#consumers tr", MARKUP + " 7 44 0 0")
        self.await_records(31, 50)
        self.check_appearance("topic")
        for link, first in ("Older", 11), ("Oldest", 1), ("Newer", 21), ("Newest", 31):
            self.find("#records .pager a", link).click()
            self.await_records(first, first + 19)
        self.find("#consumers a", "7").click()
        self.await_records(7, 26)
        self.find("#records td a", "9").click()
        self.await_texts("#record pre", MARKUP)
        self.browser.refresh()
        self.await_texts("#record pre", MARKUP)
        self.check_appearance("record")
        self.browser.back()
        self.await_records(7, 26)
        self.assertEqual(self.topics.DescribeTopic(describe), before)
        self.assert_no_complaints()

    def test_large_and_binary_records_are_labelled_and_can_be_downloaded(self):
        large = ("€" * 170_000).encode()
        self.create("log", [b"\0\xff\\", "a\u202eb".encode(), b"", *[large] * 6])
        self.open("topic/log")
        previews = [r"\x00\xff\\", r"a\xe2\x80\xaeb", "", *["€" * 40 + " … truncated"] * 6]
        self.await_texts("#records td:last-child", *previews)
        for sequence in 1, 2:
            self.open(f"topic/log?record={sequence}")
            self.await_texts("#record pre", previews[sequence - 1])
            self.find(".value-notes", "shown with escapes")
        self.open("topic/log?record=4")
        self.await_texts(".value-notes", "510,000 bytes. Only the first 19,998 are shown.")
        self.await_texts("#record pre", "€" * 6666)
        self.assertEqual(self.download(".download", "message-4.bin"), large)
        self.assert_no_complaints()

    def test_a_feed_is_shown_with_its_target_and_why_it_is_paused(self):
        self.create("log", [b'{"n": 1}'])
        for consumer, actor_type in (MARKUP, "absent"), ("sum", "counter"):
            feed = topics_pb2.CreateFeedRequest(topic="log", consumer=consumer, actor_type=actor_type, method="Add")
            self.topics.CreateFeed(feed)
        self.open("topic/log")
        self.find("#feeds tr", MARKUP + " absent Add paused: ")
        self.find("#feeds tr", "sum counter Add running")
        self.check_appearance("feeds")
        self.assert_no_complaints()

    def test_counts_and_pages_pass_over_the_numbers_that_a_restore_has_skipped(self):
        self.create("log", [b"x"] * 25)
        self.topics.CommitCursor(topics_pb2.CommitCursorRequest(topic="log", consumer="slow", next=21))
        restored = placement_pb2.ConfigurePlacementRequest(number_floor=500)
        placement_pb2_grpc.PlacementServiceStub(self.n1.channel).ConfigurePlacement(restored)
        self.append("log", [b"x"] * 5)
        self.open("topic/log")
        self.find("#consumers tr", "slow 21 10 0 0")
        self.await_texts("#records td:first-child", *map(str, [*range(11, 26), *range(501, 506)]))
        self.open("topic/log?from=100")
        self.await_records(501, 505)
        self.assertEqual(self.texts("#records .warn"), ())
        self.find("#records .pager a", "Older").click()
        self.await_records(6, 25)
        self.open("topic/log?record=100")
        self.find("#topic", "No message has this number")

    def test_missing_records_are_explained(self):
        self.create("log", [], max_messages=5)
        self.open("topic/log")
        self.find("#records", "No messages are stored.")
        self.topics.CommitCursor(topics_pb2.CommitCursorRequest(topic="log", consumer="slow", next=1))
        self.append("log", [b"x"] * 12)
        self.find("#records .refresh").click()
        self.await_records(8, 12)
        self.find("#from").send_keys("2", Keys.ENTER)
        self.find("#records", "The messages before 8 have been deleted.")
        self.await_texts("#consumers [data-label=Lost]", "7")
        for address, text in (
            ("log?record=2", "This message has been deleted."),
            ("log?record=13", "This message does not exist yet."),
            ("log?record=0", "A sequence number is"),
            (f"log?from={LARGEST}", f"No messages from {LARGEST:,} on."),
        ):
            self.open("topic/" + address)
            self.find("#topic", text)
        self.assert_no_complaints()
        self.open("topic/typo")
        self.find("#records .bad", "typo")


class WorkflowTest(DataCase):
    STORE = """
@worker.actor("store", state=0)
class Store:
    def put(self, ctx, state):
        ctx.state = state
"""
    TRIP = """
declined = set()

@worker.steps("cards")
def pay(ctx, note):
    if ctx.actor not in declined:
        declined.add(ctx.actor)
        raise troupe.FailedPreconditionError(note)
    return "paid"

@worker.workflow("bill")
async def bill(flow, note):
    return await flow.call(pay, note)

@worker.workflow("trip")
async def trip(flow, note):
    flow.set_progress(note)
    return await flow.start(place, {}, id="leg")
"""

    def setUp(self):
        super().setUp()
        self.worker = python_worker.start(self, self.n1, order_workflow.SOURCE + self.STORE + self.TRIP)

    def ask(self, actor, message, argument):
        call = actor_pb2.Call(actor=actor, message=message, json=json.dumps(argument, ensure_ascii=False))
        self.n1.actors.Ask(call, timeout=node.DEADLINE)

    def test_a_run_shows_its_steps_its_wait_and_its_result(self):
        order = {"cents": LARGEST, "note": MARKUP}
        text = json.dumps(order, separators=(",", ":"), ensure_ascii=False)
        self.ask("order:17", "start", {"input": order})
        self.ask("order:17", "signal", {"name": MARKUP, "value": MARKUP})
        self.open("actor/order:17")
        self.find("#run-waits li", "The signal approve until")
        self.await_texts("#run-log [data-label=State]", "done", "waiting")
        self.await_texts("#run-log [data-label=Result]", text, "")
        self.await_texts("#run-signals td", MARKUP, f'"{MARKUP}"')
        self.check_appearance("workflow")
        self.assertEqual(self.texts("#actor dt").count("Status"), 1)
        self.assertEqual(self.texts("#call:not([hidden]), #delete:not([hidden])"), ())
        self.find("#run-controls .chips button", "approve").click()
        self.find("#signal-value").send_keys("yes")
        self.find("#signal").click()
        self.find("#run-outcome", "A string needs double quotes")
        self.find("#signal-value").clear()
        self.find("#signal-value").send_keys(str(LARGEST))
        self.find("#signal").send_keys(Keys.ENTER)
        self.await_texts("#run-result", f"[{text},{LARGEST}]")
        self.assertEqual(self.texts("#run-waits"), ())
        self.assert_no_complaints()

    def test_a_sleeping_run_is_cancelled(self):
        self.ask("order:17", "signal", {"name": "approve", "value": "later"})
        self.open("actor/order:17")
        self.find("#run-waits li", "Its start")
        self.ask("order:17", "start", {"input": {}})
        self.find("#run-waits li", "A sleep until")
        self.find("#cancel-run").click()
        self.find("#request-now").send_keys(Keys.ENTER)
        self.find("#run-error", "CANCELLED")
        self.await_texts("#run-log [data-label=State]", "done", "done", "cancelled")

    def test_a_failing_step_is_withdrawn_and_the_run_deleted(self):
        self.ask("order:17", "start", {"input": {"outage": "down"}})
        self.open("actor/order:17")
        self.find("#run-waits li", "last error")
        self.find("#withdraw").click()
        self.find("#withdraw-now").send_keys(Keys.ENTER)
        self.find("#run-outcome.good", "The cancellation is requested.")
        self.await_texts("#run-log [data-label=State]", "cancelled, withdrawn, may have run")
        self.find("#delete-run").click()
        self.find("#delete-now").send_keys(Keys.ENTER)
        self.find("#changed", "was deleted")
        self.await_texts("#run:not([hidden])")

    def test_a_failed_run_is_retried(self):
        self.ask("bill:1", "start", {"input": MARKUP})
        self.open("actor/bill:1")
        self.find("#run-error", f"FAILED_PRECONDITION: {MARKUP} (FailedPreconditionError)")
        self.check_appearance("workflow-failed")
        self.find("#from-entry").send_keys("7", Keys.ENTER)
        self.find("#repeat-now").click()
        self.find("#run-outcome.bad", "has no entry 7")
        self.find("#from-entry").clear()
        self.find("#retry").send_keys(Keys.ENTER)
        self.await_texts("#run-result", '"paid"')

    def test_a_parent_and_its_child_lead_to_each_other(self):
        self.ask("trip:1", "start", {"input": MARKUP})
        self.open("actor/trip:1")
        self.find("#run-progress", "<img src=x")
        self.check_appearance("workflow-parent")
        self.find("#run-waits a", "order:leg").click()
        self.find("#run-parent a", "trip:1")
        self.find("#signal-name").send_keys("approve", Keys.ENTER)
        self.await_texts("#run-result", "[{},true]")

    def test_the_runs_that_need_an_operator_are_found(self):
        for run, order in ("failed", {}), ("open", {}), (MARKUP, {"outage": MARKUP}):
            self.ask("order:" + run, "start", {"input": order})
        self.ask("order:failed", "signal", {"name": "approve", "value": "no"})
        self.open("virtual")
        self.find("#types tr", "order workflow")
        self.open("type/order")
        self.await_texts("#runs [data-label=Status]", "running", "failed", "running")
        self.find("#runs [data-label=Error]", MARKUP)
        self.check_appearance("workflow-runs")
        expected = {"completed": [], "stuck": [MARKUP], "running": [MARKUP, "open"], "failed": ["failed"]}
        for status, runs in expected.items():
            Select(self.find("#run-status")).select_by_visible_text(status)
            self.await_texts("#runs [data-label=ID]", *runs)
        self.find("#runs [data-label=Error]", "not approved")
        self.find("#runs a", "failed").click()
        self.find("#run-error", "not approved")
        self.open("type/order")
        self.find("#run-id").send_keys("open", Keys.ENTER)
        self.find("#run-waits li", "The signal approve")
        self.assert_no_complaints()

    def test_a_retrying_step_and_a_missing_worker_are_shown(self):
        # The ID of the first run's step is hashed.
        for run in "order:" + "x" * 250, "order:17":
            self.ask(run, "start", {"input": {"outage": MARKUP}})
            self.open("actor/" + run)
            self.find("#actor h2", run)
            self.assertRegex(self.find("#run-waits li", MARKUP).text, r"^The step shop.charge. Attempt \d+, last error")
        self.check_appearance("workflow-retry")
        self.worker.terminate()
        self.find("#run-waits li", "A worker. None hosts this workflow.")
        self.find("#run-waits a", "shop.charge").click()
        self.find("#held-up", MARKUP)

    def test_any_other_state_is_shown_only_as_json(self):
        run = {"workflow": 1, "status": "running"}
        flaws = [{"workflow": 2}, {"status": 5}, {"log": 7}, {"log": [None]}, {"signals": [{}]}]
        for i, flaw in enumerate(flaws):
            self.ask(f"store:{i}", "put", {**run, **flaw, "case": i})
            self.open(f"actor/store:{i}")
            self.find("#state", f'"case": {i}')
            self.assertEqual(self.texts("#run:not([hidden])"), ())
        self.assert_no_complaints()


class StatePoolTest(DataCase):
    def create(self, name, document):
        pools = state_pools_pb2_grpc.StatePoolServiceStub(self.n1.channel)
        pools.CreateStatePool(state_pools_pb2.CreateStatePoolRequest(pool=name, quota_bytes=8 << 20))
        for key, value in document.items():
            operation = {"path": [key], "set_json": json.dumps(value)}
            pools.UpdateState(state_pools_pb2.UpdateStateRequest(pool=name, operations=[operation]))

    def test_a_document_is_opened_key_by_key(self):
        self.create(MARKUP, {MARKUP: {"": LARGEST}, "text": MARKUP})
        self.open("messaging")
        self.find("#state-pools a", MARKUP).click()
        self.find("#document pre", f'"": {LARGEST}')
        self.check_appearance("pool")
        self.find("#document li a", MARKUP).click()
        self.find("#document li a", '""').click()
        self.await_texts("#document pre", str(LARGEST))
        self.browser.refresh()
        self.await_texts("#document pre", str(LARGEST))
        self.browser.back()
        self.await_texts("#document li", '""')
        self.browser.get(self.browser.current_url + "&path=missing")
        self.find("#document", "has no value at this path")
        self.assert_no_complaints()

    def test_a_document_that_is_too_large_for_one_read_is_reached_through_its_keys(self):
        document = {f"k{i:03}": "x" * 18_000 for i in range(130)}
        self.create("large", document)
        self.open("pool/large")
        self.find("#document .warn", "Not shown")
        self.check_appearance("large-pool")
        listed = list(self.texts("#document li"))
        self.assertLessEqual(len(listed), 100)
        while "Next page" in self.texts(".pager a"):
            self.find(".pager a", "Next page").click()
            listed.extend(node.wait_until("further keys", lambda: set(self.texts("#document li")).difference(listed)))
        self.assertCountEqual(listed, map(json.dumps, document))
        self.find("#document li a").click()
        self.await_texts("#document pre", json.dumps("x" * 18_000))


class KeyspaceTest(DataCase):
    def test_keys_are_searched_paged_and_opened(self):
        etcd = etcd_api.connect(self, self.n1)
        pods = [f"pods/{i:03}" for i in range(120)]
        etcd.Txn(success=[{"request_put": {"key": key.encode()}} for key in pods])
        etcd.Put(key=MARKUP.encode(), value=MARKUP.encode(), lease=etcd.LeaseGrant(ID=LARGEST, TTL=3600).ID)
        etcd.Put(key=b"\0\xff", value=b"k8s\0\xfe")
        self.open("keyspaces")
        self.find("#etcd-keyspaces a", "default").click()
        self.await_texts("#etcd-keys td a", r"\x00\xff", MARKUP, *pods[:98])
        self.check_appearance("keyspace")
        self.find("#etcd-keys td a", MARKUP).click()
        self.await_texts("#etcd-key dd", "1", "3", "3", f"{LARGEST:x}")
        self.browser.refresh()
        self.await_texts("#etcd-key pre", MARKUP)
        self.check_appearance("etcd-key")
        self.browser.back()
        self.find("#etcd-keys td a", "xff").click()
        self.await_texts("#etcd-key pre", r"k8s\x00\xfe")
        self.browser.back()
        self.find("#prefix").send_keys("pods/", Keys.ENTER)
        self.await_texts("#etcd-keys td a", *pods[:100])
        self.find(".pager a", "Next page").click()
        self.await_texts("#etcd-keys td a", *pods[100:])
        self.browser.refresh()
        self.await_texts("#etcd-keys td a", *pods[100:])
        self.assert_no_complaints()
        self.open("keyspace/typo")
        self.find("#etcd-keys .bad", "there is no keyspace typo")


class AddressTest(DataCase):
    def await_editor(self, value):
        """Waits until the editor has this value, or is closed for None."""
        script = "return document.querySelector('#editor:not([hidden]) #value')?.value"
        node.wait_until(f"the editor has {value}", lambda: self.browser.execute_script(script) == value)

    def test_an_open_key_survives_reload_and_back(self):
        self.n1.kv.Set(kv_pb2.SetRequest(key=MARKUP.encode(), value=b"first"))
        self.n1.kv.Set(kv_pb2.SetRequest(key=MARKUP.encode() + b"\xff", value=b"second"))
        self.open("keys/" + urllib.parse.quote(MARKUP))
        self.find("#found button").click()
        self.await_editor("first")
        self.find("#found button", "xff").click()
        self.await_editor("second")
        self.browser.refresh()
        self.await_editor("second")
        self.browser.back()
        self.await_editor("first")
        self.browser.back()
        self.await_editor(None)
        self.browser.forward()
        self.await_editor("first")

        self.find("#value").send_keys(Keys.END, " draft")
        self.find("a[href='#members']").click()
        self.find("#members")
        self.browser.back()
        self.find("#save").click()
        self.find("#result", "Saved")
        self.await_editor("first draft")
        self.assert_no_complaints()

    def test_the_address_follows_a_key_that_is_created_and_deleted(self):
        # A question mark that begins no parameter stays a part of the prefix.
        self.open("keys/why?not")
        self.find("#new").click()
        self.find("#value").send_keys("because")
        self.find("#save").click()
        self.find("#result", "Saved")
        self.assertEqual(self.browser.current_url, self.page + "#keys/why%3Fnot?key=why%3Fnot")
        self.find("#delete").click()
        self.find("#delete-now").click()
        self.find("#outcomes", "was deleted")
        self.assertEqual(self.browser.current_url, self.page + "#keys/why%3Fnot")
        self.browser.back()
        self.find("#editor .bad", "does not exist")
        self.await_editor(None)

    def test_an_open_actor_survives_reload_and_back(self):
        name = "counter:" + MARKUP
        self.n1.actors.Ask(actor_pb2.Call(actor=name, message="Add", json='{"n": 41}'), timeout=node.DEADLINE)
        self.open("type/counter")
        self.find("#names a", name).click()
        self.find("#actor h2", name)
        self.browser.refresh()
        self.find("#state", '"value": "41"')
        self.browser.back()
        self.find("#names a", name)
        self.assert_no_complaints()


class PermissionTest(LoginCase):
    def setUp(self):
        super().setUp()
        self.admin(self.n1, "topic", "create", "log")
        self.admin(self.n1, "topic", "append", "log", "secret")
        pools = state_pools_pb2_grpc.StatePoolServiceStub(self.n1.channel)
        pools.CreateStatePool(state_pools_pb2.CreateStatePoolRequest(pool="doc", initial_json='{"a": "secret"}'))
        self.admin(self.n1, "keyspace", "create", "blue")
        self.admin(self.n1, "set", "a", "secret")

    def test_the_monitor_permission_shows_no_data(self):
        self.browser.get(self.page + "#topic/log")
        self.log_in(self.user("alice", "--monitor"))
        self.find("#consumers", "No consumers.")
        for address, denial in (
            ("topic/log", "may not subscribe"),
            ("pool/doc", "may not use the pool"),
            ("topic/log?record=1", "may not subscribe"),
            ("keyspace/blue", "may not read the keyspace"),
            ("keys/?key=a", "may not read"),
        ):
            self.open(address)
            self.find("main .bad", "user alice " + denial)
            self.assertNotIn("secret", self.browser.page_source)
        self.assertEqual(self.texts("#value"), ())

    def test_a_user_without_the_monitor_permission_opens_what_is_granted(self):
        token = self.user("bob", "--subscribe=log", "--pool=doc")
        self.admin(self.n1, "auth", "user", "grant", "bob", "--keyspace=blue:read")
        node.wait_until("the grant is in force", lambda: b"blue" in self.https("/api/v1/whoami", token=token)[2])
        self.browser.get(self.page + "#topic/log?record=1")
        self.log_in(token)
        self.await_texts("#record pre", "secret")
        self.find("#pages a", "Messaging").click()
        self.find("#wanted").send_keys("doc")
        self.find("#by-name button", "Open state pool").click()
        self.find("#document pre", "secret")
        self.open("keyspaces")
        self.find("#keyspaces a", "blue").click()
        self.find("#etcd-keys", "0 keys")
        self.open("keyspace/default")
        self.find("#etcd-keys .bad", "user bob may not read the keyspace")


if __name__ == "__main__":
    claims.main()
