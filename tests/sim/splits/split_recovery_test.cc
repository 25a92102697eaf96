// A cluster loses its quorum at each stage of a split, and is recovered from the survivors' disks.
#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/recovery/log_rewrite.h"
#include "kvstore/recovery/state_survey.h"
#include "kvstore/store/raise_revision.h"
#include "tests/sim/harness/sim_cluster.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

// How far the first survivor has got. With kMissed, it was down for all splits, and has just heard of them.
enum class StageAtOutage { kCopying, kSealLogged, kSealed, kHalvesComplete, kDivided, kPublished, kMissed };
enum class WhatSurvives { kOneNode, kQuorum, kStatesOfOneNode };

// The nodes' names make their IDs hexadecimal, as reports need them. Splits are ordered without SimCluster, whose
// checks do not expect a seal to be undone.
class SplitRecoveryTrial {
 public:
  SplitRecoveryTrial(uint64_t seed, WhatSurvives survives) : survives_(survives), random_(seed), cluster_(seed) {
    cluster_.shards = 1;
    cluster_.joins_any_node = true;
    // Logs that were never truncated are replayed from their beginning.
    if (random_.PerMille(500)) cluster_.max_log_bytes = 1 << 20;
    survivors_ = {random_.PerMille(500) ? "a1" : "a2"};
    if (survives == WhatSurvives::kQuorum) survivors_.emplace_back("a3");
  }

  void Run(StageAtOutage stage) {
    ASSERT_NO_FATAL_FAILURE(Fill());
    ASSERT_NO_FATAL_FAILURE(SplitUntil(stage));
    ASSERT_NO_FATAL_FAILURE(Recover());
    ASSERT_NO_FATAL_FAILURE(Restart());
    CheckKeys();
  }
  const recovery::Plan& plan() const { return plan_; }

 private:
  static constexpr int kWanted = 4;
  static constexpr int kEarlyKeys = 40;
  static constexpr const char* kNodes[] = {"a1", "a2", "a3"};

  template <typename Condition>
  bool RunUntil(Condition condition) {
    cluster_.simulator().RunUntil(condition, absl::Minutes(2));
    return condition();
  }
  bool AwaitThreeReplicas(const std::string& node) {
    for (int second = 0; second < 120; ++second) {
      cluster_.simulator().RunFor(absl::Seconds(1));
      if (cluster_.ready(node) && cluster_.NodesMayFail(node) == 1) return true;
    }
    return false;
  }
  const MemoryDisk& DiskOf(const std::string& node) const { return *cluster_.disks_by_node().at(node); }
  int Published(const std::string& node) { return cluster_.node(node)->kv().router().routes().shared_map()->shards(); }

  void Fill() {
    for (const char* node : kNodes) cluster_.SimMachines::Start(node);
    ASSERT_TRUE(AwaitThreeReplicas("a3"));
    for (int i = 0; i < kEarlyKeys; ++i) ASSERT_TRUE(cluster_.Set("a3", absl::StrCat("early/", i), "v").ok());
    cluster_.simulator().RunFor(absl::Seconds(2));
    for (const char* node : kNodes) ASSERT_TRUE(cluster_.open_disk(node).states.Flush().ok());
  }

  void KeepWriting() {
    if (!writing_) return;
    const std::string key = absl::StrCat("late/", random_.Next());
    cluster_.node("a3")
        ->kv()
        .router()
        .Write(OneWrite({.key = key, .value = "v"}), absl::Seconds(5))
        .Then([this, key](const absl::StatusOr<std::vector<WriteOutcome>>& written) {
          if (written.ok()) acknowledged_.push_back(key);
        });
    Simulator& simulator = cluster_.simulator();
    simulator.At(simulator.Now() + absl::Milliseconds(10), /*node=*/0, Simulator::Kind::kEvent,
                 [this] { KeepWriting(); });
  }

  void OrderSplits(const std::string& node) {
    cluster::v1::ConfigurePlacementRequest request;
    request.set_shards(kWanted);
    cluster_.node(node)->placement_service().ConfigurePlacement(request, absl::Seconds(30), [](const auto&) {});
  }

