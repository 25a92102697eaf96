// What scans show and hold, and how reads share a node's memory.
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "durable/messaging/state_pools.h"
#include "gtest/gtest.h"
#include "kvstore/service/read_memory.h"
#include "tests/progress/round_trip_fixture.h"
#include "tests/sim/harness/cross_shard_fixture.h"

namespace troupe::sim {
namespace {

class ReaderLimitsTest : public RoundTripFixture {
 protected:
  struct PausedScan {
    std::string initials;  // the first byte of each value
    std::function<void()> next;
    std::optional<absl::Status> end;
  };

  ReaderLimitsTest() {
    cluster_.shards = 2;
    cluster_.budget.shard_queue_bytes = 8 << 20;  // twice the lowest limits
  }

  void Put(const std::string& key, const std::string& value) { ASSERT_TRUE(cluster_.Set("entry", key, value).ok()); }
  // More than one message holds.
  void PutSmallValues() {
    Fill("{t}a", 1000);
    Put("{t}z", "v");
  }
  void AwaitMessage(PausedScan& scan) {
    ASSERT_TRUE(cluster_.simulator().RunUntil([&] { return scan.next || scan.end; }, absl::Minutes(1)));
  }
  PausedScan& Open(bool snapshot = false) {
    PausedScan& scan = scans_.emplace_back();
    kv::v1::ScanRequest request;
    request.set_snapshot(snapshot);
    const auto take = [&scan](const kv::v1::ScanResponse& response, std::function<void()> next) {
      for (const kv::v1::Entry& row : response.entries()) scan.initials += row.value().at(0);
      scan.next = std::move(next);
    };
    entry().kv().Scan(request, absl::InfiniteDuration(), {take, [&scan](const absl::Status& end) { scan.end = end; }});
    AwaitMessage(scan);
    return scan;
  }
  std::string ReadAll(PausedScan& scan) {
    for (; !scan.end && scan.next; AwaitMessage(scan)) std::exchange(scan.next, nullptr)();
    return scan.end.value().ok() ? scan.initials : absl::StatusCodeToString(scan.end->code());
  }

