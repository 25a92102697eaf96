// The first Raft messages for a replica that is about to start. Nodes divide at slightly different times, and without
// these a child would wait a tick for its election, and a heartbeat for its last follower.
#ifndef TROUPE_KVSTORE_REPLICA_SPLIT_EARLY_MESSAGES_H_
#define TROUPE_KVSTORE_REPLICA_SPLIT_EARLY_MESSAGES_H_

#include <cstddef>
#include <utility>
#include <vector>

#include "kvstore/replica/host/replica_host.h"

namespace troupe {

class EarlyMessages {
 public:
  // Drops what exceeds the limit, as a network may.
  void Add(RaftMessages batch) {
    for (const raft::Message& message : batch.messages) {
      bytes_ += sizeof(message);
      for (const auto& entry : message.entries) bytes_ += entry->bytes();
    }
    batch.charge = nullptr;
    if (bytes_ <= kMaxBytes && !batch.messages.empty()) batches_.push_back(std::move(batch));
  }
  std::vector<RaftMessages> Take() { return std::exchange(batches_, {}); }

 private:
  static constexpr size_t kMaxBytes = 8 << 10;

  std::vector<RaftMessages> batches_;
  size_t bytes_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_SPLIT_EARLY_MESSAGES_H_
