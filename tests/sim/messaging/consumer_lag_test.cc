// What an operator sees of consumers that fall behind, on three simulated nodes.
#include "durable/messaging/consumer_lag.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "durable/messaging/lag_monitor.h"
#include "tests/sim/messaging/messaging_fixture.h"

namespace troupe::sim::durable_messaging {
namespace {

using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::IsEmpty;

auto IsAboutToLose(const std::string& consumer, const std::string& flag) {
  return EndsWith(absl::StrCat("the consumer \"", consumer, R"(" of the topic "t" is about to lose messages: )",
                               "its backlog has reached 80% of ", flag));
}

class ConsumerLagTest : public MessagingFixture {
 protected:
  static constexpr char kTopicActor[] = "troupe.topic:t";

  void AppendMany(size_t count, size_t bytes = 1) {
    for (size_t done = 0; done < count; done += 100) {
      Append(std::vector<std::string>(std::min<size_t>(100, count - done), std::string(bytes, 'x')));
    }
  }
  void Seek(const std::string& consumer, uint64_t next) {
    ASSERT_EQ(Commit(absl::StrCat("consumer: '", consumer, "' rewind: true next: ", next)),
              absl::StrCat("cursor: ", next));
  }
  // Those about consumers, after the next measurement.
  std::vector<std::string> Warnings() {
    // The cluster balances its leaders after a start or a split, and a new leader needs an interval of its own.
    std::string owner;
    do {
      owner = cluster_.OwnerOf(kTopicActor);
      cluster_.RunFor(LagMonitor::kInterval + absl::Seconds(1));
    } while (owner != cluster_.OwnerOf(kTopicActor));
    Pending<cluster::v1::GetStatusResponse> pending;
    cluster_.node(via_)->cluster_service().GetStatus({}, kMessagingTimeout, ActorCluster::Into(pending));
    const cluster::v1::GetStatusResponse status = cluster_.Await(pending).value();
    std::vector<std::string> warnings;
    for (const cluster::v1::Problem& warning : status.warnings()) {
      if (absl::StrContains(warning.summary(), "consumer")) warnings.push_back(warning.summary());
    }
    return warnings;
  }
  LagReport Report() {
    LagReport all;
    for (const std::string& node : cluster_.ReadyNodes()) all.Add(cluster_.node(node)->lag_monitor().Report());
    return all;
  }
};

TEST_F(ConsumerLagTest, AConsumerIsReportedBeforeAndAfterALossUntilItMovesOn) {
  CreateTopic("max_messages: 100");
  Seek("c", 1);
  AppendMany(79);
  EXPECT_THAT(Warnings(), IsEmpty());
  EXPECT_EQ(Report().listed.at(0).lag, 79U);
  AppendMany(1);
  EXPECT_THAT(Warnings(), ElementsAre(IsAboutToLose("c", "--max-messages")));
  AppendMany(171);
  EXPECT_THAT(Warnings(), ElementsAre(EndsWith(R"("c" of the topic "t" has lost 151 messages to retention)")));
  Seek("c", 252);
  EXPECT_THAT(Warnings(), IsEmpty());
  EXPECT_EQ(Report().listed.at(0).lag, 0U);
}

TEST_F(ConsumerLagTest, AnIdleTopicIsReportedAfterASplitAndAFailoverWithoutAWriteOrATurn) {
  CreateTopic("max_messages: 10");
  Seek("c", 1);
  AppendMany(9);
  const uint64_t version = cluster_.HeadOf(kTopicActor)->version;
  ASSERT_TRUE(cluster_.SplitTo(4));
  EXPECT_THAT(Warnings(), ElementsAre(IsAboutToLose("c", "--max-messages")));
  KillOwnerOf(kTopicActor);
  EXPECT_EQ(TurnsIn(absl::Seconds(20)), 0U);
  EXPECT_THAT(Warnings(), ElementsAre(IsAboutToLose("c", "--max-messages")));
  EXPECT_EQ(cluster_.HeadOf(kTopicActor)->version, version);
  Call(&DurableTopics::DeleteTopic, "topic: 't'");
  EXPECT_THAT(Warnings(), IsEmpty());
  EXPECT_EQ(Report().consumers, 0U);
}

TEST_F(ConsumerLagTest, UnreadBytesAreExactWhateverTheSizes) {
  CreateTopic("max_bytes: 10000");
  AppendMany(3000);
  AppendMany(1, 7000);
  AppendMany(600);
  Seek("near", 2601);
  Seek("safe", 2602);
  EXPECT_THAT(Warnings(), ElementsAre(IsAboutToLose("near", "--max-bytes")));
  Call(&DurableTopics::UpdateTopic, "topic: 't' max_bytes: 10001");
  EXPECT_THAT(Warnings(), IsEmpty());
}

TEST_F(ConsumerLagTest, AgeAloneBringsTheWarning) {
  CreateTopic("max_age_ms: 100000");
  AppendMany(2);
  const Instant appended = cluster_.Now();
  cluster_.RunFor(absl::Seconds(40));
  AppendMany(2);
  for (uint64_t next = 1; next <= 5; ++next) Seek(absl::StrCat("c", next), next);
  cluster_.RunFor(appended + absl::Seconds(73) - cluster_.Now());
  EXPECT_THAT(Warnings(), IsEmpty());
  cluster_.RunFor(absl::Seconds(1));
  EXPECT_THAT(Warnings(), ElementsAre(IsAboutToLose("c1", "--max-age"), IsAboutToLose("c2", "--max-age")));
  cluster_.RunFor(absl::Seconds(17));
  EXPECT_THAT(Warnings(),
              ElementsAre(EndsWith("lost 2 messages to retention"), EndsWith("lost 1 message to retention")));
}

TEST_F(ConsumerLagTest, ManyConsumersGiveABoundedReportWithTheMostUrgentFirst) {
  CreateTopic("max_messages: 10");
  AppendMany(11);
  for (size_t i = 0; i < LagReport::kMaxListed; ++i) Seek(absl::StrCat("c", i), 2);
  Seek("worst", 1);
  const std::vector<std::string> warnings = Warnings();
  EXPECT_EQ(warnings.size(), 6U);
  EXPECT_THAT(warnings, ::testing::Contains(EndsWith("496 more consumers are near or past a retention limit")));
  const LagReport report = Report();
  EXPECT_EQ(report.consumers, LagReport::kMaxListed + 1);
  ASSERT_EQ(report.listed.size(), LagReport::kMaxListed);
  EXPECT_EQ(report.listed.front().consumer, "worst");
}

}  // namespace
}  // namespace troupe::sim::durable_messaging
