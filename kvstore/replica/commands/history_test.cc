#include "kvstore/replica/commands/history.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "gmock/gmock.h"
#include "kvstore/replica/reads/change_reader.h"
#include "kvstore/replica/test_parts.h"

namespace troupe::replica {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

// As in "put a=1", with "+" if the transaction continues.
std::vector<std::string> Describe(const std::vector<KeyChange>& changes) {
  std::vector<std::string> lines;
  for (const KeyChange& change : changes) {
    const char* removal = change.type == KeyChange::Type::kExpire ? "expire " : "delete ";
    lines.push_back(change.type == KeyChange::Type::kPut ? absl::StrCat("put ", change.key, "=", change.value)
                                                         : removal + change.key);
    if (change.txn_continues) lines.back() += '+';
  }
  return lines;
}

class ShardHistoryTest : public ReplicaPartsTest {
 protected:
  void SetUp() override {
    ReplicaPartsTest::SetUp();
    Lead();
    Commit(EncodeRenewHistory(0));
    start_ = extent().last;
  }
  const HistoryExtent& extent() const { return state_.applied().history; }
  absl::StatusOr<ChangePage> Read(const ReadChanges& read) {
    return state_.history().Read(**states_.OpenView(state_.id()), read);
  }
  size_t StoredRows() {
    const ScanRequest all{.max_entries = 1000, .max_bytes = 64 << 20, .kind = SystemKind::kHistory};
    return (*states_.OpenView(state_.id()))->Scan(kRange, all)->entries.size();
  }

