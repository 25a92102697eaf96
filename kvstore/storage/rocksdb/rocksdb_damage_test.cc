// Damage in stores with hundreds of table files: every scan gives the right result or an error.
#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "kvstore/keyspace/content_hash.h"
#include "kvstore/storage/bucket_reads.h"
#include "kvstore/storage/rocksdb/rocksdb_state_store.h"
#include "kvstore/storage/testing/stores_fixture.h"
#include "kvstore/storage/testing/table_files.h"

namespace troupe {
namespace {

using Results = std::map<std::string, absl::StatusOr<uint64_t>>;

// A hash of all that a scan has returned.
class RowDigest {
 public:
  void Add(const KeyRecord& row) { hash_.Add(row.key, row.record.value, row.record.version, false); }
  void Add(const AnswersRow& row) { hash_.Add("", row.row, row.index.value(), false); }
  void Add(const Expiry& row) { hash_.Add(row.key, "", row.at, false); }
  template <typename Row>
  uint64_t Add(const std::vector<Row>& rows) {
    for (const Row& row : rows) Add(row);
    return hash_.hash;
  }

 private:
  ContentHash hash_;
};

template <typename Row>
absl::StatusOr<uint64_t> DigestOf(const absl::StatusOr<std::vector<Row>>& rows) {
  if (!rows.ok()) return rows.status();
  return RowDigest().Add(*rows);
}

absl::StatusOr<uint64_t> ReadSnapshot(StateView& view) {
  RowDigest digest;
  for (std::string from;;) {
    const auto piece = view.Read(from, 100'000);
    if (!piece.ok()) return piece.status();
    digest.Add(piece->answers);
    const uint64_t hash = digest.Add(piece->records);
    from = piece->next;
    if (from.empty()) return hash;
  }
}

class TableDamageTest : public StoresFixture {
 protected:
  static constexpr uint64_t kKeys = 600;
  static constexpr uint64_t kTableBytes = 4000;

  // One tag, so that a listing crosses from table to table without a seek.
  static std::string Key(uint64_t i) { return absl::StrCat("{tag}", 1000 + i, std::string(200, 'k')); }
  static int Bucket() { return SlotOf("tag") / kSlotsPerBucket; }

  // Two levels. The upper one overwrites and deletes rows of the lower one, so a lost level shows as stale rows.
  void FillState() {
    for (uint64_t i = 1; i <= kKeys; ++i) {
      Apply({.writes = {{Key(i), RandomBytes(900), i, /*expires=*/i}},
             .applied = At(i),
             .answers = {{raft::LogIndex(i), RandomBytes(200)}}});
    }
    tables_ = SplitTables(*stores_.state_db, kTableBytes);
    for (uint64_t i = 2; i <= kKeys; i += 2) {
      Apply({.writes = {{Key(i), i % 10 == 0 ? std::nullopt : std::optional(RandomBytes(900)), kKeys + i}}});
    }
    Apply({.drop_answers = raft::LogIndex(50),
           .replaces = std::pair(PlaceOf(Bucket(), Key(100)), PlaceOf(Bucket(), Key(140)))});
    for (const std::string& path : SplitTables(*stores_.state_db, kTableBytes, /*level=*/5)) tables_.push_back(path);
    ASSERT_GT(tables_.size(), 200u);
    expected_ = ScanAll(*stores_.states);
    for (const auto& [scan, result] : expected_) ASSERT_TRUE(result.ok()) << scan << ": " << result.status();
    Close();
  }

  static Results ScanAll(StateStore& store) {
    Results results;
    results["deduplication"] = DigestOf(store.Answers(kState));
    results["expiry"] = DigestOf(store.Expiries(kState, 0, SIZE_MAX));
    const auto view = store.OpenView(kState);
    if (!view.ok()) return results;
    results["snapshot"] = ReadSnapshot(**view);
    const auto keys = ReadUserKeys(**view, "", SIZE_MAX);
    results["backup"] = keys.ok() ? absl::StatusOr<uint64_t>(RowDigest().Add(keys->records)) : keys.status();
    const auto list = (**view).Scan({SlotOf("tag"), SlotOf("tag")}, {.max_entries = SIZE_MAX, .max_bytes = SIZE_MAX});
    results["list"] = list.ok() ? absl::StatusOr<uint64_t>(RowDigest().Add(list->entries)) : list.status();
    return results;
  }

  // Runs every scan with one table damaged, then repairs the table.
  void ScanWithDamage(const std::string& path, bool while_open, const std::function<void(std::string&)>& damage) {
    const std::string intact = files_->Read(path).at(path);
    if (!while_open) files_->Edit(path, damage);
    const auto store = RocksDbStateStore::Open("/state", env_.get(), "", OpenMode::kReadOnly);
    if (while_open) files_->Edit(path, damage);
    for (const auto& [scan, result] : store.ok() ? ScanAll(**store) : Results{{"open", store.status()}}) {
      if (result.ok()) {
        EXPECT_EQ(*result, *expected_.at(scan)) << scan << " returned wrong rows with damage in " << path;
      } else {
        EXPECT_TRUE(absl::IsDataLoss(result.status())) << scan << ": " << result.status();
        ++detected_[scan];
      }
    }
    files_->Edit(path, [&](std::string& content) { content = intact; });
  }

  std::vector<std::string> tables_;
  Results expected_;
  std::map<std::string, int> detected_;
};

TEST_F(TableDamageTest, NoScanSkipsADamagedTable) {
  FillState();
  const std::function<void(std::string&)> damages[] = {[](std::string& table) { table.back() ^= 1; },
                                                       [](std::string& table) { table.front() ^= 1; },
                                                       [](std::string& table) { table.resize(table.size() / 2); }};
  for (size_t i = 0; 4 * i < tables_.size(); ++i) ScanWithDamage(tables_[4 * i], i % 2 == 0, damages[i % 3]);
  for (const auto& [scan, result] : expected_) EXPECT_GT(detected_[scan], 0) << scan;
}

// Such a listing has no witness until it leaves the cache, which it does at the damaged table.
TEST_F(TableDamageTest, AListingThatBeginsInTheCacheSkipsNoDamagedTable) {
  FillState();
  int detected = 0;
  for (size_t i = 0; i < tables_.size(); i += 23) {
    const auto flip = [i](std::string& table) { (i % 2 == 0 ? table.front() : table.back()) ^= 1; };
    const auto store = *RocksDbStateStore::Open("/state", env_.get(), "", OpenMode::kReadOnly);
    const auto view = *store->OpenView(kState);
    files_->Edit(tables_[i], flip);
    for (const bool reverse : {i % 3 == 0, i % 3 != 0}) {
      const auto list = [&](size_t rows) {
        return view->Scan({SlotOf("tag"), SlotOf("tag")},
                          {.max_entries = rows, .max_bytes = SIZE_MAX, .range = {.reverse = reverse}});
      };
      list(20).IgnoreError();
      for (int pass = 0; pass < 2; ++pass) {
        absl::StatusOr<ScanResult> all = list(SIZE_MAX);
        if (all.ok()) {
          if (reverse) std::ranges::reverse(all->entries);
          EXPECT_EQ(RowDigest().Add(all->entries), *expected_.at("list")) << tables_[i];
        } else {
          EXPECT_TRUE(absl::IsDataLoss(all.status())) << all.status();
          ++detected;
        }
      }
    }
    files_->Edit(tables_[i], flip);
  }
  EXPECT_GT(detected, 0);
}

TEST_F(TableDamageTest, NoSnapshotSkipsADamagedTableOfSystemRows) {
  for (uint64_t i = 1; i <= 60; ++i) {
    Apply({.writes = {{.key = Key(i), .value = RandomBytes(900), .revision = i, .kind = SystemKind::kAuth}},
           .applied = At(i)});
  }
  tables_ = SplitTables(*stores_.state_db, kTableBytes);
  // RocksDB hides read errors only where there are range deletions.
  Apply({.replaces =
             std::pair(SystemPlaceAfter(SystemKind::kAuth, Key(10)), SystemPlaceAfter(SystemKind::kAuth, Key(14)))});
  SplitTables(*stores_.state_db, kTableBytes, /*level=*/5);
  expected_ = ScanAll(*stores_.states);
  Close();
  for (const std::string& path : tables_) {
    ScanWithDamage(path, /*while_open=*/true, [](std::string& table) { table.front() ^= 1; });
  }
  EXPECT_GT(detected_["snapshot"], 5);
}

TEST_F(TableDamageTest, DamageInFilterIndexPropertiesOrFooterIsDetectedOrHarmless) {
  FillState();
  constexpr size_t kFooterBytes = 53;
  for (size_t from_end = 1; from_end < 2000; from_end += from_end < kFooterBytes ? 2 : 53) {
    SCOPED_TRACE(from_end);
    ScanWithDamage(tables_[tables_.size() - 10], /*while_open=*/false,
                   [&](std::string& table) { table[table.size() - from_end] ^= 1; });
  }
  EXPECT_GT(detected_["snapshot"], 10);
}

TEST_F(TableDamageTest, AFailedCompactionStopsWritesOnlyIfOtherReplicasCanReplaceTheStore) {
  FillState();
  files_->Edit(tables_[100], [](std::string& table) { table.front() ^= 1; });
  for (const bool sole : {true, false}) {
    ASSERT_EQ(Reopen(), absl::OkStatus());
    AppliedPoint applied = At(kKeys);
    applied.point.configuration.voters = {raft::ReplicaId(1)};
    if (!sole) applied.point.configuration.voters.emplace_back(2);
    Apply({.applied = applied});
    EXPECT_TRUE(stores_.state_db->CompactRange({}, nullptr, nullptr).IsCorruption());
    EXPECT_EQ(stores_.states->Apply(kState, {.applied = applied}).code(),
              sole ? absl::StatusCode::kOk : absl::StatusCode::kDataLoss);
    EXPECT_TRUE(absl::IsDataLoss(stores_.states->Stats({kState}).status()));
    EXPECT_TRUE(stores_.states->Read(kState, {Key(1)}, kDisk)->records[0].has_value());
  }
}

// Fails once to open a file, as when a process runs out of descriptors for a moment.
class FlakyFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "FlakyFileSystem"; }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* context) override {
    if (path != fails_once) return target()->NewRandomAccessFile(path, options, file, context);
    fails_once.clear();
    return rocksdb::IOStatus::IOError("Too many open files");
  }

