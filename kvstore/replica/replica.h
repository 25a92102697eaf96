// One copy of one shard: an actor that carries out what the Raft core says, in its order, and decides nothing. The
// front door of kvstore/replica.
//
// The path of a write: all writes that wait in the mailbox become one entry of the log (command.h). The core says whom
// to send it to, and what has to be on this disk (LogWriter). Once a majority has it, the entry is applied: the writes
// are judged (judge.h) unless they have come before (answered_requests.h), the state changes, and whoever waits for
// this entry gets the answer. A read waits until the core has made sure that this replica still leads, and then reads
// the state.
//
//   Answers:  a write is answered by what is applied at its place in the log: its own entry, and it is done; another
//             one, and it certainly is not (kUnavailable). A replica that fails answers kUnknown.
//   Waiting:  while no leader is known, requests wait for one, within their deadlines. A follower refuses them.
//   Limits:   those of keyspace/limits.h; what is past them is refused before anything is done.
//   Turns:    the state is read and written in the actor's turn as long as that needs no disk.
//
// Read next: replica_host.h, judge.h, command.h, kvstore/raft/raft.h, kvstore/storage/log_writer.h.
#ifndef TROUPE_KVSTORE_REPLICA_REPLICA_H_
#define TROUPE_KVSTORE_REPLICA_REPLICA_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actor/actor.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/raft/raft.h"
#include "kvstore/replica/answered_requests.h"
#include "kvstore/replica/command.h"
#include "kvstore/replica/judge.h"
#include "kvstore/replica/replica_host.h"
#include "kvstore/replica/requests.h"
#include "kvstore/replica/state_age.h"
#include "kvstore/storage/restore.h"

namespace troupe {

// The replica's reminder to itself that confirmed reads wait. It stands in line with requests, so that they take turns.
struct GoOnReading {};

class Replica : public Actor<Replica> {
 public:
  static constexpr size_t kMaxBatch = 256;
  using Control = ControlMessages<RaftTick, RaftMessages, StatesFlushed, WantedCopies, NodeGone, GiveUpLead>;

  Replica(ShardId shard, SlotRange slots, ReplicaHost host) : shard_(shard), slots_(slots), host_(std::move(host)) {}
  ~Replica() { *host_.uncut_bytes -= uncut_bytes_; }

  void Started(Context& context);

  void Handle(RaftTick, Context& context);
  void Handle(RaftMessages messages, Context& context);
  void Handle(StatesFlushed, Context& context);
  void Handle(WantedCopies wanted, Context& context);
  void Handle(NodeGone gone, Context& context);
  void Handle(GiveUpLead, Context& context);
  void Handle(GoOnReading, Context& context);
  void Handle(Batch<WriteKeys>& writes, Context& context);
  void Handle(Batch<ReadKey>& reads, Context& context);
  void Handle(ScanShard scan, Reply<ScanResult> reply, Context& context);
  void Handle(GetShardState, Reply<ShardState> reply, Context& context);
  void Handle(MarkContent, Reply<uint64_t> reply, Context& context);
  void Handle(GetContent get, Reply<CopyContent> reply, Context& context);
  void Handle(ReadBucketPart read, Reply<BucketPart> reply, Context& context);
  void Handle(Distrust, Context& context) {
    (void)Condemn(absl::DataLossError("its content differs from that of most copies"), context);
  }
  void Handle(const StateDamaged& damaged, Context& context) {
    if (damaged.state == state_) (void)Condemn(damaged.error, context);
  }

 private:
  using Outcomes = std::vector<WriteOutcome>;
  struct WaitingWrite {
    WriteKeys write;
    Reply<Outcomes> reply;
  };
  // Reads that share one round of the core.
  struct Reads {
    std::vector<std::pair<ReadKey, Reply<KeyReading>>> keys;
    std::vector<std::pair<ScanShard, Reply<ScanResult>>> scans;
    bool empty() const { return keys.empty() && scans.empty(); }
  };
  // Entries that are applied together.
  struct Applying {
    std::vector<raft::EntryPtr> entries;
    std::vector<LogCommand> commands;  // one for each entry
    std::vector<std::string> keys;     // those whose records the commands depend on
    bool judged = false;               // whether the rest is there
    // For each entry and each of its requests; none for one that its client had forgotten.
    std::vector<std::vector<Outcomes>> outcomes;
    StateChange change;
  };

