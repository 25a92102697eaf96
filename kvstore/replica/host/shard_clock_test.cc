#include "kvstore/replica/host/shard_clock.h"

#include <memory>

#include "gtest/gtest.h"
#include "kvstore/replica/commands/command.h"
#include "kvstore/replica/links/shard_clocks.h"
#include "kvstore/storage/memory/memory_log_store.h"
#include "kvstore/storage/restore.h"

namespace troupe {
namespace {

using raft::LogIndex;
using raft::Term;

class ShardClockTest : public testing::Test {
 protected:
  ShardClockTest() { Append(1, 1000); }

  // A stamp of 0 makes a no-op entry.
  void Append(uint64_t term, uint64_t stamp, Term led = {}) {
    const auto kind = stamp == 0 ? raft::EntryKind::kNoOp : raft::EntryKind::kCommand;
    log_.Append(
        std::make_shared<raft::Entry>(raft::Entry{log_.last_index() + 1, Term(term), kind, EncodeCommand(stamp, {})}));
    clock_.Follow(log_, 0, led, now_);
  }
  uint64_t After(double millis) { return clock_.Now(now_ = now_ + absl::Milliseconds(millis)); }
  uint64_t TimeAfterRestart() {
    const auto clock = ShardClocks(std::make_shared<ClusterClock>(logs_.clock()), logs_).Of(0, now_);
    clock->Follow(log_, 0, {}, now_);
    return clock->Now(now_);
  }

  Instant now_ = Instant::FromNanos(1);
  raft::Log log_{{}, {}};
  std::shared_ptr<ClusterClock> node_ = std::make_shared<ClusterClock>();
  ShardClock clock_{node_};
  MemoryLogStore logs_{std::make_shared<MemoryLogDisk>()};
};

TEST_F(ShardClockTest, CountsFromTheLastStampEvenIfThatIsLower) {
  EXPECT_EQ(After(500), 1500);
  Append(2, 0);
  EXPECT_EQ(After(0), 1500);
  Append(2, 1100);
  EXPECT_EQ(After(10), 1110);
}

TEST_F(ShardClockTest, IgnoresJumpsOfTheNodeClock) {
  node_->AtLeast(61'000, now_);
  EXPECT_EQ(After(10), 1010);
}

TEST_F(ShardClockTest, MergesOnlyReadingsThatCoverTheWholeLog) {
  Append(2, 1000);
  Append(2, 1000);
  for (const ClockReading& invalid :
       {ClockReading{Term(2), LogIndex(2), 9000}, ClockReading{Term(1), LogIndex(7), 9000},
        ClockReading{Term(3), LogIndex(7), 9000}}) {
    clock_.Merge(invalid, now_);
    EXPECT_EQ(After(0), 1000);
  }
  clock_.Merge({Term(2), LogIndex(3), 2000}, now_);
  EXPECT_EQ(After(0), 2000);
}

TEST_F(ShardClockTest, RoundingNeitherLosesNorGainsTime) {
  ShardClock peer(node_);
  for (int i = 0; i < 4000; ++i) {
    Append(2, After(0.25), /*led=*/Term(2));
    peer.Follow(log_, 0, {}, now_);
    After(0.5);
    peer.Merge(clock_.Read(now_), now_);
    clock_.Merge(peer.Read(now_), now_);
  }
  EXPECT_EQ(After(0), 4000);
}

TEST_F(ShardClockTest, ASnapshotReplacesTheTime) {
  After(900);
  log_.Restore({LogIndex(9), Term(2)});
  clock_.Follow(log_, /*applied=*/1200, {}, now_);
  EXPECT_EQ(After(0), 1200);
}

TEST_F(ShardClockTest, ResumesFromRelease02AndThenFromCheckpointsThatMatchTheLog) {
  ASSERT_TRUE(FoundCopies(1, logs_).ok());
  ASSERT_TRUE(logs_.KeepClock(50'000).ok());
  EXPECT_EQ(TimeAfterRestart(), 50'000);

  ShardClocks clocks(node_, logs_);
  clocks.Of(0, now_)->Follow(log_, 0, {}, now_);
  After(700);
  ASSERT_TRUE(logs_.SaveShardClocks(clocks.Checkpoint(now_)).ok());
  ASSERT_TRUE(logs_.KeepClock(80'000).ok());
  EXPECT_EQ(TimeAfterRestart(), 50'700);

  Append(2, 2000);
  EXPECT_EQ(TimeAfterRestart(), 2000);

  ASSERT_TRUE(logs_.KeepClock(900'000).ok());  // during a rollback
  EXPECT_EQ(TimeAfterRestart(), 900'000);
}

TEST_F(ShardClockTest, AnUpgradedFollowerThatIsAheadYieldsToItsPeers) {
  ShardClock upgraded(node_, ClockReading::OfLegacyDirectory(3'600'000));
  upgraded.Follow(log_, 0, {}, now_);
  clock_.Merge(upgraded.Read(now_), now_);
  EXPECT_EQ(clock_.Now(now_), 1000);
  upgraded.Merge(clock_.Read(now_), now_);
  EXPECT_EQ(upgraded.Read(now_), clock_.Read(now_));
}

}  // namespace
}  // namespace troupe
