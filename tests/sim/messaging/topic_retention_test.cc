// The retention of durable topics by age and by bytes, on three simulated nodes.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "tests/sim/messaging/messaging_fixture.h"

namespace troupe::sim::durable_messaging {
namespace {

class TopicRetentionTest : public MessagingFixture {
 protected:
  static constexpr char kTopicActor[] = "troupe.topic:t";

  api::TopicInfo Describe() { return cluster_.Await(Begin(&DurableTopics::DescribeTopic, "topic: 't'")).value(); }
  // Such as "3..5 12", with the bytes.
  std::string Kept() {
    const api::TopicInfo topic = Describe();
    return absl::StrCat(topic.first(), "..", topic.last(), " ", topic.has_bytes() ? absl::StrCat(topic.bytes()) : "?");
  }
  std::string Limit(const std::string& limits) {
    const auto topic = cluster_.Await(Begin(&DurableTopics::UpdateTopic, "topic: 't' " + limits));
    return topic.ok() ? "OK" : TextOf(topic);
  }
  void AppendHundreds(int batches, const std::string& data) {
    for (int i = 0; i < batches; ++i) Append(std::vector<std::string>(100, data));
  }
  uint64_t HeadVersion() { return cluster_.HeadOf(kTopicActor)->version; }
};

TEST_F(TopicRetentionTest, MessagesExpireOnTimeWithoutAppendsOrPollingAndThroughAFailover) {
  CreateTopic("max_age_ms: 60000");
  Append({"a", "b"});
  const Instant first = cluster_.Now();
  cluster_.RunFor(absl::Seconds(20));
  Append({"c"});
  const uint64_t version = HeadVersion();
  cluster_.RunFor(first + absl::Milliseconds(59'800) - cluster_.Now());
  EXPECT_EQ(HeadVersion(), version);
  EXPECT_EQ(Kept(), "1..3 3");
  cluster_.RunFor(absl::Seconds(1));
  EXPECT_EQ(Fetch("from: 1"), "3=c next 4 skipped 2");

  KillOwnerOf(kTopicActor);
  cluster_.RunFor(absl::Seconds(21));
  EXPECT_EQ(Kept(), "4..3 0");
  EXPECT_EQ(ActorRows(), 2);  // the head and the latest event
  EXPECT_EQ(TurnsIn(absl::Seconds(30)), 0);
  EXPECT_TRUE(cluster_.HeadOf(kTopicActor)->head.reminders().empty());
}

TEST_F(TopicRetentionTest, ChangingTheAgeAppliesToStoredMessages) {
  CreateTopic("max_age_ms: 5000");
  Append({"a"});
  EXPECT_EQ(Limit("max_age_ms: 0"), "OK");
  cluster_.RunFor(absl::Seconds(10));
  Append({"b"});
  EXPECT_EQ(Limit("max_age_ms: 3600000"), "OK");
  EXPECT_EQ(Kept(), "1..2 2");
  EXPECT_EQ(Limit("max_age_ms: 5000"), "OK");
  EXPECT_EQ(Kept(), "2..2 1");
  cluster_.RunFor(absl::Seconds(6));
  EXPECT_EQ(Kept(), "3..2 0");
}

TEST_F(TopicRetentionTest, TheBytesAreExactAfterEachAppend) {
  CreateTopic("max_bytes: 20000 max_messages: 1500");
  Random random(7);
  std::deque<size_t> kept;
  size_t bytes = 0, last = 0;
  for (int round = 0; round < 80; ++round) {
    std::vector<std::string> messages(1 + random.Next() % 100);
    for (std::string& data : messages) {
      data.assign(random.Next() % (round % 40 < 35 ? 10 : 200), 'x');
      bytes += kept.emplace_back(data.size());
    }
    last += messages.size();
    for (; bytes > 20000 || kept.size() > 1500; kept.pop_front()) bytes -= kept.front();
    Append(messages);
    ASSERT_EQ(Kept(), absl::StrCat(last + 1 - kept.size(), "..", last, " ", bytes));
    if (round == 30) KillOwnerOf(kTopicActor);
  }
}

TEST_F(TopicRetentionTest, LoweringALimitTakesManySmallCommitsAndFreesAllRows) {
  CreateTopic();
  AppendHundreds(100, "x");
  EXPECT_EQ(Limit("max_bytes: 10"), "OK");
  EXPECT_GT(ActorRows(), 150);
  KillOwnerOf(kTopicActor);
  EXPECT_TRUE(cluster_.Eventually([&] { return ActorRows() == 2; }));
  EXPECT_EQ(Kept(), "9991..10000 10");
  EXPECT_EQ(Limit("max_messages: 3"), "OK");
  EXPECT_EQ(Kept(), "9998..10000 3");
  EXPECT_EQ(Describe().max_bytes(), 10);
}

TEST_F(TopicRetentionTest, InvalidLimitsChangeNothingAndANewTopicHasNoneOfTheOld) {
  EXPECT_EQ(CreateTopic("max_age_ms: 999"), "INVALID_ARGUMENT");
  EXPECT_EQ(Limit("max_bytes: 1"), "NOT_FOUND");
  CreateTopic("max_bytes: 4 max_age_ms: 9000");
  EXPECT_EQ(Append({}, "messages {subject: 'eu' data: 'ab'}"), "sequence: 1");
  EXPECT_EQ(Append({"abc", "de"}), "OUT_OF_RANGE");
  EXPECT_EQ(Limit("max_bytes: 1 max_age_ms: 18446744073709551615"), "INVALID_ARGUMENT");
  EXPECT_EQ(Kept(), "1..1 4");
  Call(&DurableTopics::DeleteTopic, "topic: 't'");
  CreateTopic();
  Append({"abcde"});
  cluster_.RunFor(absl::Seconds(12));
  EXPECT_EQ(Call(&DurableTopics::ListTopics, ""),
            R"(topics { topic: "t" max_messages: 1000000 first: 3 last: 3 bytes: 5 keeps_unread: true })");
}

// Topics that were stored before cluster version 11 have no index.
TEST_F(TopicRetentionTest, AStoredTopicWithoutAnIndexIsCountedOnceItIsUpdated) {
  CreateTopic("max_messages: 1200");
  EditState<api::TopicInfo>(kTopicActor, [](api::TopicInfo& topic) {
    topic.clear_index();
    topic.clear_bytes();
  });
  AppendHundreds(13, "xy");
  Append({"a"});
  EXPECT_EQ(Kept(), "102..1301 ?");
  EXPECT_EQ(Limit("max_bytes: 2000"), "OK");
  Append({"b"});
  EXPECT_TRUE(cluster_.Eventually([&] { return Kept() == "302..1302 2000"; })) << Kept();
}

}  // namespace
}  // namespace troupe::sim::durable_messaging
