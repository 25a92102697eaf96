// Appends with an idempotency key, and the cluster version that they and key listings need.
#include <string>

#include "gtest/gtest.h"
#include "tests/sim/messaging/messaging_fixture.h"

namespace troupe::sim::durable_messaging {
namespace {

constexpr char kKey[] = " idempotency_key: 'k'";

class KeyedAppendTest : public MessagingFixture {};

TEST_F(KeyedAppendTest, RepeatsAppendNothingInOneCommitOrAfterAFailover) {
  CreateTopic();
  const std::string request = std::string("topic: 't' messages {data: 'a'} messages {data: 'b'}") + kKey;
  const auto first = Begin(&DurableTopics::AppendOnce, request), second = Begin(&DurableTopics::AppendOnce, request);
  EXPECT_EQ(Append({"c"}, " idempotency_key: '" + std::string(256, 'k') + "'"), "sequence: 3");
  EXPECT_EQ(TextOf(cluster_.Await(first)), "sequence: 1");
  EXPECT_EQ(TextOf(cluster_.Await(second)), "sequence: 1");
  KillOwnerOf("troupe.topic:t");
  EXPECT_EQ(Append({"a", "b"}, kKey + request_id_), "sequence: 1");
  EXPECT_EQ(Append({"a"}, kKey), "ALREADY_EXISTS");
  EXPECT_EQ(Append({"d"}, " idempotency_key: '" + std::string(257, 'k') + "'"), "INVALID_ARGUMENT");
  EXPECT_EQ(Fetch(), "1=a 2=b 3=c next 4 skipped 0");
}

TEST_F(KeyedAppendTest, AFailedAppendDoesNotUseUpItsKey) {
  EXPECT_EQ(Append({"abc"}, kKey), "NOT_FOUND");
  CreateTopic(" max_bytes: 2");
  EXPECT_EQ(Append({}, kKey), "INVALID_ARGUMENT");
  EXPECT_EQ(Append({"abc"}, kKey), "OUT_OF_RANGE");
  Call(&DurableTopics::UpdateTopic, "topic: 't' max_bytes: 0");
  EXPECT_EQ(Append({"abc"}, kKey), "sequence: 1");
}

TEST_F(KeyedAppendTest, ANewTopicOfTheSameNameKnowsNoEarlierKey) {
  CreateTopic();
  EXPECT_EQ(Append({"a"}, kKey), "sequence: 1");
  Call(&DurableTopics::DeleteTopic, "topic: 't'");
  EXPECT_EQ(Append({"a"}, kKey), "NOT_FOUND");
  CreateTopic();
  for (int i = 0; i < 2; ++i) EXPECT_EQ(Append({"a"}, kKey), "sequence: 3");

  // The topic is replaced between the two steps of an append.
  const auto overtaken = Begin(&DurableTopics::AppendOnce, "topic: 't' messages {} idempotency_key: 'late'");
  const auto deleted = Begin(&DurableTopics::DeleteTopic, "topic: 't'");
  EXPECT_EQ(CreateTopic(), "created: true");
  EXPECT_EQ(TextOf(cluster_.Await(overtaken)), "NOT_FOUND");
}

using StateKeysTest = MessagingFixture;

TEST_F(StateKeysTest, AListingChecksItsToken) {
  CreatePool(R"( initial_json: '{"a":1}')");
  EXPECT_EQ(Call(&StatePools::ListStateKeys, "pool: 'p'"), R"(keys: "a" version: 1)");
  EXPECT_EQ(Call(&StatePools::ListStateKeys, "pool: 'p' page_token: 'x'"), "INVALID_ARGUMENT");
}

}  // namespace
}  // namespace troupe::sim::durable_messaging
