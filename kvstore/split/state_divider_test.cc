#include "kvstore/split/state_divider.h"

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/storage/testing/stores_fixture.h"

namespace troupe::split {
namespace {

using Rows = std::map<RowKey, Record>;

// On RocksDB. The parent has the old layout.
class StateDividerTest : public StoresFixture {
 protected:
  void Begin(DividerLimits limits = {}) {
    divider_.emplace(*stores_.states, kState, revision_, *stores_.states, children_, std::move(limits));
  }
  void Change(StateChange change) {
    for (KeyWrite& write : change.writes) write.revision = ++revision_;
    change.applied = At(revision_);
    change.deferrable = true;
    Apply(change);
    if (divider_.has_value()) collected_.Add(std::move(change));
  }
  void Put(const std::string& key, SystemKind kind) { Change({.writes = {{.key = key, .value = "v", .kind = kind}}}); }
  void ChangeAnyKey(size_t value_bytes = 20) {
    KeyWrite write{.key = absl::StrCat("k", random_.Below(300))};
    write.former_expires = stores_.states->Read(kState, {write.key}, kDisk)->records[0].value_or(Record()).expires;
    if (random_.PerMille(700)) write.value = RandomBytes(value_bytes);
    if (write.value.has_value() && random_.PerMille(300)) write.expires = 1 + random_.Below(3);
    Change({.writes = {write}});
  }
  void HandOver() { divider_->queue().Append(collected_); }
  void Finish() {
    HandOver();
    ASSERT_EQ(divider_->Finish(At(revision_), {}), absl::OkStatus());
  }
  Rows RowsOf(StateId state) {
    Rows rows;
    const StateView::Piece all = stores_.states->OpenView(state).value()->Read("", SIZE_MAX).value();
    for (const KeyRecord& row : all.records) rows[{row.key, row.kind}] = row.record;
    return rows;
  }
  void ExpectExactHalves() {
    for (const ChildState& child : children_) {
      Rows rows = RowsOf(kState);
      std::erase_if(rows, [&](const auto& row) { return !child.slots.Contains(SlotOf(row.first.key)); });
      EXPECT_EQ(RowsOf(child.state), rows);
      std::vector<Expiry> index = stores_.states->Expiries(kState, 0, SIZE_MAX).value();
      std::erase_if(index, [&](const Expiry& each) { return !child.slots.Contains(SlotOf(each.key)); });
      EXPECT_EQ(stores_.states->Expiries(child.state, 0, SIZE_MAX).value(), index);
      EXPECT_TRUE(stores_.states->IsOrdered(child.state));
    }
  }

