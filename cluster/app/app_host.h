// Runs an App on one node. Every node has an AppHost, since a node without actors still routes calls.
#ifndef TROUPE_CLUSTER_APP_APP_HOST_H_
#define TROUPE_CLUSTER_APP_APP_HOST_H_

#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "cluster/app/actor_registry.h"
#include "cluster/app/app.h"
#include "cluster/app/call_router.h"
#include "cluster/cluster.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe {

class AppHost {
 public:
  // Must be constructed before the cluster starts, and outlive the actor system.
  AppHost(Cluster& cluster, App app);

  // Spawns the named actors and runs the start hooks. Call it once the node knows the cluster's names: a claim made
  // earlier would count as older than those of actors that are already serving.
  absl::Status Start();

  // The first step of a graceful stop: rejects clients' further calls, and finishes those in flight. Then it drains
  // each named actor that another live node can replace, so that the name moves now and not when this node is found
  // dead.
  Future<void> HandOver(Duration timeout);
  // The last step: all exposed actors handle what is in their mailboxes, and terminate.
  Future<void> Drain(Duration timeout);

  // Adds the messages that clients may send to an actor of this node.
  void Describe(actor::v1::ActorInfo& info) const;

  const App& app() const { return app_; }
  ActorRegistry& registry() { return registry_; }
  CallRouter& router() { return router_; }

 private:
  std::vector<std::shared_ptr<LocalCell>> ReplaceableActors() const;

  Cluster& cluster_;
  const App app_;
  ActorRegistry registry_;
  CallRouter router_;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_APP_APP_HOST_H_
