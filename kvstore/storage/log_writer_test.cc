#include "kvstore/storage/log_writer.h"

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/executor/deterministic_executor.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/storage/memory/memory_log_store.h"

namespace troupe {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

// Notes each round as "0:1-2 1:h sync": shard 0's entries 1 and 2, and a hard state of shard 1.
class NotingStore final : public LogStore {
 public:
  absl::Status Write(const std::vector<const LogWrite*>& writes, bool sync) override {
    std::string round;
    for (const LogWrite* write : writes) {
      absl::StrAppend(&round, write->shard, ":");
      if (write->hard_state) round += "h";
      if (write->take_state) absl::StrAppend(&round, "s", write->take_state->value());
      if (!write->append.empty()) {
        absl::StrAppend(&round, write->append.front()->index.value(), "-", write->append.back()->index.value());
      }
      round += " ";
    }
    during_write();
    rounds.push_back(round + (sync ? "sync" : "no sync"));
    return answer;
  }
  std::map<ShardId, Copy> Copies() const override { return {}; }
  StateId highest_state() const override { return StateId(4); }
  absl::StatusOr<StoredLog> Load(ShardId) override { return StoredLog(); }
  std::map<ShardId, StateId> Unfinished() const override { return {}; }
  absl::Status CheckFiles() override { return absl::OkStatus(); }
  absl::Status GiveUp() override { return absl::OkStatus(); }
  uint64_t clock() const override { return 0; }
  absl::Status KeepClock(uint64_t) override { return absl::OkStatus(); }

  std::vector<std::string> rounds;
  absl::Status answer;
  std::function<void()> during_write = [] {};
};

class LogWriterTest : public testing::Test {
 protected:
  void Write(LogWrite write, const std::string& name) {
    writer_.Write(std::move(write), [this, name] { done_.push_back(name); });
  }

  // Lets the disk do one round.
  void RunRound() {
    ASSERT_EQ(disk_.size(), 1) << "one round at a time";
    absl::AnyInvocable<void()> round = std::move(disk_.front());
    disk_.clear();
    round();
  }

  static LogWrite Entries(ShardId shard, uint64_t first, uint64_t last, size_t bytes = 1) {
    LogWrite write{.shard = shard, .sync = true};
    for (uint64_t index = first; index <= last; ++index) {
      write.append.push_back(
          std::make_shared<raft::Entry>(raft::Entry{.index = raft::LogIndex(index), .data = std::string(bytes, 'x')}));
    }
    return write;
  }
  static LogWrite Vote(ShardId shard) { return {.shard = shard, .hard_state = raft::HardState(), .sync = true}; }

