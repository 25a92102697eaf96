// Reads until they may be served. A linearizable read waits for a leader, then for a ReadIndex round, and then until
// that index is applied. The round is shared with other shards if possible (read_rounds.h), and otherwise Raft's own.
#ifndef TROUPE_KVSTORE_REPLICA_READS_READ_QUEUE_H_
#define TROUPE_KVSTORE_REPLICA_READS_READ_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "actor/message/future.h"
#include "kvstore/keyspace/limit_scale.h"
#include "kvstore/raft/raft.h"
#include "kvstore/replica/commands/changes.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/replica/host/replica_host.h"

namespace troupe::replica {

using KeyReads = std::vector<std::pair<ReadKey, Reply<KeyReading>>>;
using KeyBatchReads = std::vector<std::pair<ReadKeyBatch, Reply<KeyReadings>>>;
using ChangeReads = std::vector<std::pair<ReadChanges, Reply<ChangePage>>>;

// Reads that share a ReadIndex round.
struct ReadBatch {
  KeyReads keys;
  std::vector<std::pair<ScanShard, Reply<ScanResult>>> scans;
  ChangeReads changes;
  std::vector<std::pair<ConfirmRead, Reply<ConfirmedState>>> confirmations;  // these count as scans
  KeyBatchReads key_batches;                                                 // each counts as one key
  std::vector<std::pair<ListenerCall, Reply<ListenerAnswer>>> calls;         // likewise
  raft::LogIndex last_proposed = {};                                         // when the round began

  bool empty() const {
    return keys.empty() && scans.empty() && changes.empty() && confirmations.empty() && key_batches.empty() &&
           calls.empty();
  }
};

class ReadQueue {
 public:
  explicit ReadQueue(ShardId shard, LimitScale scale = {}) : shard_(shard), scale_(scale) {}

  // Rejects the read if the queue is full.
  void Add(ReadKey&& read, Reply<KeyReading>&& reply);
  void Add(ReadKeyBatch&& read, Reply<KeyReadings>&& reply);
  void Add(ReadChanges&& read, Reply<ChangePage>&& reply);
  void Add(ListenerCall&& call, Reply<ListenerAnswer>&& reply);
  // The caller limits scans, because running ones count too.
  void Add(ScanShard&& scan, Reply<ScanResult>&& reply);
  void Add(ConfirmRead confirm, Reply<ConfirmedState>&& reply);
  // Puts reads that need no confirmation, or have it already, at the front.
  void AddReady(KeyReads reads, KeyBatchReads batches = {});

  struct SharedRound {
    uint64_t id;
    Future<raft::LogIndex> confirmed;  // the caller passes its outcome to OnSharedRound
  };
  // A leader starts a round for the waiting reads. A follower rejects them. While no leader is known, they keep
  // waiting.
  std::optional<SharedRound> RequestReadIndex(raft::Raft& raft, const BeginReadRound& begin_shared = nullptr);
  // Begins a shared round if it can. The read index is the leader's present commit index.
  std::optional<Future<raft::LogIndex>> BeginSharedRound(const raft::Raft& leader, const BeginReadRound& begin) const;
  // These two take note of rounds that were confirmed or have failed.
  void OnReady(const raft::Ready& ready);
  void OnSharedRound(uint64_t id, bool confirmed, const raft::Raft& raft);
  // The next batch that a state at `applied` may serve, without the reads whose callers have given up.
  std::optional<ReadBatch> TakeReady(raft::LogIndex applied);

  // These two affect only reads that are in no round yet.
  void RejectWaiting(const absl::Status& error);
  void RejectNearDeadline(Instant now);
  // Rejects the reads in every stage.
  void RejectAll(const absl::Status& error);

  size_t scans() const { return scans_; }
  // Reads in shared rounds do not count: they need no ticks, so the shard may be quiescent.
  bool idle() const { return waiting_.empty() && rounds_.empty() && confirmed_.empty() && after_proposals_.empty(); }
  void CheckInvariants() const;

 private:
  struct SharedReads {
    raft::Term term;
    raft::LogIndex index;
    ReadBatch batch;
  };

  // Reads have no effect, so those of a failed round can be retried, also under the next leader.
  void Retry(ReadBatch batch);
  // Sets aside the scans that wait for `last_proposed`, so that they delay no other read.
  void HoldScansAfterProposals(ReadBatch& batch);
  void DropAbandoned(ReadBatch& batch);
  // Removes the reads for which `remove` is true, whatever their kind.
  template <typename Predicate>
  void RemoveIf(ReadBatch& batch, Predicate remove);

  const ShardId shard_;
  const LimitScale scale_;
  ReadBatch waiting_;
  uint64_t last_round_ = 0;
  std::map<uint64_t, ReadBatch> rounds_;
  std::map<uint64_t, SharedReads> shared_rounds_;
  std::deque<std::pair<raft::LogIndex, ReadBatch>> confirmed_;  // with the index that must be applied first
  std::deque<ReadBatch> after_proposals_;
  // Totals over all stages.
  size_t keys_ = 0;
  size_t scans_ = 0;
  size_t changes_ = 0;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_READS_READ_QUEUE_H_
