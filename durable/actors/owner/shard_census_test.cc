// The bytes of a backlog. tests/sim has the tests of the other counts, on whole nodes.
#include "durable/actors/owner/shard_census.h"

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

  Bytes BytesOf(const std::string& type) const {
    std::map<std::string, pb::TypeCounts> by_type;
    AddShardCounts(census_.Report(absl::UnixEpoch()), by_type);
    return {by_type[type].backlog_bytes(), by_type[type].stuck_bytes()};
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

TEST_F(BacklogBytesTest, AnInboxIsStuckWhileItIsBlockedOrRetried) {
  for (const char* actor : {"job:blocked", "job:retried", "job:ready"}) census_.SetInboxBytes(actor, 1000);
  census_.SetWaiting("job:blocked", {.blocked = true});
  census_.SetWaiting("job:retried", {.retrying_since_ms = 1});
  census_.SetWaiting("job:ready", {.overdue_reminders = 1});
  EXPECT_EQ(BytesOf("job"), Bytes(3000, 2000));
  census_.SetWaiting("job:retried", {});
  EXPECT_EQ(BytesOf("job"), Bytes(3000, 1000));
}

TEST_F(BacklogBytesTest, AFeedsOutboxCountsForItsTarget) {
  census_.SetFeedBytes("troupe.feed:t*c", "job", 5000);
  EXPECT_EQ(BytesOf("job"), Bytes(5000, 0));
  census_.SetFeedBytes("troupe.feed:t*c", "", 0);
  EXPECT_EQ(BytesOf("job"), Bytes(0, 0));
}

}  // namespace
}  // namespace troupe::durable
