#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

#include "apps/cli/fake_actor_api.h"
#include "apps/cli/fake_api.h"
#include "apps/cli/fake_placement_api.h"
#include "apps/cli/fake_virtual_actor_api.h"
#include "apps/cli/shell/repl.h"
#include "apps/cli/shell/session.h"

namespace troupe {
namespace {

using actor::v1::CallError;
using testing::ElementsAre;
using testing::EndsWith;
using testing::HasSubstr;
using testing::IsEmpty;

class ActorCommandsTest : public testing::Test {
 protected:
  ActorCommandsTest() {
    const std::vector<KvApi::MessageView> messages = {
        {"calc.v1.Add", "calc.v1.Value", "{\"n\":0}"}, {"calc.v1.Reset", "", "{}"}, {"calc.v2.Reset", "", "{}"}};
    api_.actors = {{1, "cache", "Cache", "n1", "running"},
                   {2, "calculator@n1", "Calc", "n1", "running", 0, 0, 8, 0, 0, "", messages},
                   {2, "calculator@n2", "Calc", "n2", "running", 0, 0, 8, 0, 1, "oops", messages}};
    virtual_.types = std::string(R"(counted: true
        types { name: "cart" hosts { node: "n2" } }
        types { name: "counter" durable: true active: 1200 hosts { node: "n1" } hosts { node: "n2" }
                messages { name: "c.v1.Add" } messages { name: "c.v1.Get" } })");
  }

  // Returns "stdout|stderr|exit code".
  std::string Do(std::string_view commands, const std::string& input = "") {
    std::ostringstream out, err;
    std::istringstream in(input);
    Console console{.out = out, .err = err, .values = &in};
    Session session({.api = api_, .actors = actors_, .placement = placement_, .virtual_actors = &virtual_}, console,
                    Settings());
    const int code = static_cast<int>(session.ExecuteText(commands));
    return out.str() + "|" + err.str() + "|" + std::to_string(code);
  }

