// Admits workers, and tells the cluster which actor types this node's workers host.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_WORKER_REGISTRY_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_WORKER_REGISTRY_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "actor/actor.h"
#include "cluster/cluster.h"
#include "durable/actors/hosts/virtual_endpoint.h"
#include "durable/actors/hosts/worker_table.h"
#include "troupe/actor/v1/host.pb.h"

namespace troupe::durable {

class HostDirectory;

struct AttachWorker {
  Address<WorkerHost> worker;
  actor::v1::HostRequest::Open open;
  int64_t connected_ms = 0;
};
struct DetachWorker {
  ActorId worker;
};
struct UpdateTypeClaims {};

// Holds a name in the cluster's registry, which only an actor's termination releases.
class TypeClaim : public Actor<TypeClaim> {};

class WorkerRegistry : public Actor<WorkerRegistry> {
 public:
  static constexpr bool kReentrant = true;

  WorkerRegistry(Cluster* cluster, HostDirectory* hosts) : cluster_(*cluster), hosts_(*hosts) {}

  // Replies once the other live nodes know of the types and the durable ones are stored, or after a second.
  Task<> Handle(AttachWorker attach, Reply<void> attached, Context& context);
  void Handle(DetachWorker detach, Context& context);
  void Handle(UpdateTypeClaims, Context& context);

 private:
  absl::Status Admit(const WorkerType& type) const;
  void UpdateClaims(Context& context);
  Task<> AwaitAnnounced(ConfirmHost confirm, Context& context);

  Cluster& cluster_;
  HostDirectory& hosts_;
  std::map<std::string, Address<TypeClaim>> claims_;
  std::set<std::string> known_types_;  // all that a worker has ever declared here
  bool retrying_ = false;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_WORKER_REGISTRY_H_
