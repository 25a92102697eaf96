#include "kvstore/locks/lock_service.h"

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/lock_keys.h"
#include "kvstore/leases/test_leases.h"
#include "kvstore/watch/watch_service.h"

namespace troupe {
namespace {

using absl::Milliseconds;
using absl::Seconds;
using kv::v1::AcquireLockRequest;
using kv::v1::AcquireLockResponse;

constexpr uint32_t kLongWait = 60'000;
constexpr size_t kWaiterLimit = 40;

class LockServiceTest : public LeaseFixture {
 protected:
  LockServiceTest() { watch_.Start(); }

  static AcquireLockRequest Request(uint64_t lease, uint32_t wait_ms = 0, const std::string& value = "") {
    AcquireLockRequest request;
    request.set_name("job");
    request.set_lease(lease);
    request.set_wait_ms(wait_ms);
    request.set_value(value);
    return request;
  }
  absl::StatusOr<AcquireLockResponse> Acquire(const AcquireLockRequest& request) {
    return Call(locks_, &LockService::Acquire, request);
  }
  // Returns when the call waits.
  Pending<AcquireLockResponse> Queue(uint64_t lease) {
    const size_t before = locks_.waiters();
    auto answer = Begin(locks_, &LockService::Acquire, Request(lease, kLongWait));
    EXPECT_TRUE(simulator_.RunUntil([&] { return locks_.waiters() > before; }, Seconds(1)));
    return answer;
  }
  bool Release(uint64_t lease, uint64_t token = 0) {
    kv::v1::ReleaseLockRequest request;
    request.set_name("job");
    request.set_lease(lease);
    request.set_token(token);
    return Call(locks_, &LockService::Release, request).value().released();
  }
  Pending<kv::v1::ObserveLockResponse> Observe(uint64_t known_token, uint32_t wait_ms) {
    kv::v1::ObserveLockRequest request;
    request.set_name("job");
    request.set_known_token(known_token);
    request.set_wait_ms(wait_ms);
    return Begin(locks_, &LockService::Observe, request);
  }
  // Well before the call would have stopped waiting by itself.
  template <typename Response>
  absl::StatusOr<Response> Soon(const Pending<Response>& answer) {
    return Await(answer, Milliseconds(300));
  }

