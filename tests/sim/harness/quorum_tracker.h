// Finds the moments in which a shard cannot commit without one particular node. It reads only the simulated disks, so
// it does not depend on what the nodes believe.
#ifndef TROUPE_TESTS_SIM_HARNESS_QUORUM_TRACKER_H_
#define TROUPE_TESTS_SIM_HARNESS_QUORUM_TRACKER_H_

#include <map>
#include <set>
#include <string>
#include <utility>

#include "actor/base/time.h"
#include "kvstore/storage/memory/memory_disk.h"

namespace troupe::sim {

class QuorumTracker {
 public:
  // `unavailable` has the nodes that are down, or that write nothing.
  void Look(const std::map<std::string, const MemoryDisk*>& disks, const std::set<std::string>& unavailable,
            Instant now);
  // Whether the node was a voter of the shard at some time after `since`, while the others were no quorum.
  bool WasNeeded(const std::string& node, ShardId shard, Instant since) const;
  // Whether the node's replica is behind and appends nothing, as when it waits for space or for a snapshot.
  bool IsStuck(const std::string& node, ShardId shard, Instant now) const;

 private:
  using LogsByNode = std::map<std::string, const StoredLog*>;
  struct Replica {
    raft::LogIndex last_index;
    Instant progressed;                            // when its log last grew, or was as long as any other
    Instant needed = Instant() + -absl::Hours(1);  // when the other voters were last no quorum
  };

  void LookAtShard(ShardId shard, const LogsByNode& logs, const std::set<std::string>& unavailable, Instant now);

  std::map<std::pair<std::string, ShardId>, Replica> replicas_;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_HARNESS_QUORUM_TRACKER_H_
