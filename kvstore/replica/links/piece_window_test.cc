#include "kvstore/replica/links/piece_window.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "kvstore/replica/links/snapshots.h"

namespace troupe {
namespace {

using Places = std::vector<std::string>;

PieceWindow::Frame Piece(const std::string& from, const std::string& next, const Places& upcoming = {}) {
  PieceWindow::Frame piece;
  piece.set_from(from);
  piece.set_next(next);
  for (const std::string& place : upcoming) piece.add_upcoming(place);
  return piece;
}

TEST(PieceWindowTest, YieldsPiecesInOrderAndRequestsOnlyWhatIsMissing) {
  PieceWindow window;
  const Instant now;
  EXPECT_EQ(window.TakeRequests(now), Places{""});
  EXPECT_TRUE(window.Add(Piece("", "b", {"a", "b", "c", "d"}), now));
  EXPECT_EQ(window.TakeRequests(now), Places{});
  EXPECT_TRUE(window.TakeNext().has_value());
  EXPECT_EQ(window.TakeRequests(now), (Places{"b", "c", "d"}));
  EXPECT_TRUE(window.Add(Piece("d", ""), now));
  EXPECT_FALSE(window.Add(Piece("d", ""), now));
  EXPECT_FALSE(window.Add(Piece("x", ""), now));
  EXPECT_FALSE(window.TakeNext().has_value());
  window.OnTimeout();
  EXPECT_EQ(window.TakeRequests(now), Places{"b"});
  EXPECT_TRUE(window.Add(Piece("b", "d"), now));
  EXPECT_EQ(window.TakeNext().value().from(), "b");
  EXPECT_EQ(window.TakeNext().value().from(), "d");
  EXPECT_EQ(window.TakeRequests(now), Places{});
}

TEST(PieceWindowTest, ASlowLinkHasAShortQueue) {
  const auto place = [](int piece) { return std::string(piece, 'p'); };
  for (const Duration per_piece : {absl::Milliseconds(100), absl::Milliseconds(900), absl::Seconds(3)}) {
    PieceWindow window;
    Instant now;
    int queued = 0;
    for (int i = 0; i < 30; ++i, --queued) {
      queued += static_cast<int>(window.TakeRequests(now).size());
      ASSERT_GT(queued, 0);
      ASSERT_LT(queued * per_piece, Snapshots::kPatience / 2);
      now = now + per_piece;
      window.Add(Piece(place(i), place(i + 1), {place(3 * i + 1), place(3 * i + 2), place(3 * i + 3)}), now);
      ASSERT_TRUE(window.TakeNext().has_value());
    }
  }
}

}  // namespace
}  // namespace troupe
