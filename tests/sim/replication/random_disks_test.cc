// Random clusters on finite disks: no background work takes a disk's reserve, and every shard that fits is replicated.

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "gtest/gtest.h"
#include "tests/sim/harness/copies.h"
#include "tests/sim/replication/finite_cluster.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

// Random capacities, sizes, writes, outages and operators' commands.
class RandomTrial : FiniteCluster {
 public:
  RandomTrial(uint64_t seed, bool hides_free_space) : FiniteCluster(seed), random_(seed) {
    cluster.hides_free_space = hides_free_space;
    if (random_.PerMille(250)) cluster.max_log_bytes = 64 << 20;
    for (uint64_t& keys : keys_) keys = 1 + random_.Below(random_.PerMille(400) ? 70 : 12);
  }

  // Returns what went wrong with the disks, and what with progress. Both are empty if nothing did.
  std::pair<std::string, std::string> Outcome() {
    if (!Form({AnyCapacity(), AnyCapacity(), AnyCapacity()})) return {"", "the cluster does not form"};
    if (random_.PerMille(400)) Watch();
    for (ShardId shard = 0; shard < kFoundingShards; ++shard) Fill(shard, keys_[shard]);
    for (int round = 0; round < 5; ++round) {
      Disturb();
      for (int i = 0; i < 30; ++i) {
        const auto shard = static_cast<ShardId>(random_.Below(kFoundingShards));
        Write(shard, random_.Below(keys_[shard] * 3 / 2), /*deletes=*/random_.PerMille(150)).IgnoreError();
        RunFor(absl::Milliseconds(100));
      }
      if (random_.PerMille(150)) Burst(1 + static_cast<int>(random_.Below(40)));
      if (std::string wrong = CheckTolerance(); !wrong.empty()) return {space.finding(), std::move(wrong)};
    }
    if (!down_.empty()) cluster.Start(down_);
    std::string progress = CheckProgress();
    if (progress.empty()) progress = CheckTolerance();
    if (progress.empty()) progress = CheckRecovery();
    if (progress.empty()) progress = CheckSweep();
    if (progress.empty()) progress = moves.finding();
    if (const std::string key = progress.empty() ? LostKey() : ""; !key.empty()) progress = "lost: " + key;
    return {space.finding(), progress};
  }

 private:
  // From half of the data to three times as much.
  uint64_t AnyCapacity() {
    const uint64_t data = keys_[0] + keys_[1] + keys_[2];
    return 8 + data / 2 + random_.Below(data * 5 / 2);
  }

  std::string AnyNodeButTheFirst() { return absl::StrCat("n", 2 + random_.Below(cluster.disk_capacities.size() - 1)); }

  void Disturb() {
    const std::string other = AnyNodeButTheFirst();
    const auto shards = static_cast<uint32_t>(node().map().shards());
    const uint64_t choice = random_.Below(6);
    if (choice == 0 && cluster.disk_capacities.size() < 5) Add(AnyCapacity());
    if (choice == 1) SetShards(shards + 1 + static_cast<uint32_t>(random_.Below(3))).IgnoreError();
    if (choice == 2) SetShards(shards).IgnoreError();
    if (choice < 3) return;
    if (!down_.empty()) return cluster.Start(std::exchange(down_, ""));
    if (!Placed().balanced()) {
      // Some shard may have no quorum without this node, so it returns at once.
      cluster.Kill(other);
      return cluster.Start(other);
    }
    cluster.Kill(down_ = other);
    if (choice == 3) Wipe(other);
  }

  bool AllShardsServe() {
    const ShardMap map = node().map().shard_map();
    return std::ranges::all_of(map.shards(), [&](ShardId shard) {
      kv::v1::GetRequest request;
      for (int i = 0; i == 0 || map.ShardOf(request.key()) != shard; ++i) request.set_key(absl::StrCat("absent", i));
      return absl::IsNotFound(Call(node().kv(), &KvService::Get, request).status());
    });
  }

  // Sometimes takes `status` at its word that a node may fail.
  std::string CheckTolerance() {
    if (!down_.empty() || !random_.PerMille(300)) return "";
    const auto status = Call(node().cluster_service(), &ClusterService::GetStatus, {});
    if (!status.ok() || status->nodes_may_fail() == 0) return "";
    const std::string stopped = AnyNodeButTheFirst();
    cluster.Kill(stopped);
    // The shards must do without snapshot transfers.
    cluster.network().intercept = [](Lane lane, std::string& frame) {
      if (lane == Lane::kBulk) frame.clear();
    };
    const bool serves = Eventually([&] { return AllShardsServe(); }, absl::Seconds(5));
    cluster.network().intercept = nullptr;
    if (!serves) return absl::StrCat("a shard cannot do without ", stopped, "\n", Status());
    cluster.Start(stopped);
    return "";
  }

