// Raft for one replica of one shard, as a pure state machine: what happens goes in, what must be done comes out.
//
// Ticks, messages, proposals and acks of the disk go in; a Ready comes out. The core has no thread, clock, socket or
// disk; time is a count of ticks, chance a seed. The same calls give the same Readies, and the proof rests on that.
//
// The caller's duties, for each Ready, in this order:
//   1. Send `send_now`. (A leader's appends go out before its own disk has them.)
//   2. Make `install`, `hard_state` and `append` durable, all together, and one Ready after the other. A Ready without
//      any of the three still keeps its place in that order.
//   3. Once they are durable, send `send_after`, then call Persisted(ack). Never do so earlier: those messages are
//      promises about the disk.
//   4. Apply `apply` to the state, in order, and call Applied. `reads` may be answered once everything up to their
//      index is applied. `failed_reads` and proposals that never come to `apply` get an error: "unknown" for a
//      proposal, since a later leader may still commit it.
// Several Readies may be under way at once; disk writes complete in their order. A disk error ends the process.
//
// The caller also provides the transport (messages may be lost, doubled, reordered), the disk, snapshots (made, sent
// and kept by reference), sessions of clients, and ids that are never used twice. The log since the last Compact is in
// memory.
//
// A follower that needs what is compacted away needs a snapshot. The leader's Ready names it in `snapshots_wanted`; the
// caller answers with OfferSnapshot, for any state that it has applied and still holds. The snapshot's message goes to
// the follower's Step once the state behind its reference is there. The message may be lost, so the Ready names the
// follower again every election timeout, until the leader hears that a snapshot has arrived; a caller that is fetching
// a state already ignores further offers. A leader that compacts past the snapshot meanwhile makes the follower fetch
// another.
//
// A replica that was removed may not learn of its removal, and then asks for votes for ever, in vain. So the caller
// that removes a replica also stops it.
//
// The core goes beyond the paper in these points, each with its reason at the code: pre-vote (thesis 9.6), check-quorum
// and stickiness (thesis 6.2, 4.2.3), leadership transfer (thesis 3.10), ReadIndex (thesis 6.4), learners (thesis
// 4.2.1), membership changes one replica at a time (thesis 4.1) with the correction of 2015 (a change waits for an
// entry of the leader's own term).
//
// Read next: types.h (words), log.h, progress.h (flow control), well_formed.h, raft.cc (terms and roles), election.cc,
// replication.cc, membership.cc, and docs/internals/raft.md (how it is proven).
#ifndef TROUPE_KVSTORE_RAFT_RAFT_H_
#define TROUPE_KVSTORE_RAFT_RAFT_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actor/base/random.h"
#include "kvstore/raft/log.h"
#include "kvstore/raft/progress.h"
#include "kvstore/raft/types.h"

namespace troupe::raft {

struct Options {
  ReplicaId id;
  // A follower campaigns when it has heard of no leader for a time between this and twice this; chance decides.
  int election_ticks = 10;
  // The time between two heartbeats of a leader, well under election_ticks, so that one lost heartbeat deposes nobody.
  int heartbeat_ticks = 1;
  // The limits of one append.
  size_t max_append_entries = 1024;
  size_t max_append_bytes = 1 << 20;
  // The limits of all appends under way to one follower.
  size_t max_window_appends = 64;
  size_t max_window_bytes = 8 << 20;
  // The limit of what is proposed and not committed; past it proposals are refused.
  size_t max_uncommitted_bytes = 16 << 20;
  // The limit of the entries that one Ready hands out in `apply`; a single larger entry passes.
  size_t max_apply_bytes = 4 << 20;
  // The limit of reads that wait for their round; past it they are refused.
  size_t max_reads = 4096;
  uint64_t seed = 0;
};

// The content of the disk at a start.
struct Restored {
  HardState hard_state;
  LogPoint start;                 // the point up to which the log is compacted
  std::vector<EntryPtr> entries;  // the log after `start`
  LogIndex applied;               // the last entry that the state contains; at least that of `start`
};

enum class Role : uint8_t { kFollower, kPreCandidate, kCandidate, kLeader };

// Names the disk work of one Ready. The ack carries the term, so that a late one cannot count for entries that have
// been overwritten since.
struct PersistAck {
  Term term;
  LogIndex last_index;
  Term last_term;
};

struct Ready {
  std::vector<Message> send_now;

