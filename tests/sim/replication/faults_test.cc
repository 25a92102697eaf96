// Three whole nodes that crash, freeze, are cut off, and have disks of different speed. Every answer must fit, and in
// the end all copies must be equal. The second test of this file plants bugs in the replicas, and wants each to be
// found by the check that is made for it.
#include <algorithm>
#include <iostream>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/sim/harness/copies.h"
#include "tests/sim/harness/plan.h"
#include "tests/sim/harness/register_checker.h"
#include "tests/sim/harness/sim_cluster.h"
#include "tools/test_seeds.h"

#ifdef TROUPE_MUTANTS
#include "kvstore/raft/broken.h"
#include "tests/mutants/replica.h"
#endif

namespace troupe::sim {
namespace {

constexpr Duration kRecovery = absl::Seconds(30);

struct Outcome {
  // The first thing that is wrong, after the name of the check that has found it; empty if all is well.
  std::string wrong;
  uint64_t trace_hash = 0;
  size_t answered = 0;
  size_t refused = 0;
  size_t unknown = 0;
  size_t splits = 0;  // before the last reply
};

// Makes each crash end a burst of writes, which overlap with flushes and log truncations.
void MoveWritesBeforeCrashes(Plan& plan, Random random) {
  std::vector<Duration> crashes;
  for (const PlanLine& line : plan) {
    if (line.verb == "kill") crashes.push_back(line.at);
  }
  for (PlanLine& line : plan) {
    if (line.verb != "set" || crashes.empty()) continue;
    const Duration lead = absl::Microseconds(random.Below(400'000));
    line.at = std::max(absl::ZeroDuration(), crashes[random.Below(crashes.size())] - lead);
  }
  std::stable_sort(plan.begin(), plan.end(), [](const PlanLine& a, const PlanLine& b) { return a.at < b.at; });
}

class Trial {
 public:
  explicit Trial(uint64_t seed) : seed_(seed), cluster_(seed) {
    cluster_.network().model().loss = seed % 3 * 50;
    cluster_.slow_disks = true;
    if (StressesFlushes()) cluster_.make_disk = NewMemoryDiskWithVolatileState;
    cluster_.returned = [this](const Operation& operation) { Check(operation); };
  }

  Outcome Run() {
    // Half of the runs begin before the shards have grown to three copies.
    if (seed_ % 2 == 0) {
      for (const char* node : {"n1", "n2", "n3"}) cluster_.Start(node);
      if (!AwaitHealth()) return {"liveness: three nodes do not become healthy"};
    }
    const PlanShape shape{
        .nodes = 3, .requests = 600, .length = absl::Seconds(30), .crashes = 4, .cuts = 2, .freezes = 2};
    Plan plan = DrawPlan(cluster_.simulator().StreamFor("plan"), shape);
    if (StressesFlushes()) MoveWritesBeforeCrashes(plan, cluster_.simulator().StreamFor("bursts"));
#ifndef TROUPE_MUTANTS  // a split would erase the replicas in which the planted bugs show
    cluster_.SplitAtRandom(shape.length);
#endif
    const std::vector<Operation> history = cluster_.Run(plan);
    for (const Operation& operation : history) {
      outcome_.answered += operation.status.ok();
      outcome_.refused += absl::IsUnavailable(operation.status) && !operation.cut_off;
      outcome_.unknown += absl::IsUnknown(operation.status) || absl::IsDeadlineExceeded(operation.status);
    }
    const absl::Status registers = CheckRegisters(history);
    if (!registers.ok()) Blame("registers", registers.message());
    CheckForLostStates();
    if (!outcome_.wrong.empty()) return outcome_;
    outcome_.wrong = cluster_.FinishSplits();
    if (!AwaitHealth()) Blame("liveness", "the cluster does not recover");
    const auto equal = [this] { return DifferenceOfCopies(cluster_.disks()).empty(); };
    if (!cluster_.simulator().RunUntil(equal, kRecovery)) Blame("copies", DifferenceOfCopies(cluster_.disks()));
    const auto swept = [this] { return StateWithoutOwner(cluster_.disks()).empty(); };
    if (!cluster_.simulator().RunUntil(swept, kRecovery)) Blame("sweep", StateWithoutOwner(cluster_.disks()));
    CheckForLostStates();
    outcome_.trace_hash = cluster_.simulator().trace_hash();
    return outcome_;
  }

 private:
  // Otherwise only one run in hundreds crashes where a log that was truncated too far would show.
  bool StressesFlushes() const { return seed_ % 10 == 0; }

  // A crash now would leave a state that its log cannot bring up.
  void CheckTruncation() {
    for (const MemoryDisk* disk : cluster_.disks()) {
      const auto& states = disk->states->durable().states;
      for (const auto& [shard, log] : disk->logs->now().logs) {
        const auto state = states.find(log.copy.state);
        const bool flushed = state != states.end() && state->second.applied.has_value();
        if (log.copy.start.index <= (flushed ? state->second.applied->point.index : raft::LogIndex())) continue;
        Blame("truncation", absl::StrCat("a log of shard ", shard, " begins after its flushed state"));
      }
    }
  }

  void Check(const Operation& operation) {
    CheckTruncation();
    outcome_.splits = cluster_.splits();
    const bool wrote = operation.line.verb == "set" || operation.line.verb == "cas";
    if (!wrote || !operation.status.ok() || operation.cut_off) return;
    if (!SurvivesALostDisk(operation, cluster_.shard_map(), cluster_.disks())) {
      Blame("durability", absl::StrCat(operation.line.arguments.back(), " was answered, and is on one disk only"));
    }
  }

  // A state that was lost comes back from another node, but no disk here is damaged.
  void CheckForLostStates() {
    for (const char* node : {"n1", "n2", "n3"}) {
      if (!cluster_.up(node)) continue;
      for (const NodeEvent& event : cluster_.node(node)->health().events().After(0)) {
        if (event.kind == NodeEvent::Kind::kCopy) Blame("healing", absl::StrCat(event.subject, " ", event.text));
      }
    }
  }

  void Blame(std::string_view check, absl::string_view what) {
    if (outcome_.wrong.empty())
      outcome_.wrong = absl::StrCat(absl::string_view(check.data(), check.size()), ": ", what);
  }

  bool AwaitHealth() {
    const auto healthy = [this] {
      // A disk that was told to fail does so at its next write, which may come after the plan's last start.
      for (const char* node : {"n1", "n2", "n3"}) cluster_.Start(node);
      return cluster_.NodesMayFail("n1") == 1;
    };
    return cluster_.simulator().RunUntil(healthy, kRecovery);
  }

  const uint64_t seed_;
  SimCluster cluster_;
  Outcome outcome_;
};

#ifndef TROUPE_MUTANTS
TEST(FaultsTest, TheSameSeedIsTheSameRunToTheLastEvent) {
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    EXPECT_EQ(Trial(seed).Run().trace_hash, Trial(seed).Run().trace_hash) << "seed " << seed;
  }
}

TEST(FaultsTest, EveryAnswerFitsAndAllCopiesAreEqual) {
  const std::vector<uint64_t> seeds = SeedsToRun(30);
  const uint64_t count = seeds.size();
  Outcome all;
  for (const uint64_t seed : seeds) {
    const Outcome outcome = Trial(seed).Run();
    ASSERT_EQ(outcome.wrong, "") << ReplayCommand(seed);
    all.answered += outcome.answered;
    all.refused += outcome.refused;
    all.unknown += outcome.unknown;
    all.splits += outcome.splits;
  }
  std::cout << count << " seeds, " << all.answered << " operations done, " << all.refused << " refused, " << all.unknown
            << " with an unknown outcome, " << all.splits << " splits\n";
  // Otherwise the test would check nothing.
  EXPECT_GT(all.answered, 30 * count);
  EXPECT_TRUE(count < 30 || (all.unknown > 0 && all.splits > count));
}
#else
struct PlantedBug {
  ReplicaMutant bug;
  const char* found_by;
  uint64_t seed;  // one that finds it; after a change of the code it may be another
};

TEST(PlantedBugsTest, EachIsFoundWithin500SeedsByTheCheckThatIsMadeForIt) {
  // kRefusesWhatIsProposed does no harm here any more: the write is sent again under its id. schedule_test finds it.
  // A planted bug may also lead the core to a state that it refuses. The replica then fails, and the run goes on.
  raft::SetBrokenHandler([](const char* reason) { throw std::runtime_error(reason); });
  for (const PlantedBug& planted : {PlantedBug{ReplicaMutant::kAcksUnsynced, "durability", 1},
                                    PlantedBug{ReplicaMutant::kAppliesApartFromData, "copies", 7},
                                    PlantedBug{ReplicaMutant::kReadsBeforeApplied, "registers", 35},
                                    PlantedBug{ReplicaMutant::kReadsWithoutRound, "registers", 2},
                                    PlantedBug{ReplicaMutant::kAnswersForAnotherTerm, "durability", 107},
                                    PlantedBug{ReplicaMutant::kForgetsRequests, "registers", 39},
                                    PlantedBug{ReplicaMutant::kCutsUnflushed, "truncation", 2},
                                    PlantedBug{ReplicaMutant::kInstallKeepsRevision, "copies", 2},
                                    PlantedBug{ReplicaMutant::kInstallKeepsOldState, "copies", 260},
                                    PlantedBug{ReplicaMutant::kRestsBehind, "copies", 106},
                                    PlantedBug{ReplicaMutant::kForgetsRevision, "registers", 1}}) {
    planted_replica_mutant = planted.bug;
    std::string found = Trial(planted.seed).Run().wrong;
    uint64_t seed = 0;
    while (!absl::StartsWith(found, planted.found_by) && seed < 500) found = Trial(++seed).Run().wrong;
    planted_replica_mutant = ReplicaMutant::kNone;
    std::cout << "bug " << static_cast<int>(planted.bug) << ", seed " << (seed == 0 ? planted.seed : seed) << ": "
              << found << "\n";
    EXPECT_TRUE(absl::StartsWith(found, planted.found_by)) << "bug " << static_cast<int>(planted.bug);
  }
}
#endif

}  // namespace
}  // namespace troupe::sim
