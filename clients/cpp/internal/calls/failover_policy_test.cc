#include "clients/cpp/internal/calls/failover_policy.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "clients/cpp/kv_api.h"
#include "proto/call_status.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

constexpr absl::Time kStart = absl::UnixEpoch();
constexpr absl::Time kNoAttempt = absl::InfiniteFuture();
constexpr absl::Duration kCallTimeout = absl::Seconds(9);

absl::Time At(double seconds) { return kStart + absl::Seconds(seconds); }
absl::Status Overloaded() { return WithRetryHint(absl::ResourceExhaustedError("overloaded")); }

// Lets every attempt fail at once. Returns how many there were, and when the last one began.
std::pair<size_t, absl::Time> FailAll(FailoverOptions options, size_t nodes, const absl::Status& error) {
  FailoverPolicy policy(std::move(options), kStart);
  absl::Time now = kStart;
  while (policy.NextAttemptTime() != kNoAttempt && policy.attempts() < 1000) {
    now = std::max(now, policy.NextAttemptTime());
    policy.Begin(nodes, now);
    policy.OnFailure(error, now);
  }
  return {policy.attempts(), now};
}

size_t AttemptsAtThreeNodes(FailoverRule rule, const absl::Status& error) {
  return FailAll({kCallTimeout, std::move(rule)}, 3, error).first;
}

TEST(FailoverPolicyTest, AnUnavailableNodeIsLeftAtOnceAndEachNodeIsTriedOnce) {
  const absl::Status stopping = absl::UnavailableError("stopping");
  EXPECT_TRUE(RetryIfUnavailable(stopping).next_node);
  EXPECT_EQ(FailAll({kCallTimeout, RetryIfUnavailable}, 3, stopping), std::pair(size_t{3}, kStart));
  EXPECT_EQ(FailAll({kCallTimeout, RetryIfUnavailable}, 1, stopping).first, 1);
  EXPECT_EQ(FailAll({kLastTry / 2, RetryIfUnavailable}, 3, stopping).first, 1);
}

TEST(FailoverPolicyTest, ABrokenConnectionGivesTheSameNodeAnotherAttempt) {
  EXPECT_FALSE(RetryIfUnavailable(ConnectionLostError("lost")).next_node);
  EXPECT_EQ(FailAll({kCallTimeout, RetryIfUnavailable}, 1, ConnectionLostError("lost")).first, 2);
}

TEST(FailoverPolicyTest, AnOverloadedNodeIsAskedWithBackoffUntilTheDeadline) {
  EXPECT_FALSE(RetryIfUnavailable(Overloaded()).next_node);
  const auto [attempts, last] = FailAll({kCallTimeout, RetryIfUnavailable}, 3, Overloaded());
  EXPECT_GT(attempts, 5);
  EXPECT_LT(attempts, 25);
  EXPECT_GE(last, At(8.5));
  EXPECT_LE(last, kStart + kCallTimeout - kLastTry);
  EXPECT_EQ(AttemptsAtThreeNodes(RetryIfUnavailable, absl::ResourceExhaustedError("no hint")), 1);
}

TEST(FailoverPolicyTest, OlderAndSilentNodesAreSkippedOnlyOnRequest) {
  EXPECT_EQ(AttemptsAtThreeNodes(RetryIfUnavailable, absl::UnimplementedError("")), 1);
  EXPECT_EQ(AttemptsAtThreeNodes(RetryOrSkipOlder, absl::UnimplementedError("")), 3);
  EXPECT_FALSE(RetryIfUnavailable(absl::DeadlineExceededError("")).next_node);
  EXPECT_TRUE(RetryOrSkipOlder(absl::DeadlineExceededError("")).next_node);
}

TEST(FailoverPolicyTest, ACallThatIsNotIdempotentIsRetriedOnlyAfterARefusal) {
  for (const absl::Status& error : {ConnectionLostError(""), absl::DeadlineExceededError(""), absl::UnknownError("")}) {
    EXPECT_EQ(AttemptsAtThreeNodes(RetryIfNotApplied, error), 1) << error;
  }
  EXPECT_EQ(AttemptsAtThreeNodes(RetryIfNotApplied, absl::UnavailableError("stopping")), 3);
  EXPECT_GT(AttemptsAtThreeNodes(RetryIfNotApplied, Overloaded()), 3);
}

TEST(FailoverPolicyTest, NoRuleRetriesARefusedCallerOrAClusterThatIsDown) {
  for (const auto rule : {RetryIfUnavailable, RetryOrSkipOlder, RetryIfNotApplied, RetryIfTransient}) {
    EXPECT_EQ(AttemptsAtThreeNodes(rule, absl::PermissionDeniedError("")), 1);
    EXPECT_EQ(AttemptsAtThreeNodes(rule, NoNodeAnsweredError("")), 1);
  }
  const FailoverOptions persistent{.timeout = kCallTimeout, .rule = RetryIfTransient, .persistent = true};
  EXPECT_GE(FailAll(persistent, 3, NoNodeAnsweredError("")).second, At(8.5));
}