  std::string fails_once;
};

TEST_F(TableDamageTest, ATransientErrorFailsTheScanButIsNotReportedAsDamage) {
  FillState();
  const auto flaky = std::make_shared<FlakyFileSystem>(files_);
  const auto env = rocksdb::NewCompositeEnv(flaky);
  int failures = 0;
  for (size_t i = 0; i < tables_.size(); i += 13) {
    const auto store = *RocksDbStateStore::Open("/state", env.get(), "", OpenMode::kReadOnly);
    const auto view = *store->OpenView(kState);
    flaky->fails_once = tables_[i];
    absl::StatusOr<uint64_t> read = ReadSnapshot(*view);
    flaky->fails_once.clear();
    if (!read.ok()) {
      ++failures;
      EXPECT_FALSE(absl::IsDataLoss(read.status())) << read.status();
      read = ReadSnapshot(*view);
    }
    EXPECT_EQ(read, expected_.at("snapshot")) << tables_[i];
  }
  EXPECT_GT(failures, 5);
}

TEST_F(TableDamageTest, LogRecoveryReturnsNoShortOrStaleLog) {
  constexpr uint64_t kEntries = 300;
  for (uint64_t i = 1; i <= kEntries; ++i) Append(i, std::string(2100, 'o'));
  tables_ = SplitTables(*stores_.log_db, kTableBytes);
  for (uint64_t i = 100; i <= kEntries + 20; ++i) Append(i, std::string(2100, 'n'));
  for (const std::string& path : SplitTables(*stores_.log_db, kTableBytes, /*level=*/5)) tables_.push_back(path);
  ASSERT_GT(tables_.size(), 150u);
  for (size_t i = tables_.size() % 9; i < tables_.size(); i += i + 9 < tables_.size() ? 9 : 1) {
    const auto flip = [&] { files_->Edit(tables_[i], [](std::string& table) { table.front() ^= 1; }); };
    Close();
    flip();
    absl::Status status = Reopen();
    if (status.ok()) status = stores_.logs->Load(0).status();
    EXPECT_TRUE(absl::IsDataLoss(status)) << "table " << i << ": " << status;
    flip();
  }
  ASSERT_TRUE(Reopen().ok());
  EXPECT_EQ(stores_.logs->Load(0)->entries.size(), kEntries + 20);
}

