// A restore point with the changes since then equals a full read of the next snapshot, whatever happens in between.
// This finds any write that lacks its change note.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/leases/lease_service.h"
#include "tests/sim/replication/finite_cluster.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

using testing::HasSubstr;

// A value, its version, and when it expires by the shard's clock.
using PointRow = std::tuple<std::string, uint64_t, uint64_t>;
using PointContent = std::map<std::pair<uint32_t, std::string>, PointRow>;

// Makes restore points in memory, as the CLI does in a repository.
class PointTaker : public FiniteCluster {
 public:
  using FiniteCluster::FiniteCluster;

  absl::Status Track(uint64_t repository, uint64_t interval_ms, const kv::v1::OpenSnapshotResponse& stored = {}) {
    kv::v1::TrackBackupRequest request;
    request.set_repository(repository);
    request.set_interval_ms(interval_ms);
    *request.mutable_stored() = stored.shards();
    return Call(node().backup(), &BackupService::TrackBackup, request).status();
  }

  // Returns whether it has made a point. `meanwhile` runs while the snapshot is open.
  template <typename Meanwhile>
  bool TakePoint(Meanwhile meanwhile, bool tells_shards = true) {
    Track(/*repository=*/1, /*interval_ms=*/1000).IgnoreError();
    kv::v1::OpenSnapshotRequest open;
    open.set_known_version(kNewestClusterVersion);
    const auto snapshot = Call(node().backup(), &BackupService::OpenSnapshot, open);
    if (!snapshot.ok()) return false;
    meanwhile();
    PointContent next;
    for (const kv::v1::HoldShardResponse& shard : snapshot->shards()) {
      absl::StatusOr<PointContent> whole = ReadWhole(shard);
      const absl::StatusOr<PointContent> continued = ContinuePoint(shard);
      if (!whole.ok() || (!continued.ok() && !absl::IsOutOfRange(continued.status()))) return false;
      ++(continued.ok() ? continued_shards : copied_shards);
      if (continued.ok()) {
        EXPECT_EQ(Unexpired(*continued, shard.clock()), Unexpired(*whole, shard.clock()));
      }
      next.merge(continued.ok() ? PointContent(*continued) : *std::move(whole));
    }
    content_ = std::move(next);
    previous_ = *snapshot;
    if (tells_shards) Track(/*repository=*/1, /*interval_ms=*/1000, *snapshot).IgnoreError();
    return true;
  }

  int continued_shards = 0;
  int copied_shards = 0;

 private:
  // A key's last 100 ms all count as a TTL of 1 ms.
  static PointContent Unexpired(PointContent content, uint64_t clock) {
    std::erase_if(content, [clock](const auto& row) {
      return std::get<2>(row.second) != 0 && std::get<2>(row.second) <= clock + 1;
    });
    return content;
  }

  template <typename Keys, typename Rows>
  static void Overlay(const Keys& keys, const Rows& rows, uint64_t clock, PointContent& content) {
    for (const kv::v1::BackupKey& key : keys)
      content[{0, key.key()}] = {key.value(), key.version(), key.ttl_ms() == 0 ? 0 : clock + key.ttl_ms()};
    for (const kv::v1::SystemRow& row : rows) content[{row.kind(), row.key()}] = {row.value(), row.version(), 0};
  }

  // A shard has less than one part.
  absl::StatusOr<PointContent> ReadWhole(const kv::v1::HoldShardResponse& shard) {
    kv::v1::ReadShardRequest read_keys;
    read_keys.set_moment(shard.moment());
    kv::v1::ReadSystemRowsRequest read_rows;
    read_rows.set_moment(shard.moment());
    const auto keys = Call(node().backup(), &BackupService::ReadShard, read_keys);
    const auto rows = Call(node().backup(), &BackupService::ReadSystemRows, read_rows);
    if (!keys.ok() || !rows.ok()) return absl::AbortedError("the view is lost");
    EXPECT_TRUE(keys->cursor().empty() && !rows->more());
    PointContent content;
    Overlay(keys->keys(), rows->rows(), shard.clock(), content);
    return content;
  }

  absl::StatusOr<PointContent> ContinuePoint(const kv::v1::HoldShardResponse& shard) {
    kv::v1::ReadChangedRowsRequest read;
    read.set_moment(shard.moment());
    for (const kv::v1::HoldShardResponse& before : previous_.shards()) {
      if (before.first_bucket() <= shard.first_bucket()) *read.mutable_after() = before.position();
    }
    if (read.after().offset() == 0 || !shard.has_position()) return absl::OutOfRangeError("no position");
    PointContent content = content_;
    std::erase_if(content, [&shard](const auto& row) {
      const auto bucket = static_cast<uint32_t>(SlotOf(row.first.second) / kSlotsPerBucket);
      return bucket < shard.first_bucket() || bucket > shard.last_bucket();
    });
    do {
      const auto part = Call(node().backup(), &BackupService::ReadChangedRows, read);
      if (!part.ok()) return part.status();
      Overlay(part->keys(), part->rows(), shard.clock(), content);
      for (const kv::v1::SystemRow& row : part->deleted()) content.erase({row.kind(), row.key()});
      read.set_cursor(part->cursor());
    } while (!read.cursor().empty());
    return content;
  }

