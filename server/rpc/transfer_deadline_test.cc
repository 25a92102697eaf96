#include "server/rpc/transfer_deadline.h"

#include <gtest/gtest.h>

namespace troupe {
namespace {

// The seconds until a transfer is dropped, up to an hour.
int SecondsAllowed(size_t first_bytes, size_t bytes_per_second) {
  constexpr Duration kPatience = absl::Seconds(30);
  Instant now = Instant::FromNanos(0);
  Instant deadline = ExtendedByProgress(now + kPatience, first_bytes, now + kPatience);
  int seconds = 0;
  for (; seconds < 3600 && now < deadline; ++seconds) {
    now = now + absl::Seconds(1);
    deadline = ExtendedByProgress(deadline, bytes_per_second, now + kPatience);
  }
  return seconds;
}

TEST(TransferDeadlineTest, OnlySteadyProgressKeepsATransfer) {
  EXPECT_EQ(SecondsAllowed(0, 1000), 3600);
  EXPECT_EQ(SecondsAllowed(0, 500), 60);
  EXPECT_EQ(SecondsAllowed(0, 1), 31);
  EXPECT_EQ(SecondsAllowed(4 << 20, 0), 30);
}

}  // namespace
}  // namespace troupe
