// One replica of one shard: an actor that connects the Raft core to the disk, the network and its clients. The main
// header of kvstore/replica.
//
// The actor only routes events. State and decisions are in parts, which do not know the actor:
//
//   proposal_queue.h      client writes, batched into log entries (command.h) and acknowledged once applied
//   read_queue.h          linearizable reads, until read_rounds.h confirms them; freshness_tracker.h admits stale ones
//   state_machine.h       applies committed entries; state_reader.h serves reads and holds views
//   lock_table.h          the locks of transactions across shards; parked_writes.h and locked_reads.h wait for them
//   barrier.h             stops the shard for a moment, for a snapshot of the whole cluster
//   change_reader.h       serves watches from the history of changes (history.h)
//   snapshot_receiver.h   catches up by snapshot; state_repair.h replaces a damaged state
//   catch_up_pacer.h      slows writes that would outrun a follower's snapshot transfer
//   catch_up_gate.h       keeps a follower that is behind from filling its disk; history_trimmer.h frees space
//   membership_changer.h  moves the members to the shard's target; leader_transfer.h moves leadership
//   quiescence.h          stops ticking while the shard is idle; peer_tracker.h knows which peers respond
//   progress_monitor.h    finds a leader that cannot commit or apply
//   splitter.h            copies the state for a split; once it is sealed, all requests but those for views get Split
//   expiry_scheduler.h, checksums.h, log_truncator.h, conversion_step.h
//
//   Replies:  a write is decided by the entry that is applied at its index. If that is another leader's entry, the
//             write certainly had no effect (kUnavailable). If the replica fails or stops first, it gets kUnknown.
//   Waiting:  while no leader is known, requests wait for one, within their deadlines. A follower rejects them.
//   Limits:   those of keyspace/limits.h. A request beyond them is rejected before it has any effect.
//
// A shard is quiescent after an idle second. Node heartbeats go every 150 ms, and 450 ms of silence allows an election.
// Up to 512 appends or 8 MiB are in flight to a replica. A node receives 4 snapshots at a time, with 64 pieces each and
// 16 MiB in all in flight, and resumes one from another node after a stall of 10 s.
//
// Read next: replica_host.h, policies.h, operation.h, kvstore/raft/raft.h, kvstore/storage/log_writer.h.
#ifndef TROUPE_KVSTORE_REPLICA_REPLICA_H_
#define TROUPE_KVSTORE_REPLICA_REPLICA_H_

#include <cstddef>
#include <cstdint>
#include <memory>

#include "actor/actor.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/raft/raft.h"
#include "kvstore/replica/commands/changes.h"
#include "kvstore/replica/commands/content_requests.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/replica/host/replica_host.h"
#include "kvstore/storage/restore.h"

namespace troupe {

// The replica's reminder to itself that confirmed reads wait. It queues behind requests, so that they take turns.
struct GoOnReading {};
// Its timer for reads that wait for changes, because a quiescent replica gets no ticks.
struct EndChangeWaits {};
// Its timer for the next step of a split.
struct ContinueSplit {};

class Replica : public Actor<Replica> {
 public:
  static constexpr size_t kMaxBatch = 256;
  using Control = ControlMessages<RaftTick, RaftMessages, StatesFlushed, WantedCopies, NodeGone, GiveUpLead,
                                  ContinueSplit, TransferProgress>;

  Replica(ShardId shard, SlotRange slots, ReplicaHost host);
  ~Replica() override;

  void Started(Context& context);
  void Restarting(const absl::Status& failure, Context& context);
  void Stopping(Context& context);

  void Handle(RaftTick, Context& context);
  void Handle(RaftMessages messages, Context& context);
  void Handle(StatesFlushed message, Context& context);
  void Handle(const TransferProgress& progress, Context& context);
  void Handle(WantedCopies wanted, Context& context);
  void Handle(NodeGone gone, Context& context);
  void Handle(GiveUpLead, Context& context);
  void Handle(GoOnReading, Context& context);
  void Handle(ContinueSplit, Context& context);
  void Handle(IsReplicaInUse, Reply<bool> reply, Context& context);
  void Handle(Batch<WriteKeys>& writes, Context& context);
  void Handle(Batch<ReadKey>& reads, Context& context);
  void Handle(Batch<ListenerCall>& calls, Context& context);
  void Handle(ReadKeyBatch batch, Reply<KeyReadings> reply, Context& context);
  void Handle(ScanShard scan, Reply<ScanResult> reply, Context& context);
  void Handle(ConfirmRead confirm, Reply<ConfirmedState> reply, Context& context);
  void Handle(BeginTentativeRead begin, Reply<TentativeRead> reply, Context& context);
  void Handle(BarrierStep step, Reply<ScanResult> reply, Context& context);
  void Handle(ConvertLayout, Reply<ConversionProgress> reply, Context& context);
  void Handle(ReadChanges read, Reply<ChangePage> reply, Context& context);
  void Handle(EndChangeWaits, Context& context);
  void Handle(GetShardState, Reply<ShardState> reply, Context& context);
  void Handle(MarkContent, Reply<uint64_t> reply, Context& context);
  void Handle(TrackChanges track, Reply<uint64_t> reply, Context& context);
  void Handle(GetContent get, Reply<CopyContent> reply, Context& context);
  void Handle(ReadBucketPart read, Reply<BucketPart> reply, Context& context);
  void Handle(Distrust, Context& context);
  void Handle(const StateDamaged& damaged, Context& context);

 private:
  // Defined in replica_parts.h, so that users of this header do not compile the parts.
  struct Parts;

  void Open(RestoredCopy restored, Context& context);
  void Repair(Context& context);
  // If the error is damage and other voters have the data, restarts the actor to repair its state, and returns true.
  bool RestartIfDamaged(const absl::Status& error, Context& context);
  void FailWith(const absl::Status& error, Context& context);
  auto ReadErrorHandler(Context& context);

  void RejectWaiting(const absl::Status& error);
  void TakeOffer(raft::Message offer, Context& context);
  void DropOutdatedState(Context& context);
  // Calls `done` with the outcome of a read index round.
  template <typename Done>
  void ConfirmLeadership(Instant deadline, Context& context, Done done);
  void ReadAsFollower(ConfirmRead read, Reply<TentativeRead> reply, Context& context);
  // Goes as far as it can without waiting.
  void ApplyUpTo(raft::LogIndex read_index, Context& context);

  // Runs after every event, and does all the work that has become possible.
  void Advance(Context& context);
  void RequestReadIndex(Context& context);
  void PublishTerm();
  void DriveRaft(Context& context);
  void Persist(raft::Ready& ready, Context& context);
  void Install(raft::Ready& ready, Context& context);
  void Apply(Context& context);
  void AdvanceSplit(Context& context);
  void ExpireKeys(Context& context);
  void ServeChanges(Context& context);
  void UpdateClock(Instant now);

  const ShardId shard_;
  const SlotRange slots_;
  const ReplicaHost host_;
  const std::unique_ptr<Parts> parts_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_REPLICA_H_
