#include "server/rpc/call_budget.h"

#include <gtest/gtest.h>

#include <memory>
#include <vector>

namespace troupe {
namespace {

constexpr Amounts kLimits = {1200, 1 << 20, 1 << 20};

size_t TakeAll(CallBudget::Share& share) {
  size_t taken = 0;
  while (share.Take(Held::kCalls, 1)) ++taken;
  return taken;
}

TEST(CallBudgetTest, OneAddressGetsAQuarterHoweverManyConnectionsItHas) {
  CallBudget budget(kLimits);
  std::vector<std::unique_ptr<CallBudget::Share>> shares;
  size_t taken = 0;
  for (int i = 0; i < 50; ++i) {
    shares.push_back(std::make_unique<CallBudget::Share>(budget, "10.0.0.1"));
    taken += TakeAll(*shares.back());
  }
  EXPECT_LE(taken, 300u);
  EXPECT_GE(taken, 290u);
  CallBudget::Share other(budget, "10.0.0.2");
  EXPECT_EQ(TakeAll(other), 150u);
}

TEST(CallBudgetTest, AConnectionGetsItsShareBesideAGreedyOneOfTheSameAddress) {
  CallBudget budget(kLimits);
  CallBudget::Share greedy(budget, "10.0.0.1"), modest(budget, "10.0.0.1");
  TakeAll(greedy);
  EXPECT_EQ(TakeAll(modest), 75u);
}

TEST(CallBudgetTest, AThousandConnectionsThatHoldNothingTakeNothingAway) {
  CallBudget budget(kLimits);
  std::vector<std::unique_ptr<CallBudget::Share>> idle;
  for (int i = 0; i < 1000; ++i) idle.push_back(std::make_unique<CallBudget::Share>(budget, "10.0.0.1"));
  EXPECT_EQ(TakeAll(*idle.front()), 150u);
}

TEST(CallBudgetTest, WhatIsGivenBackCanBeTakenAgain) {
  CallBudget budget(kLimits);
  CallBudget::Share share(budget, "10.0.0.1");
  const size_t all = TakeAll(share);
  share.Give(Held::kCalls, all);
  EXPECT_EQ(TakeAll(share), all);
  EXPECT_EQ(budget.held()[0], all);
}

TEST(CallBudgetTest, AShareGivesAllBackAtItsEnd) {
  CallBudget budget(kLimits);
  {
    CallBudget::Share share(budget, "10.0.0.1");
    EXPECT_TRUE(share.Take(Held::kRequestBytes, 1000));
    TakeAll(share);
  }
  EXPECT_EQ(budget.held(), Amounts{});
}

TEST(CallBudgetTest, TheNodeAsAWholeHasALimit) {
  CallBudget budget(kLimits);
  std::vector<std::unique_ptr<CallBudget::Share>> shares;
  size_t taken = 0;
  for (int i = 0; i < 20; ++i) {
    shares.push_back(std::make_unique<CallBudget::Share>(budget, "10.0.0." + std::to_string(i)));
    taken += TakeAll(*shares.back());
  }
  EXPECT_EQ(taken, 1200u);
  EXPECT_FALSE(shares.front()->Take(Held::kRequestBytes, 2 << 20));
}

}  // namespace
}  // namespace troupe
