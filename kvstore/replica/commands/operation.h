// A log command other than a client's write.
//
// To add one, give it a field in ShardCommand (shard.proto), write a header named *_command.h after the model of
// skip_revisions_command.h, and add its class to the table in command.cc.
//
// An entry's data is `format(1) time(8) ShardCommand`. The formats add:
//
//   2  writes; it is still read, but no longer written
//   3  expired keys, and the marker for comparing replicas
//   4  increments with a TTL, a shard's target voters, and the revisions that a recovery skips
//   5  writes of system rows
//   6  transactions, writes with a lease, and the renewal of the history
//   7  the phases and rows of transactions across shards
//   8  Locks with an age and shared keys, and the rows of etcd keyspaces
//   9  the seal of a shard that splits; any such entry sets AppliedPoint::scaled_limits, so writes get it when they may
//  10  the withdrawal of a split and the attempt that a seal belongs to, an early trim of the history, the cleanup of
//      what a child has inherited, and the verdict kGuardOutdated
//  11  the fingerprints of writes, and the steps of tracking changes
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_OPERATION_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_OPERATION_H_

#include <set>

#include "kvstore/replica/commands/judge.h"
#include "kvstore/storage/state_store.h"

namespace troupe::replica {

// The first byte of a command. An entry has the lowest format that covers its fields, so that the previous release
// can read it whenever possible. Stored logs have all of these formats.
inline constexpr char kBaseFormat = 3;          // cluster version 5
inline constexpr char kScaleOutFormat = 4;      // cluster version 6
inline constexpr char kSystemRowsFormat = 5;    // cluster version 7
inline constexpr char kCoordinationFormat = 6;  // cluster version 8
inline constexpr char kTransactionsFormat = 7;  // cluster version 11
inline constexpr char kProgressFormat = 8;      // cluster version 12
inline constexpr char kSplitFormat = 9;         // cluster version 14
inline constexpr char kDiskSpaceFormat = 10;    // cluster version 15
inline constexpr char kFingerprintFormat = 11;  // cluster version 16

class ChangeNotes;
class LockTable;
class ShardHistory;

// Each subclass also has:
//   static constexpr char kFormat                             the format that introduced it
//   static void Encode(arguments..., ShardCommand&)
//   static std::unique_ptr<LogOperation> Decode(ShardCommand&)   null if the entry has no such operation
class LogOperation {
 public:
  virtual ~LogOperation() = default;

  // Adds the keys whose records Apply needs.
  virtual void AddKeys(std::set<RowKey>& /*keys*/) const {}
  // Called right before Apply, so that it changes no locked row.
  virtual void SkipLockedRows(const LockTable& /*locks*/) {}
  // Must be deterministic. `change.applied` is set, and reflects all earlier entries.
  virtual void Apply(KeyRecords& records, StateChange& change) const = 0;
  // Called after Apply, for an operation that changes the history itself. Must be deterministic too.
  virtual void ApplyToHistory(const ShardHistory& /*history*/, StateChange& /*change*/) const {}
  // The same for the change notes.
  virtual void ApplyToNotes(const ChangeNotes& /*notes*/, StateChange& /*change*/) const {}
  // Whether every replica computes checksums of its state right after this entry.
  virtual bool TakesChecksums() const { return false; }
  virtual bool EnablesHistory() const { return false; }
  virtual bool Seals() const { return false; }
  virtual bool CleansInheritance() const { return false; }
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_OPERATION_H_