  PointContent content_;
  kv::v1::OpenSnapshotResponse previous_;
};

// Every kind of write, with crashes, lost disks, partitions, new nodes, splits and disks that fill up.
class RandomPoints : public PointTaker {
 public:
  explicit RandomPoints(uint64_t seed) : PointTaker(seed), random_(seed), tight_(random_.PerMille(400)) {}

  void Run() {
    ASSERT_TRUE(Form({AnyCapacity(), AnyCapacity(), AnyCapacity()}));
    if (random_.PerMille(300)) Watch();
    const auto disturb_and_write = [this] {
      if (random_.PerMille(400)) Disturb();
      for (uint64_t writes = random_.Below(40); writes > 0; --writes) {
        SendWrite();
        RunFor(absl::Milliseconds(random_.Below(40)));
      }
    };
    for (int round = 0; round < 6; ++round) {
      disturb_and_write();
      // A backup may be killed before it tells the shards of its point.
      TakePoint(disturb_and_write, /*tells_shards=*/random_.PerMille(800));
      RunFor(absl::Seconds(1));
    }
    Heal();
    if (!down_.empty()) cluster.Start(down_);
    for (auto& [name, capacity] : cluster.disk_capacities) capacity += 4096 * kKiB;
    EXPECT_TRUE(Eventually([this] { return TakePoint([] {}); })) << Status();
    EXPECT_EQ(space.finding(), "");
  }

 private:
  uint64_t AnyCapacity() { return tight_ ? 16 + random_.Below(80) : 4096; }
  std::string AnyKey() {
    return absl::StrCat("{t", random_.Below(12), "}/", random_.Below(4), std::string(random_.Below(2) * 60, 'k'));
  }

  template <typename Request, typename Response>
  void Send(void (KvService::*method)(const Request&, Duration, Done<Response>), const Request& request) {
    (node().kv().*method)(request, kCallTimeout, [](const absl::StatusOr<Response>&) {});
  }

  // Does not wait, so writes also meet the snapshot.
  void SendWrite() {
    const std::string value = absl::StrCat(++writes_, std::string(random_.Below(600), 'v'));
    WriteKey write{.key = AnyKey(), .value = value};
    switch (random_.Below(12)) {
      case 0:
        write.value.reset();
        break;
      case 1:
        write.ttl_ms = 1 + random_.Below(6000);
        break;
      case 2:
        write = {.key = write.key, .ttl_ms = random_.Below(2) * 3000, .keeps_value = true};
        break;
      case 3:
        write.kind = SystemKind::kAuth;
        if (random_.PerMille(300)) write.value.reset();
        break;
      case 4:
        write.condition = Condition::IfAbsent();
        write.restored_version = 1 + random_.Below(5);
        break;
      case 5:
        return SendTransaction(value);
      case 6:
        return SendLeasedWrite(value);
      case 7:
        return SendRangeDelete();
      default:
        break;
    }
    node().kv().router().Write(OneWrite(std::move(write)), kCallTimeout).Then([](const auto&) {});
  }

  void SendTransaction(const std::string& value) {
    kv::v1::TxnRequest request;
    request.add_success()->mutable_increment()->set_key(absl::StrCat("count", random_.Below(5)));
    request.mutable_success(0)->mutable_increment()->set_by(1);
    request.add_success()->mutable_put()->set_key(AnyKey());
    request.mutable_success(1)->mutable_put()->set_value(value);
    Send(&KvService::Txn, request);
  }

  void SendLeasedWrite(const std::string& value) {
    kv::v1::GrantLeaseRequest grant;
    grant.set_ttl_ms(2000 + random_.Below(4000));
    const auto lease = Call(node().leases(), &LeaseService::Grant, grant);
    if (!lease.ok()) return;
    kv::v1::SetRequest request;
    request.set_key(AnyKey());
    request.set_value(value);
    request.set_lease(lease->lease());
    Send(&KvService::Set, request);
  }

  void SendRangeDelete() {
    kv::v1::DeleteRangeRequest request;
    request.set_prefix(absl::StrCat("{t", random_.Below(12), "}/"));
    Send(&KvService::DeleteRange, request);
  }

  void Heal() {
    cluster.Heal();
    space.SetIsolated("");
  }

