"""Changing things in the console, in Chromium: nothing happens twice, and no typed text or outcome is lost."""

import json
import socket

import claims
import node
import python_worker
from linked_case import MARKUP, DirectCase, RemoteCase, SharedCases
from selenium.webdriver.common.keys import Keys
from troupe.actor.v1 import actor_pb2, virtual_pb2, virtual_pb2_grpc
from troupe.kv.v1 import kv_pb2

LARGEST = 2**63 - 1
# An actor that is not durable, and has the counter's message.
TALLY = """
@worker.actor("tally")
class Tally:
    value = 0

    def Add(self, ctx, add):
        Tally.value += int(add["n"])
        return {"value": str(Tally.value)}
"""
HOPELESS = """
@worker.actor("job", state=0, retry=troupe.RetryPolicy(max_attempts=1))
class Job:
    count = 0

    def run(self, ctx):
        Job.count += 1
        raise troupe.FailedPreconditionError(f"run {Job.count}")

    def runs(self, ctx):
        return Job.count
"""
# ChromeDriver answers the browser's own question by itself, so a test can see only whether the page asks for it.
ASKS_BEFORE_UNLOAD = "return !dispatchEvent(new Event('beforeunload', {cancelable: true}))"


class SharedActions(SharedCases):
    def prepare_call(self, actor: str) -> None:
        self.open("actor/" + actor)
        self.find("#state")
        self.find("#message").send_keys("Add")
        self.find("#argument").send_keys('{"n":30}')

    def assert_counter(self, actor: str, value: int) -> None:
        idle = virtual_pb2.GetActorStatusRequest(actor=actor, wait_ms=20_000)
        virtual_pb2_grpc.VirtualActorServiceStub(self.n1.channel).GetActorStatus(idle, timeout=node.DEADLINE)
        self.assertEqual(json.loads(self.add(actor, 0)), {"value": str(value)})

    def give_up(self, actor: str) -> None:
        """Makes a dead letter of the failing message, without waiting for its retries."""
        service = virtual_pb2_grpc.VirtualActorServiceStub(self.n1.channel)
        describe = virtual_pb2.DescribeActorRequest(actor=actor)
        node.wait_until("the message has failed", lambda: service.DescribeActor(describe).inbox.failures)
        first = service.DescribeActor(describe).inbox.first_number
        service.ReplayDeadLetters(virtual_pb2.ReplayDeadLettersRequest(actor=actor, skip=first))

    def test_a_double_click_calls_once(self) -> None:
        self.prepare_call("counter:a")
        self.double_click("#ask")
        self.find("#outcome", "Replied")
        self.assert_counter("counter:a", 30)
        self.double_click("#tell")
        self.find("#outcome", "in the mailbox")
        self.assert_counter("counter:a", 60)

    def test_a_double_click_replays_one_dead_letter(self) -> None:
        self.add("counter:a", LARGEST)
        letters = [f'{{"n":"{n}"}}' for n in (1, 10, 100, 1000)]
        for letter in letters:
            self.n1.actors.Tell(actor_pb2.Call(actor="counter:a", message="Add", json=letter))
            self.give_up("counter:a")
        self.open("actor/counter:a")
        self.await_texts("#dead-letters .brief", *letters)
        self.add("counter:a", -LARGEST)
        self.double_click("#dead-letters tr button", "Replay")
        self.find("#replayed", "Replayed 1 dead letter.")
        self.assert_counter("counter:a", 1)
        self.await_texts("#dead-letters .brief", *letters[1:])

    def test_a_call_that_is_repeated_after_a_lost_response_is_applied_once(self) -> None:
        self.prepare_call("counter:a")
        self.lose_next_response()
        self.find("#ask").click()
        self.find("#outcome", "may have been delivered")
        self.find("#argument").send_keys(Keys.END)
        self.find("#ask").click()
        self.find("#outcome", "Replied")
        self.assert_counter("counter:a", 30)

    def test_a_running_call_disables_the_buttons_and_its_outcome_follows_the_user(self) -> None:
        self.prepare_call("counter:" + MARKUP)
        with self.response_is_held():
            self.find("#ask").click()
            self.find("#outcome", "Sending…")
            self.assertFalse(self.find("#tell").is_enabled())
            self.open("actor/counter:b")
        self.await_in_view("#outcomes p", f"counter:{MARKUP}: Replied")
        self.find("#outcomes", '{"value":"30"}')
        self.assertEqual(self.texts("#outcome"), ("",))