  const std::string small_values_ = std::string(1001, 'v');
  std::deque<PausedScan> scans_;
};

TEST_F(ReaderLimitsTest, AScanReadsLargeValuesFromItsView) {
  for (int i = 0; i < 4; ++i) Put(absl::StrCat("{t}", i), std::string(800'000, 'o'));
  PausedScan& scan = Open();
  ASSERT_EQ(scan.initials, "oo");
  Send(entry().kv(), &KvService::BatchWrite,
       "writes { key: '{t}0' value: 'n' } writes { key: '{t}2' } writes { key: '{t}3' value: 'n' }");
  EXPECT_EQ(ReadAll(scan), "oooo");
}

TEST_F(ReaderLimitsTest, FinishedAndCancelledScansLeaveTheirViewsToLaterOnes) {
  PutSmallValues();
  for (int i = 0; i < 65; ++i) {
    ASSERT_EQ(ReadAll(Open()), small_values_);
    Open().next = nullptr;
  }
  PausedScan& scan = Open();
  Put("{t}z", "new");
  EXPECT_EQ(ReadAll(scan), small_values_);
}

TEST_F(ReaderLimitsTest, AScanThatGetsNoViewIsRefused) {
  PutSmallValues();
  Router& router = RouterOn("entry");
  const ScanShard hold{.request = {.max_entries = 1, .max_bytes = 99}, .hold_view = true};
  const ShardId shard = router.map().ShardOf("{t}");
  const size_t views = 64 * router.ScaleOf(shard).requests;
  ASSERT_EQ(views, 128U);
  for (size_t i = 0; i < views; ++i) ASSERT_NE(Await(router.Scan(shard, hold, kTimeout)).value().view, 0U);
  EXPECT_EQ(ReadAll(Open()), "RESOURCE_EXHAUSTED");
}

TEST_F(ReaderLimitsTest, AnUnreadScanEndsOnlyWhenItsPlaceIsNeeded) {
  PutSmallValues();
  PausedScan& slow = Open(/*snapshot=*/true);
  PausedScan& plain = Open();
  while (scans_.size() < RouterOn("entry").budget().scans) Open();
  EXPECT_EQ(ReadAll(Open()), "RESOURCE_EXHAUSTED");
  cluster_.simulator().RunFor(absl::Minutes(3));
  EXPECT_FALSE(plain.end.has_value());
  EXPECT_EQ(ReadAll(Open()), small_values_);
  EXPECT_TRUE(absl::IsAborted(plain.end.value()));
  Put("{t}z", "new");
  EXPECT_EQ(ReadAll(slow), small_values_);
}

TEST_F(ReaderLimitsTest, ASnapshotIsEvictedOnlyIfItsReaderHasStalled) {
  PutSmallValues();
  Fill("{t}b", 1000);
  PausedScan& slow = Open(/*snapshot=*/true);
  PausedScan& stalled = Open(/*snapshot=*/true);
  while (scans_.size() < RouterOn("entry").budget().scans) Open(/*snapshot=*/true);
  cluster_.simulator().RunFor(absl::Minutes(10));
  ASSERT_EQ(ReadAll(Open()), "RESOURCE_EXHAUSTED");
  std::exchange(slow.next, nullptr)();
  cluster_.simulator().RunFor(absl::Minutes(5));
  EXPECT_EQ(ReadAll(Open()), std::string(2001, 'v'));
  EXPECT_TRUE(absl::IsAborted(stalled.end.value()));
  Put("{t}z", "new");
  EXPECT_EQ(ReadAll(slow), std::string(2001, 'v'));
}

TEST_F(ReaderLimitsTest, OnlyLargeValuesWaitForMemory) {
  Put("small", "v");
  Put("large", std::string(100'000, 'v'));
  KvService& service = entry().kv();
  const int usual = Trips(service, &KvService::Get, "key: 'small'");
  EXPECT_EQ(Trips(service, &KvService::Get, "key: 'large'"), usual);

  const ReadMemory& memory = service.router().read_memory();
  const size_t all = service.router().budget().read_bytes;
  std::vector<ReadReservation> held{memory.ForBatch(all).TryReserve(all)};
  while (held.back() != nullptr) held.push_back(memory.AllowGet(kMaxValueBytes).reservation);
  ReadReservation values = memory.large_values().TryReserve(all);
  EXPECT_EQ(Trips(service, &KvService::Get, "key: 'small'"), usual);
  EXPECT_EQ(Trips(service, &KvService::BatchGet, "keys: ['small', 'none']"), usual);
  for (const char* batch : {"keys: 'large'", "keys: 'large' atomic: true"}) {
    const absl::Status status = Call(service, &KvService::BatchGet, Parsed<kv::v1::BatchGetRequest>(batch)).status();
    EXPECT_TRUE(absl::IsResourceExhausted(status)) << status;
  }

  Executor& executor = service.router().executor();
  (void)executor.RunAt(executor.Now() + 10 * kRoundTrip, [&values] { values = nullptr; });
  EXPECT_EQ(Send(service, &KvService::Get, "key: 'large'").value().size(), 100'000);
  EXPECT_EQ(trips_, 10 + usual);
}

TEST_F(ReaderLimitsTest, OnlyLargeValuesOfAPoolWaitForMemory) {
  const StatePools& pools = entry().state_pools();
  Send(pools, &StatePools::CreateStatePool,
       absl::StrCat(R"(pool: 'p' initial_json: '{"small":1,"large":")", std::string(100'000, 'v'), R"("}')"));
  const int usual = Trips(pools, &StatePools::GetState, "pool: 'p' path: 'small'");

  Router& router = RouterOn("entry");
  ReadReservation values = router.read_memory().large_values().TryReserve(router.budget().read_bytes);
  std::vector<ReadReservation> held;
  while (ReadReservation more = router.read_memory().AllowGet(kMaxValueBytes).reservation) held.push_back(more);
  EXPECT_EQ(Trips(pools, &StatePools::GetState, "pool: 'p' path: 'small'"), usual);
  (void)router.executor().RunAt(router.executor().Now() + 10 * kRoundTrip, [&values] { values = nullptr; });
  EXPECT_EQ(Send(pools, &StatePools::GetState, "pool: 'p' path: 'large'").json().size(), 100'002);
  EXPECT_GT(trips_, 10);
}

class StuckLockTest : public CrossShardFixture {};

TEST_F(StuckLockTest, BatchesWaitWithoutTheirMemory) {
  StartUnreplicated();
  const ShardId shard = ShardElsewhere();
  const std::string node = LeaderOf(shard), key = KeyIn(shard);
  Set(key, "old");
  Lock(NewAttempt(), {key, "new"});
  cluster_.Isolate(node);
  const auto begin = [&](const std::string& more) {
    return Begin(&KvService::BatchGet, absl::StrCat("keys: '", key, "' ", more), node, absl::Seconds(30));
  };
  const auto is_free = [&router = RouterOn(node)] {
    return router.read_memory().ForBatch(1).TryReserve(router.budget().read_bytes) != nullptr;
  };
  std::vector batches{begin(""), begin("atomic: true")};
  EXPECT_FALSE(is_free());
  Run(absl::Seconds(3));
  EXPECT_TRUE(is_free());
  batches.push_back(begin(absl::StrCat("keys: '", KeyIn(shard, "other"), "'")));
  Run(absl::Milliseconds(50));
  EXPECT_TRUE(is_free());
  for (const auto& batch : batches) EXPECT_FALSE(batch->has_value());
  cluster_.Heal();
  Run(absl::Seconds(15));
  for (const auto& batch : batches) EXPECT_EQ(End(batch).value().results(0).value(), "old");
}

TEST(ReadBudgetTest, GrantsInOrderAndLimitsItsQueue) {
  const ReadBudget budget(2048);
  ReadReservation first = budget.TryReserve(2000);
  std::string order;
  for (const size_t bytes : {5000, 1, 2}) {
    budget.Reserve(bytes).Then([&order, bytes](const absl::StatusOr<ReadReservation>& reservation) {
      absl::StrAppend(&order, reservation.ok() ? "+" : "-", bytes);
    });
  }
  EXPECT_EQ(budget.TryReserve(1), nullptr);
  first = nullptr;
  EXPECT_EQ(order, "-2+5000+1");
  EXPECT_NE(budget.TryReserve(2048), nullptr);
}

}  // namespace
}  // namespace troupe::sim
