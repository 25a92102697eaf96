// Single cases of clusters on finite disks, with shards of unequal sizes.

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "absl/strings/match.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/replication/finite_cluster.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

using cluster::v1::SpaceWait;
using testing::HasSubstr;

class FiniteDisksTest : public testing::Test, protected FiniteCluster {
 protected:
  FiniteDisksTest() : FiniteCluster(/*seed=*/1) {}
  void TearDown() override {
    EXPECT_EQ(space.finding(), "");
    EXPECT_EQ(moves.finding(), "");
    EXPECT_EQ(LostKey(), "");
  }
  void ExpectBalance() {
    ASSERT_TRUE(Eventually([&] { return Placed().balanced(); })) << Status();
  }
  void ExpectStatus(const std::string& text) {
    ASSERT_TRUE(Eventually([&] { return absl::StrContains(Status(), text); })) << Status();
  }
  // n3 holds 120 KiB with 30 to spare, and is down.
  void StopANodeThatIsTight() {
    ASSERT_TRUE(Form({900, 900, 150}));
    for (ShardId shard = 0; shard < kFoundingShards; ++shard) ASSERT_TRUE(Fill(shard, 40));
    RunFor(absl::Seconds(2));
    ASSERT_TRUE(cluster.open_disk("n3").states.Flush().ok());
    cluster.Kill("n3");
  }
};

TEST_F(FiniteDisksTest, NoReplicaMovesToADiskThatCannotHoldIt) {
  ASSERT_TRUE(Form({900, 900, 900}));
  ASSERT_TRUE(Fill(0, 80));
  Add(70);
  ASSERT_TRUE(Eventually([&] { return Holds("n4", 1) && Holds("n4", 2) && Placed().balanced(); }));
  EXPECT_TRUE(StaysPut(absl::Minutes(1)));
  EXPECT_FALSE(Holds("n4", 0));
}

TEST_F(FiniteDisksTest, AReplacementThatIsTooSmallIsNamedAndFilledOnceItHasGrown) {
  ASSERT_TRUE(Form({900, 900, 900}));
  ASSERT_TRUE(Fill(0, 80));
  Resize("n3", 70);
  Wipe("n3");
  cluster.Start("n3");
  ExpectStatus("a new replica of shard/0 waits for disk space: n3 needs");
  const SpaceWait wait = Placed().space_waits(0);
  EXPECT_NEAR(static_cast<double>(wait.missing_bytes()), 30.0 * kKiB, 4.0 * kKiB);
  Resize("n3", 70 + wait.missing_bytes() / kKiB + 1);
  ExpectBalance();
}

TEST_F(FiniteDisksTest, TheLargestReplicaLeavesFullDisksAndWritesResume) {
  ASSERT_TRUE(Form({100, 100, 100}));
  ASSERT_FALSE(Fill(2, 200));
  ExpectStatus("is that of shard/2");
  Add(900);
  Add(900);
  ASSERT_TRUE(Eventually([&] { return Holds("n4", 2) && Holds("n5", 2) && Write(2, 0).ok(); })) << Status();
}

TEST_F(FiniteDisksTest, AReturningNodeDropsOutdatedDataToCatchUp) {
  StopANodeThatIsTight();
  for (ShardId shard = 0; shard < kFoundingShards; ++shard) ASSERT_TRUE(Fill(shard, 40));
  cluster.Start("n3");
  ExpectBalance();
  cluster.Kill("n2");
  EXPECT_TRUE(Eventually([&] { return Write(0, 0).ok(); }));
  cluster.Start("n2");
  ExpectBalance();
}