class ActionTest(SharedActions, DirectCase):
    def test_the_browsers_own_retry_on_a_broken_connection_is_applied_once(self) -> None:
        self.prepare_call("counter:a")
        self.link.blocked_content = b'{"value":"30"}'
        self.find("#ask").click()
        self.find("#outcome.good, #outcome.bad")
        self.assert_counter("counter:a", 30)

    def test_the_browsers_own_retry_does_not_reach_an_actor_that_is_not_durable(self) -> None:
        python_worker.start(self, self.n1, TALLY)
        self.prepare_call("tally:a")
        for button, response, value in ("#ask", b'"30"}', "30"), ("#tell", b"202 Accepted", "60"):
            self.link.blocked_content = response
            self.find(button).click()
            outcome = self.find("#outcome.good, #outcome.bad").text
            self.assertEqual(json.loads(self.add("tally:a", 0)), {"value": value})
            self.assertIn("may have been delivered", outcome)

    def test_the_browsers_own_retry_does_not_delete_what_an_actor_has_stored_since(self) -> None:
        self.add("counter:a", 7)
        self.open("actor/counter:a")
        self.find("#delete").click()
        self.link.blocked_content = b'{"deleted":true}'
        self.link.round_trip = 3  # so that the next call arrives before the browser's retry
        self.find("#delete-now").click()
        node.wait_until("the actor is deleted", lambda: json.loads(self.add("counter:a", 0)) == {"value": "0"})
        self.add("counter:a", 5)
        outcome = self.find("#changed.good, #changed.bad").text
        self.assert_counter("counter:a", 5)
        self.assertIn("may have been made", outcome)

    def test_the_browsers_own_retry_does_not_replay_a_letter_that_has_failed_again(self) -> None:
        python_worker.start(self, self.n1, HOPELESS)
        self.n1.actors.Tell(actor_pb2.Call(actor="job:a", message="run"))
        self.open("actor/job:a")
        self.find("#dead-letters tr", "run 1")
        self.link.blocked_content = b'{"count":1,'
        self.link.round_trip = 3  # so that the letter fails before the browser's retry arrives
        self.find("#dead-letters button", "Replay all").click()
        outcome = self.find("#replayed.good, #replayed.bad").text
        self.link.round_trip = 0
        self.assertEqual(self.n1.actors.Ask(actor_pb2.Call(actor="job:a", message="runs")).json, "2")
        self.assertIn("may have been made", outcome)

    def test_an_actor_that_is_not_durable_is_called(self) -> None:
        python_worker.start(self, self.n1, '@worker.actor("echo")\nclass Echo:\n  def Add(self, ctx, it): return it')
        self.prepare_call("echo:a")
        self.find("#ask").click()
        self.find("#reply", '"n": 30')

    def test_a_pasted_name_opens_the_actor_that_was_meant(self) -> None:
        self.add("counter:ada", 7)
        for page, field, name in ("virtual", "#wanted", "counter:ada "), ("type/counter", "#id-prefix", "counter:ada"):
            self.open(page)
            self.find(field).send_keys(name, Keys.ENTER)
            self.find("#state", '"value": "7"')
        self.open("actor/counter:ada%20")
        self.await_texts("#summary h2 .space", " ")

    def test_a_postponed_message_is_skipped(self) -> None:
        later = "raise troupe.RetryLaterError(3600, 'the bank is closed')"
        python_worker.start(self, self.n1, f'@worker.actor("job", state=0)\nclass Job:\n  def run(self, ctx): {later}')
        self.n1.actors.Tell(actor_pb2.Call(actor="job:a", message="run"))
        self.open("actor/job:a")
        self.find("#held-up", "the bank is closed")
        self.find("#held-up button", "Skip").click()
        self.find("#skip-now").click()
        self.find("#dead-letters tr", "skipped by an operator")

    def test_a_typed_argument_is_not_discarded_without_a_question(self) -> None:
        self.prepare_call("counter:a")
        self.find("#call .chips button", "Add").click()
        self.find("dialog button", "Cancel").click()
        self.browser.get(self.page + "#actor/counter:b")
        self.find("#question", "counter:a")
        self.find("dialog button", "Cancel").send_keys(Keys.ESCAPE)
        node.wait_until("the address is the draft's", lambda: self.browser.current_url.endswith("counter:a"))
        self.await_field("#argument", '{"n":30}')


