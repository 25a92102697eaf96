// The leader finds expired keys and proposes their deletion. All replicas therefore delete them at the same log index,
// and none consults a clock of its own.
#ifndef TROUPE_KVSTORE_REPLICA_WRITES_EXPIRY_SCHEDULER_H_
#define TROUPE_KVSTORE_REPLICA_WRITES_EXPIRY_SCHEDULER_H_

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/raft/raft.h"
#include "kvstore/replica/state_machine.h"

namespace troupe::replica {

class ExpiryScheduler {
 public:
  ExpiryScheduler(const ReplicaHost& host, const ShardStateMachine& state) : host_(host), state_(state) {}

  // Starts over with a new state, whose earliest expiry time is `next`, or 0.
  void Reset(uint64_t next);
  void OnApplied(const std::vector<KeyWrite>& writes);

  // If keys are due, lists them on a blocking thread and proposes their deletion. Calls `done` with OK after a proposal
  // or with a storage error, and otherwise not at all.
  template <typename Context, typename Done>
  void Tick(raft::Raft& raft, Context& context, Done done) {
    if (!IsDue(raft, context.Now())) return;
    scanning_ = true;
    backlogged_ = false;
    // Writes that are applied during the scan set next_ again.
    const uint64_t due = std::exchange(next_, 0);
    context.RunBlocking(
        [&states = host_.disk.states, state = state_.id(), from = deleted_before_,
         most = kMaxKeysPerEntry + state_.locks().rows()] { return states.Expiries(state, from, most); },
        [this, &raft, context, due, done](absl::StatusOr<std::vector<Expiry>> found) mutable {
          scanning_ = false;
          // The blocking threads were busy. The next tick retries.
          if (absl::IsResourceExhausted(found.status())) return Schedule(due);
          if (!found.ok() || Propose(*found, raft, context.Now())) done(found.status());
        });
  }

  // Whether the last entry was full, so that more keys may be overdue. Tick should then run as soon as that entry is
  // applied. Otherwise it should wait for its period, which collects the keys for one entry.
  bool backlogged() const { return backlogged_; }
  // No key expires before this time of the shard's clock. It is 0 if no key has a TTL.
  uint64_t next() const { return next_; }

 private:
  static constexpr size_t kMaxKeysPerEntry = 1000;

  void Schedule(uint64_t at);
  bool IsDue(const raft::Raft& raft, Instant now) const;
  bool Propose(std::vector<Expiry>& earliest, raft::Raft& raft, Instant now);

  const ReplicaHost& host_;
  const ShardStateMachine& state_;
  uint64_t next_ = 0;
  uint64_t deleted_before_ = 0;  // all keys that expired before this time are gone
  uint64_t first_locked_ = 0;    // the earliest expiry that was left out for its lock; 0 for none
  bool scanning_ = false;
  bool backlogged_ = false;
  raft::Proposed last_proposal_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_WRITES_EXPIRY_SCHEDULER_H_
