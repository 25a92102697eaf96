// Random long losses of quorum, staggered restarts and lost volumes, mixed with crashes, pauses and partitions. No
// acknowledged write may be lost, no key may expire early, and the cluster must recover.
#include <algorithm>
#include <iostream>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/storage/restore.h"
#include "tests/sim/harness/copies.h"
#include "tests/sim/harness/plan.h"
#include "tests/sim/harness/register_checker.h"
#include "tests/sim/harness/sim_cluster.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

constexpr const char* kNodes[] = {"n1", "n2", "n3"};
constexpr int kKeys = 100;
constexpr int kTtlKeys = 150;
constexpr Duration kRecovery = absl::Seconds(60);

// What the runs exercised.
struct Coverage {
  size_t acknowledged = 0;
  size_t ttl_reads = 0;
  size_t snapshots = 0;
  size_t splits = 0;
  size_t volumes_needed = 0;
};

// Whether, by the log on `witness`, some group has no quorum without its replica on `volume`.
bool NeededForQuorum(const MemoryDisk& volume, const MemoryDisk& witness) {
  const auto& replicas = volume.logs->now().logs;
  return std::ranges::any_of(witness.logs->now().logs, [&](const auto& group) {
    const auto& [shard, log] = group;
    const raft::Configuration members = MembersOf({.start = log.copy.start, .entries = log.entries});
    return replicas.contains(shard) && members.voters.size() < 3 && members.IsVoter(replicas.at(shard).copy.replica);
  });
}

class OutageTrial {
 public:
  OutageTrial(uint64_t seed, Coverage& coverage) : seed_(seed), cluster_(seed), coverage_(coverage) {
    cluster_.network().model().loss = seed % 3 * 50;
    cluster_.slow_disks = true;
    cluster_.snapshot_rate = 8 << 10;  // transfers take seconds, and several pieces
  }

  void Run() {
    PlanShape shape{.nodes = 3,
                    .requests = 500,
                    .keys = kKeys,
                    .length = absl::Seconds(80),
                    .crashes = 2,
                    .cuts = 1,
                    .freezes = 1,
                    .quorum_losses = 1,
                    .staggered_restarts = 1,
                    .wipes = static_cast<int>(seed_ / 6 % 3),
                    .ttl_keys = kTtlKeys};
    cluster_.Start("n1");
    ForEachKey("set", "key", kKeys, {std::string(100, 'v')});
    if (seed_ % 2 == 0) {
      ASSERT_TRUE(AwaitHealth());
    } else {
      shape.first_wipe = absl::Seconds(5);  // while the cluster grows
    }
    cluster_.SplitAtRandom(shape.length);
    Play(DrawPlan(cluster_.simulator().StreamFor("plan"), shape));
    coverage_.splits += cluster_.splits();
    ASSERT_TRUE(AwaitHealth() || (RemountNeededVolume() && AwaitHealth())) << "the cluster does not recover";
    ASSERT_EQ(cluster_.FinishSplits(), "");

    cluster_.simulator().RunFor(absl::Seconds(22));  // the longest TTL
    for (const Operation& read : ForEachKey("get", "key", kKeys)) {
      ASSERT_TRUE(read.status.ok() || absl::IsNotFound(read.status)) << read.status;
    }
    for (const Operation& read : ForEachKey("exists", "ttl", kTtlKeys)) {
      ASSERT_TRUE(absl::IsNotFound(read.status)) << read.line.arguments[0] << " does not expire: " << read.status;
    }
    ASSERT_EQ(CheckRegisters(history_), absl::OkStatus());
    CheckNoEarlyExpiry();
    ASSERT_TRUE(AwaitHealth());
    if (cluster_.splits() > 0) return;  // children would count as snapshots
    for (const char* node : kNodes) coverage_.snapshots += cluster_.snapshots(node);
  }

 private:
  std::vector<Operation> Play(const Plan& plan) {
    std::vector<Operation> operations = cluster_.Run(plan);
    for (const Operation& operation : operations) {
      coverage_.acknowledged += operation.status.ok();
      history_.push_back(operation);
    }
    return operations;
  }

