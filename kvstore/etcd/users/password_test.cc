#include "kvstore/etcd/users/password.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "actor/executor/deterministic_executor.h"
#include "kvstore/auth/auth_rows.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/users/password_checker.h"

namespace troupe::etcd {
namespace {

constexpr int kQuickCost = 4;

StoredPassword StoredFromHash(const std::string& hash) {
  return StoredPasswordOf(NewVerifier(hash, SecureRandomBytes).value());
}

StoredPassword Stored(const std::string& password) {
  return StoredFromHash(HashPassword(password, SecureRandomBytes, kQuickCost).value());
}

TEST(PasswordTest, OnlyTheRightPasswordGivesTheTokenAndAlwaysTheSame) {
  const StoredPassword stored = Stored("secret");
  const std::optional<std::string> token = TokenOfPassword(stored, "secret");
  ASSERT_TRUE(token.has_value());
  EXPECT_EQ(TokenIdOf(*token), stored.token_id);
  EXPECT_EQ(TokenOfPassword(stored, "secret"), token);
  for (const std::string& wrong :
       {std::string("Secret"), std::string(), std::string("secret\0more", 11), std::string(5000, 'x')}) {
    EXPECT_EQ(TokenOfPassword(stored, wrong), std::nullopt) << wrong;
  }
  EXPECT_EQ(TokenOfPassword(Stored(""), ""), std::nullopt);
  EXPECT_EQ(TokenOfPassword(DecoyPassword(), "secret"), std::nullopt);
}

TEST(PasswordTest, TheSameHashGivesEachUserAnotherTokenAndIsNotStored) {
  const std::string hash = HashPassword("secret", SecureRandomBytes, kQuickCost).value();
  EXPECT_NE(TokenOfPassword(StoredFromHash(hash), "secret").value(),
            TokenOfPassword(StoredFromHash(hash), "secret").value());
  const std::string digest = hash.substr(29);
  EXPECT_EQ(NewVerifier(hash, SecureRandomBytes)->SerializeAsString().find(digest), std::string::npos);
}

TEST(PasswordTest, OnlyBcryptHashesOfBoundedCostAreUsable) {
  const std::string rest = "$" + std::string(53, 'a');
  for (const char* start : {"$2a$04", "$2b$10", "$2y$14"}) EXPECT_TRUE(IsUsableBcryptHash(start + rest)) << start;
  for (const char* start : {"$2a$03", "$2a$15", "$2x$10", "$2a$1x", "$6$100", ""}) {
    EXPECT_FALSE(IsUsableBcryptHash(start + rest)) << start;
  }
  EXPECT_FALSE(IsUsableBcryptHash("$2a$10$" + std::string(53, '!')));
}

class PasswordCheckerTest : public testing::Test {
 protected:
  void LogIn(const std::string& address, const std::string& password) {
    checker_.Check(
        {.address = address, .stored = stored_, .password = password},
        [this, address](const absl::StatusOr<std::string>& token) { answers_.emplace_back(address, token.status()); });
  }
  void Flood(const std::string& address) {
    for (size_t i = 0; i < PasswordChecker::kMaxWaitingOfAddress; ++i) LogIn(address, "wrong");
  }

  Simulator simulator_{/*seed=*/1};
  DeterministicExecutor executor_{simulator_, /*node=*/1};
  PasswordChecker checker_{executor_, /*threads=*/2};
  StoredPassword stored_ = Stored("secret");
  std::vector<std::pair<std::string, absl::Status>> answers_;
};

TEST_F(PasswordCheckerTest, AFullQueueLocksOutNoClientThatHasLoggedIn) {
  LogIn("a", "secret");
  simulator_.RunFor(absl::Seconds(10));
  const StoredPassword own = std::exchange(stored_, Stored("another user's"));
  Flood("a");
  stored_ = own;
  ASSERT_EQ(answers_.size(), 1);
  LogIn("a", "wrong");
  EXPECT_EQ(answers_.back().second, kTooManyRequests());
  LogIn("a", "secret");
  EXPECT_EQ(answers_.back().second, absl::OkStatus());

  // Another address cannot use the full queue to test passwords quickly.
  Flood("b");
  LogIn("b", "secret");
  EXPECT_EQ(answers_.back().second, kTooManyRequests());
  checker_.Close();
  EXPECT_TRUE(absl::IsUnavailable(answers_.back().second));
  EXPECT_EQ(answers_.size(), 4 + 2 * PasswordChecker::kMaxWaitingOfAddress);
  simulator_.RunFor(absl::Seconds(10));
}

TEST_F(PasswordCheckerTest, AKnownAddressCannotUseTheFullQueueToGuessQuickly) {
  LogIn("a", "secret");
  simulator_.RunFor(absl::Seconds(10));
  Flood("a");
  LogIn("a", "secret");
  EXPECT_EQ(answers_.back().second, kTooManyRequests());
  simulator_.RunFor(absl::Seconds(10));
  LogIn("a", "secret");
  simulator_.RunFor(absl::Seconds(10));
  EXPECT_EQ(answers_.back().second, absl::OkStatus());
}

TEST_F(PasswordCheckerTest, AddressesTakeTurns) {
  Flood("a");
  LogIn("b", "secret");
  simulator_.RunFor(absl::Seconds(10));
  ASSERT_EQ(answers_.size(), PasswordChecker::kMaxWaitingOfAddress + 1);
  EXPECT_EQ(answers_[0], std::pair(std::string("a"), kAuthenticationFailed()));
  EXPECT_EQ(answers_[1], std::pair(std::string("b"), absl::OkStatus()));
}

TEST_F(PasswordCheckerTest, ALoginIsForgottenWhenThePasswordChanges) {
  LogIn("a", "secret");
  simulator_.RunFor(absl::Seconds(10));
  stored_ = Stored("another");
  LogIn("a", "secret");
  simulator_.RunFor(absl::Seconds(10));
  ASSERT_EQ(answers_.size(), 2);
  EXPECT_EQ(answers_[1].second, kAuthenticationFailed());
}

}  // namespace
}  // namespace troupe::etcd
