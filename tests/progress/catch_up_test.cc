// Replicas catch up over long links: by snapshot, under steady writes, and when they move.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/progress/steady_writer.h"
#include "tests/sim/harness/cluster_fixture.h"
#include "tests/sim/harness/steady_disk.h"
#include "troupe/internal/v1/raft.pb.h"

namespace troupe::sim {
namespace {

class CatchUpTest : public ClusterFixture {
 protected:
  using Frame = internal::v1::SnapshotFrame;
  static constexpr Duration kRoundTrip = absl::Milliseconds(80);
  static constexpr size_t kValueBytes = 64 << 10;
  static constexpr size_t kPieces = 64;
  static constexpr size_t kBytes = kPieces * (256 << 10);

  CatchUpTest() {
    cluster_.shards = 1;
    cluster_.max_log_bytes = 2 << 20;
    cluster_.budget.snapshot_import_bytes = 2 << 20;
    cluster_.make_disk = [] { return std::make_unique<SteadyDisk>(); };
    cluster_.network().intercept = [this](Lane lane, std::string& bytes) {
      Frame frame;
      if (lane != Lane::kBulk || !frame.ParseFromString(bytes) || frame.shard() == kMapShard) return;
      first_frame_ = std::min(first_frame_, Now());
      last_frame_ = Now();
      if (frame.answer()) ++pieces_;
      if (frame.answer() && frame.from().empty()) ++transfers_;
      on_frame_(frame);
      bytes = frame.SerializeAsString();
    };
  }
  ~CatchUpTest() override { cluster_.network().intercept = nullptr; }

  Instant Now() { return cluster_.simulator().Now(); }
  void Fill(size_t bytes) {
    while (keys_.size() < bytes / kValueBytes) {
      keys_.push_back(absl::StrCat("key", keys_.size()));
      ASSERT_TRUE(cluster_.Set("n1", keys_.back(), std::string(kValueBytes, 'v')).ok());
    }
  }
  // When n3 starts again, it is far away and needs a snapshot.
  void LeaveThirdBehind(size_t bytes = kBytes) {
    StartThree();
    cluster_.Kill("n3");
    cluster_.simulator().RunFor(absl::Seconds(3));
    Fill(bytes);
    cluster_.simulator().RunFor(absl::Seconds(1));
    cluster_.SetDistance("n3", kRoundTrip);
  }
  bool ThirdCatchesUp(Duration limit = absl::Seconds(20)) {
    cluster_.Start("n3");
    return Eventually([&] { return cluster_.snapshots("n3") > 0 && cluster_.NodesMayFail("n1") == 1; }, limit);
  }
  int64_t RoundTripsOfTransfer() const { return (last_frame_ - first_frame_) / kRoundTrip; }
  void ExpectEqualReplicas() {
    const auto hash = [&](const std::string& node) {
      const Disk& disk = cluster_.open_disk(node);
      return HashOfPiece(disk.states.OpenView(disk.logs.Copies().at(0).state).value()->Read("", SIZE_MAX).value());
    };
    cluster_.simulator().RunFor(absl::Seconds(1));
    EXPECT_EQ(hash("n3"), hash("n1"));
  }
  bool IsSettled() {
    const ClusterMap map = cluster_.node("n1")->map();
    return std::ranges::none_of(map.groups, [](const auto& group) { return group.second.Moving(); });
  }