class SoleReplicaTest : public StoresFixture {
 protected:
  // The log no longer has the write.
  SoleReplicaTest() {
    Append(1, "set");
    Apply({.writes = {{"key", "value", 1}}, .applied = At(1)});
    CHECK(stores_.states->Flush().ok());
    TruncateLog(1);
  }

  void ExpectIntact() {
    ASSERT_EQ(Reopen(), absl::OkStatus());
    EXPECT_EQ(stores_.logs->Copies().size(), 2u);
    EXPECT_EQ(stores_.states->Read(kState, {"key"}, kDisk)->records[0], (Record{"value", 1}));
  }
};

TEST_F(SoleReplicaTest, AStartWithoutTheCurrentFileDeletesNothing) {
  Close();
  const auto current = files_->Read("/state/CURRENT");
  files_->Replace("/state/CURRENT", {});
  for (int start = 0; start < 3; ++start) EXPECT_TRUE(absl::IsFailedPrecondition(Reopen()));
  files_->Replace("/state/CURRENT", current);
  ExpectIntact();
}

TEST_F(SoleReplicaTest, AStartWithATruncatedManifestDeletesNothing) {
  ASSERT_TRUE(stores_.log_db->Flush({}).ok());
  Append(2, "after the flush");
  Close();
  const auto intact = files_->Read("/");
  for (const char* prefix : {"/state/MANIFEST", "/log/MANIFEST"}) {
    files_->Replace("/", intact);
    const auto manifest = files_->Read(prefix);
    const auto& [path, content] = *manifest.rbegin();
    for (size_t size = 0; size < content.size() && !HasFailure(); size += 17) {
      SCOPED_TRACE(absl::StrCat(size, " bytes of ", path));
      files_->Replace("/", intact);
      files_->Edit(path, [&](std::string& file) { file.resize(size); });
      if (!Reopen().ok()) files_->Replace(prefix, manifest);
      ExpectIntact();
      Close();
    }
  }
}

