// Fetches the snapshot that a leader offers when it has truncated the entries that this replica needs. The transfer
// itself is in snapshots.h.
#ifndef TROUPE_KVSTORE_REPLICA_SNAPSHOT_RECEIVER_H_
#define TROUPE_KVSTORE_REPLICA_SNAPSHOT_RECEIVER_H_

#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "kvstore/raft/raft.h"
#include "kvstore/replica/host/replica_host.h"

namespace troupe::replica {

class SnapshotReceiver {
 public:
  SnapshotReceiver(ShardId shard, SlotRange slots, const ReplicaHost& host)
      : shard_(shard), slots_(slots), host_(host) {}

  // Passes the offer to Raft once the snapshot is on this node's disk. If that takes a transfer, calls `done` with its
  // status.
  template <typename Context, typename Done>
  void OnOffer(raft::Message offer, bool needed_for_quorum, raft::Raft& raft, Context& context, Done done) {
    if (offer.snapshot.at.index <= raft.commit()) return raft.Step(offer);  // the leader's view is out of date
    if (MayPrecedeAcknowledgement(offer, raft)) return;
    offer_ = std::move(offer);
    if (fetched_.has_value()) return Deliver(raft);
    if (fetching_) return;
    fetching_ = true;
    const FetchState fetch{
        .shard = shard_, .from = NodeOf(offer_.from), .slots = slots_, .needed_for_quorum = needed_for_quorum};
    context.Then(host_.fetch(fetch), [this, &raft, done](absl::StatusOr<FetchedState> fetched) mutable {
      fetching_ = false;
      if (!fetched.ok()) return done(fetched.status());  // the leader repeats its offer
      fetched_ = *std::move(fetched);
      Deliver(raft);
      done(absl::OkStatus());
    });
  }

  struct Install {
    FetchedState snapshot;
    LogWrite write;  // makes it this replica's state
  };
  // For a Ready with `install`. Takes the Ready's entries.
  Install TakeInstall(const raft::Raft& raft, raft::Ready& ready);

  bool fetching() const { return fetching_; }
  // Whether a snapshot was discarded since the last call, because the log already had all of its entries.
  bool TakeDiscarded() { return std::exchange(discarded_, false); }

 private:
  void Deliver(raft::Raft& raft) {
    if (StepOffer(raft)) return;
    discarded_ = true;
    fetched_.reset();
  }
  bool MayPrecedeAcknowledgement(const raft::Message& offer, const raft::Raft& raft);
  // Returns whether the snapshot is still needed.
  bool StepOffer(raft::Raft& raft) const;

  const ShardId shard_;
  const SlotRange slots_;
  const ReplicaHost& host_;
  raft::Message offer_;  // the newest one
  bool fetching_ = false;
  bool just_installed_ = false;
  bool discarded_ = false;
  std::optional<FetchedState> fetched_;  // on disk, but not installed
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_SNAPSHOT_RECEIVER_H_
