#include "kvstore/storage/state_sweeper.h"

#include <vector>

#include "actor/executor/deterministic_executor.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/storage/memory/memory_disk.h"

namespace troupe {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

class StateSweeperTest : public testing::Test {
 protected:
  static constexpr ShardId kShard = 7;

  void Settle() { simulator_.RunFor(absl::Milliseconds(10)); }
  StateId TakeState() {
    StateId taken;
    disk_.writer.TakeState(kShard, [&taken](StateId state) { taken = state; });
    Settle();
    return taken;
  }
  // Queues the write that makes it the replica's state.
  void Install(StateId state) {
    const Copy replica{MakeReplicaId(kFounder, 1), state, {}};
    disk_.writer.Write({.shard = kShard, .begin = replica, .hard_state = raft::HardState(), .sync = true}, [] {});
  }
  std::vector<StateId> Sweep() { return sweeper_.TakeUnowned(/*retry=*/false); }

  Simulator simulator_{1};
  DeterministicExecutor executor_{simulator_, 1};
  MemoryNodeDisk node_disk_{MemoryDisk(), executor_, Random(1), [](const absl::Status& why) { ADD_FAILURE() << why; }};
  const Disk disk_ = node_disk_.disk();
  StateSweeper sweeper_{disk_};
};

TEST_F(StateSweeperTest, AStateIsDroppedOnceAfterItsLastHoldUnlessTheDropFails) {
  StateHold first = disk_.holds->Hold(StateId(5)), second = disk_.holds->Hold(StateId(5));
  first = nullptr;
  EXPECT_THAT(Sweep(), IsEmpty());
  second = nullptr;
  EXPECT_THAT(Sweep(), ElementsAre(StateId(5)));
  sweeper_.OnDropped(StateId(5), /*succeeded=*/false);
  EXPECT_THAT(Sweep(), IsEmpty());
  EXPECT_THAT(sweeper_.TakeUnowned(/*retry=*/true), ElementsAre(StateId(5)));
  sweeper_.OnDropped(StateId(5), /*succeeded=*/true);
  EXPECT_THAT(StateSweeper(disk_).TakeUnowned(/*retry=*/true), IsEmpty());
}

TEST_F(StateSweeperTest, AnInstallWhoseReplicaHasStoppedKeepsBothStatesUntilItIsDurable) {
  const StateId previous = TakeState();
  Install(previous);
  Settle();
  StateHold of_replica = disk_.holds->Hold(previous);
  const StateId fetched = TakeState();
  StateHold of_transfer = disk_.holds->Hold(fetched);
  TakeState();  // a second transfer, so that the log does not name the first

  Install(fetched);
  of_replica = of_transfer = nullptr;
  EXPECT_THAT(Sweep(), IsEmpty());
  Settle();
  EXPECT_THAT(Sweep(), ElementsAre(previous));
}

TEST_F(StateSweeperTest, AnAbandonedTransferLosesItsNameBeforeItIsDropped) {
  const StateId abandoned = TakeState();
  disk_.holds->Hold(abandoned);
  EXPECT_THAT(Sweep(), IsEmpty());
  Settle();
  EXPECT_NE(disk_.logs.Unfinished().at(kShard), abandoned);
  EXPECT_THAT(Sweep(), ElementsAre(abandoned));
}

TEST_F(StateSweeperTest, TheStateOfAnErasedReplicaIsDroppedEvenIfItWasNeverHeld) {
  const StateId state = TakeState();
  Install(state);
  Settle();
  EXPECT_THAT(Sweep(), IsEmpty());
  disk_.writer.Write({.shard = kShard, .sync = true, .erase = true}, [] {});
  Settle();
  EXPECT_THAT(Sweep(), ElementsAre(state));
}

}  // namespace
}  // namespace troupe
