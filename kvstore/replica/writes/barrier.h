// A leader's part in a snapshot of the whole cluster. Each step must succeed in all shards before the next begins.
//
//   Drain    holds back Locks, asks the holders to yield, and answers once leadership is confirmed and no
//            intent is left
//   Hold     stops applying entries, while a view is opened
//   Resume   continues, and confirms that the replica has led in one term since Drain
//
// Between the last Hold and the first Resume, every shard was exactly at its view, with no transaction half done. The
// barrier is in memory only. It lapses if its coordinator is slow or dies, and then the later steps fail.
#ifndef TROUPE_KVSTORE_REPLICA_WRITES_BARRIER_H_
#define TROUPE_KVSTORE_REPLICA_WRITES_BARRIER_H_

#include <cstdint>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/replica/state_machine.h"
#include "kvstore/replica/writes/parked_writes.h"

namespace troupe::replica {

class ShardBarrier {
 public:
  // The coordinator chooses when a step lapses, up to this.
  static constexpr Duration kMaxLapse = absl::Seconds(4);

  ShardBarrier(ShardId shard, SlotRange slots, ShardStateMachine& state, ParkedWrites& queue)
      : shard_(shard), limits_rate_(slots.first == 0), state_(state), queue_(queue) {}

  // `term` is the one that the replica leads. The caller then confirms that by a read index, and calls OnConfirmed.
  absl::Status Drain(uint64_t token, raft::Term term, Instant now, Instant lapses);
  void OnConfirmed(uint64_t token, Reply<ScanResult> reply);
  absl::Status Hold(uint64_t token, Instant lapses);
  // Returns the term that the replica must then be confirmed to lead.
  absl::StatusOr<raft::Term> Resume(uint64_t token);
  void Cancel(uint64_t token);
  // Must be called after every event, and before each of the above. `term` is 0 if the replica does not lead.
  void Update(raft::Term term, Instant now);

  bool active() const { return stage_ != Stage::kOff; }
  absl::Status LapsedError() const;

 private:
  enum class Stage : uint8_t { kOff, kDraining, kDrained, kHolding };

  void End();

  const ShardId shard_;
  const bool limits_rate_;  // for the cluster, since the shard of slot 0 is drained first
  ShardStateMachine& state_;
  ParkedWrites& queue_;
  Stage stage_ = Stage::kOff;
  uint64_t token_ = 0;  // that of the last barrier, also when it has ended
  raft::Term term_;
  Instant began_;
  Instant lapses_;
  Instant next_admitted_;
  Reply<ScanResult> drained_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_WRITES_BARRIER_H_
