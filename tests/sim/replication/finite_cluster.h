// A simulated cluster on finite disks, which the checkers of disk space and of moves watch.
#ifndef TROUPE_TESTS_SIM_REPLICATION_FINITE_CLUSTER_H_
#define TROUPE_TESTS_SIM_REPLICATION_FINITE_CLUSTER_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/sim/harness/move_checker.h"
#include "tests/sim/harness/sim_cluster.h"
#include "tests/sim/harness/space_checker.h"

namespace troupe::sim {

// All time passes through RunUntil, which checks the disks after each step.
class FiniteCluster {
 public:
  static constexpr uint64_t kKiB = 1024;
  static constexpr uint64_t kReserve = 32 * kKiB;
  static constexpr ShardId kFoundingShards = 3;
  static constexpr Duration kCallTimeout = absl::Seconds(3);

  explicit FiniteCluster(uint64_t seed) : cluster(seed) {
    cluster.shards = kFoundingShards;
    cluster.disk_reserve = {.bytes = kReserve, .percent = 0};
    cluster.snapshot_rate = 64 * kKiB;
    cluster.budget.snapshot_import_bytes = 8 * kKiB;
  }

  template <typename Condition>
  bool RunUntil(Duration limit, Condition done) {
    return cluster.simulator().RunUntil(
        [&] {
          space.Look();
          if (cluster.simulator().Now() >= next_look_) {
            next_look_ = cluster.simulator().Now() + absl::Milliseconds(100);
            LookAtMoves();
          }
          return done();
        },
        limit);
  }
  void RunFor(Duration duration) {
    RunUntil(duration, [] { return false; });
  }
  template <typename Condition>
  bool Eventually(Condition condition, Duration limit = absl::Minutes(2)) {
    const Instant deadline = cluster.simulator().Now() + limit;
    while (!condition()) {
      if (cluster.simulator().Now() > deadline) return false;
      RunFor(absl::Seconds(1));
    }
    return true;
  }

  // The node can hold so many KiB above its reserve.
  std::string Add(uint64_t kib) {
    std::string name = absl::StrCat("n", cluster.disk_capacities.size() + 1);
    Resize(name, kib);
    cluster.Start(name);
    return name;
  }
  void Resize(const std::string& node, uint64_t kib) { cluster.disk_capacities[node] = kReserve + kib * kKiB; }
  void Wipe(const std::string& node) {
    cluster.Kill(node);
    cluster.Replace(node);
    ++wipes_[node];
  }
  bool Form(const std::vector<uint64_t>& kib) {
    for (const uint64_t each : kib) Add(each);
    return RunUntil(absl::Minutes(1), [&] { return cluster.ready("n1"); }) &&
           Eventually([&] { return Placed().balanced(); });
  }

  // n1 is never stopped, and takes all calls.
  TroupeNode& node() { return *cluster.node("n1"); }
  template <typename Service, typename Request, typename Response>
  absl::StatusOr<Response> Call(Service& service, void (Service::*method)(const Request&, Duration, Done<Response>),
                                const Request& request) {
    std::optional<absl::StatusOr<Response>> response;
    (service.*method)(request, kCallTimeout, [&](absl::StatusOr<Response> answer) { response = std::move(answer); });
    RunUntil(absl::Minutes(1), [&] { return response.has_value(); });
    return response.value();
  }
  cluster::v1::Placement Placed() {
    return Call(node().placement_service(), &PlacementService::GetPlacement, {}).value_or(cluster::v1::Placement());
  }
  std::string Status() { return Call(node().cluster_service(), &ClusterService::GetStatus, {})->DebugString(); }
  absl::Status SetShards(uint32_t shards) {
    cluster::v1::ConfigurePlacementRequest request;
    request.set_shards(shards);
    return Call(node().placement_service(), &PlacementService::ConfigurePlacement, request).status();
  }
  // Starts the history of every shard, as a watch does.
  void Watch() {
    Router& router = node().kv().router();
    for (const ShardId shard : router.map().shards()) {
      router.Changes(shard, {}, kCallTimeout).Then([](const absl::StatusOr<ChangePage>&) {});
    }
    RunFor(absl::Milliseconds(200));
  }