  absl::Status CheckMine(std::string_view key) const;
  absl::Status Busy() const;
  void Begin(RestoredCopy restored, Context& context);
  // Called after every call of the core.
  void Work(Context& context);
  // Whether this replica leads. If another one does, refuses what waits here.
  bool Leads();
  void RefuseLate(Instant now);
  void Propose(Instant now);
  void DropUnawaited(Reads& reads);
  void AskToRead();
  void CarryOut(raft::Ready ready, Context& context);
  void WriteLog(raft::Ready& ready, Context& context);

  // fetch.cc
  void TakeOffer(raft::Message offer, Context& context);
  void StepFetched(Context& context);
  void Install(raft::Ready ready, Context& context);
  void DropState(StateId state, Context& context);

  // heal.cc
  // Whether the state is damaged, and will be replaced by that of another node. Then this incarnation ends.
  bool Condemn(const absl::Status& error, Context& context);
  bool HasForgotten(const raft::Message& message);
  absl::Status DamagedHere() const;
  void AskForState(Context& context);
  void TakeInstead(FetchedState fetched, Context& context);
  void RefuseWhileDamaged();

  // expiry.cc
  void UpdateClock(Instant now);
  void SkipClockLagIfHarmless(Instant now);
  void NoteExpiry(uint64_t at);
  void EndKeys(Context& context);

  // freshness.cc
  void NoteCommitted(const raft::Message& message, uint64_t clock, Instant now);
  bool IsFresh(const Freshness& wanted, Instant now) const;
  // Returns whether the read has to go on as one that is linearizable. Otherwise it was refused.
  template <typename R>
  bool MayWait(const Freshness& wanted, Reply<R>& reply);

  // content.cc
  void TakeHashes(Context& context);
  void RefuseMissedHashes();

  // members.cc
  bool MatchesMap() const;
  void BringToMap(Instant time);
  void PassToPreferredLeader(Instant now);
  bool IsCloseBehind(raft::ReplicaId replica, Instant now) const;
  // Whether the disk of a replica's node is one that a leader should have.
  bool IsFit(raft::ReplicaId replica, Instant now) const;
  // Whether the replica runs release 0.2, and would move the clock forward if it led.
  bool WouldShortenTtls(raft::ReplicaId replica, Instant now) const;
  // Whether to ignore a pre-vote of such a replica, because this one can win the election instead.
  bool IsBetterCandidateThan(const raft::Message& request, Instant now) const;
  void PassToAnyone(Instant now);
  // Why a write must not be proposed: the disks of too many copies are full.
  absl::Status CheckRoom(const WriteKeys& request, Instant now) const;
  void PassIfDiskHangs(Instant now);

  // rest.cc
  void TickCore(Instant now);
  // These return whether the replica rests.
  bool TickLeader(Instant now);
  bool TickFollower(Instant now);
  bool IsQuiet(Instant now) const;
  void EndRest();
  // Whether another replica lives, as far as the leader here can tell.
  bool IsHeard(raft::ReplicaId replica, Instant now) const;
  bool HasSpoken(raft::ReplicaId replica, uint64_t ticks) const;
  bool IsVouchedFor(raft::ReplicaId replica, Instant now) const;

  // apply.cc. The functions that return a bool return false when the next call of Work has to go on.
  void Apply(Context& context);
  bool Gathers() const;
  bool TakeCommitted(Context& context);
  bool ReadAndJudge(Context& context);
  void JudgeAll(std::vector<std::optional<Record>> records);
  bool WriteState(Context& context);
  void Answer(const Applying& applied);
  void ServeReads(Context& context);
  void ServeScan(ScanShard scan, Reply<ScanResult> reply, Context& context);
  void ServeKeys(Reads reads, Context& context);
  void Cut(raft::LogIndex flushed, Instant now);
  // Ends this incarnation, since the state cannot be used.
  void FailFor(const absl::Status& error, Context& context);

