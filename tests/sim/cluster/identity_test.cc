// Data directories that an operator has copied, moved, rolled back or mixed up.
#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/harness/copies.h"
#include "tests/sim/harness/plan.h"
#include "tests/sim/harness/register_checker.h"
#include "tests/sim/harness/sim_cluster.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class DirectoryTrial {
 public:
  explicit DirectoryTrial(uint64_t seed) : cluster_(seed), random_(cluster_.simulator().StreamFor("directories")) {
    cluster_.shards = 4;
    for (const std::string& node : nodes_) cluster_.Start(node);
    AwaitHealth("n1");
    Write("n1", "first");
    std::ranges::rotate(nodes_, nodes_.begin() + static_cast<int>(random_.Below(3)));
  }

  // One node acknowledges writes that only a second has, and forgets them. It must not elect the third.
  void RollBack() {
    const std::string victim = nodes_[0], witness = nodes_[1], laggard = nodes_[2];
    if (random_.PerMille(500)) cluster_.Kill(victim);
    const size_t snapshot = cluster_.Snapshot(victim);
    cluster_.Start(victim);
    cluster_.Kill(laggard);
    Pause(absl::Seconds(10), absl::Seconds(15));
    Write(witness, "second");
    if (random_.PerMille(300)) {
      cluster_.Wipe(victim);
      cluster_.Start(victim);
      Pause(absl::Seconds(4), absl::Seconds(8));
    }
    if (random_.PerMille(500)) cluster_.Kill(witness);
    cluster_.Remount(victim, snapshot);
    cluster_.Start(laggard);
    // Being started again and again must not make the directory acceptable.
    for (int start = 0; start < 3; ++start) {
      cluster_.Start(victim);
      Pause(absl::ZeroDuration(), absl::Seconds(1));
      cluster_.Start(witness);
      Pause(absl::Seconds(3), absl::Seconds(5));
      EXPECT_THAT(cluster_.refused(victim), HasSubstr("rolled back"));
    }
    ExpectValues(laggard, "second");
    if (cluster_.detached(victim).size() > 1) return;  // the node on the empty directory has taken its place
    cluster_.Remount(victim, snapshot);
    cluster_.Start(victim);
    ExpectWhole("second");
  }

  void StartClonesFirst() {
    cluster_.network().model().loss = random_.Below(2) * 50;
    for (const std::string& node : nodes_) cluster_.Kill(node);
    for (const std::string& node : nodes_) cluster_.Clone(node, CloneOf(node));
    for (const std::string& node : nodes_) cluster_.Start(CloneOf(node));
    AwaitHealth(CloneOf("n1"));
    Write(CloneOf("n1"), "clone");
    Pause(absl::Seconds(3), absl::Seconds(6));
    for (const std::string& node : nodes_) {
      cluster_.Start(node);
      Pause(absl::ZeroDuration(), absl::Seconds(8));
    }
    AwaitHealth("n1");
    ExpectValues("n2", "first");
    Write("n1", "second");
    Pause(absl::Seconds(5), absl::Seconds(15));
    for (const std::string& node : nodes_) EXPECT_EQ(cluster_.refused(node), "");
    for (const std::string& node : nodes_) cluster_.Kill(CloneOf(node));
    ExpectWhole("second");
  }

  void CloneRunningNodes() {
    AwaitStoredPeers();
    const std::vector<std::string> cloned(nodes_.begin(), nodes_.begin() + 1 + static_cast<int>(random_.Below(3)));
    for (const std::string& node : cloned) cluster_.Clone(node, CloneOf(node));
    Pause(absl::ZeroDuration(), absl::Seconds(8));
    for (const std::string& node : cloned) cluster_.Start(CloneOf(node));
    Write("n1", "second");
    Pause(absl::Seconds(5), absl::Seconds(15));
    // Several clones may find each other first, and then ignore the originals.
    if (cloned.size() == 1) {
      EXPECT_NE(cluster_.refused(CloneOf(cloned[0])), "");
    }
    ExpectWhole("second");
  }

  // A copy of a stopped node is a move, after which the old directory is outdated.
  void Move() {
    AwaitStoredPeers();
    cluster_.Kill(nodes_[0]);
    cluster_.Clone(nodes_[0], CloneOf(nodes_[0]));
    Pause(absl::ZeroDuration(), absl::Seconds(8));
    cluster_.Start(CloneOf(nodes_[0]));
    Pause(absl::Seconds(10), absl::Seconds(12));
    cluster_.Kill(nodes_[1]);
    Write(nodes_[2], "second");
    cluster_.Start(nodes_[0]);
    Pause(absl::Seconds(3), absl::Seconds(5));
    EXPECT_NE(cluster_.refused(nodes_[0]), "");
    ExpectValues(CloneOf(nodes_[0]), "second");
  }

  // Without a quorum, the node on the empty directory can take nothing over.
  void StartOnAnEmptyDirectory() {
    cluster_.Kill(nodes_[1]);
    cluster_.Wipe(nodes_[0]);
    cluster_.Start(nodes_[0]);
    Pause(absl::Seconds(1), absl::Seconds(3));
    cluster_.Remount(nodes_[0]);
    cluster_.Start(nodes_[0]);
    Pause(absl::Seconds(3), absl::Seconds(5));
    cluster_.Start(nodes_[1]);
    ExpectWhole("first");
  }

  // The same faults at random times, among crashes, partitions and pauses, and with clients at work.
  void MixWithOtherFaults() {
    cluster_.network().model().loss = random_.Below(2) * 50;
    const PlanShape shape{.nodes = 3,
                          .requests = 400,
                          .length = absl::Seconds(45),
                          .crashes = 5,
                          .cuts = 2,
                          .freezes = 2,
                          .stale_copies = true};
    const Plan plan = DrawPlan(cluster_.simulator().StreamFor("plan"), shape);
    const std::vector<Operation> history = cluster_.Run(plan);
    EXPECT_EQ(CheckRegisters(history), absl::OkStatus());
    EXPECT_GT(std::ranges::count_if(history, [](const Operation& each) { return each.status.ok(); }), 50);
    // A disk that was told to fail would do so at its next write.
    for (const std::string& node : nodes_) cluster_.Kill(node);
    for (const std::string& node : nodes_) cluster_.Start(node);
    ExpectWhole("first");
  }

 private:
  static constexpr int kKeys = 12;
  static std::string CloneOf(const std::string& node) { return "clone-" + node; }

  void Pause(Duration shortest, Duration longest) {
    cluster_.simulator().RunFor(shortest + (longest - shortest) * (static_cast<double>(random_.Below(1000)) / 1000));
  }

  // Before that, a copy may know of no live node, and so meets none that could refuse it.
  void AwaitStoredPeers() { Pause(absl::Seconds(1), absl::Seconds(3)); }

  void AwaitHealth(const std::string& node) {
    const auto healthy = [&] { return cluster_.up(node) && cluster_.NodesMayFail(node) == 1; };
    EXPECT_TRUE(cluster_.simulator().RunUntil(healthy, absl::Minutes(1))) << node << ": " << cluster_.refused(node);
  }

  void Write(const std::string& node, const std::string& value) {
    ASSERT_TRUE(cluster_.up(node)) << cluster_.refused(node);
    for (int key = 0; key < kKeys; ++key)
      EXPECT_EQ(cluster_.Set(node, absl::StrCat(key), value).status(), absl::OkStatus());
  }

  void ExpectValues(const std::string& node, const std::string& value) {
    ASSERT_TRUE(cluster_.up(node)) << cluster_.refused(node);
    for (int key = 0; key < kKeys; ++key) EXPECT_EQ(cluster_.Get(node, absl::StrCat(key)), value) << "key " << key;
  }

  void ExpectWhole(const std::string& value) {
    AwaitHealth("n1");
    std::vector<const MemoryDisk*> disks;
    for (const std::string& node : nodes_) {
      EXPECT_EQ(cluster_.refused(node), "");
      disks.push_back(cluster_.disks_by_node().at(node));
    }
    ExpectValues("n3", value);
    const auto equal = [&] { return DifferenceOfCopies(disks).empty(); };
    EXPECT_TRUE(cluster_.simulator().RunUntil(equal, absl::Seconds(30))) << DifferenceOfCopies(disks);
  }

  SimCluster cluster_;
  Random random_;
  std::vector<std::string> nodes_ = {"n1", "n2", "n3"};
};

