// Leases and locks in a shard whose queue of writes is long.
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvstore/etcd/model/limits.h"
#include "kvstore/etcd/owner/keyspace_client.h"
#include "kvstore/leases/lease_service.h"
#include "kvstore/locks/lock_service.h"
#include "tests/progress/round_trip_fixture.h"

namespace troupe::sim {
namespace {

class BusyShardFixture : public RoundTripFixture {
 protected:
  static constexpr size_t kLargeValueBytes = 520 << 10;

  BusyShardFixture() {
    cluster_.shards = 1;
    cluster_.budget.uncommitted_bytes = 64 << 10;
  }

  Router& LeadersRouter() { return RouterOn(RouterOn("n1").routes().NodeNameOf(RouterOn("n1").routes().LeaderOf(0))); }

  // Queues writes for 40 round trips, since each needs an entry of its own.
  void Flood(SystemKind kind) {
    for (int i = 0; i < 40; ++i) {
      const WriteKey write{.key = "{busy}", .value = std::string(kLargeValueBytes, 'v'), .kind = kind};
      backlog_.push_back(LeadersRouter().Write(OneWrite(write), absl::Seconds(30)));
    }
  }

  static Future<etcd::EtcdWriteResult> SendEtcd(Router& router, const std::string& write) {
    return etcd::KeyspaceClient(router).Write(etcd::kDefaultKeyspace, Parsed<etcd::EtcdWrite>(write),
                                              absl::Seconds(30));
  }
  int EtcdTrips(const std::string& write) {
    return RoundTripsOf([&] { EXPECT_EQ(Await(SendEtcd(RouterOn("entry"), write)).status(), absl::OkStatus()); });
  }

  std::vector<Future<std::vector<WriteOutcome>>> backlog_;
};

// The parameter is the kind of the busy rows: a tag's, a keyspace's or an actor type's.
class BusyShardTest : public BusyShardFixture, public testing::WithParamInterface<SystemKind> {};

TEST_P(BusyShardTest, RenewalsAndLocksPassTheBacklog) {
  const std::string lease =
      absl::StrCat("lease: ", Send(entry().leases(), &LeaseService::Grant, "ttl_ms: 10000").lease());
  Flood(GetParam());
  Send(entry().leases(), &LeaseService::KeepAlive, lease);
  EXPECT_LE(trips_, 5) << "two for its read, two for its write, and one for the entry in flight";
  Send(entry().locks(), &LockService::Acquire, lease + " name: 'job'");
  EXPECT_LE(trips_, 16);
  Send(entry().locks(), &LockService::Release, lease + " name: 'job'");
  EXPECT_LE(trips_, 6);
  EXPECT_GT(RoundTripsOf([&] { EXPECT_TRUE(Await(std::move(backlog_.back())).ok()); }), 0);
}

TEST_P(BusyShardTest, SoDoThoseOfAKeyspace) {
  EtcdTrips("grant {ID: 1 TTL: 10}");
  Flood(GetParam());
  EXPECT_LE(EtcdTrips("renew: 1"), 4);
  EXPECT_LE(EtcdTrips("txn {success {request_put {key: 'job/1' lease: 1}}}"), 4);
  EXPECT_LE(EtcdTrips("delete_range {key: 'job/1'}"), 4);
  EXPECT_GT(RoundTripsOf([&] { EXPECT_TRUE(Await(std::move(backlog_.back())).ok()); }), 0);
}

INSTANTIATE_TEST_SUITE_P(Rows, BusyShardTest,
                         testing::Values(SystemKind::kNone, SystemKind::kEtcd, SystemKind::kActor));

using BusyKeyspaceTest = BusyShardFixture;

TEST_F(BusyKeyspaceTest, ARenewalBehindALargeCommitPassesABusyTag) {
  EtcdTrips("grant {ID: 1 TTL: 10}");
  Flood(SystemKind::kNone);
  auto put = SendEtcd(LeadersRouter(), "put {key: 'a' value: '" + std::string(kLargeValueBytes, 'v') + "'}");
  EXPECT_LE(EtcdTrips("renew: 1"), 10);
  EXPECT_TRUE(Await(std::move(put)).ok());
}

TEST_F(BusyKeyspaceTest, LargeCommitsAlternateWithOrdinaryWrites) {
  Flood(SystemKind::kNone);
  Flood(SystemKind::kEtcd);
  const auto version_of = [this](size_t write) { return Await(std::move(backlog_[write])).value().front().version; };
  const uint64_t tenth_commit = version_of(49);
  EXPECT_LT(version_of(9), tenth_commit);
  EXPECT_GT(version_of(14), tenth_commit);
}

}  // namespace
}  // namespace troupe::sim
