#include "kvstore/replica/commands/inheritance_cleanup.h"

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "gmock/gmock.h"
#include "kvstore/keyspace/lease_id.h"
#include "kvstore/replica/leadership/inheritance_cleaner.h"
#include "kvstore/replica/test_parts.h"
#include "kvstore/split/state_divider.h"
#include "kvstore/storage/rows.h"

namespace troupe::replica {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::SizeIs;

constexpr SlotRange kFirstHalf{0, kSlots / 2 - 1};
constexpr SlotRange kFirstQuarter{0, kSlots / 4 - 1};

class InheritanceCleanupTest : public ReplicaPartsTest {
 protected:
  struct Shard {
    Shard(SlotRange range, const ReplicaHost& host) : slots(range), machine(kId, range, host) {}

    SlotRange slots;
    ShardStateMachine machine;
    split::StateDivider* mirror = nullptr;
    std::vector<WriteOutcome> last_outcomes;
  };

  void SetUp() override {
    ReplicaPartsTest::SetUp();
    ASSERT_TRUE(parent_.machine.Open(NewState(), {}, {}).ok());
    Apply(parent_, {EncodeRenewHistory(0)});
  }

  StateId NewState() { return StateId(++last_state_); }
  static std::string Own(int number) { return absl::StrCat(TagWithin(kFirstQuarter), number); }
  static std::string Foreign(int number) { return absl::StrCat(TagWithin({kSlots / 2, kSlots - 1}), number); }
  static std::string Participant(uint64_t lease, SlotRange slots) {
    return absl::StrCat(kParticipantRowPrefix, TagWithin(slots), "/", FormatLeaseId(lease));
  }
  static WriteKey Guard(uint64_t lease, uint64_t version) {
    return {.key = Participant(lease, kFirstHalf),
            .condition = Condition::IfVersion(version),
            .kind = SystemKind::kLease,
            .step = {TxnStep::Role::kGuard}};
  }
  static std::shared_ptr<TxnPart> Part(TxnPart::Phase phase, TxnRefusal refusal = TxnRefusal::kNone) {
    return std::make_shared<TxnPart>(
        TxnPart{.phase = phase, .attempt = TxnAttempt{.home = kId}.Name(), .verdict = {true, refusal}});
  }

  // The entries are committed together.
  void Apply(Shard& shard, const std::vector<std::string>& commands) {
    std::vector<raft::EntryPtr> entries;
    raft::LogIndex index = shard.machine.applied_index();
    for (const std::string& command : commands) {
      auto entry = std::make_shared<raft::Entry>();
      entry->index = ++index;
      entry->kind = raft::EntryKind::kCommand;
      entry->data = command;
      entries.push_back(std::move(entry));
    }
    shard.machine.Enqueue(std::move(entries));
    while (shard.machine.applied_index() < index) {
      ShardStateMachine::Step step = shard.machine.ApplyNext(raft_, /*urgent=*/true);
      if (!step.batch.has_value()) {
        ASSERT_EQ(step.kind, ShardStateMachine::Step::Kind::kNeedsDiskRead);
        ASSERT_TRUE(shard.machine.OnDiskRead(shard.machine.DiskRead()()).ok());
        continue;
      }
      if (!step.batch->outcomes.back().empty()) shard.last_outcomes = step.batch->outcomes.back().back();
      if (shard.mirror != nullptr) shard.mirror->queue().Add(std::move(step.batch->change));
    }
  }
  WriteOutcome Write(Shard& shard, const WriteKeys& request) {
    Apply(shard, {EncodeCommand(0, {&request})});
    return shard.last_outcomes.at(0);
  }
  // Returns the version of the participant row.
  uint64_t Join(Shard& shard, uint64_t lease) {
    return Write(shard, OneWrite({.key = Participant(lease, shard.slots), .value = "c", .kind = SystemKind::kLease}))
        .version;
  }
  void WriteRandomChanges(int requests) {
    Random random(5);
    for (int i = 0; i < requests; ++i) {
      WriteKeys request{.all_or_none = true};
      for (uint64_t k = random.Below(4); k < 4; ++k) request.writes.push_back({absl::StrCat(random.Next()), "v"});
      Write(parent_, request);
    }
  }

