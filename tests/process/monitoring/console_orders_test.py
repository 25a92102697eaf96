"""The console in Chromium, for a cluster that runs the Python order service.

With TROUPE_SCREENSHOTS=DIR the pictures for the manual are kept there; docs/images/ has them.

  bazel test --config=opt --nocache_test_results --test_filter='AppearanceTest.*' \\
    --test_env=TROUPE_SCREENSHOTS=$PWD/docs/images --sandbox_writable_path=$PWD/docs/images \\
    //tests/process:console_orders_test
"""

import json
import os
import random
import subprocess
import sys
import threading
import time
import urllib.parse

import claims
import grpc
import node
import python_worker
from browser_case import CONTRAST, POOR_CONTRASTS, BrowserCase
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys
from troupe.kv.v1 import coordination_pb2, coordination_pb2_grpc, kv_pb2
from troupe.messaging.v1 import durable_topics_pb2, durable_topics_pb2_grpc

TRACE = "4bf92f3577b34da6a3ce929d0e0e4736"
# The pages behind the keys 1 to 9.
SHORTCUTS = ["overview", "virtual", "keys", "messaging", "locks", "traces", "events", "members", "actors"]
IN_THE_MANUAL = ["overview", "type", "actor", "keys", "trace", "shards"]
TYPO = """
@worker.actor("typo", state=0)
class Typo:
    def run(self, ctx):
        ctx.send("stock:book", "restok", 1)
        ctx.send("stock:book", "restock", 5)
"""


class OrderServiceCase(BrowserCase):
    def start_worker(self):
        log = os.path.join(self.directory, "orders.log")
        environment = node.clean_environment(
            TROUPE_ENDPOINT=self.n1.address, PYTHONPATH=os.path.join(node.RUNFILES, "clients/python")
        )
        with open(log, "w") as output:
            worker = subprocess.Popen(
                [sys.executable, "-B", os.path.join(node.RUNFILES, "clients/examples/orders/python/orders.py")],
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
            )
        self.addCleanup(worker.wait)
        self.addCleanup(worker.kill)
        node.wait_until("the worker is ready", lambda: "ready" in node.read_text(log) or worker.poll() is not None)
        self.assertIsNone(worker.poll(), node.read_text(log))
        return worker

    def call(self, actor, message, argument=None, tell=False, **headers):
        path = f"/v1/actors/{urllib.parse.quote(actor)}/{message}?tell={json.dumps(tell)}"
        status, _, body = self.n1.http(path, "POST", None if argument is None else json.dumps(argument), **headers)
        self.assertEqual(status, 202 if tell else 200, body)
        return json.loads(body)

    def await_status(self, order, status):
        node.wait_until(f"{order} is {status}", lambda: self.call(order, "get")["status"] == status)

    def place(self, order, item="book", **headers):
        self.call(order, "place", {"item": item, "quantity": 1, "cents": 1999}, **headers)
        self.await_status(order, "reserved")


