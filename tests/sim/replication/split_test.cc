// Faults at each step of a split. The only founding shard, 0, splits into 1 and 2.
#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/keyspace/split_error.h"
#include "kvstore/replica/replica.h"
#include "tests/sim/harness/cluster_fixture.h"
#include "tests/sim/harness/rocksdb_disk.h"

namespace troupe::sim {
namespace {

enum class SplitStep { kCopying, kSealed, kDivided, kPublished, kErased };

class SplitProtocolTest : public ClusterFixture {
 protected:
  SplitProtocolTest() {
    cluster_.shards = 1;
    cluster_.snapshot_rate = 8000;              // the copy takes a second, and several pieces
    cluster_.budget.snapshot_import_bytes = 1;  // and each piece reaches the disk at once
  }

  void StartAndFill() {
    StartThree();
    for (int i = 0; i < kKeys; ++i) Write("n1");
  }
  void Write(const std::string& node) {
    const std::string key = absl::StrCat("k", ++writes_ % kKeys);
    expected_[key] = absl::StrCat(writes_, std::string(200, 'v'));
    ASSERT_EQ(cluster_.Set(node, key, expected_[key]).status(), absl::OkStatus());
  }
  void ExpectFinished(const std::string& node = "n1", int shards = 2) {
    ASSERT_TRUE(cluster_.AwaitShards(shards));
    ASSERT_TRUE(Eventually([&] { return cluster_.ready(node); }));
    for (const auto& [key, value] : expected_) ASSERT_EQ(cluster_.Get(node, key), value);
    EXPECT_EQ(cluster_.CheckSplits(), "");
  }

  bool HasReached(const std::string& node, SplitStep step) {
    const Disk& disk = cluster_.open_disk(node);
    const std::map<ShardId, Copy> replicas = disk.logs.Copies();
    if (!replicas.contains(0)) return true;
    if (step == SplitStep::kCopying) return disk.states.States()->size() > replicas.size() + 1;
    if (step == SplitStep::kSealed)
      return disk.states.Applied(replicas.at(0).state)->value_or(AppliedPoint()).sealed.has_value();
    if (step == SplitStep::kDivided) return replicas.contains(1);
    return step == SplitStep::kPublished && RouterOn(node).routes().shared_map()->shards() > 1;
  }
  // Returns at the very event.
  void SplitUntil(const std::string& node, SplitStep step) {
    cluster_.RequestShards(2);
    ASSERT_TRUE(cluster_.simulator().RunUntil([&] { return HasReached(node, step); }, absl::Minutes(1)));
  }
  void ExpectNoSealForAWhile() {
    cluster_.simulator().RunFor(absl::Seconds(20));
    EXPECT_EQ(cluster_.shard_map().size(), 1);
  }
  std::string Leader() { return RouterOn("n1").routes().NodeNameOf(RouterOn("n1").routes().LeaderOf(0)); }
  std::string Follower() { return Leader() == "n3" ? "n2" : "n3"; }
  void SetPaused(bool paused) {
    cluster::v1::ConfigurePlacementRequest request;
    request.set_paused(paused);
    ASSERT_TRUE(Call(cluster_.node("n1")->placement_service(), &PlacementService::ConfigurePlacement, request).ok());
  }

