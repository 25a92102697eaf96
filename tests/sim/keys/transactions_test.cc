// Transactions, atomic reads, range scans and snapshots across shards, on whole nodes. transfers_test.cc has the
// random runs, and tests/progress/lock_order_test.cc the order of waiters.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/leases/lease_service.h"
#include "kvstore/replica/commands/shard_listener.h"
#include "kvstore/replica/commands/txn_rows.h"
#include "kvstore/replica/replica.h"
#include "kvstore/txn/txn_service.h"
#include "tests/sim/harness/cross_shard_fixture.h"

namespace troupe::sim {
namespace {

using absl::Milliseconds;
using absl::Seconds;
using absl::StatusCode;
using testing::HasSubstr;

using CrossShardTest = CrossShardFixture;

TEST_F(CrossShardTest, ATransferCommitsOnceWhicheverNodeGetsItsRetry) {
  StartThree();
  const auto first = Begin(&KvService::Txn, Transfer(1), "n1"), second = Begin(&KvService::Txn, Transfer(1), "n2");
  const kv::v1::TxnResponse response = End(first).value();
  EXPECT_EQ(End(second).value().DebugString(), response.DebugString());
  EXPECT_EQ(Txn(Transfer(1), "n3").value().DebugString(), response.DebugString());
  EXPECT_EQ(response.results(1).value(), "1");
  EXPECT_EQ(response.results(1).shard(), Shard(1));
  EXPECT_GE(response.results(1).revision(), response.results(1).version());
  EXPECT_EQ(Get(a_) + " " + Get(b_), "-1 1");
  Run(Milliseconds(600));
  EXPECT_EQ(IntentsAndDecisions(), 0);
}

TEST_F(CrossShardTest, RandomTransactionsDoWhatTheyDoInOneShard) {
  StartOne();
  Random random(5);
  const auto key = [&] { return absl::StrCat("key: '@", random.Below(6), "'"); };
  const auto value = [&] {
    const uint64_t kind = random.Below(8);
    return absl::StrCat("value: '", kind == 0 ? std::string(40'000, 'x') : absl::StrCat(kind), "'");
  };
  // Versions and revisions differ.
  const auto summary = [](const absl::StatusOr<kv::v1::TxnResponse>& response) {
    if (!response.ok()) return absl::StatusCodeToString(response.status().code());
    std::string text = response->succeeded() ? "success" : "failure";
    for (const auto& result : response->results()) {
      absl::StrAppend(&text, " ", result.exists(), result.value().substr(0, 9), "/", result.value().size(), "/",
                      result.deleted());
    }
    return text;
  };
  std::map<std::string, int> seen;
  for (int i = 0; i < 1200; ++i) {
    std::string text;
    for (uint64_t n = random.Below(3); n > 0; --n) {
      absl::StrAppend(&text, "compare { ", key(), " relation: ", random.Below(4), " ",
                      random.PerMille(300) ? "version: 0" : value(), " } ");
    }
    const bool only_reads = random.PerMille(200);
    for (int n = 0; n < 5; ++n) {
      const std::string operations[] = {"get { " + key(), "get { " + key(), "put { " + key() + value(),
                                        "delete { " + key(), "increment { by: 1 " + key()};
      absl::StrAppend(&text, random.PerMille(600) ? "success { " : "failure { ",
                      operations[only_reads ? 0 : random.Below(5)], " } } ");
    }
    const std::string expected = summary(Txn(absl::StrReplaceAll(text, {{"@", "{one}"}})));
    const std::string actual = summary(Txn(text));
    // If a transaction has two faults, either may be reported.
    const bool both_refused = absl::ascii_isupper(expected[0]) && absl::ascii_isupper(actual[0]);
    ASSERT_TRUE(actual == expected || both_refused) << actual << " instead of " << expected;
    ++seen[actual.substr(0, 7)];
  }
  for (const char* outcome : {"success", "failure", "OUT_OF_", "FAILED_"}) EXPECT_GT(seen[outcome], 3) << outcome;
  EXPECT_GT(cluster_.node("n1")->transactions().counters().committed, 300);
}

TEST_F(CrossShardTest, AnAtomicBatchNeedsAllOfItsConditions) {
  StartOne();
  Set(b_, "old");
  const auto write = [&](const std::string& expected) {
    return End(Begin(&KvService::BatchWrite,
                     "writes { key: '$a' value: 'new' } writes { key: '$b' condition { value: '" + expected + "' } }"))
        .status();
  };
  const absl::Status refused = write("other");
  EXPECT_EQ(refused.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(std::string(refused.message()), HasSubstr(b_));
  EXPECT_EQ(Get(a_) + Get(b_), "<NOT_FOUND>old");
  EXPECT_EQ(write("old"), absl::OkStatus());
  EXPECT_EQ(Get(a_) + Get(b_), "new<NOT_FOUND>");
}

TEST_F(CrossShardTest, RequestsAtTheLimitsWorkAndThoseBeyondChangeNothing) {
  StartThree();
  const std::string large(kMaxValueBytes - 100, 'v');
  const auto put = [&large](const std::string& key) {
    return "success { put { key: '" + key + "' value: '" + large + "' } } ";
  };
  EXPECT_EQ(Txn(put("$a") + put("$b") + put("$c")).status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Get(a_), "<NOT_FOUND>");
  ASSERT_TRUE(Txn(put("$a") + put(KeyIn(Shard(0), "other"))).ok());
  ASSERT_TRUE(Txn(put("$b") + put("$c")).ok());
  EXPECT_EQ(End(Begin(&KvService::BatchGet, "atomic: true keys: ['$a', '$b']")).value().results(1).value(), large);
  EXPECT_EQ(End(Begin(&KvService::BatchGet, "atomic: true keys: ['$a', '$b', '$c']")).status().code(),
            StatusCode::kOutOfRange);
  const std::string replace = "value: '" + large + "' condition { value: '" + large + "' } } ";
  EXPECT_EQ(
      End(Begin(&KvService::BatchWrite, "writes { key: '$a' " + replace + "writes { key: '$b' " + replace)).status(),
      absl::OkStatus());
  std::string many;
  for (size_t i = 0; i < kMaxTxnSteps; ++i) absl::StrAppend(&many, "success { increment { key: 'n", i, "' by: 2 } } ");
  EXPECT_EQ(Txn(many).value().results(999).value(), "2");
}

TEST_F(CrossShardTest, TheKeysOfAnAtomicReadFitInOnePage) {
  StartOne();
  std::string request = "atomic: true";
  for (size_t i = 0; i < kMaxPageBytes / kMaxKeyBytes; ++i) {
    std::string key = absl::StrCat(i);
    key.resize(kMaxKeyBytes, 'k');
    absl::StrAppend(&request, " keys: '", key, "'");
  }
  EXPECT_EQ(End(Begin(&KvService::BatchGet, request)).status(), absl::OkStatus());
  const absl::Status refused = End(Begin(&KvService::BatchGet, request + " keys: 'k'")).status();
  EXPECT_EQ(refused.code(), StatusCode::kInvalidArgument);
  EXPECT_THAT(std::string(refused.message()), HasSubstr("the keys have 2097153 bytes"));
}

TEST_F(CrossShardTest, ALeaseDeletesTheKeysOfAllShards) {
  StartOne();
  LeaseService& leases = cluster_.node("n1")->leases();
  const uint64_t lease =
      Call(leases, &LeaseService::Grant, Parse<kv::v1::GrantLeaseRequest>("ttl_ms: 60000")).value().lease();
  const std::string attach =
      absl::StrCat("success { put { key: '$a' lease: ", lease, " } } success { put { key: '$b' lease: ", lease,
                   " } } success { increment { key: '$c' by: 1 } }");
  ASSERT_TRUE(Txn(attach).ok());
  ASSERT_TRUE(
      Call(leases, &LeaseService::Revoke, Parse<kv::v1::RevokeLeaseRequest>(absl::StrCat("lease: ", lease))).ok());
  EXPECT_EQ(Txn(attach).status().code(), StatusCode::kNotFound);
  EXPECT_EQ(Get(a_) + Get(b_) + Get(c_), "<NOT_FOUND><NOT_FOUND>1");
}

TEST_F(CrossShardTest, ACoordinatorMayDieAfterAnyEvent) {
  StartThree();
  int transfers = 0;
  for (bool finished = false; !finished && !HasFailure();) {
    ASSERT_TRUE(Eventually([&] { return cluster_.ready("n3") && cluster_.NodesMayFail("n1") == 1; }));
    const auto answer = Begin(&KvService::Txn, Transfer(++transfers), "n3");
    for (int i = 0; i < 3 * transfers && !answer->has_value(); ++i) cluster_.simulator().Step();
    finished = answer->has_value();
    cluster_.Kill("n3");
    cluster_.Start("n3");
    Run(Seconds(5));
    EXPECT_EQ(IntentsAndDecisions(), 0) << transfers;
    const auto both = End(Begin(&KvService::BatchGet, "keys: ['$a', '$b']")).value();
    EXPECT_EQ(absl::StrReplaceAll(both.results(0).value(), {{"-", ""}}), both.results(1).value());
    EXPECT_EQ(Txn(Transfer(transfers)).value().results(1).value(), absl::StrCat(transfers));
  }
  EXPECT_GT(transfers, 10);
}

TEST_F(CrossShardTest, ADeadlineMayPassAtAnyTime) {
  StartOne();
  std::map<StatusCode, int> seen;
  for (int i = 1; i <= 40; ++i) {
    const StatusCode code = End(Begin(&KvService::Txn, Transfer(i), "n1", absl::Microseconds(300) * i)).status().code();
    ++seen[code];
    Run(Seconds(3));
    if (code == StatusCode::kUnavailable) {
      EXPECT_NE(Get(b_), absl::StrCat(i)) << "it promised that nothing was done";
    }
    ASSERT_TRUE(Txn(Transfer(i)).ok());
    ASSERT_EQ(Get(a_) + " " + Get(b_), absl::StrCat(-i, " ", i));
  }
  for (const StatusCode code : {StatusCode::kUnavailable, StatusCode::kDeadlineExceeded, StatusCode::kOk})
    EXPECT_GT(seen[code], 0) << code;
}

TEST_F(CrossShardTest, ACommitWithoutAnAnswerHasAnUnknownOutcome) {
  StartUnreplicated();
  const ShardId other = ShardElsewhere();
  b_ = KeyIn(other);
  const std::string home = LeaderOf(Shard(0)), node = LeaderOf(other), rival = NewAttempt();
  // The coordinator gets the home's vote, and then waits for the rival.
  Lock(rival, {b_, "7"});
  const auto transfer = Begin(&KvService::Txn, Transfer(1), node);
  Run(Milliseconds(200));
  cluster_.Freeze(home, Seconds(6));
  const auto release = std::make_shared<TxnPart>(TxnPart{.phase = Phase::kRelease, .attempt = rival});
  ASSERT_TRUE(Await(RouterOn(node).WritePart(other, {.part = release}, kTimeout)).ok());
  const absl::Status error = End(transfer).status();
  EXPECT_EQ(error.code(), StatusCode::kDeadlineExceeded);
  EXPECT_THAT(std::string(error.message()), HasSubstr("in all shards or in none"));
  Run(Seconds(15));
  ASSERT_TRUE(Txn(Transfer(1)).ok());
  EXPECT_EQ(Get(a_) + " " + Get(b_), "-1 1");
}

TEST_F(CrossShardTest, ARefusedCommitHasDoneNothingOnceTheHomeLocksAgain) {
  StartUnreplicated();
  b_ = KeyIn(ShardElsewhere());
  const std::string home = LeaderOf(Shard(0)), away = LeaderOf(ShardElsewhere());
  // Moves all fences without the coordinator's knowledge, so that its first Commit is refused.
  for (uint32_t group = 0; group < 256; ++group) {
    const std::string attempt = TxnAttempt{.home = Shard(0), .group = group}.Name();
    cluster_.node(away)->transactions().listener()->OnAttemptOverdue(Shard(0), {attempt});
  }
  Run(Seconds(1));
  const auto transfer = Begin(&KvService::Txn, Transfer(1), home);
  const auto retries = [&] { return cluster_.node(home)->transactions().counters().retries > 0; };
  ASSERT_TRUE(cluster_.simulator().RunUntil(retries, kTimeout));
  cluster_.Isolate(away);
  EXPECT_EQ(End(transfer).status().code(), StatusCode::kUnavailable);
  cluster_.Heal();
  Run(Seconds(15));
  EXPECT_EQ(Get(a_) + Get(b_), "<NOT_FOUND><NOT_FOUND>");
}

TEST_F(CrossShardTest, AResolverSeesACommitThatIsOnItsWay) {
  StartOne();
  const std::string attempt = NewAttempt();
  Lock(attempt, {a_, "new"});
  Lock(attempt, {b_, "new"});
  Future<Outcomes> commit = Send(Phase::kCommit, attempt, Shard(0), {Shard(1)});
  cluster_.node("n1")->transactions().listener()->OnAttemptOverdue(Shard(1), {attempt});
  ASSERT_EQ(Await(std::move(commit)).value().at(0).progress, TxnProgress::kDone);
  EXPECT_EQ(Get(a_) + Get(b_), "newnew");
}

TEST_F(CrossShardTest, ADecisionOutlastsAShardThatIsAwayAndStatusNamesTheHome) {
  StartUnreplicated();
  const ShardId other = ShardElsewhere();
  const std::string key = KeyIn(other), away = LeaderOf(other), attempt = NewAttempt();
  Lock(attempt, {a_, "new"});
  Lock(attempt, {key, "new"});
  Do(Phase::kCommit, attempt, Shard(0), {other});
  cluster_.Isolate(away);
  Run(Seconds(12));
  EXPECT_THAT(std::string(End(Begin(&KvService::Get, "key: '" + key + "'", away)).status().message()),
              HasSubstr("locked by a transaction"));
  const auto status = Call(cluster_.node(away)->cluster_service(), &ClusterService::GetStatus, {}).value();
  EXPECT_EQ(status.transaction_locks(), 1);
  EXPECT_THAT(status.DebugString(), HasSubstr("its outcome is decided in " + ShardName(Shard(0))));
  cluster_.Heal();
  Run(Seconds(15));
  EXPECT_EQ(Get(a_) + Get(key), "newnew");
  EXPECT_EQ(IntentsAndDecisions(), 0);
}

TEST_F(CrossShardTest, LinearizableReadsWaitForTheLocksThatCoverThem) {
  StartOne();
  Set(b_, "old");
  const std::string attempt = NewAttempt();
  Lock(attempt, {b_, "new"});
  const auto get = Begin(&KvService::Get, "key: '$b'");
  const auto list = Begin(&KvService::List, "");
  EXPECT_EQ(End(Begin(&KvService::Get, "key: '$b' consistency { stale {} }")).value().value(), "old");
  EXPECT_EQ(End(Begin(&KvService::List, "range { to_key: '$b' }")).value().entries_size(), 0);
  Run(Milliseconds(100));
  EXPECT_FALSE(get->has_value() || list->has_value());
  Future<Outcomes> later = SendLock(NewAttempt(), {b_, "later"});
  Do(Phase::kFinish, attempt, Shard(1));
  Run(Milliseconds(20));
  ASSERT_TRUE(get->has_value() && list->has_value());
  EXPECT_EQ(End(get).value().value(), "new");
  EXPECT_EQ(End(list).value().entries(0).value(), "new");
  EXPECT_EQ(Await(std::move(later)).value().at(0).progress, TxnProgress::kLocked);
}

TEST_F(CrossShardTest, WritesWaitInOrderWithoutLogEntriesAndCannotKeepOutAFinish) {
  cluster_.budget.shard_queue_bytes = 0;  // for the lowest limits
  StartOne();
  const std::string attempt = NewAttempt();
  Lock(attempt, {b_, "0"});
  const uint64_t entries = Await(RouterOn("n1").Mark(Shard(1), kTimeout)).value();
  std::vector<Pending<kv::v1::IncrementResponse>> waiting;
  waiting.reserve(kMaxWaitingWrites);
  for (size_t i = 0; i < kMaxWaitingWrites; ++i) {
    waiting.push_back(Begin(&KvService::Increment, "key: '$b' by: 1"));
    Run(absl::Microseconds(100));
  }
  EXPECT_EQ(End(Begin(&KvService::Increment, "key: '$b' by: 1")).status().code(), StatusCode::kResourceExhausted);
  EXPECT_EQ(StateOf(Shard(1)).lock_waiters, kMaxWaitingWrites);
  EXPECT_EQ(Await(RouterOn("n1").Mark(Shard(1), kTimeout)).value(), entries + 1);
  Do(Phase::kFinish, attempt, Shard(1));
  for (size_t i = 0; i < waiting.size(); ++i) ASSERT_EQ(End(waiting[i]).value().value(), i + 1);
}

TEST_F(CrossShardTest, OtherKeysExpireWhileOneIsLockedAndThatOneAfterItsRelease) {
  StartOne();
  const std::string free = KeyIn(Shard(1), "free"), attempt = NewAttempt();
  ASSERT_TRUE(End(Begin(&KvService::Set, "key: '$b' value: '1' ttl_ms: 100")).ok());
  ASSERT_TRUE(End(Begin(&KvService::Set, "key: '" + free + "' ttl_ms: 200")).ok());
  Lock(attempt, {.key = b_, .add = 1});
  const uint64_t revision = StateOf(Shard(1)).revision;
  Run(Milliseconds(600));
  EXPECT_EQ(StateOf(Shard(1)).revision, revision + 1);
  EXPECT_EQ(Await(Send(Phase::kFinish, attempt, Shard(1))).value().at(0).before.value().value, "1");
  Run(Milliseconds(200));
  EXPECT_EQ(StateOf(Shard(1)).revision, revision + 4) << "the write, the intent and the expiry";
  EXPECT_EQ(Get(b_), "<NOT_FOUND>");
}

// One of the two keys exists at all times, but each is missing whenever it is read.
TEST_F(CrossShardTest, AnAtomicReadNoticesAKeyThatCameAndWent) {
  StartOne();
  Set(b_, "v");
  const std::string first = NewAttempt(), second = NewAttempt();
  Lock(first, {b_, std::nullopt});
  const auto read = Begin(&KvService::BatchGet, "atomic: true keys: ['$a', '$b']");
  Run(Milliseconds(10));
  Set(a_, "v");
  Lock(second, {a_, std::nullopt});
  Do(Phase::kFinish, first, Shard(1));
  Run(Milliseconds(10));
  Set(b_, "v");
  Do(Phase::kFinish, second, Shard(0));
  EXPECT_TRUE(End(read).value().results(1).exists());
}

TEST_F(CrossShardTest, HotKeysStarveNeitherTransfersNorAtomicReads) {
  StartThree();
  std::vector<Pending<kv::v1::TxnResponse>> transfers;
  transfers.reserve(100);
  for (int i = 1; i <= 100; ++i) transfers.push_back(Begin(&KvService::Txn, Transfer(i), absl::StrCat("n", i % 3 + 1)));
  Run(Milliseconds(30));
  const auto both = End(Begin(&KvService::BatchGet, "atomic: true keys: ['$a', '$b', '$c']")).value();
  EXPECT_EQ(both.results(0).value(), "-" + both.results(1).value());
  for (const auto& transfer : transfers) EXPECT_EQ(End(transfer).status(), absl::OkStatus());
  EXPECT_EQ(Get(b_), "100");
}

TEST_F(CrossShardTest, RangesAgreeWithASortedMap) {
  StartOne();
  Random random(3);
  const auto bytes = [&](uint64_t length) {
    std::string text;
    while (text.size() < length) text += std::string("\0a{}\xff", 5)[random.Below(5)];
    return text;
  };
  std::map<std::string, std::string> model;
  for (int i = 0; i < 200; ++i) {
    const std::string key = bytes(1 + random.Below(5));
    Set(key, model[key] = std::string(random.PerMille(50) ? 70'000 : 3, static_cast<char>('a' + i % 26)));
  }
  for (int i = 0; i < 150; ++i) {
    kv::v1::ListRequest list;
    kv::v1::KeyRange& range = *list.mutable_range();
    list.set_prefix(bytes(random.Below(2) * random.Below(4)));
    range.set_from_key(bytes(random.Below(3)));
    range.set_to_key(bytes(random.Below(3)));
    range.set_reverse(random.PerMille(500));
    list.set_page_size(static_cast<uint32_t>(1 + random.Below(20)));
    Entries expected, listed;
    for (const auto& [key, value] : model) {
      const bool inside = key >= range.from_key() && (range.to_key().empty() || key < range.to_key());
      if (inside && key.starts_with(list.prefix())) expected.emplace_back(key, value);
    }
    if (range.reverse()) std::ranges::reverse(expected);
    do {
      const kv::v1::ListResponse page = Call(cluster_.node("n1")->kv(), &KvService::List, list).value();
      for (const kv::v1::Entry& entry : page.entries()) listed.emplace_back(entry.key(), entry.value());
      list.set_page_token(page.next_page_token());
    } while (!list.page_token().empty());
    ASSERT_TRUE(listed == expected) << list.DebugString();
    kv::v1::ScanRequest scan;
    scan.set_prefix(list.prefix());
    *scan.mutable_range() = range;
    scan.set_snapshot(i % 3 == 0);
    ASSERT_TRUE(Scan(scan).value() == expected) << scan.DebugString();
  }
  const std::string token = End(Begin(&KvService::List, "page_size: 1")).value().next_page_token();
  EXPECT_EQ(End(Begin(&KvService::List, "range { reverse: true } page_token: '" + token + "'")).status().code(),
            StatusCode::kInvalidArgument);
}

TEST_F(CrossShardTest, ASnapshotOutlastsWritesASlowReaderAndChangesOfLeaderButNotItsHolder) {
  StartThree();
  Run(Seconds(10));
  Entries before;
  for (int i = 10; i < 16; ++i)
    before.emplace_back(KeyIn(Shard(i % 4), absl::StrCat(i, "-")), std::string(900'000, 'o'));
  for (const auto& [key, value] : before) Set(key, value);
  const auto request = Parse<kv::v1::ScanRequest>("snapshot: true");
  const std::string holder = LeaderOf(Shard(1)) != "n1" ? LeaderOf(Shard(1)) : LeaderOf(Shard(2));
  ASSERT_NE(holder, "n1");
  EXPECT_EQ(Scan(request, [&] { cluster_.Kill(holder); }).status().code(), StatusCode::kAborted);
  cluster_.Start(holder);
  Run(Seconds(30));
  const auto disturb = [&] {
    for (const auto& [key, value] : before) Set(key, "new");
    ASSERT_TRUE(Call(cluster_.node("n1")->placement_service(), &PlacementService::DrainNode,
                     Parse<cluster::v1::DrainNodeRequest>("name: '" + holder + "'"))
                    .ok());
    Run(Seconds(70));
    ASSERT_TRUE(LeaderOf(Shard(1)) != holder && LeaderOf(Shard(2)) != holder);
  };
  EXPECT_TRUE(Scan(request, disturb).value() == before);
}

TEST_F(CrossShardTest, ASnapshotKeepsTheTtlsOfItsOwnTime) {
  StartOne();
  ASSERT_TRUE(End(Begin(&KvService::Set, "key: '$a' ttl_ms: 5000")).ok());
  BackupService& backup = cluster_.node("n1")->backup();
  const int position = FirstMap().PositionOf(Shard(0));
  kv::v1::OpenSnapshotRequest open;
  open.set_known_version(kNewestClusterVersion);
  const uint64_t view = Call(backup, &BackupService::OpenSnapshot, open).value().shards(position).moment();
  Run(Seconds(20));
  const auto read = Parse<kv::v1::ReadShardRequest>(absl::StrCat("shard: ", position, " moment: ", view));
  const kv::v1::ReadShardResponse part = Call(backup, &BackupService::ReadShard, read).value();
  ASSERT_EQ(part.keys_size(), 1);
  EXPECT_GT(part.keys(0).ttl_ms(), 4900);
  const ScanResult scan =
      Await(RouterOn("n1").Scan(Shard(0), {.request = {.max_entries = 1}, .view = view}, kTimeout)).value();
  EXPECT_GT(scan.entries.at(0).record.TtlAt(scan.clock), 4900);
}

TEST_F(CrossShardTest, ASnapshotWaitsForATransactionThatIsHalfDone) {
  StartOne();
  const std::string attempt = NewAttempt();
  Lock(attempt, {a_, "new"});
  Lock(attempt, {b_, "new"});
  Do(Phase::kCommit, attempt, Shard(0), {Shard(1)});
  EXPECT_EQ(Scan(Parse<kv::v1::ScanRequest>("snapshot: true")).value(),
            (a_ < b_ ? Entries{{a_, "new"}, {b_, "new"}} : Entries{{b_, "new"}, {a_, "new"}}));
}

TEST_F(CrossShardTest, ABarrierLapsesAndThenCannotBeResumed) {
  using Kind = BarrierStep::Kind;
  StartOne();
  ASSERT_EQ(Barrier(Kind::kDrain, 1), absl::OkStatus());
  const std::string attempt = NewAttempt();
  Future<Outcomes> lock = SendLock(attempt, {b_, "v"});
  Run(Milliseconds(20));
  EXPECT_EQ(StateOf(Shard(1)).lock_waiters, 1U);
  ASSERT_TRUE(Await(Send(Phase::kRelease, attempt, Shard(1))).ok());
  EXPECT_EQ(Await(std::move(lock)).value().at(0).progress, TxnProgress::kBusy);
  EXPECT_EQ(Barrier(Kind::kDrain, 2).code(), StatusCode::kResourceExhausted);
  ASSERT_EQ(Barrier(Kind::kHold, 1), absl::OkStatus());
  const auto set = Begin(&KvService::Set, "key: '$b'");
  Run(Milliseconds(100));
  EXPECT_FALSE(set->has_value());
  EXPECT_TRUE(End(set).ok());
  EXPECT_EQ(Barrier(Kind::kResume, 1).code(), StatusCode::kAborted);
}

// A router that is unsure of the leader may ask a follower first, and the leader twice.
TEST_F(CrossShardTest, AFollowerRedirectsAHoldAndItsLeaderAcceptsItTwice) {
  using Kind = BarrierStep::Kind;
  StartThree();
  Run(Seconds(10));
  ASSERT_EQ(Barrier(Kind::kDrain, 1), absl::OkStatus());
  const std::string follower = LeaderOf(Shard(1)) == "n1" ? "n2" : "n1";
  const auto replica = cluster_.node(follower)->cluster().Lookup<Replica>(ReplicaName(Shard(1), follower));
  EXPECT_EQ(Await(replica.value().Ask(BarrierStep{Kind::kHold, 1}, kTimeout)).status().code(),
            StatusCode::kUnavailable);
  EXPECT_EQ(Barrier(Kind::kHold, 1), absl::OkStatus());
  EXPECT_EQ(Barrier(Kind::kHold, 1), absl::OkStatus());
  EXPECT_EQ(Barrier(Kind::kResume, 1), absl::OkStatus());
}

TEST_F(CrossShardTest, ASnapshotNeverGetsTheViewOfAnEarlierOneWithTheSameId) {
  using Kind = BarrierStep::Kind;
  StartOne();
  std::vector<uint64_t> views;
  // These tokens differ only in a bit that the ID of a view leaves out.
  for (const uint64_t token : {1, 3}) {
    Run(Seconds(2));
    Set(b_, absl::StrCat(token));
    ASSERT_EQ(Barrier(Kind::kDrain, token), absl::OkStatus());
    views.push_back(Await(RouterOn("n1").Barrier(Shard(1), {Kind::kHold, token}, /*view=*/0, kTimeout)).value().view);
    ASSERT_EQ(Barrier(Kind::kResume, token), absl::OkStatus());
    const ScanShard scan{.request = {.max_entries = 1, .max_bytes = 1000}, .view = views.back()};
    EXPECT_EQ(Await(RouterOn("n1").Scan(Shard(1), scan, kTimeout)).value().entries.at(0).record.value, Get(b_));
  }
  EXPECT_EQ(views[0], views[1]);
}

TEST_F(CrossShardTest, ALeaderThatIsCutOffCannotConfirmABarrier) {
  using Kind = BarrierStep::Kind;
  StartThree();
  Run(Seconds(10));
  const std::string leader = LeaderOf(Shard(1));
  ASSERT_EQ(Barrier(Kind::kDrain, 1, leader), absl::OkStatus());
  cluster_.Isolate(leader);
  ASSERT_EQ(Barrier(Kind::kHold, 1, leader), absl::OkStatus());
  EXPECT_FALSE(Barrier(Kind::kResume, 1, leader).ok());
}

TEST_F(CrossShardTest, TransactionsAndSnapshotsWorkOnASlowNetwork) {
  StartThree();
  Run(Seconds(10));
  cluster_.network().model().delay_min = cluster_.network().model().delay_max = Milliseconds(110);
  ASSERT_EQ(Txn(Transfer(1)).status(), absl::OkStatus());
  EXPECT_EQ(Scan(Parse<kv::v1::ScanRequest>("snapshot: true message_timeout_ms: 20000")).value().size(), 2);
}

TEST_F(CrossShardTest, APageInShardOrderEndsBeforeAShardThatIsAway) {
  StartUnreplicated();
  const std::vector<ShardId> shards = FirstMap().shards();
  const ShardId first = shards.front();
  const ShardId away = *std::ranges::find_if(shards, [&](ShardId each) { return LeaderOf(each) != LeaderOf(first); });
  Set(KeyIn(first), "v");
  Router& router = RouterOn(LeaderOf(first));
  cluster_.Isolate(LeaderOf(away));
  const Page page = Await(router.List({.max_entries = 10, .shards = {first, away}}, kTimeout)).value();
  EXPECT_EQ(page.entries.at(0).key, KeyIn(first));
  EXPECT_EQ(page.next_shard, away);
  EXPECT_EQ(page.next_after, "");
  EXPECT_FALSE(Await(router.List({.max_entries = 10, .shards = {away}}, kTimeout)).ok());
}

TEST_F(CrossShardTest, AHomeThatIsAwayDoesNotKeepOtherKeysLockedBeforeACommit) {
  StartUnreplicated();
  b_ = KeyIn(ShardElsewhere());
  const std::string node = LeaderOf(ShardElsewhere());
  cluster_.Freeze(LeaderOf(Shard(0)), Seconds(20));
  const auto transfer = Begin(&KvService::Txn, Transfer(1), node);
  Run(Milliseconds(10));
  EXPECT_EQ(End(Begin(&KvService::Get, "key: '$b'", node, Seconds(2))).status().code(), StatusCode::kNotFound);
  EXPECT_EQ(End(transfer).status().code(), StatusCode::kUnavailable);
}

}  // namespace
}  // namespace troupe::sim
