#include "kvstore/admin/backup_limit.h"

#include <cstdint>

#include "gtest/gtest.h"

namespace troupe {
namespace {

TEST(BackupLimitTest, TheWarningBeginsAtTwoThirdsOfTheLimit) {
  constexpr uint64_t kThreshold = uint64_t{90} << 30;
  EXPECT_FALSE(BackupLimitWarning(kThreshold - 1).has_value());
  EXPECT_EQ(BackupLimitWarning(kThreshold).value().summary,
            "durable actors, topics and keyspaces hold about 90 GiB, and `backup -` fails above about 135 GiB");
}

}  // namespace
}  // namespace troupe
