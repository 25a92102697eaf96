// Watches, leases and locks while shards split, and with cursors, tokens and rows from before.
#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/leases/lease_listing.h"
#include "kvstore/leases/lease_rows.h"
#include "kvstore/leases/lease_service.h"
#include "kvstore/locks/lock_service.h"
#include "kvstore/watch/test_watcher.h"
#include "kvstore/watch/watch_service.h"
#include "tests/sim/harness/copies.h"
#include "tests/sim/splits/split_load.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

using ::testing::IsEmpty;
using ::testing::SizeIs;
using ::testing::UnorderedElementsAreArray;

constexpr Duration kTimeout = ActorCluster::kTimeout;

template <typename Request>
Request ForLease(uint64_t lease) {
  Request request;
  request.set_lease(lease);
  return request;
}

kv::v1::SetRequest SetOf(const std::string& key, int value, uint64_t lease = 0) {
  auto request = ForLease<kv::v1::SetRequest>(lease);
  request.set_key(key);
  request.set_value(absl::StrCat(value));
  return request;
}

class SplitCoordinationTest : public ::testing::TestWithParam<uint64_t> {
 protected:
  void SetUp() override {
    cluster_.shards = 1;
    cluster_.max_log_bytes = 1 << 20;
    ASSERT_TRUE(cluster_.StartThree());
  }

  template <typename Service, typename Request, typename Response>
  Response Call(Service& service, void (Service::*method)(const Request&, Duration, Done<Response>),
                const Request& request) {
    Pending<Response> pending;
    (service.*method)(request, kTimeout, ActorCluster::Into(pending));
    return cluster_.Await(pending).value();
  }
  LeaseService& leases() { return cluster_.node("n2")->leases(); }
  uint64_t Grant(Duration ttl = absl::Hours(1)) {
    kv::v1::GrantLeaseRequest request;
    request.set_ttl_ms(static_cast<uint64_t>(absl::ToInt64Milliseconds(ttl)));
    return Call(leases(), &LeaseService::Grant, request).lease();
  }
  void Attach(uint64_t lease, const std::string& prefix, int count) {
    for (int i = 0; i < count; ++i) {
      Pending<kv::v1::SetResponse> set;
      cluster_.AnyNode().kv().Set(SetOf(absl::StrCat(prefix, i), 1, lease), kTimeout, ActorCluster::Into(set));
      ASSERT_TRUE(cluster_.Await(set).ok());
    }
  }
  std::vector<uint64_t> ListFrom(const std::string& token) {
    kv::v1::ListLeasesRequest request;
    request.set_page_token(token);
    const kv::v1::ListLeasesResponse page = Call(leases(), &LeaseService::List, request);
    std::vector<uint64_t> listed;
    for (const kv::v1::LeaseInfo& info : page.leases()) listed.push_back(info.lease());
    return listed;
  }
  WatchHandle Watch(const std::string& node, TestWatcher& watcher) {
    watcher.counter_prefix = "";
    return cluster_.node(node)->watch().Watch(watcher.request, watcher.Connect());
  }