class OperationTest(OrderServiceCase):
    def setUp(self):
        super().setUp()
        self.n1 = self.start_node("--shards=4")
        self.worker = self.start_worker()
        self.call("stock:book", "restock", 10)
        self.start_browser()
        self.page = f"http://{self.n1.http_address}/"

    def await_order_type(self, workers, backlog, dead_letters):
        def cell(label):
            return self.texts(f"#types tr:has([href='#type/order']) [data-label='{label}']")

        node.wait_until(
            f"order has {workers} workers, a backlog of {backlog} and {dead_letters} dead letters",
            lambda: cell("Workers") + cell("Backlog") + cell("Dead letters") == (workers, backlog, dead_letters),
        )

    def test_a_stopped_worker_leaves_a_backlog_and_a_dead_letter_is_replayed_from_the_page(self):
        self.open("overview")
        self.await_order_type("1", "0", "0")
        self.find("#health", "Healthy")
        for order in ("order:1", "order:2", "order:3"):
            self.place(order)
        self.call("order:1", "ship", tell=True)  # it is not paid yet
        self.await_order_type("1", "0", "1")

        self.worker.terminate()
        self.assertEqual(self.worker.wait(node.DEADLINE), 0)
        for order in ("order:1", "order:2"):
            self.call(order, "pay", {"card": "visa"}, tell=True)
        self.await_order_type("0", "2", "1")
        self.find("#status-warnings", "worker")
        self.find("#health", "warning")
        self.assertEqual(self.n1.http("/readyz")[0], 200)
        self.assertEqual(self.n1.api("status")["health"], "HEALTH_OK")
        self.keep_picture("no-worker", "overview")
        self.find("#status-warnings a", "order").click()
        self.find("#no-worker")
        self.await_texts("#names [data-label=Backlog]", "1", "1", "0")
        self.keep_picture("no-worker", "type")
        self.find("#names a", "order:2").click()
        self.find("#state", '"status": "reserved"')
        self.find("#reminders", "expiry")
        self.find("#queues", "Inbox 1")

        self.start_worker()
        self.find("#state", '"status": "paid"')
        self.await_status("order:1", "paid")
        self.browser.back()
        self.find("#dead-letters tr", "order:1 is reserved, not paid")
        self.find("#dead-letters tr button", "Replay").send_keys(Keys.ENTER)
        self.find("#replayed", "Replayed 1 dead letter.")
        self.await_status("order:1", "shipped")
        self.open("overview")
        self.await_order_type("1", "0", "0")
        self.find("#health", "Healthy")
        self.assert_no_complaints()

    def test_a_message_that_blocks_an_inbox_is_skipped_from_the_page(self):
        python_worker.start(self, self.n1, TYPO)
        self.call("typo:a", "run")
        self.open("overview")
        self.find("#status-warnings", "1 blocked inbox")
        self.find("#status-warnings a", "stock").click()
        self.find("#names", "Blocked.")
        self.find("#names a", "stock:book").click()
        self.find("#held-up", "blocked by restok")
        self.keep_picture("blocked", "actor")
        self.find("#held-up button").click()
        self.find("#skip-now").click()
        self.find("#changed", "is now a dead letter")
        self.find("#state", '"available": 15')
        self.find("#dead-letters tr", "skipped by an operator")
        self.assert_no_complaints()

    def test_the_dead_letters_of_a_type_are_discarded_after_a_question(self):
        for order in ("order:1", "order:2"):
            self.call(order, "ship", tell=True)
        self.open("type/order")
        self.await_texts("#dead-letters td:first-child", "order:1", "order:2")
        self.find("#dead-letters button", "Discard all").click()
        self.find("dialog button", "Cancel").send_keys(Keys.ESCAPE)
        self.find("#dead-letters button", "Discard all").click()
        self.find("#discard-now").click()
        self.find("#replayed", "Discarded 2 dead letters.")
        self.find("#dead-letters", "No dead letters.")
        self.assert_no_complaints()

    def test_an_actor_is_called_traced_and_deleted_and_its_type_forgotten(self):
        name = "stock:<img src=x>/../é?#%"
        large = 2**63 - 1
        self.open("virtual")
        self.find("#wanted").send_keys(name, Keys.ENTER)
        self.find("#actor h2", name)
        self.find("#call .chips button", "restock").click()
        self.find("#argument").send_keys(str(large))
        self.find("#idempotency-key").send_keys("größe")
        self.find("#ask").click()
        self.find("#reply", f'"available": {large}')
        self.find("#state", f'"available": {large}')
        self.assertEqual(self.call(name, "restock", large, Idempotency_Key="größe".encode()), {"available": large})
        self.find("#outcome a", "Trace").click()
        self.find("#spans", "actor.turn")
        self.browser.back()
        self.assertEqual(self.browser.find_elements(By.CSS_SELECTOR, "main img"), [])
        self.assert_no_complaints()

        self.find("#idempotency-key").clear()
        self.find("#argument").clear()
        self.find("#argument").send_keys("-1")
        self.find("#ask").click()
        self.find("#outcome", "INVALID_ARGUMENT")
        self.find("#outcome", "the message was delivered")
        self.find("#delete").click()
        self.find("#question", name)
        self.find("#delete-now").click()
        self.find("#state", "No state is stored.")
        self.find("#argument").clear()
        self.find("#argument").send_keys("5")
        self.find("#tell").click()
        self.find("#state", '"available": 5')

        self.worker.terminate()
        self.open("type/payment")
        self.find("#no-worker button", "Forget").click()
        self.find("#forget-now").click()
        self.await_texts("#types td:first-child", "order", "stock", "counter")