  std::vector<std::string> keys_;
  std::function<void(Frame&)> on_frame_ = [](Frame&) {};
  Instant first_frame_ = Instant::Never();
  Instant last_frame_;
  size_t pieces_ = 0;
  int transfers_ = 0;
};

TEST_F(CatchUpTest, ATransferTakesFarFewerRoundTripsThanPieces) {
  LeaveThirdBehind();
  ASSERT_TRUE(ThirdCatchesUp());
  EXPECT_LE(RoundTripsOfTransfer(), 8);
  EXPECT_EQ(pieces_, kPieces);
  ExpectEqualReplicas();
}

TEST_F(CatchUpTest, TheSnapshotRateDecidesTheTime) {
  cluster_.snapshot_rate = 1 << 20;
  LeaveThirdBehind(8 << 20);
  cluster_.SetDistance("n3", absl::Milliseconds(300));
  ASSERT_TRUE(ThirdCatchesUp(absl::Seconds(30)));
  EXPECT_NEAR(absl::ToDoubleSeconds(last_frame_ - first_frame_), 8.3, 0.5);
}

TEST_F(CatchUpTest, AResumedTransferIsAsFastAndSkipsWhatHasArrived) {
  LeaveThirdBehind();
  on_frame_ = [&](Frame& frame) {
    if (frame.answer() && pieces_ > kPieces * 3 / 4) frame.Clear();
  };
  cluster_.Start("n3");
  ASSERT_TRUE(Eventually([&] { return pieces_ > kPieces * 3 / 4; }));
  cluster_.simulator().RunFor(absl::Seconds(1));
  cluster_.Kill("n3");
  ASSERT_TRUE(cluster_.Set("n1", "key100", "all later pieces begin elsewhere").ok());
  on_frame_ = [](Frame&) {};
  first_frame_ = Instant::Never();
  const uint64_t sent = cluster_.network().bytes_sent(Lane::kBulk);
  ASSERT_TRUE(ThirdCatchesUp());
  EXPECT_LE(RoundTripsOfTransfer(), 8);
  EXPECT_LT(cluster_.network().bytes_sent(Lane::kBulk) - sent, kBytes / 3);
  ExpectEqualReplicas();
}

class SnapshotWindowTest : public CatchUpTest, public ::testing::WithParamInterface<std::pair<size_t, size_t>> {};

TEST_P(SnapshotWindowTest, TheSmallerBudgetLimitsThePiecesInFlight) {
  cluster_.budget.snapshot_window_bytes = GetParam().first << 20;
  LeaveThirdBehind();
  cluster_.budget.snapshot_window_bytes = GetParam().second << 20;
  int requested = 0, most = 0;
  on_frame_ = [&](const Frame& frame) { most = std::max(most, requested += frame.answer() ? -1 : 1); };
  ASSERT_TRUE(ThirdCatchesUp());
  EXPECT_EQ(most, 4);
}
INSTANTIATE_TEST_SUITE_P(SenderAndReceiver, SnapshotWindowTest, ::testing::Values(std::pair(1, 16), std::pair(16, 1)));

TEST_F(CatchUpTest, LostRequestsAndPiecesAreRetried) {
  LeaveThirdBehind();
  on_frame_ = [frames = 0](Frame& frame) mutable {
    ++frames;
    if (frames % 17 == 0 && frames < 140) frame.Clear();
  };
  ASSERT_TRUE(ThirdCatchesUp(absl::Minutes(1)));
  ExpectEqualReplicas();
}

TEST_F(CatchUpTest, OneSnapshotIsEnoughUnderSteadyWrites) {
  LeaveThirdBehind();
  SteadyWriter writer(cluster_, {"n1", keys_, kValueBytes, absl::Seconds(1) / 32});
  ASSERT_TRUE(ThirdCatchesUp());
  EXPECT_LT(writer.Finish(), absl::Seconds(1));
  EXPECT_EQ(transfers_, 1);
  ExpectEqualReplicas();
}

// The defaults in 64ths: three shards of the size at which they split, and 8 MiB of writes in a second.
TEST_F(CatchUpTest, OneSnapshotOfEachIsEnoughForThreeLargeShards) {
  cluster_.shards = 3;
  cluster_.max_log_bytes = cluster_.snapshot_rate = 1 << 20;
  LeaveThirdBehind(12 << 20);
  SteadyWriter writer(cluster_, {"n1", keys_, kValueBytes / 8, absl::Seconds(1) / 16});
  ASSERT_TRUE(ThirdCatchesUp());
  EXPECT_LT(writer.Finish(), absl::Seconds(1));
  EXPECT_EQ(transfers_, 3);
  ExpectEqualReplicas();
}

// Snapshots take 8 s, in which the clients would write eight times what may be pinned in the logs.
class HeavyWritesTest : public CatchUpTest {
 protected:
  static constexpr size_t kBytesPerSecond = 2 << 20;

  HeavyWritesTest() { cluster_.max_log_bytes = cluster_.snapshot_rate = 1 << 20; }

  void StartWrites() {
    LeaveThirdBehind(8 << 20);
    SteadyWriter::Load load{"n1", {}, kBytesPerSecond / 256, absl::Seconds(1) / 256, /*max_in_flight=*/4};
    for (int i = 0; i < 12; ++i) load.keys.push_back(absl::StrCat("busy", i));
    writer_ = std::make_unique<SteadyWriter>(cluster_, std::move(load));
  }
  size_t BytesOfNextSecond() {
    const size_t before = writer_->written_bytes();
    cluster_.simulator().RunFor(absl::Seconds(1));
    return writer_->written_bytes() - before;
  }
  void StartPacedWrites() {
    StartWrites();
    cluster_.Start("n3");
    ASSERT_TRUE(Eventually([&] { return BytesOfNextSecond() < kBytesPerSecond / 4; }, absl::Seconds(5)));
  }
  bool StatusSays(const std::string& text) {
    const auto status =
        Call(cluster_.node("n2")->cluster_service(), &ClusterService::GetStatus, cluster::v1::GetStatusRequest());
    return status.value().DebugString().find(text) != std::string::npos;
  }
  bool StatusSaysOutrun() { return StatusSays("a replica on node n3 cannot catch up"); }
  bool StatusSaysSlowed() { return StatusSays("so that a replica on node n3 can catch up"); }
  void SetPacing(bool on) {
    cluster::v1::ConfigurePlacementRequest request;
    request.set_pace_catch_up(on);
    ASSERT_TRUE(Call(cluster_.node("n1")->placement_service(), &PlacementService::ConfigurePlacement, request).ok());
  }