  size_t CountRows(SystemKind kind) { return cluster_.Keys(kind).value().size(); }
  // The applied point of each live shard's most advanced replica.
  std::map<ShardId, AppliedPoint> AppliedPoints() {
    const ShardMap map = cluster_.shard_map();
    std::map<ShardId, AppliedPoint> points;
    for (const MemoryDisk* disk : cluster_.disks()) {
      for (const auto& [shard, log] : disk->logs->now().logs) {
        const MemoryState* const state = StateOf(disk->states->now(), log.copy.state);
        if (shard == kMapShard || !map.IsLive(shard) || state == nullptr) continue;
        if (state->applied->point.index >= points[shard].point.index) points[shard] = *state->applied;
      }
    }
    return points;
  }
  bool AwaitCleanup() {
    return cluster_.Eventually([this] {
      const auto is_done = [](const auto& shard) { return shard.second.cleanup.done; };
      return std::ranges::count_if(AppliedPoints(), is_done) == cluster_.shard_map().size();
    });
  }
  // The rows and the log entries that revoking the lease writes.
  std::pair<uint64_t, uint64_t> CostOfRevoking(uint64_t lease) {
    const auto settled_totals = [this] {
      cluster_.RunFor(absl::Seconds(3));
      std::pair<uint64_t, uint64_t> totals;
      for (const auto& [shard, applied] : AppliedPoints()) {
        totals.first += applied.revision;
        // Leaders may still move after a split, and each new term begins with an entry.
        totals.second += applied.point.index.value() - applied.point.term.value();
      }
      return totals;
    };
    const auto before = settled_totals();
    EXPECT_TRUE(Call(leases(), &LeaseService::Revoke, ForLease<kv::v1::RevokeLeaseRequest>(lease)).revoked());
    const auto after = settled_totals();
    return {after.first - before.first, after.second - before.second};
  }
  // One transaction, which has keys in all shards unless there are few.
  absl::Status PutAll(const std::string& prefix, int count, int value, uint64_t lease = 0) {
    kv::v1::TxnRequest txn;
    for (int i = 0; i < count; ++i) {
      kv::v1::TxnRequest::Put& put = *txn.add_success()->mutable_put();
      put.set_key(absl::StrCat(prefix, i));
      put.set_value(absl::StrCat(value));
      put.set_lease(lease);
    }
    Pending<kv::v1::TxnResponse> done;
    cluster_.AnyNode().kv().Txn(txn, kTimeout, ActorCluster::Into(done));
    return cluster_.Await(done).status();
  }

  ActorCluster cluster_{GetParam()};
  SplitLoad load_{cluster_};
};

INSTANTIATE_TEST_SUITE_P(Seeds, SplitCoordinationTest, ::testing::ValuesIn(SeedsToRun(1)));

TEST_P(SplitCoordinationTest, LiveAndResumedWatchesGetEachEventOnce) {
  TestWatcher live("k", true, /*initial_state=*/true), resumed("k"), one("k3", /*prefix=*/false);
  std::vector<WatchHandle> handles = {Watch("n1", live), Watch("n2", one), Watch("n3", resumed)};
  ASSERT_TRUE(cluster_.Eventually([&] { return live.synced() && one.synced() && resumed.synced(); }));
  handles.pop_back();
  size_t writes = 0;
  load_.AddClient<kv::v1::SetResponse>([&](TroupeNode& node, int, auto done) {
    node.kv().Set(SetOf(absl::StrCat("k", writes % 20), static_cast<int>(1 + writes / 20)), kTimeout, std::move(done));
    ++writes;
  });
  load_.SplitTo(5);
  handles.push_back(Watch("n2", resumed));
  cluster_.RunFor(absl::Seconds(2));
  EXPECT_EQ(live.Events().size(), writes);
  EXPECT_EQ(resumed.Events().size(), writes);
  EXPECT_EQ(absl::StrCat(one.Events().size()), cluster_.Get("n1", "k3"));
  for (const TestWatcher* watcher : {&live, &resumed, &one}) EXPECT_EQ(watcher->code(), absl::StatusCode::kOk);
}

