// Requests, retries and tokens that meet a split. Of four founding shards, 0 splits first, into 4 and 5.
#include <algorithm>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/leases/lease_service.h"
#include "kvstore/service/replan.h"
#include "kvstore/service/system_rows.h"
#include "tests/sim/harness/cross_shard_fixture.h"
#include "tests/sim/harness/move_checker.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe::sim {
namespace {

class SplitRoutingTest : public CrossShardFixture {
 protected:
  // The split of shard 0 parts $a from $b. $c is in shard 1.
  SplitRoutingTest() {
    a_ = KeyWithin(4);
    b_ = KeyWithin(5);
    c_ = KeyWithin(1);
  }

  static std::string KeyWithin(ShardId shard, const std::string& name = "k") {
    return name + TagWithin(ShardMap::Founding(4).RangeOf(shard));
  }
  static std::string Id(int sequence) {
    return absl::StrCat(" request_id { client: '0123456789abcdef' first_unacked: 1 sequence: ", sequence, " }");
  }
  static std::string Add(const std::string& key, int by) {
    return absl::StrCat(" success { increment { key: '", key, "' by: ", by, " } }");
  }
  template <typename Request, typename Response>
  std::string Text(void (KvService::*method)(const Request&, Duration, Done<Response>), const std::string& request) {
    const absl::StatusOr<Response> response = End(Begin(method, request));
    EXPECT_EQ(response.status(), absl::OkStatus()) << request;
    return response.value_or(Response()).DebugString();
  }

