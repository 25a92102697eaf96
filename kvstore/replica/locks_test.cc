// How one shard applies the phases of transactions across shards, and what their locks do to other entries.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/test_parts.h"
#include "kvstore/storage/rows.h"

namespace troupe::replica {
namespace {

using Phase = TxnPart::Phase;
using Role = TxnStep::Role;

class ShardLocksTest : public ReplicaPartsTest {
 protected:
  void SetUp() override {
    ReplicaPartsTest::SetUp();
    Lead();
  }

  static std::string Attempt(uint64_t number) { return TxnAttempt{.home = kId, .random = {0, number}}.Name(); }
  static RequestId IdOf(uint64_t sequence, uint64_t first_unacked = 1) { return {{1, 1}, sequence, first_unacked}; }
  static WriteKey Add(const std::string& key, int64_t by) {
    return {.key = key, .add = by, .step = {Role::kOnSuccess}};
  }
  static WriteKeys Lock(uint64_t attempt, std::vector<WriteKey> steps, RequestId id = {}) {
    return {
        .writes = std::move(steps), .id = id, .part = std::make_shared<TxnPart>(TxnPart{.attempt = Attempt(attempt)})};
  }
  static WriteKeys Share(uint64_t attempt, const std::string& key) {
    return {.writes = {{.key = key, .condition = Condition::IfPresent(), .step = {Role::kCompare}}},
            .part = std::make_shared<TxnPart>(TxnPart{.attempt = Attempt(attempt), .age = {attempt, "n1"}})};
  }
  static WriteKeys End(Phase phase, uint64_t attempt) {
    const TxnPart part{.phase = phase, .attempt = Attempt(attempt), .verdict = {.succeeded = true}};
    return {.part = std::make_shared<TxnPart>(part)};
  }

  std::vector<WriteOutcome> Apply(const WriteKeys& request) {
    std::vector<EntryBatch> batches = Commit(EncodeCommand(clock_, {&request}));
    if (batches.empty()) {
      EXPECT_TRUE(state_.OnDiskRead(state_.DiskRead()()).ok());
      batches = CommitAndApply();
    }
    return batches.at(0).outcomes.back().back();
  }
  TxnProgress Progress(const WriteKeys& request) { return Apply(request).at(0).progress; }
  std::string Value(const std::string& key) { return Stored(key).value_or(Record{"none"}).value; }