  // A split spreads the keys of a founding shard over its children.
  static std::string KeyOf(ShardId shard, uint64_t number) {
    std::string key = absl::StrCat("k", number, "-");
    const size_t prefix = key.size();
    for (int i = 0; ShardMap::Founding(kFoundingShards).ShardOf(key) != shard; ++i) {
      key = absl::StrCat(key.substr(0, prefix), i);
    }
    return key;
  }
  // Writes 1 KiB, or deletes the key.
  absl::Status Write(ShardId shard, uint64_t number, bool deletes = false) {
    const std::string key = KeyOf(shard, number);
    std::optional<std::string> value;
    if (!deletes) value = absl::StrCat(++writes_, std::string(kKiB - 16, 'v'));
    std::optional<absl::Status> status;
    node().kv().router().Write(OneWrite({key, value}), kCallTimeout).Then([&](const auto& outcome) {
      status = outcome.status();
    });
    RunUntil(absl::Minutes(1), [&] { return status.has_value(); });
    if (status->ok()) possible_[key].clear();
    if (!status->ok() && !possible_.contains(key)) possible_[key].insert("<NOT_FOUND>");
    if (!absl::IsResourceExhausted(*status)) possible_[key].insert(value.value_or("<NOT_FOUND>"));
    return *status;
  }
  // At 20 KiB a second.
  bool Fill(ShardId shard, uint64_t kib, bool deletes = false) {
    for (uint64_t i = 0; i < kib; ++i) {
      if (!Write(shard, i, deletes).ok()) return false;
      RunFor(absl::Milliseconds(50));
    }
    return true;
  }
  // Sends so many new values of 1 KiB at once, and returns how many were accepted.
  int Burst(int writes) {
    int answered = 0, accepted = 0;
    for (int i = 0; i < writes; ++i) {
      const WriteKeys write = OneWrite({absl::StrCat("burst", ++writes_), std::string(kKiB - 16, 'v')});
      node().kv().router().Write(write, kCallTimeout).Then([&](const auto& outcome) {
        ++answered;
        accepted += outcome.ok();
      });
    }
    RunUntil(absl::Minutes(1), [&] { return answered == writes; });
    return accepted;
  }
  // The first key without its last acknowledged value, if any.
  std::string LostKey() {
    for (const auto& [key, values] : possible_) {
      if (!values.contains(cluster.Get("n1", key))) return key;
    }
    return "";
  }
  bool Holds(const std::string& name, ShardId shard) {
    const ClusterMap map = node().map();
    return std::ranges::any_of(map.groups.at(shard).members,
                               [&](auto id) { return map.Find(NodeOf(id))->name == name; });
  }
  size_t StatesOn(const std::string& name) { return cluster.disks_by_node().at(name)->states->now().states.size(); }
  // Whether no replica moves for so long.
  bool StaysPut(Duration duration) {
    const auto groups = node().map().groups;
    RunFor(duration);
    return std::ranges::equal(groups, node().map().groups, [](const auto& before, const auto& after) {
      return before.first == after.first && before.second.epoch == after.second.epoch;
    });
  }

  SimCluster cluster;
  SpaceChecker space{cluster};
  MoveChecker moves;

 private:
  // To the checker, a wiped disk must be another one, and not one that has erased its replicas.
  void LookAtMoves() {
    DisksByNode disks;
    for (const auto& [name, disk] : cluster.disks_by_node()) disks[absl::StrCat(name, "/", wipes_[name])] = disk;
    moves.Look(disks);
  }

  std::map<std::string, int> wipes_;
  Instant next_look_;
  uint64_t writes_ = 0;
  std::map<std::string, std::set<std::string>> possible_;  // a write that failed may have taken effect
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_REPLICATION_FINITE_CLUSTER_H_
