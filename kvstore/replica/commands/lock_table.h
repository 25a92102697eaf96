// The locks that transactions across shards hold in one shard, and the decisions that it keeps as their home. Every
// replica has the same table, which mirrors the rows of txn_rows.h. It is pure.
//
// Evaluation runs ahead of the store. A lock stops blocking later log entries when its release is evaluated, but reads
// see it until that change is written.
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_LOCK_TABLE_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_LOCK_TABLE_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "kvstore/keyspace/key_bounds.h"
#include "kvstore/keyspace/limit_scale.h"
#include "kvstore/replica/commands/shard_listener.h"
#include "kvstore/replica/commands/txn_rows.h"

namespace troupe::replica {

// Whether `matches` is true of any element of `rows`, a multimap by RowKey, that the step names.
template <typename Rows, typename Predicate>
bool NamesAny(const WriteKey& step, const Rows& rows, Predicate matches) {
  if (rows.empty()) return false;
  const bool is_prefix = step.step.action == TxnStep::Action::kDeletePrefix;
  for (auto next = rows.lower_bound({step.key, step.kind}); next != rows.end(); ++next) {
    const RowKey& row = next->first;
    if (row.kind != step.kind || (is_prefix ? !row.key.starts_with(step.key) : row.key != step.key)) break;
    if (matches(next->second)) return true;
  }
  return false;
}

// Whether this step of the request is compatible with others that only read its row.
inline bool CanShare(const WriteKeys& request, const WriteKey& step) {
  return step.step.only_reads() && (request.part == nullptr || request.HasAge());
}

// What the intent of a Lock counts against kMaxIntentBytes.
size_t IntentBytes(const WriteKeys& lock);

class LockTable {
 public:
  struct Holder : Intent {
    uint64_t revision = 0;  // that of the intent row
    uint64_t serial = 0;    // the value of changes() when it came
    bool released = false;
  };

  // `rows` are those of a state at this revision and clock. Fails if one is damaged.
  static absl::StatusOr<LockTable> Restore(const std::vector<KeyRecord>& rows, uint64_t revision, uint64_t clock);

  // For evaluation.
  void SetClock(uint64_t clock) { clock_ = clock; }
  const Holder* Find(const std::string& attempt) const;
  bool Blocks(const WriteKeys& request) const;
  // Whether `matches` is true of any holder that blocks the request.
  bool AnyBlocker(const WriteKeys& request, absl::FunctionRef<bool(const Intent&)> matches) const;
  bool DefersExpiry(const std::string& key) const;
  bool HasSpaceFor(size_t intents, size_t bytes, LimitScale scale) const;
  void Add(Intent intent, uint64_t revision);
  void Release(const std::string& attempt);
  // Must be called after each change that the store has taken.
  void OnWritten(const std::vector<KeyWrite>& writes);

  // For reads. They wait only for the locks that were there when changes() was `horizon`.
  bool DelaysRead(SystemKind kind, const KeyBounds& bounds, uint64_t horizon) const;
  // A scan opens its view later, when a shared key with a TTL may have expired.
  bool DelaysScan(SystemKind kind, const KeyBounds& bounds, uint64_t horizon) const;
  // The holders of those locks, by serial.
  using Blockers = std::map<uint64_t, const Intent*>;
  Blockers BlockersOfRead(SystemKind kind, const KeyBounds& bounds, uint64_t horizon) const;
  Blockers BlockersOfScan(SystemKind kind, const KeyBounds& bounds, uint64_t horizon) const;
  // A key that has no record has had none after this revision.
  uint64_t MissingSince(const RowKey& key) const;

  // Grows with each lock and written release.
  uint64_t changes() const { return changes_; }
  std::vector<UnfinishedAttempt> Unfinished() const;
  // Whether any intent has another home than this.
  bool HasForeignIntents(ShardId home) const;
  // The youngest first.
  std::vector<const Intent*> YoungerThan(const TxnAge& age) const;
  // Null if there is none.
  const Holder* Oldest() const;
  size_t intents() const { return holders_.size() + released_.size(); }
  size_t rows() const { return rows_.size(); }
  bool empty() const { return intents() == 0 && decisions_.empty(); }
  bool has_unwritten_releases() const { return !released_.empty(); }
  void CheckInvariants() const;

 private:
  using Holders = std::map<std::string, Holder>;
  struct RowLock {
    const Holder* holder = nullptr;
    bool shared = false;
  };
  static constexpr size_t kDeleteCells = 256;
  static constexpr uint64_t kAfterAllTtls = ExpiresWithLease(0);

  static bool AdmitsReaders(const RowLock& lock, uint64_t clock);
  static bool BlocksReader(const RowLock& lock, uint64_t horizon, uint64_t clock);
  bool Delays(SystemKind kind, const KeyBounds& bounds, uint64_t horizon, uint64_t clock) const;
  Blockers BlockersOf(SystemKind kind, const KeyBounds& bounds, uint64_t horizon, uint64_t clock) const;

  Holders holders_;                           // by attempt
  std::vector<Holders::node_type> released_;  // until OnWritten
  std::multimap<RowKey, RowLock> rows_;       // those of both
  size_t bytes_ = 0;                          // what `holders_` has
  std::set<std::string> decisions_;           // their attempts
  uint64_t clock_ = 0;                        // that of the last entry that was evaluated
  uint64_t changes_ = 0;
  // By the hash of a key: no such key was deleted after this revision.
  std::array<uint64_t, kDeleteCells> last_delete_ = {};
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_LOCK_TABLE_H_
