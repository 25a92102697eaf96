#include "kvstore/storage/disk_meter.h"

#include <optional>

#include "actor/executor/deterministic_executor.h"
#include "gtest/gtest.h"
#include "kvstore/storage/memory/memory_disk.h"

namespace troupe {
namespace {

class DiskMeterTest : public testing::Test {
 protected:
  // Takes the measurement that is due, if any.
  std::optional<Measurement> MeasureIfDue(DiskRoom room = DiskRoom::kEnough) {
    const std::optional<Measurement> due = meter_.Begin(room);
    if (!due.has_value()) return due;
    EXPECT_EQ(meter_.Measure(*due), DiskRoom::kEnough);
    meter_.End();
    return due;
  }

  Simulator simulator_{1};
  DeterministicExecutor executor_{simulator_, 1};
  MemoryNodeDisk node_disk_{MemoryDisk(), executor_, Random(1), [](const absl::Status& why) { ADD_FAILURE() << why; }};
  const Disk disk_ = node_disk_.disk();
  DiskMeter meter_{disk_, [this](Measurement) {
                     disk_.space->SetVolumes({.spare_bytes = 6000, .reserve_bytes = 160});
                     return DiskRoom::kEnough;
                   }};
};

TEST_F(DiskMeterTest, ARoutineMeasurementWaitsForTheRunningOne) {
  EXPECT_EQ(MeasureIfDue(), std::nullopt);
  meter_.AskForRoutine();
  EXPECT_EQ(meter_.Begin(DiskRoom::kEnough), Measurement::kRoutine);
  meter_.AskForRoutine();
  EXPECT_EQ(MeasureIfDue(), std::nullopt);
  meter_.End();
  EXPECT_EQ(MeasureIfDue(), Measurement::kRoutine);
  EXPECT_EQ(MeasureIfDue(), std::nullopt);
}

TEST_F(DiskMeterTest, HighChargesAreMeasuredEarlyUntilTheyHaveLapsedUnlessFilesAreLost) {
  meter_.AskForRoutine();
  MeasureIfDue();
  disk_.space->ChargeProposals(disk_.space->AllowanceForProposals());
  EXPECT_EQ(MeasureIfDue(DiskRoom::kLost), std::nullopt);
  EXPECT_EQ(MeasureIfDue(), Measurement::kEarly);
  EXPECT_EQ(disk_.space->AllowanceForProposals(), 0);
  EXPECT_EQ(MeasureIfDue(), Measurement::kEarly);
  EXPECT_GT(disk_.space->AllowanceForProposals(), 0);
  EXPECT_EQ(MeasureIfDue(), std::nullopt);
}

}  // namespace
}  // namespace troupe
