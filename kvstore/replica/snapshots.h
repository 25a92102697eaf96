// Copies states of shards between nodes, for replicas whose leader has cut its log already. Each node has one such
// actor, which gives and takes.
//
// A state is pulled, one piece after the other, on the bulk lane. The giving node holds a view of it as it was at the
// first question. The taking node writes under a state number of its own, which nobody reads before the replica makes
// that state its own.
//
// When either node ends in the midst of this, what has come stays. The next fetch goes on with it: for each piece the
// taking node gives the hash of what it has there, and pieces that are still the same are not sent again.
#ifndef TROUPE_KVSTORE_REPLICA_SNAPSHOTS_H_
#define TROUPE_KVSTORE_REPLICA_SNAPSHOTS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actor/actor.h"
#include "actor/base/random.h"
#include "cluster/cluster.h"
#include "cluster/transport/transport.h"
#include "kvstore/replica/replica_host.h"
#include "kvstore/storage/disk.h"

namespace troupe {

namespace internal::v1 {
class SnapshotFrame;
}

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
  std::string frame;
};
// The connection to a node has broken, or could not be made.
struct SnapshotPeerLost {
  std::string peer;
};

//   Limits: at most `rate` bytes a second are given away.
//           kMaxFetches states are fetched at once, and others wait; kMaxViews are given at once, and others are
//           refused. A fetch without progress for kPatience ends.
class Snapshots : public Actor<Snapshots> {
 public:
  static constexpr size_t kPieceBytes = 256 << 10;
  // What comes is written in parts of `import_bytes`, by default of this size.
  static constexpr size_t kImportBytes = 8 << 20;
  static constexpr size_t kMaxFetches = 4;
  static constexpr size_t kMaxViews = 16;
  static constexpr Duration kPatience = absl::Seconds(10);

  Snapshots(Cluster* cluster, Transport* transport, Disk disk, uint64_t rate, Random random,
            size_t import_bytes = kImportBytes)
      : cluster_(*cluster),
        transport_(*transport),
        disk_(disk),
        rate_(rate),
        import_bytes_(import_bytes),
        random_(random) {}

  void Started(Context& context);

  void Handle(FetchState fetch, Reply<FetchedState> reply, Context& context);
  void Handle(CancelFetch cancel, Reply<void> reply, Context& context);
  void Handle(SnapshotFrameIn in, Context& context);
  void Handle(SnapshotTick, Context& context);
  void Handle(PieceToSend piece, Context&);
  void Handle(SnapshotPeerLost lost, Context& context);

 private:
  using Frame = internal::v1::SnapshotFrame;
  struct Fetch {
    FetchState what;
    Reply<FetchedState> reply;
    std::string peer;
    // Random, because state numbers start again when a node is wiped, and the sender may remember the old ones.
    uint64_t transfer = 0;
    std::string from;  // where the piece begins that was asked for last
    Instant progress;
    bool resumes = false;                               // whether some of the state may be there already
    std::optional<AppliedPoint> moment = std::nullopt;  // all pieces are of this one
    std::string layout = {};                            // and have this boundary
    // What has come and is not written yet.
    StateChange gathered = {};
    size_t gathered_bytes = 0;
    // What is being written, or was last.
    std::shared_ptr<const StateChange> part = nullptr;
    bool import = false;
    std::string next = {};  // where the next part begins
    bool writing = false;
    bool stalled = false;  // it could not be written, and is to be tried again
    bool lost = false;     // the other node is gone, so the fetch ends after this part
  };
  struct View {
    uint64_t transfer = 0;
    StateId state;
    std::shared_ptr<StateView> view;  // null once the last piece is read
    Instant used;
    Instant due;  // when the piece that was asked for last is sent; never while it is being read
  };

  void BeginFetches(Context& context);
  void Fill(StateId state, Fetch fetch, Context& context);
  void Ask(StateId state, const Fetch& fetch, Context& context);
  void SendQuestion(const Fetch& fetch, std::optional<uint64_t> hash);
  void TakePiece(const std::string& peer, const Frame& piece, Context& context);
  void WriteOut(StateId state, Fetch& fetch, Context& context);
  void End(StateId state, absl::StatusOr<FetchedState> outcome, Context& context);
  // Returns false if it has to be tried again.
  bool Cancel(ShardId shard, Context& context);
  void Give(const std::string& peer, const Frame& question, Context& context);
  void GivePiece(const std::string& peer, const Frame& question, View& source, Context& context);
  void KeepAlive(const std::string& peer, Frame question);
  void Refuse(const std::string& peer, Frame question, Duration delay, Context& context);
  void ReadFailed(const std::string& peer, const Frame& question, StateDamaged failure, Context& context);

  Cluster& cluster_;
  Transport& transport_;
  const Disk disk_;
  const uint64_t rate_;
  const size_t import_bytes_;
  Random random_;
  Instant next_piece_;  // when the next piece may be sent

  std::multiset<ShardId> beginning_;  // the shards of the fetches that wait for a state number
  std::deque<std::pair<FetchState, Reply<FetchedState>>> waiting_;
  std::map<StateId, Fetch> fetches_;       // by the state that they fill
  std::map<ShardId, StateId> unfinished_;  // states of fetches that have ended before their time
  std::map<ShardId, Reply<void>> cancelling_;
  std::map<std::pair<std::string, uint32_t>, View> views_;  // by the asker and the shard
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

#endif  // TROUPE_KVSTORE_REPLICA_SNAPSHOTS_H_
