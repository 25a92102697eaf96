// Who waits for whom, who yields and who is refused, on whole nodes.
#include <algorithm>
#include <iterator>
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/txn/txn_service.h"
#include "tests/sim/harness/cross_shard_fixture.h"
#include "tests/sim/harness/steady_disk.h"

namespace troupe::sim {
namespace {

using absl::Milliseconds;
using absl::Seconds;
using absl::StatusCode;

// The Locks that a test sends itself have no coordinator. They never yield, and last for a second.
class LockOrderTest : public CrossShardFixture {
 protected:
  LockOrderTest() {
    cluster_.make_disk = [] { return std::make_unique<SteadyDisk>(); };
  }

  static std::string Add(const std::string& key) { return "success { increment { key: '" + key + "' by: 1 } } "; }
  static std::string IfExists(const std::string& key) {
    return "compare { key: '" + key + "' relation: GREATER version: 0 } ";
  }
  // Gives the transaction time to take what it can.
  Pending<kv::v1::TxnResponse> Queue(const std::string& text, Duration timeout = kTimeout) {
    auto answer = Begin(&KvService::Txn, text, "n1", timeout);
    Run(Milliseconds(40));
    return answer;
  }
  std::string Block(const std::string& key) {
    std::string attempt = NewAttempt();
    Lock(attempt, {key, "0"});
    return attempt;
  }
  // It is older than any real request.
  Future<Outcomes> SendOldLock(const std::string& attempt, WriteKey step) {
    const ShardId shard = RouterOn("n1").map().ShardOf(step.key);
    const auto part = std::make_shared<TxnPart>(TxnPart{.attempt = attempt, .age = {1, "test"}});
    return RouterOn("n1").WritePart(shard, {.writes = {std::move(step)}, .part = part}, Milliseconds(400));
  }
  std::string FirstResult(const Pending<kv::v1::TxnResponse>& answer) { return End(answer).value().results(0).value(); }
  TxnCounters Counters() { return cluster_.node("n1")->transactions().counters(); }

