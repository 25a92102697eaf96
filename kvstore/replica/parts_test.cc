// The parts of a replica, each without the actor.
#include <atomic>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/checksums.h"
#include "kvstore/replica/conversion_step.h"
#include "kvstore/replica/leadership/catch_up_pacer.h"
#include "kvstore/replica/leadership/leader_transfer.h"
#include "kvstore/replica/leadership/membership_changer.h"
#include "kvstore/replica/leadership/progress_monitor.h"
#include "kvstore/replica/leadership/quiescence.h"
#include "kvstore/replica/log_truncator.h"
#include "kvstore/replica/reads/state_reader.h"
#include "kvstore/replica/snapshot_receiver.h"
#include "kvstore/replica/state_repair.h"
#include "kvstore/replica/test_parts.h"
#include "kvstore/replica/writes/expiry_scheduler.h"
#include "kvstore/replica/writes/proposal_queue.h"

namespace troupe::replica {
namespace {

using Code = absl::StatusCode;
using raft::LogIndex;
using raft::MessageKind;

absl::Status Unexpected(const absl::Status& error) {
  ADD_FAILURE() << error;
  return error;
}

using CommandFormatTest = ReplicaPartsTest;

TEST_F(CommandFormatTest, OldCommandsKeepTheirBytes) {
  const auto entry = [](const std::string& body) { return std::string("\3\0\0\0\0\0\0\0\11", 9) + body; };
  EXPECT_EQ(Encode({"k", "v"}, 9), entry("\12\10\12\6\12\1k\22\1v"));
  EXPECT_EQ(EncodeExpired(9, {{5, "k"}}), entry("\22\5\10\5\22\1k"));
  EXPECT_EQ(EncodeContentMark(9), entry("\30\1"));
}

TEST_F(CommandFormatTest, NewFieldsCountOnlyInFormat4) {
  for (std::string command : {EncodeTarget(9, {1, {Id(1)}}), EncodeSkipRevisions(9, 1),
                              Encode({.key = "k", .add = 1, .initial_ttl_ms = 5})}) {
    const auto has_new_field = [&] {
      const LogCommand decoded = DecodeCommand(command).value();
      return decoded.requests.empty() ? !decoded.operations.empty() : decoded.requests[0].writes[0].initial_ttl_ms == 5;
    };
    EXPECT_EQ(command[0], 4);
    EXPECT_TRUE(has_new_field());
    command[0] = 3;
    EXPECT_FALSE(has_new_field());
    command[0] = kFingerprintFormat + 1;
    EXPECT_EQ(DecodeCommand(command).status().code(), Code::kDataLoss);
  }
}

TEST_F(CommandFormatTest, ASystemRowNeedsFormat5) {
  const WriteKeys request{
      .writes = {{.key = "k", .value = "v", .kind = SystemKind::kAuth}, {.key = "n", .add = 1, .initial_ttl_ms = 5}}};
  const std::string command = EncodeCommand(9, {&request});
  EXPECT_EQ(command[0], 5);
  EXPECT_EQ(DecodeCommand(command).value().requests[0].writes[0].kind, SystemKind::kAuth);
}

using ShardStateMachineTest = ReplicaPartsTest;

TEST_F(ShardStateMachineTest, IgnoresATargetWhoseEpochIsNotHigher) {
  Lead();
  Commit(EncodeTarget(0, {5, {Id(1)}}));
  Commit(EncodeTarget(0, {5, {Id(2)}}));
  Commit(EncodeTarget(0, {4, {Id(3)}}));
  EXPECT_EQ(states_.Applied(state_.id()).value()->target, (ShardTarget{5, {Id(1)}}));
}

TEST_F(ShardStateMachineTest, SkipsRevisions) {
  Lead();
  Commit(EncodeSkipRevisions(0, 1000));
  Commit(Encode({"k", "v"}));
  EXPECT_EQ(Stored("k").value().version, 1001);
}

TEST_F(ShardStateMachineTest, AnIncrementSetsItsTtlOnlyWhenItCreatesTheKey) {
  Lead();
  const WriteKey increment{.key = "k", .add = 1, .initial_ttl_ms = 1000};
  Commit(Encode(increment, 10));
  Commit(Encode(increment, 20));
  EXPECT_EQ(Stored("k"), (Record{"2", 2, 1010 + kClocksDiffer}));
  Commit(Encode(increment, 50'000));
  EXPECT_EQ(Stored("k"), (Record{"1", 3, 51'000 + kClocksDiffer}));
  Commit(Encode({"k", "7"}));
  Commit(Encode(increment));
  EXPECT_EQ(Stored("k"), (Record{"8", 5, 0}));
}

TEST_F(ShardStateMachineTest, AChecksumEntryEndsItsBatch) {
  Lead();
  raft_.Propose(EncodeContentMark(0));
  const std::vector<EntryBatch> batches = Commit(Encode({"k", "v"}));
  ASSERT_EQ(batches.size(), 2);
  EXPECT_TRUE(batches[0].takes_checksums);
  EXPECT_TRUE(batches[0].change.writes.empty());
  EXPECT_FALSE(batches[1].takes_checksums);
}

TEST_F(ShardStateMachineTest, CollectsEntriesThatAreNotUrgent) {
  Lead();
  raft_.Propose(Encode({"k", "v"}));
  Acknowledge(2);
  int ticks = 0;
  for (; ticks < 10 && !state_.ApplyNext(raft_, /*urgent=*/false).batch.has_value(); ++ticks) state_.Tick();
  EXPECT_EQ(ticks, 4);
}

TEST_F(ShardStateMachineTest, ALeaderDefersWritesForFourTicksHoweverManyFollow) {
  Lead();
  const MemoryState& stored = state_disk_->now().states.at(state_.id());
  for (int tick = 0; tick < 4; ++tick) {
    Commit(Encode({std::to_string(tick), "v"}));
    EXPECT_TRUE(stored.records.empty());
    EXPECT_TRUE(state_.defers());
    state_.Tick();
  }
  state_.ApplyNext(raft_, /*urgent=*/true);
  EXPECT_EQ(stored.records.size(), 4);
  EXPECT_EQ(stored.applied, state_.applied());
  EXPECT_FALSE(state_.defers());
}

TEST_F(ShardStateMachineTest, DoesNotDeferABatchWithAChecksumEntry) {
  Lead();
  raft_.Propose(Encode({"k", "v"}));
  Commit(EncodeContentMark(0));
  EXPECT_EQ(state_disk_->now().states.at(state_.id()).applied, state_.applied());
}

TEST_F(ShardStateMachineTest, WritesDeferredChangesBeforeItScansForARangeDelete) {
  Lead();
  Commit(Encode({"{t}k", "v"}));
  raft_.Propose(Encode({.key = "{t}", .step = {.action = TxnStep::Action::kDeletePrefix}}));
  Acknowledge(2);
  ASSERT_EQ(state_.ApplyNext(raft_, /*urgent=*/true).kind, ShardStateMachine::Step::Kind::kNeedsDiskRead);
  EXPECT_TRUE(state_disk_->now().states.at(state_.id()).records.contains("{t}k"));
}

TEST_F(ShardStateMachineTest, DecidesOnLargeValuesWithoutHoldingThem) {
  Lead();
  const std::string padded = std::string(50'000, '0') + "41", text = std::string(50'000, 'x');
  Commit(Encode({"{t}number", padded}));
  Commit(Encode({"{t}text", text}));
  const auto compare = [](std::string value, TxnStep::Relation relation) {
    return WriteKey{.key = "{t}text",
                    .condition = Condition::IfValue(std::move(value)),
                    .step = {TxnStep::Role::kCompare, {}, relation}};
  };
  const WriteKeys transaction{.writes = {compare(text.substr(0, 2000), TxnStep::Relation::kEqual),
                                         compare(text.substr(0, 2000), TxnStep::Relation::kGreater),
                                         {.key = "{t}number", .add = 1},
                                         {.key = "{t}text", .step = {.action = TxnStep::Action::kRead}}}};
  BatchReads reads;
  reads.AddRequests({&transaction, 1}, /*all_keys=*/false);
  const KeyRecords loaded = ReadBatchInput(states_, state_.id(), kRange, reads, StateStore::ReadFrom::kDisk)->records;
  for (const auto& [key, record] : loaded) EXPECT_LE(record->value.size(), 2001u) << key.key;

  const std::vector<WriteOutcome> outcomes = Commit(EncodeCommand(0, {&transaction})).at(0).outcomes.at(0).at(0);
  EXPECT_FALSE(outcomes[0].condition_held);
  EXPECT_TRUE(outcomes[1].condition_held);
  EXPECT_EQ(outcomes[3].before->value, text);
  EXPECT_EQ(Stored("{t}number")->value, "42");
}

TEST_F(ShardStateMachineTest, EntriesThatRewriteValuesShareABatchOnlyUpToALimit) {
  Lead();
  const std::string large(100'000, 'x');
  Commit(Encode({"k", large}));
  for (int i = 0; i < 20; ++i) raft_.Propose(Encode({.key = "k", .ttl_ms = 1000, .keeps_value = true}));
  const std::vector<EntryBatch> batches = CommitAndApply();
  EXPECT_EQ(batches.size(), 3u);
  EXPECT_EQ(Stored("k")->value, large);
}

class ProposalQueueTest : public ReplicaPartsTest {
 protected:
  Caller<ProposalQueue::Outcomes> Add() {
    Caller<ProposalQueue::Outcomes> caller;
    queue_.Add(OneWrite({"k", "v"}), caller.reply());
    return caller;
  }
  void Propose(bool backlogged = false) { queue_.Propose(raft_, *host_.shard_clock, now_, backlogged); }

  ProposalQueue queue_{kId};
};

TEST_F(ProposalQueueTest, WritesWaitForALeaderAndShareAnEntry) {
  const auto first = Add(), second = Add();
  Propose();
  Lead();
  Propose(/*backlogged=*/true);
  EXPECT_FALSE(queue_.has_proposed());
  Propose();
  EXPECT_EQ(raft_.log().last_index(), LogIndex(2));
  for (const EntryBatch& batch : CommitAndApply()) queue_.Complete(batch.entries, batch.outcomes);
  EXPECT_EQ(first.value().at(0).version, 1);
  EXPECT_EQ(second.value().at(0).version, 2);
  EXPECT_TRUE(queue_.empty());
}

TEST_F(ProposalQueueTest, ADeposedLeaderRejectsAProposalOnlyWhenItCannotCommit) {
  Lead();
  const auto proposed = Add();
  Propose();
  Receive(2, {.kind = MessageKind::kHeartbeat, .term = raft::Term(2)});
  const auto late = Add();
  Propose();
  EXPECT_EQ(late.code(), Code::kUnavailable);
  EXPECT_TRUE(proposed.waiting());
  queue_.Complete({std::make_shared<raft::Entry>(raft::Entry{LogIndex(2), raft::Term(2)})}, {{}});
  EXPECT_EQ(proposed.code(), Code::kUnavailable);
}

TEST_F(ProposalQueueTest, RefusesAWriteWhoseEntryCouldNotBeReplicated) {
  Caller<ProposalQueue::Outcomes> caller;
  queue_.Add(OneWrite({"k", "v", Condition::IfValue(std::string(kMaxEntryBytes, 'x'))}), caller.reply());
  EXPECT_EQ(caller.code(), Code::kInvalidArgument);
}

TEST_F(ProposalQueueTest, IsBounded) {
  for (size_t i = 0; i < kMaxWaitingWrites; ++i) ASSERT_TRUE(Add().waiting());
  EXPECT_EQ(Add().code(), Code::kResourceExhausted);
}

class ReplicaReadsTest : public ReplicaPartsTest {
 protected:
  ReplicaReadsTest() {
    on_ready_ = [this](raft::Ready& ready) { queue_.OnReady(ready); };
  }
  Caller<KeyReading> Read() {
    Caller<KeyReading> caller;
    queue_.Add(ReadKey{"k"}, caller.reply());
    return caller;
  }
  void Confirm() {
    queue_.RequestReadIndex(raft_);
    Pump();
    Receive(2, {.kind = MessageKind::kHeartbeatReply, .for_reads = true, .read_round = 1});
  }
  bool Serve() { return reader_.Serve(queue_, raft_.term(), context_, &Unexpected); }
  Caller<ScanResult> Scan(uint64_t view) {
    Caller<ScanResult> caller;
    reader_.Scan({.request = {.max_entries = 1, .max_bytes = 99}, .hold_view = true, .view = view}, caller.reply(),
                 raft_.term(), context_, &Unexpected);
    RunTasks();
    return caller;
  }

  ReadQueue queue_{kId};
  StateReader reader_{kId, kRange, host_, state_};
};

// Keeps the result of the blocking work back, as when other messages reach the actor first.
struct LateContext {
  template <typename Work, typename F>
  void RunBlocking(Work work, F callback) {
    finish = [result = work(), callback = std::move(callback)]() mutable { callback(std::move(result)); };
  }
  absl::AnyInvocable<void()> finish;
};

TEST_F(ReplicaPartsTest, AConversionStepDoesNotUndoAWriteThatIsCommittedMeanwhile) {
  Lead();
  Commit(Encode({"k", "old"}));
  LateContext context;
  Caller<ConversionProgress> step;
  RunConversionStep(states_, state_, context, step.reply());
  Commit(Encode({"k", "new"}));
  context.finish();
  CommitAndApply();
  EXPECT_TRUE(step.value().complete);
  EXPECT_EQ(Stored("k").value().value, "new");
}

TEST_F(ReplicaPartsTest, AConversionStepDoesNotWriteToAStateThatWasReplacedMeanwhile) {
  Lead();
  Commit(Encode({"k", "old"}));
  LateContext context;
  Caller<ConversionProgress> step;
  RunConversionStep(states_, state_, context, step.reply());
  const FetchedState snapshot{.state = StateId(2), .applied = {.point = At(9)}};
  ASSERT_TRUE(state_.BeginInstall(snapshot).ok());
  ASSERT_TRUE(states_.Drop(state_.FinishInstall(snapshot)).ok());
  context.finish();
  EXPECT_EQ(step.code(), absl::StatusCode::kUnavailable);
  EXPECT_TRUE(states_.States().value().empty());
  EXPECT_FALSE(state_.paused());
}

TEST_F(ReplicaReadsTest, AReadWaitsUntilItsIndexIsApplied) {
  Lead();
  raft_.Propose(Encode({"k", "v"}));
  Acknowledge(2);
  const auto read = Read();
  Confirm();
  Serve();
  EXPECT_TRUE(read.waiting());
  CommitAndApply();
  Serve();
  EXPECT_EQ(read.value().record.value().value, "v");
}

TEST_F(ReplicaReadsTest, ReadsInAFailedRoundAreRejectedAndFreeTheQueue) {
  Lead();
  const auto first = Read();
  for (size_t i = 1; i < kMaxWaitingReads; ++i) Read();
  queue_.RequestReadIndex(raft_);
  EXPECT_EQ(Read().code(), Code::kResourceExhausted);
  Receive(2, {.kind = MessageKind::kHeartbeat, .term = raft::Term(2)});
  queue_.RequestReadIndex(raft_);
  EXPECT_EQ(first.code(), Code::kUnavailable);
  EXPECT_TRUE(Read().waiting());
}

TEST_F(ReplicaReadsTest, LargeValuesTakeSeveralTurns) {
  Lead();
  Commit(Encode({"k", std::string(100'000, 'v')}));
  for (int i = 0; i < 9; ++i) Read();
  Confirm();
  EXPECT_FALSE(Serve());
  EXPECT_EQ(reader_.reads_served(), 8);
  reader_.ResetBudget();
  EXPECT_TRUE(Serve());
  EXPECT_EQ(reader_.reads_served(), 9);
}

TEST_F(ReplicaReadsTest, AQueuedLoadIsSkippedIfItsCallerHasLeft) {
  for (const bool waits_for_memory : {true, false}) {
    ReadReservation all = waits_for_memory ? host_.loads.TryReserve(size_t{1} << 40) : nullptr;
    auto [future, reply] = MakeFuture<ScanResult>(executor_, executor_.Now() + absl::Seconds(1));
    reader_.Scan({.request = {.max_entries = 1, .max_bytes = 99}}, std::move(reply), raft_.term(), context_,
                 [](const absl::Status& error) { return error; });
    simulator_.RunFor(absl::Seconds(2));
    all = nullptr;
    RunTasks();
    EXPECT_EQ(reader_.reads_served(), 0U);
    EXPECT_TRUE(reader_.idle());
  }
}

TEST_F(ReplicaReadsTest, AHeldViewIgnoresLaterWritesUntilItExpires) {
  Lead();
  Commit(Encode({"a", "old"}));
  Commit(Encode({"b", "old"}));
  const uint64_t view = Scan(0).value().view;
  Commit(Encode({"a", "new"}));
  EXPECT_EQ(Scan(view).value().entries.at(0).record.value, "old");
  reader_.Tick(now_ + absl::Seconds(61));
  EXPECT_EQ(Scan(view).code(), Code::kAborted);
  EXPECT_TRUE(reader_.idle());
}

TEST_F(ReplicaReadsTest, ASecondPinDoesNotReplaceTheView) {
  constexpr uint64_t kView = 77;
  Lead();
  for (const char* value : {"old", "new"}) {
    Commit(Encode({"a", value}));
    Caller<ScanResult> pinned;
    reader_.Pin(kView, pinned.reply(), context_, [](const absl::Status& error) { return error; });
    RunTasks();
    EXPECT_EQ(pinned.value().view, kView);
  }
  EXPECT_EQ(Scan(kView).value().entries.at(0).record.value, "old");
}

TEST_F(ReplicaPartsTest, ChecksumsCoverTheStateAtTheirIndex) {
  Lead();
  Checksums checksums(kId, kRange, states_);
  std::vector<Caller<CopyContent>> at(4);
  for (uint64_t index = 1; index <= 3; ++index) checksums.Get(LogIndex(index), LogIndex(), at[index].reply());
  checksums.Compute(state_.id(), LogIndex(1), context_, &Unexpected);
  Commit(Encode({"k", "v"}));
  checksums.Compute(state_.id(), LogIndex(2), context_, &Unexpected);
  checksums.SkipTo(LogIndex(3));
  RunTasks();
  const auto bucket = static_cast<size_t>(SlotOf("k") / kSlotsPerBucket);
  EXPECT_NE(at[1].value().buckets.at(bucket).hash, at[2].value().buckets.at(bucket).hash);
  EXPECT_EQ(at[3].code(), Code::kUnavailable);
}

TEST_F(ReplicaPartsTest, AnExpiredKeyIsProposedOnceAndNotEarly) {
  Lead();
  ExpiryScheduler expiry(host_, state_);
  expiry.OnApplied(Commit(Encode({.key = "k", .value = "v", .ttl_ms = 1000})).at(0).change.writes);
  int proposals = 0;
  const auto tick_at = [&](uint64_t clock) {
    host_.shard_clock->Follow(raft_.log(), clock, raft_.term(), now_);
    expiry.Tick(raft_, context_, [&](const absl::Status& status) { proposals += status.ok(); });
    RunTasks();
  };
  tick_at(999 + kClocksDiffer);
  EXPECT_EQ(proposals, 0);
  tick_at(1000 + kClocksDiffer);
  tick_at(1001 + kClocksDiffer);
  EXPECT_EQ(proposals, 1);
  CommitAndApply();
  EXPECT_EQ(Stored("k"), std::nullopt);
}

TEST_F(ReplicaPartsTest, TruncationReleasesTheNodesLogBudget) {
  Lead();
  {
    LogTruncator truncator(kId, host_);
    truncator.OnApplied(raft_.log().At(LogIndex(1))->bytes());
    const size_t last = Commit(Encode({"k", "v"})).at(0).bytes;
    truncator.OnApplied(last);
    truncator.Truncate(raft_, LogIndex(2), {{.match = LogIndex(1)}});
    EXPECT_EQ(raft_.log().start().index, LogIndex(1));
    EXPECT_EQ(*host_.uncut_bytes, last);
  }
  EXPECT_EQ(*host_.uncut_bytes, 0);
}

TEST_F(ReplicaPartsTest, TruncatingOnDiskKeepsTheEntriesForFollowers) {
  Lead();
  for (int i = 0; i < 2; ++i) Commit(Encode({"k", "v"}));
  const LogWrite entries{.shard = kId, .append = raft_.log().From(LogIndex(1), SIZE_MAX, SIZE_MAX)};
  ASSERT_TRUE(logs_.Write({&entries}, /*sync=*/true).ok());
  LogTruncator truncator(kId, host_);
  truncator.TruncateOnDisk(raft_.log(), LogIndex(2));
  EXPECT_EQ(raft_.log().start().index, LogIndex(0));
  truncator.Truncate(raft_, LogIndex(3), {{.match = LogIndex(1)}});
  EXPECT_EQ(raft_.log().start().index, LogIndex(1));
  RunTasks();
  EXPECT_EQ(logs_.Load(kId)->copy.start, At(2));
  EXPECT_EQ(logs_.Load(kId)->entries.size(), 1);
}

TEST_F(ReplicaPartsTest, ALogOverItsBudgetKeepsItsNewestEntriesForASnapshot) {
  Lead();
  LogTruncator truncator(kId, host_);
  truncator.OnApplied(raft_.log().At(LogIndex(1))->bytes());
  for (int i = 0; i < 4; ++i) truncator.OnApplied(Commit(Encode({"k", "v"})).at(0).bytes);
  host_.max_log_bytes = raft_.log().At(LogIndex(5))->bytes();
  truncator.Truncate(raft_, LogIndex(5), {{.needs_snapshot = true}});
  EXPECT_EQ(raft_.log().start().index, LogIndex(2));
  EXPECT_EQ(*host_.uncut_bytes, 3 * host_.max_log_bytes);
}

// Node 3 fetches a snapshot of the first entry, and a large write has overdrawn its credit.
class CatchUpPacerTest : public ReplicaPartsTest {
 protected:
  void SetUp() override {
    ReplicaPartsTest::SetUp();
    host_.catch_up.address_of = [](raft::ReplicaId id) { return std::to_string(NodeOf(id)); };
    Elect();
    Acknowledge(2);
    raft_.Applied(LogIndex(1));
    raft_.Compact(LogIndex(1));
    Receive(3, {.kind = MessageKind::kHeartbeatReply});
    pacer_.OnTransferProgress(raft_, {.receiver = "3", .index = LogIndex(1)});
    ASSERT_FALSE(pacer_.idle());
    pacer_.Spend({.ordinary = pacer_.allowance().ordinary + (1 << 20)});
  }
  int64_t CreditOfNextTick() {
    const int64_t before = pacer_.allowance().ordinary;
    pacer_.Tick(raft_, now_);
    return pacer_.allowance().ordinary - before;
  }
  bool ReportsOutrunAfter(int ticks) {
    for (int tick = 1; tick < ticks; ++tick) pacer_.Tick(raft_, now_);
    reported_ = false;
    pacer_.Tick(raft_, now_);
    return reported_;
  }
  void Write(size_t bytes) {
    raft_.Propose(Encode({"k", std::string(bytes, 'v')}));
    Acknowledge(2);
    pacer_.Spend({.ordinary = static_cast<int64_t>(bytes)});
  }
  const ReplicaHost& HostWithSmallBudget() {
    host_.max_log_bytes = kBudget / 2;
    host_.catch_up.on_outrun = [this](raft::ReplicaId) { reported_ = true; };
    return host_;
  }

  static constexpr size_t kBudget = 1 << 20;
  bool reported_ = false;
  CatchUpPacer pacer_{HostWithSmallBudget(), peers_};
};

TEST_F(CatchUpPacerTest, LeasesAndLargeWritesDoNotWaitForEachOther) {
  ProposalQueue queue(kId);
  Caller<ProposalQueue::Outcomes> set, renewal;
  queue.Add(OneWrite({"k", std::string(200 << 10, 'v')}), set.reply());
  queue.Add(OneWrite({.key = "l", .value = "v", .kind = SystemKind::kLease}), renewal.reply(), nullptr, nullptr,
            /*may_overtake=*/true);
  const WriteBytes used = queue.Propose(raft_, *host_.shard_clock, now_, /*backlogged=*/false, pacer_.allowance());
  EXPECT_EQ(used.ordinary, 0);
  EXPECT_GT(used.urgent, 0);
  queue.Add(OneWrite({.key = "m", .value = "v", .kind = SystemKind::kLease}), renewal.reply(), nullptr, nullptr,
            /*may_overtake=*/true);
  const WriteBytes later = queue.Propose(raft_, *host_.shard_clock, now_, /*backlogged=*/false, {.ordinary = 1});
  EXPECT_GT(later.ordinary, 0);
  EXPECT_EQ(later.urgent, 0);
}

TEST_F(CatchUpPacerTest, WhileItIsOffNoWriteWaitsButTheFollowerKeepsItsPinUntilItIsOutrun) {
  const auto paces = std::make_shared<std::atomic<bool>>(false);
  host_.catch_up.paces = paces;
  EXPECT_EQ(pacer_.allowance().ordinary, WriteBytes::Unlimited().ordinary);
  Write(kBudget);
  EXPECT_FALSE(ReportsOutrunAfter(1));
  EXPECT_EQ(pacer_.LimitTruncation(LogIndex(9)), LogIndex(1));
  // What was written meanwhile is no debt.
  *paces = true;
  EXPECT_GT(pacer_.allowance().ordinary, -(1 << 20));
  *paces = false;
  Write(kBudget);
  EXPECT_TRUE(ReportsOutrunAfter(1));
}

// A queue that the pacer holds back.
class PacedQueueTest : public CatchUpPacerTest {
 protected:
  static constexpr size_t kLarge = 200 << 10;

  static WriteKeys SetOf(std::string key, size_t bytes = 1) {
    return OneWrite({std::move(key), std::string(bytes, 'v')});
  }
  static WriteKeys PartOf(TxnPart::Phase phase, std::string attempt, WriteKeys steps = {}) {
    steps.part = std::make_shared<TxnPart>(TxnPart{.phase = phase, .attempt = std::move(attempt)});
    return steps;
  }
  Caller<ProposalQueue::Outcomes> Add(WriteKeys request, const WriteKeys* intent = nullptr) {
    Caller<ProposalQueue::Outcomes> caller;
    const bool may_overtake = request.part == nullptr;
    queue_.Add(std::move(request), caller.reply(), nullptr, intent, may_overtake);
    return caller;
  }
  // Returns the bytes of the writes that were proposed.
  int64_t Propose() {
    const WriteBytes used = queue_.Propose(raft_, *host_.shard_clock, now_, /*backlogged=*/false, pacer_.allowance());
    pacer_.Spend(used);
    if (queue_.paced()) pacer_.OnWritesHeld();
    Acknowledge(2);
    queue_.CheckInvariants();
    return used.ordinary + used.urgent;
  }
  bool Passes(WriteKeys request) {
    Add(std::move(request));
    return Propose() > 0;
  }

  ProposalQueue queue_{kId};
};

TEST_F(PacedQueueTest, SmallerWritesPassTheLargeOnesThatFillTheQueue) {
  while (Add(SetOf("large", kLarge)).waiting()) {
  }
  EXPECT_EQ(Propose(), 0);
  for (int i = 0; i < 10; ++i) Add(SetOf("medium", 100 << 10));
  EXPECT_LT(Propose(), 2 * (100 << 10));
  EXPECT_TRUE(Passes(SetOf("small", 4 << 10)));
  EXPECT_TRUE(Passes(SetOf("tiny")));
  EXPECT_TRUE(Passes(PartOf(TxnPart::Phase::kLock, "a", SetOf("locked"))));
}

TEST_F(PacedQueueTest, AWriteStaysBehindAHeldOneThatItDependsOn) {
  using Phase = TxnPart::Phase;
  EXPECT_FALSE(Passes(SetOf("{t}key", kLarge)));
  EXPECT_FALSE(Passes(SetOf("{t}key")));
  EXPECT_FALSE(Passes(OneWrite({.key = "{t}", .step = {.action = TxnStep::Action::kDeletePrefix}})));
  EXPECT_FALSE(Passes(SetOf("{t}other")));

  EXPECT_FALSE(Passes(OneWrite({.key = "actor", .value = std::string(kLarge, 'v'), .kind = SystemKind::kActor})));
  EXPECT_FALSE(Passes(OneWrite({.key = "barrier", .kind = SystemKind::kActor})));
  EXPECT_TRUE(Passes(OneWrite({.key = "next", .condition = Condition::IfAbsent(), .kind = SystemKind::kActor})));

  EXPECT_FALSE(Passes(PartOf(Phase::kLock, "a", SetOf("locked", kLarge))));
  const LogIndex last = raft_.log().last_index();
  Add(PartOf(Phase::kRelease, "a"));
  // This Lock may have waited for the attempt that has just ended.
  Add(PartOf(Phase::kLock, "b", SetOf("freed")));
  Propose();
  EXPECT_EQ(raft_.log().last_index(), last);
  EXPECT_TRUE(Passes(SetOf("unrelated")));
}

TEST_F(PacedQueueTest, FloodsOfSmallWritesNeitherStarveALargeOneNorOutrunTheFollower) {
  pacer_.Spend({.reserves = pacer_.allowance().reserves});
  const int64_t debt = -pacer_.allowance().ordinary;
  Add(SetOf("large", kLarge));
  int64_t earned = 0, written = 0, last = 0;
  for (int round = 0; last < static_cast<int64_t>(kLarge); ++round) {
    ASSERT_LT(round, 200);
    const int64_t before = pacer_.allowance().ordinary;
    pacer_.OnTransferProgress(raft_, {.receiver = "3", .index = LogIndex(1), .share = 1.0 / 32});
    earned += pacer_.allowance().ordinary - before;
    for (int i = 0; i < 12; ++i) Add(SetOf("tiny", 400));
    Add(SetOf("small", 7 << 10));
    Add(SetOf("medium", 9 << 10));
    written += last = Propose();
    if (last < static_cast<int64_t>(kLarge)) {
      ASSERT_LT(written, earned / 2 + (20 << 10));
    }
  }
  EXPECT_GE(earned, debt + written - last);
}

TEST_F(PacedQueueTest, AKeyspacesLargeCommitIsReturnedUnlessItOnlyRenewsLeases) {
  const auto commit = [](const Condition& condition) {
    WriteKeys request = OneWrite({.key = "h", .value = "v", .kind = SystemKind::kEtcd});
    request.writes.resize(
        2001, {.key = "l", .value = "v", .condition = condition, .kind = SystemKind::kEtcd, .stamped = true});
    return request;
  };
  Add(SetOf("large", kLarge));
  EXPECT_TRUE(Passes(commit({})));
  const auto returned = Add(commit({}));
  Propose();
  EXPECT_EQ(returned.code(), Code::kResourceExhausted);
  EXPECT_TRUE(Passes(commit(Condition::IfPresent())));
}

TEST_F(PacedQueueTest, TellsWhenARenewalHasBeenHeldForLong) {
  pacer_.Spend({.urgent = pacer_.allowance().urgent});
  EXPECT_FALSE(Passes(SetOf("large", kLarge)));
  now_ = now_ + absl::Seconds(1);
  EXPECT_FALSE(Passes(OneWrite(
      {.key = "l", .value = "v", .condition = Condition::IfPresent(), .kind = SystemKind::kLease, .stamped = true})));
  EXPECT_FALSE(queue_.DelaysRenewals(now_));
  EXPECT_TRUE(queue_.DelaysRenewals(now_ + absl::Seconds(1)));
}

TEST_F(PacedQueueTest, TheFollowerIsNamedAtEachTickAtWhichWritesAreHeld) {
  std::vector<raft::ReplicaId> named;
  host_.catch_up.on_holding_writes = [&named](raft::ReplicaId id) { named.push_back(id); };
  const auto tick = [&] {
    Propose();
    pacer_.Tick(raft_, now_);
    return std::exchange(named, {});
  };
  Add(SetOf("tiny"));
  EXPECT_TRUE(tick().empty());
  Add(SetOf("large", kLarge));
  for (int i = 0; i < 2; ++i) EXPECT_EQ(tick(), std::vector{Id(3)});
  queue_.RejectWaiting(absl::CancelledError());
  EXPECT_TRUE(tick().empty());
}

TEST_F(CatchUpPacerTest, ASlowInstallKeepsItsEntriesButSlowsNoWrites) {
  for (int tick = 0; tick < 1000; ++tick) pacer_.Tick(raft_, now_);
  EXPECT_EQ(pacer_.allowance().ordinary, WriteBytes::Unlimited().ordinary);
  EXPECT_EQ(pacer_.LimitTruncation(LogIndex(9)), LogIndex(1));
}

TEST_F(CatchUpPacerTest, AStalledPinYieldsOnlyToOneThatTakesWrites) {
  Write(kBudget * 3 / 4);
  LogPin other(*host_.catch_up.pinned, raft_.log().last_index());
  EXPECT_FALSE(ReportsOutrunAfter(300));
  EXPECT_EQ(pacer_.LimitTruncation(LogIndex(2)), LogIndex(1));
  Write(kBudget / 8);
  other.Advance(raft_.log(), LogIndex());
  EXPECT_TRUE(ReportsOutrunAfter(1));
  EXPECT_EQ(pacer_.LimitTruncation(LogIndex(2)), LogIndex(2));
}

TEST_F(CatchUpPacerTest, AnOutrunTransferIsReportedOnlyWhileWritesContinue) {
  for (int i = 0; i < 4; ++i) Write(kBudget / 2);
  EXPECT_TRUE(ReportsOutrunAfter(1));
  EXPECT_FALSE(ReportsOutrunAfter(600));
  Write(kBudget / 2);
  EXPECT_TRUE(ReportsOutrunAfter(1));
}

TEST_F(CatchUpPacerTest, ANewLeaderReportsATransferThatItsLogHasAlreadyOutrun) {
  Write(1);
  raft_.Applied(LogIndex(2));
  raft_.Compact(LogIndex(2));
  CatchUpPacer successor(host_, peers_);
  successor.OnTransferProgress(raft_, {.receiver = "3", .index = LogIndex(1)});
  successor.Spend({.ordinary = kBudget});
  successor.Tick(raft_, now_);
  EXPECT_TRUE(reported_);
}

TEST_F(CatchUpPacerTest, TheGroupStatusTellsWhoNeedsASnapshot) {
  for (const MemberStatus& member : peers_.Group(raft_, now_).members) {
    EXPECT_EQ(member.needs_snapshot, member.id == Id(3));
  }
}

TEST_F(CatchUpPacerTest, AfterItsSnapshotAFollowerGainsOnTheLeaderUntilItIsInSync) {
  for (int i = 0; i < 100; ++i) raft_.Propose(Encode({"k", "v"}));
  Acknowledge(2);
  const int64_t minimum = CreditOfNextTick();
  EXPECT_GT(minimum, 0);
  Receive(3, {.kind = MessageKind::kAppendReply, .index = LogIndex(21), .ok = true});
  EXPECT_EQ(CreditOfNextTick() - minimum, 10 * static_cast<int64_t>(raft_.log().At(LogIndex(2))->bytes()));
  EXPECT_EQ(pacer_.LimitTruncation(LogIndex(101)), LogIndex(21));
  Receive(3, {.kind = MessageKind::kAppendReply, .index = LogIndex(101), .ok = true});
  pacer_.Tick(raft_, now_);
  EXPECT_TRUE(pacer_.idle());
  EXPECT_EQ(host_.catch_up.pinned->bytes, 0);
}

TEST_F(ReplicaPartsTest, RepeatedOffersShareOneTransferWhichMayBeNewer) {
  int transfers = 0, done = 0;
  host_.fetch = [&](const FetchState&) {
    ++transfers;
    return ResolvedFuture<FetchedState>(FetchedState{StateId(2), {.point = At(12)}});
  };
  SnapshotReceiver receiver(kId, kRange, host_);
  const raft::Message offer{
      .kind = MessageKind::kSnapshot, .from = Id(2), .to = Id(1), .term = raft::Term(1), .snapshot = {At(10)}};
  for (int i = 0; i < 2; ++i) {
    receiver.OnOffer(offer, /*needed_for_quorum=*/false, raft_, context_, [&](const absl::Status&) { ++done; });
  }
  EXPECT_EQ(raft_.commit(), LogIndex());
  RunTasks();
  EXPECT_EQ(transfers, 1);
  ASSERT_EQ(done, 1);
  raft::Ready ready = raft_.TakeReady();
  ASSERT_TRUE(ready.install.has_value());
  EXPECT_EQ(receiver.TakeInstall(raft_, ready).write.begin, (Copy{Id(1), StateId(2), At(12)}));
}

TEST_F(ReplicaPartsTest, RepairAsksTheOldVotersAndThenTheTarget) {
  std::vector<uint32_t> asked;
  host_.fetch = [&](const FetchState& what) {
    asked.push_back(what.from);
    if (what.from == 2) return ResolvedFuture<FetchedState>(absl::UnavailableError("erased"));
    return ResolvedFuture<FetchedState>(FetchedState{StateId(what.from), {.point = At(what.from == 3 ? 4 : 9)}});
  };
  StateRepair repair(kId, kRange, host_);
  repair.Begin({.copy = {Id(1), StateId(1), At(5)}, .raft = {.start = At(5)}, .damage = absl::DataLossError("test")});
  int opened = 0;
  for (int tick = 0; tick < 5 && repair.active(); ++tick) {
    EXPECT_TRUE(repair.Tick({Id(1), Id(3), Id(4)}, context_, [&](auto copy) { opened += copy.damage.ok(); }).ok());
    RunTasks();
  }
  EXPECT_EQ(asked, (std::vector<uint32_t>{2, 3, 4}));
  EXPECT_EQ(opened, 1);
  EXPECT_EQ(logs_.Copies().at(kId), (Copy{Id(1), StateId(4), At(9)}));
}

TEST_F(ReplicaPartsTest, AnIdleLeaderQuiescesOnceAllFollowersHaveTheLog) {
  host_.beats = std::make_shared<Beats>(host_.clock);
  FreshnessTracker freshness(kId, host_, state_);
  Quiescence quiescence(kId, host_, peers_, freshness);
  const auto quiesces = [&](bool idle) {
    for (int i = 0; i < 30; ++i) quiescence.Tick(raft_, idle, 0, now_);
    return quiescence.quiescent();
  };
  for (const uint32_t node : {2, 3}) host_.beats->Take("c", Beats(host_.clock).Encode("c", node, now_), now_);
  Elect();
  Acknowledge(2);
  Receive(3, {.kind = MessageKind::kHeartbeatReply});
  EXPECT_FALSE(quiesces(true));
  Acknowledge(3);
  EXPECT_FALSE(quiesces(false));
  EXPECT_TRUE(quiesces(true));
  EXPECT_EQ(host_.beats->Resting(now_), std::vector<ShardId>{kId});
  quiescence.Wake(raft_);
  EXPECT_TRUE(host_.beats->Resting(now_).empty());
}

TEST_F(ReplicaPartsTest, ALeaderThatMakesNoProgressIsStalled) {
  ProgressMonitor monitor;
  const auto after = [&](int ticks, raft::LogIndex applied) {
    for (int i = 1; i < ticks; ++i) monitor.Tick(raft_, applied);
    return monitor.Tick(raft_, applied);
  };
  const raft::LogIndex applied = raft_.commit();
  EXPECT_EQ(after(100, applied), Beats::Stall::kNone);
  Elect();
  EXPECT_EQ(after(ProgressMonitor::kStallTicks - 1, applied), Beats::Stall::kNone);
  EXPECT_EQ(after(1, applied), Beats::Stall::kCommit);
  Acknowledge(2);
  EXPECT_EQ(after(1, applied), Beats::Stall::kNone);
  EXPECT_EQ(after(ProgressMonitor::kStallTicks, applied), Beats::Stall::kApply);
  EXPECT_EQ(after(100, raft_.commit()), Beats::Stall::kNone);
}

TEST_F(ReplicaPartsTest, AHeartbeatBoundsAFollowersStaleness) {
  FreshnessTracker freshness(kId, host_, state_);
  EXPECT_FALSE(freshness.Satisfies({.max_age_ms = 100}, raft_, now_));
  freshness.OnMessage(raft_, {.kind = MessageKind::kHeartbeat}, host_.clock->Now(now_), now_);
  EXPECT_TRUE(freshness.Satisfies({.max_age_ms = 100}, raft_, now_ + absl::Milliseconds(100)));
  EXPECT_FALSE(freshness.Satisfies({.max_age_ms = 100}, raft_, now_ + absl::Milliseconds(101)));
  EXPECT_FALSE(freshness.Satisfies({.min_revision = 1}, raft_, now_));
}

TEST_F(ReplicaPartsTest, ATargetIsProposedOnceAndFollowedWhenApplied) {
  MembershipChanger changer(peers_, *host_.shard_clock);
  const auto new_entries = [&] {
    const LogIndex before = raft_.log().last_index();
    for (int i = 0; i < 3; ++i) changer.Advance(raft_, state_.applied(), now_);
    return raft_.log().last_index() - before;
  };
  changer.SetWanted({.copies = {Id(2), Id(1)}, .epoch = 5});
  Elect();
  Acknowledge(2);
  EXPECT_EQ(new_entries(), 0);
  CommitAndApply();
  EXPECT_EQ(new_entries(), 1);
  CommitAndApply();
  EXPECT_EQ(MembershipChanger::SettledEpoch(raft_, state_.applied()), 0);
  changer.SetWanted({.copies = {Id(1), Id(2), Id(3)}, .epoch = 4});
  EXPECT_EQ(new_entries(), 1);
  EXPECT_EQ(raft_.configuration().voters, (std::vector{Id(1), Id(2)}));
  EXPECT_EQ(MembershipChanger::SettledEpoch(raft_, state_.applied()), 0);
  CommitAndApply();
  EXPECT_EQ(MembershipChanger::SettledEpoch(raft_, state_.applied()), 5);
  EXPECT_TRUE(changer.IsIdle(raft_, state_.applied()));
}

TEST_F(ReplicaPartsTest, AFailedTransferDoesNotBlockWritesAgainAtOnce) {
  Lead();
  LeaderTransfer transfer(kId, peers_);
  const std::vector all = {Id(1), Id(2), Id(3)}, self = {Id(1)};
  EXPECT_FALSE(transfer.IsPlanned(raft_, {all, Id(2), all}, now_));
  EXPECT_TRUE(transfer.IsPlanned(raft_, {all, Id(1), self}, now_));
  std::string blocked;
  for (int tick = 0; tick < 25; ++tick) {
    transfer.Tick(raft_, {all, Id(1), self}, now_);
    blocked += raft_.Propose(EncodeCommand(0, {})).refusal == raft::Refusal::kTransferring ? 'x' : '.';
    CommitAndApply();
    raft_.Tick();
    peers_.Tick(raft_);
  }
  EXPECT_EQ(blocked, "xxxxxxxxxx..........xxxxx");
}

TEST_F(ReplicaPartsTest, AfterAFailedTransferTheSuccessorMustHaveEveryCommittedEntry) {
  Lead();
  LeaderTransfer transfer(kId, peers_);
  const std::vector all = {Id(1), Id(2), Id(3)}, self_and_third = {Id(1), Id(3)};
  const DesiredPlacement only_second_may_lead{all, Id(1), self_and_third};
  EXPECT_EQ(peers_.SyncOf(raft_, Id(2), now_), FollowerSync::kUpToDate);
  ASSERT_EQ(raft_.Propose(EncodeCommand(0, {})).refusal, raft::Refusal::kNone);
  Acknowledge(3);
  EXPECT_EQ(peers_.SyncOf(raft_, Id(2), now_), FollowerSync::kInSync);
  EXPECT_TRUE(transfer.IsPlanned(raft_, only_second_may_lead, now_));

  transfer.TransferTo(raft_, Id(3), now_);
  EXPECT_FALSE(transfer.IsPlanned(raft_, only_second_may_lead, now_));
  Acknowledge(2);
  EXPECT_TRUE(transfer.IsPlanned(raft_, only_second_may_lead, now_));
}

}  // namespace

}  // namespace troupe::replica