  void Disturb() {
    const std::string other = absl::StrCat("n", 2 + random_.Below(cluster.disk_capacities.size() - 1));
    const uint64_t choice = random_.Below(8);
    if (choice == 0 && cluster.disk_capacities.size() < 4) Add(AnyCapacity());
    if (choice == 1 || choice == 2) SetShards(static_cast<uint32_t>(node().map().shards() + 1)).IgnoreError();
    // Long enough for the stored notes to be dropped.
    if (choice == 3 && down_.empty() && random_.PerMille(200)) RunFor(absl::Seconds(301));
    if (choice < 4) return;
    Heal();
    if (!down_.empty()) return cluster.Start(std::exchange(down_, ""));
    if (choice == 4) {
      space.SetIsolated(other);
      return cluster.Isolate(other);
    }
    const bool may_stay_down = Placed().balanced();
    cluster.Kill(other);
    if (!may_stay_down || choice == 5) return cluster.Start(other);
    down_ = other;
    if (choice == 6) Wipe(other);
  }

  Random random_;
  const bool tight_;
  std::string down_;
  uint64_t writes_ = 0;
};

TEST(RandomPointsTest, APointWithItsChangesEqualsAFullRead) {
  int continued = 0, copied = 0;
  for (const uint64_t seed : SeedsToRun(12)) {
    SCOPED_TRACE(ReplayCommand(seed));
    RandomPoints trial(seed);
    trial.Run();
    continued += trial.continued_shards;
    copied += trial.copied_shards;
  }
  RecordProperty("continued_shards", continued);
  RecordProperty("copied_shards", copied);
  EXPECT_GT(continued, copied) << "most points are incremental";
}

class RestorePointsTest : public testing::Test, public PointTaker {
 protected:
  RestorePointsTest() : PointTaker(/*seed=*/1) { EXPECT_TRUE(Form({200, 200, 200})); }
  bool TakePoint() {
    return PointTaker::TakePoint([] {});
  }
  cluster::v1::BackupStatus Reported() {
    return Call(node().cluster_service(), &ClusterService::GetStatus, {})->backup();
  }
};

TEST_F(RestorePointsTest, PointsStayIncrementalThroughAFailoverAndSplits) {
  ASSERT_TRUE(TakePoint());
  ASSERT_TRUE(Fill(0, 10) && Fill(1, 10));
  cluster.Kill("n2");
  ASSERT_TRUE(Eventually([&] { return Fill(1, 5, /*deletes=*/true); }));
  cluster.Start("n2");
  ASSERT_TRUE(cluster.SplitTo(6));
  ASSERT_TRUE(Fill(2, 10));
  ASSERT_TRUE(TakePoint());
  EXPECT_EQ(std::pair(copied_shards, continued_shards), std::pair(3, 6));
}

TEST_F(RestorePointsTest, NotesGiveWayToWritesOnAFullDiskAndCostOneFullCopy) {
  ASSERT_TRUE(TakePoint());
  // The notes of these writes would fill the disks twice, although the key stays small.
  const std::string key = KeyOf(0, 0) + std::string(2 * kKiB, 'k');
  for (int i = 0; i < 200; ++i) {
    ASSERT_TRUE(cluster.Set("n1", key, "v").ok()) << i << Status();
    RunFor(absl::Milliseconds(200));
  }
  EXPECT_EQ(space.finding(), "");
  ASSERT_TRUE(TakePoint());
  EXPECT_EQ(std::pair(copied_shards, continued_shards), std::pair(4, 2));
}

TEST_F(RestorePointsTest, ALateBackupIsReportedUntilAPointArrivesOrItIsForgotten) {
  ASSERT_TRUE(Track(/*repository=*/1, /*interval_ms=*/1000).ok());
  EXPECT_FALSE(Reported().has_point());
  RunFor(absl::Seconds(61));
  EXPECT_FALSE(Reported().late());
  RunFor(absl::Seconds(3));
  EXPECT_THAT(Status(), HasSubstr("has stored no restore point for 1 min"));
  ASSERT_TRUE(TakePoint());
  EXPECT_TRUE(Reported().has_point() && !Reported().late());

  cluster.Kill("n3");
  RunFor(absl::Seconds(70));
  EXPECT_TRUE(Reported().late());
  ASSERT_TRUE(Call(node().backup(), &BackupService::ForgetBackup, {}).ok());
  EXPECT_THAT(Status(), testing::Not(HasSubstr("backup")));
}

TEST_F(RestorePointsTest, AContinuousBackupGivesWayToAnotherOnlyOnceItIsLate) {
  ASSERT_TRUE(TakePoint());
  EXPECT_TRUE(absl::IsAlreadyExists(Track(/*repository=*/2, /*interval_ms=*/5000)));
  EXPECT_TRUE(Track(/*repository=*/2, /*interval_ms=*/0).ok());
  EXPECT_EQ(Reported().interval_ms(), 1000);
  RunFor(absl::Seconds(70));
  EXPECT_TRUE(Track(/*repository=*/2, /*interval_ms=*/5000).ok());
  EXPECT_EQ(Reported().interval_ms(), 5000);
}

}  // namespace
}  // namespace troupe::sim
