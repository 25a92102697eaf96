// The ordered row layout on whole nodes: its conversion under faults, snapshots between layouts, and listing by node.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/admin/verification.h"
#include "kvstore/storage/layout_conversion.h"
#include "kvstore/store/node_scan.h"
#include "tests/sim/harness/cluster_fixture.h"
#include "tests/sim/harness/rocksdb_disk.h"

namespace troupe::sim {
namespace {

using ::testing::IsEmpty;
using ::testing::SizeIs;
using Values = std::map<std::string, std::string>;

// RocksDB's stores, of which it keeps those of the current run.
class ObservedDisk final : public SimDisk {
 public:
  void Found(ShardId shards) override { disk_->Found(shards); }
  absl::StatusOr<Disk> Open(Executor& executor, Random random, LogWriter::Exit exit,
                            std::function<Duration()> slowest) override {
    absl::StatusOr<Disk> opened = disk_->Open(executor, random, std::move(exit), std::move(slowest));
    if (opened.ok()) open_.emplace(*opened);
    return opened;
  }
  void Fail(Random& random) override { disk_->Fail(random); }
  void Crash(Random& random) override { disk_->Crash(random); }
  void Wipe() override { disk_->Wipe(); }
  const MemoryDisk* content() const override { return nullptr; }

  const Disk& stores() const { return open_.value(); }

 private:
  const std::unique_ptr<SimDisk> disk_ = NewRocksDbDisk();
  std::optional<Disk> open_;
};

class LayoutTest : public ClusterFixture {
 protected:
  explicit LayoutTest(uint64_t seed = 1) : ClusterFixture(seed), random_(seed) {
    cluster_.shards = 1;
    cluster_.make_disk = [this] {
      auto disk = std::make_unique<ObservedDisk>();
      disks_.push_back(disk.get());
      return disk;
    };
  }

  static std::string NodeAt(size_t index) { return absl::StrCat("n", index + 1); }
  const Disk& Stores(size_t node) const { return disks_.at(node)->stores(); }
  RowLayout LayoutOn(size_t node) const {
    return Stores(node).states.OpenView(Stores(node).logs.Copies().at(0).state).value()->layout();
  }
  bool AllAreConverted() const {
    return std::ranges::all_of(disks_, [](const ObservedDisk* disk) {
      return UnconvertedShards(disk->stores().logs, disk->stores().states).empty();
    });
  }

  // Sets or deletes `count` keys from `first` on, and retries until that is acknowledged.
  void Write(const std::string& node, uint64_t first, uint64_t count, std::optional<size_t> value_bytes) {
    WriteKeys request;
    for (uint64_t i = first; i < first + count; ++i) {
      WriteKey& write = request.writes.emplace_back(WriteKey{.key = absl::StrCat("key", i)});
      model_.erase(write.key);
      if (value_bytes) write.value = model_[write.key] = absl::StrCat(++writes_, std::string(*value_bytes, 'v'));
    }
    ASSERT_TRUE(Eventually([&] {
      const auto ends = Await(RouterOn(node).WriteEach(request, kTimeout));
      return ends.ok() && std::ranges::all_of(*ends, [](const auto& end) { return end.ok(); });
    }));
  }

  absl::StatusOr<Values> List(const std::string& node, size_t page_size = 50) {
    Values values;
    PageRequest request{.max_entries = page_size};
    do {
      const absl::StatusOr<Page> page = Await(RouterOn(node).List(request, kTimeout));
      if (!page.ok()) return page.status();
      for (const PageEntry& entry : page->entries) {
        EXPECT_TRUE(values.empty() || values.rbegin()->first < entry.key) << entry.key;
        values[entry.key] = entry.record.value;
      }
      request.after = page->next_after;
    } while (request.after.has_value());
    return values;
  }

  // Restarts the nodes with their keys in the layout of a directory below format 9.
  void RestartInOldLayout(const std::vector<std::string>& nodes) {
    cluster_.simulator().RunFor(absl::Seconds(3));
    for (const std::string& node : nodes) {
      ASSERT_TRUE(cluster_.open_disk(node).states.Flush().ok());
      cluster_.Kill(node);
    }
    cluster_.on_open = [](const std::string&, const Disk& disk) {
      const StateId state = disk.logs.Copies().at(0).state;
      StateChange all{.applied = disk.states.Applied(state).value(), .layout = RowLayout()};
      StateView::Piece rows = disk.states.OpenView(state).value()->Read("", SIZE_MAX).value();
      all.answers = std::move(rows.answers);
      for (KeyRecord& row : rows.records) {
        all.writes.push_back({.key = row.key,
                              .value = std::move(row.record.value),
                              .revision = row.record.version,
                              .expires = row.record.expires,
                              .kind = row.kind});
      }
      ASSERT_TRUE(disk.states.Drop(state).ok() && disk.states.Apply(state, all).ok() && disk.states.Flush().ok());
    };
    for (const std::string& node : nodes) cluster_.Start(node);
    cluster_.on_open = nullptr;
  }

