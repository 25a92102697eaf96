// Measures how soon there is a leader again after faults of every kind have healed, on a virtual clock. A failure names
// its seed; TROUPE_SEED=N runs that seed alone, TROUPE_SEEDS=N runs N seeds of each mix.
#include <algorithm>
#include <iostream>
#include <optional>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "tests/raft/timed_cluster.h"
#include "tests/raft/timed_faults.h"
#include "tools/test_seeds.h"

namespace troupe::raft {
namespace {

constexpr Micros kMilli = 1'000;

Micros Percentile(std::vector<Micros> values, size_t percent) {
  if (values.empty()) return INT64_MAX;
  const size_t at = std::min(values.size() - 1, values.size() * percent / 100);
  std::nth_element(values.begin(), values.begin() + static_cast<std::ptrdiff_t>(at), values.end());
  return values[at];
}

// Leaders after healing.

class HealTest : public testing::TestWithParam<FaultMix> {};

struct Recovery {
  Micros leader = 0;     // from the healing to a leader
  Micros converged = 0;  // from the leader to convergence
  uint64_t seed = 0;
};

// Returns nullopt, after reporting a failure, if the recovery took too long or a property was violated.
std::optional<Recovery> Recover(const FaultMix& mix, uint64_t seed, Coverage& coverage) {
  TimedShape shape{.voters = mix.voters, .replicas = mix.voters + (mix.operators ? 1 : 0), .kept_entries = 20};
  shape.seed = seed;
  const std::string replay = std::string(mix.name) + ", " + ReplayCommand(seed);
  try {
    TimedCluster cluster(shape);
    Faults faults(cluster, mix, seed);
    cluster.StartLoad(7 * kMilli);
    cluster.StartReads(11 * kMilli);
    faults.Run(20 * cluster.election_timeout());
    faults.Heal();
    const Micros healed = cluster.now();
    const Micros most = 10 * cluster.election_timeout();
    if (!cluster.RunUntil([&] { return cluster.SettledLeader() != 0; }, most)) {
      ADD_FAILURE() << "no leader 10 election timeouts after healing: " << replay;
      return std::nullopt;
    }
    const Micros elected = cluster.now();
    cluster.StopLoad();
    if (!cluster.RunUntil([&] { return cluster.Converged(); }, most)) {
      ADD_FAILURE() << "not all have everything 10 election timeouts after that: " << replay;
      return std::nullopt;
    }
    coverage += cluster.coverage();
    return Recovery{elected - healed, cluster.now() - elected, seed};
  } catch (const Violation& violation) {
    ADD_FAILURE() << violation.property << ": " << violation.detail << ": " << replay;
    return std::nullopt;
  }
}

TEST_P(HealTest, ALeaderIsThereWithinTenElectionTimeoutsAndAllCatchUp) {
  const std::vector<uint64_t> seeds = SeedsToRun(1000 / kFewerSeeds);
  std::vector<Micros> leader;
  std::vector<Micros> converged;
  Recovery slowest;
  Coverage coverage;
  for (const uint64_t seed : seeds) {
    const std::optional<Recovery> recovery = Recover(GetParam(), seed, coverage);
    if (!recovery.has_value()) continue;
    leader.push_back(recovery->leader);
    converged.push_back(recovery->converged);
    if (recovery->leader >= slowest.leader) slowest = *recovery;
  }
  std::cout << "  leader after " << Percentile(leader, 50) / kMilli << " ms, p99 " << Percentile(leader, 99) / kMilli
            << ", max " << slowest.leader / kMilli << " (seed " << slowest.seed << "); all caught up "
            << Percentile(converged, 50) / kMilli << " ms later, max " << Percentile(converged, 100) / kMilli << "; "
            << coverage.leaders << " leaders, " << coverage.committed << " entries, " << coverage.reads << " reads, "
            << coverage.changes << " changes, " << coverage.snapshots << " snapshots, " << coverage.restarts
            << " starts\n";
  if (ReplaysOneSeed()) return;
  EXPECT_LE(Percentile(leader, 99), 4 * 100 * kMilli) << "far fewer than ten, as a rule";
  // Otherwise nothing went wrong from which the cluster had to heal.
  EXPECT_GT(coverage.leaders, seeds.size() + seeds.size() / 4);
  EXPECT_GT(coverage.committed, 20 * seeds.size());
  EXPECT_GT(slowest.leader, 0);
}

INSTANTIATE_TEST_SUITE_P(
    Mixes, HealTest,
    testing::Values(
        FaultMix{.name = "BadLinks", .bad_links = true}, FaultMix{.name = "Cuts", .cuts = true},
        FaultMix{.name = "Crashes", .crashes = true, .slow_disks = true},
        FaultMix{.name = "MembershipChanges", .cuts = true, .crashes = true, .operators = true},
        FaultMix{
            .name = "All", .bad_links = true, .cuts = true, .crashes = true, .slow_disks = true, .operators = true},
        FaultMix{.name = "AllOfFive",
                 .voters = 5,
                 .bad_links = true,
                 .cuts = true,
                 .crashes = true,
                 .slow_disks = true,
                 .operators = true}),
    [](const auto& info) { return info.param.name; });

}  // namespace
}  // namespace troupe::raft
