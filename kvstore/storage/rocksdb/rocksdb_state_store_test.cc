// What only the RocksDB state store has: its key count, ingestion, and the cost of reads.
#include "kvstore/storage/rocksdb/rocksdb_state_store.h"

#include <rocksdb/perf_context.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/stackable_db.h>

// RocksDB 8 moved the definition of Cache there.
#if __has_include(<rocksdb/advanced_cache.h>)
#include <rocksdb/advanced_cache.h>
#endif

#include <algorithm>
#include <atomic>
#include <functional>
#include <future>
#include <set>

#include "absl/strings/str_cat.h"
#include "kvstore/storage/rocksdb/rocksdb_support.h"
#include "kvstore/storage/rocksdb/state_row_types.h"
#include "kvstore/storage/rocksdb/state_rows.h"
#include "kvstore/storage/testing/stores_fixture.h"
#include "tools/test_wait.h"

namespace troupe {
namespace {

// Writes the keys [first, end) in ascending order, or deletes them.
StateChange Writes(int first, int end, const std::optional<std::string>& value, const char* prefix = "{tag}") {
  StateChange change{.applied = AppliedPoint()};
  for (int i = first; i < end; ++i) change.writes.push_back({absl::StrCat(prefix, 1'000'000 + i), value, 1});
  return change;
}

using ConcurrentWritesTest = StoresFixture;

TEST_F(ConcurrentWritesTest, EachStateGetsItsRowsAndLosesItsDeletedRanges) {
  constexpr int kWriters = 8, kChanges = 400, kKeysPerChange = 20;
  Close();
  const StorageBudget budget{
      .state_memtable_bytes = 1 << 20, .state_memtables = 3, .flush_threads = 3, .concurrent_state_writes = true};
  stores_ = OpenStores({.env = env_.get(), .budget = budget}).value();
  EXPECT_FALSE(BusyTime::OfProcess().contains({BusyTime::kStateWriter, "0"}));
  std::vector<std::future<void>> writers;
  writers.reserve(kWriters);
  for (int writer = 0; writer < kWriters; ++writer) {
    writers.push_back(std::async(std::launch::async, [&, state = kState + writer] {
      for (int i = 1; i <= kChanges; ++i) {
        StateChange change = Writes(i * kKeysPerChange, (i + 1) * kKeysPerChange, absl::StrCat(state.value()));
        change.applied = At(i);
        change.answers = {{raft::LogIndex(i), "answer"}};
        if (i % 4 == 0) change.drop_answers = raft::LogIndex(i - 1);
        Apply(change, state);
      }
    }));
  }
  writers.clear();  // waits for them
  for (StateId state = kState; state < kState + kWriters; ++state) {
    const StateView::Piece all = stores_.states->OpenView(state).value()->Read("", SIZE_MAX).value();
    const auto is_own = [&](const KeyRecord& row) { return row.record.value == absl::StrCat(state.value()); };
    EXPECT_EQ(std::ranges::count_if(all.records, is_own), kChanges * kKeysPerChange);
    EXPECT_EQ(all.answers, (std::vector<AnswersRow>{{raft::LogIndex(kChanges), "answer"}}));
  }
}

class RowTypesTest : public StoresFixture {
 protected:
  // The first letters of a state's keys, as RocksDB has them.
  std::set<char> KindsOf(StateId state) {
    std::set<char> kinds;
    const std::unique_ptr<rocksdb::Iterator> row(stores_.state_db->NewIterator({}));
    for (row->SeekToFirst(); row->Valid(); row->Next()) {
      if (row->key().starts_with(state_rows::StateKey(row->key()[0], state))) kinds.insert(row->key()[0]);
    }
    return kinds;
  }
};

TEST_F(RowTypesTest, EveryTypeIsWrittenAndImportedAndNoneSurvivesDrop) {
  // A new row type must be added to this change.
  const StateChange change{.writes = {{"{t}a", "value", 1, 5},
                                      {"{t}z", "value", 1},
                                      {.key = "row", .value = "value", .revision = 1, .kind = SystemKind::kAuth}},
                           .applied = At(1),
                           .answers = {{raft::LogIndex(1), "a"}},
                           .layout = RowLayout(PlaceOf(SlotOf("t") / kSlotsPerBucket, "{t}a").substr(1))};
  std::set<char> all;
  for (const state_rows::RowType& type : state_rows::RowTypes()) all.insert(type.kind);
  for (const uint64_t state : {1, 2, 4}) Apply(change, StateId(state));
  ASSERT_EQ(stores_.states->Import(StateId(3), change), absl::OkStatus());
  for (const uint64_t state : {2, 3}) {
    EXPECT_EQ(KindsOf(StateId(state)), all);
    ASSERT_EQ(stores_.states->Drop(StateId(state)), absl::OkStatus());
    EXPECT_EQ(KindsOf(StateId(state)), std::set<char>());
  }
  for (const uint64_t state : {1, 4}) EXPECT_EQ(KindsOf(StateId(state)), all);
}

TEST_F(RowTypesTest, ARowOfAnyTypeIsEnoughToListAState) {
  for (const state_rows::RowType& type : state_rows::RowTypes()) {
    ASSERT_TRUE(stores_.state_db->Put({}, state_rows::StateKey(type.kind, kState), "").ok());
    EXPECT_EQ(*stores_.states->States(), std::vector{kState}) << type.kind;
    ASSERT_EQ(stores_.states->Drop(kState), absl::OkStatus());
    EXPECT_TRUE(stores_.states->States()->empty()) << type.kind;
  }
}

using AppliedPointTest = StoresFixture;

TEST_F(AppliedPointTest, IsGoneWhileASnapshotIsOverwritten) {
  Apply({.writes = {{"a", "value", 1}}, .applied = At(1)});
  Apply({.replaces = std::pair("", SystemPlace())});
  EXPECT_FALSE(stores_.states->Applied(kState)->has_value());
  Apply({.applied = At(2), .replaces = std::pair("", "")});
  EXPECT_EQ(*stores_.states->Applied(kState), At(2));
}

TEST_F(AppliedPointTest, IsDurablyGoneWhenADropDeletesTables) {
  ASSERT_EQ(stores_.states->Import(kState, {.writes = {{"a", "value", 1}}, .applied = At(1)}), absl::OkStatus());
  ASSERT_EQ(stores_.states->Drop(kState), absl::OkStatus());
  EXPECT_FALSE(stores_.states->Flushed(kState)->has_value());
}

using CrowdedImportTest = StoresFixture;

TEST_F(CrowdedImportTest, WaitsForCompactionWhileOrdinaryWritesGoOn) {
  rocksdb::DB& db = *stores_.state_db;
  ASSERT_TRUE(
      db.SetOptions({{"disable_auto_compactions", "false"}, {"level0_file_num_compaction_trigger", "30"}}).ok());
  const StateChange change{.writes = {{"a", "value", 1}}};
  for (int i = 0; i < 20; ++i) {
    ASSERT_EQ(stores_.states->Apply(kState, change), absl::OkStatus());
    ASSERT_EQ(stores_.states->Flush(), absl::OkStatus());
  }
  EXPECT_TRUE(absl::IsUnavailable(stores_.states->Import(kState + 1, change)));
  EXPECT_EQ(stores_.states->Apply(kState, change), absl::OkStatus());
  ASSERT_TRUE(db.CompactRange({}, nullptr, nullptr).ok());
  EXPECT_EQ(stores_.states->Import(kState + 1, change), absl::OkStatus());
}

using DroppedTablesTest = StoresFixture;

TEST_F(DroppedTablesTest, AreDeletedEvenIfACompactionWritesThemAfterTheDrop) {
  rocksdb::DB& db = *stores_.state_db;
  for (int i = 0; i < 30; ++i) Apply({.writes = {{std::to_string(i), RandomBytes(100'000), 1}}});
  ASSERT_EQ(stores_.states->Flush(), absl::OkStatus());
  std::vector<rocksdb::LiveFileMetaData> tables;
  db.GetLiveFilesMetaData(&tables);
  ASSERT_EQ(tables.size(), 1);
  ASSERT_EQ(stores_.states->Drop(kState), absl::OkStatus());
  ASSERT_TRUE(db.CompactFiles({}, {tables[0].name}, db.NumberLevels() - 1).ok());
  ASSERT_GT(LiveTableBytes(db), 3'000'000);
  stores_.dropped_tables->DeleteUnread();
  EXPECT_LT(LiveTableBytes(db), 1'500'000);
}

class KeyCountTest : public StoresFixture {
 protected:
  // A busy machine may need several calls to finish a scan.
  void ExpectAbout(double keys, StateId state = kState) {
    for (int call = 0; call < 20; ++call) ASSERT_TRUE(stores_.states->Stats({state}).ok());
    EXPECT_NEAR(static_cast<double>(stores_.states->Stats({state})->approximate_keys), keys, keys * 0.15);
  }
};

TEST_F(KeyCountTest, FollowsOverwritesDeletesAndRestartsWithAndWithoutAHashTag) {
  for (const char* prefix : {"key", "{tag}"}) {
    for (int round = 0; round < 3; ++round) {
      Apply(Writes(0, 20'000, "v", prefix));
      ExpectAbout(20'000);
      ASSERT_TRUE(Reopen().ok());
    }
    for (const int left : {12'000, 1000, 7, 0}) {
      Apply(Writes(left, 20'000, std::nullopt, prefix));
      ExpectAbout(left);
    }
  }
}

TEST_F(KeyCountTest, IgnoresExpiryRowsAndTheSizeOfValues) {
  StateChange change = Writes(0, 20'000, "v");
  for (KeyWrite& write : change.writes) write.expires = 5;
  Apply(change);
  Apply(Writes(0, 50, RandomBytes(100'000), "large"));
  ExpectAbout(20'050);
  ASSERT_TRUE(Reopen().ok());
  ExpectAbout(20'050);
}

TEST_F(KeyCountTest, CountsOnlyTheGivenStatesAndFollowsASnapshot) {
  const StateId received(7);
  Apply(Writes(0, 12'000, "v"));
  StateChange part = Writes(0, 30'000, "v");
  part.applied.reset();
  ASSERT_TRUE(stores_.states->Import(received, part).ok());
  ExpectAbout(12'000);
  // A resumed transfer replaces what the source no longer has.
  const std::string from = PlaceOf(SlotOf("tag") / kSlotsPerBucket, "{tag}1020000");
  Apply({.applied = At(1), .replaces = std::pair(from, "")}, received);
  ASSERT_TRUE(stores_.states->Drop(kState).ok());
  ExpectAbout(20'000, received);
}

TEST_F(KeyCountTest, ExtrapolatesFromOneStepAndStopsReadingWhenTheScanIsDone) {
  const std::vector<StateId> states = {StateId(1), StateId(2)};
  for (const StateId state : states) Apply(Writes(0, 30'000, "v"), state);
  ASSERT_TRUE(stores_.states->Flush().ok());
  KeyCounter counter(*stores_.state_db, /*first_empty=*/StateId(3));
  const auto bytes_read_by_count = [&](absl::Duration scan_time) {
    rocksdb::get_perf_context()->Reset();
    EXPECT_NEAR(static_cast<double>(counter.Count(states, scan_time)->approximate_keys), 60'000, 9000);
    return rocksdb::get_perf_context()->iter_read_bytes;
  };
  const uint64_t first_step = bytes_read_by_count(absl::ZeroDuration());
  EXPECT_GT(bytes_read_by_count(absl::Hours(1)), 10 * first_step);
  EXPECT_EQ(bytes_read_by_count(absl::Hours(1)), 0u);
}

TEST_F(KeyCountTest, ActorBytesAreThoseBeforeCompressionAndLeaveKeysOut) {
  StateChange rows = Writes(0, 10'000, std::string(988, 'v'));
  Apply(rows);
  for (KeyWrite& write : rows.writes) write.kind = SystemKind::kActor;
  Apply(rows);
  ASSERT_TRUE(stores_.states->Flush().ok());
  EXPECT_NEAR(static_cast<double>(stores_.states->Stats({kState})->actor_bytes), 10e6, 1.5e6);
}

TEST_F(KeyCountTest, ActorsRowsCountAsBytesButNotAsKeys) {
  StateChange rows = Writes(0, 10, std::string(988, 'v'));
  for (KeyWrite& write : rows.writes) write.kind = SystemKind::kActor;
  Apply(rows);
  EXPECT_EQ(stores_.states->Stats({kState})->approximate_bytes, 10'000u);
  ASSERT_TRUE(stores_.states->Flush().ok());
  ASSERT_TRUE(Reopen().ok());
  EXPECT_EQ(stores_.states->Stats({kState})->approximate_bytes, 10'000u);
  EXPECT_EQ(stores_.states->Stats({kState})->approximate_keys, 0u);
  for (KeyWrite& write : rows.writes) write.value.reset();
  Apply(rows);
  EXPECT_EQ(stores_.states->Stats({kState})->approximate_bytes, 0u);
}

// Calls a function between the snapshot of a scan and its first read.
class InterruptedDb final : public rocksdb::StackableDB {
 public:
  explicit InterruptedDb(rocksdb::DB* db) : StackableDB(std::shared_ptr<rocksdb::DB>(db, [](rocksdb::DB*) {})) {}
  const rocksdb::Snapshot* GetSnapshot() override {
    const rocksdb::Snapshot* snapshot = StackableDB::GetSnapshot();
    after_snapshot();
    return snapshot;
  }

  std::function<void()> after_snapshot;
};

TEST_F(KeyCountTest, DeletesDuringAScanAreNotLost) {
  Apply(Writes(0, 100, "v"));
  InterruptedDb db(stores_.state_db);
  KeyCounter counter(db, /*first_empty=*/kState + 1);
  db.after_snapshot = [&] {
    Apply(Writes(0, 60, std::nullopt));
    counter.Record(kState, Writes(0, 60, std::nullopt));
  };
  EXPECT_EQ(counter.Count({kState}, absl::Hours(1))->approximate_keys, 40u);
}

using RocksDbStateStoreTest = StoresFixture;

TEST_F(RocksDbStateStoreTest, ScansDoNotWalkTheTombstonesOfOtherShards) {
  StateChange deletes = Writes(0, 1000, std::nullopt);
  for (KeyWrite& write : deletes.writes) write.former_expires = 5;
  Apply(deletes, StateId(2));
  rocksdb::get_perf_context()->Reset();
  EXPECT_TRUE(stores_.states->Expiries(kState, 0, 1)->empty());
  EXPECT_TRUE(stores_.states->Answers(kState)->empty());
  EXPECT_TRUE((*stores_.states->OpenView(kState))->Read("", 1)->records.empty());
  EXPECT_EQ(rocksdb::get_perf_context()->internal_delete_skipped_count, 0u);
}

TEST_F(RocksDbStateStoreTest, IndexesAndFiltersAreInTheCacheAndAMissIsNotAMissingKey) {
  Apply(Writes(0, 50'000, "v"));
  rocksdb::DB& db = *stores_.state_db;
  ASSERT_TRUE(db.CompactRange({}, nullptr, nullptr).ok());
  ASSERT_TRUE(Reopen().ok());
  uint64_t outside_cache = 0;
  ASSERT_TRUE(stores_.state_db->GetIntProperty(rocksdb::DB::Properties::kEstimateTableReadersMem, &outside_cache));
  EXPECT_LT(outside_cache, 10'000u);
  const auto table = *stores_.state_db->GetOptions().table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
  EXPECT_EQ(table.index_type, rocksdb::BlockBasedTableOptions::kBinarySearchWithFirstKey);
  EXPECT_GT(table.block_cache->GetCapacity(), 64u << 20);
  table.block_cache->EraseUnRefEntries();
  const auto read = stores_.states->Read(kState, {"{tag}1020000"}, StateStore::ReadFrom::kMemory);
  EXPECT_TRUE(absl::IsUnavailable(read.status())) << read.status();
}

TEST_F(RocksDbStateStoreTest, BothStoresWriteTablesThatRocksDb78Reads) {
  for (const rocksdb::DB* db : {stores_.log_db, stores_.state_db}) {
    const auto table = *db->GetOptions().table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
    EXPECT_EQ(table.format_version, 5u) << db->GetName();
    EXPECT_EQ(table.checksum, rocksdb::kXXH3) << db->GetName();
  }
}

TEST_F(RocksDbStateStoreTest, LongKeysLeaveEveryIndexSmallEnoughForTheCache) {
  Apply(Writes(0, 3000, "v", ("{tag}" + std::string(4000, 'k')).c_str()));
  rocksdb::CompactRangeOptions rewrite;
  rewrite.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
  ASSERT_TRUE(stores_.state_db->CompactRange(rewrite, nullptr, nullptr).ok());
  rocksdb::TablePropertiesCollection tables;
  ASSERT_TRUE(stores_.state_db->GetPropertiesOfAllTables(&tables).ok());
  EXPECT_LT(tables.size(), 10u);
  uint64_t rows = 0;
  for (const auto& [name, table] : tables) {
    EXPECT_LT(table->index_size, 4200u << 10) << name;
    rows += table->num_entries;
  }
  EXPECT_GE(rows, 3000u);
}

TEST_F(RocksDbStateStoreTest, AWriteDoesNotWaitForAnIngestion) {
  std::future<absl::Status> write;
  std::atomic<bool> armed = false;
  Close();
  files_->SetHook([&](ForgetfulFileSystem::Operation operation, const std::string& path) {
    const bool syncs_manifest =
        operation == ForgetfulFileSystem::Operation::kSync && path.starts_with("/state/MANIFEST");
    if (syncs_manifest && armed.exchange(false)) {
      write = std::async(std::launch::async, [&] { return stores_.states->Apply(kState, Writes(0, 1, "v")); });
      EXPECT_EQ(write.wait_for(std::chrono::seconds(30)), std::future_status::ready);
    }
    return rocksdb::IOStatus::OK();
  });
  ASSERT_TRUE(Reopen().ok());
  armed = true;
  EXPECT_TRUE(stores_.states->Import(StateId(7), Writes(0, 10, "v")).ok());
  EXPECT_TRUE(absl::IsUnavailable(write.get()));
  EXPECT_TRUE(stores_.states->Apply(kState, Writes(0, 1, "v")).ok());
  Close();
}

// Before RocksDB 7.10 (facebook/rocksdb#10922), ingested tables whose sequence numbers lie within those of a memtable
// can fail a consistency check once they are compacted within level 0.
TEST_F(RocksDbStateStoreTest, IngestionBesideWritesFlushesAndCompactionsReportsNoFalseDamage) {
  constexpr int kImports = 300;
  ASSERT_TRUE(stores_.state_db->SetOptions({{"disable_auto_compactions", "false"}}).ok());
  const auto view = stores_.states->OpenView(kState);  // with a snapshot open, ingested tables get sequence numbers
  for (int i = 0; i < kImports; ++i) {
    // The tables of these two states span the imported ones, which therefore stay in level 0.
    for (const StateId state : {kState, StateId(9999)}) Apply(Writes(i, i + 1, "v"), state);
    absl::Status imported;
    YieldUntil("compaction has caught up", [&] {
      imported = stores_.states->Import(StateId(10 + i), Writes(0, 5, "v"));
      return !absl::IsUnavailable(imported);
    });
    ASSERT_EQ(imported, absl::OkStatus());
    if (random_.PerMille(150)) {
      ASSERT_EQ(stores_.states->Flush(), absl::OkStatus());
    }
  }
  EXPECT_EQ(stores_.states->Flush(), absl::OkStatus());
  EXPECT_EQ(stores_.states->States()->size(), kImports + 2u);
}

}  // namespace
}  // namespace troupe