class SharedDrafts(SharedCases):
    def edit(self, typed: str) -> None:
        """Opens app/a, which has the value "old", and types at its end."""
        self.put("app/a", "old")
        self.put("app/b", "other")
        self.open("keys/app/?key=app/a")
        self.find("#value").send_keys(Keys.END, typed)

    def assert_saved(self, value: str, writes: int) -> None:
        """The page reports that app/a has this value, and the shard has had so many writes since `edit`."""
        version = self.get("app/b")[1] + writes
        self.find("#result", f"Saved as version {version}.")
        self.assertEqual(self.get("app/a"), (value, version))

    def test_a_draft_is_not_discarded_without_a_question(self) -> None:
        self.edit(" draft")
        self.assertTrue(self.browser.execute_script(ASKS_BEFORE_UNLOAD))
        for css, text in ("#new", ""), ("#found button", "b"):
            self.find(css, text).click()
            self.find("#question", "app/a")
            self.find("dialog button", "Cancel").click()
            self.await_field("#value", "old draft")
        self.find("#found button", "b").send_keys(Keys.ENTER)
        self.find("#discard-now").click()
        self.await_field("#value", "other")
        self.assertFalse(self.browser.execute_script(ASKS_BEFORE_UNLOAD))

    def test_typing_during_a_save_is_kept(self) -> None:
        self.edit(" one")
        with self.response_is_held():
            self.find("#save").click()
            self.find("#value").send_keys(Keys.END, " two")
        self.assert_saved("old one", writes=1)
        self.assertEqual(self.find("#value").get_attribute("value"), "old one two")
        self.find("#save").click()
        self.assert_saved("old one two", writes=2)

    def test_a_refusal_is_shown_to_a_user_who_has_moved_on(self) -> None:
        self.edit(" mine")
        other = self.find("#found button", "b")
        self.put("app/a", "theirs")
        with self.response_is_held():
            self.find("#save").click()
            other.click()
        self.find("#discard-now").click()
        self.await_field("#value", "other")
        self.await_in_view("#outcomes p", "app/a: Another client changed this key")
        self.keep_picture("outcome", "light")

    def test_a_conflict_shows_both_values_and_lets_the_user_choose(self) -> None:
        self.edit(" mine")
        self.put("app/a", MARKUP)
        self.find("#save").click()
        self.find("#conflict pre", MARKUP)
        self.await_field("#value", "old mine")
        self.assertEqual(self.get("app/a")[0], MARKUP)
        self.keep_picture("conflict", "light")
        self.find("#overwrite").click()
        self.assert_saved("old mine", writes=2)

    def test_a_save_that_is_repeated_after_a_lost_response_has_the_first_outcome(self) -> None:
        self.edit(" mine")
        self.lose_next_response()
        self.find("#save").click()
        self.find("#result.bad")
        self.find("#value").send_keys(Keys.END)
        self.find("#save").click()
        self.assert_saved("old mine", writes=1)

    def test_a_new_key_needs_a_name_and_takes_a_ttl(self) -> None:
        self.put("app/a", "old")
        self.open("keys/app/")
        self.find("#new").click()
        self.find("#key").send_keys(Keys.ENTER)
        self.find("#result.bad", "name")
        self.find("#key").send_keys("a", Keys.ENTER)
        self.await_texts("#result", "This key already exists. Nothing was written.")
        self.find("#key").send_keys("2")
        self.find("#ttl").send_keys("1h30m", Keys.ENTER)
        self.find("#result", "Saved as version")
        ttls = {each.key: each.ttl_ms for each in self.n1.kv.List(kv_pb2.ListRequest()).entries}
        self.assertEqual({key: round(ms / 600_000) for key, ms in ttls.items()}, {b"app/a": 0, b"app/a2": 9})