  // Each also writes a key of its own in another shard.
  std::vector<Pending<kv::v1::TxnResponse>> CrowdOnB(int count, const std::string& node, Duration timeout,
                                                     const std::string& condition = "") {
    std::vector<Pending<kv::v1::TxnResponse>> crowd;
    crowd.reserve(count);
    for (int i = 0; i < count; ++i)
      crowd.push_back(Begin(&KvService::Txn, condition + Add(b_) + Add(KeyIn(0, absl::StrCat(i, "-"))), node, timeout));
    return crowd;
  }
};

TEST_F(LockOrderTest, AYoungerHolderYieldsAndKeepsItsPlace) {
  StartOne();
  const std::string blocker = Block(b_), old = NewAttempt();
  const auto first = Queue(Add(b_) + Add(a_)), second = Queue(Add(b_) + Add(c_));
  ASSERT_EQ(Await(SendOldLock(old, {a_, "0"})).value().at(0).progress, TxnProgress::kLocked);
  Do(Phase::kRelease, old, 0);
  Do(Phase::kRelease, blocker, 1);
  EXPECT_EQ(FirstResult(first) + FirstResult(second), "12");
  EXPECT_EQ(Counters().retries, 1);
  EXPECT_EQ(Counters().resolved, 0);
}

TEST_F(LockOrderTest, AClientsRetryKeepsItsPlace) {
  StartOne();
  const std::string blocker = Block(b_);
  const auto impatient = Queue(Transfer(1), Milliseconds(300)), later = Queue(Add(b_) + Add(c_));
  EXPECT_EQ(End(impatient).status().code(), StatusCode::kResourceExhausted);
  const auto retry = Queue(Transfer(1));
  Do(Phase::kRelease, blocker, 1);
  EXPECT_EQ(FirstResult(later), "2");
}

TEST_F(LockOrderTest, ARetryOfACommittedRequestDoesNotQueue) {
  StartOne();
  ASSERT_TRUE(Txn(Transfer(1)).ok());
  Block(b_);
  EXPECT_EQ(FirstResult(Queue(Transfer(1), Milliseconds(300))), "-1");
}

TEST_F(LockOrderTest, ReadersShareAKeyAndQueueBehindAWaitingWriter) {
  StartOne();
  Set(a_, "held");
  const std::string blocker = Block(b_);
  const auto slow = Queue(IfExists(a_) + Add(b_));
  EXPECT_TRUE(Queue(IfExists(a_) + Add(c_))->has_value());
  EXPECT_TRUE(Queue(IfExists(a_) + Add(KeyIn(0, "same shard")))->has_value());
  EXPECT_EQ(End(Begin(&KvService::Get, "key: '$a'", "n1", Milliseconds(200))).value().value(), "held");
  const auto writer = Queue("success { delete { key: '$a' } }"), late = Queue(IfExists(a_) + Add(c_));
  EXPECT_FALSE(writer->has_value() || late->has_value());
  Do(Phase::kRelease, blocker, 1);
  EXPECT_TRUE(End(slow).value().succeeded());
  EXPECT_FALSE(End(late).value().succeeded());
}

TEST_F(LockOrderTest, NobodyFindsAKeyExpiredWhileATransactionMayCommitOnIt) {
  StartOne();
  ASSERT_TRUE(End(Begin(&KvService::Set, "key: '$a' ttl_ms: 100")).ok());
  const std::string blocker = Block(b_);
  const auto holder = Queue(IfExists(a_) + Add(b_));
  Run(Milliseconds(300));
  const auto late = Queue(IfExists(a_) + Add(c_));
  const auto get = Begin(&KvService::Get, "key: '$a'");
  const auto batch = Begin(&KvService::BatchGet, "keys: ['$a', '$a']");
  Run(Milliseconds(100));
  EXPECT_FALSE(late->has_value() || get->has_value() || batch->has_value());
  Do(Phase::kRelease, blocker, 1);
  EXPECT_TRUE(End(holder).value().succeeded());
  EXPECT_FALSE(End(late).value().succeeded());
  EXPECT_EQ(End(get).status().code(), StatusCode::kNotFound);
  EXPECT_FALSE(End(batch).value().results(1).exists());
}

TEST_F(LockOrderTest, YoungerIntentsMakeSpaceForAnOlderOne) {
  cluster_.budget.shard_queue_bytes = 0;  // for the lowest limits
  StartOne();
  const std::string blocker = Block(b_), old = NewAttempt(), large(kMaxValueBytes, 'v');
  std::vector<Pending<kv::v1::TxnResponse>> holders(7);
  for (size_t i = 0; i < holders.size(); ++i) {
    holders[i] = Queue(
        absl::StrCat(Add(b_), "success { put { key: '", KeyIn(0, absl::StrCat(i, "-")), "' value: '", large, "' } }"));
  }
  ASSERT_EQ(Await(SendOldLock(old, {a_, large})).value().at(0).progress, TxnProgress::kLocked);
  Do(Phase::kRelease, old, 0);
  Do(Phase::kRelease, blocker, 1);
  for (size_t i = 0; i < holders.size(); ++i) EXPECT_EQ(FirstResult(holders[i]), absl::StrCat(i + 1));
}

TEST_F(LockOrderTest, AFullQueueRefusesItsYoungest) {
  cluster_.budget.shard_queue_bytes = 0;  // for the lowest limits
  StartOne();
  const std::string blocker = Block(b_), old = NewAttempt();
  Pending<kv::v1::IncrementResponse> youngest;
  for (size_t i = 0; i < kMaxWaitingWrites; ++i) youngest = Begin(&KvService::Increment, "key: '$b' by: 1");
  Run(Milliseconds(20));
  EXPECT_FALSE(youngest->has_value());
  Future<Outcomes> oldest = SendOldLock(old, {b_, "0"});
  EXPECT_EQ(End(youngest).status().code(), StatusCode::kResourceExhausted);
  Do(Phase::kRelease, blocker, 1);
  EXPECT_EQ(Await(std::move(oldest)).value().at(0).progress, TxnProgress::kLocked);
}

TEST_F(LockOrderTest, ALongWaitCostsNoRetryAndASnapshotDoesNotWaitForIt) {
  StartOne();
  cluster_.sync_times["n1"] = Milliseconds(30);
  const auto crowd = CrowdOnB(120, "n1", Seconds(30));
  Run(Seconds(3));
  EXPECT_EQ(Counters().retries + Counters().resolved, 0);
  ASSERT_EQ(Scan(Parse<kv::v1::ScanRequest>("snapshot: true message_timeout_ms: 1000")).status(), absl::OkStatus());
  EXPECT_FALSE(crowd.back()->has_value());
  for (size_t i = 0; i < crowd.size(); ++i) ASSERT_EQ(FirstResult(crowd[i]), absl::StrCat(i + 1));
}

TEST_F(LockOrderTest, ReadsWritesAndExpiriesDoNotWaitForTheQueueOfAnotherKey) {
  StartOne();
  Set(c_, "guard");
  cluster_.sync_times["n1"] = Milliseconds(30);
  const auto crowd = CrowdOnB(150, "n1", Seconds(30), IfExists(c_));
  Run(Milliseconds(300));
  const std::string last = KeyIn(0, "149-");
  EXPECT_EQ(End(Begin(&KvService::Get, "key: '" + last + "'", "n1", Seconds(2))).status().code(),
            StatusCode::kNotFound);
  EXPECT_EQ(End(Begin(&KvService::List, "", "n1", Seconds(2))).status(), absl::OkStatus());
  EXPECT_EQ(End(Begin(&KvService::Set, "key: '$c' ttl_ms: 500", "n1", Seconds(2))).status(), absl::OkStatus());
  // Those before the expiry have kept their order, and the others find the guard gone.
  size_t succeeded = 0;
  for (size_t i = 0; i < crowd.size(); ++i) {
    if (!End(crowd[i]).value().succeeded()) continue;
    ASSERT_EQ(FirstResult(crowd[i]), absl::StrCat(i + 1));
    ++succeeded;
  }
  EXPECT_GT(succeeded, 20);
  EXPECT_LT(succeeded, 100);
}

TEST_F(LockOrderTest, ARetryWithLittleTimeDoesNotJumpTheQueue) {
  StartOne();
  const std::string blocker = Block(b_);
  const auto impatient = Queue(Transfer(1), Milliseconds(600)), later = Queue(Add(b_) + Add(c_));
  EXPECT_EQ(End(impatient).status().code(), StatusCode::kResourceExhausted);
  const auto retry = Queue(Transfer(1), Milliseconds(300));
  Do(Phase::kRelease, blocker, 1);
  EXPECT_EQ(FirstResult(later), "1");
}

TEST_F(LockOrderTest, WhatCannotFinishInTimeIsRefusedEarly) {
  StartOne();
  cluster_.sync_times["n1"] = Milliseconds(30);
  const auto crowd = CrowdOnB(256, "n1", Seconds(5));
  Run(Seconds(1));
  ASSERT_TRUE(crowd.back()->has_value());
  EXPECT_THAT(std::string(End(crowd.back()).status().message()), testing::HasSubstr("nothing was done"));
  int committed = 0;
  for (const auto& each : crowd) {
    committed += End(each).ok();
    ASSERT_THAT(End(each).status().code(), testing::AnyOf(StatusCode::kOk, StatusCode::kResourceExhausted));
  }
  EXPECT_GT(committed, 25);
  EXPECT_EQ(Get(b_), absl::StrCat(committed));
}

TEST_F(LockOrderTest, ADeadCoordinatorHoldsUpAQueueOnlyOnce) {
  cluster_.placement = [](const std::string& node) { return PlacementSettings{.storage = node == "n1"}; };
  Start({"n1", "n2"});
  Run(Seconds(3));
  const auto crowd = CrowdOnB(50, "n2", Seconds(30));
  Run(Milliseconds(10));
  cluster_.Kill("n2");
  EXPECT_EQ(End(Queue(Add(b_) + Add(c_), Seconds(3))).status(), absl::OkStatus());
}

// The parameters are the round trip, the time of a sync, and when the handover begins, all in milliseconds.
class HandoverTest : public LockOrderTest, public testing::WithParamInterface<std::tuple<int, int, int>> {};

INSTANTIATE_TEST_SUITE_P(AtManyMoments, HandoverTest,
                         testing::Combine(testing::Values(2, 10), testing::Values(2, 12, 20),
                                          testing::Values(60, 150, 200)));

// A Lock can reach the new leader twice: one waits for the election and enters the log, and the other joins the queue.
// If either outlasted its attempt, it would keep its key locked for a second, until a resolver clears it.
TEST_P(HandoverTest, NoLockOutlastsItsAttempt) {
  const auto [round_trip, sync, delay] = GetParam();
  const std::vector<std::string> nodes = {"n1", "n2", "n3"};
  StartThree();
  Run(Seconds(30));
  cluster_.SetRoundTrip(Milliseconds(round_trip));
  for (const std::string& node : nodes) cluster_.sync_times[node] = Milliseconds(sync);
  const std::string leader = LeaderOf(1);
  std::vector<Pending<kv::v1::TxnResponse>> all;
  for (const std::string& node : nodes) std::ranges::move(CrowdOnB(10, node, Seconds(30)), std::back_inserter(all));
  Run(Milliseconds(delay));
  cluster_.node(leader)->HandOver(Seconds(2)).Then([](const absl::Status& status) { EXPECT_TRUE(status.ok()); });
  ASSERT_TRUE(cluster_.simulator().RunUntil([&] { return LeaderOf(1) != leader; }, Seconds(2)));
  for (const auto& each : all) EXPECT_EQ(End(each).status(), absl::OkStatus());
  Run(Seconds(2));
  for (const std::string& node : nodes) EXPECT_EQ(cluster_.node(node)->transactions().counters().resolved, 0) << node;
}

TEST_F(LockOrderTest, ATransactionHoldsNothingWhileOneOfItsShardsIsAway) {
  StartUnreplicated();
  const ShardId healthy = ShardElsewhere();
  const std::string node = LeaderOf(healthy);
  b_ = KeyIn(healthy);
  cluster_.Freeze(LeaderOf(0), Seconds(3));
  const auto transfer = Begin(&KvService::Txn, Transfer(1), node, Seconds(10));
  Run(Seconds(2));
  EXPECT_EQ(Await(RouterOn(node).State(healthy, kTimeout)).value().intents, 0);
  EXPECT_EQ(FirstResult(transfer), "-1");
}

// The read sees a write that came after a transaction had committed, so it must see that transaction too.
TEST_F(LockOrderTest, AnAtomicReadOfOneShardNoticesALockThatCameWhileItWaited) {
  StartOne();
  const std::string second = KeyIn(1, "second"), third = KeyIn(1, "third"), blocker = Block(b_), attempt = NewAttempt();
  const auto read = Begin(&KvService::BatchGet, "atomic: true keys: ['$b', '" + second + "', '" + third + "']");
  Run(Milliseconds(10));
  Lock(attempt, {a_, "cause"});
  Lock(attempt, {second, "cause"});
  Do(Phase::kCommit, attempt, 0, {1});
  Set(third, "effect of " + Get(a_));
  Do(Phase::kRelease, blocker, 1);
  const kv::v1::BatchGetResponse response = End(read).value();
  EXPECT_EQ(response.results(1).value() + ", " + response.results(2).value(), "cause, effect of cause");
}

TEST_F(LockOrderTest, FullBatchesOfReadsDoNotOverloadAShard) {
  StartThree();
  std::string keys;
  for (size_t i = 0; i < kMaxBatchKeys; ++i) keys += " keys: '$b'";
  Set(b_, std::string(ReadKeyBatch::kSmallValueBytes, 'v'));
  std::vector<Pending<kv::v1::BatchGetResponse>> reads(6);
  for (size_t i = 0; i < reads.size(); ++i) reads[i] = Begin(&KvService::BatchGet, keys, absl::StrCat("n", i % 3 + 1));
  Set(KeyIn(1, "other"), "v");
  for (const auto& read : reads)
    EXPECT_EQ(End(read).value().results(999).value().size(), ReadKeyBatch::kSmallValueBytes);
}

}  // namespace
}  // namespace troupe::sim
