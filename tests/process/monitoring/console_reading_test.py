"""Reading in the console, in Chromium: ordinary data is legible, and old or partial data does not pass for current."""

import json
import os
import re

import claims
import grpc
import node
import python_worker
from browser_case import CONTRAST, POOR_CONTRASTS, BrowserCase
from linked_case import MARKUP, SLOW_ROUND_TRIP, DirectCase, RemoteCase, SharedCases
from selenium.webdriver.common.keys import Keys
from troupe.actor.v1 import actor_pb2
from troupe.kv.v1 import kv_pb2
from troupe.messaging.v1 import durable_topics_pb2 as topics_pb2
from troupe.messaging.v1 import durable_topics_pb2_grpc

WINDOWS_TEXT = f"größe\r\n{MARKUP}\r\n"
STORE = """
@worker.actor("store", state=0)
class Store:
    def put(self, ctx, state):
        ctx.state = state
        ctx.remind("tick", "put", 0, every=3630)
"""
# The names whose text is wider than their place in the grid of shards.
CLIPPED_NAMES = """
const names = [...document.querySelectorAll('#heat .node')];
return names.filter((each) => each.scrollWidth > each.clientWidth).map((each) => each.textContent);
"""


class SharedReading(SharedCases):
    def test_a_key_is_text_with_a_size_and_a_download(self) -> None:
        self.put("app/a", WINDOWS_TEXT)
        self.open("keys/app/?key=app/a")
        self.await_field("#value", WINDOWS_TEXT.replace("\r", ""))
        self.find("#editor .value-notes", "22 bytes")
        self.assertEqual(self.download("#editor button", "value.bin"), WINDOWS_TEXT.encode())

    def test_spaces_in_names_can_be_seen(self) -> None:
        for name in " ", "a  b", "a b", "a b ":
            self.put("app/" + name, f"of [{name}]")
        self.open("keys/app/")
        self.await_texts("#found li", " ", "a  b", "a b", "a b ")
        marks = [len(self.texts(f"#found li:nth-child({row}) .space")) for row in range(1, 5)]
        self.assertEqual(marks, [1, 2, 0, 1])
        self.find("#found button").click()
        self.await_field("#value", "of [ ]")
        self.keep_picture("spaces", "light")

    def test_a_page_says_that_it_is_stale_and_recovers(self) -> None:
        self.add("counter:a", 1)
        self.open("actor/counter:a")
        self.find("#state", '"value": "1"')
        self.set_size(1280, 300)
        self.browser.execute_script("scrollTo(0, 10000)")
        with self.link_is_cut():
            self.await_in_view("#offline", "stale")
            self.find("#summary .freshness", "This is the state of")
            self.assertNotIn("Failed to fetch", self.texts("body")[0])
            self.assertEqual(self.browser.execute_script(POOR_CONTRASTS, CONTRAST), [])
            self.keep_picture("stale", "light")
            self.add("counter:a", 1)
        self.find("#state", '"value": "2"')
        self.await_texts(".stale, #offline:not([hidden])")

    def test_a_failed_search_shows_no_keys_of_the_previous_folder(self) -> None:
        self.put("app/a/1", "")
        self.put("app/b/2", "")
        self.open("keys/app/a/")
        self.await_texts("#found li", "1")
        with self.link_is_cut():
            self.find("#prefix").send_keys(Keys.END, Keys.BACKSPACE * 2, "b/", Keys.ENTER)
            self.find("#keys .bad")
            self.assertEqual(self.texts("#found li"), ())
        self.await_texts("#found li", "2")