  FakeApi api_;
  FakeActorApi actors_;
  FakePlacementApi placement_;
  FakeVirtualActorApi virtual_;
};

TEST_F(ActorCommandsTest, AskPrintsTheReplyInEveryFormat) {
  actors_.reply_json = "{\"value\":5}";
  for (const std::string format : {"table", "plain", "json", "raw"}) {
    EXPECT_EQ(Do("ask calculator Add '{\"n\":5}' --node=n2 --timeout=2s -o " + format), "{\"value\":5}\n||0");
  }
  EXPECT_EQ(actors_.asks.at(0).ShortDebugString(),
            R"(actor: "calculator" node: "n2" message: "Add" json: "{\"n\":5}")");
  EXPECT_EQ(actors_.last_timeout, absl::Seconds(2));
}

TEST_F(ActorCommandsTest, AskPrintsAnEmptyReplyAndEscapesControlCharacters) {
  EXPECT_EQ(Do("ask a M"), "{}\n||0");
  actors_.reply_json = "{\"s\":\"\\n\xe2\x81\xa6\xe2\x81\xa9\"}";
  EXPECT_EQ(Do("ask a M"), "{\"s\":\"\\n\\u2066\\u2069\"}\n||0");
}

TEST_F(ActorCommandsTest, TellNamesTheNodeAndTakesAnOptionalPayload) {
  EXPECT_EQ(Do("tell a M"), "OK  queued on n1\n||0");
  EXPECT_EQ(Do("tell a M - -o json", "{\"n\":1}\n"), "{\"ok\":true,\"node\":\"n1\"}\n||0");
  EXPECT_EQ(actors_.tells.at(0).json(), "{}");
  EXPECT_EQ(actors_.tells.at(1).json(), "{\"n\":1}\n");
}

TEST_F(ActorCommandsTest, SendsNoPayloadThatIsUnreadableOrNotUtf8) {
  EXPECT_THAT(Do("ask a M @/no/such/file"), testing::AllOf(HasSubstr("cannot read the file"), EndsWith("|2")));
  EXPECT_THAT(Do("ask a M \\xff"),
              testing::AllOf(HasSubstr("is not UTF-8 text"), HasSubstr("; the message was not delivered")));
  EXPECT_THAT(actors_.asks, IsEmpty());
}

TEST_F(ActorCommandsTest, SkipsAByteOrderMarkAndExplainsUtf16) {
  EXPECT_EQ(Do("tell a M -", "\xef\xbb\xbf{\"n\":1}\r\n"), "OK  queued on n1\n||0");
  EXPECT_THAT(Do("tell a M -", std::string("{\0}\0", 4)), HasSubstr("if it is UTF-16"));
  ASSERT_EQ(actors_.tells.size(), 1);
  EXPECT_EQ(actors_.tells[0].json(), "{\"n\":1}\r\n");
}

TEST_F(ActorCommandsTest, AFailureGivesCauseDeliveryAndRemedy) {
  actors_.failure =
      ActorApi::WithCallError(absl::DeadlineExceededError("late\x1b"), CallError::TIMEOUT, CallError::MAYBE_DELIVERED);
  const std::string text =
      "|error: late\\x1b; the message may have been delivered\n"
      "  check the nodes with troupe members, or raise --timeout\n"
      "  if you retry, the actor may handle it twice\n|4";
  EXPECT_EQ(Do("ask a M"), text);
  EXPECT_EQ(Do("tell a M -o json"),
            R"({"ok":false,"code":"DEADLINE_EXCEEDED","reason":"TIMEOUT","delivery":"MAYBE_DELIVERED",)"
            R"("error":"late\u001b; the message may have been delivered"})"
            "\n" +
                text);
}

TEST_F(ActorCommandsTest, OverloadAfterTheTurnHasTheExitCodeOfAnUnknownOutcome) {
  actors_.failure =
      ActorApi::WithCallError(absl::ResourceExhaustedError("full"), CallError::OVERLOADED, CallError::MAYBE_DELIVERED);
  EXPECT_THAT(Do("ask a M"), EndsWith("may handle it twice\n|4"));
}

TEST_F(ActorCommandsTest, TheExitCodeFollowsTheReasonAndNotTheStatusCode) {
  const std::pair<CallError::Reason, std::string> cases[] = {{CallError::UNKNOWN_ACTOR, "|1"},
                                                             {CallError::APPLICATION, "|1"},
                                                             {CallError::UNKNOWN_MESSAGE, "|5"},
                                                             {CallError::MALFORMED, "|5"},
                                                             {CallError::TOO_LARGE, "|5"},
                                                             {CallError::MAILBOX_FULL, "|5"},
                                                             {CallError::OVERLOADED, "|5"},
                                                             {CallError::HOST_UNAVAILABLE, "|4"},
                                                             {CallError::CONNECTION_LOST, "|4"},
                                                             {CallError::CALL_CYCLE, "an ask\n|5"},
                                                             {CallError::SUSPENDED, "type and version\n|5"},
                                                             {CallError::DUPLICATE, "new --idempotency-key\n|5"},
                                                             {CallError::UPGRADE_NEEDED, "new release\n|5"}};
  for (const auto& [reason, code] : cases) {
    actors_.failure = ActorApi::WithCallError(absl::CancelledError("x"), reason, CallError::NOT_DELIVERED);
    EXPECT_THAT(Do("ask a M"), EndsWith(code)) << CallError::Reason_Name(reason);
  }
  actors_.failure = NoNodeAnsweredError("x");
  EXPECT_THAT(Do("ask a M"), EndsWith("|3"));
  actors_.failure = absl::CancelledError("x");
  EXPECT_THAT(Do("ask a M"), EndsWith("|130"));
}

TEST_F(ActorCommandsTest, ActorsShowsTheMessagesInEveryFormat) {
  EXPECT_THAT(Do("actors --node=n2"), EndsWith("1  accepts Add, calc.v1.Reset, calc.v2.Reset  oops\n||0"));
  EXPECT_THAT(Do("actors --node=n2 -o plain"), EndsWith("\t1\toops\tAdd,calc.v1.Reset,calc.v2.Reset\n||0"));
  EXPECT_THAT(Do("actors --node=n2 -o json"),
              HasSubstr(R"("messages":[{"name":"calc.v1.Add","reply":"calc.v1.Value","json_template":"{\"n\":0}"},)"));
}

TEST_F(ActorCommandsTest, CompletesExposedActorsAndTheirMessages) {
  const auto words = [&](std::string_view line) { return Complete(line, api_, NodeControl::kNone).words; };
  EXPECT_THAT(words("ask ca"), ElementsAre("calculator"));
  EXPECT_THAT(words("tell calculator "), ElementsAre("Add", "calc.v1.Reset", "calc.v2.Reset"));
  EXPECT_THAT(words("ask --node=n1 calculator A"), ElementsAre("Add"));
  EXPECT_THAT(words("ask calc A"), IsEmpty());
}

TEST_F(ActorCommandsTest, AnIdempotencyKeyIsSentAndChangesTheRetryAdvice) {
  EXPECT_EQ(Do("tell counter:a Add --idempotency-key=k1"), "OK  queued on n1\n||0");
  EXPECT_EQ(actors_.tells.at(0).idempotency_key(), "k1");
  actors_.failure = ActorApi::WithCallError(absl::UnknownError("x"), CallError::TIMEOUT, CallError::MAYBE_DELIVERED);
  EXPECT_THAT(Do("ask counter:a Add --idempotency-key=k1"), HasSubstr("safe to repeat the command with the same"));
  EXPECT_THAT(Do("ask counter:a Add"), HasSubstr("may handle it twice; with --idempotency-key"));
}

TEST_F(ActorCommandsTest, AnUnknownTypeSuggestsTheKnownOnes) {
  actors_.failure =
      ActorApi::WithCallError(absl::NotFoundError("x"), CallError::UNKNOWN_ACTOR, CallError::NOT_DELIVERED);
  const std::string suggestion = "\n  nearest: counter; known types: cart, counter\n|1";
  EXPECT_THAT(Do("ask countr:a Add"), EndsWith(suggestion));
  EXPECT_THAT(Do("ask counter Add"), EndsWith("add an ID, as in counter:a\n|1"));
  for (const char* command :
       {"actor list countr", "actor events countr:a", "actor replay countr:a", "actor dead-letters countr"}) {
    EXPECT_EQ(Do(command), "|error: no live node hosts the type \"countr\"" + suggestion);
  }
  virtual_.answers.emplace_back(absl::NotFoundError("x"));
  EXPECT_THAT(Do("actor describe countr:a"), EndsWith(suggestion));

  virtual_.types = std::string(R"(unreachable_nodes: "n3")");
  EXPECT_EQ(Do("actor list countr -o plain"), "||0");
  virtual_.types = absl::PermissionDeniedError("no");
  EXPECT_THAT(Do("ask countr:a Add"), EndsWith("troupe actor list shows the types that the nodes host\n|1"));
}

TEST_F(ActorCommandsTest, UsageErrorsSendNothing) {
  const std::pair<const char*, const char*> cases[] = {
      {"ask counter:a Add --node=n1", "--node is only for named actors"},
      {"tell counter:a Add --idempotency-key=", "--idempotency-key is empty"},
      {"actor show counter:a", "actor: needs one of list, describe"},
      {"actor describe", "actor describe: TYPE:ID is missing"},
      {"actor events counter", "events: needs TYPE:ID"},
      {"actor list counter:a", "list: takes a TYPE without an ID"},
      {"actor list ''", "list: takes a TYPE without an ID"},
      {"actor events counter:a 3", "actor events: one argument too many"},
      {"actor skip counter", "skip: needs TYPE:ID"},
      {"actor skip counter:a 0", "numbered from 1"},
      {"actor skip counter:a --discard", "--discard: not a flag of actor skip"},
      {"actor skip counter:a --watch", "--watch: not a flag of actor skip"},
      {"actor replay counter:a 0", "numbered from 1"},
      {"actor replay counter:a x", "is not a whole number"},
      {"actor replay counter:a --watch", "--watch: not a flag of actor replay"},
      {"actor replay counter:a --from=3", "--from: not a flag of actor replay"},
      {"actor replay counter:a --limit=3", "--limit: not a flag of actor replay"},
      {"actor dead-letters counter:a --discard", "--discard: not a flag of actor dead-letters"},
      {"actor delete counter", "delete: needs TYPE:ID"},
      {"actor delete counter:a --watch", "--watch: not a flag of actor delete"},
      {"actor forget counter:a", "forget: takes a TYPE without an ID"},
      {"actor forget", "actor forget: TYPE is missing"},
      {"actor replay", "actor replay: TYPE[:ID] is missing"},
      {"actor replay counter 3", "a NUMBER needs TYPE:ID"},
      {"actor dead-letters counter --from=3", "--from is only for"},
      {"actor list --attention", "actor list: TYPE is missing"},
      {"actor list --after=t", "usage: actor list TYPE [--limit=N] [--after=TOKEN]"}};
  for (const auto& [command, error] : cases) EXPECT_THAT(Do(command), testing::AllOf(HasSubstr(error), EndsWith("|2")));
  EXPECT_THAT(virtual_.requests, IsEmpty());
  EXPECT_EQ(actors_.asks.size() + actors_.tells.size(), 0u);
}

TEST_F(ActorCommandsTest, ListsTheTypesInEveryFormat) {
  EXPECT_EQ(Do("actor list"),
            "TYPE     DURABLE  WORKERS  ACTIVE  BACKLOG  DEAD  SUSPENDED  BLOCKED  HOSTS   MESSAGES\n"
            "cart     no             -       0        -     -          -        -  n2      -\n"
            "counter  yes            -   1,200        0     0          0        0  n1, n2  Add, Get\n||0");
  EXPECT_EQ(Do("actor list -o plain"),
            "cart\tno\t0\tn2\t-\t0\t0\t0\t0\t0\ncounter\tyes\t1200\tn1,n2\tAdd,Get\t0\t0\t0\t0\t0\n||0");
  EXPECT_THAT(Do("actor list -o json"), HasSubstr("}\n{\"name\":\"counter\",\"durable\":true,"));
  virtual_.types = std::string(
      R"(types { name: "cart" durable: true backlog: 1500 dead_letters: 2 incomplete: true } counted: true)");
  EXPECT_THAT(Do("actor list"),
              EndsWith("cart  yes            0       0   1,500+    2+         0+       0+  -      -\n||0"));
  virtual_.types = std::string(R"(unreachable_nodes: "n3")");
  EXPECT_EQ(Do("actor list"), "|note: n3 cannot be asked now; hosts and types may be missing here\n|0");
}

TEST_F(ActorCommandsTest, ListFollowsShortPagesUpToItsLimit) {
  virtual_.answers = {std::string(R"(actors: "counter:a" next_page_token: "p1")"),
                      std::string(R"(next_page_token: "p2")"),
                      std::string(R"(actors: ["counter:b", "counter:\\"] next_page_token: "p3")")};
  EXPECT_EQ(Do("actor list counter: --limit=3 --after=p0 -o plain"),
            "counter:a\ncounter:b\ncounter:\\\\\n|3 shown, more: --after=p3\n|0");
  EXPECT_THAT(virtual_.requests, ElementsAre(R"(type: "counter" page_size: 3 page_token: "p0")",
                                             R"(type: "counter" page_size: 2 page_token: "p1")",
                                             R"(type: "counter" page_size: 2 page_token: "p2")"));
  virtual_.answers.assign(2, std::string(R"(next_page_token: "p")"));
  EXPECT_EQ(Do("actor list counter --limit=0"), "|error: the server keeps returning the same page\n|5");
  EXPECT_EQ(Do("actor list counter"), "|no actor of this type has stored anything\n|0");
}

TEST_F(ActorCommandsTest, DescribesAnActor) {
  virtual_.answers.assign(2, std::string(R"(
      actor: "counter:a" durable: true shard: 7 owner: "n1" host: "n2" active: true version: 9 written_ms: 1500
      state { type: "c.v1.Value" schema_version: 2 json: '{"value":"5"}' } journal { first: 3 last: 8 snapshot: 6 }
      inbox { size: 2 oldest_age_ms: 61000 failures: 1 last_error: "bad\033" } dead_letters: 1 open_requests: 2
      reminders { name: "tick" message: "c.v1.Add" due_ms: 2000 interval_ms: 60000 }
      reminders { name: "day" message: "c.v1.Get" cron: "0 0 * * *" zone: "UTC" })"));
  EXPECT_EQ(Do("actor describe counter:a"),
            "Actor      counter:a (durable)\n"
            "Owner      n1, shard 7\n"
            "Host       n2, active\n"
            "Version    9, written 1970-01-01T00:00:01.500Z\n"
            "State      {\"value\":\"5\"}\n"
            "Schema     c.v1.Value, version 2\n"
            "Journal    events 3 to 8; State is the snapshot after event 6\n"
            "Inbox      2 messages, the oldest sent 1 min 1 s ago; 1 failure: bad\\x1b\n"
            "Outbox     empty\n"
            "Requests   2 open requests\n"
            "Dead       1 dead letter\n"
            "Reminder   tick: c.v1.Add at 1970-01-01T00:00:02.000Z, every 1m\n"
            "Reminder   day: c.v1.Get at 1970-01-01T00:00:00.000Z, cron 0 0 * * * in UTC\n||0");
  EXPECT_THAT(Do("actor describe counter:a -o json"), HasSubstr(R"("version":"9","written_ms":"1500","state":{)"));
  virtual_.answers = {std::string(R"(actor: "cart:1")")};
  EXPECT_EQ(Do("actor describe cart:1 -o plain"),
            "Actor\tcart:1 (not durable)\nOwner\tno known leader, shard 0\nHost\tnone: no worker or live node hosts "
            "the type\n||0");
}

TEST_F(ActorCommandsTest, PagesThroughEventsAndShortensThemOnlyInATable) {
  const std::string json = "\"" + std::string(198, 'x') + "é\"";
  virtual_.answers = {"events { sequence: 4 event { type: 'E' json: '" + json + "' } } next: 5",
                      std::string("events { sequence: 5 event { type: 'E' size_bytes: 12 } } next: 6")};
  virtual_.answers.push_back(virtual_.answers.front());
  EXPECT_EQ(Do("actor events counter:a --from=4 --limit=2 -o plain"),
            "4\t1970-01-01T00:00:00.000Z\tE\t" + json +
                "\n5\t1970-01-01T00:00:00.000Z\tE\t(12 bytes, not decoded)\n|2 shown, more: --from=6\n|0");
  EXPECT_THAT(virtual_.requests,
              ElementsAre(R"(actor: "counter:a" from: 4 page_size: 2)", R"(actor: "counter:a" from: 5 page_size: 1)"));
  EXPECT_THAT(Do("actor events counter:a"), EndsWith("xx… (202 bytes)\n||0"));
}

TEST_F(ActorCommandsTest, ListsDeadLettersOnOneLineEach) {
  virtual_.answers = {std::string(R"(dead_letters { number: 3 message { type: "Add" json: "{\n}" } error: "a\tb" }
                                     dead_letters { number: 4 message { type: "Get" json: "{}" } reminder: "tick" })")};
  EXPECT_EQ(Do("actor dead-letters counter:a -o plain"),
            "3\t1970-01-01T00:00:00.000Z\tclient\tAdd\t{\\n}\ta\\tb\n"
            "4\t1970-01-01T00:00:00.000Z\treminder tick\tGet\t{}\t-\n||0");
}

TEST_F(ActorCommandsTest, ReplaysOrDiscardsOneDeadLetterOrAll) {
  virtual_.answers = {std::string("count: 2"), std::string("count: 1"), absl::NotFoundError("no such dead letter"),
                      absl::DeadlineExceededError("late")};
  EXPECT_EQ(Do("actor replay counter:a"), "OK  2 dead letters replayed\n||0");
  EXPECT_EQ(Do("actor replay counter:a 7 --discard -o json"), "{\"actor\":\"counter:a\",\"discarded\":1}\n||0");
  EXPECT_THAT(virtual_.requests,
              ElementsAre(R"(actor: "counter:a" all: true)", R"(actor: "counter:a" number: 7 discard: true)"));
  EXPECT_EQ(Do("actor replay counter:a 8"), "|error: no such dead letter\n|1");
  EXPECT_THAT(Do("actor replay counter:a"), EndsWith("the command is safe to repeat\n|4"));
}

TEST_F(ActorCommandsTest, SkipsAMessageByItsNumber) {
  const std::string blocked = R"(durable: true inbox { size: 2 first_number: 7 first_message: "ad" blocked: true })";
  virtual_.answers = {blocked,
                      blocked,
                      std::string("count: 1"),
                      std::string(),
                      blocked,
                      absl::DeadlineExceededError("late"),
                      std::string(),
                      std::string("inbox { size: 1 }")};
  EXPECT_THAT(Do("actor describe counter:a"), HasSubstr("\nBlocked    by message 7 (ad); troupe actor skip"));
  EXPECT_EQ(Do("actor skip counter:a"), "OK  message 7 is now a dead letter\n||0");
  EXPECT_EQ(virtual_.requests.back(), R"(actor: "counter:a" skip: 7)");
  EXPECT_EQ(Do("actor skip counter:a 8 -o json"), "{\"actor\":\"counter:a\",\"skipped\":8,\"dead_letter\":false}\n||0");
  EXPECT_THAT(Do("actor skip counter:a"), EndsWith("safe to repeat with NUMBER 7\n|4"));
  EXPECT_EQ(Do("actor skip counter:a"), "|error: the inbox of counter:a is empty\n|1");
  EXPECT_THAT(Do("actor skip counter:a"), testing::AllOf(HasSubstr("just been emptied"), EndsWith("|5")));
}

TEST_F(ActorCommandsTest, ListsTheDeadLettersOfATypeWithTheirActors) {
  virtual_.answers = {std::string(R"(next_page_token: "p1")"),
                      std::string(R"(dead_letters { actor: "counter:a" number: 3 message { type: "Get" } }
                                     next_page_token: "p2")")};
  EXPECT_EQ(Do("actor dead-letters counter: --limit=1 -o plain"),
            "counter:a\t3\t1970-01-01T00:00:00.000Z\tclient\tGet\t(empty)\t-\n|1 shown, more: --after=p2\n|0");
  EXPECT_EQ(virtual_.requests.at(1), R"(page_size: 1 type: "counter" page_token: "p1")");
}

TEST_F(ActorCommandsTest, ReplaysATypePageByPage) {
  const std::string first = R"(count: 2 next_page_token: "p")";
  virtual_.answers = {first, std::string("count: 1"), first, absl::UnavailableError("down"), std::string("skipped: 4")};
  EXPECT_EQ(Do("actor replay counter"), "OK  3 dead letters replayed\n|replayed 2 dead letters so far\n|0");
  EXPECT_THAT(virtual_.requests,
              ElementsAre(R"(all: true type: "counter")", R"(all: true type: "counter" page_token: "p")"));
  EXPECT_THAT(Do("actor replay counter --discard"),
              EndsWith("at least 2 dead letters; the same command moves the rest\n|4"));
  EXPECT_THAT(Do("actor replay counter"), testing::AllOf(HasSubstr("4 left because"), EndsWith("|5")));
  Do("actor replay counter: --discard");
  EXPECT_EQ(virtual_.requests.back(), R"(actor: "counter:" all: true discard: true)") << "an empty ID is not the type";
}

TEST_F(ActorCommandsTest, ListsTheActorsThatNeedAttention) {
  virtual_.answers = {std::string(
      R"(actors: "counter:a" summaries { actor: "counter:a" backlog: 2 suspended: true last_error: "e" })")};
  EXPECT_EQ(Do("actor list counter --attention -o plain"), "counter:a\t2\t0\tyes\tno\te\n||0");
}

TEST_F(ActorCommandsTest, DeletesAnActorAndForgetsAType) {
  virtual_.answers = {std::string("deleted: true"), std::string(), std::string("forgotten: true"),
                      absl::FailedPreconditionError("it has actors")};
  EXPECT_EQ(Do("actor delete counter:a"), "OK  counter:a is deleted\n||0");
  EXPECT_EQ(Do("actor delete counter:a -o json"), "{\"actor\":\"counter:a\",\"deleted\":false}\n||1");
  EXPECT_EQ(Do("actor forget cart:"), "OK  cart is forgotten\n||0");
  EXPECT_EQ(virtual_.requests.back(), R"(type: "cart")");
  EXPECT_EQ(Do("actor forget counter"), "|error: it has actors\n|5");
}

TEST_F(ActorCommandsTest, AnAskWithoutAWorkerSaysSo) {
  actors_.failure =
      ActorApi::WithCallError(absl::UnavailableError("x"), CallError::HOST_UNAVAILABLE, CallError::NOT_DELIVERED);
  virtual_.types = std::string(R"(types { name: "cart" durable: true })");
  EXPECT_THAT(Do("ask cart:a get"), EndsWith("the type cart has no worker: start one, or a node that hosts it\n|4"));
  virtual_.types = absl::PermissionDeniedError("no");
  EXPECT_THAT(Do("ask cart:a get"), HasSubstr("troupe actor list shows the type's workers"));
}

TEST_F(ActorCommandsTest, StatusWaitsInSeveralPolls) {
  const std::string busy = R"(actor: "job:1" exists: true running: true queued: 1 attempt: 2 last_error: "boom")";
  virtual_.answers = {busy, busy, busy, std::string("idle: true")};
  EXPECT_THAT(Do("actor status job:1"), testing::AllOf(HasSubstr("running"), EndsWith("boom\n||0")));
  EXPECT_THAT(Do("actor status job:1 --wait=0"), EndsWith("still has work\n|6"));
  EXPECT_THAT(Do("actor status job:1 --wait=1h -o json"), HasSubstr(R"("idle":true)"));
  EXPECT_EQ(virtual_.requests.back(), R"(actor: "job:1" wait_ms: 20000)");
  EXPECT_THAT(Do("actor status job:1 --wait=soon"), EndsWith("|2"));
}

TEST_F(ActorCommandsTest, CompletesTypesIdsAndTheirMessages) {
  const auto complete = [&](std::string_view line) { return Complete(line, api_, NodeControl::kNone, &virtual_); };
  EXPECT_THAT(complete("actor de").words, ElementsAre("dead-letters", "delete", "describe"));
  EXPECT_THAT(complete("ask ca").words, ElementsAre("calculator", "cart:"));
  EXPECT_THAT(complete("actor describe co").words, ElementsAre("counter:"));
  EXPECT_TRUE(complete("ask co").open_ended);
  EXPECT_FALSE(complete("ask cal").open_ended);
  virtual_.answers = {std::string(R"(actors: ["counter:a b", "counter:z"])")};
  EXPECT_THAT(complete("tell counter:a").words, ElementsAre("\"counter:a b\""));
  EXPECT_THAT(complete("ask counter:a ").words, ElementsAre("Add", "Get"));
}

}  // namespace
}  // namespace troupe
