// Watches finite simulated disks for background work that takes a node below its disk reserve. Each finding begins with
// the name of its check:
//
//   background  a snapshot transfer or a split has written into the reserve
//   history     the history of watches has grown into the reserve
//
// A node measures its disk only once a second, so what users wrote in the last seconds is not held against it.
#ifndef TROUPE_TESTS_SIM_HARNESS_SPACE_CHECKER_H_
#define TROUPE_TESTS_SIM_HARNESS_SPACE_CHECKER_H_

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "actor/base/time.h"
#include "kvstore/storage/memory/memory_disk.h"
#include "server/testing/sim_machines.h"
#include "tests/sim/harness/quorum_tracker.h"

namespace troupe::sim {

class SpaceChecker {
 public:
  explicit SpaceChecker(SimMachines& machines) : machines_(machines) {}

  // To be called after each step of the simulator.
  void Look();
  // A node that is cut off counts towards no quorum. An empty name ends that.
  void SetIsolated(const std::string& node) { isolated_ = node; }
  // The first finding; empty if there is none.
  const std::string& finding() const { return finding_; }
  // The bytes that the node can write before it reaches its reserve; negative beyond that.
  int64_t SpareBytes(const std::string& node) const;
  // Zeros if the node has no replica of the shard.
  StateSize SizeOf(const std::string& node, ShardId shard) const;

 private:
  // What a replica's own state has gained in one step.
  struct Growth {
    Instant time;
    StateId state;
    uint64_t bytes = 0;
    bool is_snapshot = false;  // the history that came with a snapshot, which has had no time to be trimmed either
  };
  struct Node {
    const MemoryDisk* disk = nullptr;
    size_t changes = 0;
    bool is_full = false;       // it rejects writes
    bool is_exhausted = false;  // it has less than a quarter of its reserve, and so writes nothing
    uint64_t run = 0;
    Instant run_began;
    std::map<StateId, StateSize> sizes;
    std::set<StateId> of_replicas;
    std::set<StateId> transfers;  // all states that snapshot transfers have written
    std::deque<Growth> recent;
  };

  struct Step {
    std::vector<StateId> grown_in_background;
    bool history_grew = false;
  };

  bool MayUseReserve(const std::string& name, StateId state, int64_t spare) const;
  bool MustKeepHistory(const std::string& name, ShardId shard) const;
  void LookAt(const std::string& name, Node& node);
  // Updates `node` from its disk, and returns what has changed.
  Step Measure(Node& node) const;
  void CheckBackgroundWork(const std::string& name, const std::vector<StateId>& grown);
  void CheckHistory(const std::string& name);
  void LookAtQuorums();

  SimMachines& machines_;
  std::map<std::string, Node> nodes_;
  std::string isolated_;
  Instant exhaustion_ = Instant() + -absl::Hours(1);  // when a node was last exhausted
  QuorumTracker quorums_;
  QuorumTracker write_quorums_;        // the same, but full nodes count as unavailable too
  std::set<std::string> unavailable_;  // as last passed to `quorums_`
  Instant next_look_at_quorums_;
  std::string finding_;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_HARNESS_SPACE_CHECKER_H_
