#include "kvstore/service/attempt_counter.h"

#include <thread>

#include "gtest/gtest.h"

namespace troupe {
namespace {

TEST(AttemptCounterTest, OnlyTheLatestAttemptHasASuccessor) {
  AttemptCounter attempts;
  EXPECT_EQ(attempts.latest(), 0);
  EXPECT_TRUE(attempts.BeginAfter(0));
  EXPECT_FALSE(attempts.BeginAfter(0));
  EXPECT_TRUE(attempts.BeginAfter(1));
  EXPECT_EQ(attempts.latest(), 2);
}

TEST(AttemptCounterTest, AnEffectIsPossibleUntilAllAttemptsHaveEndedWithoutOne) {
  AttemptCounter attempts;
  EXPECT_FALSE(attempts.MayHaveTakenEffect());
  ASSERT_TRUE(attempts.BeginAfter(0));
  ASSERT_TRUE(attempts.BeginAfter(1));
  ASSERT_FALSE(attempts.BeginAfter(1));
  attempts.EndWithoutEffect();
  EXPECT_TRUE(attempts.MayHaveTakenEffect());
  attempts.EndWithoutEffect();
  EXPECT_FALSE(attempts.MayHaveTakenEffect()) << "the attempt that did not begin must not count";
}

TEST(AttemptCounterTest, AnUnknownOutcomeOutlastsLaterRefusals) {
  AttemptCounter attempts;
  ASSERT_TRUE(attempts.BeginAfter(0));
  attempts.EndWithUnknownOutcome();
  ASSERT_TRUE(attempts.BeginAfter(1));
  attempts.EndWithoutEffect();
  EXPECT_TRUE(attempts.MayHaveTakenEffect());
}

TEST(AttemptCounterTest, TheOutcomeCanBeUnknownFromTheStart) {
  EXPECT_TRUE(AttemptCounter(/*outcome_unknown=*/true).MayHaveTakenEffect());
}

TEST(AttemptCounterTest, OnlyTheLatestAttemptGivesUp) {
  AttemptCounter attempts;
  ASSERT_TRUE(attempts.BeginAfter(0));
  ASSERT_TRUE(attempts.BeginAfter(1));
  EXPECT_FALSE(attempts.CloseAfter(1));
  EXPECT_EQ(attempts.latest(), 2);
  EXPECT_TRUE(attempts.CloseAfter(2));
  EXPECT_FALSE(attempts.CloseAfter(2));
  EXPECT_TRUE(attempts.MayHaveTakenEffect()) << "closing does not end the pending attempts";
}

TEST(AttemptCounterTest, AClosedCounterStaysClosed) {
  AttemptCounter attempts;
  attempts.Close();
  EXPECT_FALSE(attempts.BeginAfter(0));
  EXPECT_FALSE(attempts.BeginAfter(attempts.latest()));
  EXPECT_EQ(attempts.latest(), AttemptCounter::kClosed);
  EXPECT_FALSE(attempts.MayHaveTakenEffect());
}

TEST(AttemptCounterTest, AThreadThatGivesUpSeesTheAttemptOfAnother) {
  for (int round = 0; round < 200; ++round) {
    AttemptCounter attempts;
    std::thread sender([&attempts] {
      if (attempts.BeginAfter(0)) attempts.EndWithUnknownOutcome();
    });
    while (!attempts.CloseAfter(1)) std::this_thread::yield();
    EXPECT_TRUE(attempts.MayHaveTakenEffect());
    sender.join();
  }
}

}  // namespace
}  // namespace troupe
