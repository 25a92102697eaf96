// Watches the disks of a simulated cluster for what must never happen while replicas move. Each finding begins with the
// name of its check:
//
//   tombstone  a replica that was erased exists again
//   removal    a replica was erased although its shard has neither split nor committed its removal
//   epoch      a shard has gone back to an older target
//   promotion  a shard has fewer voters than it must keep
//   replicas   at the end, the disks do not hold equal replicas where the map says, and only there
#ifndef TROUPE_TESTS_SIM_HARNESS_MOVE_CHECKER_H_
#define TROUPE_TESTS_SIM_HARNESS_MOVE_CHECKER_H_

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kvstore/placement/cluster_map.h"
#include "kvstore/storage/memory/memory_disk.h"

namespace troupe::sim {

// The members that are in force in this log, whether or not their entry is committed.
const raft::Configuration& LastConfiguration(const StoredLog& log);

using DisksByNode = std::map<std::string, const MemoryDisk*>;

class MoveChecker {
 public:
  // To be called often. Returns the nodes that have erased a replica since the last call.
  std::vector<std::string> Look(const DisksByNode& disks);
  // From now on, a shard that has had so many voters must keep them. That holds only while no node fails.
  void RequireVoters(size_t voters) { required_voters_ = voters; }

  // The first finding; empty if there is none.
  const std::string& finding() const { return finding_; }
  size_t erased() const { return erased_.size(); }
  // Whether some shard may have no quorum without this node.
  bool NeedsNode(uint32_t node) const;

 private:
  using Replica = std::pair<ShardId, raft::ReplicaId>;

  void NoteApplied(ShardId shard, const AppliedPoint& applied);
  bool QuorumLoggedRemoval(const Replica& replica) const;
  void Report(const char* check, ShardId shard, const std::string& what);

  std::map<ShardId, AppliedPoint> newest_;
  std::map<std::string, std::set<Replica>> present_;
  std::set<Replica> erased_;
  std::map<ShardId, std::vector<raft::Configuration>> logged_;  // the last configuration of each log
  size_t required_voters_ = 0;
  std::string finding_;
};

// Compares the disks of the running nodes with a map in which nothing moves. Empty if they agree.
std::string DifferenceFromMap(const ClusterMap& map, const DisksByNode& disks);

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_HARNESS_MOVE_CHECKER_H_
