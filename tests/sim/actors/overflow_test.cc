// Inboxes beyond their limit, which is 4 messages here, and the congestion that they cause.
#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/owner/owner_table.h"
#include "gtest/gtest.h"
#include "tests/sim/actors/operations_fixture.h"

namespace troupe::sim {
namespace {

using absl::Seconds;
using absl::StrCat;

std::string Sends(const std::string& actor, size_t count, const std::string& act = "") {
  return Repeated(StrCat("sends { actor: '", actor, "' act { ", act, " } } "), count);
}

class OverflowTest : public OperationsFixture {
 protected:
  static constexpr size_t kLimit = 4;

  void SetUp() override {
    Start();
    Restart();
  }
  void Restart() {
    for (const char* node : {"n1", "n2", "n3"}) {
      cluster_.Kill(node);
      cluster_.Start(node);
      cluster_.node(node)->virtual_actors().owners().set_queue_limit(kLimit);
    }
    Start();
  }
  // Its first message waits until the world is repaired.
  void Block(const std::string& actor) {
    world_.broken = true;
    ASSERT_EQ(Tell(ActCall(actor, "fragile: true retry_after_ms: 3000")), "accepted");
  }
  void ActAndDeliver(const std::string& actor, const std::string& act) {
    ASSERT_EQ(Act(actor, act), "") << last_error_;
    cluster_.RunFor(Seconds(1));
  }
  void Drain() {
    world_.broken = false;
    cluster_.RunFor(Seconds(4));
    EXPECT_TRUE(cluster_.Eventually([&] { return CountRows("q") == 0; }));
    EXPECT_EQ(CountRows("x"), 0U);
  }
  absl::Status Delete(const std::string& actor) {
    durable::pb::OwnerCall deletion;
    deletion.set_kind(durable::pb::OwnerCall::DELETE);
    deletion.mutable_call()->set_actor(actor);
    return cluster_.Route(deletion, Seconds(60)).status();
  }
  void Order() {
    const std::string order =
        "append: 'order' " + Repeated("sends { actor: 'probe:ledger' tag: 1 act { append: 'booked' } }", 20);
    ActAndDeliver("probe:client", Sends("probe:shop", 12, order));
  }
};

TEST_F(OverflowTest, ActorsThatAnswerEachOtherFinishAndRunEachHandlerOnce) {
  Order();
  Drain();
  EXPECT_EQ(Runs("order"), 12U);
  EXPECT_EQ(Runs("booked"), 240U);
}

TEST_F(OverflowTest, MessagesTicksAndAsksKeepTheirOrderThroughARestart) {
  Block("probe:b");
  std::vector<std::string> expected;
  std::string act;
  for (int i = 0; i < 50; ++i) act += Sends("probe:b", 1, "append: '" + expected.emplace_back(StrCat(i)) + "'");
  ActAndDeliver("probe:a", act);
  ActAndDeliver("probe:b", R"(reminders { name: 'kept' after_ms: 0 act { append: 'tick' } }
                              reminders { name: 'cancelled' every_ms: 100 act { append: 'wrong' } })");
  EXPECT_EQ(Head("probe:b").overflow().messages(), 1 + 50 + 2 - kLimit);
  Restart();
  ActAndDeliver("probe:b", "reminders { name: 'cancelled' cancel: true }");
  world_.broken = false;
  ASSERT_TRUE(cluster_.simulator().RunUntil([&] { return Runs("0") > 0; }, Seconds(30)));
  EXPECT_EQ(Read("probe:b"), absl::StrJoin(expected, ",") + ",tick");
  Drain();
  EXPECT_FALSE(Head("probe:b").has_overflow());
}

TEST_F(OverflowTest, MessagesKeepTheirOrderWhenARestoreLeavesGapsInTheirNumbers) {
  constexpr uint64_t kFloor = uint64_t{1} << 40;
  Block("probe:b");
  std::vector<std::string> expected;
  for (const uint64_t floor : {uint64_t{0}, kFloor, 2 * kFloor}) {
    ASSERT_EQ(cluster_.RaiseNumberFloor(floor), absl::OkStatus());
    std::string act;
    for (int i = 0; i < 7; ++i) {
      act += Sends("probe:b", 1, "append: '" + expected.emplace_back(StrCat(expected.size())) + "'");
    }
    ActAndDeliver(StrCat("probe:a", floor), act);
  }
  EXPECT_EQ(Head("probe:b").inbox().last(), 2 * kFloor + 7);
  EXPECT_EQ(Head("probe:b").overflow().gaps_size(), 2);
  Restart();
  Drain();
  EXPECT_EQ(Read("probe:b"), absl::StrJoin(expected, ","));
}

TEST_F(OverflowTest, CongestionReachesTheClientsOfHeavySendersAndEndsWithItsCause) {
  Block("probe:c");
  const std::string through_b = Sends("probe:b", kLimit, Sends("probe:c", 2));
  for (int i = 0; i < 2; ++i) ActAndDeliver("probe:a", through_b);
  for (const char* actor : {"probe:a", "probe:b", "probe:c"}) {
    EXPECT_EQ(Tell(ActCall(actor, "")), "MAILBOX_FULL NOT_DELIVERED");
    EXPECT_TRUE(LastErrorSays("the inbox of probe:c is full")) << last_error_;
  }
  EXPECT_EQ(Act("probe:a", through_b), "OVERLOADED MAYBE_DELIVERED");
  EXPECT_EQ(Act("probe:a", "append: 'quiet'"), "quiet");
  for (int i = 0; i < 2; ++i) ActAndDeliver("probe:light", Sends("probe:c", 1));
  Drain();
  EXPECT_EQ(Tell(ActCall("probe:a", through_b)), "accepted");
}

TEST_F(OverflowTest, AnActorWhoseInboxOverflowsWithItsOwnRequestsCanBeDeleted) {
  Block("probe:a");
  ActAndDeliver("probe:a", Repeated("sends { actor: 'probe:a' tag: 1 act { append: 'wrong' } }", 100));
  EXPECT_EQ(Delete("probe:a"), absl::OkStatus());
  Drain();
  EXPECT_EQ(Runs("wrong"), 0U);
}

TEST_F(OverflowTest, ADeletionDropsTheNextStepThatAJobHasSentToItself) {
  // The flooded inbox keeps that step in the outbox.
  Block("probe:a");
  ActAndDeliver("probe:client", Sends("probe:filler", 11, Sends("probe:a", kMaxTurnRows)));
  ASSERT_TRUE(cluster_.Eventually([&] { return durable::IsFlooded(Head("probe:a"), kLimit); }));
  ActAndDeliver("probe:a", Sends("probe:a", 1, "append: 'old'") + Sends("probe:b", 1, "append: 'sent'"));
  ASSERT_EQ(Head("probe:a").outbox().size(), 1U);
  EXPECT_EQ(Delete("probe:a"), absl::OkStatus());
  ActAndDeliver("probe:a", Sends("probe:a", 1, "append: 'new'"));
  Restart();
  Drain();
  EXPECT_EQ(Stored("probe:a"), "new");
  EXPECT_EQ(Stored("probe:b"), "sent");
}

TEST_F(OverflowTest, ARunawaySenderIsStoppedAndItsTargetCanBeDeleted) {
  Block("probe:b");
  ActAndDeliver("probe:client", Sends("probe:a", 14, Sends("probe:b", kMaxTurnRows)));
  cluster_.RunFor(Seconds(10));
  EXPECT_LT(Head("probe:b").inbox().size(), kOverflowMessagesFactor * kLimit + kMaxTurnRows);
  EXPECT_EQ(std::ranges::count(Warnings(), R"(the inbox of "probe:b" is flooded)"), 1);
  EXPECT_TRUE(Head("probe:a").inbox().blocked());
  EXPECT_NE(Head("probe:a").inbox().error().find("the outbox of probe:a is full"), std::string::npos);
  EXPECT_NE(Head("probe:a").outbox().error().find("the inbox of probe:b is flooded"), std::string::npos);
  actor::v1::DescribeActorRequest describe;
  describe.set_actor("probe:a");
  const actor::v1::QueueInfo outbox = Inspect(&ActorInspector::DescribeActor, describe).value().outbox();
  EXPECT_GT(outbox.size(), 0U);
  EXPECT_GE(outbox.oldest_age_ms(), 1000U);
  EXPECT_EQ(Delete("probe:b"), absl::OkStatus());
  Drain();
}

}  // namespace
}  // namespace troupe::sim
