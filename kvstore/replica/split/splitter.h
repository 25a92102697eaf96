// Connects kvstore/split to one replica: tells its state machines the facts, and carries out what they decide.
#ifndef TROUPE_KVSTORE_REPLICA_SPLIT_SPLITTER_H_
#define TROUPE_KVSTORE_REPLICA_SPLIT_SPLITTER_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "kvstore/replica/host/replica_host.h"
#include "kvstore/replica/leadership/membership_changer.h"
#include "kvstore/replica/leadership/peer_tracker.h"
#include "kvstore/replica/state_machine.h"
#include "kvstore/split/seal_gate.h"
#include "kvstore/split/split_machine.h"
#include "kvstore/split/state_divider.h"

namespace troupe::replica {

class Splitter {
 public:
  // Applying pauses while the copy lacks this much.
  static constexpr size_t kMaxUnmirroredBytes = 4 << 20;

  Splitter(ShardId shard, const ReplicaHost& host, ShardStateMachine& state, const MembershipChanger& membership,
           const PeerTracker& peers)
      : shard_(shard),
        host_(host),
        state_(state),
        membership_(membership),
        peers_(peers),
        machine_(host.splits.copy_rate) {}

  // Starts the next action, if one is due. Calls `done` with its error, or OK, when it has ended.
  template <typename Context, typename Done>
  void Advance(raft::Raft& raft, Context& context, Done done) {
    auto finish = [this, context, done](const absl::StatusOr<split::SplitOutcome>& outcome) mutable {
      OnDone(outcome, context.Now());
      done(outcome.status());
    };
    switch (const split::SplitAction action = NextAction(raft, context.Now())) {
      case split::SplitAction::kWait:
        return;
      case split::SplitAction::kReserve:
        return context.Then(Reserve(), [this, finish](absl::StatusOr<ChildStates> children) mutable {
          finish(OnReserved(std::move(children)));
        });
      case split::SplitAction::kDivide:
        return context.Then(Divide(raft), [finish](const absl::Status& divided) mutable {
          finish(
              split::SplitOutcome{divided.ok() ? split::SplitOutcome::Kind::kDone : split::SplitOutcome::Kind::kRetry});
        });
      default:
        return context.RunBlocking(DiskWork(action), std::move(finish));
    }
  }
  // If this returns a time, Advance must be called then.
  std::optional<Instant> TakeTimer(Instant now);
  // Takes each change that the state has applied.
  void OnApplied(StateChange&& change) {
    if (copy_ != nullptr) Mirror(std::move(change));
  }
  // A leader proposes the Seal when its time has come, or the withdrawal if the map asks for that.
  void Tick(raft::Raft& raft, Instant now);
  // Spreads the news of the seal, once. Returns whether it has proposed an entry for that.
  bool AnnounceSeal(raft::Raft& raft);
  // Removes the copy from this node's heartbeats.
  void Withdraw();
  void AddProgress(ShardState& report, Instant now) const;

  bool has_split() const { return state_.sealed() || order() == split::SplitOrder::kPublished; }
  bool copying() const { return machine_.active(); }
  // Whether the next entry may be the Seal. A replica that has run out of space keeps a complete copy for a moment.
  bool awaits_seal() const {
    return announced_ == split::CopyStatus::kCopied || (announced_ == split::CopyStatus::kNeedsSpace && copying());
  }
  bool idle() const {
    return order() == split::SplitOrder::kNone && !state_.sealed() && !copying() &&
           announced_ == split::CopyStatus::kNone;
  }

 private:
  struct CopySpace {
    absl::Status Admit(size_t bytes) const;

    std::unique_ptr<SpaceReservation> reservation;
    bool may_use_reserve = false;  // changes only between two actions
  };
  // Shared with the thread that works on it.
  struct RunningCopy {
    ChildStates children;
    StateId parent;
    std::shared_ptr<CopySpace> space;
    split::StateDivider divider;
  };

  // The order of the map, unless the shard has withdrawn it since.
  split::SplitOrder order() const {
    const WantedCopies& wanted = membership_.wanted();
    const bool withdrawn = state_.applied().split_attempt > wanted.split_attempt;
    return withdrawn && wanted.split_order != split::SplitOrder::kPublished ? split::SplitOrder::kNone
                                                                            : wanted.split_order;
  }
  split::SplitAction NextAction(const raft::Raft& raft, Instant now);
  SpaceClaim Claim() const;
  Future<ChildStates> Reserve();
  split::SplitOutcome OnReserved(absl::StatusOr<ChildStates> children);
  std::function<absl::StatusOr<split::SplitOutcome>()> DiskWork(split::SplitAction action);
  void ProposeWithdrawal(raft::Raft& raft, Instant now);
  Future<void> Divide(const raft::Raft& raft) const;
  void OnDone(const absl::StatusOr<split::SplitOutcome>& outcome, Instant now);
  void Mirror(StateChange change);
  void UpdateBackpressure();
  size_t unmirrored_bytes() const { return collected_.bytes() + handed_bytes_; }
  split::CopyStatus StatusOf(uint32_t node, Instant now) const;

  const ShardId shard_;
  const ReplicaHost& host_;
  ShardStateMachine& state_;
  const MembershipChanger& membership_;
  const PeerTracker& peers_;
  split::SplitMachine machine_;
  split::SealGate gate_;
  std::unique_ptr<SpaceReservation> reserved_;  // while the store looks for two states
  std::shared_ptr<RunningCopy> copy_;
  split::MirrorQueue collected_;
  size_t handed_bytes_ = 0;  // in the divider's queue
  bool pauses_state_ = false;
  split::CopyStatus announced_ = split::CopyStatus::kNone;
  bool seal_announced_ = false;
  raft::Proposed seal_entry_;
  raft::Proposed withdrawal_entry_;
  Instant timer_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_SPLIT_SPLITTER_H_