  Entries Fill(int count, const std::string& value = "v", const std::string& prefix = "p/") {
    Entries entries;
    WriteKeys batch;
    for (int i = 0; i < count; ++i) {
      batch.writes.push_back({entries.emplace_back(absl::StrCat(prefix, 10'000 + i), value).first, value});
      if (batch.writes.size() < 500 && i + 1 < count) continue;
      const Router::Ends ends = Await(RouterOn("n1").WriteEach(std::exchange(batch, {}), kTimeout)).value();
      EXPECT_TRUE(std::ranges::all_of(ends, [](const auto& end) { return end.ok(); }));
    }
    return entries;
  }

  // Returns at the event at which n1 hears of the split.
  void SplitUntilKnown(int count) {
    cluster_.RequestShards(count);
    ASSERT_TRUE(cluster_.simulator().RunUntil([&] { return RouterOn("n1").map().size() == count; }, absl::Minutes(1)));
  }
  // Leaves n3 cut off, and unaware of the split.
  void SplitWithoutN3() {
    cluster_.Isolate("n3");
    SplitUntilKnown(5);
    ASSERT_TRUE(Eventually([&] { return RouterOn("n1").routes().shared_map()->shards() == 5; }));
    ASSERT_EQ(RouterOn("n3").map().size(), 4);
  }
  // Calls `round` until the cluster has published `count` shards.
  void RepeatWhileSplitting(int count, const std::function<void(int round)>& round) {
    cluster_.RequestShards(count);
    for (int i = 1; RouterOn("n1").routes().shared_map()->shards() < count && !HasFailure(); ++i) {
      ASSERT_LT(i, 20'000);
      round(i);
    }
    ASSERT_TRUE(cluster_.AwaitShards(count));
  }
};

TEST_F(SplitRoutingTest, ARetryAfterSplitsGetsTheSameOutcomes) {
  StartThree();
  const auto grant = Parse<kv::v1::GrantLeaseRequest>("ttl_ms: 600000");
  const uint64_t lease = Call(cluster_.node("n1")->leases(), &LeaseService::Grant, grant).value().lease();
  const auto attach = [lease](const char* key) {
    return absl::StrCat(" success { put { key: 'leased", key, "' lease: ", lease, " } }");
  };
  std::string batch;
  for (int i = 0; i < 40; ++i) absl::StrAppend(&batch, "writes { key: 'w", i, "' value: 'v' } ");
  const auto send_all = [&] {
    return std::vector{Text(&KvService::Increment, "key: '$b' by: 1" + Id(1)),
                       Text(&KvService::Txn, Add("$b", 10) + Add("$a", 20) + Add("$b", 30) + Id(2)),
                       Text(&KvService::Txn, Add("$b", 100) + Add("$c", 200) + Add("$a", 300) + Id(3)),
                       Text(&KvService::Txn, attach("$b") + attach("$a") + Add("$b", 1000) + Id(4)),
                       Text(&KvService::Txn, attach("$c") + Add("$a", 2000) + attach("$b") + Id(5)),
                       Text(&KvService::BatchWrite, batch + Id(6)),
                       Text(&KvService::BatchWrite, batch + "not_atomic: true" + Id(7))};
  };
  const std::vector<std::string> first = send_all();
  // With 9 shards, some of those that answer are grandchildren.
  for (const int count : {5, 9}) {
    ASSERT_TRUE(cluster_.SplitTo(count));
    EXPECT_EQ(send_all(), first) << count;
    EXPECT_EQ(Get(a_) + " " + Get(b_) + " " + Get(c_), "2320 1141 200");
  }
}

TEST_F(SplitRoutingTest, TheLargestBatchOfOneShardIsStillAcceptedAfterItsSplit) {
  StartThree();
  const std::string value(kMaxValueBytes - 80, 'v');
  Set(a_ + "1", value);
  Set(a_ + "2", value);
  // Nearly all of its 4 MiB are in one child.
  const auto write_if = [&](const std::string& compared, int sequence) {
    auto batch = Parse<kv::v1::BatchWriteRequest>(
        "writes { key: '$a1' } writes { key: '$a2' } writes { key: '$b' value: 'v' }" + Id(sequence));
    for (const int i : {0, 1}) {
      batch.mutable_writes(i)->set_value(value);
      batch.mutable_writes(i)->mutable_condition()->set_value(i == 0 ? value : compared);
    }
    return Call(cluster_.node("n1")->kv(), &KvService::BatchWrite, batch);
  };
  const std::string first = write_if(value, 1).value().DebugString();
  ASSERT_TRUE(cluster_.SplitTo(5));
  EXPECT_EQ(write_if(value, 1).value().DebugString(), first);
  EXPECT_NE(write_if(value, 2).value().DebugString(), first);
  int sequence = 2;
  for (const std::string& other : {value.substr(1), value.substr(1) + "w", value + "v"}) {
    EXPECT_EQ(write_if(other, ++sequence).status().code(), absl::StatusCode::kFailedPrecondition);
  }
}

// A node has to guess the leader of a new shard, and gives that attempt only a second.
TEST_F(SplitRoutingTest, ARequestToAGuessedLeaderWaitsForALockUntilItsOwnDeadline) {
  StartUnreplicated();
  const std::string node = LeaderOf(0) == "n3" ? "n2" : "n3";
  const std::string attempt = NewAttempt();
  Lock(attempt, {a_, "7"});
  Routes& routes = RouterOn(node).routes();
  Routes::Tried tried;
  routes.Refused(0, routes.Find(0, tried).value());
  ASSERT_FALSE(routes.Find(0, tried).value().watched);
  const auto get = Begin(&KvService::Get, "key: '$a'", node);
  const auto increment = Begin(&KvService::Increment, "key: '$a' by: 0", node);
  Run(absl::Milliseconds(990));
  ASSERT_FALSE(get->has_value() || increment->has_value());
  Do(Phase::kCommit, attempt, 0, {1});
  EXPECT_EQ(End(get).value().value(), "7");
  EXPECT_EQ(End(increment).value().value(), 7);
}

TEST_F(SplitRoutingTest, NoRequestInFlightFailsOrRunsTwice) {
  StartThree();
  cluster_.SetRoundTrip(absl::Milliseconds(10));
  std::string creates, keys;
  for (int i = 0; i < 12; ++i) {
    absl::StrAppend(&creates, "writes { key: '@{", i, "}' value: 'v' condition { exists: false } } ");
    absl::StrAppend(&keys, "keys: 'p/", 10'000 + i, "' ");
  }
  Fill(12);
  RepeatWhileSplitting(10, [&](int round) {
    const std::string node = absl::StrCat("n", 1 + round % 3);
    const std::string batch = absl::StrReplaceAll(creates, {{"@", absl::StrCat(round)}});
    const auto single = Begin(&KvService::Increment, "key: 'single$a' by: 1", node);
    const auto txn = Begin(&KvService::Txn, Add("$a", 1) + Add("$b", 1) + Add("$c", 1), node);
    const auto separate = Begin(&KvService::BatchWrite, batch + "not_atomic: true", node);
    const auto atomic = Begin(&KvService::BatchGet, "atomic: true keys: ['$a', '$b', '$c']", node);
    const auto stale = Begin(&KvService::BatchGet, keys + "consistency { stale {} }", node);
    const auto list = Begin(&KvService::List, "prefix: 'p/'", node);
    const auto range = Begin(&KvService::DeleteRange, "prefix: 'p/' dry_run: true", node);
    auto rows = SystemRows(RouterOn(node)).List(SystemKind::kLease, a_, kTimeout);
    EXPECT_EQ(Scan(Parse<kv::v1::ScanRequest>("prefix: 'p/'")).value().size(), 12);
    EXPECT_EQ(End(single).value().value(), round);
    const auto sums = End(txn).value();
    for (const auto& sum : sums.results()) EXPECT_EQ(sum.value(), absl::StrCat(round));
    const auto created = End(separate).value();
    for (const auto& outcome : created.outcomes()) EXPECT_EQ(outcome.code(), 0) << outcome.message();
    const auto values = End(atomic).value();
    for (const auto& each : values.results()) EXPECT_EQ(each.value(), values.results(0).value());
    EXPECT_EQ(End(stale).status(), absl::OkStatus());
    EXPECT_EQ(End(list).value().entries_size(), 12);
    EXPECT_EQ(End(range).status(), absl::OkStatus());
    EXPECT_EQ(Await(std::move(rows)).status(), absl::OkStatus());
  });
  EXPECT_TRUE(Eventually([&] { return IntentsAndDecisions() == 0; }));
}

TEST_F(SplitRoutingTest, AWriteWhoseAnswerIsLostAtTheSplitRunsOnce) {
  StartThree();
  Run(absl::Seconds(10));
  const std::string node = LeaderOf(0) == "n3" ? "n2" : "n3";
  const auto increment = Begin(&KvService::Increment, "key: '$b' by: 1", node, absl::Seconds(30));
  cluster_.Freeze(LeaderOf(0), absl::Milliseconds(20));
  Run(absl::Milliseconds(10));
  cluster_.Isolate(node);
  ASSERT_TRUE(Eventually([&] { return Get(b_) == "1"; }));
  SplitUntilKnown(5);
  cluster_.network().BreakConnections(node + ":7101", "");
  ASSERT_FALSE(increment->has_value());
  cluster_.Heal();
  EXPECT_EQ(End(increment).value().value(), 1);
  EXPECT_EQ(Get(b_), "1");
}

TEST_F(SplitRoutingTest, ALaterPassDoesNotDenyAnUnknownOutcome) {
  StartOne();
  Router& router = RouterOn("n1");
  for (const absl::Status& first : {SplitError(0), SplitAfterUnknownOutcome()}) {
    CallPasses passes(router, Instant::Never());
    absl::Status outcome = first;
    EXPECT_FALSE(passes.Repeat(outcome)) << "the map has not grown";
    ASSERT_TRUE(cluster_.SplitTo(router.map().size() + 1));
    ASSERT_TRUE(passes.Repeat(outcome));
    EXPECT_EQ(passes.map(), router.map());
    outcome = absl::UnavailableError("nothing was done");
    EXPECT_FALSE(passes.Repeat(outcome));
    EXPECT_EQ(outcome.code(), first.code());
    EXPECT_FALSE(IsSplit(outcome));
  }
}

TEST_F(SplitRoutingTest, ASplitErrorSurvivesTheWire) {
  StartThree();
  Run(absl::Seconds(10));
  Routes::Tried tried;
  const Routes::Target parent = RouterOn(LeaderOf(0) == "n3" ? "n2" : "n3").routes().Find(0, tried).value();
  ASSERT_FALSE(parent.here);
  SplitUntilKnown(5);
  const absl::Status error = Await(parent.address.Ask(ReadKey{a_}, kTimeout)).status();
  EXPECT_TRUE(IsSplitOf(error, 0)) << error;
  EXPECT_FALSE(IsSplitOf(error, 4));
}

TEST_F(SplitRoutingTest, ATokenInShardOrderKeepsItsShardUntilThatIsListed) {
  StartOne();
  const Entries all = Fill(200);
  Entries listed;
  PageRequest request{.prefix = "p/", .max_entries = 7, .shards = ShardsFrom(0, RouterOn("n1").map())};
  std::set<ShardId> named;
  for (int pages = 1; pages < 100; ++pages) {
    const Page page = Await(RouterOn("n1").List(request, kTimeout)).value();
    for (const PageEntry& entry : page.entries) listed.emplace_back(entry.key, entry.record.value);
    if (!page.next_after.has_value()) break;
    if (pages <= 5) {
      ASSERT_TRUE(cluster_.SplitTo(4 + pages));
    }
    named.insert(page.next_shard);
    request.after = page.next_after;
    request.shards = ShardsFrom(page.next_shard, RouterOn("n1").map());
  }
  EXPECT_THAT(named, testing::ElementsAre(0, 6, 7, 8, 9, 10, 11));
  std::ranges::sort(listed);
  EXPECT_EQ(listed, all);
}

TEST_F(SplitRoutingTest, ARangeDeleteContinuesAndSparesLaterWrites) {
  StartOne();
  Fill(2500);
  std::string token;
  uint64_t deleted = 0;
  int calls = 0;
  do {
    const auto response = End(Begin(&KvService::DeleteRange, "prefix: 'p/' token: '" + token + "'")).value();
    EXPECT_EQ(response.shards(), 4);
    deleted += response.deleted();
    token = response.next_token();
    ASSERT_TRUE(cluster_.SplitTo(++calls == 1 ? 5 : 9));
    if (calls == 1) Fill(20, "later");
  } while (!token.empty());
  EXPECT_EQ(deleted, 2480);
  EXPECT_EQ(End(Begin(&KvService::List, "prefix: 'p/'")).value().entries_size(), 20);
}

TEST_F(SplitRoutingTest, AnOpenScanKeepsReadingTheRetiredShard) {
  StartThree();
  Run(absl::Seconds(30));
  for (const bool snapshot : {false, true}) {
    const std::string request = absl::StrCat("prefix: 'p/' snapshot: ", snapshot);
    // Each shard needs several chunks.
    const Entries all = Fill(2200, std::string(400, 'v'));
    const int count = RouterOn("n1").map().size() + 1;
    bool split = false;
    const absl::StatusOr<Entries> scanned = Scan(Parse<kv::v1::ScanRequest>(request), [&] {
      if (std::exchange(split, true)) return;
      SplitUntilKnown(count);
      Fill(2200, "later");
      Run(absl::Seconds(20));  // the replicas without a view are erased
    });
    ASSERT_EQ(scanned.status(), absl::OkStatus()) << request;
    EXPECT_TRUE(*scanned == all) << request;
    EXPECT_TRUE(cluster_.AwaitShards(count, absl::Seconds(20))) << "the view was not dropped";
  }
}

TEST_F(SplitRoutingTest, AnOpenScanOutlastsTheMovesThatFollowSplits) {
  cluster_.placement = [](const auto&) { return PlacementSettings{.replication_factor = 1}; };
  StartOne();
  const Entries all = Fill(2200, std::string(400, 'v'));
  const auto has_moved = [&](ShardId shard) { return RouterOn("n1").routes().NodesOf(shard).front() != "n1"; };
  const absl::StatusOr<Entries> scanned = Scan(Parse<kv::v1::ScanRequest>("prefix: 'p/'"), [&] {
    if (cluster_.up("n2")) return;
    SplitUntilKnown(5);
    Start({"n2", "n3"});
    ASSERT_TRUE(Eventually([&] { return has_moved(1) || has_moved(2) || has_moved(3); }));
    Fill(2200, "later");
    Run(absl::Seconds(10));
  });
  ASSERT_EQ(scanned.status(), absl::OkStatus());
  EXPECT_TRUE(*scanned == all);
  Run(absl::Seconds(5));
  EXPECT_EQ(DifferenceFromMap(cluster_.node("n1")->map(), cluster_.disks_by_node()), "");
}

TEST_F(SplitRoutingTest, ASnapshotThatMeetsASplitBeginsAgain) {
  StartThree();
  cluster_.SetRoundTrip(absl::Milliseconds(80));
  const Entries all = Fill(50);
  RepeatWhileSplitting(10, [&](int) {
    EXPECT_EQ(Scan(Parse<kv::v1::ScanRequest>("snapshot: true message_timeout_ms: 30000")).value(), all);
  });
}

TEST_F(SplitRoutingTest, ANodeThatMissedTheSplitServesTokensAndSessionsFromAfterIt) {
  StartThree();
  Fill(30);
  const auto before = cluster_.Set("n1", b_, "old").value();
  Run(absl::Seconds(1));
  SplitWithoutN3();
  const auto after = cluster_.Set("n1", b_, "new").value();
  const std::string token = End(Begin(&KvService::DeleteRange, "prefix: 'p/'")).value().next_token();
  std::string session;
  for (const auto& seen : {before, after})
    absl::StrAppend(&session, "seen { shard: ", seen.shard(), " revision: ", seen.revision(), " } ");
  const auto get = Begin(&KvService::Get, "key: '$b' consistency { session { " + session + "} }", "n3", 2 * kTimeout);
  const auto range = Begin(&KvService::DeleteRange, "prefix: 'p/' token: '" + token + "'", "n3", 2 * kTimeout);
  const auto txn = Begin(&KvService::Txn, Add("$a", 1) + Add("$c", 2), "n3", 2 * kTimeout);
  Future<Page> page = RouterOn("n3").List(
      {.prefix = "k", .max_entries = 1, .shards = ShardsFrom(5, RouterOn("n3").map())}, 2 * kTimeout);
  Run(absl::Milliseconds(200));
  EXPECT_EQ(RouterOn("n3").map().size(), 4) << "a token proves nothing";
  cluster_.Heal();
  EXPECT_EQ(End(get).value().value(), "new");
  EXPECT_EQ(End(range).value().deleted(), 30);
  EXPECT_EQ(End(txn).value().results(0).shard(), 4);
  EXPECT_EQ(Await(std::move(page)).value().entries.at(0).key, b_);
}

TEST_F(SplitRoutingTest, AForgedTokenIsRejectedAndChangesNoRoute) {
  StartThree();
  Set(a_, "kept");
  Router& router = RouterOn("n1");
  for (const int shards : {0, 3, 5, 1024, 1025}) {
    troupe::internal::v1::DeleteRangeToken token;
    token.set_prefix("k");
    for (int i = 0; i < shards; ++i) token.add_revisions(100);
    const std::string request = "prefix: 'k' token: '" + absl::WebSafeBase64Escape(token.SerializeAsString()) + "'";
    EXPECT_EQ(End(Begin(&KvService::DeleteRange, request)).status().code(), absl::StatusCode::kInvalidArgument);
  }
  for (const uint32_t shard : {4, 2043}) {
    const PageRequest request{.max_entries = 1, .shards = ShardsFrom(shard, router.map())};
    EXPECT_EQ(Await(router.List(request, kTimeout)).status().code(), absl::StatusCode::kInvalidArgument);
  }
  const std::string get = "key: '$a' consistency { session { seen { shard: 4 revision: 9 } } }";
  EXPECT_EQ(End(Begin(&KvService::Get, get)).value().value(), "kept");
  EXPECT_EQ(router.map().size(), 4);
}

TEST_F(SplitRoutingTest, TheSealAbortsAnAttemptThatHasOnlyLocked) {
  StartOne();
  const std::string attempt = NewAttempt();
  Lock(attempt, {b_, "7"});
  Lock(attempt, {c_, "7"});
  const auto waiter = Begin(&KvService::Txn, Add("$b", 1) + Add("$c", 1));
  SplitUntilKnown(5);
  ASSERT_FALSE(waiter->has_value());
  EXPECT_TRUE(IsSplit(Await(Send(Phase::kCommit, attempt, 0, {1})).status()));
  EXPECT_EQ(End(waiter).value().results(0).shard(), 5);
  EXPECT_EQ(Get(b_) + Get(c_), "11");
  EXPECT_TRUE(Eventually([&] { return IntentsAndDecisions() == 0; }));
}

TEST_F(SplitRoutingTest, ACommittedAttemptIsFinishedAfterItsHomeHasSplit) {
  StartOne();
  const std::string attempt = NewAttempt();
  Lock(attempt, {b_, "7"});
  Lock(attempt, {c_, "7"});
  Do(Phase::kCommit, attempt, 0, {1});
  SplitUntilKnown(5);
  ASSERT_EQ(StateOf(1).intents, 1);
  ASSERT_TRUE(cluster_.SplitTo(6));
  EXPECT_EQ(Get(b_) + Get(c_), "77");
  EXPECT_TRUE(Eventually([&] { return IntentsAndDecisions() == 0; }));
}

// A recovery can leave a decision that names a shard which no longer exists.
TEST_F(SplitRoutingTest, ADecisionIsDeletedThoughItsShardsAreRetiredOrUnknown) {
  StartOne();
  ASSERT_TRUE(cluster_.SplitTo(6));
  const TxnPart commit{.phase = Phase::kCommit, .attempt = NewAttempt(), .other_shards = {1, 8}};
  const WriteKey decision{.key = TxnRows(RouterOn("n1").map().RangeOf(0)).DecisionKey(commit.attempt),
                          .value = EncodeDecision(commit),
                          .kind = SystemKind::kTxn};
  ASSERT_TRUE(Await(RouterOn("n1").Write(OneWrite(decision), kTimeout)).ok());
  ASSERT_EQ(IntentsAndDecisions(), 1);
  EXPECT_TRUE(Eventually([&] { return IntentsAndDecisions() == 0; }));
}

}  // namespace
}  // namespace troupe::sim
