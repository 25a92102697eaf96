#include "kvstore/replica/links/raft_links.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/storage/copy.h"

namespace troupe {
namespace {

static_assert(kMaxEntryBytes < kMaxFrameBytes, "every release must be able to receive a new entry");

// The messages on the paths of reads and writes stay small.
bool CarriesShardClock(const raft::Message& message) {
  return !message.for_reads && message.kind != raft::MessageKind::kAppend &&
         message.kind != raft::MessageKind::kAppendReply;
}

}  // namespace

std::string NodeName(uint32_t node) { return absl::StrCat("node-number/", node); }

void RaftLinks::Send(ShardId shard, std::vector<raft::Message> messages, const ShardClock& shard_clock) {
  std::optional<ClockReading> reading;
  if (std::any_of(messages.begin(), messages.end(), CarriesShardClock)) {
    reading = shard_clock.Read(cluster_.system().executor().Now());
  }
  {
    MutexLock lock(mutex_);
    for (raft::Message& message : messages) {
      Peer& peer = peers_[NodeOf(message.to)];
      if (peer.bytes > kMaxWaitingBytes) continue;
      peer.bytes += BytesOf(message);
      const bool carries = CarriesShardClock(message);
      peer.waiting.push_back({shard, std::move(message), carries ? reading : std::nullopt});
    }
  }
  cluster_.system().executor().AtEndOfTurn(shared_from_this());
}

void RaftLinks::EndOfTurn() {
  MutexLock lock(mutex_);
  for (auto& [node, peer] : peers_) Flush(node, peer);
}

void RaftLinks::Flush(uint32_t node, Peer& peer) {
  if (peer.sending) return;
  peer.sending = true;
  while (!peer.waiting.empty()) {
    peer.bytes = 0;
    std::vector<ShardMessage> messages = std::exchange(peer.waiting, {});
    MutexUnlock unlock(mutex_);
    SendFrames(node, std::move(messages));
  }
  peer.sending = false;
}

void RaftLinks::SendFrames(uint32_t node, std::vector<ShardMessage> messages) {
  const std::optional<Directory::Holder> holder = cluster_.Find(NodeName(node));
  if (!holder.has_value()) return;
  const std::string cluster_id = cluster_.self().cluster_id;
  std::vector<ShardMessage> frame;
  frame.reserve(messages.size());
  size_t bytes = 0;
  const auto send = [&] {
    // The lane is full, or the node is gone: Raft notices.
    (void)transport_.Send(holder->node.address, Lane::kRaft,
                          EncodeRaftFrame(cluster_id, clock_->Now(cluster_.system().executor().Now()), frame));
    frame.clear();
    bytes = 0;
  };
  for (ShardMessage& message : messages) {
    const size_t more = BytesOf(message.message);
    if (!frame.empty() && bytes + more > kMaxFrameContent) send();
    bytes += more;
    frame.push_back(std::move(message));
  }
  if (!frame.empty()) send();
}

}  // namespace troupe
