// Asks while connections break and nodes restart: each outcome must be true.
#include <algorithm>
#include <iostream>
#include <map>
#include <vector>

#include "tests/sim/cluster/remote_fixture.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

struct Tally {
  uint64_t answered = 0;
  uint64_t refused = 0;  // kUnavailable: the message was never handled
  uint64_t unknown = 0;  // kUnknown or kDeadlineExceeded: the message was handled once at most
};

class BreakingCluster {
 public:
  explicit BreakingCluster(uint64_t seed) : nodes_(seed), chance_(nodes_.simulator().StreamFor("faults")) {
    nodes_.BeforeStart([](const std::string&, ClusterNode& node) { ExposeParrots(node.cluster); });
    nodes_.AfterStart([this](const std::string& machine, ClusterNode& node) {
      const Address<Parrot> parrot = node.system->Spawn<Parrot>(&handled_);
      EXPECT_TRUE(node.cluster.Register("parrot/" + machine, parrot).ok());
    });
    nodes_.network().model().patience = absl::Milliseconds(300);
    nodes_.Found("n1");
    nodes_.Start("n2");
    EXPECT_TRUE(nodes_.AwaitAlive({"n1", "n2"}));
  }

  void Run() {
    for (int step = 0; step < 400; ++step) {
      for (uint64_t i = 0; i < chance_.Below(4); ++i) AskOnce();
      Fault();
      nodes_.RunFor(absl::Microseconds(static_cast<int64_t>(chance_.Below(20'000))));
      LetGo();
    }
    nodes_.Heal();
    nodes_.RunFor(absl::Seconds(10));
  }

  void Check(uint64_t seed, Tally& tally) {
    std::map<std::string, int> handled;
    for (const std::string& text : handled_) ++handled[text];
    for (const auto& [text, outcome] : outcomes_) {
      const int times = handled.contains(text) ? handled[text] : 0;
      ASSERT_TRUE(outcome.has_value()) << "seed " << seed << ": " << text << " never ended";
      const absl::StatusCode code = outcome->status().code();
      ASSERT_LE(times, 1) << "seed " << seed << ": " << text;
      if (outcome->ok()) {
        ASSERT_EQ(**outcome, text) << "seed " << seed;
        ASSERT_EQ(times, 1) << "seed " << seed << ": " << text;
        ++tally.answered;
      } else if (code == absl::StatusCode::kUnavailable) {
        ASSERT_EQ(times, 0) << "seed " << seed << ": " << text << " was refused (" << outcome->status()
                            << ") and yet handled";
        ++tally.refused;
      } else {
        ASSERT_TRUE(code == absl::StatusCode::kUnknown || code == absl::StatusCode::kDeadlineExceeded)
            << "seed " << seed << ": " << outcome->status();
        ++tally.unknown;
      }
    }
  }

 private:
  void AskOnce() {
    const std::string from = chance_.PerMille(500) ? "n1" : "n2";
    const std::string to = from == "n1" ? "n2" : "n1";
    if (!nodes_.up(from)) return;
    absl::StatusOr<Address<Parrot>> parrot = nodes_[from].cluster.Lookup<Parrot>("parrot/" + to);
    if (!parrot.ok()) return;
    const std::string text = absl::StrCat(from, " asks ", outcomes_.size());
    outcomes_[text] = std::nullopt;
    const Duration timeout = absl::Milliseconds(static_cast<int64_t>(1 + chance_.Below(1000)));
    auto then = [this, text](absl::StatusOr<std::string> answer) {
      EXPECT_FALSE(outcomes_[text].has_value()) << text << " ended twice";
      outcomes_[text] = std::move(answer);
    };
    if (chance_.PerMille(500)) {
      parrot->Ask(Say{text}, timeout).Then(then);
    } else {
      parrot->Ask(Hold{text}, timeout).Then(then);
    }
  }
  void LetGo() {
    const std::string name = chance_.PerMille(500) ? "n1" : "n2";
    if (!nodes_.up(name) || chance_.PerMille(500)) return;
    absl::StatusOr<Address<Parrot>> parrot = nodes_[name].cluster.Lookup<Parrot>("parrot/" + name);
    if (parrot.ok()) parrot->Tell(sim::LetGo{});
  }
  void Fault() {
    const std::string name = chance_.PerMille(500) ? "n1" : "n2";
    switch (chance_.Below(40)) {
      case 0:
      case 1:
      case 2:
        return nodes_.BreakConnections("n1", "n2");
      case 3:
        return nodes_.Kill(name);
      case 4:
        return nodes_.Isolate(name);
      default:
        break;
    }
    if (chance_.PerMille(100)) nodes_.Heal();
    if (chance_.PerMille(100)) {
      if (!nodes_.up("n1")) nodes_.Found("n1");
      if (!nodes_.up("n2")) nodes_.Start("n2");
    }
  }

  std::vector<std::string> handled_;
  std::map<std::string, std::optional<absl::StatusOr<std::string>>> outcomes_;
  ClusterNodes nodes_;
  Random chance_;
};

TEST(RemoteBreaksTest, WhatIsAnsweredWasHandledOnceAndWhatIsUnavailableNever) {
  const std::vector<uint64_t> seeds = SeedsToRun(100);
  const uint64_t count = seeds.size();
  Tally tally;
  for (const uint64_t seed : seeds) {
    BreakingCluster cluster(seed);
    cluster.Run();
    cluster.Check(seed, tally);
    ASSERT_FALSE(::testing::Test::HasFailure()) << ReplayCommand(seed);
  }
  std::cout << count << " seeds: " << tally.answered << " answered, " << tally.refused << " refused, " << tally.unknown
            << " with an unknown outcome\n";
  // Otherwise the test would check nothing.
  EXPECT_GT(tally.answered, 50 * count);
  EXPECT_TRUE(count < 50 || (tally.refused > count && tally.unknown > count));
}

}  // namespace
}  // namespace troupe::sim
