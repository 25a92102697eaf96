// System rows on whole nodes: their API, and what crashes, snapshots, moves, damage and upgrades do to them.
#include "kvstore/service/system_rows.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/admin/verification.h"
#include "tests/sim/harness/cluster_fixture.h"
#include "tests/sim/harness/copies.h"
#include "tests/sim/harness/rocksdb_disk.h"
#include "tests/sim/harness/sim_cluster.h"

namespace troupe::sim {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr SystemKind kAuth = SystemKind::kAuth;

std::string RowName(int number) { return absl::StrFormat("{t}%04d", number); }

class SystemRowsTest : public ClusterFixture {
 protected:
  SystemRowsTest() { cluster_.shards = 2; }

  SystemRows On(const std::string& node) { return SystemRows(RouterOn(node)); }
  ShardId RowShard() { return cluster_.shard_map().ShardOf("{t}"); }

  absl::StatusOr<bool> Write(std::vector<SystemWrite> writes, const std::string& node = "n1") {
    return Await(On(node).Write(kAuth, std::move(writes), kTimeout));
  }
  // Writes or, without a value, removes the rows with numbers in [first, end).
  void WriteRange(int first, int end, const std::optional<std::string>& value) {
    std::vector<SystemWrite> writes;
    for (int i = first; i < end; ++i) writes.push_back({RowName(i), value});
    ASSERT_EQ(Write(std::move(writes)), absl::StatusOr<bool>(true));
  }
  // "key=value@version" for each row, or the error.
  std::vector<std::string> List(const std::string& node) {
    const auto rows = Await(On(node).List(kAuth, "{t}", kTimeout));
    if (!rows.ok()) return {rows.status().ToString()};
    std::vector<std::string> lines;
    for (const KeyRecord& row : *rows)
      lines.push_back(absl::StrCat(row.key, "=", row.record.value, "@", row.record.version));
    return lines;
  }

