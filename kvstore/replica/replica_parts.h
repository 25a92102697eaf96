// The parts of a replica, and how they are connected. replica.h says what each is for.
#ifndef TROUPE_KVSTORE_REPLICA_REPLICA_PARTS_H_
#define TROUPE_KVSTORE_REPLICA_REPLICA_PARTS_H_

#include <glog/logging.h>

#include <optional>
#include <string>

#include "kvstore/replica/catch_up_gate.h"
#include "kvstore/replica/checksums.h"
#include "kvstore/replica/leadership/catch_up_pacer.h"
#include "kvstore/replica/leadership/change_tracker.h"
#include "kvstore/replica/leadership/history_trimmer.h"
#include "kvstore/replica/leadership/inheritance_cleaner.h"
#include "kvstore/replica/leadership/leader_transfer.h"
#include "kvstore/replica/leadership/leadership_notifier.h"
#include "kvstore/replica/leadership/membership_changer.h"
#include "kvstore/replica/leadership/progress_monitor.h"
#include "kvstore/replica/leadership/quiescence.h"
#include "kvstore/replica/log_truncator.h"
#include "kvstore/replica/reads/change_reader.h"
#include "kvstore/replica/reads/state_reader.h"
#include "kvstore/replica/replica.h"
#include "kvstore/replica/replica_errors.h"
#include "kvstore/replica/snapshot_receiver.h"
#include "kvstore/replica/split/early_messages.h"
#include "kvstore/replica/split/splitter.h"
#include "kvstore/replica/state_repair.h"
#include "kvstore/replica/writes/barrier.h"
#include "kvstore/replica/writes/expiry_scheduler.h"
#include "kvstore/replica/writes/parked_writes.h"
#include "kvstore/replica/writes/proposal_queue.h"
#include "kvstore/storage/busy_time.h"

namespace troupe {

struct Replica::Parts {
  Parts(ShardId shard, SlotRange slots, const ReplicaHost& host)
      : space(shard == kMapShard ? nullptr : host.disk.space.get()),
        proposals(shard, host.tracer, host.scale, shard == kMapShard ? nullptr : &host.map->cluster_version),
        reads(shard, host.scale),
        state(shard, slots, host),
        parked(shard, host, state, proposals),
        barrier(shard, slots, state, parked),
        reader(shard, slots, host, state),
        changes(shard, host, state, reads),
        notifier(shard, slots, host.listener.get()),
        freshness(shard, host, state),
        peers(shard, host),
        pacer(host, peers),
        quiescence(shard, host, peers, freshness),
        membership(peers, *host.shard_clock),
        transfer(shard, peers),
        gate(shard, host),
        snapshots(shard, slots, host),
        repair(shard, slots, host),
        expiry(host, state),
        checksums(shard, slots, host.disk.states),
        truncator(shard, host),
        trimmer(shard, host, peers),
        tracker(shard),
        cleaner(host),
        splitter(shard, host, state, membership, peers),
        busy(BusyTime::kReplica, shard == kMapShard ? "map" : std::to_string(shard)) {}

  // After a split, only Raft still has a leader.
  bool leads() const { return raft.has_value() && raft->role() == raft::Role::kLeader && !splitter.has_split(); }
  raft::Term led_term() const { return leads() ? raft->term() : raft::Term(); }
  replica::DesiredPlacement desired() const { return membership.Desired(state.applied()); }
  void Wake() {
    if (raft.has_value()) quiescence.Wake(*raft);
  }
  void ProposeWrites(const ShardClock& clock, Instant now) {
    const uint64_t disk_allowance =
        space != nullptr && proposals.has_waiting() ? space->AllowanceForProposals() : UINT64_MAX;
    pacer.Spend(proposals.Propose(*raft, clock, now, state.backlogged(), pacer.allowance(), disk_allowance));
    if (proposals.paced()) pacer.OnWritesHeld();
  }
  bool IsFresh(const Freshness& wanted, Instant now) const {
    return raft.has_value() && !gate.state_dropped() && freshness.Satisfies(wanted, *raft, now);
  }
  bool IsIdle(Instant now) const {
    if (state.applied_index() != raft->log().last_index() || transfer.stopping() || snapshots.fetching()) return false;
    if (!proposals.empty() || !reads.idle() || !reader.idle() || state.defers() || !splitter.idle()) return false;
    if (barrier.active() || parked.size() > 0 || !pacer.idle() || (leads() && !state.locks().empty())) return false;
    return !leads() || (membership.IsIdle(*raft, state.applied()) && !transfer.IsPlanned(*raft, desired(), now));
  }
  // The state machine checks its own, after each change.
  void CheckInvariants() const {
    proposals.CheckInvariants();
    parked.CheckInvariants();
    reads.CheckInvariants();
    CHECK(!state.sealed() || (proposals.empty() && parked.size() == 0 && !barrier.active()))
        << "nothing waits in a sealed shard";
  }

  SpaceAccount* const space;       // null for the map group, whose entries are not charged
  StateHold state_hold;            // the log stops naming a state before an install has ended its use
  std::optional<raft::Raft> raft;  // none while the replica is loaded or repaired
  replica::ProposalQueue proposals;
  replica::ReadQueue reads;
  replica::ShardStateMachine state;
  replica::ParkedWrites parked;
  replica::ShardBarrier barrier;
  replica::StateReader reader;
  replica::ChangeReader changes;
  replica::LeadershipNotifier notifier;
  replica::FreshnessTracker freshness;
  replica::PeerTracker peers;
  replica::CatchUpPacer pacer;
  replica::ProgressMonitor progress;
  replica::Quiescence quiescence;
  replica::MembershipChanger membership;
  replica::LeaderTransfer transfer;
  replica::CatchUpGate gate;
  replica::SnapshotReceiver snapshots;
  replica::StateRepair repair;
  replica::ExpiryScheduler expiry;
  replica::Checksums checksums;
  replica::LogTruncator truncator;
  replica::HistoryTrimmer trimmer;
  replica::ChangeTracker tracker;
  replica::InheritanceCleaner cleaner;
  replica::Splitter splitter;
  BusyTime busy;                 // covers Advance, and the handlers of the frequent messages
  EarlyMessages early_messages;  // until `raft` is loaded
  raft::ReplicaId reported_leader;
  raft::Term heartbeat_term;  // the highest that was received since the start
  std::optional<ReplicaTerm> published_term;
  raft::LogIndex published_commit;
  raft::LogIndex follower_read_index;  // the latest one; entries up to it are applied without being collected first
  bool read_reminder_sent = false;
};

inline auto Replica::ReadErrorHandler(Context& context) {
  return [this, context](const absl::Status& error) mutable {
    return RestartIfDamaged(error, context) ? replica::DamagedError(shard_) : error;
  };
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_REPLICA_PARTS_H_