class ReadingTest(SharedReading, DirectCase):
    def test_the_console_connects_over_a_slow_link(self) -> None:
        self.link.round_trip = SLOW_ROUND_TRIP
        self.open("overview")
        self.find("#sentence", "Healthy")
        self.await_texts("#offline:not([hidden])")

    def test_the_health_is_unknown_while_the_node_is_unreachable(self) -> None:
        self.open("overview")
        self.find("#sentence .good", "Healthy")
        with self.link_is_cut():
            self.find("#sentence", "Unknown")
            self.assertEqual(self.texts("#sentence .good"), ())
        self.find("#sentence .good", "Healthy")
        # A node that hangs closes no connection.
        self.n1.pause()
        self.find("#sentence", "Unknown")
        self.n1.resume()
        self.await_texts("#offline:not([hidden])")

    def test_pages_that_were_opened_during_an_outage_load_after_it(self) -> None:
        self.open("overview")
        for address, text in ("config", "flag --name"), ("trace/" + "1" * 32, "No node has a span"):
            with self.link_is_cut():
                self.open(address)
                self.find("main .bad", "The node did not answer")
            self.find("main", text)

    def test_a_watched_list_shows_a_new_ttl(self) -> None:
        self.put("a", "", ttl_ms=7_200_000)
        self.open("keys")
        self.find("#live-toggle").click()
        self.find("#live[data-state=live]")
        self.find("#found li", "TTL 1 h 59 min")
        self.put("a", "", ttl_ms=3 * 86_400_000)
        self.find("#found li", "TTL 2 d 23 h")

    def test_a_key_that_is_gone_is_reported_in_view(self) -> None:
        for i in range(90):
            self.put(f"k{i:02}", "")
        self.open("keys")
        last = self.find("#found li:last-child button", "k89")
        self.n1.kv.Delete(kv_pb2.DeleteRequest(key=b"k89"))
        last.click()
        self.await_in_view(".bad", "does not exist")

    def test_a_large_state_can_be_read_whole_and_a_period_is_exact(self) -> None:
        python_worker.start(self, self.n1, STORE)
        state = {"notes": "x" * 42_000, "last": MARKUP}
        self.open("actor/store:a")
        # The download must be that of the state which a refresh has brought.
        for each in {"notes": "y" * 42_000}, state:
            self.n1.actors.Ask(actor_pb2.Call(actor="store:a", message="put", json=json.dumps(each)))
            self.find("#state pre", each["notes"][:9])
        self.assertEqual(json.loads(self.download("#state button", "state.json")), state)
        self.find("#state button", "Show all").click()
        self.find("dialog pre", f'"last": "{MARKUP}"')
        self.await_texts("#reminders [data-label=Repeats]", "every 1 h 30 s")

    def test_a_topic_shows_text_losses_and_the_next_message_of_a_consumer(self) -> None:
        topics = durable_topics_pb2_grpc.DurableTopicServiceStub(self.n1.channel)
        topics.CreateTopic(topics_pb2.CreateTopicRequest(topic="log", max_messages=5))
        for i in range(30):
            topics.CommitCursor(topics_pb2.CommitCursorRequest(topic="log", consumer=f"c{i}", next=1))
        for _ in range(12):
            topics.Append(topics_pb2.AppendRequest(topic="log", messages=[{"data": WINDOWS_TEXT.encode()}]))
        self.open("messaging")
        self.await_texts("#topics tr:first-child [data-label=Lost]", "7")
        self.open("topic/log")
        self.find("#consumers td a").click()
        self.find("#records", "before 8")
        self.find("#consumers td a")
        self.await_in_view("#records td code", "größe")
        self.assertNotRegex(self.find("main").text, "(?i)record")
        self.find("#records td a", "8").click()
        self.await_texts("#record pre", WINDOWS_TEXT)


class RemoteReadingTest(SharedReading, RemoteCase):
    def test_a_monitor_connects_and_is_told_of_stale_data(self) -> None:
        self.admin(self.n1, "auth", "user", "grant", "alice", "--role=monitor")
        self.find("#health", "Healthy")
        self.open("overview")
        with self.link_is_cut():
            self.find("#sentence", "Unknown")
            self.await_in_view("#offline", "stale")
        self.find("#sentence .good", "Healthy")