class LostQuorumTest(OrderServiceCase):
    def test_a_type_whose_worker_is_out_of_reach_is_not_called_unused(self) -> None:
        self.n1, n2, n3 = self.start_cluster(3)
        self.start_worker()
        self.call("stock:book", "restock", 10)
        self.start_browser()
        self.page = f"http://{n3.http_address}/"
        self.open("type/payment")
        self.find("#workers", "n1")
        self.n1.kill()
        n2.kill()
        self.find("#workers-unknown", "n1, n2")
        self.assertEqual(self.browser.find_elements(By.CSS_SELECTOR, "#no-worker, #forget"), [])


class SizeTest(BrowserCase):
    def test_memory_is_shown_in_the_units_in_which_it_was_set(self) -> None:
        self.start_browser()
        for name, setting, shown in ("a", "512MiB", "MiB of 512 MiB"), ("b", "2GB", "MB of 2 GB"):
            self.page = f"http://{self.start_node('--memory=' + setting, name=name).http_address}/"
            self.open("overview")
            self.find("[data-label=Memory]", shown)


class AppearanceTest(OrderServiceCase):
    def setUp(self):
        super().setUp()
        self.n1, self.n2, _ = self.start_cluster()
        self.await_copies(self.n1)
        self.start_worker()
        self.start_browser()
        self.page = f"http://{self.n1.http_address}/"

    def keep_busy(self):
        """Lets clients use keys and actors until the test is over, at a pace that changes."""
        over = threading.Event()
        chance = random.Random(1)

        def work():
            while not over.wait(0.01 + time.time() % 47 / 1000):
                key = b"user:%d" % min(chance.randrange(300), chance.randrange(300))
                try:
                    self.n2.kv.Get(kv_pb2.GetRequest(key=key), timeout=5)
                except grpc.RpcError:
                    pass  # there is no such key
                if chance.random() < 0.3:
                    self.n1.kv.Set(kv_pb2.SetRequest(key=key, value=b"%d" % chance.randrange(1000)), timeout=30)
                if chance.random() < 0.3:
                    self.call("stock:" + chance.choice(("book", "lamp", "mug")), "restock", 1)
                    self.call(f"order:{chance.randint(1001, 1006)}", "get")

        worker = threading.Thread(target=work)
        worker.start()
        self.addCleanup(worker.join)
        self.addCleanup(over.set)

    def fill(self):
        """Returns the ID of a lease that holds a lock."""
        for item in ("book", "lamp", "mug"):
            self.call("stock:" + item, "restock", 40)
        self.place("order:1001", traceparent=f"00-{TRACE}-00f067aa0ba902b7-01")
        for number, item in enumerate(("lamp", "mug", "book", "mug", "lamp"), 1002):
            self.place(f"order:{number}", item)
        for order, card in (("order:1001", "visa"), ("order:1002", "visa"), ("order:1003", "declined")):
            self.call(order, "pay", {"card": card})
        self.call("order:1004", "ship", tell=True)
        for key in ("db/host", "db/port", "features/checkout", "mail/sender", "currency", "limits", "motd"):
            self.n1.kv.Set(kv_pb2.SetRequest(key=b"shop/" + key.encode(), value=b'{"items_per_order": 20}'))
        topics = durable_topics_pb2_grpc.DurableTopicServiceStub(self.n1.channel)
        topics.CreateTopic(durable_topics_pb2.CreateTopicRequest(topic="shipments", max_age_ms=86_400_000))
        topics.Append(durable_topics_pb2.AppendRequest(topic="shipments", messages=[{"data": b"order:1"}] * 40))
        leases = coordination_pb2_grpc.LeaseServiceStub(self.n1.channel)
        ids = [leases.Grant(coordination_pb2.GrantLeaseRequest(ttl_ms=3_600_000)).lease for _ in range(2)]
        for lease in ids:
            request = coordination_pb2.AcquireLockRequest(name=b"invoicing", lease=lease, value=b"10.0.0.7:8080")
            coordination_pb2_grpc.LockServiceStub(self.n1.channel).Acquire(request)
        return f"{ids[0]:016x}"

    def look_at(self, address, css, text):
        self.set_size(1280)
        self.open(address)
        found = self.find(css, text)
        if address.startswith(("shards", "keys")):
            found.click()
            self.find("#shard" if address == "shards" else "#value")
        if address.startswith("actor/"):
            self.find("#call .chips button", "pay").click()
            self.find("#argument").send_keys('{"card": "visa"}')

    def keep_whole_picture(self, page, width, variant):
        height = self.browser.execute_script("return Math.ceil(document.body.getBoundingClientRect().height)")
        self.set_size(width, min(height, 2400))
        self.keep_picture(page, variant)
        if os.environ.get("TROUPE_SCREENSHOTS") and page in IN_THE_MANUAL and variant != "phone":
            self.keep_picture(page, variant, os.environ["TROUPE_SCREENSHOTS"])
        self.set_size(width)

    def test_every_page_is_whole_in_both_themes_and_on_a_phone(self):
        lease = self.fill()
        self.keep_busy()
        if os.environ.get("TROUPE_SCREENSHOTS"):
            time.sleep(100)  # for curves that show something

        def periods():
            return min(len(each["history"]) for each in self.n1.api("nodes?history_seconds=60")["nodes"])

        node.wait_until("each node has a history", lambda: time.sleep(0.5) or periods() >= 2)
        self.open("overview")
        # The first curve that has a line at all has both periods.
        lines = "return document.querySelector('#load .curve').getAttribute('d').split('L').length - 1"
        self.assertGreaterEqual(node.wait_until("a curve is drawn", lambda: self.browser.execute_script(lines)), 2)
        for number, page in enumerate(SHORTCUTS, 1):
            self.browser.find_element(By.TAG_NAME, "body").send_keys(str(number))
            self.find(f"#main > #{page} section")

        pages = [
            ("overview", "#types tr", "order"),
            ("virtual", "#types tr", "payment"),
            ("type/order", "#dead-letters", "not paid"),
            ("actor/order:1004", "#dead-letters", "not paid"),
            ("keys/shop/", "#found button", "limits"),
            ("messaging", "#topics", "1 d"),
            ("locks", "#held", "10.0.0.7:8080"),
            ("leases", "#leases a", lease),
            ("lease/" + lease, "#lease", "{invoicing}/lock/" + lease),
            ("traces", "#recent", "order:1001"),
            ("trace/" + TRACE, "#spans", "stock:book"),
            ("events", "#events .fold", "election"),
            ("members", "#members", "n3"),
            ("shards", "#heat button", ""),
            ("placement", "#placed", "n3"),
            ("config", "#config", "flag --name"),
            ("actors", "#trees", "n3"),
        ]
        for address, css, text in pages:
            with self.subTest(address=address):
                self.look_at(address, css, text)
                node.wait_until("all is loaded", lambda: "Loading…" not in self.texts("main")[0])
                for width, theme, variant in (
                    (1280, "dark", "dark"),
                    (1280, "light", "light"),
                    (360, "light", "phone"),
                ):
                    self.set_size(width)
                    self.set_theme(theme)
                    self.assertEqual(self.browser.execute_script(POOR_CONTRASTS, CONTRAST), [], variant)
                    self.keep_whole_picture(address.split("/")[0], width, variant)
                    self.assert_nothing_is_cut_off(width)
        self.assert_no_complaints()


if __name__ == "__main__":
    claims.main()