  WatchService watch_{cluster_, router_};
  LockService locks_{cluster_, kv_, leases_, watch_, kWaiterLimit};
};

TEST(LockKeysTest, AllKeysOfAQueueShareATag) {
  EXPECT_EQ(LockKey("job", 0xab), "{job}/lock/00000000000000ab");
  EXPECT_EQ(LockPrefix("a/{b}/c"), "a/{b}/c/lock/");
  for (const std::string& name : std::vector<std::string>{"a", "{a}", "}{a}", "{{a}", std::string(1024, 'n')}) {
    EXPECT_TRUE(CheckLockName(name).ok()) << name;
    EXPECT_TRUE(SlotOfPrefix(LockPrefix(name)).has_value()) << name;
  }
  for (const std::string& name : std::vector<std::string>{"", "{", "a}", "}{", "{}{a}", std::string(1025, 'n')}) {
    EXPECT_TRUE(absl::IsInvalidArgument(CheckLockName(name))) << name;
  }
}

TEST_F(LockServiceTest, WaitersAreServedInOrderWithRisingTokens) {
  uint64_t holder = Grant();
  uint64_t token = Acquire(Request(holder)).value().entry().token();
  std::vector<uint64_t> leases(10);
  std::vector<Pending<AcquireLockResponse>> waiting;
  for (uint64_t& lease : leases) {
    lease = Grant();
    waiting.push_back(Queue(lease));
  }
  for (size_t i = 0; i < leases.size(); ++i) {
    simulator_.RunFor(Milliseconds(50));
    EXPECT_EQ(locks_.waiters(), leases.size() - i);
    EXPECT_TRUE(i % 2 == 0 ? Release(holder) : Revoke(holder));
    const AcquireLockResponse next = Soon(waiting[i]).value();
    EXPECT_TRUE(next.acquired());
    EXPECT_EQ(next.holder().lease(), leases[i]);
    EXPECT_GT(next.entry().token(), token);
    holder = leases[i];
    token = next.entry().token();
  }
  simulator_.RunFor(Seconds(1));
  EXPECT_EQ(watch_.stats().watchers, 0);
}

TEST_F(LockServiceTest, AWaiterThatLeavesHandsNothingOver) {
  const uint64_t holder = Grant(), leaving = Grant(), last = Grant();
  ASSERT_TRUE(Acquire(Request(holder)).value().acquired());
  const auto second = Queue(leaving), third = Queue(last);
  EXPECT_TRUE(Revoke(leaving));
  EXPECT_TRUE(absl::IsNotFound(Soon(second).status()));
  simulator_.RunFor(Milliseconds(300));
  EXPECT_FALSE(third->has_value());
  EXPECT_TRUE(Release(holder));
  EXPECT_TRUE(Soon(third).value().acquired());
  EXPECT_TRUE(absl::IsNotFound(Acquire(Request(leaving)).status()));
}

TEST_F(LockServiceTest, AReleaseJustBeforeTheWatchIsNotMissed) {
  for (Duration delay; delay < Milliseconds(8); delay += absl::Microseconds(100)) {
    const uint64_t holder = Grant(), next = Grant();
    ASSERT_TRUE(Acquire(Request(holder)).value().acquired());
    const auto waiting = Begin(locks_, &LockService::Acquire, Request(next, kLongWait));
    simulator_.RunFor(delay);
    ASSERT_TRUE(Release(holder));
    ASSERT_TRUE(Soon(waiting).ok()) << delay;
    ASSERT_TRUE(Release(next));
  }
}

TEST_F(LockServiceTest, ARemovalJustBeforeTheWatchIsNotMissed) {
  ASSERT_TRUE(Acquire(Request(Grant())).value().acquired());
  for (const bool shared : {false, true}) {
    if (shared) Queue(Grant());
    for (Duration delay; delay < Milliseconds(8); delay += absl::Microseconds(200)) {
      const uint64_t lease = Grant();
      const auto waiting = Begin(locks_, &LockService::Acquire, Request(lease, kLongWait));
      simulator_.RunFor(delay);
      Release(lease);
      ASSERT_TRUE(Revoke(lease));
      ASSERT_TRUE(absl::IsNotFound(Soon(waiting).status())) << delay;
    }
  }
}

TEST_F(LockServiceTest, WaitersShareOneWatchWhichEndsSoonAfterThem) {
  ASSERT_TRUE(Acquire(Request(Grant())).value().acquired());
  for (int i = 0; i < 5; ++i) Queue(Grant());
  simulator_.RunFor(Seconds(1));
  EXPECT_EQ(watch_.stats().watchers, 1);
  simulator_.RunFor(kTimeout);
  EXPECT_EQ(watch_.stats().watchers, 0);
}

TEST_F(LockServiceTest, ACallAnswersBeforeItsDeadlineAndKeepsItsPlace) {
  const uint64_t holder = Grant(), next = Grant();
  ASSERT_TRUE(Acquire(Request(holder, 0, "n1:80")).value().acquired());
  const Instant called = simulator_.Now();
  const AcquireLockResponse first = Acquire(Request(next, kLongWait, "first")).value();
  EXPECT_GT(simulator_.Now() - called, kTimeout / 2);
  EXPECT_LT(simulator_.Now() - called, kTimeout);
  EXPECT_FALSE(first.acquired());
  EXPECT_EQ(first.ahead(), 1);
  EXPECT_EQ(first.holder().value(), "n1:80");
  const AcquireLockResponse again = Acquire(Request(next, 0, "ignored")).value();
  EXPECT_EQ(again.entry().token(), first.entry().token());
  EXPECT_EQ(again.entry().value(), "first");
}

TEST_F(LockServiceTest, DelayedDuplicatesNeitherRejoinNorReleaseALaterEntry) {
  const uint64_t lease = Grant();
  AcquireLockRequest first = Request(lease), second = first;
  *first.mutable_request_id() = IdOfWrite(1);
  *second.mutable_request_id() = IdOfWrite(2);
  const uint64_t token = Acquire(first).value().entry().token();
  EXPECT_EQ(Acquire(first).value().entry().token(), token);
  EXPECT_EQ(Acquire(second).value().entry().token(), token);
  EXPECT_TRUE(Release(lease, token));
  EXPECT_TRUE(absl::IsNotFound(Acquire(first).status()));
  EXPECT_TRUE(absl::IsNotFound(Acquire(second).status()));
  EXPECT_FALSE(Release(lease));
  EXPECT_GT(Acquire(Request(lease)).value().entry().token(), token);
  EXPECT_FALSE(Release(lease, token));
}

TEST_F(LockServiceTest, AnAnswerSaysWhetherAnotherRequestHasCreatedTheEntry) {
  const uint64_t lease = Grant();
  AcquireLockRequest first = Request(lease), second = first, third = first;
  *first.mutable_request_id() = IdOfWrite(1);
  *second.mutable_request_id() = IdOfWrite(2);
  *third.mutable_request_id() = IdOfWrite(3);
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_FALSE(Acquire(first).value().joined_earlier());
    EXPECT_TRUE(Acquire(second).value().joined_earlier());
  }
  EXPECT_TRUE(Release(lease));
  EXPECT_FALSE(Acquire(third).value().joined_earlier());
  EXPECT_TRUE(Acquire(first).value().joined_earlier());
}

TEST_F(LockServiceTest, ObserveWaitsForAnotherHolder) {
  const uint64_t first = Grant(Seconds(2)), second = Grant();
  EXPECT_FALSE(Soon(Observe(0, 100)).value().has_holder());
  auto observing = Observe(0, kLongWait);
  simulator_.RunFor(Milliseconds(100));
  const uint64_t token = Acquire(Request(first, 0, "a")).value().entry().token();
  EXPECT_EQ(Soon(observing).value().holder().value(), "a");

  observing = Observe(token, kLongWait);
  ASSERT_FALSE(Acquire(Request(second, 0, "b")).value().acquired());
  EXPECT_EQ(Soon(Observe(0, kLongWait)).value().waiters(), 1);
  EXPECT_FALSE(observing->has_value());
  EXPECT_EQ(Await(observing, Seconds(3)).value().holder().value(), "b");
}

TEST_F(LockServiceTest, OtherKeysUnderThePrefixAreIgnoredEvenOverSeveralPages) {
  const uint64_t other = Grant();
  ASSERT_TRUE(Set(LockKey("job", 1), 0).ok());
  ASSERT_TRUE(Set(LockKey("job", 2), other).ok());
  for (int i = 0; i < 1100; ++i) ASSERT_TRUE(Set(absl::StrCat(LockPrefix("job"), "4/", i), other).ok());
  // Leases sort before and after those keys, and the shard changes between the pages.
  std::vector<uint64_t> leases(12);
  std::vector<Pending<AcquireLockResponse>> calls;
  for (uint64_t& lease : leases) lease = Grant();
  for (const uint64_t lease : leases) {
    calls.push_back(Begin(locks_, &LockService::Acquire, Request(lease)));
    simulator_.RunFor(absl::Microseconds(500));
  }
  int holders = 0;
  for (const auto& call : calls) holders += Await(call).value().acquired();
  EXPECT_EQ(holders, 1);
  EXPECT_EQ(Await(Observe(0, 0)).value().waiters(), leases.size() - 1);
}

TEST_F(LockServiceTest, TheQueueAndTheWaitersOfANodeAreLimited) {
  std::vector<uint64_t> leases(kMaxLockQueue);
  for (uint64_t& lease : leases) lease = Grant();
  for (const uint64_t lease : leases) ASSERT_TRUE(Set(LockKey("job", lease), lease).ok());
  EXPECT_TRUE(absl::IsResourceExhausted(Acquire(Request(Grant())).status()));
  EXPECT_EQ(Acquire(Request(leases.back())).value().ahead(), kMaxLockQueue - 1);
  // All at once, which is more than the scans that a shard allows.
  for (size_t i = 1; i <= kWaiterLimit; ++i) Begin(locks_, &LockService::Acquire, Request(leases[i], kLongWait));
  ASSERT_TRUE(simulator_.RunUntil([&] { return locks_.waiters() == kWaiterLimit; }, Seconds(1)));
  EXPECT_TRUE(absl::IsResourceExhausted(Acquire(Request(leases.back(), kLongWait)).status()));
  EXPECT_TRUE(Acquire(Request(leases.front(), kLongWait)).value().acquired());
}

TEST_F(LockServiceTest, ACallWithATokenOnlyWaits) {
  const uint64_t holder = Grant(), next = Grant();
  ASSERT_TRUE(Acquire(Request(holder)).value().acquired());
  AcquireLockRequest again = Request(next, kLongWait);
  again.set_token(Acquire(Request(next)).value().entry().token());
  const auto waiting = Begin(locks_, &LockService::Acquire, again);
  ASSERT_TRUE(Release(holder));
  EXPECT_TRUE(Soon(waiting).value().acquired());
  ASSERT_TRUE(Release(next));
  EXPECT_TRUE(absl::IsNotFound(Acquire(again).status())) << "it has joined again";
  ASSERT_TRUE(Acquire(Request(next)).value().acquired());
  EXPECT_TRUE(absl::IsNotFound(Acquire(again).status())) << "it has taken a later entry for its own";
}

// A lock with a lease of its own works alike before an upgrade is finalized and after.
class OwnLeaseTest : public LockServiceTest, public testing::WithParamInterface<uint32_t> {
 protected:
  OwnLeaseTest() { GiveRoutesAMap(/*epoch=*/2, GetParam()); }

