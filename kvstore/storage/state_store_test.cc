// The contract of StateStore, for each implementation, against maps.
#include "kvstore/storage/state_store.h"

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/keyspace/content_hash.h"
#include "kvstore/storage/bucket_reads.h"
#include "kvstore/storage/memory/memory_state_store.h"
#include "kvstore/storage/rocksdb/rocksdb_state_store.h"
#include "kvstore/storage/testing/forgetful_file_system.h"

namespace troupe {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

enum class Kind { kMemory, kRocksDb };
constexpr auto kDisk = StateStore::ReadFrom::kDisk;
constexpr SlotRange kAllSlots{0, kSlots - 1};
constexpr StateId kOne{1};
constexpr StateId kTwo{2};

AppliedPoint At(uint64_t index) { return {{raft::LogIndex(index), raft::Term(1), {}}, index}; }
KeyWrite Put(std::string key, std::string value, uint64_t revision) {
  return {std::move(key), std::move(value), revision};
}

class StateStoreTest : public testing::TestWithParam<Kind> {
 protected:
  StateStoreTest() { Open(); }

  void Open() {
    store_.reset();
    if (GetParam() == Kind::kMemory) {
      store_ = std::make_unique<MemoryStateStore>(memory_);
      return;
    }
    env_ = MachineWith(disk_);
    auto opened = RocksDbStateStore::Open("/state", env_.get());
    ASSERT_TRUE(opened.ok()) << opened.status();
    store_ = *std::move(opened);
  }

  void Crash() {
    memory_->Crash(0);
    disk_->CutPower();
    store_.reset();
    Random random(1);
    disk_ = disk_->AfterCrash(random);
    Open();
  }

  void Apply(StateId state, const std::vector<KeyWrite>& writes, const std::optional<AppliedPoint>& applied) {
    const absl::Status done = store_->Apply(state, {.writes = writes, .applied = applied});
    ASSERT_TRUE(done.ok()) << done;
  }

  // A scan as "a=1 b=2", with "..." if there is more.
  std::string Scan(StateId state, const ScanRequest& request, SlotRange slots = kAllSlots) {
    const absl::StatusOr<ScanResult> result = (*store_->OpenView(state))->Scan(slots, request);
    if (!result.ok()) return result.status().ToString();
    std::string text;
    for (const KeyRecord& entry : result->entries) absl::StrAppend(&text, entry.key, "=", entry.record.value, " ");
    return text + (result->more ? "..." : "");
  }

  std::string Get(StateId state, const std::string& key) {
    const auto reading = store_->Read(state, {key}, kDisk);
    if (!reading.ok()) return reading.status().ToString();
    const std::optional<Record>& record = reading->records.front();
    return record.has_value() ? absl::StrCat(record->value, "@", record->version) : "none";
  }

