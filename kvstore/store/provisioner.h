// Creates and erases replicas on this node's disk, in steps that are safe to interrupt. No Replica actor may run for
// the shard meanwhile. An error means that the disk has failed, and that the process ends.
#ifndef TROUPE_KVSTORE_STORE_PROVISIONER_H_
#define TROUPE_KVSTORE_STORE_PROVISIONER_H_

#include <utility>
#include <vector>

#include "actor/actor.h"
#include "kvstore/replica/host/split_host.h"
#include "kvstore/replica/links/snapshots.h"
#include "kvstore/storage/disk.h"

namespace troupe {

// The replica begins empty. It learns its members, and all else, from the shard's leader.
struct CreateReplica {
  ShardId shard = 0;
  raft::ReplicaId id;
  bool is_child = false;  // whether a split has made the shard
};
// The answer comes when the tombstone is durable. The store's sweeper then drops the data.
struct EraseReplica {
  ShardId shard = 0;
};

// Takes the numbers for ReserveChildStates, and answers with the first.
struct TakeChildStates {
  using Result = StateId;
  ShardId parent = 0;
};

// Creates all of these children of `parent`, or after a crash none.
struct CreateChildren {
  DivideReplica parent;
  std::vector<split::ChildState> children;
};

class Provisioner : public Actor<Provisioner> {
 public:
  Provisioner(Disk disk, Address<Snapshots> snapshots) : disk_(disk), snapshots_(std::move(snapshots)) {}

  void Handle(CreateReplica create, Reply<void> reply, Context& context);
  void Handle(EraseReplica erase, Reply<void> reply, Context& context);
  void Handle(TakeChildStates take, Reply<StateId> reply, Context& context);
  void Handle(const CreateChildren& create, Reply<void> reply, Context& context);

 private:
  const Disk disk_;
  const Address<Snapshots> snapshots_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_PROVISIONER_H_
