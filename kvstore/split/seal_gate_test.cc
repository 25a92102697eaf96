#include "kvstore/split/seal_gate.h"

#include "gtest/gtest.h"

namespace troupe::split {
namespace {

constexpr VoterCopy kReady{CopyStatus::kCopied}, kSlow{CopyStatus::kCopying}, kDead{.responsive = false};

// The seconds until the seal while nothing changes, or -1 for never.
int SecondsUntilSeal(const SealFacts& facts, SealGate gate = {}, Instant from = {}) {
  for (int seconds = 0; seconds < 100; ++seconds) {
    if (gate.ShouldSeal(facts, from + absl::Seconds(seconds))) return seconds;
  }
  return -1;
}

TEST(SealGateTest, ItDoesNotWaitForTheDead) {
  EXPECT_EQ(SecondsUntilSeal({}), 0);
  EXPECT_EQ(SecondsUntilSeal({.followers = {kReady, kReady}}), 0);
  EXPECT_EQ(SecondsUntilSeal({.followers = {kReady, kDead}}), 0);
}

TEST(SealGateTest, ASlowVoterGetsAsLongAgainAsTheQuorumTook) {
  EXPECT_EQ(SecondsUntilSeal({.followers = {kReady, kSlow}}), 5);
  SealGate gate;
  EXPECT_FALSE(gate.ShouldSeal({.followers = {kSlow, kSlow}}, Instant()));
  EXPECT_EQ(SecondsUntilSeal({.followers = {kReady, kSlow}}, gate, Instant() + absl::Seconds(30)), 30);
}

TEST(SealGateTest, ItNeedsAQuorumThatCanDivideAtOnce) {
  EXPECT_EQ(SecondsUntilSeal({.followers = {kSlow, kDead}}), -1);
  EXPECT_EQ(SecondsUntilSeal({.own = CopyStatus::kCopying, .followers = {kReady, kReady}}), -1);
  EXPECT_EQ(SecondsUntilSeal({.followers = {{.status = CopyStatus::kCopied, .caught_up = false}, kDead}}), -1);
}

TEST(SealGateTest, ItWaitsForMovesIntentsAndDiskSpace) {
  EXPECT_EQ(SecondsUntilSeal({.settled = false}), -1);
  EXPECT_EQ(SecondsUntilSeal({.foreign_intents = true}), -1);
  EXPECT_EQ(SecondsUntilSeal({.followers = {kReady, {CopyStatus::kNeedsSpace}}}), -1);
}

}  // namespace
}  // namespace troupe::split
