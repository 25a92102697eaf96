#include "kvstore/split/split_machine.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "actor/base/random.h"
#include "gtest/gtest.h"
#include "tools/test_seeds.h"

namespace troupe::split {
namespace {

using enum SplitAction;
using Kind = SplitOutcome::Kind;

class SplitMachineTest : public testing::Test {
 protected:
  static constexpr size_t kRate = 1000;

  // Lets the next action end at once.
  SplitAction Step(SplitOutcome outcome = {}) {
    const SplitAction action = machine_->Next(facts_, now_);
    if (action != kWait && action != kRelease) machine_->OnDone(outcome, now_);
    return action;
  }
  std::vector<SplitAction> StepUntilItWaits() {
    std::vector<SplitAction> actions;
    for (SplitAction next = Step({.last = true}); next != kWait; next = Step({.last = true})) actions.push_back(next);
    return actions;
  }

  std::optional<SplitMachine> machine_{kRate};
  SplitFacts facts_{.order = SplitOrder::kWanted};
  Instant now_ = Instant() + absl::Hours(1);
};

TEST_F(SplitMachineTest, ItCopiesBeforeTheSealAndDividesAfterIt) {
  EXPECT_EQ(StepUntilItWaits(), (std::vector{kReserve, kCopy, kFlush}));
  EXPECT_EQ(machine_->status(), CopyStatus::kCopied);
  facts_.sealed = true;
  EXPECT_EQ(StepUntilItWaits(), (std::vector{kFinish, kDivide, kRelease}));
  EXPECT_FALSE(machine_->active());
}

TEST_F(SplitMachineTest, ASealedStateDividesWithoutAnOrderAndInTheReserve) {
  facts_ = {.sealed = true, .room = DiskRoom::kLow};
  EXPECT_EQ(Step(), kWait) << "the other replicas may finish the split";
  now_ = now_ + SplitMachine::kTimeBeforeUsingReserve;
  EXPECT_EQ(StepUntilItWaits(), (std::vector{kReserve, kCopy, kFinish, kDivide, kRelease}));
}

TEST_F(SplitMachineTest, TheRateAndAPauseApplyOnlyBeforeTheSeal) {
  Step();
  Step({.bytes = 2 * kRate});
  EXPECT_EQ(Step(), kWait);
  EXPECT_EQ(machine_->next_step() - now_, absl::Seconds(2));
  now_ = machine_->next_step();
  facts_.order = SplitOrder::kPaused;
  EXPECT_EQ(Step(), kWait);
  facts_.unmirrored_bytes = SplitMachine::kMirrorBytesDuringCopy;
  EXPECT_EQ(Step(), kMirror);
  facts_.sealed = true;
  for (int i = 0; i < 2; ++i) EXPECT_EQ(Step({.bytes = 2 * kRate}), kCopy);
}

TEST_F(SplitMachineTest, ACopyThatFillsTheDiskIsDroppedAndRetriedEverLater) {
  for (const int seconds : {1, 2, 4}) {
    facts_.room = DiskRoom::kEnough;
    EXPECT_EQ(Step(), kReserve);
    facts_.room = DiskRoom::kLow;
    EXPECT_EQ(Step(), kRelease);
    EXPECT_EQ(machine_->status(), CopyStatus::kNeedsSpace);
    EXPECT_EQ(machine_->next_step() - now_, absl::Seconds(seconds));
    now_ = machine_->next_step();
  }
}

TEST_F(SplitMachineTest, ACompleteCopyOnAFullDiskStillServesASealThatWasUnderWay) {
  StepUntilItWaits();
  facts_.room = DiskRoom::kLow;
  EXPECT_EQ(Step(), kWait);
  facts_.sealed = true;
  EXPECT_EQ(StepUntilItWaits(), (std::vector{kFinish, kDivide, kRelease}));
}

TEST_F(SplitMachineTest, ACompleteCopyOnAFullDiskIsDroppedOnceTheLeaderMustHaveHeard) {
  StepUntilItWaits();
  facts_.room = DiskRoom::kLow;
  EXPECT_EQ(Step(), kWait);
  EXPECT_EQ(machine_->status(), CopyStatus::kNeedsSpace);
  EXPECT_EQ(machine_->next_step() - now_, SplitMachine::kTimeToStopSeal);
  now_ = machine_->next_step();
  EXPECT_EQ(Step(), kRelease);
  EXPECT_EQ(machine_->status(), CopyStatus::kNeedsSpace);
}

TEST_F(SplitMachineTest, ACompleteCopyOnAFullDiskIsDroppedBeforeItsBacklogWouldPauseTheShard) {
  StepUntilItWaits();
  facts_.room = DiskRoom::kLow;
  EXPECT_EQ(Step(), kWait);
  facts_.unmirrored_bytes = SplitMachine::kMirrorBytesDuringCopy;
  EXPECT_EQ(Step(), kRelease);
}

TEST_F(SplitMachineTest, OnlyAnUnsealedCopyGivesWayToATransfer) {
  EXPECT_EQ(Step(), kReserve);
  facts_.transfer_needs_space = true;
  EXPECT_EQ(Step(), kRelease);
  EXPECT_EQ(machine_->status(), CopyStatus::kNeedsSpace);
  facts_.sealed = true;
  EXPECT_EQ(Step(), kReserve);
  EXPECT_EQ(Step(), kCopy);
}

TEST_F(SplitMachineTest, ACopyThatWouldNotFitDoesNotBegin) {
  Step({Kind::kNoSpace});
  EXPECT_EQ(Step(), kWait);
  EXPECT_EQ(machine_->status(), CopyStatus::kNeedsSpace);
  facts_.sealed = true;
  EXPECT_EQ(Step(), kReserve);
}

TEST_F(SplitMachineTest, ACopyIsKeptUntilTheLogHasTheWithdrawal) {
  StepUntilItWaits();
  facts_.order = SplitOrder::kWithdrawing;
  EXPECT_EQ(Step(), kWait);
  EXPECT_EQ(machine_->status(), CopyStatus::kCopied);
  facts_.order = SplitOrder::kNone;
  EXPECT_EQ(Step(), kRelease);
}

TEST_F(SplitMachineTest, ARefusedWriteEndsTheCopyAndTheNeedIsAnnouncedDuringTheBackoff) {
  Step();
  Step({Kind::kNoSpace});
  EXPECT_EQ(Step(), kRelease);
  facts_.order = SplitOrder::kNone;
  Step();
  EXPECT_EQ(machine_->status(), CopyStatus::kNeedsSpace);
  now_ = machine_->next_step();
  Step();
  EXPECT_EQ(machine_->status(), CopyStatus::kNone);
}

TEST_F(SplitMachineTest, ASealedCopyWithoutSpaceIsKeptUntilTheOthersHaveFinished) {
  Step();
  facts_.sealed = true;
  Step({Kind::kNoSpace});
  EXPECT_EQ(Step(), kWait);
  facts_.order = SplitOrder::kPublished;
  EXPECT_EQ(Step(), kRelease);
}

TEST_F(SplitMachineTest, TheCopyPausesOnlyIfItHasWaitedForThreadsAndHasSpace) {
  Step();
  facts_.unmirrored_bytes = 1;
  const auto pause_after = [&](int work_ms, int wait_ms) {
    now_ = std::max(now_, machine_->next_step());
    EXPECT_EQ(machine_->Next(facts_, now_), kCopy);
    now_ = now_ + absl::Milliseconds(work_ms + wait_ms);
    machine_->OnDone({.work = absl::Milliseconds(work_ms)}, now_);
    return machine_->next_step() - now_;
  };
  EXPECT_EQ(pause_after(10, 0), absl::ZeroDuration());
  EXPECT_EQ(pause_after(10, 1), absl::Milliseconds(16));
  EXPECT_EQ(pause_after(10, 10), absl::Milliseconds(60));
  EXPECT_EQ(pause_after(30, 0), absl::Milliseconds(90));
  EXPECT_EQ(pause_after(30, 0), absl::Milliseconds(10));
  EXPECT_EQ(pause_after(30, 0), absl::ZeroDuration());
  facts_.needed_bytes = 100;
  facts_.spare_bytes = 300;
  EXPECT_EQ(pause_after(10, 10), absl::ZeroDuration());
}

TEST_F(SplitMachineTest, ASnapshotRestartsTheCopy) {
  StepUntilItWaits();
  facts_.replaced = facts_.sealed = true;
  EXPECT_EQ(Step(), kRelease);
  facts_.replaced = false;
  EXPECT_EQ(Step(), kReserve);
}

TEST_F(SplitMachineTest, AReplicaThatMissedTheSealGivesUpWhenTheSplitIsPublished) {
  StepUntilItWaits();
  facts_.order = SplitOrder::kPublished;
  EXPECT_EQ(StepUntilItWaits(), std::vector{kRelease});
}

TEST_F(SplitMachineTest, AReplicaDividesOnlyOnce) {
  facts_.sealed = true;
  Step({Kind::kChildrenExist});
  now_ = now_ + absl::Hours(1);
  EXPECT_EQ(Step(), kWait);
}

TEST_F(SplitMachineTest, AfterAnyFailuresASealedReplicaDividesExactlyOnce) {
  for (const uint64_t seed : SeedsToRun(300)) {
    Random random(seed);
    machine_.emplace(kRate);
    int divisions = 0;
    for (int i = 0; i < 100; ++i) {
      facts_ = {.order = random.PerMille(100) ? SplitOrder::kPaused : SplitOrder::kWanted,
                .sealed = i > 90,
                .replaced = random.PerMille(50),
                .room = static_cast<DiskRoom>(random.PerMille(100) ? random.Below(4) : 0),
                .unmirrored_bytes = random.Below(2 * SplitMachine::kMirrorBytes)};
      const Kind failure = random.PerMille(800) ? Kind::kRetry : Kind::kFailed;
      const Kind kind = random.PerMille(300) ? failure : Kind::kDone;
      if (Step({kind, kRate, random.PerMille(300)}) == kDivide && kind == Kind::kDone) ++divisions;
      now_ = now_ + absl::Seconds(1);
    }
    facts_ = {.sealed = true};
    ASSERT_EQ(divisions + std::ranges::count(StepUntilItWaits(), kDivide), 1) << ReplayCommand(seed);
  }
}

}  // namespace
}  // namespace troupe::split
