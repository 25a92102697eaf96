// Replaces a damaged or lost state with a snapshot from another node. The log is intact, so the replica still knows its
// votes and acknowledgements. It takes no part in Raft until the repair is done.
#ifndef TROUPE_KVSTORE_REPLICA_STATE_REPAIR_H_
#define TROUPE_KVSTORE_REPLICA_STATE_REPAIR_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/raft/raft.h"
#include "kvstore/replica/disk_tasks.h"
#include "kvstore/replica/host/replica_host.h"
#include "kvstore/storage/restore.h"

namespace troupe::replica {

// The nodes that may have the state: those of the voters in the log, then those of the target, since the shard may have
// moved while this replica was down.
std::vector<uint32_t> RepairSources(const RestoredCopy& damaged, const std::vector<raft::ReplicaId>& target);
// Puts the snapshot under the log. Returns false, and changes nothing, if the snapshot is too old for that.
bool AdoptSnapshot(RestoredCopy& damaged, FetchedState snapshot);
// kDataLoss if the message proves that the log has lost entries that this replica acknowledged. That cannot be
// repaired.
absl::Status CheckLogIsComplete(ShardId shard, const raft::Raft& raft, const raft::Message& message);

class StateRepair {
 public:
  StateRepair(ShardId shard, SlotRange slots, const ReplicaHost& host) : shard_(shard), slots_(slots), host_(host) {}

  void Begin(RestoredCopy damaged) { damaged_ = std::move(damaged); }
  bool active() const { return damaged_.has_value(); }

  // Asks the next node, unless a transfer is running. Calls `done` with the repaired replica once it is durable. Fails
  // if there is no node to ask.
  template <typename Context, typename Done>
  absl::Status Tick(const std::vector<raft::ReplicaId>& target, Context& context, Done done) {
    if (busy_) return absl::OkStatus();
    const absl::StatusOr<uint32_t> node = NextSource(target);
    if (!node.ok()) return node.status();
    busy_ = true;
    context.Then(host_.fetch({shard_, *node, slots_}),
                 [this, context, done](absl::StatusOr<FetchedState> fetched) mutable {
                   busy_ = false;
                   if (fetched.ok()) Replace(*std::move(fetched), context, done);
                 });
    return absl::OkStatus();
  }

 private:
  template <typename Context, typename Done>
  void Replace(FetchedState snapshot, Context& context, Done done) {
    const StateHold hold = snapshot.hold;  // until the write that names the state is queued
    if (!AdoptSnapshot(*damaged_, std::move(snapshot))) return;
    busy_ = true;
    WriteLogThen(host_.disk, RepairedLog(), context, [this, done]() mutable { done(Finish()); });
  }
  absl::StatusOr<uint32_t> NextSource(const std::vector<raft::ReplicaId>& target);
  LogWrite RepairedLog() const;
  RestoredCopy Finish();

  const ShardId shard_;
  const SlotRange slots_;
  const ReplicaHost& host_;
  std::optional<RestoredCopy> damaged_;
  bool busy_ = false;
  size_t attempts_ = 0;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_STATE_REPAIR_H_