  // The state behind this reference takes the place of the present one, and the log begins after it.
  std::optional<SnapshotRef> install;
  std::optional<HardState> hard_state;
  std::vector<EntryPtr> append;  // these entries replace whatever the disk has from the index of the first one on
  PersistAck ack;
  // Whether duty 2 needs a sync: a commit index alone does not.
  bool must_sync = false;
  std::vector<Message> send_after;

  std::vector<EntryPtr> apply;
  std::vector<std::pair<uint64_t, LogIndex>> reads;  // id, and the index to apply first
  std::vector<uint64_t> failed_reads;
  std::vector<ReplicaId> snapshots_wanted;
};

enum class Refusal : uint8_t {
  kNone,
  kNotLeader,
  kTransferring,   // leadership is on its way to another
  kTooMuch,        // too many uncommitted bytes, or too many reads wait
  kNotReady,       // no entry of this leader's term is committed yet
  kChangePending,  // the previous membership change is not committed
  kNoSuchChange,   // the change alters nothing or leaves no voter, or the transfer is not to another voter
};

struct Proposed {
  Refusal refusal = Refusal::kNone;
  // The place of the entry in the log, if it is ever committed.
  LogIndex index;
  Term term;
};

struct Change {
  // kAddVoter also promotes a learner.
  enum class Kind : uint8_t { kAddLearner, kAddVoter, kRemove } kind = Kind::kAddLearner;
  ReplicaId id;
};

class Raft {
 public:
  Raft(const Options& options, const Restored& restored);

  void Tick();
  // Takes any message from outside. Stale and misplaced messages are ignored. Junk, which no replica that keeps to the
  // protocol can have sent, is dropped and counted. Only a message that contradicts an election or a commit that has
  // taken place ends the process, since then the replica's own state is in doubt.
  void Step(const Message& message);
  void Persisted(const PersistAck& ack);
  void Applied(LogIndex index);

  Proposed Propose(std::string data);
  Proposed ProposeChange(const Change& change);
  // The read comes back in a Ready under this id: in `reads`, or in `failed_reads` when leadership is lost first.
  Refusal ReadIndex(uint64_t id);
  // Hands leadership to a voter; gives up after an election timeout.
  Refusal TransferLeadership(ReplicaId to);
  // Campaigns now, as if the election timeout had passed.
  void Campaign();
  // Campaigns as in a transfer, in a new group whose other replicas may not have started yet. So it repeats its
  // requests for votes at each tick, until that election ends.
  void TakeOver();
  // Tells a follower that its leader's process has ended. It then campaigns within a fifth of the election timeout, and
  // lets others do so.
  void LeaderGone(ReplicaId leader);
  // Tells a leader that a replica lives, though its answer to a heartbeat may be late. This counts for check-quorum
  // only.
  void Heard(ReplicaId replica);
  // Tells a follower that the leader of its term has committed its own entry at `index`, before an append or a
  // heartbeat says so. It has no effect unless the log has that entry.
  void LearnCommit(LogIndex index);

  // Drops the log up to `index`. A state that has that entry must be on disk, since a start needs one.
  void Compact(LogIndex index);
  // Offers a follower the state after entry `index`, which is applied here. Returns false, and sends nothing, if the
  // follower needs no snapshot any more or the log is compacted past `index`.
  bool OfferSnapshot(ReplicaId to, LogIndex index, std::string reference);

  bool HasReady() const;
  Ready TakeReady();

  Role role() const { return role_; }
  Term term() const { return term_; }
  ReplicaId vote() const { return vote_; }
  ReplicaId leader() const { return leader_; }  // kNobody when unknown
  LogIndex commit() const { return commit_; }
  LogIndex durable() const { return durable_; }
  const Log& log() const { return log_; }
  const Configuration& configuration() const { return log_.configuration(); }
  // Whether the configuration is not committed yet.
  bool ChangePending() const { return log_.configuration_index() > commit_; }
  const Options& options() const { return options_; }
  // The number of messages that were junk, since the start.
  uint64_t junk() const { return junk_; }
  // The leader's record of each other replica; empty while this replica does not lead.
  const std::map<ReplicaId, Progress>& progress() const { return progress_; }