TEST_P(SplitCoordinationTest, BothChildrenContinueAnInitialStateThatIsHalfSent) {
  constexpr int kKeys = 30;
  for (int i = 0; i < kKeys; ++i) ASSERT_TRUE(cluster_.Set("n1", absl::StrCat("k", i), std::string(100'000, 'v')).ok());
  TestWatcher watcher("k", true, /*initial_state=*/true);
  watcher.after_message = [&] { watcher.paused = !watcher.cache.empty() && cluster_.splits() == 0; };
  WatchHandle handle = Watch("n1", watcher);
  ASSERT_TRUE(cluster_.Eventually([&] { return watcher.paused; }));
  ASSERT_LT(watcher.cache.size(), kKeys);
  handle.reset();
  ASSERT_TRUE(cluster_.SplitTo(2));
  handle = Watch("n2", watcher);
  ASSERT_TRUE(cluster_.Eventually([&] { return watcher.synced(); }));
  EXPECT_EQ(watcher.Events().size(), kKeys);
}

// A cleanup closes the participant row of each child by itself.
TEST_P(SplitCoordinationTest, AKeyIsAttachedOnlyUnderTheGuardOfItsOwnChild) {
  const std::pair<ShardId, uint64_t> cases[] = {{1, Grant()}, {2, Grant()}};
  for (const auto& [child, lease] : cases) Attach(lease, absl::StrCat("early", child), 10);
  ASSERT_TRUE(cluster_.SplitTo(2));
  for (const auto& [child, lease] : cases) {
    const SlotRange slots = cluster_.shard_map().RangeOf(child);
    const WriteKey close{
        .key = leases::ParticipantKey(lease, slots), .value = leases::kClosedParticipant, .kind = SystemKind::kLease};
    ASSERT_TRUE(cluster_.Await(cluster_.AnyNode().kv().router().Write(OneWrite(close), kTimeout)).ok());
    Pending<kv::v1::SetResponse> set;
    cluster_.AnyNode().kv().Set(SetOf(TagWithin(slots), 1, lease), kTimeout, ActorCluster::Into(set));
    EXPECT_EQ(cluster_.Await(set).status().code(), absl::StatusCode::kNotFound) << child;
  }
}

TEST_P(SplitCoordinationTest, TheRecordOfAnAncestorLeadsToTheKeysOfAllDescendants) {
  const uint64_t revoked = Grant(), abandoned = Grant(absl::Seconds(40));
  Attach(revoked, "early", 30);
  Attach(abandoned, "abandoned", 30);
  ASSERT_TRUE(cluster_.SplitTo(2));
  Attach(revoked, "middle", 1);
  ASSERT_TRUE(cluster_.SplitTo(5));
  Attach(revoked, "late", 1);
  auto describe = ForLease<kv::v1::DescribeLeaseRequest>(revoked);
  describe.set_keys(true);
  EXPECT_THAT(Call(leases(), &LeaseService::Describe, describe).keys(), SizeIs(32));
  EXPECT_TRUE(Call(leases(), &LeaseService::Revoke, ForLease<kv::v1::RevokeLeaseRequest>(revoked)).revoked());
  EXPECT_THAT(cluster_.Keys(SystemKind::kNone).value(), SizeIs(30));
  // Sooner than the children would verify their participant rows.
  cluster_.RunFor(absl::Seconds(45));
  EXPECT_THAT(cluster_.Keys(SystemKind::kNone).value(), IsEmpty());
  EXPECT_THAT(cluster_.Keys(SystemKind::kLease).value(), IsEmpty());
}

TEST_P(SplitCoordinationTest, NoCallForALeaseOrALockFails) {
  const uint64_t kept = Grant();
  Attach(kept, "kept", 10);
  load_.AddClient<kv::v1::KeepLeaseAliveResponse>([&](TroupeNode& node, int, auto done) {
    node.leases().KeepAlive(ForLease<kv::v1::KeepLeaseAliveRequest>(kept), kTimeout, std::move(done));
  });
  auto describe = ForLease<kv::v1::DescribeLeaseRequest>(kept);
  describe.set_keys(true);
  load_.AddClient<kv::v1::DescribeLeaseResponse>(
      [&](TroupeNode& node, int, auto done) { node.leases().Describe(describe, kTimeout, std::move(done)); },
      [](int, const auto& lease) { EXPECT_THAT(lease.keys(), SizeIs(10)); });
  for (int client = 0; client < 6; ++client) {
    // Takes a lock under a new lease, and revokes that. The next call finds the lock free only if its key is gone.
    const auto cycle = [client](TroupeNode& node, int, Done<kv::v1::RevokeLeaseResponse> done) {
      kv::v1::GrantLeaseRequest grant;
      grant.set_ttl_ms(600'000);
      node.leases().Grant(grant, kTimeout, [&node, client, done = std::move(done)](const auto& granted) mutable {
        if (!granted.ok()) return done(granted.status());
        auto acquire = ForLease<kv::v1::AcquireLockRequest>(granted->lease());
        acquire.set_name(absl::StrCat("lock", client));
        node.locks().Acquire(acquire, kTimeout, [&node, done = std::move(done)](const auto& lock) mutable {
          if (!lock.ok()) return done(lock.status());
          EXPECT_TRUE(lock->acquired());
          node.leases().Revoke(ForLease<kv::v1::RevokeLeaseRequest>(lock->entry().lease()), kTimeout, std::move(done));
        });
      });
    };
    load_.AddClient<kv::v1::RevokeLeaseResponse>(cycle, [](int, const auto& ended) { EXPECT_TRUE(ended.revoked()); });
  }
  load_.SplitTo(5);
  Call(leases(), &LeaseService::Revoke, ForLease<kv::v1::RevokeLeaseRequest>(kept));
  EXPECT_THAT(cluster_.Keys(SystemKind::kNone).value(), IsEmpty());
  cluster_.RunFor(absl::Minutes(2));
  EXPECT_THAT(cluster_.Keys(SystemKind::kLease).value(), IsEmpty());
}

TEST_P(SplitCoordinationTest, AWaiterGetsTheLockInTheSameCall) {
  auto acquire = ForLease<kv::v1::AcquireLockRequest>(Grant());
  acquire.set_name("job");
  const kv::v1::LockEntry holder = Call(cluster_.AnyNode().locks(), &LockService::Acquire, acquire).entry();
  acquire.set_lease(Grant());
  acquire.set_wait_ms(50'000);
  Pending<kv::v1::AcquireLockResponse> waiter;
  cluster_.node("n3")->locks().Acquire(acquire, absl::Minutes(1), ActorCluster::Into(waiter));
  ASSERT_TRUE(cluster_.SplitTo(4));
  ASSERT_FALSE(waiter->has_value());
  Call(leases(), &LeaseService::Revoke, ForLease<kv::v1::RevokeLeaseRequest>(holder.lease()));
  const kv::v1::AcquireLockResponse next = cluster_.Await(waiter).value();
  EXPECT_TRUE(next.acquired());
  EXPECT_GT(next.entry().token(), holder.token());
}

TEST_P(SplitCoordinationTest, AListingOfLeasesContinuesAfterAnyOfThem) {
  for (int i = 0; i < 40; ++i) Grant();
  ASSERT_TRUE(cluster_.SplitTo(2));
  std::string token;
  std::vector<uint64_t> rest = ListFrom(token);
  ASSERT_THAT(rest, SizeIs(40));
  for (int shards = 3; !rest.empty(); ++shards) {
    token = leases::PageTokenAfter(rest[7], token, cluster_.shard_map());
    const std::vector<uint64_t> expected(rest.begin() + 8, rest.end());
    ASSERT_TRUE(cluster_.SplitTo(shards));
    rest = ListFrom(token);
    ASSERT_THAT(rest, UnorderedElementsAreArray(expected));
  }
}

TEST_P(SplitCoordinationTest, TheHistoryDoesNotGrowWithTheNumberOfShards) {
  constexpr int kKeys = 100, kRounds = 50;
  TestWatcher watcher("k");
  WatchHandle handle = Watch("n1", watcher);
  ASSERT_TRUE(cluster_.Eventually([&] { return watcher.synced(); }));
  handle.reset();
  for (int round = 1; round <= kRounds; ++round) ASSERT_TRUE(PutAll("k", kKeys, round).ok());
  // Each restart interrupts some cleanups.
  cluster_.RequestShards(8);
  for (const int splits : {1, 3, 5}) {
    ASSERT_TRUE(cluster_.Eventually([&] { return cluster_.splits() >= splits; }));
    cluster_.RunFor(absl::Milliseconds(100));
    const std::string node = absl::StrCat("n", 1 + (GetParam() + splits) % 3);
    cluster_.Kill(node);
    cluster_.Start(node);
  }
  ASSERT_TRUE(cluster_.AwaitShards(8));
  ASSERT_TRUE(AwaitCleanup());
  EXPECT_LT(CountRows(SystemKind::kHistory), 2 * kKeys * kRounds) << "at most a gap marker for each change";
  handle = Watch("n2", watcher);
  cluster_.RunFor(absl::Seconds(5));
  EXPECT_THAT(watcher.Events(), SizeIs(kKeys * kRounds));
  EXPECT_EQ(DifferenceOfCopies(cluster_.disks()), "");
}

TEST_P(SplitCoordinationTest, AChildSplitsOnlyOnceItHasDroppedItsSiblingsHistory) {
  TestWatcher watcher("k");
  WatchHandle handle = Watch("n1", watcher);
  ASSERT_TRUE(cluster_.Eventually([&] { return watcher.synced(); }));
  handle.reset();
  for (int round = 1; round <= 300; ++round) ASSERT_TRUE(PutAll("k", 100, round).ok());
  cluster_.RequestShards(3);
  ASSERT_TRUE(cluster_.Eventually([&] { return cluster_.splits() >= 1; }));
  const MemoryDisk& disk = *cluster_.disks().front();
  const auto copy_has_begun = [&] {
    const auto& states = disk.states->now().states;
    return std::ranges::any_of(states, [](const auto& state) { return !state.second.applied.has_value(); });
  };
  for (int step = 0; step < 10'000 && !copy_has_begun(); ++step) cluster_.RunFor(absl::Milliseconds(1));
  ASSERT_TRUE(copy_has_begun());
  EXPECT_TRUE(StateOf(disk.states->now(), disk.logs->now().logs.at(1).copy.state)->applied->cleanup.done);
}

TEST_P(SplitCoordinationTest, RevokingALeaseWritesNoMoreAfterSplits) {
  const uint64_t early = Grant(), late = Grant();
  Attach(early, "early", 1);
  Attach(late, "late", 1);
  const auto before = CostOfRevoking(early);
  ASSERT_TRUE(cluster_.SplitTo(8));
  ASSERT_TRUE(AwaitCleanup());
  EXPECT_EQ(CostOfRevoking(late), before);
  EXPECT_EQ(CountRows(SystemKind::kNone) + CountRows(SystemKind::kLease), 0U);
}

TEST_P(SplitCoordinationTest, AResumedWatchGetsEachInheritedChangeOnce) {
  TestWatcher watcher("k");
  WatchHandle handle = Watch("n1", watcher);
  ASSERT_TRUE(cluster_.Eventually([&] { return watcher.synced(); }));
  handle.reset();
  ASSERT_TRUE(PutAll("k", 20, 1).ok());
  ASSERT_TRUE(cluster_.SplitTo(2));
  handle = Watch("n2", watcher);
  cluster_.RunFor(absl::Seconds(2));
  EXPECT_THAT(watcher.Events(), SizeIs(20));
}

TEST_P(SplitCoordinationTest, LeasesWithoutKeysStillAttachKeysAfterACleanup) {
  const uint64_t single = Grant(), spread = Grant(), ended = Grant();
  TestWatcher watcher("none");
  const WatchHandle handle = Watch("n1", watcher);
  ASSERT_TRUE(cluster_.Eventually([&] { return watcher.synced(); }));
  ASSERT_TRUE(PutAll("unwatched", 100, 1).ok());
  for (const uint64_t lease : {single, spread, ended}) ASSERT_TRUE(PutAll("key", 20, 1, lease).ok());
  // The node caches each lease's guard, and then no lease has a key left.
  for (const uint64_t lease : {single, spread, ended, uint64_t{0}}) ASSERT_TRUE(PutAll("unwatched", 40, 2, lease).ok());
  ASSERT_TRUE(PutAll("key", 20, 1).ok());
  ASSERT_TRUE(cluster_.SplitTo(4));
  ASSERT_TRUE(AwaitCleanup());

  Attach(single, "single", 1);
  EXPECT_TRUE(PutAll("spread", 20, 1, spread).ok());
  Call(leases(), &LeaseService::Revoke, ForLease<kv::v1::RevokeLeaseRequest>(ended));
  EXPECT_EQ(PutAll("ended", 1, 1, ended).code(), absl::StatusCode::kNotFound);
  EXPECT_EQ(PutAll("ended", 20, 1, ended).code(), absl::StatusCode::kNotFound);
  EXPECT_EQ(CountRows(SystemKind::kNone), 120U + 21);
  for (const uint64_t lease : {single, spread}) {
    Call(leases(), &LeaseService::Revoke, ForLease<kv::v1::RevokeLeaseRequest>(lease));
  }
  EXPECT_EQ(CountRows(SystemKind::kNone), 120U);
}

}  // namespace
}  // namespace troupe::sim