  static AcquireLockRequest WithNewLease(uint64_t sequence, Duration ttl = absl::Hours(1)) {
    AcquireLockRequest request = Request(/*lease=*/0, kLongWait, "value");
    request.set_lease_ttl_ms(static_cast<uint64_t>(absl::ToInt64Milliseconds(ttl)));
    request.set_owner("ada");
    *request.mutable_request_id() = IdOfWrite(sequence);
    return request;
  }
  std::vector<std::string> KeysOf(uint64_t lease) {
    kv::v1::DescribeLeaseRequest request;
    request.set_lease(lease);
    request.set_keys(true);
    const kv::v1::DescribeLeaseResponse described = Call(leases_, &LeaseService::Describe, request).value();
    return {described.keys().begin(), described.keys().end()};
  }
  size_t CountRows(SystemKind kind) {
    size_t rows = 0;
    for (const ShardId shard : router_.map().shards()) {
      const ScanShard scan{.request = {.max_entries = 10'000, .max_bytes = 1 << 20, .kind = kind}};
      rows += Await(router_.Scan(shard, scan, kTimeout)).value().entries.size();
    }
    return rows;
  }
};
INSTANTIATE_TEST_SUITE_P(Versions, OwnLeaseTest, testing::Values(kOldestServingVersion, kOwnKeyVersion));

TEST_P(OwnLeaseTest, ARetryGetsTheSamePlaceAndNeverANewOne) {
  const kv::v1::LockEntry first = Acquire(WithNewLease(1)).value().entry();
  EXPECT_EQ(first.value(), "value");
  const AcquireLockResponse second = Soon(Begin(locks_, &LockService::Acquire, WithNewLease(2))).value();
  EXPECT_EQ(second.ahead(), 1);
  EXPECT_EQ(Acquire(WithNewLease(1)).value().entry().token(), first.token());
  EXPECT_FALSE(Revoke(first.lease(), "bob"));
  EXPECT_TRUE(Revoke(first.lease(), "ada"));
  EXPECT_TRUE(absl::IsNotFound(Acquire(WithNewLease(1)).status()));
  EXPECT_TRUE(Acquire(WithNewLease(2)).value().acquired());
}

TEST_P(OwnLeaseTest, FurtherKeysEndWithTheLease) {
  const kv::v1::LockEntry entry = Acquire(WithNewLease(1)).value().entry();
  EXPECT_EQ(KeysOf(entry.lease()), std::vector{entry.key()});
  for (const char* key : {"a", "b", "c", "{job}z"}) ASSERT_TRUE(Set(key, entry.lease()).ok());
  EXPECT_EQ(KeysOf(entry.lease()), (std::vector<std::string>{"a", "b", "c", entry.key(), "{job}z"}));
  EXPECT_TRUE(Revoke(entry.lease()));
  EXPECT_EQ(CountRows(SystemKind::kNone), 0U);
  simulator_.RunFor(Seconds(2));
  EXPECT_EQ(CountRows(SystemKind::kLease), 0U);
}

TEST_P(OwnLeaseTest, ARenewedLockIsKeptAndAnAbandonedOneExpires) {
  kv::v1::KeepLeaseAliveRequest renewal;
  renewal.set_lease(Acquire(WithNewLease(1, Seconds(1))).value().entry().lease());
  for (int i = 0; i < 5; ++i) {
    simulator_.RunFor(Milliseconds(700));
    ASSERT_TRUE(Call(leases_, &LeaseService::KeepAlive, renewal).ok());
    EXPECT_EQ(CountRows(SystemKind::kNone), 1U);
  }
  simulator_.RunFor(Seconds(3));
  EXPECT_EQ(CountRows(SystemKind::kNone) + CountRows(SystemKind::kLease), 0U);
}

TEST_P(OwnLeaseTest, AKeyThatHasLeftTheLeaseOutlivesIt) {
  const kv::v1::LockEntry entry = Acquire(WithNewLease(1)).value().entry();
  ASSERT_TRUE(Set(entry.key(), /*lease=*/0).ok());
  EXPECT_TRUE(Revoke(entry.lease()));
  EXPECT_EQ(CountRows(SystemKind::kNone), 1U);
}

TEST_P(OwnLeaseTest, AFullQueueKeepsNeitherTheEntryNorTheLease) {
  for (uint64_t sequence = 1; sequence <= kMaxLockQueue; ++sequence) ASSERT_TRUE(Acquire(WithNewLease(sequence)).ok());
  const size_t lease_rows = CountRows(SystemKind::kLease);
  EXPECT_TRUE(absl::IsResourceExhausted(Acquire(WithNewLease(kMaxLockQueue + 1)).status()));
  simulator_.RunFor(Seconds(2));
  EXPECT_TRUE(absl::IsResourceExhausted(Acquire(WithNewLease(kMaxLockQueue + 1)).status())) << "when it is retried";
  EXPECT_EQ(CountRows(SystemKind::kNone), kMaxLockQueue);
  EXPECT_EQ(CountRows(SystemKind::kLease), lease_rows);
  EXPECT_EQ(Acquire(WithNewLease(kMaxLockQueue)).value().ahead(), kMaxLockQueue - 1);
}

TEST_P(OwnLeaseTest, BadRequestsAreRejected) {
  EXPECT_TRUE(absl::IsInvalidArgument(Acquire(WithNewLease(1, Milliseconds(999))).status()));
  AcquireLockRequest both = WithNewLease(2);
  both.set_lease(Grant());
  EXPECT_TRUE(absl::IsInvalidArgument(Acquire(both).status()));
}

TEST_F(LockServiceTest, WaitersHearThatTheNodeStops) {
  ASSERT_TRUE(Acquire(Request(Grant())).value().acquired());
  const auto waiting = Queue(Grant());
  watch_.Stop();
  EXPECT_TRUE(absl::IsUnavailable(Soon(waiting).status()));
}

TEST_F(LockServiceTest, BadRequestsAreRejected) {
  const uint64_t lease = Grant();
  EXPECT_TRUE(absl::IsInvalidArgument(Acquire(Request(0)).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(Acquire(Request(lease, 0, std::string(1025, 'v'))).status()));
  AcquireLockRequest braces = Request(lease);
  braces.set_name("a{");
  EXPECT_TRUE(absl::IsInvalidArgument(Acquire(braces).status()));
}

}  // namespace
}  // namespace troupe