  std::vector<Operation> ForEachKey(const char* verb, const char* prefix, int keys,
                                    const std::optional<std::string>& value = {}) {
    Plan plan;
    for (int i = 0; i < keys; ++i) {
      plan.push_back({absl::Milliseconds(500 + 10 * i), "n1", verb, {absl::StrCat(prefix, i)}});
      if (value.has_value()) plan.back().arguments.push_back(*value);
    }
    return Play(plan);
  }

  void CheckNoEarlyExpiry() {
    std::map<std::string, const Operation*> writes;
    for (const Operation& operation : history_) {
      if (operation.cut_off) continue;
      const std::string& key = operation.line.arguments[0];
      if (operation.line.verb == "set-ttl" && operation.status.ok()) writes[key] = &operation;
      if (operation.line.verb != "exists" || !writes.contains(key)) continue;
      const Operation& write = *writes[key];
      if (operation.called <= write.returned || operation.returned >= write.called + DurationOf(write.line)) continue;
      coverage_.ttl_reads += operation.status.ok();
      ASSERT_FALSE(absl::IsNotFound(operation.status)) << key << " expired early";
    }
  }

  // Restarts nodes until there are three equal replicas of everything. Like an operator, discards a volume when the
  // node says that it has been replaced.
  bool AwaitHealth() {
    Simulator& simulator = cluster_.simulator();
    for (const Instant deadline = simulator.Now() + kRecovery; simulator.Now() < deadline;) {
      for (const char* node : kNodes) cluster_.Start(node);
      simulator.RunFor(absl::Milliseconds(500));
      for (const char* node : kNodes) {
        if (absl::StrContains(cluster_.refused(node), "that of a former")) cluster_.Replace(node);
      }
      const bool ready = std::ranges::all_of(kNodes, [&](const char* node) { return cluster_.ready(node); });
      if (ready && cluster_.NodesMayFail("n1") == 1 && DifferenceOfCopies(cluster_.disks()).empty()) return true;
    }
    return false;
  }

  // A group with fewer than three voters needs each of them.
  bool RemountNeededVolume() {
    for (const char* node : kNodes) {
      const std::vector<const MemoryDisk*> volumes = cluster_.detached(node);
      for (size_t i = 0; i < volumes.size(); ++i) {
        std::vector<const MemoryDisk*> witnesses = cluster_.disks();
        witnesses.push_back(volumes[i]);
        if (std::ranges::none_of(witnesses, [&](auto* each) { return NeededForQuorum(*volumes[i], *each); })) continue;
        cluster_.Remount(node, i);
        ++coverage_.volumes_needed;
        return true;
      }
    }
    return false;
  }

  const uint64_t seed_;
  SimCluster cluster_;
  Coverage& coverage_;
  std::vector<Operation> history_;
};

TEST(OutagesTest, NoWriteIsLostAndNoKeyExpiresEarly) {
  constexpr uint64_t kDefaultSeeds = 18;
  const std::vector<uint64_t> seeds = SeedsToRun(kDefaultSeeds);
  const uint64_t count = seeds.size();
  Coverage coverage;
  for (const uint64_t seed : seeds) {
    SCOPED_TRACE(ReplayCommand(seed));
    OutageTrial(seed, coverage).Run();
  }
  std::cout << count << " seeds, " << coverage.acknowledged << " operations, " << coverage.ttl_reads
            << " reads just before an expiry, " << coverage.snapshots << " snapshots, " << coverage.volumes_needed
            << " volumes that had to return, " << coverage.splits << " splits\n";
  if (count < kDefaultSeeds) return;
  EXPECT_GT(coverage.acknowledged, 200 * count);
  EXPECT_GT(coverage.ttl_reads, 10 * count);
  EXPECT_GT(coverage.splits, count / 2);
  EXPECT_GT(coverage.snapshots, count);
}

}  // namespace
}  // namespace troupe::sim
