// The attempts that this process coordinates. It collects the answers to their Locks, lets them yield until the last
// has come, and tells resolvers whether an intent is still needed. It does no I/O, and is thread-safe.
//
//   locking  --all answers, a refusal, or a yield-->  deciding  --End-->      ended
//                                                               --Abandon-->  unknown
#ifndef TROUPE_KVSTORE_TXN_ATTEMPT_TABLE_H_
#define TROUPE_KVSTORE_TXN_ATTEMPT_TABLE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "absl/functional/function_ref.h"
#include "actor/base/mutex.h"
#include "kvstore/txn/lock_round.h"

namespace troupe::txn {

// The numbers are sent to other nodes.
enum class AttemptState : uint8_t {
  kUnknown,  // it may have committed, and nobody works on it
  kRunning,
  kEnded,  // it has never sent Commit and never will, or all shards have finished it: an intent may be released
};

class AttemptTable {
 public:
  struct Locking {
    TxnAttempt attempt;
    std::vector<ShardId> shards;  // ascending
    bool yields_in_outage = true;
  };

  // `process` is random, so that attempts from before a restart are unknown.
  explicit AttemptTable(uint64_t process) : process_(process) {}

  // For TxnAttempt::random.
  ClientId NewId();
  // The future ends when the attempt stops locking.
  Future<LockAnswers> Begin(Locking locking);
  // Returns false if the attempt has stopped locking.
  bool OnAnswer(const TxnAttempt& attempt, size_t part, absl::StatusOr<Outcomes> answer);
  // Does nothing once the attempt has all its answers. Before that, it makes the attempt yield.
  void StopLocking(const TxnAttempt& attempt);
  void YieldIf(absl::FunctionRef<bool(const Locking&)> matches);
  // Only the first of these two counts.
  void End(const TxnAttempt& attempt);
  void Abandon(const TxnAttempt& attempt);

  AttemptState StateOf(const TxnAttempt& attempt) const;
  // The shards of the attempts that have been locking since before the last call.
  std::set<ShardId> ShardsOfSlowAttempts();
  bool empty() const;

 private:
  struct Running : Locking {
    LockAnswers answers;
    size_t missing = 0;
    Reply<LockAnswers> reply;  // while it is locking
  };

  // When an answer arrives for an attempt that is locking.
  void CheckInvariants(const Running& locking) const TROUPE_REQUIRES(mutex_);

  const uint64_t process_;
  mutable Mutex mutex_;
  std::map<ClientId, Running> running_ TROUPE_GUARDED_BY(mutex_);
  // Attempts are numbered, so those that have ended take no memory.
  uint64_t last_number_ TROUPE_GUARDED_BY(mutex_) = 0;
  uint64_t last_abandoned_ TROUPE_GUARDED_BY(mutex_) = 0;
  uint64_t last_listed_ TROUPE_GUARDED_BY(mutex_) = 0;
};

}  // namespace troupe::txn

#endif  // TROUPE_KVSTORE_TXN_ATTEMPT_TABLE_H_
