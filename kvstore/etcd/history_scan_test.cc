#include "kvstore/etcd/history_scan.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"

namespace troupe::etcd {
namespace {

// A page has ten revisions. The key "busy" changes in the first of them, and no other watched key ever does.
class HistoryScanTest : public ::testing::Test {
 protected:
  static constexpr int64_t kLast = 9999;

  HistoryScan::Cursor Join(int64_t from, const std::string& key = "quiet") {
    auto cursor = std::make_shared<EventCursor>();
    cursor->filter.keys = BoundsOfRange(key, "");
    cursor->backlog.DropBelow(from);
    scan_.Join(cursor, kLast);
    scan_.Admit();
    return cursors_.emplace_back(cursor);
  }

  // Returns how many pages were asked for.
  int Scan(int max_pages = 100'000) {
    for (int pages = 0; pages < max_pages; ++pages) {
      const std::optional<EtcdEventQuery> query = scan_.NextQuery();
      if (!query.has_value()) return pages;
      const int64_t from = query->from().revision();
      EtcdEventPage page;
      page.mutable_next()->set_revision(std::min(from + 10, query->to().revision()));
      for (const EtcdKeyBounds& keys : query->locate()) {
        EtcdSpans& located = *page.add_located();
        if (keys.begin() == "busy") *located.add_spans() = EventSpan{{from, 0}, {from, 1}}.ToProto();
      }
      scan_.OnPage(page);
    }
    return max_pages;
  }

  void Answer(const absl::StatusOr<EtcdEventPage>& page) {
    ASSERT_TRUE(scan_.NextQuery().has_value());
    EXPECT_FALSE(scan_.NextQuery().has_value());
    scan_.OnPage(page);
  }

  static std::string Spans(const HistoryScan::Cursor& cursor) {
    EtcdEventQuery query;
    cursor->backlog.Narrow(query, cursor->backlog.end().revision - 1);
    std::string text;
    for (const EtcdSpan& span : query.spans())
      absl::StrAppend(&text, span.from().revision(), "-", span.to().revision(), " ");
    return text;
  }

  const ReadBudget budget_{1 << 20};
  HistoryScan scan_{budget_};
  std::vector<HistoryScan::Cursor> cursors_;
};

TEST_F(HistoryScanTest, WatchesAtAnyPositionsTakeAtMostTwoPasses) {
  for (int from = 0; from < kLast; from += 101) Join(from);
  EXPECT_LE(Scan(), 2000);
  for (const auto& cursor : cursors_) EXPECT_EQ(cursor->backlog.first_revision(), kLast + 1);
}

TEST_F(HistoryScanTest, AWatchThatIsFarBehindDoesNotHoldUpAnother) {
  Join(0);
  Scan(10);
  const auto near = Join(kLast - 5);
  Scan(4);
  EXPECT_EQ(near->backlog.first_revision(), kLast + 1);
}

TEST_F(HistoryScanTest, WatchesBeyondOneQueryGetTheNext) {
  for (int i = 0; i < 1500; ++i) Join(kLast, absl::StrCat(i));
  EXPECT_EQ(Scan(), 2);
  for (const auto& cursor : cursors_) EXPECT_FALSE(cursor->in_scan);
}

TEST_F(HistoryScanTest, GoesOnWithoutAWatchThatDoesNotRead) {
  const auto stalled = Join(0, "busy"), other = Join(0);
  Scan();
  EXPECT_EQ(other->backlog.first_revision(), kLast + 1);
  EXPECT_EQ(stalled->backlog.end().revision, 5120);
  EXPECT_FALSE(stalled->in_scan);
}

TEST_F(HistoryScanTest, WithoutMemoryOneSpanHasAllEvents) {
  const ReadReservation all = budget_.TryReserve(1 << 20);
  const auto cursor = Join(10, "busy");
  Scan(3);
  EXPECT_EQ(Spans(cursor), "10-30 ");
}

TEST_F(HistoryScanTest, AFailureSkipsNothing) {
  const auto cursor = Join(10, "busy");
  Answer(absl::UnavailableError("no leader"));
  Scan(2);
  EXPECT_EQ(Spans(cursor), "10-10 20-20 ");
}

TEST_F(HistoryScanTest, UnderAnOlderLeaderAWatchReadsEverything) {
  const auto cursor = Join(10);
  EtcdEventPage page;
  page.add_events();
  page.mutable_next()->set_revision(11);
  Answer(page);
  EXPECT_EQ(Spans(cursor), "10-10000 ");
}

TEST_F(HistoryScanTest, APurgeAffectsOnlyTheWatchesBelowIt) {
  const auto below = Join(10), above = Join(50);
  EtcdEventPage page;
  page.set_compacted(true);
  page.mutable_head()->set_purge_floor(50);
  Answer(page);
  Scan();
  EXPECT_EQ(Spans(below), "10-10000 ");
  EXPECT_EQ(above->backlog.first_revision(), kLast + 1);
}

}  // namespace
}  // namespace troupe::etcd
