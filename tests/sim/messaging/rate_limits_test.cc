// Rate limits: the schedule by itself, and then the limiter's actor and the inbox on three simulated nodes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "durable/messaging/early_returns.h"
#include "durable/messaging/limiter_schedule.h"
#include "durable/messaging/rate_limiters.h"
#include "tests/sim/actors/operations_fixture.h"

namespace troupe::sim {
namespace {

using actor::v1::ThrottleRequest;
using actor::v1::ThrottleResponse;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

ThrottleRequest ThrottleOf(double per_second, const std::optional<std::string>& booking = "") {
  ThrottleRequest request;
  request.set_limiter("mail");
  request.set_per_second(per_second);
  if (booking.has_value()) request.set_booking(*booking);
  return request;
}

// Runs jobs that return up to 40 ms late, as their inboxes would.
class LimiterScheduleTest : public testing::Test {
 protected:
  struct Job {
    int number = 0;
    size_t limiter = 0;
    std::string booking;
  };

  ThrottleResponse Ask(const ThrottleRequest& request, absl::Time now, size_t limiter = 0) {
    return SchedulePermit(limiters_[limiter], early_returns_, request, now);
  }

  // Gives the number of the last job.
  int Submit(int jobs, size_t limiter = 0) {
    for (int i = 0; i < jobs; ++i) waiting_.emplace(now_, Job{.number = submitted_++, .limiter = limiter});
    return submitted_ - 1;
  }
  void Cancel(const std::function<bool(int)>& is_cancelled) {
    std::erase_if(waiting_, [&](const auto& job) { return is_cancelled(job.second.number); });
  }
  // Ends early once no job is left.
  void RunFor(Duration duration) {
    const absl::Time end = now_ + duration;
    while (!waiting_.empty() && waiting_.begin()->first < end) {
      auto next = waiting_.extract(waiting_.begin());
      now_ = std::max(now_, next.key());
      Job& job = next.mapped();
      const ThrottleResponse response = Ask(ThrottleOf(rate_of_(job.number), job.booking), now_, job.limiter);
      const Duration wait = absl::Milliseconds(response.wait_ms());
      ++requests_;
      if (response.granted()) {
        EXPECT_LE(wait, kMaxPermitSleep);
        starts_.insert(now_ + wait);
        continue;
      }
      if (response.booking() == job.booking) ++early_requests_;
      job.booking = response.booking();
      next.key() = now_ + std::max(wait, kMinReminderInterval) + absl::Milliseconds(random_.Next() % 40);
      waiting_.insert(std::move(next));
    }
    if (!waiting_.empty()) now_ = end;
  }
  Duration TimeToFinish() {
    const absl::Time from = now_;
    RunFor(absl::Hours(1000));
    return *starts_.rbegin() - from;
  }
  double RequestsPerSecond(Duration duration) {
    const size_t before = requests_;
    RunFor(duration);
    return static_cast<double>(requests_ - before) / absl::ToDoubleSeconds(duration);
  }
  void SetRate(double per_second) {
    rate_of_ = [per_second](int) { return per_second; };
  }

  ptrdiff_t BusiestSecond() const {
    const std::vector<absl::Time> starts(starts_.begin(), starts_.end());
    ptrdiff_t most = 0;
    for (auto first = starts.begin(); first != starts.end(); ++first) {
      most = std::max(most, std::lower_bound(first, starts.end(), *first + absl::Seconds(1)) - first);
    }
    return most;
  }