  // Reads each node's own rows, by key and in a scan.
  void ExpectEveryReplicaEqualsTheModel() {
    ASSERT_TRUE(Eventually([&] {
      const auto verified = Await(VerifyShard(cluster_.node("n1")->cluster(), RouterOn("n1"), 0, 0, kTimeout));
      if (!verified.ok()) return false;
      for (const VerifiedCopy& replica : verified->copies) EXPECT_THAT(replica.differs_in, IsEmpty()) << replica.node;
      return std::ranges::all_of(verified->copies, [](const VerifiedCopy& replica) { return replica.status.ok(); });
    }));
    for (size_t node = 0; node < disks_.size(); ++node) {
      StateStore& states = Stores(node).states;
      const StateId state = Stores(node).logs.Copies().at(0).state;
      const auto all =
          states.OpenView(state).value()->Scan({0, kSlots - 1}, {.max_entries = SIZE_MAX, .max_bytes = SIZE_MAX});
      EXPECT_EQ(all.value().entries.size(), model_.size()) << NodeAt(node);
      for (const auto& [key, value] : model_) {
        const std::optional<Record> record =
            states.Read(state, {key}, StateStore::ReadFrom::kDisk).value().records.front();
        ASSERT_TRUE(record.has_value() && record->value == value) << key << " on " << NodeAt(node);
      }
    }
    EXPECT_TRUE(List("n2").value() == model_);
  }

  // The number of keys that the third node has of a snapshot that is still coming.
  size_t KeysFetched() const {
    const std::map<ShardId, StateId> unfinished = Stores(2).logs.Unfinished();
    if (!unfinished.contains(0)) return 0;
    return Stores(2).states.Stats({unfinished.at(0)}).value().approximate_keys;
  }
  // Leaves the third node with that many keys of a snapshot on its disk, and kills it.
  void InterruptSnapshotAfter(size_t keys) {
    // Only a resumed transfer writes its pieces as they come.
    cluster_.Start("n3");
    ASSERT_TRUE(Eventually([&] { return Stores(2).logs.Unfinished().contains(0); }));
    cluster_.Kill("n3");
    cluster_.Start("n3");
    ASSERT_TRUE(Eventually([&] { return KeysFetched() >= keys; }));
  }
  void FlushAndKillThird() {
    ASSERT_TRUE(Stores(2).states.Flush().ok());
    cluster_.Kill("n3");
  }
  // Writes 400 keys of 8 KiB that the third node can only get by a snapshot, which takes 16 s.
  void LeaveThirdBehind() {
    cluster_.snapshot_rate = 200 << 10;
    StartThree();
    cluster_.Kill("n3");
    for (uint64_t first = 0; first < 400; first += 50) Write("n1", first, 50, 8 << 10);
    cluster_.simulator().RunFor(absl::Seconds(5));
  }

