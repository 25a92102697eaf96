// The round trips of leases, locks and elections, alone and in a crowd. An election is a lock whose entries have
// values.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "kvstore/keyspace/lock_keys.h"
#include "kvstore/leases/lease_service.h"
#include "kvstore/locks/lock_service.h"
#include "server/http/lock_api.h"
#include "tests/progress/round_trip_fixture.h"

namespace troupe::sim {
namespace {

constexpr size_t kCrowd = 256;

class LockRoundTripsTest : public RoundTripFixture {
 protected:
  // Scans must see the writes before them although those wait for the disk.
  LockRoundTripsTest() {
    for (auto& [node, time] : cluster_.sync_times) time = absl::Milliseconds(2);
  }
  // The entry node learns the leaders.
  void SetUp() override {
    RoundTripFixture::SetUp();
    ASSERT_TRUE(Await(RouterOn("entry").States(kTimeout)).ok());
  }
  // The node answers its open calls when it is destroyed.
  void TearDown() override {
    stopped_ = true;
    cluster_.Kill("entry");
  }

  template <typename Request>
  static Request For(uint64_t lease) {
    Request request;
    request.set_lease(lease);
    if constexpr (requires { request.name(); }) request.set_name("job");
    if constexpr (requires { request.owner(); }) request.set_owner("ada");
    return request;
  }
  static kv::v1::SetRequest SetWith(uint64_t lease, const std::string& key) {
    auto request = For<kv::v1::SetRequest>(lease);
    request.set_key(key);
    return request;
  }

  // Sends the requests at once. All must succeed.
  template <typename Service, typename Request, typename Response>
  std::vector<Response> CallAll(Service& service, void (Service::*method)(const Request&, Duration, Done<Response>),
                                const std::vector<Request>& requests) {
    std::vector<Response> responses;
    for (const Request& request : requests) {
      (service.*method)(request, kTimeout, [&responses](const absl::StatusOr<Response>& response) {
        EXPECT_EQ(response.status(), absl::OkStatus());
        responses.push_back(response.value_or(Response()));
      });
    }
    RunUntil([&] { return responses.size() == requests.size(); });
    return responses;
  }
  template <typename Condition>
  void RunUntil(Condition condition) {
    EXPECT_TRUE(cluster_.simulator().RunUntil(condition, 2 * kTimeout));
  }

  std::vector<uint64_t> Grant(size_t count, const std::string& node = "entry") {
    kv::v1::GrantLeaseRequest request;
    request.set_ttl_ms(3'600'000);
    request.set_owner("ada");
    std::vector<uint64_t> leases;
    for (const auto& granted :
         CallAll(cluster_.node(node)->leases(), &LeaseService::Grant, std::vector(count, request)))
      leases.push_back(granted.lease());
    return leases;
  }

  // These three return their round trips.
  int Acquire(uint64_t lease) {
    return RoundTripsOf(entry().locks(), &LockService::Acquire, For<kv::v1::AcquireLockRequest>(lease));
  }
  int Release(uint64_t lease) {
    return RoundTripsOf(entry().locks(), &LockService::Release, For<kv::v1::ReleaseLockRequest>(lease));
  }
  int Revoke(uint64_t lease) {
    return RoundTripsOf(entry().leases(), &LeaseService::Revoke, For<kv::v1::RevokeLeaseRequest>(lease));
  }

  // Calls Acquire until it has the lock, as the SDKs do.
  void Contend(uint64_t lease, uint32_t wait_ms) {
    auto request = For<kv::v1::AcquireLockRequest>(lease);
    request.set_wait_ms(wait_ms);
    entry().locks().Acquire(request, kTimeout + absl::Milliseconds(wait_ms),
                            [this, lease, wait_ms](const absl::StatusOr<kv::v1::AcquireLockResponse>& response) {
                              if (stopped_) return;
                              ASSERT_EQ(response.status(), absl::OkStatus());
                              response->acquired() ? holders_.push_back(response->entry()) : Contend(lease, wait_ms);
                            });
  }
  // The round trips from the holder's call until the next one has the lock.
  int HandOver(int (LockRoundTripsTest::*leave)(uint64_t)) {
    const size_t before = holders_.size();
    const int round_trips = RoundTripsOf([&] {
      (this->*leave)(holders_.back().lease());
      RunUntil([&] { return holders_.size() > before; });
    });
    EXPECT_EQ(holders_.size(), before + 1);
    EXPECT_GT(holders_.back().token(), holders_[before - 1].token());
    return round_trips;
  }
  int HandOverByRelease() { return HandOver(&LockRoundTripsTest::Release); }
  int HandOverByRevoke() { return HandOver(&LockRoundTripsTest::Revoke); }

