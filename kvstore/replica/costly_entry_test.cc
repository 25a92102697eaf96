// Log entries that are applied in parts.
#include <memory>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/test_parts.h"
#include "kvstore/storage/restore.h"
#include "kvstore/storage/rows.h"

namespace troupe::replica {
namespace {

// Release 0.3 put any number of such requests into one entry.
class CostlyEntryTest : public ReplicaPartsTest {
 protected:
  static constexpr uint64_t kKeys = 30;
  static std::string ValueOf(uint64_t key) { return std::string(kMaxValueBytes, static_cast<char>('A' + key)); }

  void SetUp() override {
    ReplicaPartsTest::SetUp();
    Lead();
    for (uint64_t key = 0; key < kKeys; ++key) Commit(Encode({std::to_string(key), ValueOf(key)}));
    Commit(Encode({"small", std::string(1000, 's')}));
    const auto add = [&](WriteKey write) {
      requests_.push_back({.writes = {std::move(write)}, .id = {{1, 2}, requests_.size() + 1, 1}});
    };
    for (uint64_t i = 0; i < 2 * kKeys; ++i) {
      add({.key = std::to_string(i % kKeys), .ttl_ms = 1000 + i, .keeps_value = true});
      // Their answers together have more values than the deduplication table keeps for one entry.
      for (int twice = 0; twice < 2; ++twice) add({.key = "small", .ttl_ms = 1000, .keeps_value = true});
    }
    std::vector<const WriteKeys*> command;
    command.reserve(requests_.size());
    for (const WriteKeys& request : requests_) command.push_back(&request);
    raft_.Propose(Encode({"before", "v"}));
    raft_.Propose(EncodeCommand(0, command));
    on_ready_ = [this](raft::Ready& ready) {
      if (!ready.apply.empty()) entry_ = ready.apply.back();
    };
    Acknowledge(2);
  }

  EntryBatch ApplyPart() {
    ShardStateMachine::Step step = state_.ApplyNext(raft_, /*urgent=*/true);
    while (step.kind == ShardStateMachine::Step::Kind::kNeedsDiskRead) {
      EXPECT_TRUE(state_.OnDiskRead(state_.DiskRead()()).ok());
      step = state_.ApplyNext(raft_, /*urgent=*/true);
    }
    size_t bytes = 0;
    for (const KeyWrite& write : step.batch.value().change.writes) bytes += write.value.value().size();
    EXPECT_LE(bytes, kFullLoadBytes + kMaxValueBytes);
    return *std::move(step.batch);
  }

  void ExpectEachRequestAppliedOnce() {
    const uint64_t first_version = Stored("before")->version + 1;
    EXPECT_EQ(state_.applied().revision, first_version + requests_.size() - 1);
    EXPECT_EQ(state_.applied().point.index, entry_->index);
    EXPECT_EQ(state_.applied().partial_requests, 0U);
    for (uint64_t key = 0; key < kKeys; ++key) {
      EXPECT_TRUE(Stored(std::to_string(key))->value == ValueOf(key)) << key;
      EXPECT_EQ(Stored(std::to_string(key))->version, first_version + 3 * (kKeys + key));
    }
    const AnsweredRequests answered =
        AnsweredRequests::Restore(states_.Answers(state_.id()).value(), state_.applied()).value();
    size_t kept_bytes = 0;
    for (size_t i = 0; i < requests_.size(); ++i) {
      std::vector<WriteOutcome> outcomes;
      ASSERT_EQ(answered.Find(requests_[i].id, 0, outcomes), AnsweredRequests::Known::kAnswered) << i;
      EXPECT_EQ(outcomes.at(0).version, first_version + i);
      kept_bytes += outcomes.at(0).before->value.size();
    }
    EXPECT_EQ(kept_bytes, AnsweredRequests::kMostValueBytes / 1000 * 1000);
  }

  std::vector<WriteKeys> requests_;
  raft::EntryPtr entry_;
};

TEST_F(CostlyEntryTest, IsAppliedInParts) {
  while (ApplyPart().entries.empty()) EXPECT_EQ(state_.applied_index(), entry_->index - 1);
  ExpectEachRequestAppliedOnce();
}

TEST_F(CostlyEntryTest, ContinuesAfterARestartBetweenAnyTwoParts) {
  int restarts = 0;
  for (; ApplyPart().entries.empty(); ++restarts) {
    const std::string row = EncodeApplied(state_disk_->now().states.at(state_.id()).applied.value());
    EXPECT_EQ(row[0], 2) << "older releases read version 1";
    const StateId id = state_.id();
    std::destroy_at(&state_);
    std::construct_at(&state_, kId, kRange, host_);
    ASSERT_TRUE(state_.Open(id, DecodeApplied(row).value(), states_.Answers(id).value()).ok());
    state_.Enqueue({entry_});
  }
  EXPECT_GE(restarts, 6);
  ExpectEachRequestAppliedOnce();
  EXPECT_EQ(EncodeApplied(state_.applied())[0], 1);
}

TEST_F(CostlyEntryTest, APartialEntryIsCommittedAndMustBeInTheLog) {
  const raft::LogIndex before = entry_->index - 1;
  ApplyPart();
  const auto log_until = [&](raft::LogIndex last) {
    LogWrite write{.shard = kId};
    for (raft::LogIndex index(1); index <= last; ++index)
      write.append.push_back(raft_.log().From(index, 1, SIZE_MAX).at(0));
    EXPECT_TRUE(logs_.Write({&write}, /*sync=*/true).ok());
    return Restore(kId, logs_, states_);
  };
  EXPECT_EQ(log_until(before).status().code(), absl::StatusCode::kDataLoss);
  const RestoredCopy restored = log_until(entry_->index).value();
  EXPECT_EQ(restored.raft.applied, before);
  EXPECT_EQ(restored.raft.hard_state.commit, entry_->index);
}

}  // namespace
}  // namespace troupe::replica
