// The frames of the Raft lane: a byte for the kind, then a message of raft.proto. A frame holds the Raft messages of
// many shards, or one message about a term table.
#ifndef TROUPE_KVSTORE_REPLICA_LINKS_RAFT_FRAME_H_
#define TROUPE_KVSTORE_REPLICA_LINKS_RAFT_FRAME_H_

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/keyspace/ids.h"
#include "kvstore/raft/types.h"
#include "kvstore/replica/host/replica_host.h"
#include "kvstore/replica/host/term_table.h"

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

using TermMessage = std::variant<TermRequest, TermResponse>;
bool IsTermFrame(std::string_view frame);
std::string EncodeTermFrame(const std::string& cluster_id, const TermMessage& message);
absl::StatusOr<TermMessage> DecodeTermFrame(const std::string& cluster_id, std::string_view frame);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_LINKS_RAFT_FRAME_H_
