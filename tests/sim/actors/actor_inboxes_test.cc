// Dead letters and blocked inboxes of durable actors: listing, replaying and skipping.
#include <cstdint>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/inspect/actor_inspector.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/actors/operations_fixture.h"

namespace troupe::sim {
namespace {

namespace api = actor::v1;
using absl::Seconds;
using absl::StrCat;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class ActorInboxesTest : public OperationsFixture {};

TEST_F(ActorInboxesTest, DeadLettersOfATypeAreListedAndReplayedOnceEach) {
  world_.broken = true;
  SendFragile("probe:many", 1000);
  for (int i = 0; i < 9; ++i) SendFragile(StrCat("probe:{", i), 2);
  ASSERT_EQ(AwaitCounts("probe", "0 1018 0"), "0 1018 0");
  api::ListDeadLettersRequest request;
  request.set_type("probe");
  request.set_page_size(77);
  std::set<std::pair<std::string, uint64_t>> listed;
  do {
    const api::ListDeadLettersResponse page = Inspect(&ActorInspector::ListDeadLetters, request).value();
    ASSERT_LE(page.dead_letters_size(), 77);
    for (const api::DeadLetterInfo& letter : page.dead_letters()) {
      ASSERT_TRUE(listed.emplace(letter.actor(), letter.number()).second);
      ASSERT_THAT(letter.message().json(), HasSubstr("fragile"));
    }
    request.set_page_token(page.next_page_token());
  } while (!request.page_token().empty());
  EXPECT_EQ(listed.size(), 1018U);

  EXPECT_EQ(ReplayProbes().count(), 1018U) << "they fail again at once";
  ASSERT_EQ(AwaitCounts("probe", "0 1018 0"), "0 1018 0");
  world_.broken = false;
  EXPECT_EQ(ReplayProbes().count(), 1018U);
  EXPECT_EQ(AwaitCounts("probe", "0 0 0"), "0 0 0");
  EXPECT_EQ(Stored("probe:{3"), "x,x");
}

TEST_F(ActorInboxesTest, AReplayOfATypeSkipsAnActorWhoseInboxIsFull) {
  world_.broken = true;
  for (const char* actor : {"probe:a", "probe:full"}) SendFragile(actor, 2);
  ASSERT_EQ(Tell(ActCall("probe:full", "fragile: true retry_after_ms: 3600000")), "accepted");
  SendFragile("probe:full", kMaxQueueMessages - 1);
  EXPECT_EQ(ReplayProbes().ShortDebugString(), "count: 2 skipped: 2");
}

TEST_F(ActorInboxesTest, AnInboxThatDeadLettersHaveBlockedResumesWithTheirReplay) {
  world_.broken = true;
  SendFragile("probe:a", kMaxDeadLetters + 3);
  ASSERT_TRUE(cluster_.Eventually([&] { return Head("probe:a").inbox().error().starts_with("1024 dead letters"); }));
  EXPECT_TRUE(AwaitBlocked("probe", 1));
  EXPECT_EQ(Skip("probe:a"), "FAILED_PRECONDITION");
  world_.broken = false;
  const uint64_t number = cluster_.DeadLettersOf("probe:a").value().front().sequence();
  ASSERT_TRUE(cluster_.ResolveDeadLetter(durable::pb::OwnerCall::REPLAY, "probe:a", number).ok());
  cluster_.RunFor(Seconds(1));
  EXPECT_EQ(Stored("probe:a"), "x,x,x,x");
  EXPECT_EQ(Type("probe").blocked(), 0U);
}

TEST_F(ActorInboxesTest, AMisspelledMethodBlocksAnInboxWithAWarningUntilItIsSkipped) {
  const std::string actor = FindActor("tally", [&](const std::string& name) { return cluster_.OwnerOf(name) == "n3"; });
  const auto send = [&](const char* method, const char* rest) {
    return StrCat("sends { actor: '", actor, "' method: '", method, "' ", rest, " }");
  };
  Connect("n1");
  Act("probe:a", send("ad", "json: '1'") + send("add", "json: '5'") + send("add", "json: '2' tag: 7"));
  ASSERT_TRUE(AwaitBlocked("tally", 1));
  EXPECT_THAT(Warnings(), ElementsAre("the actor type tally has 1 blocked inbox"));
  EXPECT_EQ(Status().health(), cluster::v1::HEALTH_OK);
  const uint64_t revisions = RevisionsAndReads().first;
  cluster_.RunFor(Seconds(60));
  EXPECT_EQ(RevisionsAndReads().first, revisions);
  cluster_.Kill("n3");
  cluster_.RunFor(Seconds(10));
  ASSERT_TRUE(AwaitBlocked("tally", 1)) << "after a failover";

  const api::QueueInfo inbox = InboxOf(actor);
  EXPECT_TRUE(inbox.blocked());
  EXPECT_EQ(inbox.first_message(), "ad");
  EXPECT_EQ(Skip(actor, inbox.first_number() + 1), "NOT_FOUND");
  for (const char* when : {"at first", "in a retry"}) EXPECT_EQ(Skip(actor, inbox.first_number()), "1") << when;
  cluster_.RunFor(Seconds(1));
  EXPECT_EQ(Stored("probe:a"), "response 7 OK 0 7");
  EXPECT_THAT(Warnings(), ElementsAre("the actor type tally has 1 dead letter"));
  EXPECT_THAT(cluster_.DeadLettersOf(actor).value().at(0).error(), HasSubstr("has no message \"ad\""));

  ASSERT_TRUE(cluster_.ResolveDeadLetter(durable::pb::OwnerCall::REPLAY, actor, inbox.first_number()).ok());
  ASSERT_TRUE(AwaitBlocked("tally", 1));
  Connect("n2", R"(types { name: "tally" durable: true methods { name: "ad" } })");
  EXPECT_TRUE(AwaitBlocked("tally", 0));
  EXPECT_EQ(Head(actor).state().protobuf(), "8");
}

TEST_F(ActorInboxesTest, ASendToAMisspelledTypeBlocksItsSendersInboxAndASkippedRequestFails) {
  const std::string typo = "append: 'lost' sends { actor: 'prob:b' }";
  Act("probe:asker", StrCat("sends { actor: 'probe:a' tag: 1 act {", typo, "} } sends { actor: 'probe:a' act {", typo,
                            "} } sends { actor: 'probe:a' act { append: 'kept' } }"));
  ASSERT_TRUE(AwaitBlocked("probe", 1));
  EXPECT_THAT(InboxOf("probe:a").last_error(), HasSubstr("no node hosts the actor type \"prob\""));
  EXPECT_EQ(Skip("probe:a"), "0");
  EXPECT_EQ(AwaitStored("probe:asker", "response 1 ABORTED 0"), "response 1 ABORTED 0");
  EXPECT_EQ(Skip("probe:a"), "1");
  EXPECT_EQ(AwaitStored("probe:a", "kept"), "kept");
  EXPECT_EQ(AwaitCounts("probe", "0 1 0"), "0 1 0");
  EXPECT_EQ(Type("probe").blocked(), 0U);
}

TEST_F(ActorInboxesTest, AMessageThatHasNotFailedOrIsRunningIsNotSkipped) {
  KillWorker(Connect("n1"));
  ASSERT_EQ(Tell(MethodCall("tally:a", "add", "1")), "accepted");
  EXPECT_EQ(Skip("tally:a"), "FAILED_PRECONDITION");
  Connect("n1").delay = Seconds(5);
  cluster_.RunFor(Seconds(2));
  EXPECT_EQ(Skip("tally:a"), "NOT_FOUND") << "it waits for the turn";
  EXPECT_EQ(Head("tally:a").state().protobuf(), "1");
  EXPECT_EQ(CountRows(durable::kDeadLetterRows), 0U);
}

TEST_F(ActorInboxesTest, EachSkipTakesOneMessageAndKeepsTheOrderWhileNodesFail) {
  constexpr int kRounds = 8;
  Random random(52);
  via_ = "n1";
  for (int round = 0; round < kRounds; ++round) {
    const std::string actor =
        FindActor("probe", [&](const std::string& name) { return cluster_.OwnerOf(name) != "n1"; });
    const std::string victim = cluster_.OwnerOf(actor);
    const std::string before = Stored(actor);
    const auto send = [&](const std::string& act) { return StrCat("sends { actor: '", actor, "' act {", act, "} }"); };
    const std::string typo = send("append: 'lost' sends { actor: 'prob:b' }");
    Act("probe:sender", StrCat(typo, send("append: 'a'"), typo, send("append: 'b'")));
    ASSERT_TRUE(cluster_.Eventually([&] { return InboxOf(actor).blocked(); }));
    const auto skipped = BeginInspect(&ActorInspector::ReplayDeadLetters, SkipOf(actor, InboxOf(actor).first_number()),
                                      *cluster_.node("n1"));
    cluster_.RunFor(absl::Microseconds(random.Next() % 5000));
    cluster_.Kill(victim);
    ASSERT_EQ(cluster_.Await(skipped).value().count(), 1U);
    cluster_.Start(victim);
    cluster_.RunFor(Seconds(30));
    const std::string expected = StrCat(before, before.empty() ? "" : ",", "a");
    ASSERT_EQ(Stored(actor), expected);
    ASSERT_EQ(Skip(actor), "1");
    ASSERT_EQ(AwaitStored(actor, expected + ",b"), expected + ",b");
  }
  EXPECT_EQ(CountRows(durable::kDeadLetterRows), 2U * kRounds);
}

}  // namespace
}  // namespace troupe::sim
