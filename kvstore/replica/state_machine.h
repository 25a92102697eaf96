// Applies committed entries to the state store, in batches. For each batch it reads the records that the commands
// depend on, evaluates the commands, and writes the result together with the applied index.
//
// ApplyNext takes a batch through these steps. It may return between any two, and the next call continues there.
//
//   1. Start     Take committed entries, decode them, and list the rows that they need (StartBatch).
//   2. Read      Read those rows from memory. If they are not there, the caller runs DiskRead on another thread.
//   3. Evaluate  Turn the commands into one StateChange. A request that needs more of a value goes back to step 2.
//   4. Write     Pass the change to the store (WritePending). If the store refuses it, the next tick retries.
#ifndef TROUPE_KVSTORE_REPLICA_STATE_MACHINE_H_
#define TROUPE_KVSTORE_REPLICA_STATE_MACHINE_H_

#include <cstddef>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/raft/raft.h"
#include "kvstore/replica/commands/answered_requests.h"
#include "kvstore/replica/commands/batch_input.h"
#include "kvstore/replica/commands/change_notes.h"
#include "kvstore/replica/commands/command.h"
#include "kvstore/replica/commands/history.h"
#include "kvstore/replica/commands/lock_table.h"
#include "kvstore/replica/host/replica_host.h"

namespace troupe::replica {

struct EntryBatch {
  std::vector<raft::EntryPtr> entries;  // none if `change` ends in the middle of one
  size_t bytes = 0;                     // the size of the entries
  bool takes_checksums = false;         // whether the last entry asks for checksums
  // Per entry and request. A duplicate whose result the client has already acknowledged has no outcomes.
  std::vector<std::vector<std::vector<WriteOutcome>>> outcomes;
  StateChange change;
  std::vector<KeyChange> recorded = {};  // what the batch added to the history
};

class ShardStateMachine {
 public:
  struct Step {
    enum class Kind {
      kIdle,           // nothing can be applied now
      kApplied,        // `batch` is in the state
      kNeedsDiskRead,  // run DiskRead() on a blocking thread, and pass the result to OnDiskRead
      kBadEntry,       // an entry cannot be decoded
      kReadFailed,
    };
    Kind kind = Kind::kIdle;
    absl::Status error;
    std::optional<EntryBatch> batch;
  };

  ShardStateMachine(ShardId shard, SlotRange slots, const ReplicaHost& host)
      : shard_(shard), slots_(slots), host_(host), history_(slots), notes_(slots), txn_rows_(slots) {}

  // Fails if the deduplication table or an intent is damaged.
  absl::Status Open(StateId state, const AppliedPoint& applied, const std::vector<AnswersRow>& answers,
                    const std::vector<KeyRecord>& txn_rows = {});
  // Tells the first time in the expiry index of the state that was opened; 0 if there is none.
  void SetEarliestExpiry(uint64_t at);
  // Discards the unapplied entries, which the snapshot covers. The old state serves reads until FinishInstall.
  absl::Status BeginInstall(const FetchedState& snapshot);
  // Switches to the snapshot, once the log store refers to it. Returns the state to drop.
  StateId FinishInstall(const FetchedState& snapshot);

  void Enqueue(std::vector<raft::EntryPtr> committed);
  // Applies at most one batch. Unless it is `urgent`, a busy replica collects entries for a few ticks first: writing
  // ten costs little more than writing one. A leader cannot wait, so it lets the store defer its writes for as long.
  Step ApplyNext(const raft::Raft& raft, bool urgent);
  auto DiskRead() const {
    return [&states = host_.disk.states, state = state_, slots = slots_, reads = pending_->reads] {
      return ReadBatchInput(states, state, slots, reads, StateStore::ReadFrom::kDisk);
    };
  }
  absl::Status OnDiskRead(absl::StatusOr<BatchInput> found);
  void Tick();
  // Nothing is applied until each Pause has had its Resume.
  void Pause() { ++pauses_; }
  void Resume() { --pauses_; }
  bool paused() const { return pauses_ > 0; }

  StateId id() const { return state_; }
  const AppliedPoint& applied() const { return applied_; }
  const ShardHistory& history() const { return history_; }
  const ChangeNotes& notes() const { return notes_; }
  const LockTable& locks() const { return locks_; }
  const AnsweredRequests& answered() const { return answered_; }
  bool sealed() const { return applied_.sealed.has_value(); }
  raft::LogIndex applied_index() const { return applied_.point.index; }
  // Whether changes were deferred, so that more ticks are needed to have them written.
  bool defers() const { return defer_ticks_left_.has_value(); }
  // Whether a request with this ID would only get its stored outcomes, or an error.
  bool HasAnswered(const RequestId& id) const;
  // Whether so much is committed and not applied that no more entries should be accepted.
  bool backlogged() const { return backlog_bytes_ > host_.max_unapplied_bytes; }

