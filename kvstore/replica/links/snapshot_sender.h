// The sending side of snapshot transfers (snapshots.h). It runs in the turns of the Snapshots actor.
//
// It announces pieces, and reads each again when the receiver requests it. So it buffers nothing, and a resumed
// transfer, which compares a hash for each piece, is pipelined too.
#ifndef TROUPE_KVSTORE_REPLICA_LINKS_SNAPSHOT_SENDER_H_
#define TROUPE_KVSTORE_REPLICA_LINKS_SNAPSHOT_SENDER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "kvstore/replica/links/snapshots.h"
#include "troupe/internal/v1/raft.pb.h"

namespace troupe {

class SnapshotSender {
 public:
  using Context = ActorContext<Snapshots>;
  using Frame = internal::v1::SnapshotFrame;

  SnapshotSender(Cluster& cluster, Transport& transport, Disk disk, SnapshotLimits limits)
      : cluster_(cluster), transport_(transport), disk_(disk), limits_(limits) {}

  void OnRequest(const std::string& peer, const Frame& request, Context& context);
  void Send(PieceToSend piece, Context& context);
  void OnPeerLost(const std::string& peer);
  void Tick(Instant now);

 private:
  class PieceReader;
  using Key = std::pair<std::string, uint32_t>;  // the receiver and the shard
  struct Transfer {
    uint64_t id = 0;
    StateId state;
    std::shared_ptr<PieceReader> reader;
    Instant used;
    // The piece for the first is being read, or waits for the rate limit.
    std::deque<Frame> requests = {};
    bool last = false;  // that piece ends the snapshot
  };

  template <typename Message>
  void TellReplica(const Key& key, Message message, Context& context) const;
  Transfer* Find(const Key& key, uint64_t id);
  void Open(const Key& key, const Frame& request, Context& context);
  void Enqueue(const Key& key, Transfer& transfer, const Frame& request, Context& context);
  void ReadNext(const Key& key, const Transfer& transfer, Context& context);
  void Refuse(const Key& key, Frame request, Duration delay, Context& context);
  void ReadFailed(const Key& key, const Frame& request, StateDamaged failure, Context& context);

  Cluster& cluster_;
  Transport& transport_;
  const Disk disk_;
  const SnapshotLimits limits_;
  Instant next_piece_;  // when the rate limit allows another piece
  std::map<Key, Transfer> transfers_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_LINKS_SNAPSHOT_SENDER_H_