  Random random_;
  std::vector<ObservedDisk*> disks_;
  Values model_;
  uint64_t writes_ = 0;
};

class ConversionTest : public LayoutTest, public ::testing::WithParamInterface<uint64_t> {
 protected:
  ConversionTest() : LayoutTest(GetParam()) {}
};

TEST_P(ConversionTest, LosesNoWriteUnderCrashes) {
  StartThree();
  for (uint64_t first = 0; first < 300; first += 50) Write("n1", first, 50, 16 << 10);
  for (size_t node = 0; node < 3; ++node) ASSERT_TRUE(LayoutOn(node).ordered()) << "a new replica needs no conversion";
  RestartInOldLayout({"n1", "n2", "n3"});
  for (size_t node = 0; node < 3; ++node) ASSERT_EQ(LayoutOn(node), RowLayout());
  int crashes = 0, writes_during = 0;
  for (int round = 0; round < 2000 && !AllAreConverted(); ++round) {
    const size_t node = random_.Below(3);
    const RowLayout layout = LayoutOn(node);
    if (layout == RowLayout() || layout.ordered()) {
      cluster_.simulator().RunFor(absl::Milliseconds(5));
    } else if (crashes < 3 && random_.Below(4) == 0) {
      // Every other crash keeps the steps so far.
      ASSERT_TRUE(++crashes % 2 == 0 || Stores(node).states.Flush().ok());
      cluster_.Kill(NodeAt(node));
      Start({NodeAt(node)});
    } else {
      Write(NodeAt(node), random_.Below(300), 5, ++writes_during % 3 == 0 ? std::nullopt : std::optional(100));
    }
  }
  EXPECT_GT(crashes, 0);
  EXPECT_GT(writes_during, 0);
  ASSERT_TRUE(Eventually([&] { return AllAreConverted(); }));
  ExpectEveryReplicaEqualsTheModel();
}
INSTANTIATE_TEST_SUITE_P(Seeds, ConversionTest, ::testing::Range<uint64_t>(1, 5));

TEST_F(LayoutTest, ASnapshotResumesAfterItsSenderWasConverted) {
  LeaveThirdBehind();
  // Nothing is converted on a disk that is low on space.
  cluster_.disk_rooms = {{"n1", DiskRoom::kLow}, {"n2", DiskRoom::kLow}};
  RestartInOldLayout({"n1", "n2"});
  InterruptSnapshotAfter(100);
  ASSERT_FALSE(LayoutOn(0).ordered() || LayoutOn(1).ordered());
  cluster_.disk_rooms.clear();
  FlushAndKillThird();
  ASSERT_TRUE(Eventually([&] { return LayoutOn(0).ordered() && LayoutOn(1).ordered(); }));
  Write("n1", 0, 150, std::nullopt);
  Write("n1", 150, 100, 10);
  Start({"n3"});
  ExpectEveryReplicaEqualsTheModel();
  EXPECT_TRUE(LayoutOn(2).ordered());
}

TEST_F(LayoutTest, AResumedSnapshotSendsOnlyThePiecesThatDiffer) {
  LeaveThirdBehind();
  InterruptSnapshotAfter(380);
  FlushAndKillThird();
  Write("n1", 200, 1, std::nullopt);
  Write("n1", 300, 1, 8 << 10);
  const Instant resumed = cluster_.simulator().Now();
  Start({"n3"});
  ASSERT_TRUE(Eventually([&] { return Stores(2).logs.Unfinished().empty(); }));
  EXPECT_LT(cluster_.simulator().Now() - resumed, absl::Seconds(8));
  ExpectEveryReplicaEqualsTheModel();
}

class NodeScanTest : public LayoutTest {
 protected:
  void SetUp() override {
    cluster_.shards = 9;
    StartThree();
    Write("n1", 0, 100, 10);
    ASSERT_TRUE(Eventually([&] { return AllAreConverted() && LedBy(1).size() == 3 && LedBy(2).size() == 3; }));
  }

  std::vector<ShardId> LedBy(uint32_t node) {
    std::vector<ShardId> shards;
    for (const ShardId shard : cluster_.shard_map().shards()) {
      if (NodeOf(RouterOn("n1").routes().LeaderOf(shard)) == node) shards.push_back(shard);
    }
    return shards;
  }
  std::vector<ShardId> ScannedBy(const std::string& asker, uint32_t node) {
    ScanShards scan{.request = {.max_entries = 1, .max_bytes = 99}, .shards = {0, 1, 2, 3, 4, 5, 6, 7, 8, 900}};
    const ShardScans scans = Await(RouterOn(asker).ScanNode(node, std::move(scan), kTimeout)).value();
    std::vector<ShardId> shards;
    for (const auto& [shard, result] : scans) {
      EXPECT_THAT(result.entries, SizeIs(1));
      shards.push_back(shard);
    }
    std::ranges::sort(shards);
    return shards;
  }
};

TEST_F(NodeScanTest, ANodeScansOnlyTheShardsWhoseReadIndexIsConfirmed) {
  for (const uint32_t node : {1, 2}) {
    EXPECT_THAT(ScannedBy("n1", node), testing::IsSupersetOf(LedBy(node)));
    // Its followers serve too, once it has learned its peers' terms, and new leaders have committed an entry.
    EXPECT_TRUE(Eventually([&] { return ScannedBy("n1", node) == cluster_.shard_map().shards(); }));
  }
  cluster_.Isolate("n1");
  EXPECT_THAT(ScannedBy("n1", 1), IsEmpty());
}

TEST_F(NodeScanTest, AListingIsCompleteWhileANodeHangs) {
  for (const size_t page_size : {1, 20, 1000}) EXPECT_EQ(List("n2", page_size).value(), model_);
  cluster_.Freeze("n1", absl::Seconds(30));
  EXPECT_EQ(List("n2").value(), model_);
}

TEST_F(NodeScanTest, AStateThatWasDroppedAfterItsConfirmationIsNotListedAsEmpty) {
  const ShardMap map = RouterOn("n1").map();
  const ScanRequest request{.max_entries = 1, .max_bytes = 99};
  const ShardId shard = LedBy(1).front();
  const ConfirmedShards confirmed = {{shard, {Stores(0).logs.Copies().at(shard).state}}};
  const auto scan = [&](bool has_time) {
    return ScanConfirmed(Stores(0).states, map, confirmed, request, {}, [&] { return has_time; });
  };
  EXPECT_THAT(scan(/*has_time=*/true), SizeIs(1));
  EXPECT_THAT(scan(/*has_time=*/false), IsEmpty());
  ASSERT_TRUE(Stores(0).states.Drop(confirmed.front().second.state).ok());
  EXPECT_THAT(scan(/*has_time=*/true), IsEmpty());
}

}  // namespace
}  // namespace troupe::sim
