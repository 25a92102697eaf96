// The bytes of a backlog. tests/sim has the tests of the other counts, on whole nodes.
#include "durable/actors/owner/shard_census.h"

#include <google/protobuf/text_format.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "durable/actors/rows/actor_rows.h"
#include "gtest/gtest.h"

namespace troupe::durable {
namespace {

class BacklogBytesTest : public ::testing::Test {
 protected:
  using Bytes = std::pair<uint64_t, uint64_t>;  // all, and those that are stuck

  pb::TypeCounts CountsOf(const std::string& type) const {
    std::map<std::string, pb::TypeCounts> by_type;
    AddShardCounts(census_.Report(absl::UnixEpoch()), by_type);
    return by_type[type];
  }
  Bytes BytesOf(const std::string& type) const {
    return {CountsOf(type).backlog_bytes(), CountsOf(type).stuck_bytes()};
  }

  ShardCensus census_{/*shard=*/1, /*term=*/1, LimitScale()};
};

TEST_F(BacklogBytesTest, TheOwnerReplacesWhatACountHasFound) {
  census_.SetInboxBytes("job:gone", 7000);
  ShardCensus::Rows scanned;
  const auto add = [&](const std::string& key, size_t bytes) {
    scanned.AddScanned({.key = key, .record = {}, .left_out_bytes = bytes});
  };
  add(ActorKeys("job:a").Inbox(1), 400);
  add(ActorKeys("job:a").Inbox(2), 600);
  add(ActorKeys("job:a").Outbox(1), 50'000);
  add(ActorKeys("job:b").Inbox(1), 100);
  add(ActorKeys("job:c").Inbox(1), 2000);
  census_.OnCounted({}, scanned);
  EXPECT_EQ(BytesOf("job"), Bytes(3000, 0));
  census_.SetInboxBytes("job:a", 600);
  census_.SetInboxBytes("job:c", 0);
  EXPECT_EQ(BytesOf("job"), Bytes(600, 0));
}

TEST_F(BacklogBytesTest, AHeadStandsForTheRestOfALargeInbox) {
  ShardCensus::Rows scanned;
  for (uint64_t i = 1; i <= 10; ++i) {
    scanned.AddScanned({.key = ActorKeys("job:a").Inbox(i), .record = {}, .left_out_bytes = 100});
  }
  pb::ActorHead head;
  head.mutable_inbox()->set_size(5000);
  head.mutable_overflow()->set_messages(4980);
  head.mutable_overflow()->set_bytes(700'000);
  scanned.AddRestOfLastInbox(head);
  census_.OnCounted({}, scanned);
  EXPECT_EQ(CountsOf("job").backlog(), 5000);
  EXPECT_EQ(BytesOf("job"), Bytes(702'000, 0));
}

TEST_F(BacklogBytesTest, AnInboxIsStuckWhileNoWorkerCouldTakeItsFirstMessage) {
  const auto note = [&](const char* actor, const std::string& text) {
    pb::ActorHead head;
    ASSERT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &head));
    census_.SetInboxBytes(actor, 1000);
    census_.SetWaiting(actor, ShardCensus::Waiting::Of(head, /*now_ms=*/5, /*queue_limit=*/1024));
  };
  note("job:blocked", "inbox { size: 1 blocked: true }");
  note("job:retried", "inbox { size: 2 retrying_since_ms: 1 }");
  note("job:throttled", "inbox { size: 40 booking: '7' }");
  note("job:suspended", "inbox { size: 800 } suspension {}");
  note("job:ready", "inbox { size: 16000 } reminders { due_ms: 1 }");
  EXPECT_EQ(BytesOf("job"), Bytes(5000, 4000));
  EXPECT_EQ(CountsOf("job").stuck_backlog(), 843);
  note("job:retried", "inbox { size: 1 }");
  EXPECT_EQ(BytesOf("job"), Bytes(5000, 3000));
  EXPECT_EQ(CountsOf("job").stuck_backlog(), 841);
}

TEST_F(BacklogBytesTest, AFeedsOutboxCountsForItsTarget) {
  census_.SetFeedBytes("troupe.feed:t*c", "job", 5000);
  EXPECT_EQ(BytesOf("job"), Bytes(5000, 0));
  census_.SetFeedBytes("troupe.feed:t*c", "", 0);
  EXPECT_EQ(BytesOf("job"), Bytes(0, 0));
}

}  // namespace
}  // namespace troupe::durable