  split::StateDivider DividerOf(const Shard& parent, SlotRange slots) {
    return {states_, parent.machine.id(), parent.machine.applied().revision, states_, {{kId, slots, NewState()}}};
  }
  Shard& FinishChild(const Shard& parent, SlotRange slots, split::StateDivider& divider) {
    for (bool last = false; !last;) last = divider.CopyPiece(1 << 20).value().last;
    EXPECT_TRUE(divider.Finish(parent.machine.applied(), {}).ok());
    return Load(StateId(last_state_), slots);
  }
  Shard& Split(const Shard& parent, SlotRange slots) {
    split::StateDivider divider = DividerOf(parent, slots);
    return FinishChild(parent, slots, divider);
  }
  Shard& Load(StateId state, SlotRange slots) {
    Shard& shard = children_.emplace_back(slots, host_);
    const std::string row = EncodeApplied(states_.Applied(state).value().value());
    EXPECT_TRUE(shard.machine.Open(state, DecodeApplied(row).value(), {}).ok());
    return shard;
  }
  void Step(Shard& shard) { Apply(shard, {EncodeCleanInheritance(0)}); }
  // Returns the number of steps.
  int Clean(Shard& shard) {
    int steps = 0;
    for (; NeedsCleanup(shard.machine.applied()) && steps < 100; ++steps) Step(shard);
    EXPECT_TRUE(shard.machine.applied().cleanup.done);
    return steps;
  }

