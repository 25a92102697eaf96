// Copies states of shards between nodes, for replicas whose leader has cut its log already. Each node has one such
// actor, which gives and takes.
//
// A state is pulled in pieces, on the bulk lane. The giving node holds a view of it as it was at the first question.
// The taking node writes under a state number of its own, which nobody reads before the replica makes that state its
// own.
//
// Each piece announces where further ones begin, as far ahead as the memory of both nodes allows, so the receiver can
// request many at once.
//
// When either node ends in the midst of this, what has come stays. The next fetch goes on with it: for each piece the
// taking node gives the hash of what it has there, and pieces that are still the same are not sent again.
//
// Read next: snapshot_fetcher.h, piece_window.h and snapshot_sender.h.
#ifndef TROUPE_KVSTORE_REPLICA_LINKS_SNAPSHOTS_H_
#define TROUPE_KVSTORE_REPLICA_LINKS_SNAPSHOTS_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "actor/actor.h"
#include "actor/base/random.h"
#include "cluster/cluster.h"
#include "cluster/transport/transport.h"
#include "kvstore/replica/host/replica_host.h"
#include "kvstore/storage/disk.h"

namespace troupe {

class SnapshotFetcher;
class SnapshotSender;

struct SnapshotFrameIn {
  std::string peer;
  std::string frame;
};
struct SnapshotTick {};
// The shard's replica is about to be erased. The answer comes when no transfer writes to a state of the shard any more.
struct CancelFetch {
  ShardId shard = 0;
};
// A piece whose time has come.
struct PieceToSend {
  std::string peer;
  uint32_t shard = 0;
  std::string frame;
  std::weak_ptr<void> reader = {};  // identifies the transfer that waits for this; none for a refusal
};
struct RetrySnapshotWrite {
  StateId state;
};
// The connection to a node has broken, or could not be made.
struct SnapshotPeerLost {
  std::string peer;
};

struct SnapshotLimits {
  uint64_t rate = 0;        // the bytes that are sent in a second
  size_t import_bytes = 0;  // what arrives is written in parts of this size
  // What all incoming transfers have in flight, and likewise all outgoing ones. Each may exceed its share by a piece.
  size_t window_bytes = 0;
};

//   Limits: kMaxFetches states are fetched at once, and others wait; kMaxViews are given at once, and others are
//           refused. A fetch without progress for kPatience ends.
class Snapshots : public Actor<Snapshots> {
 public:
  static constexpr size_t kPieceBytes = 256 << 10;
  // For each transfer. It begins with one, and multiplies them in each round trip.
  static constexpr size_t kMaxPiecesInFlight = 64;
  static constexpr size_t kGrowthPerRoundTrip = 3;
  static constexpr size_t kMaxFetches = 4;
  static constexpr size_t kMaxViews = 16;
  static constexpr Duration kPatience = absl::Seconds(10);
  // Stands for the place in a frame without a piece. No piece begins there.
  static constexpr char kKeepalive[] = "?";

  Snapshots(Cluster* cluster, Transport* transport, Disk disk, SnapshotLimits limits, Random random);
  ~Snapshots();

  void Started(Context& context);

  void Handle(FetchState fetch, Reply<FetchedState> reply, Context& context);
  void Handle(CancelFetch cancel, Reply<void> reply, Context& context);
  void Handle(SnapshotFrameIn in, Context& context);
  void Handle(SnapshotTick, Context& context);
  void Handle(PieceToSend piece, Context& context);
  void Handle(RetrySnapshotWrite retry, Context& context);
  void Handle(SnapshotPeerLost lost, Context& context);

 private:
  Cluster& cluster_;
  const std::unique_ptr<SnapshotFetcher> fetcher_;
  const std::unique_ptr<SnapshotSender> sender_;
};

// Receives the bulk lane.
class SnapshotInbox final : public FrameReceiver {
 public:
  explicit SnapshotInbox(Address<Snapshots> snapshots) : snapshots_(std::move(snapshots)) {}

  void OnFrame(const std::string& peer, Lane, std::string frame) override {
    snapshots_.Tell(SnapshotFrameIn{peer, std::move(frame)});
  }
  void OnLost(const std::string& peer, Lane, const FrameLoss&) override { snapshots_.Tell(SnapshotPeerLost{peer}); }

 private:
  const Address<Snapshots> snapshots_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_LINKS_SNAPSHOTS_H_