 private:
  // The batch that is being applied.
  struct Pending {
    EntryBatch batch;
    std::vector<LogCommand> commands;  // one per entry
    BatchReads reads;                  // what must be read before the evaluation can go on
    BatchInput input;                  // what has been read, as the evaluation has left it
    size_t next_entry = 0;       // where Evaluate continues; the number of that entry's outcomes tells at which request
    size_t rewritten_bytes = 0;  // the stored values that the current entry has put into the change
    size_t noted_writes = 0;     // how many of the change's writes ChangeNotes has seen
    std::optional<EntryBatch> part = std::nullopt;  // set by CutPart, and written before the evaluation goes on
    bool deletes_ranges = false;  // whether a command has a range delete, which looks at keys that it does not name
    bool closed = false;          // whether the last entry allows no other after it: checksums, a seal or a cleanup
    bool evaluated = false;       // whether `batch.change` is complete, so that only the write remains
  };

  absl::Status StartBatch(bool leader);
  std::vector<raft::EntryPtr> TakeCommittedEntries();
  // Decodes as many entries as may share a batch, which is at least one, and lists the rows that they need.
  absl::Status DecodeEntries(Pending& next, bool leader);
  void PutBackUndecodedEntries(Pending& next);
  void AddInput(BatchInput input);
  // The same on every replica, unlike that of the host.
  LimitScale ScaleAt(const AppliedPoint& point) const {
    return point.scaled_limits ? LimitScale::Of(slots_) : LimitScale();
  }
  // Stops at a request that needs more reads, or a part to be written.
  void Evaluate();
  void ApplyOperations(const LogCommand& command);
  void NoteChanges();
  // Whether the values that the request writes again are loaded. If not, it arranges their reads.
  bool LoadRewrittenValues(const WriteKeys& request);
  // Ends the change before the next request. Only a stored entry of release 0.3 rewrites enough for that.
  void CutPart();
  void FinishChange(AnsweredRequests::Entry last, StateChange& change);
  // These return nothing if more must be read first. They are then called again, with the same request.
  using Answer = std::optional<std::vector<WriteOutcome>>;
  Answer AnswerRequest(WriteKeys& request, AnsweredRequests::Entry entry);
  // `others_hold` says whether the comparisons in a transaction's other shards hold.
  Answer EvaluateRequest(const WriteKeys& request, bool others_hold = true);
  // Whether the request only sets keys that nothing else in the batch looks at. Overwrite then moves its values.
  bool MayOverwrite(const WriteKeys& request) const;
  std::vector<WriteOutcome> Overwrite(WriteKeys& request);
  // Adds the outcomes to the deduplication table.
  void Remember(const RequestId& id, AnsweredRequests::Entry entry, const std::vector<WriteOutcome>& outcomes);
  void DeleteExpiredKeys(const WriteKeys& request);

  // state_machine_txn.cc: the phases of transactions across shards.
  // Adds what Commit and Finish need, and returns its LoadedBytesOf.
  size_t AddTxnReads(const LogCommand& command, BatchReads& reads) const;
  std::vector<WriteOutcome> Lock(const WriteKeys& lock);
  Answer EndAttempt(const TxnPart& part, AnsweredRequests::Entry entry);
  Answer RunIntent(const Intent& intent, TxnVerdict verdict);
  RowKey FenceOf(const TxnAttempt& attempt) const { return {txn_rows_.FenceKey(attempt.group), SystemKind::kTxn}; }
  // Returns the row's version.
  uint64_t WriteTxnRow(std::string key, std::optional<std::string> value);

  // Writes the evaluated batch, or the part that was cut from it.
  Step WritePending(const raft::Raft& raft);
  // These two return whether the store has taken the write.
  bool Write(const StateChange& change, const raft::Raft& raft);
  bool WriteDeferredChanges(const raft::Raft& raft);
  // When the pending change, which leads to `next`, has been written.
  void CheckInvariants(const AppliedPoint& next) const;

  const ShardId shard_;
  const SlotRange slots_;
  const ReplicaHost& host_;
  const ShardHistory history_;
  const ChangeNotes notes_;
  const TxnRows txn_rows_;
  StateId state_;         // the state in the store that reads and writes go to; FinishInstall replaces it
  AppliedPoint applied_;  // how far that state has got; it advances only when the store has taken a change
  // These two change during the evaluation, so they are ahead of `applied_` while a batch is pending.
  AnsweredRequests answered_;
  LockTable locks_;
  LockTable snapshot_locks_;  // from BeginInstall to FinishInstall
  // False only if no key has a TTL, which spares plain overwrites a read. The first write with a TTL sets it, and only
  // SetEarliestExpiry clears it.
  bool may_have_ttls_ = true;

  // The committed entries that are in no batch yet, in log order and grouped as they came. No group is empty.
  std::deque<std::vector<raft::EntryPtr>> committed_;
  size_t backlog_bytes_ = 0;  // the size of those entries and of the pending batch
  // How much longer entries that are not urgent are collected. Each batch restarts the count.
  int collect_ticks_left_ = 0;
  // How much longer the store may keep deferred changes. The first deferrable change starts the count, and any other
  // write ends it.
  std::optional<int> defer_ticks_left_;
  std::optional<Pending> pending_;  // from StartBatch until the batch is written, or a snapshot replaces it
  int pauses_ = 0;                  // the calls of Pause that have had no Resume yet
  bool reading_ = false;            // whether a disk read is running, from kNeedsDiskRead to OnDiskRead
  bool stalled_ = false;            // whether the store has refused a write since the last tick
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_STATE_MACHINE_H_
