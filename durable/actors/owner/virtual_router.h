// Brings calls to the owner of a virtual actor, on whatever node, and retries them through a failover.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_VIRTUAL_ROUTER_H_
#define TROUPE_DURABLE_ACTORS_OWNER_VIRTUAL_ROUTER_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "actor/base/mutex.h"
#include "actor/base/random.h"
#include "cluster/app/virtual_calls.h"
#include "cluster/cluster.h"
#include "durable/actors/wire_messages.h"
#include "kvstore/keyspace/ids.h"
#include "kvstore/keyspace/request_id.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/raft/types.h"

namespace troupe {

class Router;

namespace durable {

class HostDirectory;
class OwnerTable;
class VirtualEndpoint;

// A call to a durable actor is retried until its deadline, and any other only while it was certainly not delivered.
// Thread-safe, and no call blocks. The arguments must outlive the actor system.
class VirtualRouter final : public VirtualCalls {
 public:
  VirtualRouter(Cluster& cluster, Router& router, HostDirectory& hosts, OwnerTable& owners, Random random);
  ~VirtualRouter() override;

  void Lookup(std::string name, Duration timeout, Done<actor::v1::LookupResponse> done) override;
  void Ask(actor::v1::Call call, Duration timeout, Done<actor::v1::Reply> done) override;
  void Tell(actor::v1::Call call, Duration timeout, Done<actor::v1::Accepted> done) override;
  // A call of any kind. It may be repeated, so a REPLAY that has succeeded can report NOT_FOUND.
  void Route(pb::OwnerCall call, Duration timeout, Done<actor::v1::Reply> done);
  Future<actor::v1::Reply> Route(pb::OwnerCall call, Duration timeout);
  // Routes a FORGIVE. Like any call, it is answered once the actor's earlier changes are committed.
  void Forgive(const std::string& actor, uint64_t sequence, Duration timeout, Done<actor::v1::Reply> done);
  // Tells the owner of the probe's actor, once. If it is lost, the asks of a cycle wait for their deadlines.
  void Probe(pb::CycleProbe probe);

  // The node is stopping. From now on a call is retried only for as long as a change of leader takes.
  void BeginStop() { stopping_ = true; }
  // While the node is cut off, a client's call with a request ID waits only briefly for an owner. The client can retry
  // it at another node.
  void SetCutOff(bool cut_off) { cut_off_ = cut_off; }

  ShardMap shard_map() const;
  ShardId ShardOf(const std::string& actor) const;
  // The node that leads the actor's shard, as far as this node knows; empty if it knows none.
  std::string OwnerOf(const std::string& actor) const;

 private:
  class RoutedCall;

  absl::Status Prepare(pb::OwnerCall& call) const;
  // For a call whose type is unknown: routes it if the catalog has that by now, and otherwise gives `unknown`.
  void RouteIfDeclared(pb::OwnerCall call, Duration timeout, absl::Status unknown, Done<actor::v1::Reply> done);
  // Quicker than asking the registry, as Routes does.
  std::string NodeNameOf(raft::ReplicaId replica) const;
  absl::StatusOr<Address<VirtualEndpoint>> EndpointOf(raft::ReplicaId replica);
  void ForgetEndpoint(raft::ReplicaId replica);
  // A call that waits for another node is sent again as soon as its shard has a new leader.
  void WatchLeader(const std::shared_ptr<RoutedCall>& call);
  void CheckLeaders();

  Cluster& cluster_;
  Router& router_;
  HostDirectory& hosts_;
  OwnerTable& owners_;
  std::atomic<size_t> calls_ = 0;
  std::atomic<uint64_t> next_ask_;
  std::atomic<bool> stopping_ = false;
  std::atomic<bool> cut_off_ = false;

  Mutex mutex_;
  Random random_ TROUPE_GUARDED_BY(mutex_);
  RequestIds ids_ TROUPE_GUARDED_BY(mutex_);
  std::map<uint32_t, Address<VirtualEndpoint>> endpoints_ TROUPE_GUARDED_BY(mutex_);  // by node number
  std::vector<std::weak_ptr<RoutedCall>> remote_calls_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace durable

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_OWNER_VIRTUAL_ROUTER_H_