  std::shared_ptr<MemoryStateDisk> memory_ = std::make_shared<MemoryStateDisk>();
  std::shared_ptr<ForgetfulFileSystem> disk_ = std::make_shared<ForgetfulFileSystem>();
  std::unique_ptr<rocksdb::Env> env_;
  std::unique_ptr<StateStore> store_;
};

TEST_P(StateStoreTest, DataAndAppliedPointChangeTogether) {
  Apply(kOne, {Put("a", "1", 1), Put("b", "2", 2)}, At(5));
  EXPECT_EQ(Get(kOne, "a"), "1@1");
  EXPECT_EQ(*store_->Applied(kOne), At(5));
  Apply(kOne, {{"a", std::nullopt, 3}}, At(6));
  EXPECT_EQ(Get(kOne, "a"), "none");
  EXPECT_EQ(Get(kOne, "b"), "2@2");
  EXPECT_EQ(*store_->Applied(kOne), At(6));
}

TEST_P(StateStoreTest, TheLastWriteOfAKeyInAChangeCounts) {
  std::vector<KeyWrite> writes = {{"b", std::nullopt, 1}};
  for (uint64_t revision = 2; revision < 50; ++revision) {
    for (const char* key : {"c", "b", "a"}) writes.push_back(Put(key, "early", revision));
  }
  writes.push_back({"c", std::nullopt, 50});
  writes.push_back(Put("a", "restored", 7));
  Apply(kOne, writes, At(1));
  EXPECT_EQ(Get(kOne, "a"), "restored@7");
  EXPECT_EQ(Get(kOne, "b"), "early@49");
  EXPECT_EQ(Get(kOne, "c"), "none");
}

TEST_P(StateStoreTest, ACrashTakesWhatWasNotFlushed) {
  Apply(kOne, {Put("a", "1", 1)}, At(1));
  ASSERT_TRUE(store_->Flush().ok());
  Apply(kOne, {Put("a", "2", 2)}, At(2));
  EXPECT_EQ(*store_->Flushed(kOne), At(1));
  EXPECT_EQ(*store_->Applied(kOne), At(2));
  Crash();
  EXPECT_EQ(Get(kOne, "a"), "1@1");
  EXPECT_EQ(*store_->Applied(kOne), At(1));
}

TEST_P(StateStoreTest, StatesDoNotMix) {
  Apply(kOne, {Put("a", "1", 1)}, At(1));
  Apply(kTwo, {Put("a", "2", 1), Put("b", "2", 2)}, std::nullopt);
  EXPECT_EQ(Scan(kOne, {.max_entries = 9, .max_bytes = 99}), "a=1 ");
  EXPECT_EQ(*store_->Applied(kTwo), std::nullopt);
  EXPECT_THAT(*store_->States(), ElementsAre(kOne, kTwo));
  ASSERT_TRUE(store_->Drop(kTwo).ok());
  EXPECT_EQ(Get(kTwo, "a"), "none");
  EXPECT_EQ(Get(kOne, "a"), "1@1");
  EXPECT_THAT(*store_->States(), ElementsAre(kOne));
}

TEST_P(StateStoreTest, AnswersAreKeptByEntryAndDroppedUpToOne) {
  const auto row = [](uint64_t index) { return AnswersRow{raft::LogIndex(index), absl::StrCat("answers ", index)}; };
  for (uint64_t i = 1; i <= 4; ++i) {
    ASSERT_TRUE(store_->Apply(kOne, {.writes = {Put("a", "1", i)}, .applied = At(i), .answers = {row(i)}}).ok());
  }
  ASSERT_TRUE(store_->Apply(kTwo, {.answers = {row(1)}}).ok());
  ASSERT_TRUE(store_->Apply(kOne, {.drop_answers = raft::LogIndex(2)}).ok());
  EXPECT_THAT(*store_->Answers(kOne), ElementsAre(row(3), row(4)));
  // A view of the state has them, too, however small its pieces are.
  const std::unique_ptr<StateView> view = *store_->OpenView(kOne);
  std::vector<AnswersRow> answers;
  std::vector<std::string> keys;
  StateView::Piece piece;
  do {
    piece = *view->Read(piece.next, 1);
    for (const AnswersRow& each : piece.answers) answers.push_back(each);
    for (const KeyRecord& record : piece.records) keys.push_back(record.key);
  } while (!piece.next.empty());
  EXPECT_THAT(answers, ElementsAre(row(3), row(4)));
  EXPECT_THAT(keys, ElementsAre("a"));
  ASSERT_TRUE(store_->Drop(kOne).ok());
  EXPECT_THAT(*store_->Answers(kOne), IsEmpty());
  EXPECT_THAT(*store_->Answers(kTwo), ElementsAre(row(1)));
}

TEST_P(StateStoreTest, AScanIsCutByEntriesAndBytes) {
  Apply(kOne, {Put("a", "1", 1), Put("b", "2", 2), Put("c", "3", 3)}, At(1));
  EXPECT_EQ(Scan(kOne, {.max_entries = 2, .max_bytes = 99}), "a=1 b=2 ...");
  EXPECT_EQ(Scan(kOne, {.max_entries = 9, .max_bytes = 4}), "a=1 b=2 ...");
  EXPECT_EQ(Scan(kOne, {.max_entries = 9, .max_bytes = 1}), "a=1 ...") << "the first is given whatever its size";
  EXPECT_EQ(Scan(kOne, {.max_entries = 9, .max_bytes = 3, .keys_only = true}), "a= b= c= ");
}

TEST_P(StateStoreTest, AScanCanCountItsFirstKeys) {
  Apply(kOne, {Put("a", "1", 1), Put("b", "2", 2), Put("c", "3", 3), Put("d", "4", 4)}, At(1));
  EXPECT_EQ(Scan(kOne, {.max_entries = 1, .max_bytes = 99, .count_first = 2}), "c=3 ...");
  const ScanRequest request{.after = "a", .max_entries = 1, .max_bytes = 99, .count_first = 9};
  const ScanResult all = store_->OpenView(kOne).value()->Scan({0, kSlots - 1}, request).value();
  EXPECT_EQ(all.counted, 3U);
  EXPECT_TRUE(all.entries.empty() && !all.more);
}

// A read that may not wait for the disk finds what was just written, and otherwise says that it would have to wait.
TEST_P(StateStoreTest, AReadFromMemoryNeverWaits) {
  Apply(kOne, {Put("a", "1", 1)}, At(1));
  EXPECT_EQ(store_->Read(kOne, {"a"}, StateStore::ReadFrom::kMemory)->records[0]->value, "1");
  ASSERT_TRUE(store_->Flush().ok());
  Open();
  const auto cold = store_->Read(kOne, {"a"}, StateStore::ReadFrom::kMemory);
  EXPECT_TRUE(cold.ok() || absl::IsUnavailable(cold.status())) << cold.status();
  EXPECT_EQ(Get(kOne, "a"), "1@1");
  EXPECT_EQ(store_->Read(kOne, {"a"}, StateStore::ReadFrom::kMemory)->records[0]->value, "1")
      << "it is in the cache now";
}

TEST_P(StateStoreTest, AnyCourseOfWritesGivesTheModelsScans) {
  Random random(1);
  std::map<std::string, std::string> model;
  const auto key = [&random] {
    std::string key;
    for (uint64_t i = random.Below(4); i > 0; --i) key += static_cast<char>("ab\0\xff"[random.Below(4)]);
    return key;
  };
  for (uint64_t revision = 1; revision <= 300; ++revision) {
    const std::string changed = "k" + key();
    const bool removed = random.Below(3) == 0;
    KeyWrite write{changed, std::nullopt, revision};
    if (removed) {
      model.erase(changed);
    } else {
      write.value = model[changed] = std::to_string(revision);
    }
    Apply(kOne, {write}, At(revision));
    if (random.Below(30) == 0) {
      ASSERT_TRUE(store_->Flush().ok());
    }

    const std::string prefix = "k" + key();
    const std::string after = "k" + key();
    const SlotRange slots = random.Below(2) == 0 ? kAllSlots : SlotRange{0, kSlots / 2 - 1};
    std::string want;
    uint64_t entries = 0;
    for (const auto& [k, value] : model) {
      if (!k.starts_with(prefix) || k <= after || SlotOf(k) > slots.last) continue;
      want += ++entries > 5 ? "..." : k + "=" + value + " ";
      if (entries > 5) break;
    }
    ASSERT_EQ(Scan(kOne, {.prefix = prefix, .after = after, .max_entries = 5, .max_bytes = 999}, slots), want)
        << "at revision " << revision;
  }
}

TEST_P(StateStoreTest, TheEndsOfKeysAreFoundInTheirOrder) {
  const auto ends = [](std::string key, uint64_t expires) { return KeyWrite{std::move(key), "v", 1, expires}; };
  Apply(kOne, {ends("late", 900), ends("soon", 20), ends("never", 0), ends("next", 300)}, At(1));
  Apply(kTwo, {ends("other", 10)}, At(1));
  EXPECT_THAT(*store_->Expiries(kOne, /*from=*/0, /*most=*/2), ElementsAre(Expiry{20, "soon"}, Expiry{300, "next"}));
  EXPECT_THAT(*store_->Expiries(kOne, /*from=*/21, /*most=*/9), ElementsAre(Expiry{300, "next"}, Expiry{900, "late"}));
  ASSERT_TRUE(store_->Apply(kOne, {.drop_expiries = {{20, "soon"}}}).ok());
  EXPECT_THAT(*store_->Expiries(kOne, /*from=*/0, /*most=*/1), ElementsAre(Expiry{300, "next"}));
}

// A state of so many keys, as another node would send it.
StateChange Everything(int keys) {
  std::map<std::string, KeyWrite> by_place;
  for (int i = 0; i < keys; ++i) {
    const std::string key = absl::StrCat("key", i);
    by_place[PlaceOf(SlotOf(key) / kSlotsPerBucket, key)] = {key, absl::StrCat(i), 1, i % 2 == 0 ? 100u : 0u};
  }
  StateChange change{.applied = At(9), .answers = {{raft::LogIndex(3), "answers"}}};
  for (auto& [place, write] : by_place) change.writes.push_back(std::move(write));
  return change;
}

TEST_P(StateStoreTest, WhatIsImportedIsThereAfterACrash) {
  ASSERT_TRUE(store_->Import(kTwo, Everything(100)).ok());
  Crash();
  EXPECT_EQ(Get(kTwo, "key7"), "7@1");
  EXPECT_EQ(Get(kOne, "key7"), "none");
  EXPECT_EQ(*store_->Applied(kTwo), At(9));
  EXPECT_THAT(*store_->Answers(kTwo), testing::SizeIs(1));
  EXPECT_THAT(*store_->Expiries(kTwo, /*from=*/0, /*most=*/99), testing::SizeIs(50));
  ASSERT_TRUE(store_->Drop(kTwo).ok());
  EXPECT_THAT(*store_->States(), IsEmpty());
}

TEST_P(StateStoreTest, ABucketIsReplacedByItself) {
  ASSERT_TRUE(store_->Import(kOne, Everything(500)).ok());
  ASSERT_TRUE(store_->Import(kTwo, Everything(500)).ok());
  const int bucket = SlotOf("key7") / kSlotsPerBucket;
  const auto keys = [&](StateId state) { return ReadUserKeys(**store_->OpenView(state), "", SIZE_MAX)->records; };
  const auto hash = [&](StateId state) {
    ContentHash sum;
    for (const auto& each : keys(state)) sum.Add(each.key, each.record.value, each.record.version, /*ends=*/false);
    return sum.hash;
  };
  EXPECT_EQ(hash(kOne), hash(kTwo));
  Apply(kTwo, {Put("key7", "another", 2)}, At(10));
  EXPECT_NE(hash(kOne), hash(kTwo));
  // The bucket is taken over from the first state, one record at a time.
  std::string from = PlaceOf(bucket);
  for (const KeyRecord& each : keys(kOne)) {
    if (SlotOf(each.key) / kSlotsPerBucket != bucket) continue;
    StateChange change{.replaces = std::pair(from, PlaceOf(bucket, each.key))};
    change.writes.push_back({each.key, each.record.value, each.record.version, each.record.expires});
    ASSERT_TRUE(store_->Apply(kTwo, change).ok());
    from = PlaceOf(bucket, each.key);
  }
  EXPECT_EQ(hash(kOne), hash(kTwo));
}

constexpr SystemKind kAuth = SystemKind::kAuth;
constexpr auto kLaterKind = static_cast<SystemKind>(255);

KeyWrite Row(std::string key, std::optional<std::string> value, SystemKind kind = kAuth) {
  return {.key = std::move(key), .value = std::move(value), .revision = 1, .kind = kind};
}

// What a snapshot carries, read one row at a time, as "kind:key=value".
std::vector<std::string> RowsInPieces(StateView& view) {
  std::vector<std::string> rows;
  StateView::Piece piece;
  do {
    piece = *view.Read(piece.next, 1);
    for (const KeyRecord& row : piece.records) {
      rows.push_back(absl::StrCat(static_cast<int>(row.kind), ":", row.key, "=", row.record.value));
    }
  } while (!piece.next.empty());
  return rows;
}

TEST_P(StateStoreTest, SystemRowsAreApartFromKeysAndFromOtherKinds) {
  Apply(kOne, {Put("a", "key", 1), Row("b", "2"), Row("a", "1"), Row("c", "3"), Row("a", "later", kLaterKind)}, At(1));
  Apply(kOne, {Row("c", std::nullopt)}, At(2));
  Apply(kTwo, {Row("z", "of another state")}, At(1));
  EXPECT_EQ(Get(kOne, "a"), "key@1");
  EXPECT_EQ(Get(kOne, "b"), "none");
  EXPECT_EQ(store_->Read(kOne, {RowKey("a", kAuth)}, kDisk)->records[0], (Record{"1", 1}));
  EXPECT_EQ(Scan(kOne, {.max_entries = 9, .max_bytes = 99}), "a=key ");
  EXPECT_EQ(Scan(kOne, {.max_entries = 9, .max_bytes = 99, .kind = kAuth}), "a=1 b=2 ");
  EXPECT_EQ(Scan(kOne, {.after = "a", .max_entries = 9, .max_bytes = 99, .kind = kAuth}), "b=2 ");
  EXPECT_EQ(Scan(kOne, {.prefix = "a", .max_entries = 9, .max_bytes = 99, .kind = kAuth}), "a=1 ");
  EXPECT_EQ(Scan(kOne, {.max_entries = 9, .max_bytes = 99, .kind = kLaterKind}), "a=later ");
  EXPECT_EQ(store_->Stats({kOne})->approximate_keys, 1U);
  EXPECT_THAT(ReadUserKeys(**store_->OpenView(kOne), "", SIZE_MAX)->records, testing::SizeIs(1));
  EXPECT_THAT(RowsInPieces(**store_->OpenView(kOne)), ElementsAre("0:a=key", "1:a=1", "1:b=2", "255:a=later"));
}

TEST_P(StateStoreTest, AVisitorOfSystemRowsMayScanAndStop) {
  Apply(kOne, {Row("a", "1"), Row("b", "2"), Row("bb", "later", kLaterKind), Row("c", ""), Row("d", "4")}, At(1));
  const std::unique_ptr<StateView> view = std::move(store_->OpenViews({kOne})->front());
  for (const bool go_on : {true, false}) {
    std::string seen;
    const auto visit = [&](std::string_view key, std::string_view value) {
      EXPECT_EQ(view->Scan({0, kSlots - 1}, {.max_entries = 1, .kind = kAuth})->entries.at(0).key, "a");
      seen.append(key).append("=").append(value).append(" ");
      return go_on;
    };
    EXPECT_TRUE(view->VisitSystemRows(kAuth, "b", "d", visit).ok());
    EXPECT_EQ(seen, go_on ? "b=2 c= " : "b=2 ");
  }
}

TEST_P(StateStoreTest, SystemRowsAreImportedReplacedAndDropped) {
  ASSERT_TRUE(store_->Import(kOne, {.writes = {Put("a", "key", 1), Row("a", "1"), Row("b", "2")}}).ok());
  Crash();
  const auto rows = [&] { return RowsInPieces(**store_->OpenView(kOne)); };
  EXPECT_THAT(rows(), ElementsAre("0:a=key", "1:a=1", "1:b=2"));
  ASSERT_TRUE(store_->Apply(kOne, {.replaces = std::pair(PlaceOf(0), SystemPlace())}).ok());
  EXPECT_THAT(rows(), ElementsAre("1:a=1", "1:b=2"));
  ASSERT_TRUE(
      store_->Apply(kOne, {.writes = {Row("c", "3")}, .replaces = std::pair(SystemPlaceAfter(kAuth, "a"), "")}).ok());
  EXPECT_THAT(rows(), ElementsAre("1:a=1", "1:c=3"));
  EXPECT_THAT(*store_->States(), ElementsAre(kOne));
  ASSERT_TRUE(store_->Drop(kOne).ok());
  EXPECT_THAT(rows(), IsEmpty());
}

TEST_P(StateStoreTest, TheFirstSystemRowsOfOneKindCanBeDropped) {
  Apply(kOne, {Put("a", "key", 1), Row("a", "1"), Row("a", "2", kLaterKind), Row("c", "4", kLaterKind)}, At(1));
  const StateChange trim{.writes = {Row("b", "3", kLaterKind)}, .drop_system_rows_before = {{kLaterKind, "c"}}};
  ASSERT_TRUE(store_->Apply(kOne, trim).ok());
  EXPECT_THAT(RowsInPieces(**store_->OpenView(kOne)), ElementsAre("0:a=key", "1:a=1", "255:c=4"));
}

INSTANTIATE_TEST_SUITE_P(Stores, StateStoreTest, testing::Values(Kind::kMemory, Kind::kRocksDb),
                         [](const auto& info) { return info.param == Kind::kMemory ? "Memory" : "RocksDb"; });

}  // namespace
}  // namespace troupe
