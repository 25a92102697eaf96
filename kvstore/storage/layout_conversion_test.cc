// The conversion to the ordered layout on RocksDB, beside writes, crashes and damage.
#include "kvstore/storage/layout_conversion.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/storage/rocksdb/rocksdb_state_store.h"
#include "kvstore/storage/testing/stores_fixture.h"
#include "kvstore/storage/testing/table_files.h"

namespace troupe {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using Records = std::map<std::string, Record>;

constexpr SlotRange kAllSlots{0, kSlots - 1};
constexpr uint64_t kNames = 300;

// Half of the keys share a bucket, so that steps also end within one.
std::string Name(uint64_t i) { return absl::StrCat(i % 2 == 0 ? "{tag}" : std::string("\xff\0", 2), i); }

Records AsMap(const std::vector<KeyRecord>& rows) {
  Records records;
  for (const KeyRecord& row : rows) EXPECT_TRUE(records.emplace(row.key, row.record).second) << "twice: " << row.key;
  return records;
}

// Also checks the order on which bucket hashes depend.
Records ReadAll(StateView& view) {
  std::vector<KeyRecord> rows;
  std::map<int, std::string> last_in_bucket;
  StateView::Piece piece;
  do {
    piece = view.Read(piece.next, 500).value();
    for (const KeyRecord& row : piece.records) {
      if (row.kind != SystemKind::kNone) continue;
      EXPECT_LT(std::exchange(last_in_bucket[SlotOf(row.key) / kSlotsPerBucket], row.key), row.key);
      rows.push_back(row);
    }
  } while (!piece.next.empty());
  return AsMap(rows);
}

std::vector<std::string> ListInPages(StateView& view, const std::string& prefix, const ScanRange& range) {
  std::vector<std::string> keys;
  ScanRequest request{.prefix = prefix, .max_entries = 70, .max_bytes = SIZE_MAX, .range = range};
  for (bool more = true; more;) {
    const ScanResult page = view.Scan(kAllSlots, request).value();
    for (const KeyRecord& row : page.entries) keys.push_back(request.after.emplace(row.key));
    more = page.more;
  }
  return keys;
}

class LayoutConversionTest : public StoresFixture {
 protected:
  void Write(uint64_t name, bool remove = false) {
    KeyWrite write{.key = Name(name), .revision = ++revision_};
    if (remove) {
      model_.erase(write.key);
    } else {
      write.value = RandomBytes(20);
      write.expires = name % 5 == 0 ? 1000 + name : 0;
      model_[write.key] = {*write.value, write.revision, write.expires};
    }
    Apply({.writes = {write}, .applied = At(revision_)});
  }
  void Fill() {
    for (uint64_t name = 0; name < kNames; ++name) Write(name);
    Apply({.writes = {{.key = "row", .value = "system", .revision = 1, .kind = SystemKind::kAuth}}});
  }
  void Step(size_t bytes) { Apply(ReadConversionStep(*stores_.states, kState, bytes).value()); }

  void ExpectModel() {
    StateStore& store = *stores_.states;
    const std::unique_ptr<StateView> view = store.OpenView(kState).value();
    EXPECT_EQ(ReadAll(*view), model_);
    for (const std::string prefix : {"", "{tag}1", "\xff"}) {
      const std::string from = Name(random_.Below(kNames)), to = Name(random_.Below(kNames));
      for (const ScanRange& range : {ScanRange(), {.reverse = true}, {from, to}, {from, to, /*reverse=*/true}}) {
        std::vector<std::string> expected;
        for (const auto& [key, record] : model_) {
          if (key.starts_with(prefix) && key >= range.from && (range.to.empty() || key < range.to))
            expected.push_back(key);
        }
        if (range.reverse) std::ranges::reverse(expected);
        EXPECT_EQ(ListInPages(*view, prefix, range), expected);
      }
    }
    for (uint64_t name = 0; name < kNames; ++name) {
      const auto known = model_.find(Name(name));
      const std::optional<Record> expected = known == model_.end() ? std::nullopt : std::optional(known->second);
      ASSERT_EQ(store.Read(kState, {Name(name)}, kDisk).value().records.front(), expected) << name;
      const auto in_memory = store.Read(kState, {Name(name)}, StateStore::ReadFrom::kMemory);
      if (!absl::IsUnavailable(in_memory.status())) {
        ASSERT_EQ(in_memory.value().records.front(), expected) << name;
      }
    }
    EXPECT_EQ(store.Stats({kState}).value().approximate_keys, model_.size());
    EXPECT_EQ(store.Read(kState, {RowKey("row", SystemKind::kAuth)}, kDisk).value().records.front(),
              (Record{"system", 1}));
  }