  bool HasReached(StageAtOutage stage, const MemoryDisk& disk) {
    const auto any_state = [&](auto matches) {
      return std::ranges::any_of(disk.states->now().states,
                                 [&](const auto& each) { return matches(each.second.applied); });
    };
    MemoryLogStore logs(disk.logs);
    switch (stage) {
      case StageAtOutage::kCopying:
        return any_state([](const auto& applied) { return !applied.has_value(); });
      case StageAtOutage::kSealLogged: {
        const StoredLog log = logs.Load(0).value_or(StoredLog());
        return std::ranges::any_of(log.entries, recovery::IsSealEntry);
      }
      case StageAtOutage::kSealed:
        return any_state([](const auto& applied) { return applied.has_value() && applied->sealed.has_value(); });
      case StageAtOutage::kHalvesComplete:
        return any_state([](const auto& applied) { return applied.has_value() && applied->shard != 0; });
      case StageAtOutage::kDivided:
      case StageAtOutage::kMissed:
        return logs.Copies().upper_bound(0)->first != kMapShard;
      case StageAtOutage::kPublished:
        return Published(survivors_[0]) > 1;
    }
    return false;
  }

  void SplitUntil(StageAtOutage stage) {
    const std::string& first = survivors_[0];
    if (stage == StageAtOutage::kMissed) cluster_.Kill(first);
    KeepWriting();
    OrderSplits("a3");
    if (stage == StageAtOutage::kMissed) {
      ASSERT_TRUE(RunUntil([&] { return Published("a3") == kWanted; }));
      cluster_.SimMachines::Start(first);
    }
    const MemoryDisk& disk = DiskOf(first);
    // A replica that lags may skip a stage.
    ASSERT_TRUE(RunUntil([&] {
      return HasReached(stage, disk) || (stage < StageAtOutage::kDivided && HasReached(StageAtOutage::kDivided, disk));
    }));
    if (random_.PerMille(500)) cluster_.simulator().RunFor(absl::Microseconds(random_.Below(5000)));
    if (random_.PerMille(500)) {
      ASSERT_TRUE(MemoryStateStore(disk.states).Flush().ok());
    }
    writing_ = false;
    for (const char* node : kNodes) cluster_.Kill(node);
  }

  recovery::RecoveryReport Inspect(const std::string& node) {
    recovery::RecoveryReport report;
    report.set_cluster_id(std::string(32, 'c'));
    report.set_node_id(node + std::string(30, '0'));
    report.set_node_name(node);
    report.set_format(kNewestClusterVersion);
    MemoryLogStore logs(DiskOf(node).logs);
    MemoryStateStore states(DiskOf(node).states);
    if (survives_ == WhatSurvives::kStatesOfOneNode) {
      *DiskOf(node).logs = MemoryLogDisk();
      report.set_log_damage("lost");
      EXPECT_EQ(recovery::SurveyStates(states, report), absl::OkStatus());
    } else {
      EXPECT_EQ(recovery::ReportLogs(logs, report), absl::OkStatus());
      EXPECT_EQ(recovery::ReportStates(logs, &states, report), absl::OkStatus());
    }
    return report;
  }

  void Recover() {
    std::vector<recovery::RecoveryReport> reports(survivors_.size());
    std::ranges::transform(survivors_, reports.begin(), [this](const std::string& node) { return Inspect(node); });
    const absl::StatusOr<recovery::Plan> plan = recovery::PlanRecovery(reports, {});
    ASSERT_EQ(plan.status(), absl::OkStatus());
    plan_ = *plan;
    ASSERT_EQ(recovery::CheckPlan(plan_), absl::OkStatus());
    ASSERT_FALSE(recovery::LosesShards(plan_)) << plan_.DebugString();
    for (const recovery::RecoveryReport& report : reports) {
      MemoryDisk disk = DiskOf(report.node_name());
      MemoryLogStore logs(disk.logs);
      MemoryStateStore states(disk.states);
      // The first attempt is interrupted, and the last finds nothing to do.
      for (int attempt = 0; attempt < 3; ++attempt) {
        const auto rewritten = recovery::RewriteStates(plan_, report, logs, states);
        ASSERT_EQ(rewritten.status(), absl::OkStatus());
        if (attempt > 0) {
          ASSERT_EQ(recovery::RewriteLogs(plan_, report, logs, *rewritten), absl::OkStatus());
        }
        disk.Crash(random_);
      }
    }
  }

