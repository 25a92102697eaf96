// The receiving side of snapshot transfers (snapshots.h). It runs in the turns of the Snapshots actor.
//
// It ingests table files, because ordinary writes would be compacted repeatedly, which stalls clients.
//
// A transfer reserves its space in the node's SpaceAccount first. One that does not fit, or runs out of space, fails
// and leaves nothing behind. The replica asks again when its leader repeats the offer.
#ifndef TROUPE_KVSTORE_REPLICA_LINKS_SNAPSHOT_FETCHER_H_
#define TROUPE_KVSTORE_REPLICA_LINKS_SNAPSHOT_FETCHER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "kvstore/replica/links/piece_window.h"
#include "kvstore/replica/links/snapshots.h"

namespace troupe {

class SnapshotFetcher {
 public:
  using Context = ActorContext<Snapshots>;
  using Frame = PieceWindow::Frame;

  SnapshotFetcher(Cluster& cluster, Transport& transport, Disk disk, SnapshotLimits limits, Random random);

  void Add(FetchState fetch, Reply<FetchedState> reply, Context& context);
  void Cancel(ShardId shard, Reply<void> reply, Context& context);
  void OnPiece(const std::string& peer, Frame piece, Context& context);
  void RetryWrite(StateId state, Context& context);
  void OnPeerLost(const std::string& peer, Context& context);
  void Tick(Context& context);

 private:
  // A fetch writes its state in parts, and goes through these phases for each. It requests pieces in all of them.
  enum class Phase : uint8_t {
    kGathering,       // until enough pieces for a part have arrived
    kWriting,         // a blocking thread has the part, so the fetch cannot end now
    kWaitingToWrite,  // the account or the store has put the part off, and a timer tries again
  };

  struct Fetch {
    FetchState what;
    Reply<FetchedState> reply;
    std::string peer;
    std::unique_ptr<SpaceReservation> space;
    StateHold hold = nullptr;
    // Random, because state numbers start again when a node is wiped, and the sender may remember the old ones.
    uint64_t transfer = 0;
    PieceWindow window = {};
    Instant progress;
    bool resumes = false;                               // whether some of the state may be there already
    std::optional<AppliedPoint> moment = std::nullopt;  // all pieces are of this one
    std::string layout = {};                            // and have this boundary
    size_t piece_bytes = Snapshots::kPieceBytes;        // the sender's
    bool hashing = false;                               // whether the next requests wait for their hashes
    Phase phase = Phase::kGathering;
    // What has come and is not written yet.
    StateChange gathered = {};
    size_t gathered_bytes = 0;
    std::shared_ptr<const StateChange> part = nullptr;  // what is being written
    size_t part_bytes = 0;
    bool import = false;
    bool has_written = false;
    bool ends_after_part = false;  // it was cancelled, or the other node is gone
  };

  // The state of a transfer that has ended early, in which the next one resumes.
  struct Unfinished {
    StateId state;
    StateHold hold;
    int ticks = 0;
  };

  void BeginFetches(Context& context);
  // Null if the state does not fit.
  std::unique_ptr<SpaceReservation> Reserve(const FetchState& what);
  void GiveUpForSpace(StateId state, Context& context);
  void Fill(StateId state, Fetch fetch, Context& context);
  // Gathers the pieces that have arrived, writes them when a part is complete, and requests more.
  void Advance(StateId state, Fetch& fetch, Context& context);
  static absl::Status Gather(const Frame& piece, Fetch& fetch);
  void RequestPieces(StateId state, Fetch& fetch, Context& context);
  void SendRequest(const Fetch& fetch, const std::string& place, std::optional<uint64_t> hash);
  // Returns false if the fetch has ended for lack of space.
  bool WriteOut(StateId state, Fetch& fetch, Context& context);
  void End(StateId state, absl::StatusOr<FetchedState> outcome, Context& context);
  // Returns false if it has to be tried again.
  bool TryCancel(ShardId shard, Context& context);

  Cluster& cluster_;
  Transport& transport_;
  const Disk disk_;
  const SnapshotLimits limits_;
  Random random_;

  std::multiset<ShardId> beginning_;  // the shards of the fetches that wait for a state number
  std::deque<std::pair<FetchState, Reply<FetchedState>>> waiting_;
  std::map<StateId, Fetch> fetches_;  // by the state that they fill
  std::map<ShardId, Unfinished> unfinished_;
  std::map<ShardId, Reply<void>> cancelling_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_LINKS_SNAPSHOT_FETCHER_H_
