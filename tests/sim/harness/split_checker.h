// Watches the disks of a simulated cluster for what must never happen while shards split. It derives a child's state
// without the code under test. Each finding begins with the name of its check:
//
//   seal         a shard changed after its seal, or a child has data although its parent is not sealed
//   inheritance  a child does not begin with its half of the sealed state
//   flush        a child's log names a state that a crash would lose
//   overwrite    a child was created over a replica or a tombstone
//   leftover     at the end, a disk has a retired shard, a state without an owner, or a row outside its shard
//   cleanup      after its cleanup, a child has a change of another, or a leased key without a participant row
#ifndef TROUPE_TESTS_SIM_HARNESS_SPLIT_CHECKER_H_
#define TROUPE_TESTS_SIM_HARNESS_SPLIT_CHECKER_H_

#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "kvstore/keyspace/shard_map.h"
#include "kvstore/storage/memory/memory_disk.h"

namespace troupe::sim {

class SplitChecker {
 public:
  // Any map of the cluster will do.
  explicit SplitChecker(ShardMap map) : map_(map) {}

  // Must be called at least once while a sealed state exists.
  void Look(const std::vector<const MemoryDisk*>& disks);
  // The first finding; empty if there is none.
  const std::string& finding() const { return finding_; }

 private:
  void CheckSeal(ShardId shard, const MemoryDisk& disk, const StoredLog& log);
  void CheckChild(ShardId shard, const MemoryDisk& disk, const StoredLog& log);
  void CheckNotOverwritten(ShardId shard, const MemoryDisk& disk, const StoredLog& log);
  void Report(const char* check, ShardId shard, const std::string& what);

  const ShardMap map_;
  std::map<ShardId, MemoryState> sealed_;
  // Rows are compared once for each state and applied index.
  std::set<std::tuple<const MemoryDisk*, StateId, raft::LogIndex>> compared_;
  // The term and the start of each child's durable log.
  std::map<std::pair<ShardId, raft::ReplicaId>, std::pair<raft::Term, raft::LogIndex>> reached_;
  std::string finding_;
};

// The checks "leftover" and "cleanup", for a cluster that has finished splitting to `map`. Empty if there is none.
std::string FindLeftover(const ShardMap& map, const MemoryDisk& disk);

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_HARNESS_SPLIT_CHECKER_H_