  static constexpr int kKeys = 40;
  const std::vector<std::string> all_ = {"n1", "n2", "n3"};
  int writes_ = 0;
  std::map<std::string, std::string> expected_;
};

TEST_F(SplitProtocolTest, ItFinishesUnderLoadWithoutAnElectionTimeout) {
  StartAndFill();
  cluster_.RequestShards(8);
  Duration longest;
  while (RouterOn("n1").routes().shared_map()->shards() < 8 && !HasFailure()) {
    ASSERT_LT(writes_, 20'000);
    const Instant began = cluster_.simulator().Now();
    Write(all_[static_cast<size_t>(writes_) % all_.size()]);
    longest = std::max(longest, cluster_.simulator().Now() - began);
  }
  EXPECT_LT(longest, absl::Milliseconds(300));
  ExpectFinished("n1", 8);
}

TEST_F(SplitProtocolTest, ASoleReplicaThatCrashesAfterTheSealCopiesAgain) {
  Start({"n1"});
  for (int i = 0; i < kKeys; ++i) Write("n1");
  SplitUntil("n1", SplitStep::kSealed);
  cluster_.Kill("n1");
  cluster_.Start("n1");
  ExpectFinished();
}

TEST_F(SplitProtocolTest, AFounderThatMissedTwoGenerationsGetsSnapshots) {
  StartAndFill();
  cluster_.Kill("n1");
  ASSERT_TRUE(cluster_.SplitTo(4));
  Write("n2");
  Start({"n1"});
  ExpectFinished("n1", 4);
  cluster_.Kill("n2");
  Write("n1");
  ExpectFinished("n1", 4);
}

TEST_F(SplitProtocolTest, AVoterThatMissedTheSealGetsASealedSnapshotAndCompletesTheQuorum) {
  StartAndFill();
  cluster_.Kill("n3");
  for (int i = 0; i < 3 * kKeys; ++i) Write("n1");
  SplitUntil("n1", SplitStep::kDivided);
  cluster_.Kill("n2");
  cluster_.Start("n3");
  SplitUntil("n3", SplitStep::kSealed);
  EXPECT_FALSE(HasReached("n3", SplitStep::kPublished));
  ExpectFinished("n3");
}

TEST_F(SplitProtocolTest, AnEmptyChildVotes) {
  StartAndFill();
  cluster_.Kill("n3");
  ASSERT_TRUE(cluster_.SplitTo(2));
  for (const char* node : {"n1", "n2"}) cluster_.Kill(node);
  Start({"n2", "n3"});
  ExpectFinished("n3");
}

TEST_F(SplitProtocolTest, AReplicaThatIsCutOffDropsItsCopy) {
  StartAndFill();
  SplitUntil("n3", SplitStep::kCopying);
  cluster_.Isolate("n3");
  SplitUntil("n1", SplitStep::kErased);
  SplitUntil("n2", SplitStep::kErased);
  cluster_.Heal();
  ExpectFinished("n3");
}

TEST_F(SplitProtocolTest, APauseHoldsTheSealAndWritesAreStillMirrored) {
  StartAndFill();
  SplitUntil("n1", SplitStep::kCopying);
  SetPaused(true);
  for (int i = 0; i < kKeys; ++i) Write("n2");
  ExpectNoSealForAWhile();
  SetPaused(false);
  SplitUntil(Leader(), SplitStep::kSealed);
  SetPaused(true);
  ExpectFinished();
}

TEST_F(SplitProtocolTest, AFullDiskWithdrawsTheSplitUntilItHasSpaceAgain) {
  cluster_.snapshot_rate = 2000;
  StartAndFill();
  SplitUntil("n3", SplitStep::kCopying);
  cluster_.disk_rooms["n3"] = DiskRoom::kLow;
  ExpectNoSealForAWhile();
  for (const std::string& node : all_) EXPECT_FALSE(HasReached(node, SplitStep::kCopying)) << node;
  EXPECT_EQ(Await(RouterOn("n1").State(0, kTimeout))->split_attempt, 1);
  cluster_.disk_rooms.clear();
  ExpectFinished();
}

TEST_F(SplitProtocolTest, AfterTheSealNeitherTheReserveNorTheRateHoldsUpARestart) {
  StartAndFill();
  SplitUntil(Leader(), SplitStep::kSealed);
  cluster_.snapshot_rate = 1;
  for (const std::string& node : all_) {
    cluster_.Kill(node);
    cluster_.disk_rooms[node] = DiskRoom::kLow;
  }
  Start(all_);
  ExpectFinished();
}

TEST_F(SplitProtocolTest, AKeyExpiresOnTimeThoughItsShardWasIdleBeforeTheSeal) {
  StartThree();
  const Instant written = cluster_.simulator().Now();
  ASSERT_TRUE(Await(RouterOn("n1").Write(OneWrite({.key = "k", .value = "v", .ttl_ms = 60'000}), kTimeout)).ok());
  cluster_.simulator().RunFor(absl::Seconds(40));
  ASSERT_TRUE(cluster_.SplitTo(2));
  ASSERT_TRUE(Eventually([&] { return cluster_.Get("n1", "k") == "<NOT_FOUND>"; }));
  EXPECT_GE(cluster_.simulator().Now() - written, absl::Seconds(60));
  EXPECT_LT(cluster_.simulator().Now() - written, absl::Seconds(61));
}

// Orders of events that random faults rarely produce.
class SplitRaceTest : public SplitProtocolTest {
 protected:
  void SetUp() override {
    StartAndFill();
    leader_ = Leader();
    follower_ = Follower();
    third_ = *std::ranges::find_if(all_, [&](const std::string& node) { return node != leader_ && node != follower_; });
  }

  Address<Replica> ReplicaOn(const std::string& node, ShardId shard) {
    return cluster_.node(node)->system().Lookup<Replica>(ReplicaName(shard, node)).value();
  }
  void Pause(const std::string& node, ShardId shard) {
    cluster_.simulator().Pause(cluster_.number(node), ReplicaOn(node, shard).id().value);
  }
  void Resume(const std::string& node, ShardId shard) {
    cluster_.simulator().Resume(cluster_.number(node), ReplicaOn(node, shard).id().value);
  }
  const MemoryLogs& LogsOn(const std::string& node) { return cluster_.disks_by_node().at(node)->logs->now(); }
  void Decommission(const std::string& node) {
    cluster::v1::DecommissionNodeRequest request;
    request.set_name(node);
    ASSERT_EQ(Call(cluster_.node(leader_)->placement_service(), &PlacementService::DecommissionNode, request).status(),
              absl::OkStatus());
  }
  // Its parent then finds the order and the seal in its mailbox, when the children have long been created.
  void SplitWhileTheFollowerIsPaused() {
    Pause(follower_, 0);
    SplitUntil(leader_, SplitStep::kErased);
    ASSERT_TRUE(Eventually([&] { return cluster_.NodesMayFail(leader_) == 1; }));
  }
  void ExpectThatItReservesNoStates() {
    const StateId highest = LogsOn(follower_).highest_state;
    Resume(follower_, 0);
    ExpectFinished();
    EXPECT_EQ(LogsOn(follower_).highest_state, highest);
  }

  std::string leader_, follower_, third_;
};

TEST_F(SplitRaceTest, ALeaderThatAppliesTheSealLateServesNoStaleRead) {
  const Address<Replica> parent = ReplicaOn(leader_, 0);
  const auto barrier = [&](BarrierStep::Kind kind) {
    return Await(parent.Ask(BarrierStep{kind, /*token=*/1}, kTimeout)).status();
  };
  const auto last_index = [&log = LogsOn(leader_).logs.at(0)] { return log.copy.start.index + log.entries.size(); };
  cluster_.SetRoundTrip(absl::Milliseconds(10));
  SplitUntil(leader_, SplitStep::kCopying);
  ASSERT_EQ(barrier(BarrierStep::Kind::kDrain), absl::OkStatus());
  ASSERT_TRUE(cluster_.simulator().RunUntil([&, before = last_index()] { return last_index() > before; }, kTimeout));
  ASSERT_EQ(barrier(BarrierStep::Kind::kHold), absl::OkStatus());
  SplitUntil(follower_, SplitStep::kDivided);
  ASSERT_TRUE(cluster_.Set(follower_, "new", "in a child").ok());

  Future<KeyReading> read = parent.Ask(ReadKey{"new"}, kTimeout);
  cluster_.simulator().RunFor(absl::Milliseconds(50));
  ASSERT_FALSE(HasReached(leader_, SplitStep::kSealed));
  ASSERT_EQ(barrier(BarrierStep::Kind::kDrop), absl::OkStatus());
  EXPECT_TRUE(IsSplit(Await(std::move(read)).status()));
  ExpectFinished();
}

TEST_F(SplitRaceTest, ASnapshotRestartsTheCopy) {
  SplitUntil(follower_, SplitStep::kCopying);
  SetPaused(true);
  const StateId copied = LogsOn(follower_).logs.at(0).copy.state;
  cluster_.Isolate(follower_);
  for (int i = 0; i < 5 * kKeys; ++i) Write(leader_);
  cluster_.network().BreakConnections(follower_ + ":7101", "");
  cluster_.Heal();
  ASSERT_TRUE(Eventually([&] { return LogsOn(follower_).logs.at(0).copy.state != copied; }));
  SetPaused(false);
  ExpectFinished(follower_);
}

TEST_F(SplitRaceTest, UntilTheChildrenHaveAQuorumTheParentStays) {
  cluster_.Kill(third_);
  SplitUntil(leader_, SplitStep::kSealed);
  Pause(follower_, 0);
  cluster_.simulator().RunFor(absl::Seconds(10));
  EXPECT_FALSE(HasReached(leader_, SplitStep::kPublished));
  cluster_.Kill(follower_);
  cluster_.Start(third_);
  ExpectFinished(third_);
}

TEST_F(SplitRaceTest, AMoveThatIsOrderedAfterTheSealWaitsForTheChildren) {
  Start({"n4"});
  SplitUntil(leader_, SplitStep::kSealed);
  Pause(follower_, 0);  // this delays publishing
  Decommission(third_);
  ASSERT_TRUE(Eventually([&] { return cluster_.node(leader_)->map().GroupFor(1)->Moving(); }));
  ASSERT_FALSE(HasReached(leader_, SplitStep::kPublished));
  SplitUntil(leader_, SplitStep::kPublished);
  Resume(follower_, 0);
  ASSERT_TRUE(Eventually([&] { return cluster_.left(third_); }));
  ExpectFinished(leader_);
}

TEST_F(SplitRaceTest, ALeavingVoterThatMissedTheSplitCompletesTheQuorum) {
  cluster_.Kill(follower_);
  ASSERT_TRUE(cluster_.SplitTo(2));
  for (const std::string& node : {leader_, third_}) Pause(node, 1);
  Start({"n4"});
  Decommission(follower_);
  ASSERT_TRUE(Eventually([&] { return !cluster_.node(leader_)->map().groups.at(1).leaving.empty(); }));
  cluster_.Start(follower_);
  Resume(leader_, 1);
  const std::string key = TagWithin(cluster_.shard_map().RangeOf(1));
  EXPECT_TRUE(Eventually([&] { return cluster_.Set(leader_, key, "v").ok(); }));
}

TEST_F(SplitRaceTest, ALateParentDoesNotReplaceItsChildren) {
  SplitWhileTheFollowerIsPaused();
  ExpectThatItReservesNoStates();
}

TEST_F(SplitRaceTest, ALateParentDoesNotBringBackAnErasedChild) {
  SplitWhileTheFollowerIsPaused();
  cluster::v1::ConfigurePlacementRequest request;
  request.set_replication_factor(1);
  ASSERT_TRUE(Call(cluster_.node(leader_)->placement_service(), &PlacementService::ConfigurePlacement, request).ok());
  ASSERT_TRUE(
      Eventually([&] { return LogsOn(follower_).tombstones.contains(1) || LogsOn(follower_).tombstones.contains(2); }));
  ExpectThatItReservesNoStates();
}

class SplitStepTest : public SplitProtocolTest, public testing::WithParamInterface<SplitStep> {
 protected:
  void CrashAtTheStep(const std::string& observed, const std::vector<std::string>& nodes) {
    SplitUntil(observed, GetParam());
    for (const std::string& node : nodes) cluster_.Kill(node);
    Start(nodes);
    ExpectFinished();
  }
};

TEST_P(SplitStepTest, TheLeaderCrashes) {
  StartAndFill();
  CrashAtTheStep(Leader(), {Leader()});
}

TEST_P(SplitStepTest, AFollowerCrashes) {
  StartAndFill();
  CrashAtTheStep(Follower(), {Follower()});
}

TEST_P(SplitStepTest, AllNodesCrash) {
  StartAndFill();
  CrashAtTheStep(Leader(), all_);
}

TEST_P(SplitStepTest, ThePowerFailsUnderRocksDb) {
  cluster_.make_disk = NewRocksDbDisk;
  StartAndFill();
  CrashAtTheStep(Leader(), all_);
}

TEST_P(SplitStepTest, TheLeaderIsLostForGood) {
  StartAndFill();
  const std::string leader = Leader(), follower = Follower();
  SplitUntil(leader, GetParam());
  cluster_.Kill(leader);
  ExpectFinished(follower);
}

TEST_P(SplitStepTest, AReplicaIsOrderedToMove) {
  StartAndFill();
  Start({"n4"});
  const std::string leader = Leader();
  SplitUntil(leader, GetParam());
  cluster::v1::DecommissionNodeRequest request;
  request.set_name(leader);
  ASSERT_EQ(Call(cluster_.node("n4")->placement_service(), &PlacementService::DecommissionNode, request).status(),
            absl::OkStatus());
  ASSERT_TRUE(Eventually([&] { return cluster_.left(leader); }));
  ExpectFinished("n4");
}

INSTANTIATE_TEST_SUITE_P(EachStep, SplitStepTest,
                         testing::Values(SplitStep::kCopying, SplitStep::kSealed, SplitStep::kDivided,
                                         SplitStep::kPublished, SplitStep::kErased));

TEST_F(SplitProtocolTest, AChildThatStartsLateKnowsItsLeaderWithoutAHeartbeat) {
  StartAndFill();
  const Routes& routes = RouterOn("n1").routes();
  const std::string late = routes.NodeNameOf(routes.LeaderOf(0)) == "n3" ? "n2" : "n3";
  SplitUntil(late, SplitStep::kSealed);
  const auto parent = cluster_.node(late)->system().Lookup<Replica>(ReplicaName(0, late)).value();
  cluster_.simulator().Pause(cluster_.number(late), parent.id().value);
  ASSERT_TRUE(cluster_.simulator().RunUntil([&] { return routes.IsLed(1); }, kTimeout));
  cluster_.simulator().RunFor(absl::Milliseconds(10));
  cluster_.Isolate(late);
  cluster_.simulator().Resume(cluster_.number(late), parent.id().value);
  EXPECT_TRUE(cluster_.simulator().RunUntil([&] { return RouterOn(late).routes().IsLed(1); }, kTimeout));
  cluster_.Heal();
  ExpectFinished();
}

}  // namespace
}  // namespace troupe::sim
