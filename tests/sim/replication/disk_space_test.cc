// Clusters on finite disks, with shards of unequal sizes: single cases, and random ones that check the whole kind.

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/harness/move_checker.h"
#include "tests/sim/harness/sim_cluster.h"
#include "tests/sim/harness/space_checker.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

using cluster::v1::ConfigurePlacementRequest;
using cluster::v1::SpaceWait;
using testing::HasSubstr;

constexpr uint64_t kKiB = 1024;
constexpr uint64_t kReserve = 32 * kKiB;
constexpr ShardId kFoundingShards = 3;
constexpr Duration kCallTimeout = absl::Seconds(3);

// All time passes through RunUntil, which checks the disks after each step.
class FiniteCluster {
 public:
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
    ConfigurePlacementRequest request;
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

  // Writes 1 KiB, or deletes the key. A split spreads the keys of a founding shard over its children.
  absl::Status Write(ShardId shard, uint64_t number, bool deletes = false) {
    std::string key = absl::StrCat("k", number, "-");
    const size_t prefix = key.size();
    for (int i = 0; ShardMap::Founding(kFoundingShards).ShardOf(key) != shard; ++i) {
      key = absl::StrCat(key.substr(0, prefix), i);
    }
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

class FiniteDisksTest : public testing::Test, protected FiniteCluster {
 protected:
  FiniteDisksTest() : FiniteCluster(/*seed=*/1) {}
  void TearDown() override {
    EXPECT_EQ(space.finding(), "");
    EXPECT_EQ(moves.finding(), "");
    EXPECT_EQ(LostKey(), "");
  }
  void ExpectBalance() {
    ASSERT_TRUE(Eventually([&] { return Placed().balanced(); })) << Status();
  }
  void ExpectStatus(const std::string& text) {
    ASSERT_TRUE(Eventually([&] { return absl::StrContains(Status(), text); })) << Status();
  }
  // n3 holds 120 KiB with 30 to spare, and is down.
  void StopANodeThatIsTight() {
    ASSERT_TRUE(Form({900, 900, 150}));
    for (ShardId shard = 0; shard < kFoundingShards; ++shard) ASSERT_TRUE(Fill(shard, 40));
    RunFor(absl::Seconds(2));
    cluster.Kill("n3");
  }
};

TEST_F(FiniteDisksTest, NoReplicaMovesToADiskThatCannotHoldIt) {
  ASSERT_TRUE(Form({900, 900, 900}));
  ASSERT_TRUE(Fill(0, 80));
  Add(70);
  ASSERT_TRUE(Eventually([&] { return Holds("n4", 1) && Holds("n4", 2) && Placed().balanced(); }));
  EXPECT_TRUE(StaysPut(absl::Minutes(1)));
  EXPECT_FALSE(Holds("n4", 0));
}

TEST_F(FiniteDisksTest, AReplacementThatIsTooSmallIsNamedAndFilledOnceItHasGrown) {
  ASSERT_TRUE(Form({900, 900, 900}));
  ASSERT_TRUE(Fill(0, 80));
  Resize("n3", 70);
  Wipe("n3");
  cluster.Start("n3");
  ExpectStatus("a new replica of shard/0 waits for disk space: n3 needs");
  const SpaceWait wait = Placed().space_waits(0);
  EXPECT_NEAR(static_cast<double>(wait.missing_bytes()), 30.0 * kKiB, 4.0 * kKiB);
  Resize("n3", 70 + wait.missing_bytes() / kKiB + 1);
  ExpectBalance();
}

TEST_F(FiniteDisksTest, TheLargestReplicaLeavesFullDisksAndWritesResume) {
  ASSERT_TRUE(Form({100, 100, 100}));
  ASSERT_FALSE(Fill(2, 200));
  ExpectStatus("is that of shard/2");
  Add(900);
  Add(900);
  ASSERT_TRUE(Eventually([&] { return Holds("n4", 2) && Holds("n5", 2) && Write(2, 0).ok(); })) << Status();
}

TEST_F(FiniteDisksTest, AReturningNodeDropsOutdatedDataToCatchUp) {
  StopANodeThatIsTight();
  for (ShardId shard = 0; shard < kFoundingShards; ++shard) ASSERT_TRUE(Fill(shard, 40));
  cluster.Start("n3");
  ExpectBalance();
  cluster.Kill("n2");
  EXPECT_TRUE(Eventually([&] { return Write(0, 0).ok(); }));
  cluster.Start("n2");
  ExpectBalance();
}

TEST_F(FiniteDisksTest, AReplicaThatLacksAFewLargeEntriesIsNotInSync) {
  cluster.max_log_bytes = 64 << 20;
  ASSERT_TRUE(Form({90'000, 90'000, 900}));
  cluster.Kill("n3");
  RunFor(absl::Seconds(2));
  for (int i = 0; i < 4; ++i) {
    std::optional<absl::Status> status;
    const auto write = OneWrite({"large", std::string(900 * kKiB, 'v')});
    node().kv().router().Write(write, kCallTimeout).Then([&](const auto& outcome) { status = outcome.status(); });
    ASSERT_TRUE(RunUntil(absl::Minutes(1), [&] { return status.has_value(); }));
    ASSERT_TRUE(status->ok()) << *status;
  }
  cluster.Start("n3");
  RunFor(absl::Seconds(5));
  EXPECT_EQ(Placed().under_replicated_shards_size(), 1);
  Resize("n3", 90'000);
  EXPECT_TRUE(Eventually([&] { return Placed().balanced(); })) << Status();
}

TEST_F(FiniteDisksTest, AReplicaWithoutItsDataKeepsItsTermAndLogThroughACrash) {
  StopANodeThatIsTight();
  ASSERT_TRUE(Fill(0, 40));
  const auto log = [&] { return cluster.disks_by_node().at("n3")->logs->now().logs.at(0); };
  const StoredLog before = log();
  cluster.Start("n3");
  ASSERT_TRUE(RunUntil(absl::Minutes(1), [&] { return space.SizeOf("n3", 0).bytes == 0; }));
  ASSERT_TRUE(cluster.open_disk("n3").states.Flush().ok());
  cluster.Kill("n3");
  EXPECT_EQ(log().copy, before.copy);
  EXPECT_GE(log().hard_state.term, before.hard_state.term);
  EXPECT_GE(log().entries.size(), before.entries.size());
  cluster.Start("n3");
  ExpectBalance();
}

TEST_F(FiniteDisksTest, OutdatedDataStaysIfDroppingItWouldNotHelp) {
  StopANodeThatIsTight();
  ASSERT_TRUE(Fill(0, 160));
  cluster.Start("n3");
  ExpectStatus("an outdated replica of shard/0 waits for disk space: n3 needs");
  RunFor(absl::Minutes(1));
  EXPECT_GT(space.SizeOf("n3", 0).bytes, 39 * kKiB);
  Add(900);
  ExpectBalance();
}

TEST_F(FiniteDisksTest, EntriesThatANewLeaderHasNotCommittedOutdateNobody) {
  ASSERT_TRUE(Form({900, 900, 900}));
  for (ShardId shard = 0; shard < kFoundingShards; ++shard) ASSERT_TRUE(Fill(shard, 40));
  cluster.disk_capacities["n3"] = 125 * kKiB;  // it can append nothing
  RunFor(absl::Seconds(5));
  cluster.Kill("n2");
  RunFor(absl::Minutes(1));
  for (ShardId shard = 0; shard < kFoundingShards; ++shard) EXPECT_GT(space.SizeOf("n3", shard).bytes, 39 * kKiB);
  Resize("n3", 900);
  for (ShardId shard = 0; shard < kFoundingShards; ++shard) {
    EXPECT_TRUE(Eventually([&] { return Write(shard, 0).ok(); }, absl::Seconds(30)));
  }
}

TEST_F(FiniteDisksTest, AReplicaThatTheQuorumNeedsMayUseTheReserve) {
  ASSERT_TRUE(Form({900, 900, 900}));
  cluster.Kill("n3");
  ASSERT_TRUE(Fill(0, 14));
  Resize("n3", 0);
  cluster.Kill("n2");
  cluster.Start("n3");
  EXPECT_TRUE(Eventually([&] { return Write(0, 0, /*deletes=*/true).ok(); }));
}

TEST_F(FiniteDisksTest, AReturningNodeKeepsItsReserveWhileTheOthersAreAQuorum) {
  ASSERT_TRUE(Form({900, 900, 900}));
  cluster.Kill("n3");
  for (ShardId shard = 0; shard < kFoundingShards; ++shard) ASSERT_TRUE(Fill(shard, 14));
  Resize("n3", 4);
  // The order in which the first heartbeats and Raft messages arrive differs from start to start.
  for (int start = 0; start < 10; ++start) {
    cluster.Start("n3");
    ASSERT_FALSE(RunUntil(absl::Milliseconds(3010), [&] { return space.SpareBytes("n3") < 0; }));
    cluster.Kill("n3");
    RunFor(absl::Milliseconds(70) * start);
  }
  cluster.Start("n3");
  ExpectStatus("waits for disk space: n3 needs");
}

TEST_F(FiniteDisksTest, ANodeThatMissedSplitsErasesTheParentsEarly) {
  StopANodeThatIsTight();
  ASSERT_TRUE(SetShards(6).ok());
  ASSERT_TRUE(Eventually([&] { return node().map().shards() == 6; }));
  Resize("n3", 135);
  cluster.Start("n3");
  ExpectBalance();
}

TEST_F(FiniteDisksTest, CatchingUpByLogStopsAtTheReserveAndThenTakesASnapshot) {
  cluster.max_log_bytes = 64 << 20;
  StopANodeThatIsTight();
  ASSERT_TRUE(Fill(0, 120));
  ASSERT_TRUE(Fill(0, 110, /*deletes=*/true));
  cluster.Start("n3");
  EXPECT_FALSE(RunUntil(absl::Seconds(30), [&] { return space.SpareBytes("n3") < 0; }));
  ExpectBalance();
}

TEST_F(FiniteDisksTest, TheHistoryGivesWayBeforeAWriteIsRejected) {
  ASSERT_TRUE(Form({200, 200, 200}));
  Watch();
  Router& router = node().kv().router();
  const auto changes_after = [&](uint64_t position) {
    std::optional<absl::StatusOr<ChangePage>> page;
    router.Changes(0, {.after = position}, kCallTimeout).Then([&](absl::StatusOr<ChangePage> read) { page = read; });
    RunUntil(kCallTimeout * 2, [&] { return page.has_value(); });
    return page.value();
  };
  const uint64_t first = changes_after(0)->position;
  uint64_t position = first;
  for (int round = 0; round < 40; ++round) {
    ASSERT_TRUE(Fill(0, 10));
    const absl::StatusOr<ChangePage> page = changes_after(position);
    ASSERT_EQ(page.status(), absl::OkStatus()) << "a watcher that keeps up misses nothing";
    EXPECT_EQ(page->changes.size(), 10);
    position = page->position;
  }
  EXPECT_TRUE(absl::IsOutOfRange(changes_after(first).status()));
}

TEST_F(FiniteDisksTest, TheHistoryOfAQuiescentShardGivesWayToo) {
  ASSERT_TRUE(Form({900, 900, 900}));
  Watch();
  for (int round = 0; round < 6; ++round) ASSERT_TRUE(Fill(0, 10));
  RunFor(absl::Seconds(10));
  ASSERT_GT(space.SizeOf("n3", 0).history_bytes, 59 * kKiB);
  Resize("n3", 100);
  EXPECT_TRUE(RunUntil(absl::Seconds(4), [&] { return space.SizeOf("n3", 0).history_bytes == 0; }));
}

TEST_F(FiniteDisksTest, TheHistoryGivesWayToASnapshotThatItWouldMakeTooLarge) {
  ASSERT_TRUE(Form({900, 900, 50}));
  cluster.Kill("n3");
  RunFor(absl::Seconds(5));
  Watch();
  for (int round = 0; round < 8; ++round) ASSERT_TRUE(Fill(0, 10));
  cluster.Start("n3");
  EXPECT_TRUE(Eventually([&] { return Placed().balanced(); }, absl::Seconds(30))) << Status();
}

TEST_F(FiniteDisksTest, AnOutdatedReplicaIsDroppedIfItsHistoryFillsTheDisk) {
  ASSERT_TRUE(Form({900, 900, 900}));
  Watch();
  for (int round = 0; round < 6; ++round) ASSERT_TRUE(Fill(0, 10));
  ASSERT_TRUE(cluster.open_disk("n3").states.Flush().ok());
  cluster.Kill("n3");
  RunFor(absl::Seconds(5));
  ASSERT_TRUE(Fill(0, 100));
  Resize("n3", 60);
  cluster.Start("n3");
  ASSERT_LT(space.SpareBytes("n3"), 0);
  EXPECT_TRUE(RunUntil(absl::Seconds(8), [&] { return space.SpareBytes("n3") > 0; }));
  ExpectStatus("an outdated replica of shard/0 waits for disk space: n3 needs");
}

TEST_F(FiniteDisksTest, ASplitIsOrderedOnlyOnceEveryReplicaHasTheSpace) {
  ASSERT_TRUE(Form({900, 900, 150}));
  ASSERT_TRUE(Fill(0, 80));
  RunFor(absl::Seconds(2));
  const size_t states = StatesOn("n1");
  ASSERT_TRUE(SetShards(4).ok());
  EXPECT_FALSE(RunUntil(absl::Seconds(30), [&] { return StatesOn("n1") > states; })) << "no replica begins a copy";
  EXPECT_THAT(Status(), HasSubstr("the split of shard 0 waits for disk space on n3 (n3 needs"));
  Resize("n3", 190);
  ExpectBalance();
  EXPECT_EQ(node().map().shards(), 4);
}

TEST_F(FiniteDisksTest, TheSplitOfAnEmptyShardNamesWhatTheReserveLacks) {
  ASSERT_TRUE(Form({900, 900, 900}));
  cluster.disk_capacities["n3"] = kReserve - 4 * kKiB;
  RunFor(absl::Seconds(5));
  ASSERT_TRUE(SetShards(4).ok());
  ExpectStatus("the split of shard 0 waits for disk space on n3 (n3 lacks");
}

TEST_F(FiniteDisksTest, ARestoreKeepsItsSpaceFromASplit) {
  ASSERT_TRUE(Form({900, 900, 300}));
  ASSERT_TRUE(Fill(0, 80));
  RunFor(absl::Seconds(2));
  const auto reserve = [&](uint64_t kib) {
    cluster::v1::ReserveSpaceRequest request;
    request.set_bytes(kib * kKiB);
    return Call(node().placement_service(), &PlacementService::ReserveSpace, request).value();
  };
  const cluster::v1::ReserveSpaceResponse refusal = reserve(256);
  ASSERT_EQ(refusal.space_waits_size(), 1);
  EXPECT_EQ(refusal.space_waits(0).node(), "n3");
  EXPECT_EQ(reserve(128).space_waits_size(), 0);
  RunFor(absl::Seconds(2));
  ASSERT_TRUE(SetShards(4).ok());
  RunFor(absl::Seconds(20));
  EXPECT_EQ(node().map().shards(), 3);
  ExpectBalance();  // the reservation was not renewed
}

// A burst of writes follows the order to split. With some of the delays, the node has not measured that burst when the
// copy begins, so the split has reserved too little space.
TEST(SplitOfGrowingShardTest, TheCopyOfUnmeasuredWritesStaysOutOfTheReserve) {
  for (int delay_ms = 0; delay_ms < 1500; delay_ms += 100) {
    FiniteCluster finite(/*seed=*/1);
    ASSERT_TRUE(finite.Form({900, 900, 24}));
    ASSERT_TRUE(finite.Fill(0, 8));
    finite.RunFor(absl::Milliseconds(2000 + delay_ms));
    ASSERT_TRUE(finite.SetShards(4).ok());
    for (uint64_t key = 8; key < 18; ++key) ASSERT_TRUE(finite.Write(0, key).ok());
    finite.RunFor(absl::Seconds(3));
    EXPECT_EQ(finite.space.finding(), "") << delay_ms << " ms";
  }
}

// Whenever the withdrawal comes, the shard either splits whole or not at all, and no copy is left behind.
TEST(SplitWithdrawalTest, TheLogDecidesBetweenTheWithdrawalAndTheSeal) {
  std::set<int> outcomes;
  for (const uint64_t seed : SeedsToRun(10)) {
    SCOPED_TRACE(ReplayCommand(seed));
    FiniteCluster finite(seed);
    ASSERT_TRUE(finite.Form({900, 900, 900}));
    ASSERT_TRUE(finite.Fill(0, 12));
    ASSERT_TRUE(finite.SetShards(4).ok());
    finite.RunFor(absl::Milliseconds(80) * static_cast<int64_t>(seed % 10));
    // Once the split is published, the request is one to merge shards.
    const absl::Status withdrawn = finite.SetShards(3);
    ASSERT_TRUE(withdrawn.ok() || absl::IsInvalidArgument(withdrawn)) << withdrawn;
    const auto has_no_copies = [&] {
      return std::ranges::all_of(finite.cluster.disks_by_node(), [](const auto& each) {
        return std::ranges::all_of(each.second->states->now().states,
                                   [](const auto& state) { return state.second.applied.has_value(); });
      });
    };
    ASSERT_TRUE(finite.Eventually([&] { return finite.Placed().balanced() && has_no_copies(); })) << finite.Status();
    outcomes.insert(finite.node().map().shards());
    EXPECT_TRUE(finite.StaysPut(absl::Seconds(3)));
    ASSERT_TRUE(finite.SetShards(5).ok());
    ASSERT_TRUE(finite.Eventually([&] { return finite.node().map().shards() == 5; })) << "a later attempt works";
    EXPECT_EQ(finite.LostKey(), "");
  }
  if (!ReplaysOneSeed()) {
    EXPECT_THAT(outcomes, testing::ElementsAre(3, 4));
  }
}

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
    }
    if (!down_.empty()) cluster.Start(down_);
    std::string progress = CheckProgress();
    if (progress.empty()) progress = CheckRecovery();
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

  void Disturb() {
    const std::string other = absl::StrCat("n", 2 + random_.Below(cluster.disk_capacities.size() - 1));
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
