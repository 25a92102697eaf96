// The client's leases, against scripted nodes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <future>
#include <stop_token>
#include <string>

#include "clients/cpp/boot_clock.h"
#include "clients/cpp/client.h"
#include "clients/cpp/lease_keeper.h"
#include "clients/cpp/tests/coordination_fixtures.h"

namespace troupe {
namespace {

using absl::StatusCode;
using std::chrono::milliseconds;

TEST(LeaseIdTest, IsSixteenHexadecimalDigits) {
  EXPECT_EQ(FormatLeaseId(0xab), "00000000000000ab");
  EXPECT_EQ(ParseLeaseId("7FFFFFFFFFFFFFff").value(), 0x7fffffffffffffff);
  for (const char* text : {"", "ab", "0000000000000000", "8000000000000000", "0x000000000000ab", "-00000000000000a",
                           "00000000000000ag", "000000000000000ab"}) {
    EXPECT_EQ(ParseLeaseId(text).status().code(), StatusCode::kInvalidArgument) << text;
  }
}

TEST_F(SingleNodeTest, AGrantIsRetriedWithTheSameIdAndCountsFromTheFirstAttempt) {
  std::promise<absl::Duration> arrival;
  node_.grant.Set([&](size_t number, const auto&, auto& response) {
    if (number > 0) return Parse("lease: 9 ttl_ms: 600000", response);
    arrival.set_value(TimeSinceBoot());
    return grpc::Status(grpc::UNKNOWN, "leader changed");
  });
  const LeaseApi::Lease lease = client_.leases().Grant(absl::Minutes(10), kPatient).value();
  EXPECT_EQ(lease.id, 9);
  EXPECT_LE(lease.deadline, arrival.get_future().get() + absl::Minutes(10));
  const auto requests = node_.grant.Requests();
  ASSERT_EQ(requests.size(), 2);
  EXPECT_EQ(requests[0].ttl_ms(), 600000);
  EXPECT_NE(IdOf(requests[0]), "");
  EXPECT_EQ(IdOf(requests[0]), IdOf(requests[1]));
}

TEST_F(SingleNodeTest, ASlowGrantRenewsTheLease) {
  node_.grant.Set([&](size_t, const auto&, auto& response) {
    node_.Hang(milliseconds(50));
    return Parse("lease: 9 ttl_ms: 30", response);
  });
  node_.keep_alive.Set(Answers("ttl_ms: 600000"));
  EXPECT_GT(client_.leases().Grant(absl::Seconds(1), kPatient).value().deadline, TimeSinceBoot());
}

TEST_F(SingleNodeTest, AGrantThatOutlastsItsTtlFailsUnlessItIsRenewed) {
  node_.grant.Set([&](size_t, const auto&, auto& response) {
    node_.Hang(milliseconds(50));
    return Parse("lease: 9 ttl_ms: 30", response);
  });
  node_.keep_alive.Set(Fails(grpc::INTERNAL));
  EXPECT_EQ(client_.leases().Grant(absl::Seconds(1), kPatient).status().code(), StatusCode::kInternal);
}

TEST_F(SingleNodeTest, ARefusalAfterAnUnansweredWriteLeavesItsOutcomeUnknown) {
  node_.grant.Set([](size_t number, const auto&, auto&) {
    return grpc::Status(number == 0 ? grpc::UNKNOWN : grpc::PERMISSION_DENIED, "scripted");
  });
  EXPECT_TRUE(OutcomeUnknown(client_.leases().Grant(absl::Seconds(1), kPatient).status()));
  EXPECT_EQ(client_.leases().Grant(absl::Seconds(1), kPatient).status().code(), StatusCode::kPermissionDenied);
}

TEST_F(CoordinationTest, AKeeperOutlastsAFrozenNode) {
  first_.keep_alive.Set(Answers("ttl_ms: 600000"));
  ASSERT_TRUE(client_.leases().KeepAlive(9, kPatient).ok());
  AwaitRoutes();
  first_.keep_alive.Set(Hangs(first_));
  second_.keep_alive.Set([](size_t number, const auto&, auto& response) {
    // The second renewal, soon after, shows that the keeper has accepted the first.
    return Parse(number == 0 ? "ttl_ms: 4000" : "ttl_ms: 600000", response);
  });
  const LeaseApi::Lease lease = DueLease(absl::Seconds(4));
  const LeaseKeeper keeper(client_.leases(), lease);
  EXPECT_EQ(second_.keep_alive.Requests(2).at(0).lease(), 9);
  EXPECT_TRUE(keeper.status().ok());
  EXPECT_GT(keeper.deadline(), lease.deadline);
  EXPECT_GT(keeper.remaining(), absl::ZeroDuration());
}

TEST_F(SingleNodeTest, ARenewalCountsFromWhenItWasSent) {
  std::promise<absl::Duration> arrival;
  node_.keep_alive.Set([&](size_t, const auto&, auto& response) {
    arrival.set_value(TimeSinceBoot());
    return Parse("ttl_ms: 600000", response);
  });
  const absl::Duration before = TimeSinceBoot();
  const LeaseApi::Lease lease = client_.leases().KeepAlive(9, kPatient).value();
  EXPECT_GE(lease.deadline, before + absl::Minutes(10));
  EXPECT_LE(lease.deadline, arrival.get_future().get() + absl::Minutes(10));
}

// Its renewals ignore their timeout, and then succeed.
class StuckLeases final : public LeaseApi {
 public:
  absl::StatusOr<Lease> KeepAlive(uint64_t id, absl::Duration, const std::stop_token&) override {
    released_.wait_for(std::chrono::seconds(30));
    return Lease{id, absl::Hours(1), TimeSinceBoot() + absl::Hours(1)};
  }
  absl::StatusOr<Lease> Grant(absl::Duration, absl::Duration) override { return absl::UnimplementedError(""); }
  absl::StatusOr<bool> Revoke(uint64_t, absl::Duration) override { return absl::UnimplementedError(""); }
  absl::StatusOr<Info> Describe(uint64_t, bool, absl::Duration) override { return absl::UnimplementedError(""); }
  absl::StatusOr<Page> List(const std::string&, absl::Duration) override { return absl::UnimplementedError(""); }