  // Calls Broken when an invariant does not hold. The core calls this after every change.
  void CheckInvariants() const;

 private:
  struct PendingRead {
    uint64_t id;
    LogIndex index;
    uint64_t read_round;
  };

  // raft.cc: terms and roles.
  bool IsVoter() const { return configuration().IsVoter(options_.id); }
  bool HasOwnTermCommit() const { return log_.TermAt(commit_) == term_; }
  bool SettleTerm(const Message& message);
  void BecomeFollower(Term term, ReplicaId leader);
  void BecomeLeader();
  void ResetForTerm(Term term);
  void FailReads();
  void TickLeader();
  HardState CurrentHardState() const;
  void SendNow(Message message);
  void SendAfter(Message message);
  void Stamp(Message& message) const;
  void CommitTo(LogIndex index);

  // election.cc
  bool Promotable() const;
  void StartPreVote();
  void StartVote(bool transfer);
  void CountVote(ReplicaId voter, bool granted);
  void AskForVotes(MessageKind kind, Term term, bool transfer);
  bool Sticky(const Message& message) const;
  void OnVoteRequest(const Message& message);
  void OnTimeoutNow(const Message& message);

  // replication.cc
  void OnAppend(const Message& message);
  void OnAppendReply(const Message& message);
  void OnHeartbeat(const Message& message);
  void OnHeartbeatReply(const Message& message);
  void OnSnapshot(const Message& message);
  void ReplyToAppend(ReplicaId to, LogIndex match);
  void AppendOwn(EntryKind kind, std::string data, Configuration configuration);
  void SendAppends();
  bool MaySend(const Progress& progress) const;
  void SendWhatIsNew(ReplicaId to, Progress& progress);
  bool SendAppend(ReplicaId to, Progress& progress);
  void WantSnapshot(ReplicaId to, Progress& progress);
  void SendHeartbeats(bool for_reads);
  void MaybeCommit();
  void ConfirmReads();
  void MaybeFinishTransfer(ReplicaId id, const Progress& progress);

  // membership.cc
  std::optional<Configuration> After(const Change& change) const;
  void SyncProgress();
  void LeaveIfRemoved();

  const Options options_;

  Random random_;
  Log log_;

  // These three are on disk once a Ready has carried them and its ack has come.
  Term term_;
  ReplicaId vote_;
  LogIndex commit_;

  Role role_ = Role::kFollower;
  ReplicaId leader_;
  int election_elapsed_ = 0;
  int election_timeout_ = 0;  // between election_ticks and twice that, drawn anew for each wait
  int heartbeat_elapsed_ = 0;
  // Ticks since a leader was heard. A start counts as if a leader had just been heard: the replica may have promised
  // that leader something before the restart, and does not know it (thesis 6.2).
  int contact_elapsed_ = 0;

  // The votes that this candidate has been told, by voter; true for a granted one.
  std::map<ReplicaId, bool> votes_;
  Term takeover_term_;  // that of the election which TakeOver began

  // State that only a leader uses.
  std::map<ReplicaId, Progress> progress_;  // every replica but this one
  size_t uncommitted_bytes_ = 0;
  ReplicaId transferee_;
  uint64_t read_round_ = 0;
  bool read_round_open_ = false;  // whether the heartbeats of `read_round_` have yet to go out
  std::vector<PendingRead> reads_waiting_;

  // The log as it stands is on disk up to `durable_`, and the caller has been given it up to `handed_`.
  LogIndex durable_;
  LogIndex handed_;
  std::unique_ptr<SnapshotRef> install_;  // a snapshot that has yet to be handed out
  HardState handed_hard_state_;
  LogIndex applied_handed_;
  LogIndex applied_;

  uint64_t junk_ = 0;

  // Parts of the next Ready.
  std::vector<Message> send_now_;
  std::vector<Message> send_after_;
  std::vector<std::pair<uint64_t, LogIndex>> reads_done_;
  std::vector<uint64_t> reads_failed_;
  std::vector<ReplicaId> snapshots_wanted_;
};

}  // namespace troupe::raft

#endif  // TROUPE_KVSTORE_RAFT_RAFT_H_