  std::vector<std::string> Rows(const Shard& shard, SystemKind kind) {
    const ScanRequest all{.max_entries = 100'000, .max_bytes = 64 << 20, .kind = kind};
    const ScanResult rows = states_.OpenView(shard.machine.id()).value()->Scan(shard.slots, all).value();
    std::vector<std::string> keys;
    keys.reserve(rows.entries.size());
    for (const KeyRecord& row : rows.entries) keys.push_back(row.key);
    return keys;
  }
  absl::StatusOr<ChangePage> Read(const Shard& shard, uint64_t after) {
    return shard.machine.history().Read(*states_.OpenView(shard.machine.id()).value(), {.after = after});
  }
  void Lose(const Shard& shard, const std::string& row) {
    ASSERT_TRUE(states_.Apply(shard.machine.id(), {.writes = {{.key = row, .kind = SystemKind::kHistory}}}).ok());
  }

  uint64_t last_state_ = 1;
  Shard parent_{kRange, host_};
  std::list<Shard> children_;
};

TEST_F(InheritanceCleanupTest, EveryCursorReadsTheSameChangesFromFewerRows) {
  WriteRandomChanges(60);
  const Shard& uncleaned = Split(Split(parent_, kFirstHalf), kFirstQuarter);
  Shard& child = Split(parent_, kFirstHalf);
  Clean(child);
  Shard& grandchild = Split(child, kFirstQuarter);
  Clean(grandchild);
  const uint64_t last = parent_.machine.applied().history.last;
  for (uint64_t after = 1; after <= last; ++after) {
    const ChangePage page = Read(grandchild, after).value();
    EXPECT_EQ(page.changes, Read(uncleaned, after).value().changes) << after;
    EXPECT_EQ(page.position, last);
  }
  EXPECT_LE(Rows(grandchild, SystemKind::kHistory).size(), 2 * Read(grandchild, 1).value().changes.size() + 1);
}

TEST_F(InheritanceCleanupTest, PagesStillEndExactlyBetweenTransactions) {
  const std::string large(600 << 10, 'x');
  for (int i = 0; i < 3; ++i) {
    Write(parent_, {.writes = {{Foreign(0), ""}, {Own(0), large}, {Foreign(1), ""}, {Own(1), ""}, {Foreign(2), ""}},
                    .all_or_none = true});
  }
  Shard& child = Split(parent_, kFirstHalf);
  Clean(child);
  ChangePage page{.position = 1};
  for (int i = 0; i < 3; ++i) {
    page = Read(child, page.position).value();
    ASSERT_THAT(page.changes, SizeIs(2));
    EXPECT_EQ(page.changes[0].key, Own(0));
  }
  EXPECT_FALSE(page.more);
}

TEST_F(InheritanceCleanupTest, TheLossOfAnyRowIsDetectedBeforeAndAfterTheCleanup) {
  for (const std::string& key : {Foreign(0), Foreign(1), Foreign(2), Own(0), Own(1), Foreign(3), Foreign(4)}) {
    Write(parent_, OneWrite({key, "v"}));
  }
  for (size_t lost = 0; lost < 7; ++lost) {
    Shard& child = Split(parent_, kFirstHalf);
    Lose(child, Rows(child, SystemKind::kHistory).at(lost));
    Clean(child);
    EXPECT_EQ(Read(child, 1).status().code(), absl::StatusCode::kDataLoss) << lost;
  }
  for (size_t lost = 0; lost < 4; ++lost) {
    Shard& child = Split(parent_, kFirstHalf);
    Clean(child);
    ASSERT_THAT(Rows(child, SystemKind::kHistory), SizeIs(4));
    Lose(child, Rows(child, SystemKind::kHistory).at(lost));
    EXPECT_EQ(Read(child, 1).status().code(), absl::StatusCode::kDataLoss) << lost;
  }
}

TEST_F(InheritanceCleanupTest, ATrimMayFallWithinAGapAndNoStepBringsRowsBack) {
  for (int i = 0; i < 5; ++i) Write(parent_, OneWrite({i == 4 ? Own(i) : Foreign(i), "v"}));
  Shard& child = Split(parent_, kFirstHalf);
  Apply(child, {EncodeCleanInheritance(0), EncodeTrimHistory(0, 3)});
  EXPECT_EQ(Read(child, 2).status().code(), absl::StatusCode::kOutOfRange);
  EXPECT_THAT(Read(child, 3).value().changes, SizeIs(1));

  Shard& trimmed_first = Split(parent_, kFirstHalf);
  Apply(trimmed_first, {EncodeTrimHistory(0, 5), EncodeCleanInheritance(0)});
  EXPECT_THAT(Rows(trimmed_first, SystemKind::kHistory), SizeIs(1));

  Shard& lapsed = Split(parent_, kFirstHalf);
  Apply(lapsed, {EncodeCommand(kHistoryLapseMs + 1, {}), EncodeCleanInheritance(0)});
  EXPECT_THAT(Rows(lapsed, SystemKind::kHistory), IsEmpty());
  EXPECT_TRUE(lapsed.machine.applied().cleanup.done);
}

TEST_F(InheritanceCleanupTest, BoundedStepsContinueAfterEachRestart) {
  WriteRandomChanges(2000);
  for (uint64_t lease = 1; lease <= 2 * CleanupStep::kMaxLeases + 1; ++lease) Join(parent_, lease);
  Shard& steady = Split(parent_, kFirstHalf);
  EXPECT_EQ(Clean(steady), 5) << "three for the history and three for the leases, of which one is for both";
  Shard* restarted = &Split(parent_, kFirstHalf);
  for (int step = 0; step < 5; ++step) {
    Step(*restarted);
    restarted = &Load(restarted->machine.id(), kFirstHalf);
  }
  EXPECT_EQ(restarted->machine.applied(), steady.machine.applied());
  EXPECT_EQ(Rows(*restarted, SystemKind::kHistory), Rows(steady, SystemKind::kHistory));
  EXPECT_THAT(Rows(*restarted, SystemKind::kLease), IsEmpty());
}

TEST_F(InheritanceCleanupTest, AFurtherSplitMirrorsTheSteps) {
  WriteRandomChanges(2000);
  Join(parent_, 1);
  Shard& child = Split(parent_, kFirstHalf);
  split::StateDivider divider = DividerOf(child, kFirstQuarter);
  child.mirror = &divider;
  while (NeedsCleanup(child.machine.applied())) {
    ASSERT_FALSE(divider.CopyPiece(30'000).value().last);
    Step(child);
  }
  const Shard& mirrored = FinishChild(child, kFirstQuarter, divider);
  const Shard& copied_later = Split(child, kFirstQuarter);
  EXPECT_EQ(Rows(mirrored, SystemKind::kHistory), Rows(copied_later, SystemKind::kHistory));
  EXPECT_EQ(Read(mirrored, 1).value().changes, Read(copied_later, 1).value().changes);
  EXPECT_THAT(Rows(mirrored, SystemKind::kLease), IsEmpty());
  EXPECT_EQ(mirrored.machine.applied().cleanup, CleanupProgress());
}

TEST_F(InheritanceCleanupTest, OnlyALeaseWithAKeyInTheChildKeepsItsRow) {
  for (uint64_t lease = 1; lease <= 4; ++lease) Join(parent_, lease);
  Write(parent_, OneWrite({.key = Foreign(1), .value = "", .lease = 1}));
  Shard& child = Split(parent_, kFirstHalf);
  // An overwrite may leave the key in the expiry index. Of lease 2, only the last key is still attached.
  for (int i = 10; i < 20; ++i) Write(child, OneWrite({.key = Own(i), .value = "", .lease = i == 10 ? 3U : 2U}));
  child.machine.SetEarliestExpiry(0);
  for (int i = 10; i < 19; ++i) Write(child, OneWrite({Own(i), "detached"}));
  ASSERT_THAT(states_.Expiries(child.machine.id(), ExpiresWithLease(3), 9).value(), SizeIs(1));
  Apply(child, {Encode({.key = Own(4), .value = "", .lease = 4}), EncodeCleanInheritance(0)});
  EXPECT_THAT(Rows(child, SystemKind::kLease), ElementsAre(Participant(2, kFirstHalf), Participant(4, kFirstHalf)));
  EXPECT_THAT(states_.ExpiriesBetween(child.machine.id(), ExpiresWithLease(3), ExpiresWithLease(3), 9).value(),
              IsEmpty());
}

TEST_F(InheritanceCleanupTest, AnOutdatedGuardAttachesNothingAndLeavesTheRequestIdUnused) {
  const uint64_t version = Join(parent_, 1);
  Shard& child = Split(parent_, kFirstHalf);
  WriteKeys attach{.writes = {{.key = Own(0), .value = "", .lease = 1}, Guard(1, version)}, .id = {{1, 1}, 1, 1}};
  Apply(child, {EncodeCleanInheritance(0), EncodeCommand(0, {&attach})});
  EXPECT_EQ(child.last_outcomes.at(0).refusal, TxnRefusal::kGuardOutdated);

  WriteKeys lock = attach;
  lock.part = Part(TxnPart::Phase::kLock);
  EXPECT_EQ(Write(child, lock).refusal, TxnRefusal::kGuardOutdated);
  Write(child, {.part = Part(TxnPart::Phase::kFinish, TxnRefusal::kGuardOutdated)});
  EXPECT_THAT(Rows(child, SystemKind::kNone), IsEmpty());

  const uint64_t joined_again = Join(child, 1);
  EXPECT_EQ(Write(child, attach).refusal, TxnRefusal::kGuardOutdated);
  attach.writes.back() = Guard(1, joined_again);
  EXPECT_NE(Write(child, attach).version, 0U);

  attach.id.sequence = 2;
  attach.writes.back() = Guard(1, UINT64_MAX);
  EXPECT_EQ(Write(child, attach).refusal, TxnRefusal::kGuardFailed);
  EXPECT_TRUE(child.machine.HasAnswered(attach.id));
}

TEST_F(InheritanceCleanupTest, ARowThatATransactionHasLockedStays) {
  const uint64_t version = Join(parent_, 1);
  Shard& child = Split(parent_, kFirstHalf);
  Write(child,
        {.writes = {{.key = Own(0), .value = "", .lease = 1}, Guard(1, version)}, .part = Part(TxnPart::Phase::kLock)});
  Clean(child);
  EXPECT_NE(Write(child, {.part = Part(TxnPart::Phase::kFinish)}).version, 0U);
  EXPECT_THAT(Rows(child, SystemKind::kLease), SizeIs(1));
}

TEST_F(InheritanceCleanupTest, ALeaderProposesOneStepAtATime) {
  Lead();
  InheritanceCleaner cleaner(host_);
  AppliedPoint child = state_.applied();
  child.shard = kId;
  EXPECT_FALSE(cleaner.Tick(raft_, state_.applied(), now_)) << "a founding shard has inherited nothing";
  EXPECT_TRUE(cleaner.Tick(raft_, child, now_));
  EXPECT_FALSE(cleaner.Tick(raft_, child, now_));
  child.point.index = raft_.log().last_index();
  EXPECT_TRUE(cleaner.Tick(raft_, child, now_));
  child.point.index = raft_.log().last_index();
  child.cleanup.done = true;
  EXPECT_FALSE(cleaner.Tick(raft_, child, now_));
}

}  // namespace
}  // namespace troupe::replica