  uint64_t clock_ = 1000;
};

TEST_F(ShardLocksTest, EachPhaseIsSafeToRepeat) {
  const WriteKeys lock = Lock(1, {Add("a", 5)}, IdOf(1));
  EXPECT_EQ(Progress(lock), TxnProgress::kLocked);
  EXPECT_EQ(Progress(lock), TxnProgress::kLocked);
  EXPECT_EQ(Progress(Lock(2, {Add("a", 5)}, IdOf(1))), TxnProgress::kConflict);
  EXPECT_EQ(Value("a"), "none");
  const uint64_t version = Apply(End(Phase::kFinish, 1)).at(0).version;
  for (const Phase phase : {Phase::kFinish, Phase::kCommit, Phase::kRelease})
    EXPECT_EQ(Progress(End(phase, 1)), TxnProgress::kNoIntent);
  for (const WriteKeys& again : {lock, Lock(2, {Add("a", 5)}, IdOf(1))}) EXPECT_EQ(Apply(again).at(0).version, version);
  EXPECT_EQ(Stored("a"), (Record{"5", version}));
  EXPECT_TRUE(state_.locks().empty());
}

TEST_F(ShardLocksTest, AllPhasesMayShareAnEntry) {
  Apply(OneWrite({"a", "1"}));
  const std::vector<WriteKeys> requests = {Lock(1, {Add("a", 2)}), End(Phase::kFinish, 1), Lock(2, {Add("a", 4)}),
                                           End(Phase::kCommit, 2)};
  Commit(EncodeCommand(clock_, {&requests[0], &requests[1], &requests[2], &requests[3]}));
  EXPECT_EQ(Value("a"), "7");
  EXPECT_EQ(state_.locks().rows(), 0);
  ASSERT_EQ(state_.locks().Unfinished().size(), 1);
  Apply(OneWrite({.key = TxnRows(kRange).DecisionKey(Attempt(2)), .kind = SystemKind::kTxn}));
  EXPECT_TRUE(state_.locks().empty());
}

TEST_F(ShardLocksTest, LaterRequestsOfABatchSeeAPlainSet) {
  const WriteKeys set = {.writes = {{"a", "1"}, {"{t}b", "1"}}};
  const WriteKeys lock = Lock(1, {Add("a", 2)}), finish = End(Phase::kFinish, 1);
  Commit(EncodeCommand(clock_, {&set, &lock, &finish}));
  EXPECT_EQ(Value("a"), "3");

  const WriteKeys other = OneWrite({"{t}c", "1"});
  const WriteKeys range_delete = OneWrite({.key = "{t}", .step = {.action = TxnStep::Action::kDeletePrefix}});
  Commit(EncodeCommand(clock_, {&other, &range_delete}));
  ASSERT_TRUE(state_.OnDiskRead(state_.DiskRead()()).ok());
  EXPECT_EQ(CommitAndApply().at(0).outcomes.back().back().at(0).deleted, 2);
}

TEST_F(ShardLocksTest, AnExpiryIsRecordedThoughTheHistoryBeginsBetweenLockAndFinishInOneBatch) {
  Apply(OneWrite({.key = "a", .value = "old", .ttl_ms = 1}));
  const WriteKeys lock = Lock(1, {{"a", "new"}}), finish = End(Phase::kFinish, 1);
  raft_.Propose(EncodeCommand(9000, {&lock}));
  raft_.Propose(EncodeRenewHistory(9000));
  const std::vector<EntryBatch> batches = Commit(EncodeCommand(9000, {&finish}));
  ASSERT_EQ(batches.size(), 1);
  ASSERT_EQ(batches[0].recorded.size(), 2);
  EXPECT_EQ(batches[0].recorded[0].type, KeyChange::Type::kExpire);
}

TEST_F(ShardLocksTest, AnIntentOfAnotherHomeMakesASealVoidEvenInItsBatch) {
  const WriteKeys lock = Lock(1, {Add("a", 5)});
  raft_.Propose(EncodeCommand(clock_, {&lock}));
  Commit(EncodeSeal(clock_, kId + 1));
  EXPECT_FALSE(state_.sealed());
  Apply(End(Phase::kFinish, 1));
  Commit(EncodeSeal(clock_, kId + 1));
  EXPECT_TRUE(state_.sealed());
  EXPECT_EQ(Value("a"), "5");
}

TEST_F(ShardLocksTest, AfterASealOnlyThePointMovesAndNoIntentCommits) {
  Apply(Lock(1, {Add("a", 5)}));
  AppliedPoint expected = state_.applied();
  expected.scaled_limits = true;  // by the format of the Seal
  expected.sealed = At(raft_.Propose(EncodeSeal(clock_, kId)).index.value());
  const WriteKeys commit = End(Phase::kCommit, 1);
  raft_.Propose(EncodeCommand(9000, {&commit}));
  raft_.Propose(EncodeTarget(9000, {5, {Id(1)}}));
  raft_.Propose(EncodeRenewHistory(9000));
  Commit(EncodeSeal(9000, kId));
  expected.point.index = raft_.log().last_index();
  EXPECT_EQ(state_.applied(), expected);
  EXPECT_EQ(Value("a"), "none");
}

TEST_F(ShardLocksTest, ACommitFailsOnceTheFenceHasMoved) {
  Apply(Lock(1, {Add("a", 5)}));
  Apply(OneWrite({.key = TxnRows(kRange).FenceKey(0), .value = "", .kind = SystemKind::kTxn}));
  EXPECT_EQ(Progress(End(Phase::kCommit, 1)), TxnProgress::kNoIntent);
  EXPECT_EQ(Value("a"), "none");
}

TEST_F(ShardLocksTest, AFinishRunsThoughTheClientHasGivenUpItsRequest) {
  Apply(Lock(1, {Add("a", 5)}, IdOf(1)));
  Apply({.writes = {{"other", "v"}}, .id = IdOf(2, /*first_unacked=*/2)});
  Apply(End(Phase::kFinish, 1));
  EXPECT_EQ(Value("a"), "5");
}

TEST_F(ShardLocksTest, EveryRequestThatNamesALockedRowIsBlockedAndNotRecorded) {
  const WriteKey guard{.key = "row", .kind = SystemKind::kLease, .step = {Role::kGuard}};
  Apply(Lock(1, {{.key = "compared", .step = {Role::kCompare}}, Add("{t}a", 1), guard}));
  const std::vector<WriteKey> blocked = {{"{t}a", "blind"},
                                         {"compared", "v"},
                                         {.key = "{t}a", .step = {.action = TxnStep::Action::kRead}},
                                         {.key = "{t}", .step = {.action = TxnStep::Action::kDeletePrefix}},
                                         {.key = "row", .value = "closed", .kind = SystemKind::kLease}};
  for (const WriteKey& write : blocked) EXPECT_EQ(Progress(OneWrite(write)), TxnProgress::kBlocked) << write.key;
  EXPECT_EQ(Progress(OneWrite({"row", "a user's key"})), TxnProgress::kDone);
  const WriteKeys retried{.writes = {Add("{t}a", 2)}, .id = IdOf(1)};
  EXPECT_EQ(Progress(retried), TxnProgress::kBlocked);
  Apply(End(Phase::kRelease, 1));
  EXPECT_EQ(Progress(retried), TxnProgress::kDone);
  EXPECT_EQ(Value("{t}a"), "2");
}

TEST_F(ShardLocksTest, ALockedKeyDoesNotExpire) {
  Commit(EncodeRenewHistory(clock_));
  Apply(OneWrite({.key = "a", .value = "10", .ttl_ms = 100}));
  const Expiry expiry{Stored("a")->expires, "a"};
  Apply(Lock(1, {Add("a", 1), {.key = "new", .value = "v", .ttl_ms = 50, .step = {Role::kOnSuccess}}}));
  const uint64_t locked_at = std::exchange(clock_, 9000);
  Commit(EncodeExpired(clock_, {expiry}));
  Apply(End(Phase::kFinish, 1));
  EXPECT_EQ(Value("a"), "11");
  EXPECT_EQ(Stored("new")->expires, locked_at + 50 + kClocksDiffer);
  Commit(EncodeExpired(clock_, {expiry}));
  EXPECT_EQ(Value("a"), "none");
}

TEST_F(ShardLocksTest, OnlyLocksWithAnAgeAndPlainReadersShareARow) {
  const WriteKey compare{.key = "a", .step = {Role::kCompare}};
  EXPECT_EQ(Progress(Share(1, "a")), TxnProgress::kLocked);
  EXPECT_EQ(Progress(Share(2, "a")), TxnProgress::kLocked);
  EXPECT_EQ(Progress(OneWrite(compare)), TxnProgress::kDone);
  Apply(End(Phase::kFinish, 1));
  EXPECT_EQ(Progress(OneWrite({"a", "v"})), TxnProgress::kBlocked);
  EXPECT_EQ(Progress(Lock(3, {compare})), TxnProgress::kConflict);
  Apply(End(Phase::kFinish, 2));
  EXPECT_EQ(Progress(Lock(3, {compare})), TxnProgress::kLocked);
  EXPECT_EQ(Progress(Share(4, "a")), TxnProgress::kConflict);
}

TEST_F(ShardLocksTest, AKeyIsNotSharedFromItsExpiryUntilItIsDeleted) {
  Apply(OneWrite({.key = "a", .value = "v", .ttl_ms = 100}));
  EXPECT_TRUE(Apply(Share(1, "a")).at(0).condition_held);
  EXPECT_FALSE(state_.locks().DelaysRead(SystemKind::kNone, {}, UINT64_MAX));
  EXPECT_TRUE(state_.locks().DelaysScan(SystemKind::kNone, {}, UINT64_MAX));
  clock_ = Stored("a")->expires;
  EXPECT_EQ(Progress(Share(2, "a")), TxnProgress::kConflict);
  ShardStateMachine restarted(kId, kRange, host_);
  ASSERT_TRUE(restarted.Open(state_.id(), state_.applied(), {}, states_.ReadTxnRows(state_.id()).value()).ok());
  EXPECT_TRUE(restarted.locks().Blocks(Share(2, "a")));
  Apply(End(Phase::kFinish, 1));
  EXPECT_FALSE(Apply(Share(2, "a")).at(0).condition_held);
  EXPECT_EQ(Progress(Share(3, "a")), TxnProgress::kLocked);
}

TEST_F(ShardLocksTest, LocksSurviveARestartAndASnapshot) {
  Apply(Lock(1, {Add("a", 5)}));
  const FetchedState snapshot{
      .state = state_.id(), .applied = state_.applied(), .txn_rows = states_.ReadTxnRows(state_.id()).value()};
  ShardStateMachine restarted(kId, kRange, host_), follower(kId, kRange, host_);
  ASSERT_TRUE(restarted.Open(snapshot.state, snapshot.applied, {}, snapshot.txn_rows).ok());
  EXPECT_TRUE(restarted.locks().Blocks(OneWrite({"a", "v"})));
  ASSERT_TRUE(follower.BeginInstall(snapshot).ok());
  follower.FinishInstall(snapshot);
  EXPECT_TRUE(follower.locks().Blocks(OneWrite({"a", "v"})));
  EXPECT_EQ(follower.locks().MissingSince("any"), snapshot.applied.revision);

  std::vector<KeyRecord> damaged = snapshot.txn_rows;
  damaged.at(0).record.value = "junk";
  EXPECT_TRUE(absl::IsDataLoss(restarted.Open(snapshot.state, snapshot.applied, {}, damaged)));
}

TEST_F(ShardLocksTest, AReadSeesALockUntilItsReleaseIsWritten) {
  LockTable locks;
  locks.Add({Lock(1, {Add("a", 1)})}, /*revision=*/1);
  const uint64_t horizon = locks.changes();
  locks.Release(Attempt(1));
  EXPECT_FALSE(locks.Blocks(OneWrite({"a", "v"})));
  locks.Add({Lock(2, {Add("a", 1)})}, /*revision=*/2);
  EXPECT_TRUE(locks.DelaysRead(SystemKind::kNone, {}, horizon));
  locks.OnWritten({});
  EXPECT_FALSE(locks.DelaysRead(SystemKind::kNone, {}, horizon)) << "the later lock holds it up";
  EXPECT_TRUE(locks.DelaysRead(SystemKind::kNone, {"a", "b"}, locks.changes()));
  EXPECT_FALSE(locks.DelaysRead(SystemKind::kNone, {"", "a"}, locks.changes()));
}

TEST_F(ShardLocksTest, OnlyTheLogRaisesTheLimitOfIntents) {
  const auto large = [](uint64_t attempt) {
    return Lock(attempt, {{.key = absl::StrCat(attempt), .value = std::string(kMaxValueBytes, 'v')}});
  };
  host_.scale = LimitScale::Of(kRange);
  for (int i = 1; i < 8; ++i) ASSERT_EQ(Progress(large(i)), TxnProgress::kLocked);
  EXPECT_EQ(Progress(large(8)), TxnProgress::kBusy);
  host_.scale = {};
  Commit(EncodeCommand(clock_, {}, kSplitVersion));
  EXPECT_EQ(Progress(large(8)), TxnProgress::kLocked) << "also for a leader that has not heard of the upgrade";
  EXPECT_TRUE(DecodeApplied(EncodeApplied(state_.applied())).value().scaled_limits);
}

TEST_F(ShardLocksTest, IntentsAreLimitedInNumberAndSize) {
  uint64_t attempt = 0;
  const auto lock_next = [&](size_t value_bytes) {
    ++attempt;
    return Progress(Lock(attempt, {{.key = absl::StrCat(attempt), .value = std::string(value_bytes, 'v')}}));
  };
  for (int i = 0; i < 7; ++i) ASSERT_EQ(lock_next(kMaxValueBytes), TxnProgress::kLocked);
  EXPECT_EQ(lock_next(kMaxValueBytes), TxnProgress::kBusy);
  while (state_.locks().intents() < kMaxIntents) ASSERT_EQ(lock_next(1), TxnProgress::kLocked);
  EXPECT_EQ(lock_next(1), TxnProgress::kBusy);
  Apply(End(Phase::kRelease, 1));
  EXPECT_EQ(lock_next(kMaxValueBytes), TxnProgress::kLocked);
}

}  // namespace
}  // namespace troupe::replica
