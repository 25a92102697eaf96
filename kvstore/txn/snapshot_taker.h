// Takes all shards through the steps of a barrier (kvstore/replica/writes/barrier.h), and begins again if any step
// fails, as it does when a shard has split.
//
// Drain lapses after 500 ms and 20 round trips, and Hold after 200 ms and 2. For slow disks, retries double the fixed
// times, up to eightfold. A view's ID names the node that holds it, so it can be read after a change of leader.
#ifndef TROUPE_KVSTORE_TXN_SNAPSHOT_TAKER_H_
#define TROUPE_KVSTORE_TXN_SNAPSHOT_TAKER_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>

#include "actor/base/random.h"
#include "kvstore/service/cross_shard.h"
#include "kvstore/service/router.h"
#include "kvstore/store/task_runner.h"

namespace troupe::txn {

// Its tasks must all run in one TaskRunner.
class SnapshotTaker {
 public:
  static constexpr size_t kMaxWaiters = 1024;

  SnapshotTaker(Cluster& cluster, Router& router, Random random)
      : cluster_(cluster), router_(router), random_(random) {}

  // The caller has the snapshot to itself.
  Task<ClusterSnapshot> Take(Instant deadline);
  // As CrossShardCalls::ShareSnapshot. The first call's task takes the snapshots, and ends when nobody waits any more.
  Task<absl::Status> Share(Instant deadline, Reply<SharedSnapshot> reply);

  uint64_t taken() const { return taken_; }

 private:
  struct Waiter {
    Instant deadline;
    Reply<SharedSnapshot> reply;
    absl::Status failure;
  };

  // Tries once, and adapts the lapses to the outcome.
  Task<ClusterSnapshot> TryAndAdapt();
  Duration LongestRoundTrip() const;
  Instant NextTry(const absl::Status& failure);
  void DropWhenUnused(const std::weak_ptr<const ClusterSnapshot>& users, const ClusterSnapshot& snapshot);
  // Both lapses are multiplied by `scale`. kResourceExhausted means that it is not this barrier's turn.
  Task<ClusterSnapshot> TryOnce(int scale);
  // Sends the step to the positions from `first` to before `end`, and puts the views of kHold into the snapshot.
  Task<absl::Status> Step(BarrierStep::Kind kind, size_t first, size_t end, ClusterSnapshot& snapshot,
                          Duration timeout);

  Cluster& cluster_;
  Router& router_;
  Random random_;
  // Oldest first. The task that serves them owns them, so they are answered when the actor system stops.
  std::weak_ptr<std::deque<Waiter>> waiters_;
  int scale_ = 1;  // kept between calls, one of which may be too short to find it
  std::atomic<uint64_t> taken_ = 0;
};

}  // namespace troupe::txn

#endif  // TROUPE_KVSTORE_TXN_SNAPSHOT_TAKER_H_
