// Linearizable reads that wait for locks. A transaction may have committed and be visible in another shard while this
// one still has its intent. A read waits only for the locks that cover it once its read index is applied: a later one
// belongs to a transaction that had not committed when the read began.
#ifndef TROUPE_KVSTORE_REPLICA_READS_LOCKED_READS_H_
#define TROUPE_KVSTORE_REPLICA_READS_LOCKED_READS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "kvstore/keyspace/limit_scale.h"
#include "kvstore/replica/commands/lock_table.h"
#include "kvstore/replica/reads/read_queue.h"

namespace troupe::replica {

// The bounds that contain only this key.
inline KeyBounds OnlyKey(const std::string& key) { return {key, key + '\0'}; }

class LockedReads {
 public:
  LockedReads(ShardId shard, const LockTable& locks, LimitScale scale = {})
      : shard_(shard), scale_(scale), locks_(locks) {}

  // Takes the reads that must wait out of the batch. Rejects them if too many wait.
  void TakeFrom(ReadBatch& batch);
  // The reads whose locks are gone.
  ReadBatch TakeUnlocked();
  // Those that have kept a read waiting for kPatienceWithHolders. Call it on each tick.
  LockTable::Blockers OverdueHolders(Instant now);
  void RejectNearDeadline(Instant now);
  // Finds the locks that are stuck, and rejects the batches that wait for those with StuckLockError.
  void RejectStuckBatches(Instant now);
  // Must be called before a snapshot replaces the locks, after which the horizons mean nothing.
  void RejectAll(const absl::Status& error);

  bool MustWait(const ReadKeyBatch& batch, uint64_t horizon) const;
  bool MustWait(const ConfirmRead& confirm, uint64_t horizon) const;
  size_t size() const { return keys_ + scans_; }

 private:
  struct Waiting : ReadBatch {
    Instant since = Instant::Never();
    Instant stuck_from = Instant::Never();
  };

  bool MustWait(const ReadKey& read, uint64_t horizon) const;
  bool MustWait(const ScanShard& scan, uint64_t horizon) const;
  // Returns how many it has rejected and removed.
  size_t RejectIfStuck(KeyBatchReads& batches) const;
  // Removes the reads for which `leaves(read, horizon)` is true, and returns those that it has not answered.
  template <typename Predicate>
  ReadBatch Sift(Predicate leaves);

  const ShardId shard_;
  const LimitScale scale_;
  const LockTable& locks_;
  std::map<uint64_t, Waiting> waiting_;  // by horizon
  size_t keys_ = 0;
  size_t scans_ = 0;
  uint64_t seen_changes_ = 0;
  std::optional<uint64_t> stuck_horizon_;  // the locks up to it are stuck
  Instant stuck_seen_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_READS_LOCKED_READS_H_
