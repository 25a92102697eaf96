// The client's locks, against scripted nodes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <set>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "clients/cpp/boot_clock.h"
#include "clients/cpp/client.h"
#include "clients/cpp/lease_keeper.h"
#include "clients/cpp/lock_keeper.h"
#include "clients/cpp/tests/coordination_fixtures.h"

namespace troupe {
namespace {

using absl::StatusCode;
using std::chrono::milliseconds;
using testing::ElementsAre;
using testing::HasSubstr;

constexpr char kQueued[] = "entry { key: '{l}/lock/9' token: 5 lease: 9 } holder { token: 4 lease: 8 } ahead: 1";
constexpr char kRelease[] = "name: \"l\" lease: 9 token: 5";

TEST_F(SingleNodeTest, ALockWaitsThroughFailuresWithOneRequestId) {
  node_.acquire.Set([](size_t number, const auto&, auto& response) {
    if (number == 2) return grpc::Status(grpc::UNAVAILABLE, "stopping");
    return Parse(absl::StrCat(kQueued, number == 4 ? " acquired: true" : ""), response);
  });
  node_.release.Set(Answers("released: true"));
  std::vector<uint64_t> holders;
  const auto on_wait = [&](const LockApi::Entry& holder, uint32_t) { holders.push_back(holder.lease); };
  const LockApi::Entry lock =
      client_.locks().Lock("l", 9, {.value = "me", .timeout = kPatient, .on_wait = on_wait}).value();
  EXPECT_THAT(holders, ElementsAre(8));
  const auto requests = node_.acquire.Requests();
  ASSERT_EQ(requests.size(), 5);
  EXPECT_EQ(requests[0].value(), "me");
  EXPECT_GT(requests[1].wait_ms(), 0);
  EXPECT_NE(IdOf(requests[0]), "");
  EXPECT_EQ(IdOf(requests[4]), IdOf(requests[0]));
  EXPECT_TRUE(node_.release.Requests().empty());

  EXPECT_EQ(lock.StillHeld().key, "{l}/lock/9");
  EXPECT_EQ(std::get<uint64_t>(lock.StillHeld().target), 5);
  EXPECT_TRUE(client_.locks().Unlock(lock, kPatient).value());
  EXPECT_EQ(node_.release.Requests().at(0).ShortDebugString(), kRelease);
}

TEST_F(SingleNodeTest, JoinTakesAFreeLockAndItsLeaseWithOneRequestId) {
  node_.acquire.Set([](size_t number, const auto&, auto& response) {
    if (number == 0) return grpc::Status(grpc::UNAVAILABLE, "stopping");
    return Parse("acquired: true entry { key: '{l}/lock/9' token: 5 lease: 9 }", response);
  });
  const absl::Duration before = TimeSinceBoot();
  const LockApi::Place place = client_.locks().Join("l", absl::Hours(1), "me", kPatient).value();
  EXPECT_EQ(place.lease.id, 9);
  EXPECT_GE(place.lease.deadline, before + absl::Hours(1));
  EXPECT_LE(place.lease.deadline, TimeSinceBoot() + absl::Hours(1));
  EXPECT_EQ(client_.locks().Await(place, {}).value().token, 5);

  const auto requests = node_.acquire.Requests();
  ASSERT_EQ(requests.size(), 2);
  EXPECT_EQ(requests[1].lease_ttl_ms(), 3'600'000);
  EXPECT_EQ(requests[1].value(), "me");
  EXPECT_NE(IdOf(requests[0]), "");
  EXPECT_EQ(IdOf(requests[1]), IdOf(requests[0]));
  EXPECT_TRUE(node_.grant.Requests().empty());
}

TEST_F(SingleNodeTest, ACancelledJoinLearnsItsLeaseAndRevokesIt) {
  node_.acquire.Set([&](size_t number, const auto&, auto& response) {
    if (number > 0) return Parse(kQueued, response);
    client_.CancelCalls();
    return node_.Hang();
  });
  node_.revoke.Set(Answers("revoked: true"));
  EXPECT_FALSE(client_.locks().Join("l", absl::Hours(1), "", kPatient).ok());
  const auto requests = node_.acquire.Requests();
  ASSERT_EQ(requests.size(), 2);
  EXPECT_EQ(IdOf(requests[1]), IdOf(requests[0]));
  ASSERT_EQ(node_.revoke.Requests().size(), 1);
  EXPECT_EQ(node_.revoke.Requests()[0].lease(), 9);
}

TEST_F(SingleNodeTest, AJoinThatCannotLeaveSaysThatItsPlaceMayRemain) {
  node_.acquire.Set([](size_t number, const auto&, auto&) {
    return grpc::Status(number == 0 ? grpc::UNKNOWN : grpc::PERMISSION_DENIED, "scripted; nothing was done");
  });
  const std::string message = MessageOf(client_.locks().Join("l", absl::Hours(1), "", kPatient).status());
  EXPECT_THAT(message, HasSubstr("may be in the lock's queue until it expires in 1h"));
  EXPECT_THAT(message, testing::Not(HasSubstr("nothing was done")));
}

TEST_F(SingleNodeTest, AwaitPollsWithTheTokenAndKeepsItsPlace) {
  node_.acquire.Set([](size_t number, const auto&, auto& response) {
    if (number == 1) return grpc::Status(grpc::UNAVAILABLE, "stopping");
    return Parse(absl::StrCat(kQueued, number == 3 ? " acquired: true" : ""), response);
  });
  const LockApi::Place place = client_.locks().Join("l", absl::Hours(1), "", kPatient).value();
  EXPECT_EQ(client_.locks().Await(place, {.wait = absl::ZeroDuration()}).status(),
            absl::DeadlineExceededError("lock \"l\" is still held by lease 0000000000000008 after 0"));
  EXPECT_EQ(client_.locks().Await(place, {.timeout = kPatient}).value().token, 5);

  const auto requests = node_.acquire.Requests();
  ASSERT_EQ(requests.size(), 4);
  EXPECT_EQ(requests[3].token(), 5);
  EXPECT_EQ(requests[3].lease(), 9);
  EXPECT_EQ(requests[3].lease_ttl_ms(), 0);
  EXPECT_TRUE(node_.release.Requests().empty());
}

TEST_F(SingleNodeTest, ATimeoutAndTryLockLeaveTheQueue) {
  std::atomic<int> token = 5;
  node_.acquire.Set([&](size_t, const auto& request, auto& response) {
    node_.Hang(milliseconds(request.wait_ms()));
    Parse(kQueued, response);
    return Parse(absl::StrCat("entry { token: ", token.load(), " }"), response);
  });
  node_.release.Set([&](size_t, const auto&, auto& response) {
    ++token;
    return Parse("released: true", response);
  });
  const absl::Status late =
      client_.locks().Lock("l", 9, {.wait = absl::Milliseconds(100), .timeout = kPatient}).status();
  EXPECT_EQ(late, absl::DeadlineExceededError("lock \"l\" is still held by lease 0000000000000008 after 100ms"));
  const LockApi::Attempt attempt = client_.locks().TryLock("l", 9, "", kPatient).value();
  EXPECT_FALSE(attempt.acquired);
  EXPECT_EQ(attempt.holder.lease, 8);
  const auto releases = node_.release.Requests();
  ASSERT_EQ(releases.size(), 2);
  EXPECT_EQ(releases[0].ShortDebugString(), kRelease);
  EXPECT_EQ(releases[1].ShortDebugString(), "name: \"l\" lease: 9 token: 6");

  node_.release.Set(Fails(grpc::PERMISSION_DENIED));
  EXPECT_THAT(MessageOf(client_.locks().TryLock("l", 9, "", kPatient).status()),
              HasSubstr("may still be in the queue"));
}

TEST_F(SingleNodeTest, ACancelledWaitLeavesTheQueue) {
  node_.acquire.Set([&](size_t number, const auto&, auto& response) {
    if (number == 0) return Parse(kQueued, response);
    return node_.Hang();
  });
  node_.release.Set(Answers("released: true"));
  const std::jthread canceller([&] {
    node_.acquire.Requests(2);
    client_.CancelCalls();
  });
  EXPECT_EQ(client_.locks().Lock("l", 9, {.timeout = kPatient}).status().code(), StatusCode::kCancelled);
  EXPECT_EQ(node_.release.Requests().at(0).ShortDebugString(), kRelease);
}

TEST_F(SingleNodeTest, AnUnansweredJoinIsCompletedBeforeTheRelease) {
  std::stop_source cancel;
  node_.acquire.Set([&, cancel](size_t number, const auto&, auto& response) mutable {
    if (number > 0) return Parse(kQueued, response);
    cancel.request_stop();
    return node_.Hang();
  });
  node_.release.Set(Answers("released: true"));
  EXPECT_EQ(client_.locks().Lock("l", 9, {.timeout = kPatient, .cancel = cancel.get_token()}).status().code(),
            StatusCode::kCancelled);
  const auto requests = node_.acquire.Requests();
  ASSERT_EQ(requests.size(), 2);
  EXPECT_EQ(IdOf(requests[0]), IdOf(requests[1]));
  EXPECT_EQ(node_.release.Requests().at(0).ShortDebugString(), kRelease);
}

TEST_F(SingleNodeTest, AJoinThatEndsUnavailableMayHaveHappened) {
  node_.acquire.Set(Fails(grpc::UNAVAILABLE));
  const absl::Status status = client_.locks().Lock("l", 9, {.timeout = absl::Seconds(1)}).status();
  EXPECT_THAT(MessageOf(status), HasSubstr("may still be in the queue"));
}

TEST_F(SingleNodeTest, AWaitEndsWithItsLease) {
  node_.acquire.Set([](size_t number, const auto&, auto& response) {
    return number == 0 ? Parse(kQueued, response) : grpc::Status(grpc::NOT_FOUND, "the lease has ended");
  });
  EXPECT_EQ(client_.locks().Lock("l", 9, {.timeout = kPatient}).status(), absl::NotFoundError("the lease has ended"));
}

TEST_F(SingleNodeTest, ASecondAcquisitionUnderOneLeaseNeitherUsesNorReleasesThePlace) {
  node_.acquire.Set(Answers("acquired: true joined_earlier: true entry { token: 5 lease: 9 } holder { token: 5 }"));
  const absl::Status second = client_.locks().Lock("l", 9, {.timeout = kPatient}).status();
  EXPECT_EQ(second.code(), StatusCode::kAlreadyExists);
  EXPECT_THAT(MessageOf(second), HasSubstr("already holds or awaits lock"));
  EXPECT_FALSE(client_.locks().TryLock("l", 9, "", kPatient).value().acquired);
  EXPECT_TRUE(node_.release.Requests().empty());
}

TEST_F(SingleNodeTest, AJoinIsRepeatedUnderANewIdIfAnotherUserOfTheLeaseHasJustLeft) {
  node_.acquire.Set([](size_t number, const auto&, auto& response) {
    if (number % 3 < 2) return grpc::Status(grpc::NOT_FOUND, "no longer in the queue");
    return Parse("acquired: true entry { token: 5 lease: 9 } holder { token: 5 }", response);
  });
  node_.describe.Set(Answers(""));
  ASSERT_EQ(client_.locks().Lock("l", 9, {.timeout = kPatient}).status(), absl::OkStatus());
  EXPECT_TRUE(client_.locks().TryLock("l", 9, "", kPatient).value().acquired);
  std::set<std::string> ids;
  for (const auto& request : node_.acquire.Requests()) ids.insert(IdOf(request));
  EXPECT_EQ(ids.size(), 6);
  EXPECT_EQ(node_.describe.Requests().at(0).lease(), 9);
  EXPECT_TRUE(node_.release.Requests().empty());
}

TEST_F(SingleNodeTest, AJoinIsNotRepeatedUnlessTheLeaseIsKnownToExist) {
  node_.acquire.Set(Fails(grpc::NOT_FOUND));
  node_.describe.Set(Fails(grpc::NOT_FOUND));
  EXPECT_EQ(client_.locks().Lock("l", 9, {.timeout = kPatient}).status().code(), StatusCode::kNotFound);
  std::stop_source cancel;
  node_.describe.Set([&, cancel](size_t, const auto&, auto&) mutable {
    cancel.request_stop();
    return node_.Hang();
  });
  EXPECT_EQ(client_.locks().Lock("l", 9, {.timeout = kPatient, .cancel = cancel.get_token()}).status().code(),
            StatusCode::kCancelled);
  EXPECT_EQ(node_.acquire.Requests().size(), 2);
  EXPECT_TRUE(node_.release.Requests().empty());
}

TEST_F(SingleNodeTest, RepeatedJoinsShareOneTimeout) {
  node_.acquire.Set(Fails(grpc::NOT_FOUND));
  node_.describe.Set(Answers(""));
  ASSERT_TRUE(client_.leases().Describe(9, false, kPatient).ok());  // connecting must not use up the timeout
  EXPECT_EQ(client_.locks().TryLock("l", 9, "", absl::Milliseconds(300)).status().code(),
            StatusCode::kDeadlineExceeded);
}

TEST_F(SingleNodeTest, APlaceThatCouldNotBeLeftIsLeftBeforeTheNextAttempt) {
  node_.acquire.Set(Answers(kQueued));
  node_.release.Set(Fails(grpc::PERMISSION_DENIED));
  EXPECT_THAT(MessageOf(client_.locks().TryLock("l", 9, "", kPatient).status()),
              HasSubstr("may still be in the queue"));
  EXPECT_EQ(client_.locks().TryLock("l", 9, "", kPatient).status().code(), StatusCode::kPermissionDenied);
  node_.release.Set(Answers("released: true"));
  node_.acquire.Set(Answers("acquired: true entry { token: 6 lease: 9 } holder { token: 6 }"));
  EXPECT_EQ(client_.locks().Lock("l", 9, {.timeout = kPatient}).value().token, 6);
  EXPECT_EQ(node_.release.Requests().back().ShortDebugString(), kRelease);
}

TEST_F(SingleNodeTest, AnUnansweredRequestIsCompletedWithItsOwnValue) {
  node_.acquire.Set(Fails(grpc::INTERNAL));
  EXPECT_FALSE(client_.locks().TryLock("l", 9, "first", kPatient).ok());
  const size_t unanswered = node_.acquire.Requests().size();
  node_.acquire.Set(Answers(kQueued));
  node_.release.Set(Answers("released: true"));
  EXPECT_TRUE(client_.locks().TryLock("l", 9, "second", kPatient).ok());
  const auto requests = node_.acquire.Requests();
  EXPECT_EQ(IdOf(requests.at(unanswered)), IdOf(requests.front()));
  EXPECT_EQ(requests.at(unanswered).value(), "first");
  EXPECT_EQ(requests.back().value(), "second");
}

TEST_F(SingleNodeTest, ALockThatIsCancelledWhileItLeavesAnEarlierPlaceDoesNotJoin) {
  node_.acquire.Set(Answers(kQueued));
  node_.release.Set(Fails(grpc::PERMISSION_DENIED));
  EXPECT_FALSE(client_.locks().TryLock("l", 9, "", kPatient).ok());
  node_.acquire.Set(Answers("acquired: true entry { token: 6 lease: 9 } holder { token: 6 }"));
  node_.release.Set([&](size_t, const auto&, auto& response) {
    client_.CancelCalls();
    return Parse("released: true", response);
  });
  EXPECT_EQ(client_.locks().Lock("l", 9, {.timeout = kPatient}).status().code(), StatusCode::kCancelled);
  EXPECT_EQ(node_.acquire.Requests().size(), 1);
}

TEST_F(SingleNodeTest, AnUnansweredJoinIsReleasedLaterOnlyIfItHasCreatedThePlace) {
  for (const bool foreign : {true, false}) {
    node_.acquire.Set(Fails(grpc::UNAVAILABLE));
    EXPECT_THAT(MessageOf(client_.locks().TryLock("l", 9, "", absl::Seconds(1)).status()),
                HasSubstr("may still be in the queue"));
    const std::string unanswered = IdOf(node_.acquire.Requests().back());
    node_.release.Set(Answers("released: true"));
    node_.acquire.Set([&](size_t, const auto& request, auto& response) {
      response.set_joined_earlier(foreign);
      response.mutable_entry()->set_token(foreign || IdOf(request) == unanswered ? 5 : 6);
      return Parse("acquired: true", response);
    });
    EXPECT_EQ(client_.locks().TryLock("l", 9, "", kPatient).value().acquired, !foreign);
    ASSERT_EQ(node_.release.Requests().size(), foreign ? 0 : 1);
  }
  EXPECT_EQ(node_.release.Requests().at(0).ShortDebugString(), kRelease);
}

TEST_F(SingleNodeTest, AWaiterKnowsItsPlaceByItsTokenOnceItsRequestIdIsForgotten) {
  node_.acquire.Set([](size_t number, const auto&, auto& response) {
    Parse(kQueued, response);
    if (number % 2 == 1) Parse("acquired: true joined_earlier: true", response);
    return Parse(number == 3 ? "entry { token: 6 }" : "", response);
  });
  EXPECT_EQ(client_.locks().Lock("l", 9, {.timeout = kPatient}).value().token, 5);
  EXPECT_EQ(client_.locks().Lock("m", 9, {.timeout = kPatient}).status().code(), StatusCode::kNotFound);
  EXPECT_TRUE(node_.release.Requests().empty());
}

TEST_F(SingleNodeTest, ALockKeeperReportsADeletedKeyWhileTheLeaseLives) {
  std::atomic<bool> deleted = false;
  node_.observe.Set([&](size_t, const auto&, auto& response) {
    node_.Hang(milliseconds(10));
    return Parse(deleted ? "holder { token: 6 }" : "holder { token: 5 }", response);
  });
  const LeaseKeeper lease(client_.leases(), {9, absl::Hours(1), TimeSinceBoot() + absl::Hours(1)});
  const LockKeeper lock(client_.locks(), {.name = "l", .token = 5, .lease = 9}, lease);
  node_.observe.Requests(2);
  EXPECT_EQ(lock.AwaitLoss(absl::Milliseconds(1)), absl::OkStatus());
  deleted = true;
  EXPECT_EQ(lock.AwaitLoss(kPatient).code(), StatusCode::kNotFound);
  EXPECT_EQ(lease.status(), absl::OkStatus());
}

TEST_F(SingleNodeTest, ALockKeeperReportsTheLeasesDeadlineWhileNoNodeAnswers) {
  node_.observe.Set(Hangs(node_));
  node_.keep_alive.Set(Hangs(node_));
  const LeaseKeeper lease(client_.leases(), DueLease(absl::Milliseconds(200)));
  const LockKeeper lock(client_.locks(), {.name = "l", .token = 5, .lease = 9}, lease);
  EXPECT_EQ(lock.AwaitLoss(kPatient).code(), StatusCode::kDeadlineExceeded);
}

TEST_F(SingleNodeTest, ObserveWaitsForAnotherHolder) {
  node_.observe.Set([](size_t number, const auto&, auto& response) {
    if (number < 2) return Parse("holder { token: 4 }", response);
    return Parse(number == 2 ? "holder { token: 5 value: 'b:1' } waiters: 2" : "", response);
  });
  const LockApi::State state = client_.locks().Observe("l", 4, absl::InfiniteDuration(), kPatient).value();
  EXPECT_EQ(state.holder.value().value, "b:1");
  EXPECT_EQ(state.waiters, 2);
  EXPECT_EQ(node_.observe.Requests().at(0).known_token(), 4);
  EXPECT_FALSE(client_.locks().Holder("l", kPatient).value().holder.has_value());
}

}  // namespace
}  // namespace troupe
