#include "server/access/expiring_credentials.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "cluster/health/health.h"

namespace troupe {
namespace {

class ExpiringCredentialsTest : public testing::Test {
 protected:
  static constexpr absl::Time kNow = absl::UnixEpoch();
  static constexpr absl::Duration kDay = absl::Hours(24);

  ExpiringCredentialsTest() { credentials_.ReportTo(health_); }

  std::string Use(const std::string& user, const char* address, int days_left, int days = 365) {
    credentials_.Record({ExpiringCredentials::Kind::kToken, user, address, kNow + days_left * kDay, days * kDay}, kNow);
    return Warning();
  }
  std::string Warning() const { return health_.Warnings()["tokens"].details; }

  Health health_;
  ExpiringCredentials credentials_;
};

TEST_F(ExpiringCredentialsTest, WarnsFromTheNoticeUntilADayAfterTheLastUse) {
  EXPECT_EQ(Use("bob", "a", 31), "");
  EXPECT_EQ(Use("bob", "a", 2, /*days=*/7), "");
  EXPECT_EQ(Use("bob", "a", 30), "bob at 1970-01-31 00:00 UTC, used from a");
  credentials_.Prune(kNow + kDay);
  EXPECT_NE(Warning(), "");
  credentials_.Prune(kNow + 2 * kDay);
  EXPECT_EQ(Warning(), "");
}

TEST_F(ExpiringCredentialsTest, ARenewalDoesNotHideAClientThatMissedIt) {
  Use("bob", "a", 5);
  EXPECT_NE(Use("bob", "b", 365), "");
  EXPECT_EQ(Use("bob", "a", 365), "");
  EXPECT_NE(Use("bob", "a", 5), "");
  EXPECT_NE(Use("bob", "a", 365), "");
}

TEST_F(ExpiringCredentialsTest, NamesTheMostUrgentOfALimitedNumber) {
  Use("urgent", "a", 1);
  for (size_t i = 0; i < ExpiringCredentials::kMaxClients; ++i) Use(std::to_string(i), "a", 5);
  EXPECT_THAT(Warning(), testing::MatchesRegex("urgent at .*; and 1019 more"));
}

}  // namespace
}  // namespace troupe
