#include "kvstore/storage/rocksdb/space_reclaimer.h"

#include <atomic>
#include <optional>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "kvstore/storage/testing/stores_fixture.h"
#include "tools/test_wait.h"

namespace troupe {
namespace {

constexpr uint64_t kMiB = 1 << 20;

TEST(ReclaimPolicyTest, PassesRunWhileTheDiskIsFullAndForAWhileAfterwards) {
  ReclaimPolicy policy({.free = 200}, {.bytes = 100});
  const auto passes = [&](DiskRoom room, int ticks) {
    int count = 0;
    for (int i = 0; i < ticks; ++i) count += policy.Tick(room);
    return count;
  };
  EXPECT_EQ(passes(DiskRoom::kEnough, 1000), 0);
  EXPECT_EQ(passes(DiskRoom::kLow, 1), 1);
  EXPECT_EQ(passes(DiskRoom::kNone, 10), 5);
  EXPECT_EQ(passes(DiskRoom::kEnough, 120), 11);
  EXPECT_EQ(passes(DiskRoom::kEnough, 1000), 0);
}

TEST(ReclaimPolicyTest, ARestartCloseToTheReserveContinuesToReclaim) {
  EXPECT_TRUE(ReclaimPolicy({.free = 199}, {.bytes = 100}).Tick(DiskRoom::kEnough));
}

TEST(ReclaimPolicyTest, ALargeDiskKeepsTheDefaultsOfRocksDb) {
  const DiskUse large{.free = 5000 * kMiB, .total = 100'000 * kMiB}, small{.free = 300 * kMiB, .total = 500 * kMiB};
  EXPECT_TRUE(AutoCompactionFits(large, 95'000 * kMiB));
  EXPECT_FALSE(AutoCompactionFits(small, 200 * kMiB));
  EXPECT_EQ(TargetTableBytes(large, {.bytes = kMiB, .percent = 0}), 64 * kMiB);
  EXPECT_EQ(TargetTableBytes(small, {}), 32 * kMiB);
}

TEST(ReclaimPolicyTest, EachConcurrentCompactionNeedsItsOwnSpaceAboveTheReserve) {
  const auto fitting = [](uint64_t free_mib, uint64_t stored_mib) {
    return AutoCompactionsThatFit(4, {.free = free_mib * kMiB}, stored_mib * kMiB, /*reserved_bytes=*/1000 * kMiB);
  };
  EXPECT_EQ(fitting(999, 0), 0);
  EXPECT_EQ(fitting(2599, 50'000), 0);
  EXPECT_EQ(fitting(2600, 50'000), 1);
  EXPECT_EQ(fitting(4200, 50'000), 2);
  EXPECT_EQ(fitting(40'000, 50'000), 4);
  EXPECT_EQ(fitting(1100, 100), 4) << "together they cannot write more than is stored";
}

using CompactionThreadsTest = StoresFixture;

TEST_F(CompactionThreadsTest, FollowTheFreeSpace) {
  Close();
  stores_ = OpenStores({.env = env_.get(), .budget = {.compaction_threads = 3}}).value();
  uint64_t free = 0;
  SpaceReclaimer reclaimer(stores_, [&](const std::string&) { return DiskUse{.free = free, .total = 10'000 * kMiB}; });
  for (const auto& [free_mib, threads] : {std::pair{5000, 3}, {100, 1}, {5000, 3}}) {
    free = free_mib * kMiB;
    ASSERT_EQ(reclaimer.Tick(DiskRoom::kEnough, {.bytes = kMiB, .percent = 0}), absl::OkStatus());
    EXPECT_EQ(env_->GetBackgroundThreads(rocksdb::Env::LOW), threads) << free_mib;
  }
}

TEST(ReclaimPolicyTest, TheBudgetLeavesSpaceForPendingWritesButNeverVanishes) {
  EXPECT_EQ(CompactionBudget({.free = 120}), 80u);
  EXPECT_EQ(CompactionBudget({.free = 120, .pending = 60}), 40u);
  EXPECT_EQ(CompactionBudget({.free = 120, .pending = 500}), 20u);
}

TEST(ErasurePolicyTest, WaitsForAQuietMomentButNotForEver) {
  ErasurePolicy policy;
  EXPECT_FALSE(policy.Tick(0));
  EXPECT_FALSE(policy.Tick(1));
  EXPECT_FALSE(policy.Tick(1));
  EXPECT_TRUE(policy.Tick(1));
  for (size_t waiting = 1; waiting < ErasurePolicy::kMaxDelayTicks; ++waiting) EXPECT_FALSE(policy.Tick(waiting));
  EXPECT_TRUE(policy.Tick(100));
}

class SpaceReclaimerTest : public StoresFixture {
 protected:
  static constexpr DiskReserve kReserve{.bytes = 5 * kMiB, .percent = 0};
  static constexpr int kKeys = 2000;  // 20 MB

  SpaceReclaimerTest() {
    Close();
    files_->SetHook([this](ForgetfulFileSystem::Operation, const std::string&) {
      if (Used() > capacity_) overflowed_ = true;
      return rocksdb::IOStatus::OK();
    });
    Restart();
  }
  ~SpaceReclaimerTest() override {
    Close();
    EXPECT_FALSE(overflowed_);
  }

  void Restart() {
    CHECK(Reopen().ok());
    reclaimer_.emplace(stores_, [this](const std::string&) {
      return DiskUse{.free = capacity_ - std::min(capacity_.load(), Used()), .total = capacity_};
    });
  }

  uint64_t Used() const {
    uint64_t bytes = 0;
    for (const auto& [path, size] : files_->Files()) bytes += size;
    return bytes;
  }

  void Tick(int ticks, DiskRoom room = DiskRoom::kLow) {
    for (int i = 0; i < ticks; ++i) ASSERT_EQ(reclaimer_->Tick(room, kReserve), absl::OkStatus());
  }

  std::string Key(int i) const { return absl::StrCat(prefix_, i); }
  void Put(int i) { Apply({.writes = {{Key(i), RandomBytes(10'000), 1}}, .applied = At(1)}); }
  void DeleteEvery(int nth) {
    for (int i = 0; i < kKeys; i += nth) Apply({.writes = {{Key(i), std::nullopt, 2}}, .applied = At(2)});
  }

  // Fills the disk up to its reserve.
  void Fill() {
    for (int i = 0; i < kKeys; ++i) {
      if (i % 200 == 0) Tick(1, DiskRoom::kEnough);
      Put(i);
    }
    Tick(2);
  }

  std::string prefix_ = "key";
  std::atomic<uint64_t> capacity_ = 25 * kMiB;
  std::atomic<bool> overflowed_ = false;
  std::optional<SpaceReclaimer> reclaimer_;
};

TEST_F(SpaceReclaimerTest, OnALargeDiskOnlyMostlyDeadTablesAreRewritten) {
  capacity_ = 100'000 * kMiB;
  Tick(1, DiskRoom::kEnough);
  for (int i = 0; i < kKeys; ++i) Put(i);
  ASSERT_TRUE(stores_.states->Flush().ok());
  DeleteEvery(3);
  const uint64_t before = Used();
  Tick(1000, DiskRoom::kEnough);
  EXPECT_EQ(Used(), before);
  for (int i = 0; i < kKeys; ++i) Apply({.writes = {{Key(i), "small", 3}}, .applied = At(3)});
  Tick(DeadRangeFinder::kMinPauseTicks, DiskRoom::kEnough);
  EXPECT_LT(Used(), kMiB);
}

TEST_F(SpaceReclaimerTest, CompactionsWaitForASplitOnlyWhileLittleElseIsWritten) {
  capacity_ = 100'000 * kMiB;
  const auto compacts = [this](const SpaceDemand& demand) {
    EXPECT_EQ(reclaimer_->Tick(DiskRoom::kEnough, kReserve, demand), absl::OkStatus());
    return !stores_.state_db->GetOptions().disable_auto_compactions;
  };
  EXPECT_FALSE(compacts({.replaces_states = true}));
  EXPECT_TRUE(compacts({}));
  EXPECT_FALSE(compacts({.replaces_states = true}));
  for (int i = 0; i < kKeys; ++i) Put(i);
  ASSERT_TRUE(stores_.states->Flush().ok());
  EXPECT_TRUE(compacts({.replaces_states = true}));
}

// Writes to the store as a series of splits does, beside other shards whose rows are in the last level.
class SeriesOfSplitsTest : public SpaceReclaimerTest {
 protected:
  void SetUp() override {
    capacity_ = 100'000 * kMiB;
    for (int i = 0; i < kKeys / 4; ++i) Put(i);
    ASSERT_TRUE(stores_.state_db->CompactRange({}, nullptr, nullptr).ok());
    TickDuringSplits();
  }

  void TickDuringSplits() {
    ASSERT_EQ(reclaimer_->Tick(DiskRoom::kEnough, kReserve, {.replaces_states = true}), absl::OkStatus());
    YieldUntil("RocksDB has compacted what it may", [this] {
      const rocksdb::Options options = stores_.state_db->GetOptions();
      return options.disable_auto_compactions || TablesInLevel0() < options.level0_file_num_compaction_trigger;
    });
  }
  // The table has an applied point and a history row, so it spans the keys of all shards.
  void FlushChild(StateId child) {
    const KeyWrite row{.key = "change", .value = RandomBytes(100'000), .revision = 1, .kind = SystemKind::kHistory};
    Apply({.writes = {row}, .applied = At(1)}, child);
    ASSERT_TRUE(stores_.states->Flush().ok());
  }
  int TablesInLevel0() {
    std::string tables;
    CHECK(stores_.state_db->GetProperty("rocksdb.num-files-at-level0", &tables));
    return std::stoi(tables);
  }
  uint64_t Count(std::string_view counter) {
    for (const auto& [name, count] : stores_.states->counts()) {
      if (name == counter) return count;
    }
    LOG(FATAL) << "there is no counter " << counter;
  }
};

TEST_F(SeriesOfSplitsTest, CompactionsWriteNoMoreThanTheSplitsHaveFlushed) {
  const uint64_t flushed = Count("flush_bytes_written"), compacted = Count("compaction_bytes_written");
  for (uint64_t child = 2; child < 2 + 96; ++child) {
    FlushChild(StateId(child));
    if (child % 4 == 0) TickDuringSplits();
    ASSERT_LT(TablesInLevel0(), 20);
  }
  EXPECT_LE(Count("compaction_bytes_written") - compacted, Count("flush_bytes_written") - flushed);
}

TEST_F(SeriesOfSplitsTest, TablesThatAreIngestedBeforeTheNextFlushHideNoWrite) {
  constexpr StateId kImported(100);
  for (int round = 0; round < 3; ++round) {
    const std::string value = absl::StrCat("round ", round);
    Apply({.writes = {{"counter", "old", 1}}});
    for (uint64_t child = 2; child < 10; ++child) FlushChild(StateId(child));
    Apply({.writes = {{"counter", value, 2}}});
    // These tables overlap, so they land in level 0.
    for (int i = 0; i < 10; ++i) ASSERT_TRUE(stores_.states->Import(kImported, {.writes = {{"key", "v", 1}}}).ok());
    ASSERT_GE(TablesInLevel0(), 16);
    TickDuringSplits();
    ASSERT_LT(TablesInLevel0(), 16);
    ASSERT_EQ(stores_.states->Flush(), absl::OkStatus());
    EXPECT_EQ(stores_.states->Read(kState, {"counter"}, kDisk).value().records.at(0).value().value, value);
  }
}

TEST_F(SpaceReclaimerTest, ScansStepOverDeletedRowsOnlyUntilTheNextPass) {
  const auto slow_scans = [this] {
    const ScanRequest scan{.prefix = "{q}", .max_entries = 10, .max_bytes = kMiB};
    EXPECT_EQ((*stores_.states->OpenView(kState))->Scan({0, kSlots - 1}, scan)->entries.size(), 1u);
    EXPECT_EQ(stores_.states->Expiries(kState, 0, 10)->size(), 0u);
    return stores_.slow_ranges->size();
  };
  Apply({.writes = {{"{q}live", "v", 1}}, .applied = At(1)});
  for (const uint64_t capacity : {10'000 * kMiB, 25 * kMiB}) {
    capacity_ = capacity;
    for (int i = 0; i < 1000; ++i) {
      Apply({.writes = {{absl::StrCat("{q}", i), "v", 1, 500}}, .applied = At(1)});
      Apply({.writes = {{absl::StrCat("{q}", i), std::nullopt, 2, 0, 500}}, .applied = At(2)});
    }
    ASSERT_EQ(slow_scans(), 2u);
    Tick(100, DiskRoom::kEnough);
    EXPECT_EQ(slow_scans(), 0u) << capacity;
  }
}

TEST_F(SpaceReclaimerTest, PartialDeletesAreReclaimedWithFarLessFreeSpaceThanLiveData) {
  Fill();
  DeleteEvery(4);
  Tick(2);
  EXPECT_LT(Used(), 15'500'000u);
  for (int i = 0; i < kKeys; ++i) {
    ASSERT_EQ(stores_.states->Read(kState, {Key(i)}, kDisk)->records[0].has_value(), i % 4 != 0) << i;
  }
}

TEST_F(SpaceReclaimerTest, APassThatCanWaitLeavesReservedSpaceAlone) {
  Fill();
  DeleteEvery(4);
  capacity_ = 45 * kMiB;
  const auto pass = [this](uint64_t reserved_bytes) {
    const SpaceDemand demand{.wants_compaction = true, .reserved_bytes = reserved_bytes};
    EXPECT_EQ(reclaimer_->Tick(DiskRoom::kEnough, kReserve, demand), absl::OkStatus());
    return Used();
  };
  EXPECT_GT(pass(/*reserved_bytes=*/25 * kMiB), 20'000'000u);
  EXPECT_LT(pass(/*reserved_bytes=*/0), 15'500'000u);
}

TEST_F(SpaceReclaimerTest, DeletesInOneSlotAreReclaimedAfterARestart) {
  prefix_ = "{tag}";
  Fill();
  DeleteEvery(2);
  Restart();
  Tick(2);
  EXPECT_LT(Used(), 10'500'000u);
}

TEST_F(SpaceReclaimerTest, ADroppedStateLargerThanTheFreeSpaceIsReclaimed) {
  for (int i = 0; i < kKeys; ++i) {
    if (i % 200 == 0) Tick(1, DiskRoom::kEnough);
    Apply({.writes = {{Key(i), RandomBytes(10'000), 1}}, .applied = At(1)}, kState + i % 2);
  }
  Tick(2);
  ASSERT_EQ(stores_.states->Drop(kState + 1), absl::OkStatus());
  Tick(4);
  EXPECT_LT(Used(), 10'500'000u + kMiB);  // one table is shared with the other state
  EXPECT_EQ((*stores_.states->OpenView(kState))->Read("", SIZE_MAX)->records.size(), size_t{kKeys} / 2);
}

TEST_F(SpaceReclaimerTest, ADroppedStateIsCutOutOfTheTableThatItSharesWithASmallOne) {
  constexpr DiskReserve kForLargerTables{.bytes = 32 * kMiB, .percent = 0};
  const auto tick = [&](int ticks) {
    for (int i = 0; i < ticks; ++i) ASSERT_EQ(reclaimer_->Tick(DiskRoom::kLow, kForLargerTables), absl::OkStatus());
  };
  capacity_ = 100 * kMiB;
  const StateId small = kState + 1, dropped = kState + 2;
  for (int i = 0; i < kKeys; ++i) Put(i);
  Apply({.writes = {{"key", "value", 1}}, .applied = At(1)}, small);
  for (int i = 0; i < 600; ++i) Apply({.writes = {{Key(i), RandomBytes(10'000), 1}}, .applied = At(1)}, dropped);
  tick(2);
  capacity_ = 40 * kMiB;  // too small to rewrite the first state
  ASSERT_EQ(stores_.states->Drop(dropped), absl::OkStatus());
  tick(4);
  EXPECT_LT(Used(), 20'500'000u);
  const auto large_files = [this] {
    auto files = files_->Files();
    std::erase_if(files, [](const auto& file) { return file.second < 100'000; });
    return files;
  };
  const auto before = large_files();
  tick(20);
  EXPECT_EQ(large_files(), before) << "a table is split again and again";

  Restart();
  EXPECT_EQ((*stores_.states->OpenView(kState))->Read("", SIZE_MAX)->records.size(), size_t{kKeys});
  EXPECT_EQ((*stores_.states->OpenView(small))->Read("", SIZE_MAX)->records.size(), 1u);
  EXPECT_EQ((*stores_.states->OpenView(dropped))->Read("", SIZE_MAX)->records.size(), 0u);
}

TEST_F(SpaceReclaimerTest, ADiskFullOfLiveDataIsLeftAlone) {
  Fill();
  Tick(2);
  const auto files = files_->Files();
  Tick(20);
  EXPECT_EQ(files_->Files(), files);
}

TEST_F(SpaceReclaimerTest, AnOpenViewKeepsItsRowsUntilItIsClosed) {
  Fill();
  std::unique_ptr<StateView> view = *stores_.states->OpenView(kState);
  DeleteEvery(1);
  ASSERT_EQ(stores_.states->Drop(kState), absl::OkStatus());
  Tick(4);
  EXPECT_EQ(view->Read("", SIZE_MAX)->records.size(), size_t{kKeys});
  view.reset();
  Tick(2);
  EXPECT_LT(Used(), kMiB);
}

TEST_F(SpaceReclaimerTest, ATableLargerThanTheFreeSpaceIsReclaimedWhenItsKeysAreDeleted) {
  for (int i = 0; i < kKeys; ++i) Put(i);
  Restart();
  DeleteEvery(1);
  Tick(2);
  EXPECT_LT(Used(), kMiB);
}

TEST_F(SpaceReclaimerTest, ATruncatedLogFreesItsTablesAndItsWriteAheadLog) {
  for (uint64_t i = 1; i <= 200; ++i) {
    Append(i, RandomBytes(100'000));
    if (i == 100) Restart();
  }
  TruncateLog(197);
  Tick(2);
  EXPECT_LT(Used(), kMiB);
  EXPECT_EQ(stores_.logs->Load(0)->entries.size(), 3u);
}

// A node with plenty of free space, whose replicas share their tables and the write-ahead log.
class ErasedReplicasTest : public SpaceReclaimerTest {
 protected:
  static constexpr ShardId kShards = 50;
  static constexpr uint64_t kStateBytes = 200'000, kLogBytes = 100'000;

  ErasedReplicasTest() {
    capacity_ = 100'000 * kMiB;
    Tick(1, DiskRoom::kEnough);
    for (ShardId shard = 1; shard <= kShards; ++shard) {
      const raft::Entry entry{.index = raft::LogIndex(1), .term = raft::Term(1), .data = RandomBytes(kLogBytes)};
      WriteLog({.shard = shard,
                .begin = Copy{raft::ReplicaId(1), kState + shard},
                .hard_state = raft::HardState(),
                .append = {std::make_shared<raft::Entry>(entry)}});
      if (shard == kShards / 2) CHECK(stores_.log_db->Flush({}).ok());
    }
    for (int i = 0; i < 20; ++i) {
      for (ShardId shard = 1; shard <= kShards; ++shard) {
        Apply({.writes = {{Key(i), RandomBytes(kStateBytes / 20), 1}}, .applied = At(1)}, kState + shard);
      }
      if (i == 9) CHECK(stores_.state_db->CompactRange({}, nullptr, nullptr).ok());
    }
    CHECK(stores_.states->Flush().ok());
  }

  void Erase(ShardId shard) {
    WriteLog({.shard = shard, .erase = true});
    ASSERT_EQ(stores_.states->Drop(kState + shard), absl::OkStatus());
  }

  uint64_t CompactedBytes() const {
    uint64_t bytes = 0;
    for (const EngineCounts& counts : {stores_.logs->counts(), stores_.states->counts()}) {
      for (const auto& [name, count] : counts) bytes += name == "compaction_bytes_written" ? count : 0;
    }
    return bytes;
  }
};

TEST_F(ErasedReplicasTest, FortyInARowAreReclaimedInOnePass) {
  const uint64_t compacted = CompactedBytes();
  for (ShardId shard = 1; shard <= kShards; ++shard) {
    if (shard % 5 == 0) {
      Tick(1, DiskRoom::kEnough);
    } else {
      Erase(shard);
    }
  }
  Tick(ErasurePolicy::kQuietTicks, DiskRoom::kEnough);
  const uint64_t live = 10 * (kStateBytes + kLogBytes);
  EXPECT_LT(Used(), live * 11 / 10);
  EXPECT_LT(CompactedBytes() - compacted, live * 11 / 10);
  EXPECT_EQ((*stores_.states->OpenView(kState + 5))->Read("", SIZE_MAX)->records.size(), 20u);
  EXPECT_EQ(stores_.logs->Load(5)->entries.size(), 1u);
  const auto files = files_->Files();
  Tick(30, DiskRoom::kEnough);
  EXPECT_EQ(files_->Files(), files);
}

TEST_F(ErasedReplicasTest, TheSpaceReturnsAfterASnapshotTransferHasEnded) {
  std::unique_ptr<StateView> view = *stores_.states->OpenView(kState + 1);
  for (ShardId shard = 1; shard <= kShards; ++shard) Erase(shard);
  Tick(10, DiskRoom::kEnough);
  EXPECT_EQ(view->Read("", SIZE_MAX)->records.size(), 20u);
  view.reset();
  Tick(ErasurePolicy::kTicksBetweenPasses, DiskRoom::kEnough);
  EXPECT_LT(Used(), kMiB);
}

}  // namespace
}  // namespace troupe