  // New nodes get replicas, and the splits finish.
  void Restart() {
    const std::string& first = survivors_[0];
    for (const std::string& node : survivors_) cluster_.SimMachines::Start(node);
    for (size_t i = survivors_.size(); i < 3; ++i) cluster_.SimMachines::Start(absl::StrCat("b", i));
    ASSERT_TRUE(AwaitThreeReplicas(first));
    // The survivors' map may be from before the order.
    if (DecodeSavedMap(plan_.saved_map())->wanted_shards < kWanted) OrderSplits(first);
    ASSERT_TRUE(RunUntil([&] { return Published(first) == kWanted; }));
    ASSERT_TRUE(AwaitThreeReplicas(first));
    cluster_.Kill(first);
  }

  void CheckKeys() {
    for (int i = 0; i < kEarlyKeys; ++i) {
      const std::string key = absl::StrCat("early/", i);
      ASSERT_EQ(cluster_.Get("b2", key), "v") << key;
      EXPECT_GT(cluster_.Set("b2", key, "w").value().version(), plan_.highest_revision() + kRevisionGap) << key;
    }
    const ShardMap shards = DecodeSavedMap(plan_.saved_map())->shard_map();
    for (const std::string& key : acknowledged_) {
      const bool complete =
          plan_.shards(shards.PositionOf(shards.ShardOf(key))).outcome() == recovery::Plan::OUTCOME_COMPLETE;
      if (!complete && survives_ != WhatSurvives::kQuorum) continue;
      ASSERT_EQ(cluster_.Get("b2", key), "v") << key;
    }
  }

  const WhatSurvives survives_;
  Random random_;
  std::vector<std::string> survivors_;
  bool writing_ = true;
  std::vector<std::string> acknowledged_;
  recovery::Plan plan_;
  SimCluster cluster_;
};

void RecoverAtEachStage(WhatSurvives survives) {
  for (const uint64_t seed : SeedsToRun(14)) {
    SCOPED_TRACE(ReplayCommand(seed));
    SplitRecoveryTrial trial(seed, survives);
    ASSERT_NO_FATAL_FAILURE(
        trial.Run(static_cast<StageAtOutage>(seed % (static_cast<int>(StageAtOutage::kMissed) + 1))));
  }
}

TEST(SplitRecoveryTest, OneNodeKeepsAllKeysFromBeforeTheSplit) { RecoverAtEachStage(WhatSurvives::kOneNode); }
TEST(SplitRecoveryTest, AQuorumKeepsEveryAcknowledgedWrite) { RecoverAtEachStage(WhatSurvives::kQuorum); }
TEST(SplitRecoveryTest, StatesWithoutALogKeepAllFlushedKeys) { RecoverAtEachStage(WhatSurvives::kStatesOfOneNode); }

TEST(SplitRecoveryTest, TheStagesLeadToUnsealingAndToDividing) {
  const auto some_plan = [](StageAtOutage stage, bool (*matches)(const recovery::Plan&)) {
    for (uint64_t seed = 1; seed <= 20; ++seed) {
      SplitRecoveryTrial trial(seed, WhatSurvives::kOneNode);
      trial.Run(stage);
      if (HasFatalFailure() || matches(trial.plan())) return true;
    }
    return false;
  };
  EXPECT_TRUE(some_plan(StageAtOutage::kSealed, [](const recovery::Plan& plan) { return plan.shards(0).unseal(); }));
  EXPECT_TRUE(some_plan(StageAtOutage::kMissed, recovery::UsesAncestors));
}

}  // namespace
}  // namespace troupe::sim