void RunSeeds(void (DirectoryTrial::*scenario)()) {
  for (const uint64_t seed : SeedsToRun(6)) {
    SCOPED_TRACE(ReplayCommand(seed));
    DirectoryTrial trial(seed);
    (trial.*scenario)();
    if (::testing::Test::HasFailure()) break;
  }
}

TEST(IdentityTest, ARolledBackNodeDoesNotVote) { RunSeeds(&DirectoryTrial::RollBack); }

// The values that the node's replicas have applied.
std::set<std::string> StoredValues(const SimCluster& cluster, const std::string& node) {
  std::set<std::string> values;
  const MemoryDisk& disk = *cluster.disks_by_node().at(node);
  for (const auto& [shard, log] : disk.logs->now().logs) {
    const MemoryState* const state = StateOf(disk.states->now(), log.copy.state);
    if (shard == kMapShard || state == nullptr) continue;
    for (const auto& [key, record] : state->records) values.insert(record.value);
  }
  return values;
}

// The sole voter needs nobody to accept writes, so it goes on from its older state until its standby is back.
TEST(IdentityTest, ARolledBackSoleVoterAndItsStandbyKeepTheirOwnWrites) {
  for (const uint64_t seed : SeedsToRun(6)) {
    SCOPED_TRACE(ReplayCommand(seed));
    SimCluster cluster(seed);
    Random random = cluster.simulator().StreamFor("directories");
    cluster.shards = 4;
    const auto write = [&](const std::string& value) {
      cluster.simulator().RunFor(absl::Seconds(10));
      for (int key = 0; key < 12; ++key)
        EXPECT_EQ(cluster.Set("n1", absl::StrCat(key), value).status(), absl::OkStatus());
      cluster.simulator().RunFor(absl::Seconds(5));
    };
    for (const char* node : {"n1", "n2"}) cluster.Start(node);
    write("shared");
    if (random.PerMille(500)) cluster.Kill("n1");
    const size_t snapshot = cluster.Snapshot("n1");
    cluster.Start("n1");
    write("first");
    EXPECT_THAT(StoredValues(cluster, "n2"), ElementsAre("first"));
    // Otherwise the kill may leave these writes only in the log, and a standby applies nothing without its leader.
    cluster.disks_by_node().at("n2")->states->Sync();
    cluster.Kill("n2");
    cluster.Remount("n1", snapshot);
    cluster.Start("n1");
    write("second");
    cluster.Start("n2");
    for (int start = 0; start < 3; ++start) {
      cluster.Start("n1");
      cluster.simulator().RunFor(absl::Seconds(10));
      EXPECT_THAT(cluster.refused("n1"), AllOf(HasSubstr("rolled back"), HasSubstr("To go on from either")));
    }
    EXPECT_THAT(StoredValues(cluster, "n2"), ElementsAre("first"));
    cluster.Kill("n2");
    cluster.Start("n1");
    cluster.simulator().RunFor(absl::Seconds(10));
    EXPECT_THAT(StoredValues(cluster, "n1"), ElementsAre("second"));
  }
}

TEST(IdentityTest, AClusterAndItsCloneKeepTheirOwnValues) { RunSeeds(&DirectoryTrial::StartClonesFirst); }

TEST(IdentityTest, ClonesOfRunningNodesAreRefusedAndHarmNothing) { RunSeeds(&DirectoryTrial::CloneRunningNodes); }

TEST(IdentityTest, AMovedNodeIsAcceptedAndItsOldDirectoryIsNot) { RunSeeds(&DirectoryTrial::Move); }

TEST(IdentityTest, TheRealDirectoryStartsAfterAnEmptyOne) { RunSeeds(&DirectoryTrial::StartOnAnEmptyDirectory); }

TEST(IdentityTest, HistoriesStayLinearizableWithStaleCopiesAmongOtherFaults) {
  RunSeeds(&DirectoryTrial::MixWithOtherFaults);
}

}  // namespace
}  // namespace troupe::sim