  std::string CheckSweep() {
    Eventually([&] { return StateWithoutOwner(cluster.disks()).empty(); });
    return StateWithoutOwner(cluster.disks());
  }

  // A node on which the shard would clearly fit, if its replica there is not in sync.
  std::string NodeWithSpaceFor(const cluster::v1::Shard& shard) {
    const auto id = static_cast<ShardId>(shard.id());
    uint64_t bytes = 0;
    for (const auto& [name, capacity] : cluster.disk_capacities) bytes = std::max(bytes, space.SizeOf(name, id).bytes);
    for (const auto& [name, capacity] : cluster.disk_capacities) {
      const auto in_sync = [&node = name](const auto& replica) { return replica.node() == node && replica.ready(); };
      if (std::ranges::any_of(shard.copy_states(), in_sync)) continue;
      // A node that was full accepts data again only with a quarter of its reserve to spare. Reports round sizes up.
      const auto needed = static_cast<int64_t>(PeakBytes(bytes) + kReserve / 4 + 2 * kKiB);
      if (space.SpareBytes(name) + static_cast<int64_t>(space.SizeOf(name, id).bytes) >= needed) return name;
    }
    return "";
  }

  std::string Stuck() {
    const cluster::v1::Placement placement = Placed();
    if (placement.balanced()) return "";
    const std::string status = Status();
    // Users' writes can exhaust so many disks that no quorum is left to move a replica. Nothing else may do that.
    const bool exhausted = absl::StrContains(status, "no writes at all") && absl::StrContains(status, "cannot commit");
    if (exhausted && space.finding().empty()) return "";
    const auto shards = Call(node().cluster_service(), &ClusterService::GetShardMap, {}).value().shards();
    for (const cluster::v1::Shard& shard : shards) {
      if (std::ranges::count(placement.under_replicated_shards(), shard.id()) == 0) continue;
      // With one replica lost and another one unable to catch up, there is no quorum to add a third.
      const std::string waits = absl::StrCat("an outdated replica of shard/", shard.id(), " waits for disk space");
      const std::string stalled = absl::StrCat("shard/", shard.id(), " on ", shard.leader(), " cannot commit");
      if (absl::StrContains(status, waits) && absl::StrContains(status, stalled)) continue;
      if (const std::string name = NodeWithSpaceFor(shard); !name.empty()) {
        return absl::StrCat("shard ", shard.id(), " is under-replicated, but fits ", name, "\n",
                            placement.DebugString());
      }
    }
    return absl::StrContains(status, "waits for disk space")
               ? ""
               : "status gives no reason\n" + status + placement.DebugString();
  }

  std::string CheckProgress() {
    std::string wrong;
    const auto has_settled = [&] {
      wrong = Stuck();
      if (wrong.empty() && !StaysPut(absl::Seconds(15))) wrong = "replicas keep moving\n" + Placed().DebugString();
      if (wrong.empty()) wrong = Stuck();
      return wrong.empty();
    };
    Eventually(has_settled, absl::Minutes(3));
    return wrong;
  }

  // The remedy that `status` gives always works.
  std::string CheckRecovery() {
    for (auto& [name, capacity] : cluster.disk_capacities) capacity += 2048 * kKiB;
    return Eventually([&] { return Placed().balanced(); }) ? "" : "larger disks do not help\n" + Status();
  }

  Random random_;
  uint64_t keys_[kFoundingShards] = {};
  std::string down_;
};

TEST(RandomDisksTest, NothingTakesTheReserveAndWhatFitsIsReplicated) {
  for (const uint64_t seed : SeedsToRun(12)) {
    const auto [disks, progress] = RandomTrial(seed, /*hides_free_space=*/false).Outcome();
    EXPECT_EQ(disks, "") << ReplayCommand(seed);
    EXPECT_EQ(progress, "") << ReplayCommand(seed);
  }
}

TEST(PlantedBlindnessTest, EachCheckFindsNodesThatDoNotKnowTheirFreeSpace) {
  bool background = false;
  bool history = false;
  bool stuck = false;
  for (uint64_t seed = 1; seed <= 200 && !(background && history && stuck); ++seed) {
    const auto [disks, progress] = RandomTrial(seed, /*hides_free_space=*/true).Outcome();
    background |= disks.starts_with("background");
    history |= disks.starts_with("history");
    stuck |= !progress.empty();
  }
  EXPECT_TRUE(background);
  EXPECT_TRUE(history);
  EXPECT_TRUE(stuck);
}

}  // namespace
}  // namespace troupe::sim