  // Writes enough to the rows' shard that its log is truncated.
  void FillLog() {
    for (int i = 0; i < 30; ++i)
      ASSERT_TRUE(cluster_.Set("n1", absl::StrCat("{t}key", i % 3), std::string(200, 'v')).ok());
    cluster_.simulator().RunFor(absl::Seconds(20));
  }
  // The replicas of the rows' shard that differ or cannot be compared.
  std::vector<std::string> Suspects(const std::string& node) {
    const auto verified = Await(VerifyShard(cluster_.node(node)->cluster(), RouterOn(node), RowShard(), 0, kTimeout));
    if (!verified.ok()) return {verified.status().ToString()};
    std::vector<std::string> suspects;
    for (const VerifiedCopy& replica : verified->copies) {
      if (!replica.status.ok() || !replica.differs_in.empty()) suspects.push_back(replica.node);
    }
    return suspects;
  }
  bool ReplicasAreEqual() { return DifferenceOfCopies(cluster_.disks()).empty(); }
};

TEST_F(SystemRowsTest, AreApartFromKeysWithTheSameBytes) {
  StartThree();
  // One transaction writes both, and each condition sees only its own row.
  WriteKeys both{.writes = {{.key = "{t}a", .value = "key", .condition = Condition::IfAbsent()},
                            {.key = "{t}a", .value = "row", .condition = Condition::IfAbsent(), .kind = kAuth}},
                 .all_or_none = true};
  ASSERT_TRUE(Await(RouterOn("n2").Write(std::move(both), kTimeout)).ok());
  ASSERT_EQ(Write({{"{t}b", "row"}}), absl::StatusOr<bool>(true));
  for (const char* node : {"n1", "n2", "n3"}) {
    EXPECT_THAT(List(node), ElementsAre("{t}a=row@2", "{t}b=row@3"));
    EXPECT_EQ(Await(On(node).Read(kAuth, "{t}a", kTimeout)).value(), (Record{"row", 2}));
    EXPECT_EQ(cluster_.Get(node, "{t}a"), "key");
    EXPECT_EQ(cluster_.Get(node, "{t}b"), "<NOT_FOUND>");
    EXPECT_EQ(Call(cluster_.node(node)->kv(), &KvService::List, {}).value().entries_size(), 1);
  }
  ASSERT_EQ(Write({{"{t}a", std::nullopt}}), absl::StatusOr<bool>(true));
  EXPECT_EQ(Await(On("n3").Read(kAuth, "{t}a", kTimeout)).value(), std::nullopt);
  EXPECT_EQ(cluster_.Get("n3", "{t}a"), "key");
}

TEST_F(SystemRowsTest, AWriteOrARestoreIsAllOrNothing) {
  Start({"n1"});
  ASSERT_EQ(Write({{"{t}a", "1"}}), absl::StatusOr<bool>(true));
  EXPECT_EQ(Write({{"{t}b", "2"}, {"{t}a", "2", Condition::IfVersion(9)}}), absl::StatusOr<bool>(false));
  const KeyRecord a{.key = "{t}a", .record = {"old", 1}, .kind = kAuth};
  const KeyRecord c{.key = "{t}c", .record = {"old", 70}, .kind = kAuth};
  EXPECT_EQ(Await(On("n1").Restore({c, a}, kTimeout)), absl::StatusOr<bool>(false));
  EXPECT_THAT(List("n1"), ElementsAre("{t}a=1@1"));
  EXPECT_EQ(Await(On("n1").Restore({c}, kTimeout)), absl::StatusOr<bool>(true));
  ASSERT_EQ(Write({{"{t}a", "2", Condition::IfVersion(1)}}), absl::StatusOr<bool>(true));
  EXPECT_THAT(List("n1"), ElementsAre("{t}a=2@71", "{t}c=old@70"));
}

TEST_F(SystemRowsTest, BadRequestsAreRejected) {
  Start({"n1"});
  EXPECT_TRUE(absl::IsInvalidArgument(Write({}).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(Write({{"{t}a", "1"}, {"{u}a", "1"}}).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(Await(On("n1").List(kAuth, "t", kTimeout)).status()));
  for (const uint32_t kind : {0, 4, 257}) {
    kv::v1::RestoreSystemRowsRequest request;
    kv::v1::SystemRow& row = *request.add_rows();
    row.set_kind(kind);
    row.set_key("{t}a");
    row.set_version(1);
    const auto restored = Call(cluster_.node("n1")->backup(), &BackupService::RestoreSystemRows, request);
    EXPECT_TRUE(absl::IsInvalidArgument(restored.status())) << kind;
  }
}

TEST_F(SystemRowsTest, AListingSpansPages) {
  Start({"n1"});
  WriteRange(0, 1000, "v");
  WriteRange(1000, 1200, "v");
  ASSERT_EQ(Write({{"{t", "outside the prefix"}}), absl::StatusOr<bool>(true));
  const std::vector<std::string> rows = List("n1");
  ASSERT_EQ(rows.size(), 1200U);
  EXPECT_EQ(rows.back(), "{t}1199=v@1200");
}

TEST_F(SystemRowsTest, ABackupReadsThemInPagesFromTheHeldView) {
  StartThree();
  for (int i = 0; i < 4; ++i) WriteRange(i, i + 1, std::string(1 << 20, 'v'));
  BackupService& backup = cluster_.node("n2")->backup();
  kv::v1::HoldShardRequest hold;
  hold.set_known_version(kNewestClusterVersion);
  hold.set_shard(cluster_.shard_map().PositionOf(RowShard()));
  EXPECT_EQ(Call(backup, &BackupService::HoldShard, hold).value().moment(), 0U) << "the shard has no keys";
  hold.set_with_system_rows(true);
  const kv::v1::HoldShardResponse held = Call(backup, &BackupService::HoldShard, hold).value();
  ASSERT_TRUE(held.has_system_rows());
  WriteRange(2, 4, std::nullopt);

  kv::v1::ReadShardRequest keys;
  keys.set_moment(held.moment());
  keys.set_shard(hold.shard());
  EXPECT_THAT(Call(backup, &BackupService::ReadShard, keys).value().keys(), IsEmpty());
  kv::v1::ReadSystemRowsRequest read;
  read.set_shard(hold.shard());
  read.set_moment(held.moment());
  std::vector<std::string> pages;
  for (bool more = true; more && pages.size() < 9;) {
    const kv::v1::ReadSystemRowsResponse page = Call(backup, &BackupService::ReadSystemRows, read).value();
    pages.emplace_back();
    for (const kv::v1::SystemRow& row : page.rows()) {
      pages.back() += row.key();
      read.set_after_kind(row.kind());
      read.set_after_key(row.key());
    }
    more = page.more();
  }
  EXPECT_THAT(pages, ElementsAre("{t}0000{t}0001", "{t}0002{t}0003"));
}

TEST_F(SystemRowsTest, SurviveCrashesSnapshotsAndMovesOnRocksDb) {
  cluster_.make_disk = NewRocksDbDisk;
  Start({"n1"});
  WriteRange(0, 20, "v");
  const std::vector<std::string> rows = List("n1");
  ASSERT_EQ(rows.size(), 20U);
  cluster_.Kill("n1");
  Start({"n1"});
  EXPECT_EQ(List("n1"), rows);
  FillLog();
  StartThree();
  EXPECT_THAT(Suspects("n2"), IsEmpty());

  Start({"n4"});
  cluster::v1::DecommissionNodeRequest request;
  request.set_name("n1");
  ASSERT_TRUE(Eventually([&] {
    return Call(cluster_.node("n2")->placement_service(), &PlacementService::DecommissionNode, request).ok();
  }));
  ASSERT_TRUE(Eventually([&] { return cluster_.left("n1"); }));
  for (const char* node : {"n2", "n3", "n4"}) cluster_.Kill(node);
  Start({"n2", "n3", "n4"});
  EXPECT_EQ(List("n4"), rows);
  EXPECT_TRUE(Eventually([&] { return Suspects("n4").empty(); }));
}

TEST_F(SystemRowsTest, AResumedSnapshotReplacesTheRowsOfTheEarlierAttempt) {
  cluster_.snapshot_rate = 2000;
  StartThree();
  const MemoryDisk& disk = *cluster_.disks_by_node().at("n3");
  cluster_.Kill("n3");
  WriteRange(0, 40, std::string(200, 'a'));
  FillLog();
  const auto unfinished = [&]() -> std::optional<StateId> {
    const auto states = MemoryLogStore(disk.logs).Unfinished();
    return states.contains(RowShard()) ? std::optional(states.at(RowShard())) : std::nullopt;
  };
  // Only a resumed transfer writes small pieces as they arrive.
  cluster_.Start("n3");
  ASSERT_TRUE(Eventually([&] { return unfinished().has_value(); }));
  cluster_.simulator().RunFor(absl::Seconds(1));
  cluster_.Kill("n3");
  cluster_.Start("n3");
  ASSERT_TRUE(Eventually([&] {
    const auto& states = disk.states->now().states;
    const auto partial = states.find(unfinished().value_or(StateId()));
    return partial != states.end() && !partial->second.system_rows.empty();
  }));
  cluster_.Isolate("n3");
  cluster_.simulator().RunFor(absl::Seconds(5));
  WriteRange(0, 1, std::nullopt);
  WriteRange(1, 5, "b");
  cluster_.simulator().RunFor(absl::Minutes(2));
  cluster_.Heal();
  EXPECT_TRUE(Eventually([&] { return ReplicasAreEqual(); })) << DifferenceOfCopies(cluster_.disks());
}

TEST_F(SystemRowsTest, SnapshotsAndVerificationCoverTheActorTypesThatBackupsLeaveOut) {
  constexpr SystemKind kType = SystemKind::kActorType;
  Start({"n1"});
  ASSERT_TRUE(Await(RouterOn("n1").Write(OneWrite({.key = "{t}a", .value = "right", .kind = kType}), kTimeout)).ok());
  FillLog();
  StartThree();
  ASSERT_TRUE(Eventually([&] { return ReplicasAreEqual(); }));
  EXPECT_THAT(Suspects("n1"), IsEmpty());
  const MemoryDisk& disk = *cluster_.disks_by_node().at("n3");
  const StateId state = MemoryLogStore(disk.logs).Copies().at(RowShard()).state;
  disk.states->Do({.state = state, .change = {.writes = {{.key = "{t}a", .revision = 1, .kind = kType}}}});
  EXPECT_THAT(Suspects("n1"), ElementsAre("n3")) << "it had the row from a snapshot, and has lost it";
}

TEST_F(SystemRowsTest, ADifferingRowIsFoundAndRepaired) {
  StartThree();
  WriteRange(0, 3, "right");
  ASSERT_TRUE(Eventually([&] { return ReplicasAreEqual(); }));
  EXPECT_THAT(Suspects("n1"), IsEmpty());
  const MemoryDisk& disk = *cluster_.disks_by_node().at("n3");
  const StateId state = MemoryLogStore(disk.logs).Copies().at(RowShard()).state;
  disk.states->Do(
      {.state = state, .change = {.writes = {{.key = RowName(1), .value = "wrong", .revision = 2, .kind = kAuth}}}});
  ASSERT_FALSE(ReplicasAreEqual());
  EXPECT_THAT(Suspects("n1"), ElementsAre("n3"));
  EXPECT_TRUE(Eventually([&] { return ReplicasAreEqual(); }, absl::Minutes(20)));
}

}  // namespace
}  // namespace troupe::sim
