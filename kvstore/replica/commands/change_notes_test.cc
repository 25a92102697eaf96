#include "kvstore/replica/commands/change_notes.h"

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "kvstore/replica/test_parts.h"

namespace troupe::replica {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::SizeIs;

class ChangeNotesTest : public ReplicaPartsTest {
 protected:
  using Step = TrackChanges::Step;

  void SetUp() override {
    ReplicaPartsTest::SetUp();
    Lead();
    Track(Step::kStart);
    start_ = tracking().last;
  }
  const ChangeTracking& tracking() const { return state_.applied().tracking; }
  void Track(Step step, uint64_t stored_offset = 0, uint64_t clock = 0) {
    Commit(EncodeTrackChanges(clock, {.step = step, .repository = 1, .stored_offset = stored_offset}));
  }
  // As in "a=1", or "a" for a deletion.
  absl::StatusOr<std::vector<std::string>> ChangesAfter(ChangePosition after) {
    std::vector<std::string> changes;
    ChangePass pass{after};
    for (parts_ = 1;; ++parts_) {
      const absl::StatusOr<BucketPart> part = state_.notes().Read(**states_.OpenView(state_.id()), pass);
      if (!part.ok()) return part.status();
      for (const KeyRecord& row : part->records) {
        changes.push_back(row.record.version == 0 ? row.key
                                                  : absl::StrCat(row.key, "=", row.record.value.substr(0, 9)));
      }
      if (!part->more) return changes;
      pass.cursor = part->next;
    }
  }
  size_t StoredNotes() {
    const ScanRequest all{.max_entries = 1000, .max_bytes = 64 << 20, .kind = SystemKind::kChangeNote};
    return (*states_.OpenView(state_.id()))->Scan(kRange, all)->entries.size();
  }

  ChangePosition start_;
  int parts_ = 0;
};

TEST_F(ChangeNotesTest, ARowComesOnceAsItIsNowAndATransientOneNotAtAll) {
  for (const char* value : {"1", "2", "3"}) Commit(Encode({.key = "a", .value = value}));
  const ChangePosition middle = tracking().last;
  Commit(Encode({.key = "b", .value = "1"}));
  Commit(Encode({.key = "b"}));
  Commit(Encode({.key = "row", .value = "x", .kind = SystemKind::kActor}));
  Commit(Encode({.key = "lease", .value = "x", .kind = SystemKind::kLease}));
  EXPECT_THAT(*ChangesAfter(start_), ElementsAre("a=3", "b", "row=x"));
  EXPECT_THAT(*ChangesAfter(middle), ElementsAre("b", "row=x"));
  EXPECT_THAT(*ChangesAfter(tracking().last), IsEmpty());
}

TEST_F(ChangeNotesTest, LargeValuesAndManyNotesComeInParts) {
  for (int i = 0; i < 5; ++i) Commit(Encode({.key = absl::StrCat("large", i), .value = std::string(1 << 20, 'v')}));
  EXPECT_THAT(*ChangesAfter(start_), SizeIs(5));
  EXPECT_EQ(parts_, 3);

  const ChangePosition middle = tracking().last;
  WriteKeys batch;
  for (int i = 0; i < 200; ++i) batch.writes.push_back({absl::StrCat(i, std::string(4000, 'k')), "v"});
  for (int twice = 0; twice < 2; ++twice) Commit(EncodeCommand(0, {&batch}));
  EXPECT_THAT(*ChangesAfter(middle), SizeIs(200));
  EXPECT_GT(parts_, 4);
}

TEST_F(ChangeNotesTest, StoredNotesAreDroppedEveryFiveMinutes) {
  Commit(Encode({.key = "a", .value = "1"}));
  const ChangePosition stored = tracking().last;
  Commit(Encode({.key = "b", .value = "1"}));
  Track(Step::kStored, stored.offset, kNoteTrimIntervalMs - 1);
  EXPECT_EQ(StoredNotes(), 2);
  Track(Step::kStored, stored.offset, kNoteTrimIntervalMs);
  EXPECT_EQ(StoredNotes(), 1);
  EXPECT_TRUE(absl::IsOutOfRange(ChangesAfter(start_).status()));
  EXPECT_THAT(*ChangesAfter(stored), ElementsAre("b=1"));
}

TEST_F(ChangeNotesTest, NoPositionOutlastsAGapInTheNotes) {
  for (const Step stop : {Step::kGiveWay, Step::kForget}) {
    Commit(Encode({.key = "a", .value = "noted"}));
    const ChangePosition before = tracking().last;
    Track(stop);
    EXPECT_EQ(StoredNotes(), 0);
    Commit(Encode({.key = "a", .value = "missed"}));
    EXPECT_TRUE(absl::IsOutOfRange(ChangesAfter(before).status()));
    Track(Step::kStart);
    EXPECT_TRUE(absl::IsOutOfRange(ChangesAfter(before).status()));
    Commit(Encode({.key = "b", .value = "noted"}));
    EXPECT_TRUE(absl::IsOutOfRange(ChangesAfter(before).status()));
  }
}

TEST_F(ChangeNotesTest, APositionOfAnotherHistoryIsRefused) {
  Commit(Encode({.key = "a", .value = "1"}));
  const ChangePosition own = tracking().last;
  Commit(Encode({.key = "b", .value = "1"}));
  for (const ChangePosition other :
       {ChangePosition{own.offset, own.stamp + 1}, {own.offset + 1, own.stamp}, {UINT64_MAX, 0}, {}}) {
    EXPECT_TRUE(absl::IsOutOfRange(ChangesAfter(other).status())) << other.offset;
  }
}

}  // namespace
}  // namespace troupe::replica
