// Runs the virtual actors of one node.
//
// An actor's owner is the leader of its shard. It orders the actor's messages and commits their effects, but runs no
// user code. A host runs the handlers, and writes nothing. They are on the same node if that has the actor's type.
//
// The path of an ask: VirtualRouter finds the ShardOwner, through the VirtualEndpoint of another node if need be. The
// actor's Activation looks for a receipt, and sends the call to a TypeHost, which runs it on an ActorInstance. The
// Activation adds the effects to its CommitQueue, and replies when the shard has committed them.
//
// Read next: activation.h, rows/actor_rows.h, shard_owner.h, type_host.h; for workers, worker_host.h.
#ifndef TROUPE_DURABLE_ACTORS_VIRTUAL_RUNTIME_H_
#define TROUPE_DURABLE_ACTORS_VIRTUAL_RUNTIME_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "actor/base/random.h"
#include "cluster/app/app.h"
#include "cluster/cluster.h"
#include "cluster/streams/client_stream.h"
#include "durable/actors/hosts/host_directory.h"
#include "durable/actors/owner/status_budget.h"
#include "durable/actors/owner/virtual_router.h"
#include "durable/actors/type_stats.h"
#include "kvstore/replica/commands/shard_listener.h"
#include "kvstore/store/task_runner.h"

namespace troupe {

// Every node has one, since it owns the actors of the shards that it leads even if it hosts no type.
class VirtualRuntime {
 public:
  // How many bytes of messages the node's disk can still take; nothing if it sets no limit. Any thread may call it.
  using SpareDisk = std::function<std::optional<uint64_t>()>;

  // Must be constructed before the cluster starts, and outlive the actor system.
  VirtualRuntime(Cluster& cluster, Router& router, const App& app, SpareDisk spare_disk, size_t memory_bytes,
                 Random random);
  ~VirtualRuntime();

  // Call it once the cluster has started, and before the store does.
  void Start();
  // Call it first in a planned stop. Once the future has ended, the stop counts as no handler's crash.
  Future<void> BeginStop(Duration timeout);
  std::shared_ptr<ShardListener> listener() const;

  // The logic of HostService, for one stream. Call it after Start.
  std::unique_ptr<ClientSession<actor::v1::HostRequest>> OpenWorker(std::shared_ptr<ClientSink> sink);

  durable::VirtualRouter& router();
  durable::HostDirectory& hosts();
  durable::OwnerTable& owners();
  Cluster& cluster();
  const durable::TypeStatsTable& stats() const;
  const durable::StatusBudget& status_budget() const;
  // Runs the functions of actor_reader.h.
  const TaskRunner& runner() const;

 private:
  struct Parts;
  const std::unique_ptr<Parts> parts_;
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_VIRTUAL_RUNTIME_H_