class DraftTest(SharedDrafts, DirectCase):
    def test_a_draft_that_grew_after_a_lost_response_is_no_conflict(self) -> None:
        self.edit(" one")
        self.link.blocked_content = b'"shard":0,"revision":"3"}'
        self.find("#save").click()
        self.find("#result.good, #result.bad")
        self.link.blocked_content = None
        self.find("#value").send_keys(Keys.END, " two")
        self.lose_next_response()
        self.find("#save").click()
        self.find("#result.bad", "may have been")
        self.find("#value").send_keys(Keys.END, " three")
        self.find("#save").click()
        self.assert_saved("old one two three", writes=3)

    def test_a_value_that_is_too_large_is_refused_with_its_limit_and_stays_a_draft(self) -> None:
        almost_full = ("x" * 1023 + "\n") * 1023 + "x" * 1023
        self.put("app/a", almost_full)
        self.open("keys/app/?key=app/a")
        self.find("#value").send_keys(Keys.CONTROL, Keys.END, Keys.NULL, "ä")
        self.find("#save").click()
        self.assertIn("value has 1,048,577 bytes, and the limit is 1,048,576", self.find("#result.bad").text)
        self.assertTrue(self.browser.execute_script(ASKS_BEFORE_UNLOAD))
        self.find("#value").send_keys(Keys.CONTROL, Keys.END, Keys.NULL, Keys.BACKSPACE, "a")
        self.find("#save").click()
        self.find("#result", "Saved as version")
        self.assertTrue(self.get("app/a")[0] == almost_full + "a")

    def test_the_draft_of_a_deleted_key_can_be_saved(self) -> None:
        self.edit(" mine")
        self.n1.kv.Delete(kv_pb2.DeleteRequest(key=b"app/a"))
        self.find("#save").click()
        self.find("#overwrite", "Create").click()
        self.find("#result", "Saved as version")
        self.assertEqual(self.get("app/a")[0], "old mine")

    def test_saving_without_an_edit_shows_that_the_stored_value_is_another(self) -> None:
        self.edit("")
        self.put("app/a", "theirs")
        self.find("#save").click()
        self.find("#conflict", "theirs")
        self.find("#overwrite").click()
        self.find("#result", "Saved as version")
        self.assertEqual(self.get("app/a")[0], "old")

    def test_the_back_button_asks_before_it_discards_a_draft(self) -> None:
        self.edit("")
        self.find("#found button", "b").click()
        self.await_field("#value", "other")
        self.find("#value").send_keys(Keys.END, " draft")
        self.browser.back()
        self.find("dialog button", "Cancel").click()
        node.wait_until("the address is the draft's", lambda: self.browser.current_url.endswith("key=app/b"))
        self.await_field("#value", "other draft")

    def test_a_lock_names_its_holder_and_outlasts_a_save_of_its_key(self) -> None:
        job = self.start_cli("lock", "report", "--", "sleep", "600")
        self.start_cli("lock", "backup", "--value=" + MARKUP)
        self.open("locks")
        self.await_texts("#held td:first-child", "backup", "report")
        self.await_texts("#held td:nth-child(2)", MARKUP, f"{socket.gethostname()}:{job.pid}")
        self.find("#lock-search").send_keys("rep")
        self.await_texts("#held td:first-child", "report")
        (key,) = self.n1.kv.List(kv_pb2.ListRequest(prefix=b"{report}")).entries
        self.open("keys/{report}/lock/")
        self.find("#found button").click()
        self.find("#save").click()
        self.find("#result", "nothing was written")
        self.find("#value").send_keys("x")
        self.find("#save").click()
        self.find("#question", "lease")
        self.find("dialog button", "Cancel").click()
        self.find("#delete").click()
        self.find("#question", "take the lock")
        self.find("dialog button", "Cancel").click()
        self.assertEqual(self.get(key.key.decode())[1], key.version)
        self.assertIsNone(job.poll())

    def test_a_saved_value_keeps_its_line_ends(self) -> None:
        self.put("windows", "größe\r\n")
        self.put("mixed", "ä\r\nö\n")
        for key, shown, saved in ("windows", "größe\n", "größe\r\nü\r\n"), ("mixed", r"ä\r\nö\n", "ä\r\nö\nü\n"):
            self.open("keys/?key=" + key)
            self.await_field("#value", shown)
            self.find("#value").send_keys(Keys.CONTROL, Keys.END, Keys.NULL, "ü", Keys.ENTER)
            self.find("#save").click()
            self.find("#result", "Saved as version")
            self.assertEqual(self.get(key)[0], saved)


class RemoteActionTest(SharedActions, RemoteCase):
    pass


class RemoteDraftTest(SharedDrafts, RemoteCase):
    def test_a_draft_outlasts_the_end_of_a_login(self) -> None:
        self.edit(" draft")
        self.admin(self.n1, "auth", "user", "remove", "alice")
        self.await_in_view("#offline", "Your login has ended")
        self.await_field("#value", "old draft")


if __name__ == "__main__":
    claims.main()