  absl::Time now_ = absl::FromUnixSeconds(1'800'000'000);
  std::function<double(int)> rate_of_;  // by the job's number
  std::multiset<absl::Time> starts_;
  size_t requests_ = 0;
  size_t early_requests_ = 0;  // those that have only confirmed a booking

 private:
  Random random_{1};
  std::map<size_t, internal::v1::StoredLimiter> limiters_;
  EarlyReturns early_returns_;
  std::multimap<absl::Time, Job> waiting_;
  int submitted_ = 0;
};

TEST_F(LimiterScheduleTest, JobsUseTheWholeRateAndAskAboutTwiceApartFromEarlyReturns) {
  size_t limiter = 0;
  for (const double per_second : {0.5, 10.0, 1000.0}) {
    SCOPED_TRACE(per_second);
    starts_.clear();
    requests_ = early_requests_ = 0;
    SetRate(per_second);
    Submit(2000, ++limiter);
    EXPECT_LE(TimeToFinish(), 1.1 * absl::Seconds(2000 / per_second));
    EXPECT_LE(BusiestSecond(), std::ceil(per_second) + 1);
    EXPECT_LE(requests_ - early_requests_, 2.5 * 2000);
  }
}

TEST_F(LimiterScheduleTest, AShortWaitHasNoEarlyReturn) {
  SetRate(100);
  Submit(2000);
  TimeToFinish();
  EXPECT_LE(requests_, 2.5 * 2000);
}

TEST_F(LimiterScheduleTest, AnOutageIsFollowedByNoBurst) {
  SetRate(10);
  Submit(200);
  RunFor(absl::Seconds(5));
  now_ += absl::Seconds(8);
  EXPECT_LE(TimeToFinish(), absl::Seconds(15 + 1));
  EXPECT_LE(BusiestSecond(), 11);
}

TEST_F(LimiterScheduleTest, ANewJobDoesNotWaitForCancelledOnes) {
  SetRate(2);
  for (const auto& [later, most] : {std::pair(6, 0), std::pair(0, 20)}) {
    Submit(400);
    RunFor(absl::Seconds(8));
    Cancel([](int) { return true; });
    now_ += absl::Seconds(later);
    Submit(1);
    EXPECT_LE(TimeToFinish(), absl::Seconds(most)) << later;
  }
}

TEST_F(LimiterScheduleTest, AJobThatHasBookedBehindCancelledOnesMovesUp) {
  SetRate(10);
  Submit(100'000);
  RunFor(absl::Seconds(1));
  const int wanted = Submit(1);
  RunFor(absl::Minutes(10));
  Cancel([&](int job) { return job != wanted; });
  EXPECT_LE(TimeToFinish(), absl::Seconds(65));
}

TEST_F(LimiterScheduleTest, TheGapsOfScatteredCancellationsClose) {
  SetRate(2);
  Submit(2000);
  RunFor(absl::Seconds(30));
  Cancel([](int job) { return job % 2 == 0; });
  EXPECT_LE(TimeToFinish(), absl::Seconds(1000 / 2 + 60));
  EXPECT_LE(BusiestSecond(), 3);
}

TEST_F(LimiterScheduleTest, WaitingJobsFollowARaisedRate) {
  for (const int jobs : {30, 20'000}) {
    SetRate(0.02);
    Submit(jobs);
    RunFor(absl::Minutes(3));
    SetRate(50);
    EXPECT_LE(TimeToFinish(), absl::Seconds(jobs / 50 + 65)) << jobs;
  }
  EXPECT_LE(BusiestSecond(), 51);
}

TEST_F(LimiterScheduleTest, WaitingJobsFollowALoweredRate) {
  SetRate(10);
  Submit(300);
  RunFor(absl::Seconds(10));
  starts_.clear();
  SetRate(1);
  EXPECT_LE(TimeToFinish(), absl::Seconds(200 + 5));
  EXPECT_LE(BusiestSecond(), 2);
}

TEST_F(LimiterScheduleTest, TwoVersionsOfTheRateCauseNoStormOfRequests) {
  rate_of_ = [](int job) { return job % 2 == 0 ? 5 : 10; };
  Submit(2000);
  EXPECT_LE(TimeToFinish(), absl::Seconds(2000 / 5 + 60));
  EXPECT_LE(BusiestSecond(), 11);
  EXPECT_LE(requests_, 15 * 2000);
}

TEST_F(LimiterScheduleTest, ManyWaitingJobsAskRarelyWhetherTheyShareALimiterOrNot) {
  SetRate(0.001);
  for (const int limiters : {1, 1000}) {
    for (int i = 0; i < limiters; ++i) {
      Submit(100'000 / limiters, static_cast<size_t>(limiters) + static_cast<size_t>(i));
    }
    RunFor(absl::Seconds(1));
    EXPECT_LE(RequestsPerSecond(absl::Hours(1)), 2 * EarlyReturns::kPerSecondOfShare + 5) << limiters;
    Cancel([](int) { return true; });
  }
}

TEST_F(LimiterScheduleTest, ACallerThatCannotWaitBooksNothing) {
  EXPECT_TRUE(Ask(ThrottleOf(1, std::nullopt), now_).granted());
  for (int i = 0; i < 5; ++i) EXPECT_EQ(Ask(ThrottleOf(1, std::nullopt), now_).ShortDebugString(), "wait_ms: 950");
  EXPECT_TRUE(Ask(ThrottleOf(1, std::nullopt), now_ + absl::Seconds(1)).granted());
}

TEST_F(LimiterScheduleTest, ACorrectedRateAppliesAtOnceAndKeepsTheOrder) {
  ThrottleResponse last;
  for (int i = 0; i < 10; ++i) last = Ask(ThrottleOf(kMinPermitsPerSecond), now_);
  EXPECT_EQ(Ask(ThrottleOf(10, last.booking()), now_).wait_ms(), 850);
}

TEST_F(LimiterScheduleTest, AClockThatGoesBackCostsOneIntervalAndStopsNoEarlyReturn) {
  for (int i = 0; i < 100; ++i) Ask(ThrottleOf(1), now_ + absl::Hours(24), /*limiter=*/1);
  EXPECT_TRUE(Ask(ThrottleOf(1), now_ + absl::Hours(24)).granted());
  EXPECT_LE(Ask(ThrottleOf(1), now_).wait_ms(), 1100);
  EXPECT_LE(Ask(ThrottleOf(1), now_, /*limiter=*/1).wait_ms(), 20'000);
}

// The last is a booking of release 0.7.
TEST_F(LimiterScheduleTest, AMadeUpBookingDoesNotExceedTheRate) {
  EXPECT_TRUE(Ask(ThrottleOf(1), now_).granted());
  for (const char* booking : {"0", "0", "-9223372036854775808", "9223372036854775807", "x", "1800000000000000"}) {
    EXPECT_FALSE(Ask(ThrottleOf(1, booking), now_).granted()) << booking;
  }
}

class RateLimitTest : public OperationsFixture {
 protected:
  absl::StatusOr<ThrottleResponse> Throttle(const ThrottleRequest& request) {
    TroupeNode& node = cluster_.AnyNode();
    Pending<ThrottleResponse> response;
    RateLimiters(node.kv().router(), node.virtual_actors())
        .Throttle(request, absl::Seconds(20), ActorCluster::Into(response));
    return cluster_.Await(response);
  }
};

TEST_F(RateLimitTest, ALimiterSurvivesARestartAndIsDeletedWhenItIsUnused) {
  EXPECT_TRUE(Throttle(ThrottleOf(0.02)).value().granted());
  RestartAll();
  const ThrottleResponse early = Throttle(ThrottleOf(0.02)).value();
  ASSERT_FALSE(early.granted());
  cluster_.RunFor(absl::Milliseconds(early.wait_ms()));
  const ThrottleResponse booked = Throttle(ThrottleOf(0.02, early.booking())).value();
  ASSERT_FALSE(booked.granted());
  cluster_.RunFor(absl::Milliseconds(booked.wait_ms()));
  EXPECT_TRUE(Throttle(ThrottleOf(0.02, booked.booking())).value().granted());
  cluster_.RunFor(absl::Seconds(20));
  EXPECT_TRUE(Head("troupe.limiter:mail").has_state());
  cluster_.ShiftWallClocks(absl::Minutes(2));
  EXPECT_TRUE(cluster_.Eventually([&] { return !Head("troupe.limiter:mail").has_state(); }, absl::Minutes(2)));
}

TEST_F(RateLimitTest, AnInvalidArgumentIsNamed) {
  for (const double per_second : {0.0, -1.0, 1e6, std::nan("")}) {
    EXPECT_THAT(std::string(Throttle(ThrottleOf(per_second)).status().message()), testing::HasSubstr("per_second"));
  }
  ThrottleRequest request = ThrottleOf(1);
  request.clear_limiter();
  EXPECT_THAT(std::string(Throttle(request).status().message()), testing::HasSubstr("invalid limiter"));
}

TEST_F(RateLimitTest, AWaitingMessageKeepsItsBookingAndDoesNotCountAsFailing) {
  const FakeWorker& worker = Connect("n2", R"(concurrency: 1 types { name: "tally" durable: true methods { name: "add" }
      methods { name: "throttle" } methods { name: "get" read_only: true } })");
  Call("tally:a", "add", "1");
  ASSERT_EQ(Tell(MethodCall("tally:a", "throttle", "2000")), "accepted");
  ASSERT_TRUE(cluster_.Eventually([&] { return worker.bookings.size() == 3; }));
  EXPECT_THAT(worker.bookings, ElementsAre(std::nullopt, "", "b"));
  EXPECT_EQ(Call("tally:a", "get"), "1") << "an ask passes the waiting message";
  cluster_.ShiftWallClocks(absl::Hours(1));
  cluster_.RunFor(absl::Seconds(15));
  EXPECT_EQ(InboxOf("tally:a").failures(), 0);
  EXPECT_EQ(Type("tally").retrying(), 0);
  EXPECT_THAT(Warnings(), IsEmpty());
}

}  // namespace
}  // namespace troupe::sim
