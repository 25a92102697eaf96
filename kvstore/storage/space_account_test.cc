#include "kvstore/storage/space_account.h"

#include <memory>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/storage/node_space_wire.h"

namespace troupe {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

class SpaceAccountTest : public testing::Test {
 protected:
  SpaceAccountTest() { Measure(); }

  // The state of shard N has the number N.
  void Measure(int times = 1) {
    for (int i = 0; i < times; ++i) {
      account_->SetVolumes({.spare_bytes = spare_, .reserve_bytes = 160});
      account_->SetStates({{1, StateId(1)}, {2, StateId(2)}}, sizes_);
    }
  }
  std::unique_ptr<SpaceReservation> Transfer(ShardId shard, uint64_t bytes) {
    return account_->Reserve({.shard = shard, .bytes = bytes});
  }

  const std::shared_ptr<SpaceAccount> account_ = std::make_shared<SpaceAccount>();
  int64_t spare_ = 1000;
  std::map<StateId, StateSize> sizes_;
};

TEST_F(SpaceAccountTest, AReservationHoldsWhatItHasYetToWrite) {
  auto first = Transfer(1, 700);
  ASSERT_NE(first, nullptr);
  EXPECT_EQ(Transfer(2, 301), nullptr);
  first->Track(StateId(9));
  sizes_[StateId(9)] = {.bytes = 500};
  spare_ -= 500;
  Measure();
  EXPECT_EQ(account_->Report().reserved_bytes, 200);
  EXPECT_NE(Transfer(2, 300), nullptr);
  first = nullptr;
  EXPECT_NE(Transfer(2, 500), nullptr);
}

TEST_F(SpaceAccountTest, TheSizeOfASnapshotCountsOnlyOnceItIsInstalled) {
  sizes_[StateId(9)] = {.bytes = 5};
  Measure();
  EXPECT_TRUE(account_->AwaitsSizeOf(StateId(9)));
  account_->SetStates({{1, StateId(9)}}, sizes_);
  EXPECT_FALSE(account_->AwaitsSizeOf(StateId(9)));
}

TEST_F(SpaceAccountTest, WorkGivesWayToUsersWrites) {
  const auto work = Transfer(1, 700);
  EXPECT_EQ(work->Admit(300), Admission::kGranted);
  spare_ = 350;
  Measure();
  EXPECT_EQ(work->Admit(100), Admission::kRetry);
  Measure();
  EXPECT_EQ(work->Admit(400), Admission::kNoSpace);
  EXPECT_EQ(work->Admit(100), Admission::kGranted);
}

TEST_F(SpaceAccountTest, WorkThatOutgrowsItsReservationTakesOnlyUnreservedSpace) {
  const auto unsized = Transfer(1, 0);
  const auto other = Transfer(2, 800);
  EXPECT_EQ(unsized->Admit(201), Admission::kNoSpace);
  EXPECT_EQ(unsized->Admit(200), Admission::kGranted);
  EXPECT_EQ(other->Admit(5000), Admission::kGranted) << "these bytes may compress to what it has reserved";
}

TEST_F(SpaceAccountTest, AWriteIsExpectedToCompressNoBetterThanTheEarlierOnes) {
  const auto last_write_with = [&](uint64_t stored) {
    spare_ = 1000;
    Measure(SpaceAccount::kMeasurementsOfLearnedNeed);
    const auto work = Transfer(1, stored + 100);
    work->Track(StateId(9));
    EXPECT_EQ(work->Admit(800), Admission::kGranted);
    sizes_[StateId(9)] = {.bytes = stored};
    spare_ = 150;
    Measure(2);
    sizes_.clear();
    return work->Admit(200);
  };
  EXPECT_EQ(last_write_with(/*stored=*/800), Admission::kNoSpace);
  EXPECT_EQ(last_write_with(/*stored=*/400), Admission::kGranted);
}

TEST_F(SpaceAccountTest, AFirstWriteIsChargedByThePresentSizeOfItsSource) {
  const auto first_write_with = [&](uint64_t source_bytes) {
    spare_ = 800;
    Measure(SpaceAccount::kMeasurementsOfLearnedNeed);
    const auto work = Transfer(1, 500);
    work->SetSourceBytes(source_bytes);
    EXPECT_EQ(account_->Report().reserved_bytes, 500);
    return work->Admit(2000);
  };
  EXPECT_EQ(first_write_with(/*source_bytes=*/801), Admission::kNoSpace);
  EXPECT_EQ(first_write_with(/*source_bytes=*/800), Admission::kGranted) << "the write compresses to that size";
}

TEST_F(SpaceAccountTest, ANeededFollowerCannotOverrunTheReserveBetweenTwoMeasurements) {
  const auto measure = [&](uint64_t usable_reserve) {
    account_->SetVolumes({.spare_bytes = -10, .reserve_bytes = 160, .usable_reserve = usable_reserve});
    account_->SetStates({}, {});
  };
  measure(120);
  EXPECT_FALSE(account_->AdmitCatchUp(10));
  EXPECT_TRUE(account_->AdmitCatchUp(10, SpaceLimit::kUsableReserve));
  EXPECT_TRUE(account_->AdmitCatchUp(10, SpaceLimit::kUsableReserve));
  EXPECT_FALSE(account_->AdmitCatchUp(10, SpaceLimit::kUsableReserve));
  measure(40);
  measure(40);
  account_->ChargeProposals(1);
  EXPECT_TRUE(account_->AdmitCatchUp(10, SpaceLimit::kUsableReserve)) << "the shard goes on, one append at a time";
  EXPECT_FALSE(account_->AdmitCatchUp(1, SpaceLimit::kUsableReserve));
}

TEST_F(SpaceAccountTest, WorkIsReportedWhileItKeepsAskingInVain) {
  for (int i = 0; i < SpaceAccount::kMeasurementsUntilReported; ++i) {
    EXPECT_EQ(Transfer(1, 1200), nullptr);
    EXPECT_THAT(account_->Report().waiting, IsEmpty());
    Measure();
  }
  EXPECT_THAT(account_->Report().waiting, ElementsAre(SpaceClaim{SpaceUse::kTransfer, 1, 1200, 200}));
  Measure(SpaceAccount::kMeasurementsUntilForgotten);
  EXPECT_THAT(account_->Report().waiting, IsEmpty());
}

TEST_F(SpaceAccountTest, OutdatedStatesAreDroppedOneAtATimeAndOnlyIfTheirOwnSnapshotsThenFit) {
  sizes_ = {{StateId(1), {.bytes = 150}}, {StateId(2), {.bytes = 150}}};
  const auto should_drop = [&](ShardId shard, uint64_t snapshot) {
    EXPECT_EQ(Transfer(shard, snapshot), nullptr);
    return account_->ShouldDrop(shard, StateId(shard));
  };
  for (int i = 0; i < SpaceAccount::kMeasurementsToReclaim; ++i) {
    Measure();
    EXPECT_FALSE(should_drop(1, 1151));
    EXPECT_FALSE(should_drop(2, 1151)) << "dropping both would leave one of them without data";
  }
  EXPECT_TRUE(should_drop(1, 1150));
  Measure(SpaceAccount::kMeasurementsUntilReported);
  EXPECT_FALSE(should_drop(2, 1150));
}

TEST_F(SpaceAccountTest, TheSpaceOfADroppedStateIsKeptForItsSnapshot) {
  sizes_ = {{StateId(1), {.bytes = 150}}};
  EXPECT_EQ(Transfer(1, 1150), nullptr);
  Measure(SpaceAccount::kMeasurementsUntilReported);
  ASSERT_TRUE(account_->ShouldDrop(1, StateId(1)));
  spare_ += 150;
  Measure();
  EXPECT_EQ(Transfer(2, 1), nullptr);
  EXPECT_EQ(account_->ReserveForRestore(5), 5);
  EXPECT_FALSE(account_->AdmitCatchUp(1));
  auto transfer = Transfer(1, 1150);
  ASSERT_NE(transfer, nullptr);
  EXPECT_FALSE(account_->AdmitCatchUp(1));
  transfer = nullptr;
  EXPECT_TRUE(account_->AdmitCatchUp(1));
}

TEST_F(SpaceAccountTest, NewEntriesWaitForAMeasurementOnceTheirChargesAreNearTheSpareSpace) {
  const uint64_t allowance = account_->AllowanceForProposals();
  EXPECT_EQ(allowance, (1000 / 2 + 40 / 16) / 6);
  EXPECT_FALSE(account_->WantsEarlyMeasurement());
  account_->ChargeProposals(allowance);
  EXPECT_EQ(account_->AllowanceForProposals(), 0);
  EXPECT_TRUE(account_->AdmitNewEntries(100));
  EXPECT_FALSE(account_->AdmitNewEntries(1));
  for (int i = 0; i < 2; ++i) {
    EXPECT_TRUE(account_->WantsEarlyMeasurement());
    account_->OnEarlyMeasurement();
  }
  EXPECT_FALSE(account_->WantsEarlyMeasurement());
  EXPECT_EQ(account_->AllowanceForProposals(), allowance);
  account_->KeepCharged(/*queued_entry_bytes=*/50);
  EXPECT_EQ(account_->AllowanceForProposals(), allowance - 50);
}

TEST_F(SpaceAccountTest, NewEntriesAreLimitedByTheFullestVolume) {
  account_->SetVolumes({.spare_bytes = 6000, .reserve_bytes = 96, .least_spare_bytes = 60});
  EXPECT_EQ(account_->AllowanceForProposals(), 5);
}

TEST_F(SpaceAccountTest, ASplitThatRanOutOfSpaceWaitsLongerAfterEachFailure) {
  const SpaceClaim claim{.use = SpaceUse::kSplit, .shard = 2, .bytes = 600};
  for (const int failures : {1, 2}) {
    auto split = account_->Reserve(claim);
    ASSERT_NE(split, nullptr);
    spare_ = 0;
    Measure();
    ASSERT_EQ(split->Admit(1), Admission::kNoSpace);
    split = nullptr;
    spare_ = 1000;
    Measure(failures * SpaceAccount::kMeasurementsBetweenSplits - 1);
    EXPECT_THAT(account_->Report().waiting, ElementsAre(SpaceClaim{SpaceUse::kSplit, 2, 1150, 150}));
    EXPECT_EQ(account_->Reserve(claim), nullptr);
    Measure();
  }
}

TEST_F(SpaceAccountTest, AnOutdatedStateIsDroppedForItsHistoryOnlyIfThatFillsTheDisk) {
  sizes_ = {{StateId(1), {.bytes = 150, .history_bytes = 40}}, {StateId(2), {.bytes = 150, .history_bytes = 10}}};
  const auto should_drop_at = [&](int64_t spare) {
    spare_ = spare;
    Measure(SpaceAccount::kMeasurementsToReclaim);
    for (const ShardId shard : {1, 2}) {
      EXPECT_EQ(Transfer(shard, 5000), nullptr);
      EXPECT_FALSE(account_->ShouldDrop(shard, StateId(shard)));
    }
    EXPECT_FALSE(account_->ShouldDropForHistory(StateId(2))) << "the larger history goes first";
    return account_->ShouldDropForHistory(StateId(1));
  };
  EXPECT_FALSE(should_drop_at(50));
  EXPECT_FALSE(should_drop_at(-91));
  EXPECT_TRUE(should_drop_at(49));
  EXPECT_TRUE(should_drop_at(-90));
}

TEST_F(SpaceAccountTest, ASplitGivesWayToTheSnapshotOfItsOwnShard) {
  const auto split = account_->Reserve({.use = SpaceUse::kSplit, .shard = 2, .bytes = 600});
  EXPECT_EQ(Transfer(2, 1001), nullptr);
  EXPECT_TRUE(account_->SplitShouldGiveWay());
}

TEST_F(SpaceAccountTest, ASplitGivesWayToATransferThatWouldFitWithoutIt) {
  const auto split = account_->Reserve({.use = SpaceUse::kSplit, .shard = 2, .bytes = 600});
  EXPECT_EQ(Transfer(1, 1001), nullptr);
  EXPECT_FALSE(account_->SplitShouldGiveWay());
  Measure(SpaceAccount::kMeasurementsUntilReported);
  EXPECT_NE(account_->Report().WaitingTransferOf(1), nullptr) << "the split hides no shortage";
  EXPECT_EQ(Transfer(1, 1000), nullptr);
  EXPECT_TRUE(account_->SplitShouldGiveWay());
}

TEST_F(SpaceAccountTest, ATransferThatNeverGetsAnythingHidesNoShortage) {
  std::unique_ptr<SpaceReservation> in_vain;
  for (int i = 0; i < SpaceAccount::kMeasurementsUntilReported; ++i) {
    in_vain = Transfer(2, 0);
    EXPECT_EQ(Transfer(1, 1200), nullptr);
    Measure();
  }
  EXPECT_NE(account_->Report().WaitingTransferOf(1), nullptr);
}

TEST_F(SpaceAccountTest, WritesBeyondAClaimCountUntilALateFileSystemShowsThem) {
  const auto unsized = Transfer(1, 0);
  EXPECT_EQ(unsized->Admit(600), Admission::kGranted);
  Measure(SpaceAccount::kMeasurementsUntilShown - 1);
  EXPECT_EQ(unsized->Admit(600), Admission::kRetry);
  spare_ -= 600;
  Measure();
  EXPECT_EQ(unsized->Admit(600), Admission::kNoSpace);
}

TEST_F(SpaceAccountTest, ATransferThatItsShardNeedsDoesNotWaitForALateFileSystem) {
  const auto needed = account_->Reserve({.shard = 1}, SpaceLimit::kUsableReserve);
  EXPECT_EQ(needed->Admit(600), Admission::kGranted);
  spare_ -= 600;
  Measure(2);
  EXPECT_EQ(needed->Admit(300), Admission::kGranted);
}

TEST_F(SpaceAccountTest, ATransferThatRanOutOfSpaceClaimsWhatItHasLearnedUntilASizeIsReported) {
  EXPECT_EQ(Transfer(1, 0)->Admit(1200), Admission::kNoSpace);
  Measure(SpaceAccount::kMeasurementsOfLearnedNeed + 1);
  ASSERT_NE(account_->Report().WaitingTransferOf(1), nullptr) << "the planner hears of it although nobody asks";
  EXPECT_EQ(Transfer(1, 0), nullptr);
  EXPECT_EQ(Transfer(1, 500)->Admit(1200), Admission::kGranted);
}

TEST_F(SpaceAccountTest, ASplitWaitsForTheSpaceOfTheLastParentButNotForEver) {
  constexpr int64_t kShardBytes = 10 * SpaceAccount::kSmallSplitBytes;
  const auto split = [&] {
    Measure();
    EXPECT_EQ(account_->Reserve({.use = SpaceUse::kSplit, .shard = 1, .bytes = kShardBytes})->Admit(kShardBytes),
              Admission::kGranted);
    EXPECT_TRUE(account_->AwaitsSpaceOfLastSplit());
    spare_ -= kShardBytes;
    Measure(SpaceAccount::kMeasurementsToReclaim);
    EXPECT_TRUE(account_->AwaitsSpaceOfLastSplit());
    EXPECT_TRUE(account_->TakeDemand().replaces_states) << "compactions stay postponed";
  };
  spare_ = 100 * kShardBytes;
  split();
  spare_ += kShardBytes;
  Measure();
  EXPECT_FALSE(account_->AwaitsSpaceOfLastSplit());
  split();
  Measure(SpaceAccount::kMeasurementsToReclaim);
  EXPECT_FALSE(account_->AwaitsSpaceOfLastSplit());
}

TEST_F(SpaceAccountTest, TheLargestHistoriesGiveWayUntilTheRestIsHalfOfTheSpareSpace) {
  sizes_ = {{StateId(1), {200, 200}}, {StateId(2), {300, 300}}};
  Measure();
  EXPECT_THAT(account_->Report().excess_history, IsEmpty());
  spare_ = 999;
  Measure();
  EXPECT_THAT(account_->Report().excess_history, ElementsAre(2));
  spare_ = -1;
  Measure();
  EXPECT_THAT(account_->Report().excess_history, ElementsAre(1, 2));
  sizes_ = {{StateId(1), {10, 10}}};
  Measure();
  EXPECT_THAT(account_->Report().excess_history, IsEmpty());
}

TEST_F(SpaceAccountTest, TheCapacityRisesAtOnceAndFallsOnlyWhenTheLossLasts) {
  spare_ = 400;
  Measure(SpaceAccount::kMeasurementsOfCapacity - 1);
  EXPECT_EQ(account_->Report().spare_bytes, 400);
  EXPECT_EQ(account_->Report().capacity_bytes, 1000);
  Measure();
  EXPECT_EQ(account_->Report().capacity_bytes, 400);
  spare_ = 700;
  Measure();
  EXPECT_EQ(account_->Report().capacity_bytes, 700);
}

TEST(NodeSpaceTest, AReportSurvivesTheWireAndJunkIsRefused) {
  const NodeSpace space{.spare_bytes = -5,
                        .reserved_bytes = 7,
                        .capacity_bytes = 9,
                        .replicas = {{4, {2048, 1024}}},
                        .excess_history = {4},
                        .running = {{SpaceUse::kSplit, 4, 3}},
                        .waiting = {{SpaceUse::kRestore, 0, 3, 2}}};
  const std::string encoded = EncodeNodeSpace(space);
  EXPECT_EQ(*DecodeNodeSpace(encoded), space);
  EXPECT_EQ(DecodeNodeSpace(""), nullptr);
  EXPECT_EQ(DecodeNodeSpace(encoded.substr(0, encoded.size() - 1)), nullptr);
}

}  // namespace
}  // namespace troupe