  const std::vector<ChildState> children_ = {{1, {0, 32767}, StateId(2)}, {2, {32768, 65535}, StateId(3)}};
  uint64_t revision_ = 0;
  MirrorQueue collected_;
  std::optional<StateDivider> divider_;
};

TEST_F(StateDividerTest, PiecesMayBeAheadOfTheMirroredChanges) {
  for (int i = 0; i < 500; ++i) ChangeAnyKey();
  Begin({.import_bytes = 2000, .queued_bytes = 4000});
  do {
    if (random_.PerMille(500)) HandOver();
    for (int i = 0; i < 10; ++i) ChangeAnyKey();
  } while (!divider_->CopyPiece(200).value().last);
  Finish();
  ExpectExactHalves();
}

TEST_F(StateDividerTest, IngestedTablesAndLaterChangesEndInTheParentsRowsDespiteRefusedWrites) {
  constexpr size_t kValueBytes = 30'000;
  for (int i = 0; i < 500; ++i) ChangeAnyKey(kValueBytes);
  bool refuses = true;
  Begin({.import_bytes = 1 << 20, .admit = [&](size_t) {
           return refuses && random_.PerMille(200) ? absl::UnavailableError("not yet") : absl::OkStatus();
         }});
  do {
    if (random_.PerMille(500)) HandOver();
    for (int i = 0; i < 3; ++i) ChangeAnyKey(kValueBytes);
  } while (!divider_->CopyPiece(100'000).value_or(CopiedPiece()).last);
  refuses = false;
  Finish();
  ExpectExactHalves();
}

TEST_F(StateDividerTest, ALargeStateDoesNotPassThroughTheMemtable) {
  for (int i = 0; i < 500; ++i) ChangeAnyKey(/*value_bytes=*/30'000);
  ASSERT_TRUE(stores_.states->Flush().ok());
  Begin();
  while (!divider_->CopyPiece(100'000).value().last) {
  }
  ASSERT_TRUE(divider_->Mirror().ok());
  const std::map<StateId, StateSize> sizes = stores_.states->Sizes({kState, StateId(2), StateId(3)});
  EXPECT_LT(stores_.states->pending_bytes(), sizes.at(kState).bytes / 2);
  const auto parent = static_cast<double>(sizes.at(kState).bytes);
  EXPECT_NEAR(static_cast<double>(sizes.at(StateId(2)).bytes + sizes.at(StateId(3)).bytes), parent, parent / 20);
}

TEST_F(StateDividerTest, ItOvertakesAWriterWhoAppends) {
  Begin();
  int pieces = 0;
  do {
    ASSERT_LT(++pieces, 10);
    for (int i = 0; i < 50; ++i) Put(absl::StrCat("k", 10'000 + revision_), SystemKind::kActor);
    HandOver();
  } while (!divider_->CopyPiece(1).value().last);
  Finish();
  ExpectExactHalves();
}

TEST_F(StateDividerTest, RowsOfTheWholeShardGoToBothChildrenOrNeither) {
  const std::string tag = TagWithin({0, 65535});
  for (const char* name : {"1", "2"}) Put(tag + name, SystemKind::kHistory);
  for (const char* name : {"/1", "/2"}) Put("p/" + tag + name, SystemKind::kLease);
  for (const char* type : {"i/", "d/"}) Put(type + tag, SystemKind::kTxn);
  Begin();
  ASSERT_TRUE(divider_->CopyPiece(1000).value().last);
  Change({.writes = {{.key = "p/" + tag + "/1", .kind = SystemKind::kLease}},
          .drop_system_rows_before = {{SystemKind::kHistory, tag + "2"}}});
  Finish();
  for (const ChildState& child : children_) {
    const std::string own = TagWithin(child.slots);
    Rows rows = {{{own + "2", SystemKind::kHistory}, {"v", 2}}, {{"p/" + own + "/2", SystemKind::kLease}, {"v", 4}}};
    if (own == tag) rows[{"d/" + tag, SystemKind::kTxn}] = {"v", 6};
    EXPECT_EQ(RowsOf(child.state), rows);
  }
}

TEST_F(StateDividerTest, OnlyAFinishedChildHasAnAppliedPointWhichIsTheSeals) {
  Begin();
  ASSERT_TRUE(divider_->CopyPiece(1000).value().last);
  ASSERT_TRUE(divider_->Flush().ok());
  EXPECT_EQ(stores_.states->Applied(StateId(3)).value(), std::nullopt);
  AppliedPoint first = At(7);
  first.clock = 1234;
  first.has_stamped_rows = true;
  AppliedPoint parent = first;
  parent.sealed = std::exchange(parent.point, At(9).point);
  ASSERT_TRUE(divider_->Finish(parent, {}).ok());
  first.shard = 2;
  EXPECT_EQ(stores_.states->Flushed(StateId(3)).value(), first);
}

TEST_F(StateDividerTest, AStartDropsACopyThatNoLogNames) {
  WriteLog({.take_state = StateId(4), .only_reserves = true});
  Apply({.writes = {{"k", "v", 1}}}, StateId(4));
  ASSERT_TRUE(stores_.states->Flush().ok());
  ASSERT_TRUE(Reopen().ok());
  EXPECT_EQ(stores_.logs->highest_state(), StateId(4));
  EXPECT_TRUE(stores_.logs->Unfinished().empty());
  EXPECT_TRUE(RowsOf(StateId(4)).empty());
}

}  // namespace
}  // namespace troupe::split
