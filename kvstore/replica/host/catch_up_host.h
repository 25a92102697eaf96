// What a node provides to leaders whose followers catch up by snapshot (leadership/catch_up_pacer.h).
#ifndef TROUPE_KVSTORE_REPLICA_HOST_CATCH_UP_HOST_H_
#define TROUPE_KVSTORE_REPLICA_HOST_CATCH_UP_HOST_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "kvstore/raft/types.h"

namespace troupe {

// The node is sending another piece of a snapshot of this replica.
struct TransferProgress {
  std::string receiver;  // its address
  raft::LogIndex index;  // the last entry that the snapshot contains
  double share = 0;      // the piece's estimated part of all that was still to be sent
};

// Totals over the leaders of a node.
struct PinnedLogs {
  std::atomic<int64_t> bytes = 0;
  std::atomic<int64_t> followers = 0;
};

struct CatchUpHost {
  std::shared_ptr<PinnedLogs> pinned = std::make_shared<PinnedLogs>();
  // False while an operator prefers the writes to the followers. No write waits then.
  std::shared_ptr<const std::atomic<bool>> paces = std::make_shared<std::atomic<bool>>(true);
  // Empty if it is unknown.
  std::function<std::string(raft::ReplicaId)> address_of = [](raft::ReplicaId) { return std::string(); };
  // Called when writes first wait for this follower.
  std::function<void(raft::ReplicaId)> on_paced = [](raft::ReplicaId) {};
  // Called at each tick at which writes are held back for this follower.
  std::function<void(raft::ReplicaId)> on_holding_writes = [](raft::ReplicaId) {};
  // Called at each tick from when writes have outrun this follower's transfer until it is in sync or unresponsive.
  std::function<void(raft::ReplicaId)> on_outrun = [](raft::ReplicaId) {};
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_HOST_CATCH_UP_HOST_H_