TEST(FailoverPolicyTest, AFrozenNodeGetsAShareOfTheTimeThatDoubles) {
  FailoverPolicy policy({.timeout = absl::Seconds(20), .rule = RetryIfTransient, .first_share = 0.25}, kStart);
  EXPECT_EQ(policy.Begin(3, kStart), At(5));
  EXPECT_TRUE(policy.OnFailure(absl::DeadlineExceededError(""), At(5)).disconnect);
  EXPECT_EQ(policy.Begin(3, At(6)), At(16));
  policy.OnFailure(absl::DeadlineExceededError(""), At(16));
  EXPECT_EQ(policy.Begin(3, At(17)), At(20));
}

TEST(FailoverPolicyTest, AnAttemptThatNoOtherCouldReplaceGetsAllOfTheTime) {
  EXPECT_EQ(FailoverPolicy({kCallTimeout, RetryIfTransient}, kStart).Begin(1, kStart), At(9));
  EXPECT_EQ(FailoverPolicy({kCallTimeout, RetryIfNotApplied}, kStart).Begin(3, kStart), At(9));
}

TEST(FailoverPolicyTest, TheTimeoutBeginsAfterTheHold) {
  FailoverPolicy policy(
      {.timeout = absl::Seconds(8), .rule = RetryIfTransient, .first_share = 0.25, .hold = absl::Seconds(3)}, kStart);
  EXPECT_EQ(policy.Begin(3, kStart), At(5));
  EXPECT_EQ(policy.deadline(), At(11));
}

TEST(FailoverPolicyTest, ARefusalAfterAnUnansweredWriteLeavesTheOutcomeUnknown) {
  for (const bool writes : {false, true}) {
    FailoverPolicy policy({.timeout = kCallTimeout, .rule = RetryIfTransient, .writes = writes}, kStart);
    policy.Begin(3, kStart);
    policy.OnFailure(ConnectionLostError("lost"), kStart);
    EXPECT_EQ(policy.error(), ConnectionLostError("lost"));
    policy.Begin(3, At(1));
    policy.OnFailure(absl::PermissionDeniedError("denied"), At(1));
    EXPECT_EQ(OutcomeUnknown(policy.error()), writes);
  }
}

TEST(FailoverPolicyTest, TheDeliveryOfACallErrorDecidesWhetherTheOutcomeIsUnknown) {
  using actor::v1::CallError;
  const absl::Status cut_off =
      WithCallError(absl::UnavailableError(""), CallError::HOST_UNAVAILABLE, CallError::MAYBE_DELIVERED);
  const absl::Status expired =
      WithCallError(absl::DeadlineExceededError(""), CallError::TIMEOUT, CallError::NOT_DELIVERED);
  EXPECT_TRUE(OutcomeUnknown(cut_off));
  EXPECT_FALSE(OutcomeUnknown(expired));
  EXPECT_TRUE(OutcomeUnknown(WithCallError(Overloaded(), CallError::OVERLOADED, CallError::DELIVERED)));
  EXPECT_FALSE(OutcomeUnknown(WithCallError(absl::NotFoundError(""), CallError::APPLICATION, CallError::DELIVERED)));
  EXPECT_TRUE(RetryIfUnavailable(cut_off).next_node);
  EXPECT_EQ(AttemptsAtThreeNodes(RetryIfNotApplied, cut_off), 1);

  FailoverPolicy policy({.timeout = kCallTimeout, .rule = RetryIfTransient, .writes = true}, kStart);
  for (const absl::Status& error : {cut_off, expired}) {
    policy.Begin(3, kStart);
    policy.OnFailure(error, kStart);
    EXPECT_TRUE(OutcomeUnknown(policy.error())) << error;
  }
}

TEST(FailoverPolicyTest, HedgesUpToThreeAttemptsAndOnlyOnRequest) {
  FailoverPolicy plain({kCallTimeout, RetryIfTransient}, kStart);
  plain.Begin(5, kStart);
  plain.OnSent(kStart);
  EXPECT_EQ(plain.NextAttemptTime(), kNoAttempt);

  FailoverPolicy hedged({.timeout = kCallTimeout, .rule = RetryIfTransient, .hedge = true}, kStart);
  for (const double second : {0, 2, 4}) {
    hedged.Begin(5, At(second));
    hedged.OnSent(At(second));
    EXPECT_EQ(hedged.NextAttemptTime(), second < 4 ? At(second + 2) : kNoAttempt);
  }
  hedged.OnFailure(absl::UnavailableError(""), At(5));
  EXPECT_EQ(hedged.NextAttemptTime(), At(5));
  hedged.OnFailure(absl::InvalidArgumentError(""), At(5));
  hedged.OnFailure(absl::UnavailableError(""), At(5));
  EXPECT_EQ(hedged.NextAttemptTime(), kNoAttempt);
}

}  // namespace
}  // namespace troupe