  uint64_t start_ = 0;
};

TEST_F(ShardHistoryTest, RecordsEveryChangeOfAKeyAndNoSystemRow) {
  Commit(Encode({.key = "a", .value = "1", .ttl_ms = 10}));
  const WriteKeys batch{.writes = {{"b", "2"}, {.key = "row", .value = "x", .kind = SystemKind::kAuth}, {"c", "3"}},
                        .all_or_none = true};
  Commit(EncodeCommand(0, {&batch}));
  Commit(Encode({.key = "b", .value = "no", .condition = Condition::IfAbsent()}));
  Commit(Encode({.key = "c"}));
  Commit(EncodeExpired(500, {{10 + kClocksDiffer, "a"}}));
  EXPECT_THAT(Describe(Read({.after = start_})->changes),
              ElementsAre("put a=1", "put b=2+", "put c=3", "delete c", "expire a"));
  EXPECT_THAT(Describe(Read({.filter = {"c", false}, .after = start_ + 3})->changes), ElementsAre("delete c"));
}

TEST_F(ShardHistoryTest, AnExpiredKeyExpiresBeforeItIsOverwritten) {
  state_.SetEarliestExpiry(0);
  Commit(Encode({.key = "a", .value = "1", .ttl_ms = 10}));
  Commit(Encode({"a", "2"}, /*clock=*/500));
  EXPECT_THAT(Describe(Read({.after = start_})->changes), ElementsAre("put a=1", "expire a", "put a=2"));
}

TEST_F(ShardHistoryTest, SoDoesOneThatTheStateHadWhenItWasOpened) {
  ASSERT_TRUE(states_.Apply(state_.id(), {.writes = {{"a", "1", /*revision=*/1, /*expires=*/10}}}).ok());
  state_.SetEarliestExpiry(10);
  Commit(Encode({"a", "2"}, /*clock=*/500));
  EXPECT_THAT(Describe(Read({.after = start_})->changes), ElementsAre("expire a", "put a=2"));
}

TEST_F(ShardHistoryTest, ARestoredKeyIsRecordedWithItsOldVersion) {
  for (int i = 0; i < 3; ++i) Commit(Encode({"a", "1"}));
  Commit(Encode({.key = "b", .value = "2", .restored_version = 1}));
  EXPECT_EQ(Read({.after = start_ + 3})->changes.at(0).version, 1U);
}

TEST_F(ShardHistoryTest, RetainsChangesForTheRetentionTimeAndThenRefusesOldPositions) {
  Commit(Encode({"a", "1"}, 1));
  Commit(Encode({"a", "2"}, kHistoryRetentionMs));
  Commit(Encode({"a", "3"}, 2 * kHistoryRetentionMs - 1));
  EXPECT_EQ(Read({.after = start_})->changes.size(), 3U);
  Commit(Encode({"a", "4"}, 2 * kHistoryRetentionMs));
  EXPECT_EQ(Read({.after = start_ + 1}).status().code(), absl::StatusCode::kOutOfRange);
  EXPECT_THAT(Describe(Read({.after = start_ + 2})->changes), ElementsAre("put a=3", "put a=4"));
  EXPECT_EQ(StoredRows(), 2U);
}

TEST_F(ShardHistoryTest, IsBoundedBySizeAndPagesEndBetweenTransactions) {
  const std::string large(1 << 20, 'x');
  const WriteKeys batch{.writes = {{"a", large}, {"b", large}}, .all_or_none = true};
  for (int i = 0; i < 11; ++i) Commit(EncodeCommand(0, {&batch}));
  EXPECT_EQ(StoredRows(), 14U);
  const ChangePage page = *Read({.after = extent().trimmed});
  EXPECT_EQ(page.changes.size(), 2U);
  EXPECT_TRUE(page.more);
}

TEST_F(ShardHistoryTest, LapsesWithoutRenewalAndOldPositionsStayInvalid) {
  Commit(Encode({"a", "1"}, kHistoryLapseMs + 1));
  const uint64_t before_the_gap = extent().last;
  Commit(Encode({"a", "2"}, kHistoryLapseMs + 2));
  EXPECT_EQ(StoredRows(), 0U);
  Commit(EncodeRenewHistory(kHistoryLapseMs + 3));
  EXPECT_EQ(Read({.after = before_the_gap}).status().code(), absl::StatusCode::kOutOfRange);
  EXPECT_EQ(Read({})->position, extent().last);
}

TEST_F(ShardHistoryTest, WhileLoadingOnlyLoadedKeysHaveChanges) {
  for (const char* key : {"p/a", "p/c", "q"}) Commit(Encode({key, "1"}));
  const ChangePage page = *Read({.filter = {"p/"}, .after = start_, .loaded_through = "p/b"});
  EXPECT_THAT(Describe(page.changes), ElementsAre("put p/a=1"));
  ASSERT_EQ(page.initial.size(), 1U);
  EXPECT_EQ(page.initial[0].key, "p/c");
  EXPECT_TRUE(page.initial_complete);
  EXPECT_THAT(Read({.filter = {"p/", false}, .loaded_through = ""})->initial, IsEmpty());
}

TEST_F(ShardHistoryTest, AMissingRowIsDataLossAndNoGap) {
  for (int i = 0; i < 3; ++i) Commit(Encode({"a", "1"}));
  const ScanRequest all{.max_entries = 9, .max_bytes = 999, .kind = SystemKind::kHistory};
  const std::string second = (*states_.OpenView(state_.id()))->Scan(kRange, all)->entries.at(1).key;
  ASSERT_TRUE(states_.Apply(state_.id(), {.writes = {{.key = second, .kind = SystemKind::kHistory}}}).ok());
  EXPECT_EQ(Read({.after = start_}).status().code(), absl::StatusCode::kDataLoss);
}

TEST_F(ShardHistoryTest, AParkedReadGetsAMatchAtOnceAndAnEmptyPageOnlyFromAQuorum) {
  ReadQueue queue(kId);
  ChangeReader reader(kId, host_, state_, queue);
  Caller<ChangePage> of_a, of_b;
  reader.Add({.filter = {"a"}, .after = start_, .wait_ms = 1000}, of_a.reply(), /*leads=*/true, now_);
  reader.Add({.filter = {"b"}, .after = start_, .wait_ms = 1000}, of_b.reply(), /*leads=*/true, now_);
  const WriteKeys batch{.writes = {{"a", "1"}, {"large", std::string(100 << 10, 'x')}}};
  reader.OnApplied(Commit(EncodeCommand(0, {&batch})).at(0).recorded, /*leads=*/true);
  EXPECT_THAT(Describe(of_a.value().changes), ElementsAre("put a=1"));

  on_ready_ = [&](raft::Ready& ready) { queue.OnReady(ready); };
  reader.OnTimer(now_ + absl::Milliseconds(999));
  EXPECT_TRUE(queue.idle());
  reader.OnTimer(now_ + absl::Seconds(1));
  queue.RequestReadIndex(raft_);
  Pump();
  EXPECT_FALSE(queue.idle());
  EXPECT_FALSE(queue.TakeReady(state_.applied_index()).has_value());
  EXPECT_TRUE(of_b.waiting());
}

TEST_F(ShardHistoryTest, AParkedReadLearnsItsPositionLongBeforeTheOldOneIsTrimmed) {
  ReadQueue queue(kId);
  ChangeReader reader(kId, host_, state_, queue);
  Caller<ChangePage> caller;
  reader.Add({.filter = {"quiet"}, .after = start_, .wait_ms = 1000}, caller.reply(), /*leads=*/true, now_);
  reader.OnApplied(Commit(Encode({"busy", std::string(1 << 20, 'x')})).at(0).recorded, /*leads=*/true);
  EXPECT_EQ(caller.value().position, start_ + 1);
}

TEST_F(ShardHistoryTest, AReadOnlyTransactionLeavesNoRow) {
  const WriteKeys read{.writes = {{.key = "a", .step = {.action = TxnStep::Action::kRead}}}, .id = {{1, 1}, 1, 1}};
  const StateChange change = Commit(EncodeCommand(0, {&read})).at(0).change;
  EXPECT_THAT(change.answers, IsEmpty());
  EXPECT_THAT(change.writes, IsEmpty());
}

WriteKey RandomStep(Random& random, bool in_transaction) {
  WriteKey step{.key = absl::StrCat("{t}", random.Next() % 2, random.Next() % 3)};
  if (in_transaction) step.step.role = static_cast<TxnStep::Role>(2 + random.Next() % 3);
  if (step.step.role == TxnStep::Role::kCompare) {
    step.condition = Condition::IfAbsent();
    return step;
  }
  switch (random.Next() % (in_transaction ? 8 : 4)) {
    case 0:
      step.ttl_ms = 50;
      [[fallthrough]];
    case 1:
      step.value = random.Next() % 2 == 0 ? "7" : "text";
      break;
    case 2:
      step.add = 1;
      break;
    case 4:
      step.step.action = TxnStep::Action::kRead;
      break;
    case 5:
      step.key.pop_back();
      step.step.action = TxnStep::Action::kDeletePrefix;
      break;
    case 6:
      step.value = "leased";
      step.lease = 1;
      break;
    case 7:
      step.lease = 1;
      step.step.action = TxnStep::Action::kReleaseLease;
      break;
    default:
      break;
  }
  return step;
}

// Replicas apply the same entries in different batches, and so have read different records beforehand.
TEST_F(ShardHistoryTest, TheStateDoesNotDependOnHowEntriesAreBatched) {
  Random random(31);
  std::vector<raft::EntryPtr> log;
  for (uint64_t index = 1; index <= 600; ++index) {
    WriteKeys request{.id = {{1, 1}, index, 1}};
    const bool is_transaction = random.Next() % 2 == 0;
    for (uint64_t i = 0; i <= random.Next() % 4; ++i) request.writes.push_back(RandomStep(random, is_transaction));
    auto entry = std::make_shared<raft::Entry>();
    entry->index = raft::LogIndex(index);
    entry->kind = raft::EntryKind::kCommand;
    entry->data = index == 100 ? EncodeRenewHistory(40 * index) : EncodeCommand(40 * index, {&request});
    log.push_back(std::move(entry));
  }
  const auto apply = [&](StateId id, ptrdiff_t entries_per_batch) {
    ShardStateMachine machine(kId, kRange, host_);
    EXPECT_TRUE(machine.Open(id, {}, {}).ok());
    std::vector<std::string> results;
    for (auto next = log.begin(); next != log.end(); next += entries_per_batch) {
      machine.Enqueue({next, next + entries_per_batch});
      while (machine.applied_index() < next[entries_per_batch - 1]->index) {
        const ShardStateMachine::Step step = machine.ApplyNext(raft_, /*urgent=*/true);
        if (!step.batch.has_value()) {
          EXPECT_TRUE(machine.OnDiskRead(machine.DiskRead()()).ok());
          continue;
        }
        for (const auto& of_entry : step.batch->outcomes) {
          for (const WriteOutcome& outcome : of_entry.empty() ? std::vector<WriteOutcome>() : of_entry.front()) {
            results.push_back(absl::StrCat(outcome.condition_held, " ", outcome.version, " ", outcome.deleted, " ",
                                           outcome.before.value_or(Record()).value));
          }
        }
      }
    }
    EXPECT_GT(machine.applied().history.last, 300U);
    const StateView::Piece rows = *(*states_.OpenView(id))->Read("", 1 << 20);
    for (const KeyRecord& row : rows.records)
      results.push_back(absl::StrCat(row.key, row.record.value, row.record.version));
    return results;
  };
  const std::vector<std::string> one_by_one = apply(StateId(2), 1);
  EXPECT_EQ(apply(StateId(3), 3), one_by_one);
  EXPECT_EQ(apply(StateId(4), 200), one_by_one);
}

}  // namespace
}  // namespace troupe::replica
