#include "cluster/health/health.h"

#include "cluster/health/capacity.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

Instant At(int seconds) { return Instant() + absl::Seconds(seconds); }

class HealthTest : public testing::Test {
 protected:
  std::vector<std::string> Subjects() const {
    std::vector<std::string> subjects;
    for (const auto& [subject, problem] : health_.Problems()) subjects.push_back(subject);
    return subjects;
  }
  // The texts of the events that came since the last call.
  std::vector<std::string> News() {
    std::vector<std::string> texts;
    for (const NodeEvent& event : health_.events().After(seen_)) {
      texts.push_back(event.text);
      seen_ = event.number;
    }
    return texts;
  }

  Health health_;
  uint64_t seen_ = 0;
};

TEST_F(HealthTest, AProblemIsToldOnceWhenItBeginsAndOnceWhenItEnds) {
  for (int second = 0; second < 5; ++second) {
    health_.Report(At(second), "disk", {.summary = "the disk is slow", .remedy = "mend it", .details = "by 3 MB"});
    health_.Look(At(second));
  }
  EXPECT_THAT(News(), ElementsAre("the disk is slow (by 3 MB); mend it"));
  EXPECT_TRUE(health_.End("disk", "the disk keeps up again"));
  EXPECT_FALSE(health_.End("disk", "the disk keeps up again"));
  EXPECT_THAT(News(), ElementsAre("the disk keeps up again"));
  EXPECT_THAT(Subjects(), IsEmpty());
}

TEST_F(HealthTest, AProblemThatNobodyReportsAnyMoreIsOver) {
  health_.Report(At(0), "calls", {.summary = "calls are refused"}, absl::Seconds(10));
  health_.Report(At(5), "calls", {.summary = "calls are refused"}, absl::Seconds(10));
  health_.Look(At(14));
  EXPECT_THAT(Subjects(), ElementsAre("calls"));
  health_.Look(At(15));
  EXPECT_THAT(Subjects(), IsEmpty());
  EXPECT_THAT(News(), ElementsAre("calls are refused", "over after 15s: calls are refused"));
}

TEST_F(HealthTest, AnotherSummaryIsAnotherProblemAndOtherDetailsAreNot) {
  health_.Report(At(0), "node n2", {.summary = "n2 does not answer", .details = "for 1 s"});
  health_.Report(At(1), "node n2", {.summary = "n2 does not answer", .details = "for 2 s"});
  health_.Report(At(2), "node n2", {.summary = "n2 is dead"});
  EXPECT_THAT(News(), ElementsAre("n2 does not answer (for 1 s)", "n2 is dead"));
  EXPECT_EQ(health_.Problems()["node n2"].summary, "n2 is dead");
}

TEST_F(HealthTest, AWarningIsNoProblemAndStaysUntilItIsEnded) {
  health_.Warn("tls", {.summary = "the certificate expires soon"});
  health_.Warn("tls", {.summary = "the certificate expires today"});
  health_.Look(At(1000000));
  EXPECT_THAT(Subjects(), IsEmpty());
  EXPECT_EQ(health_.Warnings().size(), 1);
  EXPECT_EQ(health_.Warnings()["tls"].summary, "the certificate expires today");
  EXPECT_TRUE(health_.EndWarning("tls", "renewed"));
  EXPECT_FALSE(health_.EndWarning("tls", "renewed"));
  EXPECT_THAT(health_.Warnings(), IsEmpty());
}

TEST(EventLogTest, TheOldestEventsGoFirst) {
  EventLog log([] { return absl::UnixEpoch(); });
  for (size_t i = 0; i < EventLog::kMaxEvents + 3; ++i) log.Add({.subject = "s", .text = std::string(i, 'x')});
  EXPECT_EQ(log.After(0).size(), EventLog::kMaxEvents);
  EXPECT_EQ(log.After(0).front().number, 4);
  EXPECT_EQ(log.After(0).front().text, "xxx");
  EXPECT_EQ(log.After(7, 2).front().number, 8);
  EXPECT_EQ(log.After(7, 2).size(), 2);
  EXPECT_EQ(log.After(0).back().text.size(), EventLog::kMaxText);
  EXPECT_EQ(log.count(), EventLog::kMaxEvents + 3);
  EXPECT_EQ(log.CountOf(NodeEvent::Kind::kMember), EventLog::kMaxEvents + 3);
  EXPECT_EQ(log.CountOf(NodeEvent::Kind::kStall), 0);
  EXPECT_THAT(log.After(EventLog::kMaxEvents + 3), IsEmpty());
  EXPECT_THAT(log.After(EventLog::kMaxEvents + 99), IsEmpty());
}

TEST(WorkerWatchdogTest, WorkersThatMakeNoProgressHangUntilTheyDo) {
  Health health;
  WorkerWatchdog& workers = health.workers();
  workers.Advance(absl::Seconds(4));
  EXPECT_FALSE(workers.hung());
  workers.Advance(absl::Seconds(1));
  EXPECT_TRUE(workers.hung());
  EXPECT_FALSE(health.store_serves());
  workers.OnProgress();
  EXPECT_FALSE(workers.hung());
  EXPECT_TRUE(health.store_serves());
}

TEST(WorkerWatchdogTest, NamesTheActorsThatHoldAWorker) {
  WorkerWatchdog workers;
  workers.OnStall("a", /*over=*/false);
  workers.Advance(absl::Seconds(4));
  workers.OnStall("b", /*over=*/false);
  workers.Advance(absl::Seconds(1));
  EXPECT_THAT(workers.BlockedActors(), ElementsAre("a"));
  workers.OnStall("actor#7", /*over=*/true);  // b has terminated
  workers.Advance(absl::Seconds(9));
  EXPECT_THAT(workers.BlockedActors(), ElementsAre("a"));
  workers.OnStall("a", /*over=*/true);
  EXPECT_THAT(workers.BlockedActors(), IsEmpty());
}

TEST(WorkerWatchdogTest, ADispatcherGetsMoreTime) {
  WorkerWatchdog workers;
  workers.OnDispatcherProgress("virtual");
  workers.Advance(absl::Seconds(29));
  EXPECT_THAT(workers.HungDispatchers(), IsEmpty());
  workers.Advance(absl::Seconds(1));
  EXPECT_THAT(workers.HungDispatchers(), ElementsAre("virtual"));
}

TEST(CapacityTest, GivesTheFullestObjectOnlyWhileTheUseLasts) {
  static constexpr Capacity kSeats{.what = "seats", .of = "bus", .remedy = "walk"};
  CapacityReader reader;
  const auto period = [&reader](uint64_t used) {
    kSeats.Report(used - 10, 200, "before");
    kSeats.Report(used, 200, "fullest");
    kSeats.Report(used - 10, 200, "after");
    for (const CapacityUse& use : reader.EndPeriod()) {
      if (use.capacity == &kSeats) return use;
    }
    return CapacityUse();
  };
  // A burst may straddle two periods.
  for (const uint64_t used : {200, 200, 149, 300, 160}) EXPECT_EQ(period(used).percent, 0U);
  EXPECT_EQ(period(180).percent, 80U);
  EXPECT_EQ(period(180).name, "fullest");
  EXPECT_EQ(period(150).percent, 75U);
  EXPECT_EQ(period(149).percent, 0U);
}

}  // namespace
}  // namespace troupe
