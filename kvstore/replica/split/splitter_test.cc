#include "kvstore/replica/split/splitter.h"

#include <memory>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "kvstore/replica/test_parts.h"

namespace troupe::replica {
namespace {

// The copy is complete, and the shard is not sealed.
class SplitterTest : public ReplicaPartsTest {
 protected:
  void SetUp() override {
    ReplicaPartsTest::SetUp();
    Lead();
    host_.beats = std::make_shared<Beats>(host_.clock);
    host_.splits.reserve = [this](ReserveChildStates) {
      const auto children =
          std::make_shared<std::vector<split::ChildState>>(1, split::ChildState{15, kRange, StateId(2)});
      reserved_ = children;
      return ResolvedFuture<ChildStates>(ChildStates(children));
    };
    changer_.SetWanted({.split_order = split::SplitOrder::kWanted});
    Advance();
    RunTasks();
    ASSERT_TRUE(splitter_.awaits_seal());
  }
  void Advance() {
    splitter_.Advance(raft_, context_, [this](const absl::Status&) { Advance(); });
  }
  void WriteUntilPaused() {
    for (const char* key : {"a", "b", "c", "d"}) {
      ASSERT_FALSE(state_.paused());
      const std::string value(Splitter::kMaxUnmirroredBytes / 4, 'v');
      splitter_.OnApplied(std::move(Commit(Encode({key, value})).at(0).change));
      Advance();
    }
    ASSERT_TRUE(state_.paused());
  }

  MembershipChanger changer_{peers_, *host_.shard_clock};
  Splitter splitter_{kId, host_, state_, changer_, peers_};
  std::weak_ptr<void> reserved_;
};

TEST_F(SplitterTest, ApplyingWaitsForACopyThatFallsBehind) {
  WriteUntilPaused();
  RunTasks();
  EXPECT_FALSE(state_.paused());
  EXPECT_EQ(state_disk_->now().states.at(StateId(2)).records.size(), 4);
}

TEST_F(SplitterTest, AFullDiskReleasesTheStatesOnlyAfterTheRunningWrite) {
  WriteUntilPaused();
  host_.beats->SetDisk({.room = DiskRoom::kLow});
  Advance();
  EXPECT_FALSE(reserved_.expired());
  RunTasks();
  EXPECT_TRUE(reserved_.expired());
  EXPECT_FALSE(state_.paused());
}

}  // namespace
}  // namespace troupe::replica