  std::promise<void> release;

 private:
  const std::future<void> released_ = release.get_future();
};

TEST(LeaseKeeperTest, ReportsTheLossAtTheDeadlineWhileARenewalIsStuck) {
  StuckLeases leases;
  const LeaseApi::Lease lease = DueLease(absl::Milliseconds(300));
  std::promise<absl::Duration> lost;
  std::future<absl::Duration> lost_at = lost.get_future();
  const LeaseKeeper keeper(leases, lease, [&](const absl::Status&) { lost.set_value(TimeSinceBoot()); });
  while (TimeSinceBoot() < lease.deadline) (void)keeper.AwaitLoss(lease.deadline - TimeSinceBoot());
  EXPECT_EQ(keeper.status().code(), StatusCode::kDeadlineExceeded);
  ASSERT_EQ(lost_at.wait_for(std::chrono::seconds(20)), std::future_status::ready);
  EXPECT_GE(lost_at.get(), lease.deadline);
  leases.release.set_value();
  EXPECT_EQ(keeper.remaining(), absl::ZeroDuration());
}

TEST_F(SingleNodeTest, AKeeperRetriesOtherErrorsAndReportsNotFoundAtOnce) {
  node_.keep_alive.Set([](size_t number, const auto&, auto&) {
    return grpc::Status(number == 0 ? grpc::INTERNAL : grpc::NOT_FOUND, "scripted");
  });
  const LeaseKeeper keeper(client_.leases(), DueLease(absl::Hours(1)));
  EXPECT_EQ(keeper.AwaitLoss(kPatient).code(), StatusCode::kNotFound);
  EXPECT_EQ(keeper.remaining(), absl::ZeroDuration());
}

TEST_F(SingleNodeTest, AKeeperSurvivesCancelCallsAndItsDestructorReportsNoLoss) {
  node_.keep_alive.Set(Hangs(node_));
  std::atomic<bool> lost = false;
  {
    const LeaseKeeper keeper(client_.leases(), DueLease(absl::Hours(1)), [&](const absl::Status&) { lost = true; });
    node_.keep_alive.Requests(1);
    client_.CancelCalls();
    EXPECT_GE(node_.keep_alive.Requests(2).size(), 2);
  }
  EXPECT_FALSE(lost);
}

}  // namespace
}  // namespace troupe