class ClusterTest(BrowserCase):
    def test_long_names_are_whole_and_memory_has_one_unit(self) -> None:
        self.page = f"http://{self.start_node('--memory=512MiB', name='troupe-prod-eu-1').http_address}/"
        self.start_browser()
        self.open("shards")
        for width in 360, 1280:
            self.set_size(width)
            self.find("#heat .node", "troupe-prod-eu-1")
            self.assertEqual(self.browser.execute_script(CLIPPED_NAMES), [])
            self.assert_nothing_is_cut_off(width)
        self.open("overview")
        self.find("[data-label=Memory]", "MiB of")
        table, chart = self.texts("#nodes [data-label=Memory], #nodes .chart:last-child .key")
        self.assertEqual(chart, "troupe-prod-eu-1 " + table.split(" of ")[0])

    def test_the_outage_of_the_serving_node_shows_in_events_members_and_traces(self) -> None:
        n1, n2, _ = self.start_cluster()
        self.await_copies(n1)

        def trace_beyond_n1() -> str | None:
            trace = os.urandom(16).hex()
            n1.http("/v1/kv/" + trace, "PUT", "", traceparent=f"00-{trace}-00f067aa0ba902b7-01")
            return trace if any(span["node"] != "n1" for span in n1.api("trace?trace_id=" + trace)["spans"]) else None

        trace = node.wait_until("another node takes part in a request", trace_beyond_n1)
        self.start_browser()
        self.page = f"http://{n1.http_address}/"
        self.open(f"trace/{trace}")
        self.find("#spans", "PUT")
        self.assertEqual(self.texts("#incomplete"), ())
        n1.kill()
        node.wait_until("n1 is dead", lambda: n2.members()["n1"] == "DEAD")
        n1.start("--http=" + n1.http_address, listen=n1.address)
        self.open("events")
        self.find("#kind").send_keys("membership")
        self.find("#events td", "is dead")
        self.open("members")
        self.find("#members td", "is dead")
        self.find(".timeline .trouble")
        self.open(f"trace/{trace}")
        self.find("#incomplete", "This trace is incomplete")

    def test_an_error_names_its_cause_once(self) -> None:
        n1, n2, n3 = self.start_cluster(flags=["--shards=1"])
        self.await_copies(n1)
        self.start_browser()
        self.page = f"http://{n1.http_address}/"
        n2.kill()
        n3.kill()
        self.open("keys")
        error = self.find("#keys .bad", "has no leader").text
        self.assertEqual(len(re.findall("has no leader", error)), 1, error)


class CppApplicationTest(BrowserCase):
    def start_application(self, program: str) -> node.Node:
        started = self.start_node("--shards=1", program=os.path.join(node.RUNFILES, program))
        self.start_browser()
        self.page = f"http://{started.http_address}/"
        return started

    def test_the_restarts_of_an_actor_are_shown_with_their_cause(self) -> None:
        application = self.start_application("tests/process/fragile_app")
        for _ in range(2):
            with self.assertRaises(grpc.RpcError):
                application.actors.Ask(actor_pb2.Call(actor="fragile", message="Add"), timeout=node.DEADLINE)
        self.open("actors")
        self.find("#search").send_keys("fragile")
        self.assertIn(MARKUP + " is no number", self.find("#trees .restarts", "2 restarts").text)
        self.open("events")
        self.find("#events td", MARKUP + " is no number")
        self.assertEqual(self.texts("img"), ())

    def test_the_journal_of_an_actor_is_paged(self) -> None:
        application = self.start_application("apps/examples/orders")
        for quantity in range(1, 26):
            restock = actor_pb2.Call(actor="stock:tea", message="Restock", json=json.dumps({"quantity": quantity}))
            application.actors.Ask(restock, timeout=node.DEADLINE)
        self.open("actor/stock:tea")
        self.find("#journal tbody tr:first-child", 'Restocked {"quantity":6}')
        self.find("#journal button", "Older").click()
        self.find("#journal tbody tr:first-child", 'Restocked {"quantity":1}')
        self.assert_no_complaints()


if __name__ == "__main__":
    claims.main()
