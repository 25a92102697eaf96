// A node that bootstraps a new cluster at the address of another cluster's member.
#include <string>

#include "gtest/gtest.h"
#include "server/testing/sim_machines.h"

namespace troupe::sim {
namespace {

class QuarantineTest : public ::testing::Test {
 protected:
  QuarantineTest() {
    cluster_.shards = 1;
    cluster_.Start("n1");
    StartOldPeers();
    cluster_.WipeAndForgetJoin("n1");
  }

  void Run(Duration duration) { cluster_.simulator().RunFor(duration); }
  void StartOldPeers() {
    for (const char* name : {"n2", "n3"}) cluster_.Start(name);
    Run(absl::Seconds(20));
  }
  void KillOldPeers() {
    for (const char* name : {"n2", "n3"}) cluster_.Kill(name);
    Run(absl::Seconds(1));
  }
  void Restart() {
    cluster_.Kill("n1");
    cluster_.Start("n1");
  }
  bool Quarantined() { return !cluster_.node("n1")->quarantine().Check().ok(); }

  SimMachines cluster_{1};
};

TEST_F(QuarantineTest, ARunningClusterClaimsItsMemberAtOnce) {
  for (const int seconds_down : {0, 2, 10, 61}) {
    Run(absl::Seconds(seconds_down));
    cluster_.Start("n1");
    // The simulated network has no redial backoff.
    Run(Quarantine::kClaimTime - absl::Seconds(1));
    EXPECT_TRUE(Quarantined()) << seconds_down;
    cluster_.WipeAndForgetJoin("n1");
  }
}

TEST_F(QuarantineTest, NeitherTimeNorARestartNorAJoinerEndsIt) {
  cluster_.Start("n1");
  Run(absl::Seconds(1));
  KillOldPeers();
  Run(absl::Minutes(61));
  Restart();
  EXPECT_TRUE(Quarantined());
  cluster_.Start("n4");
  Run(absl::Seconds(20));
  EXPECT_TRUE(Quarantined());
  EXPECT_EQ(cluster_.node("n4")->identity().cluster_id, "");
}

TEST_F(QuarantineTest, ALateClaimCountsWhateverTheDowntimeAndTheWallClock) {
  KillOldPeers();
  cluster_.Start("n1");
  Run(absl::Minutes(50));
  cluster_.Kill("n1");
  Run(absl::Hours(48));
  cluster_.Start("n1");
  cluster_.SetWallTime("n1", absl::FromUnixSeconds(2'000'000'000));
  EXPECT_FALSE(Quarantined());
  StartOldPeers();
  EXPECT_TRUE(Quarantined());
  EXPECT_TRUE(cluster_.ready("n2") && cluster_.ready("n3"));
}

TEST_F(QuarantineTest, AnHourOfRunningEstablishesASingleNode) {
  KillOldPeers();
  for (int run = 0; run < 2; ++run) {
    Restart();
    Run(absl::Minutes(31));
  }
  Restart();
  StartOldPeers();
  EXPECT_FALSE(Quarantined());
}

TEST_F(QuarantineTest, ASecondNodeEstablishesACluster) {
  KillOldPeers();
  cluster_.Start("n1");
  cluster_.Start("n4");
  Run(absl::Seconds(5));
  cluster_.Kill("n4");
  Restart();
  StartOldPeers();
  EXPECT_FALSE(Quarantined());
}

TEST(ProbationTest, ElectedNodesDoNotEstablishEachOther) {
  const auto ping_from = [](const std::string& cluster_id) {
    return swim::Message{
        .cluster_id = cluster_id, .from = {{"n2", "id2", 1}, "n2:1"}, .body = swim::Ping(), .gossip = {}};
  };
  Probation probation = Probation::BeginElected("");
  probation.OnGossip({{"n1", "id1", 1}, "", "n1:1"}, ping_from("new"));
  probation.OnMinute();
  EXPECT_EQ(probation, Probation::BeginElected("")) << "it has not been admitted yet";
  const NodeIdentity admitted{{"n1", "id1", 1}, "new", "n1:1"};
  probation.OnGossip(admitted, ping_from("new"));
  EXPECT_EQ(probation, Probation::BeginElected("new"));
  Probation claimed = probation;
  claimed.OnGossip(admitted, ping_from("old"));
  EXPECT_TRUE(claimed.quarantined());
  for (int minute = 0; minute < 60; ++minute) probation.OnMinute();
  EXPECT_TRUE(probation.established());
}

TEST(ProbationTest, NotEveryMessageOfAnotherClusterIsAClaim) {
  const NodeIdentity self{{"n1", "id1", 1}, "new", "n1:1"};
  const auto after = [&](const decltype(swim::Message::body)& body) {
    Probation probation = Probation::Begin();
    probation.OnGossip(self, {.cluster_id = "old", .from = {{"n2", "id2", 1}, "n2:1"}, .body = body, .gossip = {}});
    return probation;
  };
  const swim::Update forgotten{.node = {{"n1", "id0", 1}, "n1:1"}, .state = swim::State::kLeft, .from = ""};
  EXPECT_TRUE(after(swim::JoinRequest()).undecided());
  EXPECT_TRUE(after(swim::Sync{.table = {forgotten}}).undecided());
  EXPECT_TRUE(after(swim::Sync{.table = {}, .answer = true}).undecided());
  EXPECT_EQ(after(swim::Sync()).claimed_by, "n2:1");
  EXPECT_EQ(after(swim::Ping()).claimed_by, "n2:1");
}

}  // namespace
}  // namespace troupe::sim
