// What an operator sees of messages that keep being retried, and of requests that have no outcome.
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/actors/operations_fixture.h"

namespace troupe::sim {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr char kRetryWarning[] = "the actor type probe has 1 message that has been retried for over 5 minutes";
constexpr char kPutOffForAnHour[] = "fragile: true retry_after_ms: 3600000";

class StuckWorkTest : public OperationsFixture {
 protected:
  StuckWorkTest() {
    world_.options.retry = {.max_duration = absl::Hours(24)};
    world_.broken = true;
  }

  void ExpectWarningAfterFiveMinutes(const std::string& act) {
    ASSERT_EQ(Tell(ActCall("probe:a", act)), "accepted");
    cluster_.RunFor(absl::Seconds(295));
    EXPECT_THAT(Warnings(), IsEmpty());
    cluster_.RunFor(absl::Seconds(10));
    EXPECT_THAT(Warnings(), ElementsAre(kRetryWarning));
  }
  bool AwaitRetrying(uint64_t messages) {
    return cluster_.Eventually([&] { return Type("probe").retrying() == messages; });
  }
  uint64_t OpenRequestsOf(const std::string& name) {
    actor::v1::DescribeActorRequest request;
    request.set_actor(name);
    return Inspect(&ActorInspector::DescribeActor, request).value().open_requests();
  }
};

TEST_F(StuckWorkTest, AMessageThatKeepsFailingIsReportedUntilItIsSkipped) {
  ExpectWarningAfterFiveMinutes("fragile: true");
  ASSERT_EQ(Tell(ActCall("probe:a", "fragile: true")), "accepted");
  EXPECT_EQ(Skip("probe:a"), "1");
  ASSERT_TRUE(cluster_.Eventually([&] { return InboxOf("probe:a").failures() > 0; }));
  EXPECT_THAT(Warnings(), ElementsAre("the actor type probe has 1 dead letter")) << "each message has its own time";
}

TEST_F(StuckWorkTest, AMessageThatKeepsBeingPutOffIsReportedUntilItSucceeds) {
  ExpectWarningAfterFiveMinutes("append: 'paid' fragile: true retry_after_ms: 10000");
  world_.broken = false;
  ASSERT_EQ(AwaitStored("probe:a", "paid"), "paid");
  EXPECT_THAT(Warnings(), IsEmpty());
}

TEST_F(StuckWorkTest, TheWarningSurvivesAFailoverWithoutAWriteOrAnAttempt) {
  ExpectWarningAfterFiveMinutes(kPutOffForAnHour);
  const uint64_t version = cluster_.HeadOf("probe:a")->version;
  cluster_.Kill(cluster_.OwnerOf("probe:a"));
  ASSERT_TRUE(AwaitRetrying(1));
  EXPECT_THAT(Warnings(), Contains(kRetryWarning));
  EXPECT_EQ(cluster_.HeadOf("probe:a")->version, version);
  EXPECT_EQ(world_.runs.size(), 1U);
  EXPECT_TRUE(Delete("probe:a").value());
  EXPECT_TRUE(AwaitRetrying(0));
}

TEST_F(StuckWorkTest, NewLeadersFindRetriesBehindALongInbox) {
  for (int i = 0; i < 20; ++i) ASSERT_EQ(Tell(ActCall(absl::StrCat("probe:", i), kPutOffForAnHour)), "accepted");
  SendFragile("probe:0", 600);
  RestartAll(absl::Minutes(6));
  EXPECT_TRUE(AwaitRetrying(20));
}

TEST_F(StuckWorkTest, ADescriptionCountsTheRequestsWithoutAnOutcome) {
  const std::string request = "actor: 'probe:b' tag: 1 act { fragile: true retry_after_ms: 1000 }";
  ASSERT_EQ(Act("probe:a", absl::StrCat("sends {", request, "} sends {", request, " timeout_ms: 5000 }")), "");
  ASSERT_TRUE(cluster_.Eventually([&] { return Head("probe:a").outbox().size() == 0; }));
  EXPECT_EQ(OpenRequestsOf("probe:a"), 2U);
  EXPECT_TRUE(cluster_.Eventually([&] { return OpenRequestsOf("probe:a") == 1; }));
  world_.broken = false;
  EXPECT_TRUE(cluster_.Eventually([&] { return OpenRequestsOf("probe:a") == 0; }));
}

}  // namespace
}  // namespace troupe::sim
