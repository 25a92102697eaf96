// The pure parts of an owner. tests/sim has their tests on whole nodes.
#include "durable/actors/activation/activation.h"

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actor/base/random.h"
#include "cluster/app/call_error.h"
#include "durable/actors/lru_table.h"
#include "durable/actors/owner/activation_table.h"
#include "durable/actors/owner/due_window.h"
#include "durable/actors/rows/journal_rows.h"
#include "gtest/gtest.h"
#include "kvstore/keyspace/slots.h"

namespace troupe::durable {
namespace {

TEST(ActorKeysTest, AllRowsOfAnActorShareItsSlotAndNameIt) {
  for (const std::string name : {"a:1", "a:}{", "a:%7b", "a:{x}%", "a:\xc3\xa9"}) {
    const ActorKeys keys(name);
    for (const std::string& key :
         {keys.Head(), keys.Inbox(1), keys.Event(2), keys.Idempotency("}{k}"), keys.Mark("b:{"), keys.Due(77)}) {
      EXPECT_EQ(SlotOf(key), SlotOf(keys.tag())) << key;
      EXPECT_EQ(ActorOfKey(key), name) << key;
    }
    EXPECT_EQ(TimeOfDueKey(keys.Due(77)), 77);
    EXPECT_EQ(SenderOfMarkKey(keys.Mark("b:}m")), "b:}m");
    EXPECT_EQ(SenderOfMarkKey(keys.Idempotency("}m")), std::nullopt);
  }
}

TEST(ActorTimeTest, ARowExpiresOnlyWhenBothClocksAgree) {
  constexpr uint64_t kShard = 10'000'000;
  const pb::ActorStamp stamp = ActorTime{5000, kShard}.Stamp();
  const Duration second = absl::Seconds(1);
  EXPECT_TRUE((ActorTime{6001, kShard + 1001}.IsOlder(stamp, second)));
  EXPECT_FALSE((ActorTime{999'000, kShard + 1000}.IsOlder(stamp, second)));
  EXPECT_FALSE((ActorTime{6000, kShard + 999'000}.IsOlder(stamp, second)));
  EXPECT_FALSE((ActorTime{999'000, kShard - 500}.IsOlder(stamp, second))) << "a new leader's clock may lag";
  EXPECT_TRUE((ActorTime{6001, 0}.IsOlder(stamp, second))) << "the stamp is of the cluster that was backed up";
}

// Rows are written and deleted while scans are in flight or fail. Each row that stays must come out once it is due.
TEST(DueWindowTest, NoRowIsMissed) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    Random random(seed);
    std::set<std::string> index;
    const auto new_row = [&] {
      return ActorKeys("a:" + std::to_string(random.Next())).Due(static_cast<int64_t>(1 + random.Below(400)));
    };
    while (index.size() < 2 * DueWindow::kMaxKeys) index.insert(new_row());
    DueWindow window;
    std::optional<std::pair<std::vector<std::string>, bool>> scan;
    for (int64_t now = 0; now < 500; ++now) {
      for (uint64_t writes = now < 300 ? random.Below(now % 50 == 7 ? 3000 : 10) : 0; writes > 0; --writes) {
        window.Insert({*index.insert(new_row()).first, /*is_row=*/true});
      }
      if (scan.has_value() && random.PerMille(600)) {
        random.PerMille(200) ? window.OnScanned({}, /*more=*/true) : window.OnScanned(scan->first, scan->second);
        scan.reset();
      }
      while (const std::optional<DueWindow::Due> due = window.Pop(now)) {
        ASSERT_LE(TimeOfDueKey(due->key), now);
        index.erase(due->key);
        window.Erase(due->key);
      }
      if (const std::optional<std::string> after = window.BeginScan()) {
        ASSERT_FALSE(scan.has_value());
        auto row = index.upper_bound(*after);
        std::vector<std::string> keys;
        while (row != index.end() && keys.size() < DueWindow::kKeysPerScan) keys.push_back(*row++);
        scan.emplace(std::move(keys), row != index.end());
      }
    }
    EXPECT_EQ(index.size(), 0) << "seed " << seed;
  }
}

TEST(LruTableTest, OnlyATableAboveItsShareIsOverBudget) {
  ActorMemory memory{.limit = 10'000};
  LruTable<int> small(memory);
  {
    LruTable<int> large(memory);
    small.Put("a", 1, 1000, Instant());
    large.Put("b", 2, 6000, Instant());
    large.Put("c", 3, 6000, Instant());
    large.Put("b", 4, 6000, Instant());
    EXPECT_TRUE(large.over_budget());
    EXPECT_FALSE(small.over_budget());
    EXPECT_EQ(large.Take(large.items().front().name), 3);
    EXPECT_FALSE(large.over_budget());
  }
  EXPECT_EQ(memory.used, small.bytes());
}

TEST(JournalRowsTest, SmallEventsShareRowsThatCannotBeMistakenForEvents) {
  google::protobuf::RepeatedPtrField<actor::v1::Event> events;
  for (const size_t bytes : {0, 1, 1, 1, 100'000, 1, 1}) {
    actor::v1::Event& event = *events.Add();
    event.set_sequence(static_cast<uint64_t>(events.size()));
    event.set_protobuf(std::string(bytes, 'x'));
  }
  std::vector<std::pair<uint64_t, bool>> rows;  // and whether each is a plain event
  std::vector<actor::v1::Event> decoded;
  for (const JournalRow& row : EncodeJournalRows(events, /*max_events_in_row=*/3)) {
    rows.emplace_back(row.last, actor::v1::Event().ParseFromString(row.value));
    ASSERT_TRUE(DecodeJournalRow(row.value, decoded));
  }
  EXPECT_EQ(rows, (std::vector<std::pair<uint64_t, bool>>{{3, false}, {4, true}, {5, true}, {7, false}}));
  ASSERT_EQ(std::ssize(decoded), events.size());
  for (int i = 0; i < events.size(); ++i) {
    EXPECT_EQ(decoded[static_cast<size_t>(i)].SerializeAsString(), events[i].SerializeAsString());
  }
  EXPECT_FALSE(DecodeJournalRow(std::string(1, '\0'), decoded));
}

class ActivationTest : public ::testing::Test {
 protected:
  static constexpr ActorTime kNow{1000, 1000};
  static constexpr uint64_t kVersion = 7;

  ActivationTest() {
    LoadedActor stored;
    stored.version = kVersion;
    stored.head.mutable_state()->set_protobuf("stored");
    EXPECT_TRUE(activation_.Load(std::move(stored)).ok());
  }

  // Its result is results_[slot].
  void Ask(uint64_t sequence, size_t slot) {
    pb::OwnerCall call;
    call.set_durable(true);
    call.mutable_call()->mutable_request_id()->set_client("client");
    call.mutable_call()->mutable_request_id()->set_sequence(sequence);
    auto [future, reply] = MakeFuture<actor::v1::Reply>();
    std::move(future).Then([this, slot](CallResult result) { results_[slot] = std::move(result); });
    activation_.Add({std::move(call), std::move(reply)});
  }

  Activation::Output Advance() {
    Activation::Output output = activation_.Advance(kNow);
    activation_.CheckInvariants(kNow);
    return output;
  }

  // Each turn stores its text, and replies with it.
  Activation::Output Finish(const std::vector<std::string>& turns) {
    pb::TurnResults results;
    for (const std::string& text : turns) {
      pb::TurnResult& turn = *results.add_results();
      turn.mutable_state()->set_protobuf(text);
      turn.mutable_outcome()->mutable_reply()->set_json(text);
    }
    activation_.OnTurns(std::move(results), kNow);
    return Advance();
  }

  std::string ReplyIn(size_t slot) const {
    return results_[slot].has_value() ? results_[slot]->value().json() : "none";
  }
  CallError::Delivery DeliveryIn(size_t slot) const { return ErrorOfCall(results_[slot].value().status()).delivery(); }

  std::vector<std::optional<CallResult>> results_{3};
  OwnerIdentity owner_;
  TypeStats stats_;
  Activation activation_{"a:1", /*durable=*/true, owner_, stats_};
};

TEST_F(ActivationTest, TurnsThatRunDuringACommitShareTheNext) {
  Ask(1, 0);
  ASSERT_TRUE(Advance().turns.has_value());
  const Activation::Output first = Finish({"one"});
  EXPECT_EQ(first.commit.value().writes.front().condition.version, kVersion);
  Ask(2, 1);
  Ask(3, 2);
  EXPECT_EQ(Advance().turns.value().turns_size(), 2);
  EXPECT_FALSE(Finish({"two", "three"}).commit.has_value());
  EXPECT_EQ(ReplyIn(0), "none");
  activation_.OnCommitted(kVersion + 5);
  EXPECT_EQ(ReplyIn(0) + ReplyIn(1), "onenone");
  EXPECT_EQ(Advance().commit.value().writes.front().condition.version, kVersion + 5);
  activation_.OnCommitted(kVersion + 6);
  EXPECT_EQ(ReplyIn(1) + ReplyIn(2), "twothree");
}

TEST_F(ActivationTest, ADuplicateInTheSameBatchGetsTheFirstReplyAndLaterTurnsRunAgain) {
  Ask(1, 0);
  Ask(1, 1);
  Ask(2, 2);
  EXPECT_EQ(Advance().turns.value().turns_size(), 3);
  const Activation::Output output = Finish({"one", "one again", "two"});
  EXPECT_EQ(output.turns.value().turns_size(), 1);
  EXPECT_EQ(output.turns->load().state().protobuf(), "one");
  activation_.OnCommitted(kVersion + 1);
  EXPECT_EQ(ReplyIn(0) + ReplyIn(1) + ReplyIn(2), "oneonenone");
}

TEST_F(ActivationTest, OnlyTheCallsOfTheCommitInFlightHaveAnUnknownOutcome) {
  Ask(1, 0);
  Advance();
  Finish({"one"});
  Ask(2, 1);
  Advance();
  Finish({"two"});
  Ask(3, 2);
  activation_.Abort(Undelivered(CallError::HOST_UNAVAILABLE, "deposed"), /*unknown=*/true);
  EXPECT_EQ(DeliveryIn(0), CallError::MAYBE_DELIVERED);
  EXPECT_FALSE(IsAfterUndoneTurn(results_[0]->status()));
  EXPECT_EQ(DeliveryIn(1), CallError::MAYBE_DELIVERED);
  EXPECT_TRUE(IsAfterUndoneTurn(results_[1]->status()));
  EXPECT_EQ(DeliveryIn(2), CallError::NOT_DELIVERED);
}

class DirectCallTest : public ::testing::Test {
 protected:
  static constexpr ActorTime kNow{1000, 1000};

  WaitingCall Ask(const std::string& text) {
    pb::OwnerCall call;
    call.mutable_call()->set_actor(name_);
    call.mutable_call()->set_json(text);
    auto [future, reply] = MakeFuture<actor::v1::Reply>();
    std::move(future).Then([this, text](const CallResult& result) { replies_ += text + (result.ok() ? "+" : "-"); });
    return {std::move(call), std::move(reply)};
  }

  pb::TurnBatch AskDirectly(const std::string& text) {
    WaitingCall& ask = table_.BeginDirect(name_)->ask = Ask(text);
    return BatchOfDirectCall(ask, table_.identity(), kNow.wall_ms);
  }

  Activation& activation() { return table_.Use(name_, /*durable=*/false).actor->activation; }

  void FinishTurn() {
    activation().CheckInvariants(kNow);
    pb::TurnResults results;
    results.add_results()->mutable_outcome()->mutable_reply();
    activation().OnTurns(std::move(results), kNow);
  }

  const std::string name_ = "a:1";
  std::string replies_;
  TypeStatsTable stats_;
  ActorMemory memory_{1 << 20};
  BacklogMemory backlog_memory_{1 << 20};
  ActivationTable table_{/*owner=*/7, OwnerSettings(), stats_, memory_, backlog_memory_};
};

TEST_F(DirectCallTest, HasTheBatchThatAnActivationWouldForm) {
  const pb::TurnBatch direct = AskDirectly("a");
  EXPECT_TRUE(table_.EndDirect(name_).has_value());
  table_.identity().last_number = 0;
  activation().Add(Ask("a"));
  EXPECT_EQ(activation().Advance(kNow).turns.value().DebugString(), direct.DebugString());
}

TEST_F(DirectCallTest, TheNextCallWaitsForIt) {
  AskDirectly("a");
  EXPECT_EQ(table_.at_work(), 1U);
  EXPECT_EQ(table_.BeginDirect(name_), nullptr);
  activation().Add(Ask("b"));
  EXPECT_FALSE(activation().Advance(kNow).turns.has_value());
  EXPECT_EQ(table_.BeginDirect(name_), nullptr);
  EXPECT_FALSE(table_.EndDirect(name_).has_value());
  FinishTurn();
  EXPECT_EQ(activation().Advance(kNow).turns.value().turns(0).call().json(), "b");
  EXPECT_EQ(replies_, "a+");
}

TEST_F(DirectCallTest, ADeposedOwnerAwaitsItsResult) {
  AskDirectly("a");
  table_.AdoptAllDirect();
  EXPECT_TRUE(table_.busy().contains(name_));
  activation().Add(Ask("b"));
  EXPECT_TRUE(activation().Advance(kNow, {.deposed = true}).withdraws);
  FinishTurn();
  activation().Advance(kNow, {.deposed = true});
  EXPECT_EQ(replies_, "a+b-");
}

TEST_F(DirectCallTest, AnActorThatMayHaveRunElsewhereGetsNone) {
  AskDirectly("a");
  activation().OnTurns(CrashError("lost"), kNow);
  table_.Retire(table_.Use(name_, /*durable=*/false).actor, Instant());
  EXPECT_EQ(table_.at_work(), 0U);
  EXPECT_EQ(table_.BeginDirect(name_), nullptr);
}

}  // namespace
}  // namespace troupe::durable
