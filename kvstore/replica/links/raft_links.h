// Carries Raft messages to other nodes. All shards share one buffer for each node, so what the turns of a worker's
// batch have to say leaves as one frame.
#ifndef TROUPE_KVSTORE_REPLICA_LINKS_RAFT_LINKS_H_
#define TROUPE_KVSTORE_REPLICA_LINKS_RAFT_LINKS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "actor/base/mutex.h"
#include "actor/executor/end_of_turn.h"
#include "actor/executor/executor.h"
#include "cluster/cluster.h"
#include "cluster/transport/transport.h"
#include "kvstore/replica/host/cluster_clock.h"
#include "kvstore/replica/links/raft_frame.h"

namespace troupe {

// The name under which the node of this number is found in the registry: "node-number/2".
std::string NodeName(uint32_t node);

//   Threads: Send is called in turns on any worker.
//   Order:   the messages of one replica to another keep their order.
//   Loss:    a message is lost when its node is unknown, when kMaxWaitingBytes wait for the node, or with a connection.
//            Raft sends again what matters.
class RaftLinks final : public EndOfTurnHook, public std::enable_shared_from_this<RaftLinks> {
 public:
  static constexpr size_t kMaxFrameContent = 1 << 20;  // one message above it passes
  static constexpr size_t kMaxWaitingBytes = 16 << 20;

  // Both must outlive all turns.
  RaftLinks(Cluster& cluster, Transport& transport, std::shared_ptr<ClusterClock> clock)
      : cluster_(cluster), transport_(transport), clock_(std::move(clock)) {}

  void Send(ShardId shard, std::vector<raft::Message> messages, const ShardClock& shard_clock);
  void EndOfTurn() override;

 private:
  struct Peer {
    std::vector<ShardMessage> waiting;
    size_t bytes = 0;
    bool sending = false;  // whether a thread is about to send what waits; two at once would mix up the order
  };

  void Flush(uint32_t node, Peer& peer) TROUPE_REQUIRES(mutex_);
  void SendFrames(uint32_t node, std::vector<ShardMessage> messages);

  Cluster& cluster_;
  Transport& transport_;
  const std::shared_ptr<ClusterClock> clock_;

  Mutex mutex_;
  std::map<uint32_t, Peer> peers_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_LINKS_RAFT_LINKS_H_