TEST_F(SoleReplicaTest, ARecordWhoseTypeSaysThatItsFileIsRecycledIsReportedAsDamage) {
  Append(2, "the last");
  Close();
  const auto intact = files_->Read("/");
  int damaged = 0;
  for (const auto& [path, content] : intact) {
    if (!path.ends_with(".log") && path.find("MANIFEST") == std::string::npos) continue;
    // A record is checksum(4) length(2) type(1) payload.
    const auto byte = [&bytes = content](size_t at) { return static_cast<uint8_t>(bytes.at(at)); };
    for (size_t record = 0; record < content.size(); record += 7 + byte(record + 4) + 256 * byte(record + 5)) {
      files_->Edit(path, [&](std::string& file) { file.at(record + 6) ^= 4; });
      const absl::Status opened =
          path.starts_with("/log") ? Reopen() : RocksDbStateStore::Open("/state", env_.get()).status();
      EXPECT_TRUE(absl::IsDataLoss(opened)) << path << " at " << record << ": " << opened;
      Close();
      files_->Replace("/", intact);
      ++damaged;
    }
  }
  EXPECT_GE(damaged, 8);
  ExpectIntact();
}

TEST_F(SoleReplicaTest, StartsAfterAPowerFailureKeptOnlyALaterPageOfAnUnsyncedWrite) {
  Close();
  for (const auto& [path, content] : files_->Read("/log/")) {
    if (!path.ends_with(".log")) continue;
    files_->Edit(path, [](std::string& file) { file += std::string(4096, '\0') + std::string(100, '\x08'); });
  }
  ExpectIntact();
}

TEST_F(SoleReplicaTest, IsStillServedAfterAnotherShardGaveUpTheStore) {
  ASSERT_TRUE(stores_.states->GiveUp().ok());
  ExpectIntact();
}

}  // namespace
}  // namespace troupe
