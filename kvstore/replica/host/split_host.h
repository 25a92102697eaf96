// What a replica asks of its store when its shard splits. Only the store creates replicas and drops unused states.
#ifndef TROUPE_KVSTORE_REPLICA_HOST_SPLIT_HOST_H_
#define TROUPE_KVSTORE_REPLICA_HOST_SPLIT_HOST_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "actor/message/future.h"
#include "kvstore/split/division.h"

namespace troupe {

// Two new states. When the last pointer is gone, the store drops those that have not become replicas. So whoever writes
// to them holds one, and nothing is left behind by a replica that fails or stops.
using ChildStates = std::shared_ptr<const std::vector<split::ChildState>>;

// Errors: kAlreadyExists, this node has or had both children.
struct ReserveChildStates {
  using Result = ChildStates;
  ShardId parent = 0;
};

// Creates the children from their durable states, except one that this node has or had already.
struct DivideReplica {
  ChildStates children;
  raft::ReplicaId id;
  raft::LogPoint seal;
  bool led = false;  // whether the parent leads, so that its children should
};

// Asks the replica of a shard that has split whether it still holds a view, or has other work.
struct IsReplicaInUse {
  using Result = bool;
};

struct SplitHost {
  std::function<Future<ChildStates>(ReserveChildStates)> reserve = nullptr;  // null: the replica does not divide
  std::function<Future<void>(DivideReplica)> divide = nullptr;
  std::function<void()> sealed = [] {};
  std::function<Instant()> now = [] { return Instant(); };  // for any thread; times the pieces of the copy
  uint64_t copy_rate = 64 << 20;                            // in bytes per second
  size_t import_bytes = 8 << 20;                            // as in StateDivider
  bool takes_over = false;                                  // the replica is a new child of a leader
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_HOST_SPLIT_HOST_H_