  uint64_t ReadsOfLockShard() {
    Router& router = RouterOn("entry");
    return Await(router.State(router.map().ShardOf(LockPrefix("job")), kTimeout)).value().reads;
  }

  std::vector<kv::v1::LockEntry> holders_;
  bool stopped_ = false;
};

TEST_F(LockRoundTripsTest, AFreeLockIsTakenInTwoAndReleasedInTwo) {
  auto request = For<kv::v1::AcquireLockRequest>(/*lease=*/0);
  request.set_lease_ttl_ms(3'600'000);
  kv::v1::AcquireLockResponse taken;
  EXPECT_EQ(RoundTripsOf([&] { taken = Call(entry().locks(), &LockService::Acquire, request).value(); }), 2);
  EXPECT_TRUE(taken.acquired());
  EXPECT_EQ(Revoke(taken.entry().lease()), 2);
}

TEST_F(LockRoundTripsTest, ALeaseThatIsGrantedFirstAddsTen) {
  uint64_t lease = 0;
  EXPECT_EQ(RoundTripsOf([&] { lease = Grant(1).front(); }), 2);
  EXPECT_EQ(Acquire(lease), 6);
  EXPECT_EQ(Revoke(lease), 6);
}

TEST_F(LockRoundTripsTest, ALeaseFromAnotherNodeIsReadOnce) {
  const uint64_t lease = Grant(1, "n1").front();
  EXPECT_EQ(Acquire(lease), 8);
  EXPECT_EQ(Release(lease), 2);
  EXPECT_EQ(Acquire(lease), 2);
  EXPECT_EQ(Revoke(lease), 6);
}

TEST_F(LockRoundTripsTest, LeaseCalls) {
  const uint64_t lease = Grant(1).front();
  EXPECT_EQ(RoundTripsOf(entry().kv(), &KvService::Set, SetWith(lease, "{a}1")), 6);
  EXPECT_EQ(RoundTripsOf(entry().kv(), &KvService::Set, SetWith(lease, "{a}2")), 2);
  EXPECT_EQ(RoundTripsOf(entry().leases(), &LeaseService::KeepAlive, For<kv::v1::KeepLeaseAliveRequest>(lease)), 4);
  EXPECT_EQ(RoundTripsOf(entry().leases(), &LeaseService::Describe, For<kv::v1::DescribeLeaseRequest>(lease)), 2);
  EXPECT_EQ(Revoke(lease), 6);
  const uint64_t unused = Grant(1).front();
  EXPECT_EQ(Revoke(Grant(1).front()), 4) << "right after the grant, the node has not read the owner yet";
  EXPECT_EQ(Revoke(unused), 2);
}

TEST_F(LockRoundTripsTest, KeysInAllShardsTakeNoLongerThanOne) {
  const uint64_t lease = Grant(1).front();
  kv::v1::TxnRequest txn;
  for (int i = 0; i < 100; ++i) txn.add_success()->mutable_put()->set_key(absl::StrCat("key", i));
  const int without_lease = RoundTripsOf(entry().kv(), &KvService::Txn, txn);
  for (auto& step : *txn.mutable_success()) step.mutable_put()->set_lease(lease);
  EXPECT_LE(RoundTripsOf(entry().kv(), &KvService::Txn, txn), without_lease + 4);
  cluster_.simulator().RunFor(absl::Seconds(1));
  auto describe = For<kv::v1::DescribeLeaseRequest>(lease);
  describe.set_keys(true);
  EXPECT_EQ(RoundTripsOf(
                [&] { EXPECT_EQ(Call(entry().leases(), &LeaseService::Describe, describe).value().keys_size(), 100); }),
            6);
  EXPECT_EQ(Revoke(lease), 6);
}

TEST_F(LockRoundTripsTest, ACrowdSharesOneLease) {
  const uint64_t lease = Grant(1).front();
  std::vector<kv::v1::SetRequest> sets(kCrowd);
  for (size_t i = 0; i < kCrowd; ++i) sets[i] = SetWith(lease, absl::StrCat("key", i));
  EXPECT_EQ(RoundTripsOf([&] { CallAll(entry().kv(), &KvService::Set, sets); }), 6);
  cluster_.SetRoundTrip(absl::Milliseconds(150));
  CallAll(entry().leases(), &LeaseService::KeepAlive, std::vector(kCrowd, For<kv::v1::KeepLeaseAliveRequest>(lease)));
  CallAll(entry().leases(), &LeaseService::Revoke, std::vector(kCrowd, For<kv::v1::RevokeLeaseRequest>(lease)));
}

TEST_F(LockRoundTripsTest, AHandoverInALongQueueReadsNothing) {
  for (const uint64_t lease : Grant(kCrowd + 1)) Contend(lease, 25'000);
  cluster_.simulator().RunFor(absl::Seconds(3));
  ASSERT_EQ(holders_.size(), 1U);
  ASSERT_EQ(entry().locks().waiters(), kCrowd);
  const uint64_t reads = ReadsOfLockShard();
  for (int i = 0; i < 10; ++i) EXPECT_EQ(HandOverByRelease(), 2);
  EXPECT_EQ(ReadsOfLockShard(), reads);
  for (int i = 0; i < 5; ++i) {
    cluster_.simulator().RunFor(absl::Seconds(1));
    EXPECT_EQ(HandOverByRevoke(), 6);
  }
  // A change that comes just as the watch renews its poll takes one more.
  for (int i = 0; i < 5; ++i) EXPECT_LE(HandOverByRevoke(), 7);
}

TEST_F(LockRoundTripsTest, WaitersThatCallAgainDelayAHandoverByOneCallAtMost) {
  for (const uint64_t lease : Grant(kCrowd + 1)) Contend(lease, 3000);
  cluster_.simulator().RunFor(absl::Seconds(2));
  ASSERT_EQ(holders_.size(), 1U);
  for (int i = 0; i < 20; ++i) EXPECT_LE(HandOverByRevoke(), 7 + 4);
}

TEST_F(LockRoundTripsTest, ObserversShareTheirReads) {
  for (const uint64_t lease : Grant(2)) Contend(lease, 25'000);
  cluster_.simulator().RunFor(absl::Seconds(3));
  kv::v1::ObserveLockRequest observe;
  observe.set_name("job");
  EXPECT_EQ(RoundTripsOf(entry().locks(), &LockService::Observe, observe), 2);
  observe.set_known_token(holders_.at(0).token());
  observe.set_wait_ms(4000);
  size_t told = 0;
  for (size_t i = 0; i < kCrowd; ++i) {
    entry().locks().Observe(observe, kTimeout, [&](const absl::StatusOr<kv::v1::ObserveLockResponse>& response) {
      EXPECT_GT(response.value().holder().token(), observe.known_token());
      ++told;
    });
  }
  cluster_.simulator().RunFor(absl::Seconds(1));
  EXPECT_EQ(HandOverByRelease(), 2);
  EXPECT_EQ(RoundTripsOf([&] { RunUntil([&] { return told > 0; }); }), 2);
  EXPECT_LE(RoundTripsOf([&] { RunUntil([&] { return told == kCrowd; }); }), 2);
}

TEST_F(LockRoundTripsTest, AListingTakesEightForSixteenLocks) {
  const Principal ada{.user = std::make_shared<AuthUser>(AuthUser{"ada", {.admin = true}})};
  for (const auto& [locks, expected] : {std::pair(0, 2), std::pair(16, 10), std::pair(32, 18)}) {
    std::optional<std::string> body;
    AnswerLocks(entry(), ada, {}, [&body](const auto& answer) { body = answer().body; });
    EXPECT_EQ(RoundTripsUntil([&] { return body.has_value(); }), expected);
    const std::vector<std::string> parts = absl::StrSplit(body.value_or(""), "holder");
    EXPECT_EQ(std::ssize(parts) - 1, locks);
    for (const uint64_t lease : Grant(16)) {
      Send(entry().locks(), &LockService::Acquire, absl::StrCat("name: 'job", lease, "' lease: ", lease));
    }
  }
}

}  // namespace
}  // namespace troupe::sim