TEST_F(FiniteDisksTest, AReplicaThatLacksAFewLargeEntriesIsNotInSync) {
  cluster.max_log_bytes = 64 << 20;
  ASSERT_TRUE(Form({90'000, 90'000, 900}));
  cluster.Kill("n3");
  RunFor(absl::Seconds(2));
  for (int i = 0; i < 4; ++i) {
    std::optional<absl::Status> status;
    const auto write = OneWrite({"large", std::string(900 * kKiB, 'v')});
    node().kv().router().Write(write, kCallTimeout).Then([&](const auto& outcome) { status = outcome.status(); });
    ASSERT_TRUE(RunUntil(absl::Minutes(1), [&] { return status.has_value(); }));
    ASSERT_TRUE(status->ok()) << *status;
  }
  cluster.Start("n3");
  RunFor(absl::Seconds(5));
  EXPECT_EQ(Placed().under_replicated_shards_size(), 1);
  Resize("n3", 90'000);
  EXPECT_TRUE(Eventually([&] { return Placed().balanced(); })) << Status();
}

TEST_F(FiniteDisksTest, AReplicaThatTakesNoEntriesIsNotInSync) {
  cluster.max_log_bytes = 64 << 20;
  StopANodeThatIsTight();
  ASSERT_TRUE(Fill(0, 30));
  Resize("n3", 110);
  cluster.Start("n3");
  ExpectStatus("an outdated replica of shard/0 waits for disk space");
  EXPECT_THAT(Placed().under_replicated_shards(), testing::ElementsAre(0));
  EXPECT_EQ(cluster.NodesMayFail("n1"), 0);
}

TEST_F(FiniteDisksTest, NoNodeMayFailWhileTheOthersNeedAFullDiskForTheirQuorum) {
  ASSERT_TRUE(Form({900, 900, 150}));
  ASSERT_TRUE(Fill(0, 40));
  Resize("n3", 30);
  ExpectStatus("the disk of node n3 is nearly full");
  RunFor(absl::Seconds(5));
  EXPECT_EQ(cluster.NodesMayFail("n1"), 0);
  Resize("n3", 150);
  EXPECT_TRUE(Eventually([&] { return cluster.NodesMayFail("n1") == 1; }));
}

TEST_F(FiniteDisksTest, AFullNodeAppendsTheFewBytesThatItLacks) {
  cluster.max_log_bytes = 64 << 20;
  StopANodeThatIsTight();
  RunFor(absl::Seconds(5));
  for (ShardId shard = 0; shard < kFoundingShards; ++shard) ASSERT_TRUE(Write(shard, 99, /*deletes=*/true).ok());
  Resize("n3", 115);
  const StateId newest = cluster.disks_by_node().at("n3")->logs->now().highest_state;
  cluster.Start("n3");
  RunFor(absl::Seconds(30));
  const auto shards = Call(node().cluster_service(), &ClusterService::GetShardMap, {}).value().shards();
  for (const cluster::v1::Shard& shard : shards) EXPECT_EQ(shard.entries_behind(), 0);
  EXPECT_EQ(cluster.disks_by_node().at("n3")->logs->now().highest_state, newest) << "no transfer has begun";
}

// Only one of the two snapshots fits, even without both outdated states.
TEST_F(FiniteDisksTest, NoReplicaIsDroppedUnlessItsOwnSnapshotIsInstalled) {
  StopANodeThatIsTight();
  ASSERT_TRUE(Fill(0, 70));
  ASSERT_TRUE(Fill(1, 70));
  cluster.Start("n3");
  RunFor(absl::Minutes(1));
  for (ShardId shard = 0; shard < kFoundingShards; ++shard) EXPECT_GT(space.SizeOf("n3", shard).bytes, 39 * kKiB);
}

TEST_F(FiniteDisksTest, ABurstOfWritesIsRejectedBeforeItHasUsedUpTheReserve) {
  ASSERT_TRUE(Form({100, 100, 100}));
  EXPECT_GT(Burst(400), 0);
  while (Burst(400) > 0) continue;
  RunFor(absl::Seconds(2));
  for (const char* name : {"n1", "n2", "n3"}) {
    EXPECT_LT(space.SpareBytes(name), 0) << name;
    EXPECT_GT(space.SpareBytes(name), -static_cast<int64_t>(kReserve / 2)) << name;
  }
  EXPECT_EQ(Write(0, 0, /*deletes=*/true), absl::OkStatus());
}

TEST_F(FiniteDisksTest, WritesDoNotUseUpTheReserveOfANodeThatTheQuorumNeeds) {
  ASSERT_TRUE(Form({900, 20, 900}));
  cluster.Kill("n3");
  RunFor(absl::Seconds(5));
  ASSERT_FALSE(Fill(0, 100));
  EXPECT_THAT(Write(0, 100).message(), HasSubstr("1 of 3 replicas have reached their --disk-reserve, while others"));
  EXPECT_EQ(Write(0, 0, /*deletes=*/true), absl::OkStatus());
}

// Each node finds the space for its own copy, but the three copies do not fit together.
TEST(SharedVolumeTest, ASplitThatRanOutOfSpaceWaitsUntilThereIsMore) {
  FiniteCluster finite(/*seed=*/1);
  finite.cluster.snapshot_rate = 16 * FiniteCluster::kKiB;
  ASSERT_TRUE(finite.Form({900, 900, 900}));
  ASSERT_TRUE(finite.Fill(0, 80));
  uint64_t volume = FiniteCluster::kReserve + (3 * 80 + 130) * FiniteCluster::kKiB;
  const auto share_volume = [&] {
    int64_t free = static_cast<int64_t>(volume);
    std::map<std::string, int64_t> stored;
    for (const auto& [name, capacity] : finite.cluster.disk_capacities) {
      stored[name] = static_cast<int64_t>(capacity - FiniteCluster::kReserve) - finite.space.SpareBytes(name);
      free -= stored[name];
    }
    for (auto& [name, capacity] : finite.cluster.disk_capacities) capacity = stored[name] + std::max<int64_t>(free, 0);
    return false;
  };
  finite.RunUntil(absl::Seconds(2), share_volume);
  ASSERT_TRUE(finite.SetShards(4).ok());
  finite.RunUntil(absl::Seconds(90), share_volume);
  EXPECT_EQ(finite.node().map().split_attempt, 1);
  EXPECT_THAT(finite.Status(), HasSubstr("the split of shard 0 waits for disk space"));
  volume *= 3;
  finite.RunUntil(absl::Seconds(20), share_volume);
  EXPECT_EQ(finite.node().map().shards(), 4);
}

TEST_F(FiniteDisksTest, AReplicaWithoutItsDataKeepsItsTermAndLogThroughACrash) {
  StopANodeThatIsTight();
  ASSERT_TRUE(Fill(0, 40));
  const auto log = [&] { return cluster.disks_by_node().at("n3")->logs->now().logs.at(0); };
  const StoredLog before = log();
  cluster.Start("n3");
  ASSERT_TRUE(RunUntil(absl::Minutes(1), [&] { return space.SizeOf("n3", 0).bytes == 0; }));
  ASSERT_TRUE(cluster.open_disk("n3").states.Flush().ok());
  cluster.Kill("n3");
  EXPECT_EQ(log().copy, before.copy);
  EXPECT_GE(log().hard_state.term, before.hard_state.term);
  EXPECT_GE(log().entries.size(), before.entries.size());
  cluster.Start("n3");
  ExpectBalance();
}

TEST_F(FiniteDisksTest, OutdatedDataStaysIfDroppingItWouldNotHelp) {
  StopANodeThatIsTight();
  ASSERT_TRUE(Fill(0, 160));
  cluster.Start("n3");
  ExpectStatus("an outdated replica of shard/0 waits for disk space: n3 needs");
  RunFor(absl::Minutes(1));
  EXPECT_GT(space.SizeOf("n3", 0).bytes, 39 * kKiB);
  Add(900);
  ExpectBalance();
}

TEST_F(FiniteDisksTest, EntriesThatANewLeaderHasNotCommittedOutdateNobody) {
  ASSERT_TRUE(Form({900, 900, 900}));
  for (ShardId shard = 0; shard < kFoundingShards; ++shard) ASSERT_TRUE(Fill(shard, 40));
  cluster.disk_capacities["n3"] = 125 * kKiB;  // it can append nothing
  RunFor(absl::Seconds(5));
  cluster.Kill("n2");
  RunFor(absl::Minutes(1));
  for (ShardId shard = 0; shard < kFoundingShards; ++shard) EXPECT_GT(space.SizeOf("n3", shard).bytes, 39 * kKiB);
  Resize("n3", 900);
  for (ShardId shard = 0; shard < kFoundingShards; ++shard) {
    EXPECT_TRUE(Eventually([&] { return Write(shard, 0).ok(); }, absl::Seconds(30)));
  }
}

TEST_F(FiniteDisksTest, AReplicaThatTheQuorumNeedsMayUseTheReserve) {
  ASSERT_TRUE(Form({900, 900, 900}));
  cluster.Kill("n3");
  ASSERT_TRUE(Fill(0, 14));
  Resize("n3", 0);
  cluster.Kill("n2");
  cluster.Start("n3");
  EXPECT_TRUE(Eventually([&] { return Write(0, 0, /*deletes=*/true).ok(); }));
}

TEST_F(FiniteDisksTest, AReturningNodeKeepsItsReserveWhileTheOthersAreAQuorum) {
  ASSERT_TRUE(Form({900, 900, 900}));
  cluster.Kill("n3");
  for (ShardId shard = 0; shard < kFoundingShards; ++shard) ASSERT_TRUE(Fill(shard, 14));
  Resize("n3", 4);
  // The order in which the first heartbeats and Raft messages arrive differs from start to start.
  for (int start = 0; start < 10; ++start) {
    cluster.Start("n3");
    ASSERT_FALSE(RunUntil(absl::Milliseconds(3010), [&] { return space.SpareBytes("n3") < 0; }));
    cluster.Kill("n3");
    RunFor(absl::Milliseconds(70) * start);
  }
  cluster.Start("n3");
  ExpectStatus("waits for disk space: n3 needs");
}

TEST_F(FiniteDisksTest, ANodeThatMissedSplitsErasesTheParentsEarly) {
  StopANodeThatIsTight();
  ASSERT_TRUE(SetShards(6).ok());
  ASSERT_TRUE(Eventually([&] { return node().map().shards() == 6; }));
  Resize("n3", 135);
  cluster.Start("n3");
  ExpectBalance();
}

TEST_F(FiniteDisksTest, AParentWithoutItsDataAsksForNoSnapshotOnceItHasSplit) {
  StopANodeThatIsTight();
  ASSERT_TRUE(Fill(0, 40));
  cluster.Start("n3");
  ASSERT_TRUE(RunUntil(absl::Minutes(1), [&] { return space.SizeOf("n3", 0).bytes == 0; }));
  ASSERT_TRUE(cluster.open_disk("n3").states.Flush().ok());
  cluster.Kill("n3");
  ASSERT_TRUE(Fill(0, 200));
  ASSERT_TRUE(SetShards(4).ok());
  ASSERT_TRUE(Eventually([&] { return node().map().shards() == 4; }));
  RunFor(absl::Seconds(10));
  cluster.Start("n3");
  ExpectStatus("waits for disk space: n3 needs");
  RunFor(absl::Seconds(20));
  const uint64_t sent = cluster.network().bytes_sent(Lane::kBulk);
  RunFor(absl::Seconds(10));
  EXPECT_EQ(cluster.network().bytes_sent(Lane::kBulk), sent);
}

TEST_F(FiniteDisksTest, AFollowerThatRefusesEntriesIsOutOfSyncAtOnce) {
  ASSERT_TRUE(Form({900, 900, 900}));
  cluster.disk_capacities["n3"] = kReserve / 8;
  RunFor(absl::Seconds(10));
  ASSERT_THAT(Placed().under_replicated_shards(), testing::Not(testing::Contains(0)));
  ASSERT_TRUE(Write(0, 0).ok());
  RunFor(absl::Milliseconds(200));
  EXPECT_THAT(Placed().under_replicated_shards(), testing::Contains(0));
}

TEST_F(FiniteDisksTest, CatchingUpByLogStopsAtTheReserveAndThenTakesASnapshot) {
  cluster.max_log_bytes = 64 << 20;
  StopANodeThatIsTight();
  ASSERT_TRUE(Fill(0, 120));
  ASSERT_TRUE(Fill(0, 110, /*deletes=*/true));
  cluster.Start("n3");
  EXPECT_FALSE(RunUntil(absl::Seconds(30), [&] { return space.SpareBytes("n3") < 0; }));
  ExpectBalance();
}

TEST_F(FiniteDisksTest, TheHistoryGivesWayBeforeAWriteIsRejected) {
  ASSERT_TRUE(Form({200, 200, 200}));
  Watch();
  Router& router = node().kv().router();
  const auto changes_after = [&](uint64_t position) {
    std::optional<absl::StatusOr<ChangePage>> page;
    router.Changes(0, {.after = position}, kCallTimeout).Then([&](absl::StatusOr<ChangePage> read) { page = read; });
    RunUntil(kCallTimeout * 2, [&] { return page.has_value(); });
    return page.value();
  };
  const uint64_t first = changes_after(0)->position;
  uint64_t position = first;
  for (int round = 0; round < 40; ++round) {
    ASSERT_TRUE(Fill(0, 10));
    const absl::StatusOr<ChangePage> page = changes_after(position);
    ASSERT_EQ(page.status(), absl::OkStatus()) << "a watcher that keeps up misses nothing";
    EXPECT_EQ(page->changes.size(), 10);
    position = page->position;
  }
  EXPECT_TRUE(absl::IsOutOfRange(changes_after(first).status()));
}

TEST_F(FiniteDisksTest, TheHistoryOfAQuiescentShardGivesWayToo) {
  ASSERT_TRUE(Form({900, 900, 900}));
  Watch();
  for (int round = 0; round < 6; ++round) ASSERT_TRUE(Fill(0, 10));
  RunFor(absl::Seconds(10));
  ASSERT_GT(space.SizeOf("n3", 0).history_bytes, 59 * kKiB);
  Resize("n3", 100);
  EXPECT_TRUE(RunUntil(absl::Seconds(4), [&] { return space.SizeOf("n3", 0).history_bytes == 0; }));
}

TEST_F(FiniteDisksTest, TheHistoryGivesWayToASnapshotThatItWouldMakeTooLarge) {
  ASSERT_TRUE(Form({900, 900, 50}));
  cluster.Kill("n3");
  RunFor(absl::Seconds(5));
  Watch();
  for (int round = 0; round < 8; ++round) ASSERT_TRUE(Fill(0, 10));
  cluster.Start("n3");
  EXPECT_TRUE(Eventually([&] { return Placed().balanced(); }, absl::Seconds(30))) << Status();
}

TEST_F(FiniteDisksTest, TheHistoriesOfSeveralShardsGiveWayIfASnapshotFitsOnlyWithoutAllOfThem) {
  ASSERT_TRUE(Form({900, 900, 175}));
  for (const ShardId shard : {1, 2}) ASSERT_TRUE(Fill(shard, 20));
  cluster.Kill("n3");
  ASSERT_TRUE(Fill(0, 100));
  Watch();
  for (const ShardId shard : {0, 1, 2}) ASSERT_TRUE(Fill(shard, 20));
  cluster.Start("n3");
  ExpectBalance();
}

TEST_F(FiniteDisksTest, AnOutdatedReplicaIsDroppedIfItsHistoryFillsTheDisk) {
  ASSERT_TRUE(Form({900, 900, 900}));
  Watch();
  for (int round = 0; round < 6; ++round) ASSERT_TRUE(Fill(0, 10));
  ASSERT_TRUE(cluster.open_disk("n3").states.Flush().ok());
  cluster.Kill("n3");
  RunFor(absl::Seconds(5));
  ASSERT_TRUE(Fill(0, 100));
  Resize("n3", 60);
  cluster.Start("n3");
  ASSERT_LT(space.SpareBytes("n3"), 0);
  EXPECT_TRUE(RunUntil(absl::Seconds(8), [&] { return space.SpareBytes("n3") > 0; }));
  ExpectStatus("an outdated replica of shard/0 waits for disk space: n3 needs");
}

// The preferred leader lacks so little that it counts as caught up, but it has no space for those entries.
TEST_F(FiniteDisksTest, AFullLeaderPassesOverASuccessorThatCannotCatchUp) {
  cluster.max_log_bytes = 64 << 20;
  ASSERT_TRUE(Form({900, 900, 900, 900, 900}));
  // With five replicas, the others still have a quorum with space, so the successor may not use its reserve.
  cluster::v1::ConfigurePlacementRequest five;
  five.set_replication_factor(5);
  ASSERT_TRUE(Call(node().placement_service(), &PlacementService::ConfigurePlacement, five).ok());
  RunFor(absl::Seconds(30));
  ExpectBalance();
  const auto leader_of = [&](ShardId shard) {
    return Call(node().cluster_service(), &ClusterService::GetShardMap, {}).value().shards(shard).leader();
  };
  const ShardId shard = leader_of(0) == "n1" ? 1 : 0;
  const std::string preferred = leader_of(shard);
  ASSERT_NE(preferred, "n1");
  cluster.Kill(preferred);
  ASSERT_TRUE(Fill(shard, 1));
  // The next leader learns where the log of that replica ends.
  cluster.Start(preferred);
  RunFor(absl::Seconds(2));
  cluster.Kill(preferred);
  ASSERT_TRUE(Fill(shard, 20));
  Resize(preferred, 16);
  cluster.Start(preferred);
  RunFor(absl::Seconds(2));

  const std::string full = leader_of(shard);
  Resize(full, 8);
  RunFor(absl::Seconds(3));
  EXPECT_EQ(Write(shard, 0, /*deletes=*/true), absl::OkStatus());
  EXPECT_NE(leader_of(shard), full);
}

TEST_F(FiniteDisksTest, ASplitIsOrderedOnlyOnceEveryReplicaHasTheSpace) {
  ASSERT_TRUE(Form({900, 900, 150}));
  ASSERT_TRUE(Fill(0, 80));
  RunFor(absl::Seconds(2));
  const size_t states = StatesOn("n1");
  ASSERT_TRUE(SetShards(4).ok());
  EXPECT_FALSE(RunUntil(absl::Seconds(30), [&] { return StatesOn("n1") > states; })) << "no replica begins a copy";
  EXPECT_THAT(Status(), HasSubstr("the split of shard 0 waits for disk space on n3 (n3 needs"));
  Resize("n3", 190);
  ExpectBalance();
  EXPECT_EQ(node().map().shards(), 4);
}

TEST_F(FiniteDisksTest, TheSplitOfAnEmptyShardNamesWhatTheReserveLacks) {
  ASSERT_TRUE(Form({900, 900, 900}));
  cluster.disk_capacities["n3"] = kReserve - 4 * kKiB;
  RunFor(absl::Seconds(5));
  ASSERT_TRUE(SetShards(4).ok());
  ExpectStatus("the split of shard 0 waits for disk space on n3 (n3 lacks");
}

TEST_F(FiniteDisksTest, ARestoreKeepsItsSpaceFromASplit) {
  ASSERT_TRUE(Form({900, 900, 300}));
  ASSERT_TRUE(Fill(0, 80));
  RunFor(absl::Seconds(2));
  const auto reserve = [&](uint64_t kib) {
    cluster::v1::ReserveSpaceRequest request;
    request.set_bytes(kib * kKiB);
    return Call(node().placement_service(), &PlacementService::ReserveSpace, request).value();
  };
  const cluster::v1::ReserveSpaceResponse refusal = reserve(256);
  ASSERT_EQ(refusal.space_waits_size(), 1);
  EXPECT_EQ(refusal.space_waits(0).node(), "n3");
  EXPECT_EQ(reserve(128).space_waits_size(), 0);
  RunFor(absl::Seconds(2));
  ASSERT_TRUE(SetShards(4).ok());
  RunFor(absl::Seconds(20));
  EXPECT_EQ(node().map().shards(), 3);
  ExpectBalance();  // the reservation was not renewed
}

// A burst of writes follows the order to split. With some of the delays, the node has not measured that burst when the
// copy begins, so the split has reserved too little space.
TEST(SplitOfGrowingShardTest, TheCopyOfUnmeasuredWritesStaysOutOfTheReserve) {
  for (int delay_ms = 0; delay_ms < 1500; delay_ms += 100) {
    FiniteCluster finite(/*seed=*/1);
    ASSERT_TRUE(finite.Form({900, 900, 24}));
    ASSERT_TRUE(finite.Fill(0, 8));
    finite.RunFor(absl::Milliseconds(2000 + delay_ms));
    ASSERT_TRUE(finite.SetShards(4).ok());
    for (uint64_t key = 8; key < 18; ++key) ASSERT_TRUE(finite.Write(0, key).ok());
    finite.RunFor(absl::Seconds(3));
    EXPECT_EQ(finite.space.finding(), "") << delay_ms << " ms";
  }
}

// Whenever the withdrawal comes, the shard either splits whole or not at all, and no copy is left behind.
TEST(SplitWithdrawalTest, TheLogDecidesBetweenTheWithdrawalAndTheSeal) {
  std::set<int> outcomes;
  for (const uint64_t seed : SeedsToRun(10)) {
    SCOPED_TRACE(ReplayCommand(seed));
    FiniteCluster finite(seed);
    ASSERT_TRUE(finite.Form({900, 900, 900}));
    ASSERT_TRUE(finite.Fill(0, 12));
    ASSERT_TRUE(finite.SetShards(4).ok());
    finite.RunFor(absl::Milliseconds(80) * static_cast<int64_t>(seed % 10));
    // Once the split is published, the request is one to merge shards.
    const absl::Status withdrawn = finite.SetShards(3);
    ASSERT_TRUE(withdrawn.ok() || absl::IsInvalidArgument(withdrawn)) << withdrawn;
    const auto has_no_copies = [&] {
      return std::ranges::all_of(finite.cluster.disks_by_node(), [](const auto& each) {
        return std::ranges::all_of(each.second->states->now().states,
                                   [](const auto& state) { return state.second.applied.has_value(); });
      });
    };
    ASSERT_TRUE(finite.Eventually([&] { return finite.Placed().balanced() && has_no_copies(); })) << finite.Status();
    outcomes.insert(finite.node().map().shards());
    EXPECT_TRUE(finite.StaysPut(absl::Seconds(3)));
    ASSERT_TRUE(finite.SetShards(5).ok());
    ASSERT_TRUE(finite.Eventually([&] { return finite.node().map().shards() == 5; })) << "a later attempt works";
    EXPECT_EQ(finite.LostKey(), "");
  }
  if (!ReplaysOneSeed()) {
    EXPECT_THAT(outcomes, testing::ElementsAre(3, 4));
  }
}

}  // namespace
}  // namespace troupe::sim