  std::set<char> RowTypesOnDisk() {
    std::set<char> types;
    const std::unique_ptr<rocksdb::Iterator> row(stores_.state_db->NewIterator({}));
    for (row->SeekToFirst(); row->Valid(); row->Next()) types.insert(row->key()[0]);
    return types;
  }

  Records model_;
  uint64_t revision_ = 0;
};

TEST_F(LayoutConversionTest, EveryReadIsRightAfterEachStepAndWrite) {
  Fill();
  int steps = 0;
  for (; !stores_.states->IsOrdered(kState) && !HasFailure(); ++steps) {
    const std::unique_ptr<StateView> earlier = stores_.states->OpenView(kState).value();
    const Records before = model_;
    Step(/*bytes=*/1 + random_.Below(1500));
    for (int i = 0; i < 20; ++i) Write(random_.Below(kNames), /*remove=*/i % 3 == 0);
    if (steps % 5 == 0) {
      ASSERT_TRUE(stores_.states->Flush().ok());
    }
    ExpectModel();
    EXPECT_EQ(ReadAll(*earlier), before);
  }
  EXPECT_GT(steps, 10);
}

TEST_F(LayoutConversionTest, GoesOnFromTheLastFlushAfterEachCrash) {
  Fill();
  std::shared_ptr<ForgetfulFileSystem> files = files_;
  std::unique_ptr<rocksdb::Env> env;
  int crashes = 0;
  for (; !stores_.states->IsOrdered(kState) && !HasFailure(); ++crashes) {
    Step(/*bytes=*/1500);
    Write(random_.Below(kNames), /*remove=*/true);
    CHECK(stores_.states->Flush().ok());
    const RowLayout flushed = stores_.states->OpenView(kState).value()->layout();
    Step(/*bytes=*/1500);
    files->CutPower();
    Close();
    files = files->AfterCrash(random_);
    env = MachineWith(files);
    stores_.states = RocksDbStateStore::Open("/state", env.get()).value();
    EXPECT_EQ(stores_.states->OpenView(kState).value()->layout(), flushed);
    ExpectModel();
  }
  Close();
  EXPECT_GT(crashes, 5);
}

TEST_F(LayoutConversionTest, OnlyTheConversionWritesTheNewRowsAndItLeavesNoOldOnes) {
  Apply({.layout = RowLayout()});  // as the first piece of a snapshot does
  Fill();
  EXPECT_THAT(RowTypesOnDisk(), ElementsAre('a', 'd', 's', 'x'));
  const std::vector<Expiry> expiries = stores_.states->Expiries(kState, 0, SIZE_MAX).value();
  EXPECT_THAT(UnconvertedShards(*stores_.logs, *stores_.states), ElementsAre(0, kMapShard));
  while (!stores_.states->IsOrdered(kState)) Step(/*bytes=*/4000);
  EXPECT_EQ(stores_.dropped_states->size(), 1U) << "the old rows' space is reclaimed";
  ASSERT_TRUE(Reopen().ok());
  EXPECT_THAT(RowTypesOnDisk(), ElementsAre('L', 'a', 'c', 's', 'x'));
  EXPECT_EQ(stores_.states->Expiries(kState, 0, SIZE_MAX).value(), expiries);
  EXPECT_EQ(stores_.states->Applied(kState).value(), At(revision_));
  EXPECT_THAT(UnconvertedShards(*stores_.logs, *stores_.states), ElementsAre(kMapShard));
  ExpectModel();
  ASSERT_TRUE(stores_.states->Drop(kState).ok());
  EXPECT_THAT(RowTypesOnDisk(), IsEmpty());
}

TEST_F(LayoutConversionTest, TheFirstPieceOfAResumedSnapshotRemovesTheOldRowsBeforeItsBoundary) {
  Fill();
  Apply({.replaces = std::pair("", OrderedPlace("a")), .layout = RowLayout::Ordered()});
  EXPECT_THAT(RowTypesOnDisk(), ElementsAre('L', 's', 'x'));
}

TEST_F(LayoutConversionTest, StopsAtADamagedTableInsteadOfDeletingItsKeys) {
  for (uint64_t name = 0; name < kNames; ++name) {
    Apply({.writes = {{Name(name), RandomBytes(500), name + 1}}, .applied = At(name + 1)});
  }
  const std::vector<std::string> tables = SplitTables(*stores_.state_db, /*table_bytes=*/4000);
  const Records all = ReadAll(*stores_.states->OpenView(kState).value());
  Close();
  const std::string& damaged = tables[tables.size() / 2];
  const auto flip = [](std::string& table) { table.front() ^= 1; };
  files_->Edit(damaged, flip);
  ASSERT_TRUE(Reopen().ok());
  absl::StatusOr<StateChange> step;
  while ((step = ReadConversionStep(*stores_.states, kState, 10'000)).ok()) {
    ASSERT_NE(step->layout, RowLayout::Ordered());
    Apply(*step);
  }
  EXPECT_TRUE(absl::IsDataLoss(step.status())) << step.status();
  files_->Edit(damaged, flip);
  EXPECT_EQ(ReadAll(*stores_.states->OpenView(kState).value()), all);
}

TEST_F(LayoutConversionTest, ViewsThatShareACursorReadTheirOwnStates) {
  const std::vector<StateId> states = {StateId(9), StateId(5), StateId(6), StateId(7)};
  std::map<StateId, Records> models;
  for (const StateId state : states) {
    if (state != StateId(6)) Apply({.layout = RowLayout::Ordered()}, state);
    for (uint64_t name = 0; name < 40 && state != StateId(7); ++name) {
      const Record& record = models[state][Name(name)] = {RandomBytes(300), name + 1};
      Apply({.writes = {{Name(name), record.value, record.version}}}, state);
    }
    ASSERT_TRUE(state == StateId(5) || stores_.states->Flush().ok());
  }
  const auto views = stores_.states->OpenViews(states).value();
  for (const std::string prefix : {"{tag}1", "", "nothing", "\xff"}) {
    for (size_t i = 0; i < states.size(); ++i) {
      Records expected = models[states[i]];
      std::erase_if(expected, [&](const auto& each) { return !each.first.starts_with(prefix); });
      const auto page = views[i]->Scan(kAllSlots, {.prefix = prefix, .max_entries = 99, .max_bytes = SIZE_MAX});
      EXPECT_EQ(AsMap(page.value().entries), expected) << "state " << states[i].value();
    }
  }
}

// Otherwise a resumed snapshot could keep a row where its layout does not look for it.
TEST_F(LayoutConversionTest, APiecesHashTellsWhereItsRowsAreAndWhenTheyExpire) {
  const auto hash = [&](StateId state) {
    return HashOfPiece(stores_.states->OpenView(state).value()->Read(OrderedPlace(), 999).value());
  };
  const KeyWrite write{"key", "value", /*revision=*/1, /*expires=*/500};
  Apply({.writes = {write}}, StateId(5));
  Apply({.writes = {write}}, StateId(6));
  Apply({.writes = {write}, .layout = RowLayout::Ordered()}, StateId(7));
  Apply({.writes = {{"key", "value", /*revision=*/1, /*expires=*/501}}}, StateId(8));
  EXPECT_EQ(hash(StateId(5)), hash(StateId(6)));
  EXPECT_NE(hash(StateId(5)), hash(StateId(7)));
  EXPECT_NE(hash(StateId(5)), hash(StateId(8)));
}

}  // namespace
}  // namespace troupe
