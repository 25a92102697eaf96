// Leases and locks in a shard whose queue of writes is long.
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvstore/leases/lease_service.h"
#include "kvstore/locks/lock_service.h"
#include "tests/progress/round_trip_fixture.h"

namespace troupe::sim {
namespace {

// The parameter is the kind of the busy rows: a tag's, a keyspace's or an actor type's.
class BusyShardTest : public RoundTripFixture, public testing::WithParamInterface<SystemKind> {
 protected:
  BusyShardTest() {
    cluster_.shards = 1;
    cluster_.budget.uncommitted_bytes = 64 << 10;
  }

  // Queues writes for 40 round trips, since each needs an entry of its own.
  void Flood() {
    const std::string leader = RouterOn("n1").routes().NodeNameOf(RouterOn("n1").routes().LeaderOf(0));
    for (int i = 0; i < 40; ++i) {
      const WriteKey write{.key = "{busy}", .value = std::string(520 << 10, 'v'), .kind = GetParam()};
      backlog_.push_back(RouterOn(leader).Write(OneWrite(write), absl::Seconds(30)));
    }
  }

  std::vector<Future<std::vector<WriteOutcome>>> backlog_;
};

TEST_P(BusyShardTest, RenewalsAndLocksPassTheBacklog) {
  const std::string lease =
      absl::StrCat("lease: ", Send(entry().leases(), &LeaseService::Grant, "ttl_ms: 10000").lease());
  Flood();
  Send(entry().leases(), &LeaseService::KeepAlive, lease);
  EXPECT_LE(trips_, 5) << "two for its read, two for its write, and one for the entry in flight";
  Send(entry().locks(), &LockService::Acquire, lease + " name: 'job'");
  EXPECT_LE(trips_, 16);
  Send(entry().locks(), &LockService::Release, lease + " name: 'job'");
  EXPECT_LE(trips_, 6);
  EXPECT_GT(RoundTripsOf([&] { EXPECT_TRUE(Await(std::move(backlog_.back())).ok()); }), 0);
}

INSTANTIATE_TEST_SUITE_P(Rows, BusyShardTest,
                         testing::Values(SystemKind::kNone, SystemKind::kEtcd, SystemKind::kActor));

}  // namespace
}  // namespace troupe::sim