  Simulator simulator_{1};
  DeterministicExecutor executor_{simulator_, 1};
  NotingStore store_;
  std::vector<absl::AnyInvocable<void()>> disk_;
  std::vector<std::string> exits_;
  std::vector<std::string> done_;
  LogWriter writer_{store_, executor_, [this](absl::AnyInvocable<void()> work) { disk_.push_back(std::move(work)); },
                    [this](const absl::Status& reason) { exits_.emplace_back(reason.message()); }};
};

TEST_F(LogWriterTest, WhatComesDuringARoundSharesTheNext) {
  Write(Entries(0, 1, 1), "a");
  RunRound();
  Write(Entries(0, 2, 2), "b");
  Write(Entries(1, 1, 1), "c");
  Write(Entries(0, 3, 4), "d");
  EXPECT_THAT(done_, ElementsAre("a"));
  RunRound();
  EXPECT_THAT(done_, ElementsAre("a", "b", "c", "d"));
  EXPECT_THAT(store_.rounds, ElementsAre("0:1-1 sync", "0:2-2 1:1-1 0:3-4 sync"));
  EXPECT_THAT(disk_, IsEmpty());
  EXPECT_EQ(writer_.queued_bytes(), 0);
}

// An answer to "is this durable?" must not overtake an earlier write of the same shard.
TEST_F(LogWriterTest, AWriteWithoutContentKeepsItsPlace) {
  Write({.shard = 0}, "at once");
  EXPECT_THAT(done_, ElementsAre("at once"));
  Write(Entries(0, 1, 1), "entry");
  Write({.shard = 0}, "after it");
  Write({.shard = 1}, "another shard's");
  EXPECT_THAT(done_, ElementsAre("at once", "another shard's"));
  RunRound();
  EXPECT_THAT(done_, ElementsAre("at once", "another shard's", "entry", "after it"));
  EXPECT_THAT(store_.rounds, ElementsAre("0:1-1 sync"));
}

TEST_F(LogWriterTest, ElectionsDoNotWaitBehindValues) {
  Write(Entries(0, 1, 1, LogWriter::kMaxRoundBytes), "large");
  Write(Entries(1, 1, 1, LogWriter::kMaxRoundBytes), "as large");
  Write(Vote(1), "its shard's vote");
  Write(Vote(2), "a vote");
  RunRound();
  EXPECT_THAT(done_, ElementsAre("large", "a vote"));
  RunRound();
  EXPECT_THAT(done_, ElementsAre("large", "a vote", "as large", "its shard's vote"));
}

TEST_F(LogWriterTest, ARoundIsSyncedOnlyIfSomebodyReliesOnIt) {
  Write({.shard = 0, .compact = raft::LogPoint()}, "compaction");
  RunRound();
  EXPECT_THAT(store_.rounds, ElementsAre("0: no sync"));
}

TEST_F(LogWriterTest, EachStateGetsANumberOfItsOwn) {
  std::vector<uint64_t> numbers;
  for (ShardId shard : {0, 1}) {
    writer_.TakeState(shard, [&numbers](StateId state) { numbers.push_back(state.value()); });
  }
  EXPECT_THAT(numbers, IsEmpty()) << "not before the disk knows";
  RunRound();
  EXPECT_THAT(numbers, ElementsAre(5, 6));
  EXPECT_THAT(store_.rounds, ElementsAre("0:s5 1:s6 sync"));
}

TEST_F(LogWriterTest, AFailedWriteEndsTheProcessAndIsNotCalledBack) {
  store_.answer = absl::InternalError("no such disk");
  Write(Entries(0, 1, 1), "a");
  RunRound();
  Write(Entries(0, 2, 2), "b");
  EXPECT_THAT(exits_, ElementsAre("no such disk"));
  EXPECT_THAT(done_, IsEmpty());
  EXPECT_THAT(disk_, IsEmpty()) << "nothing is written any more";
}

// The store that the writer has here hangs in its Write, while the time of the others goes on.
TEST(HangingDiskTest, EndsTheProcessAfterThirtySeconds) {
  struct HangingStore final : public LogStore {
    explicit HangingStore(Simulator& s) : simulator(s) {}
    absl::Status Write(const std::vector<const LogWrite*>&, bool) override {
      simulator.RunFor(hangs);
      return absl::OkStatus();
    }
    std::map<ShardId, Copy> Copies() const override { return {}; }
    StateId highest_state() const override { return {}; }
    absl::StatusOr<StoredLog> Load(ShardId) override { return StoredLog(); }
    std::map<ShardId, StateId> Unfinished() const override { return {}; }
    absl::Status CheckFiles() override { return absl::OkStatus(); }
    absl::Status GiveUp() override { return absl::OkStatus(); }
    uint64_t clock() const override { return 0; }
    absl::Status KeepClock(uint64_t) override { return absl::OkStatus(); }
    Simulator& simulator;
    Duration hangs;
  };
  Simulator simulator(1);
  DeterministicExecutor executor(simulator, 1);
  HangingStore store(simulator);
  std::vector<std::string> exits;
  LogWriter writer(
      store, executor, [](absl::AnyInvocable<void()> work) { work(); },
      [&exits](const absl::Status& reason) { exits.emplace_back(reason.message()); });
  for (int round = 0; round < 10; ++round) {
    store.hangs = absl::Seconds(29);
    writer.Write({.hard_state = raft::HardState(), .sync = true}, [] {});
  }
  EXPECT_THAT(exits, IsEmpty()) << "slow, but alive";
  store.hangs = absl::Seconds(32);
  writer.Write({.hard_state = raft::HardState(), .sync = true}, [] {});
  EXPECT_THAT(exits, ElementsAre("the disk has not finished a write to the log for 30s"));
}

TEST_F(LogWriterTest, OneStalledSyncDoesNotChangeTheLatency) {
  const auto sync_in = [this](Duration latency) {
    Write(Vote(0), "vote");
    simulator_.RunFor(latency);
    RunRound();
  };
  sync_in(absl::Seconds(1));
  EXPECT_EQ(writer_.round_micros(), 0) << "too few samples";
  for (int i = 0; i < 10; ++i) sync_in(absl::Milliseconds(1));
  EXPECT_EQ(writer_.round_micros(), 1000);
  sync_in(absl::Seconds(1));
  EXPECT_EQ(writer_.round_micros(), 1000);
  for (int i = 0; i < 8; ++i) sync_in(absl::Milliseconds(40));
  EXPECT_EQ(writer_.round_micros(), 40'000);
}

TEST_F(LogWriterTest, TheWaitForAProcessorIsNotTheLatencyOfTheDisk) {
  store_.during_write = [this] { simulator_.RunFor(absl::Milliseconds(1)); };
  for (int i = 0; i < 10; ++i) {
    Write(Vote(0), "vote");
    simulator_.RunFor(absl::Milliseconds(20));
    RunRound();
  }
  EXPECT_EQ(writer_.round_micros(), 1000);
}

TEST_F(LogWriterTest, AProbeSyncsOnlyWhenTheDiskIsIdle) {
  Write(Vote(1), "vote");
  writer_.Probe();
  RunRound();
  writer_.Probe();
  RunRound();
  EXPECT_THAT(store_.rounds, ElementsAre("1:h sync", "0:s0 sync"));
}

}  // namespace
}  // namespace troupe
