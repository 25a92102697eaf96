#include "kvstore/admin/load_history.h"

#include <gtest/gtest.h>

namespace troupe {
namespace {

using LoadSamples = google::protobuf::RepeatedPtrField<cluster::v1::LoadSample>;

// A node that runs 4 turns a second on half a processor.
LoadReading ReadingAt(int second, Duration clock_error = {}) {
  return {.time = Instant() + absl::Seconds(second),
          .wall_time = absl::FromUnixSeconds(1'800'000'000 + second) + clock_error,
          .turns = {.all = 4 * static_cast<uint64_t>(second)},
          .resources = {.cpu_seconds = second / 2.0, .resident_bytes = static_cast<uint64_t>(second)}};
}

LoadSamples SamplesOf(const LoadHistory& history, Duration span) {
  LoadSamples samples;
  history.CopyTo(span, samples);
  return samples;
}

TEST(LoadHistoryTest, KeepsAnHourOfAlignedPeriods) {
  LoadHistory history;
  for (int second = 3; second <= 7205; ++second) history.Add(ReadingAt(second));
  const LoadSamples samples = SamplesOf(history, absl::Hours(24));
  ASSERT_EQ(samples.size(), 360);
  for (int i = 0; i < samples.size(); ++i) {
    EXPECT_EQ(samples[i].time_ms(), (int64_t{1'800'003'610} + int64_t{10} * i) * 1000);
    EXPECT_EQ(samples[i].turns_per_second(), 4);
    EXPECT_EQ(samples[i].cpu(), 0.5);
  }
  EXPECT_TRUE(SamplesOf(history, Duration()).empty());
  const LoadSamples recent = SamplesOf(history, absl::Seconds(11));
  ASSERT_EQ(recent.size(), 2);
  EXPECT_EQ(recent[1].resident_bytes(), 7200);
}

TEST(LoadHistoryTest, TheBusiestReplicaIsOneThatRanThroughout) {
  LoadReading from = ReadingAt(0), to = ReadingAt(2);
  from.resources.replica_cpu_seconds = {{"busiest", 1}, {"calm", 70}, {"gone", 5}, {"restarted", 90}};
  to.resources.replica_cpu_seconds = {{"busiest", 2.5}, {"calm", 70.5}, {"new", 9}, {"restarted", 1}};
  EXPECT_EQ(LoadBetween(from, to).busiest_replica(), 0.75);
  to.resources.replica_cpu_seconds["busiest"] = 4;
  EXPECT_EQ(LoadBetween(from, to).busiest_replica(), 1);
}

TEST(LoadHistoryTest, AStepOfTheWallClockChangesNoRate) {
  LoadHistory history;
  history.Add(ReadingAt(0));
  history.Add(ReadingAt(1, absl::Hours(5)));
  history.Add(ReadingAt(2, -absl::Hours(5)));
  const LoadSamples samples = SamplesOf(history, absl::Hours(1));
  ASSERT_EQ(samples.size(), 2);
  for (const cluster::v1::LoadSample& sample : samples) EXPECT_EQ(sample.turns_per_second(), 4);
}

}  // namespace
}  // namespace troupe
