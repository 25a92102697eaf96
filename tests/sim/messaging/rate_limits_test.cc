// Rate limits: the schedule by itself, and then the limiter's actor and the inbox on three simulated nodes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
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

class LimiterScheduleTest : public testing::Test {
 protected:
  struct Campaign {
    std::vector<absl::Time> starts;  // ascending
    size_t requests = 0;
  };

  // All jobs arrive at once, return up to 40 ms late, and none runs during the outage.
  Campaign RunJobs(int jobs, double per_second, Duration outage_from, Duration outage) {
    Random random(1);
    std::multimap<absl::Time, std::string> bookings;
    for (int i = 0; i < jobs; ++i) bookings.emplace(began_, "");
    Campaign campaign;
    for (; !bookings.empty(); ++campaign.requests) {
      const auto job = bookings.extract(bookings.begin());
      const absl::Time now =
          job.key() < began_ + outage_from ? job.key() : std::max(job.key(), began_ + outage_from + outage);
      const ThrottleResponse response = SchedulePermit(limiter_, ThrottleOf(per_second, job.mapped()), now);
      const Duration wait = absl::Milliseconds(response.wait_ms());
      if (response.granted()) {
        EXPECT_LE(wait, kMaxPermitSleep);
        campaign.starts.push_back(now + wait);
      } else {
        const Duration pause = std::max(wait, kMinReminderInterval) + absl::Milliseconds(random.Next() % 40);
        bookings.emplace(now + pause, response.booking());
      }
    }
    std::ranges::sort(campaign.starts);
    return campaign;
  }

  static ptrdiff_t BusiestSecond(const std::vector<absl::Time>& starts) {
    ptrdiff_t most = 0;
    for (auto first = starts.begin(); first != starts.end(); ++first) {
      most = std::max(most, std::lower_bound(first, starts.end(), *first + absl::Seconds(1)) - first);
    }
    return most;
  }

  const absl::Time began_ = absl::FromUnixSeconds(1'800'000'000);
  internal::v1::StoredLimiter limiter_;
};

TEST_F(LimiterScheduleTest, JobsUseTheWholeRateAndAskAboutTwice) {
  for (const double per_second : {0.5, 10.0, 1000.0}) {
    SCOPED_TRACE(per_second);
    limiter_.Clear();
    const Campaign campaign = RunJobs(2000, per_second, absl::InfiniteDuration(), absl::ZeroDuration());
    EXPECT_LE(BusiestSecond(campaign.starts), std::ceil(per_second) + 1);
    EXPECT_LE(campaign.starts.back() - began_, 1.1 * absl::Seconds(2000 / per_second));
    EXPECT_LE(campaign.requests, 2.5 * 2000);
  }
}

TEST_F(LimiterScheduleTest, AnOutageIsFollowedByNoBurst) {
  const Campaign campaign = RunJobs(200, /*per_second=*/10, absl::Seconds(5), /*outage=*/absl::Seconds(8));
  EXPECT_LE(BusiestSecond(campaign.starts), 11);
  EXPECT_LE(campaign.starts.back() - began_, absl::Seconds(20 + 8 + 1));
}

TEST_F(LimiterScheduleTest, ACallerThatCannotWaitBooksNothing) {
  EXPECT_TRUE(SchedulePermit(limiter_, ThrottleOf(1, std::nullopt), began_).granted());
  for (int i = 0; i < 5; ++i) {
    EXPECT_EQ(SchedulePermit(limiter_, ThrottleOf(1, std::nullopt), began_).ShortDebugString(), "wait_ms: 950");
  }
  EXPECT_TRUE(SchedulePermit(limiter_, ThrottleOf(1, std::nullopt), began_ + absl::Seconds(1)).granted());
}

TEST_F(LimiterScheduleTest, ACorrectedRateAppliesAtOnce) {
  ThrottleResponse last;
  for (int i = 0; i < 10; ++i) last = SchedulePermit(limiter_, ThrottleOf(kMinPermitsPerSecond), began_);
  EXPECT_EQ(last.wait_ms(), 3'600'000);
  EXPECT_EQ(SchedulePermit(limiter_, ThrottleOf(10, last.booking()), began_).wait_ms(), 950);
}

TEST_F(LimiterScheduleTest, AClockThatGoesBackCostsOneInterval) {
  EXPECT_TRUE(SchedulePermit(limiter_, ThrottleOf(1), began_ + absl::Hours(24)).granted());
  EXPECT_LE(SchedulePermit(limiter_, ThrottleOf(1), began_).wait_ms(), 1100);
}

TEST_F(LimiterScheduleTest, AMadeUpBookingDoesNotExceedTheRate) {
  EXPECT_TRUE(SchedulePermit(limiter_, ThrottleOf(1), began_).granted());
  for (const char* booking : {"0", "-9223372036854775808", "9223372036854775807", "x"}) {
    EXPECT_FALSE(SchedulePermit(limiter_, ThrottleOf(1, booking), began_).granted()) << booking;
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
  const ThrottleResponse booked = Throttle(ThrottleOf(0.02)).value();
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
