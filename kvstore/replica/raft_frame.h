// The messages of many shards between two nodes as one frame: a byte for the version, then a message of raft.proto.
#ifndef TROUPE_KVSTORE_REPLICA_RAFT_FRAME_H_
#define TROUPE_KVSTORE_REPLICA_RAFT_FRAME_H_

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/keyspace/ids.h"
#include "kvstore/raft/types.h"
#include "kvstore/replica/replica_host.h"

namespace troupe {

namespace internal::v1 {
class ShardClockReading;
}

void EncodeReading(const ClockReading& reading, internal::v1::ShardClockReading& out);
ClockReading DecodeReading(const internal::v1::ShardClockReading& reading);

struct ShardMessage {
  ShardId shard = 0;
  raft::Message message;
  std::optional<ClockReading> shard_clock;
};

// The size of a message in a frame, roughly.
size_t BytesOf(const raft::Message& message);

// `clock` is the cluster's (cluster_clock.h).
std::string EncodeRaftFrame(const std::string& cluster_id, uint64_t clock, const std::vector<ShardMessage>& messages);

struct RaftFrameContent {
  uint64_t clock = 0;
  std::map<ShardId, RaftMessages> messages = {};  // those of each shard in their order
};
// A frame that no node of this cluster has written is an error.
absl::StatusOr<RaftFrameContent> DecodeRaftFrame(const std::string& cluster_id, std::string_view frame);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_RAFT_FRAME_H_