  std::unique_ptr<SteadyWriter> writer_;
};

class HeavyWritesByShardsTest : public HeavyWritesTest, public ::testing::WithParamInterface<int> {};

TEST_P(HeavyWritesByShardsTest, OneSnapshotOfEachShardIsEnough) {
  cluster_.shards = static_cast<ShardId>(GetParam());
  StartWrites();
  ASSERT_TRUE(ThirdCatchesUp());
  EXPECT_EQ(transfers_, GetParam());
  EXPECT_LT(writer_->Finish(), absl::Seconds(2));
  ExpectEqualReplicas();
}
INSTANTIATE_TEST_SUITE_P(Shards, HeavyWritesByShardsTest, ::testing::Values(1, 3, 12));

TEST_F(HeavyWritesTest, SmallWritesPassTheLargeOnesAndOneSnapshotIsStillEnough) {
  LeaveThirdBehind(8 << 20);
  SteadyWriter large(cluster_, {"n1", {"a", "b", "c", "d"}, 256 << 10, absl::Milliseconds(100), /*max_in_flight=*/4});
  SteadyWriter small(cluster_, {"n1", {"small"}, 1, absl::Milliseconds(20)});
  ASSERT_TRUE(ThirdCatchesUp());
  EXPECT_LT(small.Finish(), absl::Milliseconds(250));
  const Duration slowest = large.Finish();
  EXPECT_GT(slowest, absl::Seconds(1));
  EXPECT_LT(slowest, absl::Seconds(15));
  EXPECT_EQ(transfers_, 1);
}

TEST_F(HeavyWritesTest, AnOperatorCanPreferTheWritesToTheFollower) {
  StartPacedWrites();
  ASSERT_TRUE(Eventually([&] { return StatusSaysSlowed(); }, absl::Seconds(3)));
  SetPacing(false);
  ASSERT_TRUE(Eventually([&] { return StatusSaysOutrun() && !StatusSaysSlowed(); }, absl::Seconds(20)));
  EXPECT_GT(BytesOfNextSecond(), kBytesPerSecond * 9 / 10);
  SetPacing(true);
  EXPECT_TRUE(Eventually([&] { return cluster_.NodesMayFail("n1") == 1; }, absl::Seconds(30)));
}

TEST_F(HeavyWritesTest, ADeadFollowerSlowsNoWrites) {
  StartPacedWrites();
  cluster_.Kill("n3");
  cluster_.simulator().RunFor(absl::Seconds(1));
  EXPECT_GT(BytesOfNextSecond(), kBytesPerSecond * 9 / 10);
}

TEST_F(HeavyWritesTest, AStalledTransferSlowsNoWritesAndIsReportedUntilItRecovers) {
  StartPacedWrites();
  EXPECT_FALSE(StatusSaysOutrun());
  on_frame_ = [](Frame& frame) {
    if (frame.answer()) frame.Clear();
  };
  ASSERT_TRUE(Eventually([&] { return StatusSaysOutrun(); }, absl::Seconds(8)));
  EXPECT_GT(BytesOfNextSecond(), kBytesPerSecond * 9 / 10);
  on_frame_ = [](Frame&) {};
  EXPECT_TRUE(Eventually([&] { return !StatusSaysOutrun() && cluster_.NodesMayFail("n1") == 1; }));
  EXPECT_LT(writer_->Finish(), absl::Seconds(3));
}

TEST_F(CatchUpTest, AReplicaIsInSyncThoughManyEntriesAreInFlight) {
  StartThree();
  cluster_.SetRoundTrip(absl::Milliseconds(150));
  cluster_.simulator().RunFor(absl::Seconds(10));
  SteadyWriter writer(cluster_, {"n1", {"key"}, 1, absl::Milliseconds(1)});
  cluster_.simulator().RunFor(absl::Seconds(2));
  EXPECT_EQ(cluster_.NodesMayFail("n1"), 1);
  // n1 leads, and no write waits for space in Raft's window.
  EXPECT_LT(writer.Finish(), absl::Milliseconds(180));
}

TEST_F(CatchUpTest, DistantNodesFormACluster) {
  cluster_.SetRoundTrip(absl::Milliseconds(300));
  StartThree();
}

TEST_F(CatchUpTest, ANewNodeGetsItsReplicas) {
  cluster_.shards = 16;
  StartThree();
  Fill(24 << 20);
  cluster_.simulator().RunFor(absl::Seconds(20));
  cluster_.SetRoundTrip(kRoundTrip);
  cluster_.Start("n4");
  ASSERT_TRUE(Eventually([&] { return !IsSettled(); }));
  const Instant began = Now();
  ASSERT_TRUE(Eventually([&] { return IsSettled(); }));
  EXPECT_GE(transfers_, 12);
  // Twelve moves, two at a time. Each takes three round trips for its snapshot, and ten to change the members.
  EXPECT_LE((Now() - began) / kRoundTrip, 6 * 14);
}

}  // namespace
}  // namespace troupe::sim