  const ShardId shard_;
  const SlotRange slots_;
  const ReplicaHost host_;

  std::optional<raft::Raft> raft_;  // none until the copy is read from disk
  StateId state_;
  AppliedPoint applied_;
  AnsweredRequests answered_;

  raft::ReplicaId told_leader_;
  WantedCopies wanted_;
  int ticks_preferred_ready_ = 0;
  int ticks_disk_behind_ = 0;
  raft::LogIndex last_durable_;  // at the last tick at which the disk was behind
  bool gives_up_lead_ = false;
  uint64_t ticks_ = 10;
  int quiet_ticks_ = 0;
  int ticks_in_doubt_ = 0;
  bool resting_ = false;
  std::map<raft::ReplicaId, uint64_t> heard_;       // the tick at which the last message of each replica came
  std::pair<uint64_t, raft::LogIndex> test_entry_;  // the tick at which it was proposed, and its place

  std::vector<WaitingWrite> writes_;
  size_t write_bytes_ = 0;
  // Whoever waits for an entry, by its place and term. A later leader's entry may have taken the place.
  std::map<std::pair<raft::LogIndex, raft::Term>, std::vector<Reply<Outcomes>>> proposals_;

  Reads reads_;  // these have not asked the core yet
  uint64_t last_round_ = 0;
  std::map<uint64_t, Reads> asked_;                         // these wait for their round, by its id
  std::deque<std::pair<raft::LogIndex, Reads>> confirmed_;  // these wait until the index is applied
  size_t read_in_turn_ = 0;  // the bytes of the values that were read since the last GoOnReading or tick
  bool goes_on_reading_ = false;
  uint64_t reads_served_ = 0;
  size_t scans_ = 0;
  // Moments of the state that scans go on in, with the times at which they began.
  std::map<uint64_t, std::pair<std::shared_ptr<StateView>, Instant>> views_;
  uint64_t last_view_ = 0;

  std::deque<std::vector<raft::EntryPtr>> committed_;
  uint64_t gather_until_ = 0;  // the tick until which a follower leaves them there
  size_t backlog_bytes_ = 0;   // those of the entries that are committed and not applied
  size_t uncut_bytes_ = 0;     // this replica's part of the host's
  // A leader has cut its log, and offers its state instead.
  std::optional<raft::Message> offer_;  // the newest one
  bool fetching_ = false;
  std::optional<FetchedState> fetched_;  // on disk, and not this replica's state yet
  // What this replica knows while its state is damaged. It takes no part in the shard then.
  std::optional<RestoredCopy> damaged_;
  size_t asked_for_state_ = 0;

  uint64_t next_expiry_ = 0;                       // no key ends before this; 0 if none has an end
  uint64_t ended_until_ = 0;                       // all keys that ended before this are gone
  bool ending_ = false;                            // whether the disk is being asked for the next ones
  std::pair<raft::LogIndex, raft::Term> ends_at_;  // the last entry that ends keys

  std::map<raft::ReplicaId, bool> has_legacy_clock_;

  StateAge age_;
  std::map<raft::ReplicaId, Instant> answered_at_;  // when others sent their last answers to heartbeats

  struct Hashes {
    bool taken = false;                  // whether the state has come to this place
    std::optional<CopyContent> content;  // none before they are there
    std::vector<Reply<CopyContent>> waiting;
  };
  std::map<raft::LogIndex, Hashes> hashes_;  // by the entry that marks their place

  std::optional<Applying> applying_;
  bool reading_ = false;  // whether the disk is being asked for the records that applying_ needs
  bool stalled_ = false;  // whether the state takes no writes before the next tick
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_REPLICA_H_
