#include "cluster/bootstrap/election.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe::bootstrap {
namespace {

using testing::HasSubstr;
using Action = Decision::Action;
using Phase = NodeState::Phase;

NodeState Electing(const std::string& id) {
  return {.id = id, .name = "n" + id, .phase = Phase::kElecting, .settings = {{"--shards", "64"}}};
}

// The cause for which node 1 waits if the second of two addresses answers like this.
std::string CauseWith(const absl::StatusOr<NodeState>& other) {
  Election election(Electing("1"));
  const Decision decision = election.OnRound({{"a:1", election.state()}, {"b:1", other}});
  EXPECT_EQ(decision.action, Action::kWait);
  EXPECT_NE(decision.remedy, "");
  return decision.cause;
}

TEST(ElectionTest, SaysWhatItWaitsFor) {
  EXPECT_EQ(CauseWith(absl::UnavailableError("refused")), "no answer from b:1 (refused)");
  EXPECT_EQ(CauseWith(Electing("1")), "a:1 and b:1 are the same node, n1");
  NodeState other = Electing("2");
  other.name = "n1";
  EXPECT_THAT(CauseWith(other), HasSubstr("both named n1"));
  other.settings["--shards"] = "8";
  EXPECT_THAT(CauseWith(other), HasSubstr("b:1 has --shards=8, and this node has --shards=64"));
  EXPECT_THAT(CauseWith(NodeState{.id = "2", .name = "n2"}), HasSubstr("waiting for an existing cluster"));
}

TEST(ElectionTest, OneMemberIsEnoughToJoinWhateverTheOthersSay) {
  const Round round = {{"a:1", absl::UnavailableError("")}, {"b:1", NodeState{.phase = Phase::kMember}}};
  EXPECT_EQ(Election(Electing("1")).OnRound(round).action, Action::kJoin);
}

// Nodes that poll each other. Each poll is served at a random later step, or lost.
class Simulation {
 public:
  // The first `listed` nodes are those in --join.
  Simulation(uint64_t seed, size_t listed, size_t unlisted)
      : random_(seed), listed_(listed), nodes_(listed + unlisted) {
    for (Node& node : nodes_) Wipe(node);
  }

  void Step(bool faults) {
    Node& node = nodes_[random_.Below(nodes_.size())];
    if (faults && random_.PerMille(10)) return Restart(node);
    // Wiping a member loses data, which no election can help.
    if (faults && !node.cluster && random_.PerMille(8)) return Wipe(node);
    if (node.cluster) return;
    if (node.decided != Action::kWait) return CarryOut(node, faults);
    const size_t peer = random_.Below(listed_);
    const bool lost = faults && random_.PerMille(50);
    node.round.emplace(absl::StrCat(peer), lost ? absl::StatusOr<NodeState>(absl::UnavailableError("lost"))
                                                : absl::StatusOr<NodeState>(nodes_[peer].reported));
    if (node.round.size() == listed_) node.decided = node.election.OnRound(std::exchange(node.round, {})).action;
  }

  int clusters() const { return clusters_; }
  bool Formed() const { return std::ranges::all_of(nodes_, &Node::cluster); }

 private:
  struct Node {
    NodeState saved;
    bool cluster = false;
    // Lost in a crash.
    Election election{NodeState()};
    NodeState reported;
    Round round;
    Action decided = Action::kWait;
  };

  void Wipe(Node& node) {
    node.saved = Electing(absl::StrCat(random_.Next()));
    Restart(node);
  }

  static void Restart(Node& node) {
    node.election = Election(node.saved);
    node.reported = node.saved;
    node.round.clear();
    node.decided = Action::kWait;
  }

  void CarryOut(Node& node, bool faults) {
    // A slow disk leaves time for a rival.
    if (faults && node.decided == Action::kBootstrap && !random_.PerMille(30)) return;
    const Action action = std::exchange(node.decided, Action::kWait);
    if (action == Action::kBootstrap) {
      EXPECT_LT(&node - nodes_.data(), listed_);
      ++clusters_;
    }
    node.saved.promise = node.election.state().promise;
    node.cluster = action != Action::kPromise;
    if (node.cluster) node.saved.phase = Phase::kMember;
    node.reported = node.saved;
  }

  Random random_;
  const size_t listed_;
  std::vector<Node> nodes_;
  int clusters_ = 0;
};

TEST(ElectionTest, ExactlyOneClusterFormsDespiteLossReorderingCrashesAndWipes) {
  int formed_under_faults = 0;
  for (uint64_t seed = 0; seed < 2000; ++seed) {
    Simulation simulation(seed, 1 + seed % 5, seed % 2);
    for (int step = 0; step < 1000; ++step) simulation.Step(/*faults=*/true);
    formed_under_faults += simulation.clusters();
    for (int step = 0; step < 10'000 && !simulation.Formed(); ++step) simulation.Step(/*faults=*/false);
    ASSERT_EQ(simulation.clusters(), 1) << "seed " << seed;
    ASSERT_TRUE(simulation.Formed()) << "seed " << seed;
  }
  EXPECT_GT(formed_under_faults, 500);
}

}  // namespace
}  // namespace troupe::bootstrap
