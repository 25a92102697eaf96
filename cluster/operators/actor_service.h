// The actors of the cluster as operators see them: the logic of troupe.actor.v1.ActorService, below gRPC. The front
// door of this room, which answers what operators ask of a cluster and knows nothing of keys and values.
//
// The way of one listing: the node that is asked for ListActors goes from node to node in the order of their names. It
// asks the NodeAgent of each, which it finds under "node/" and the node's name, for a page of the actors there. Unless
// the first fills the page, the others are asked at once. It answers when the caller's page is full or no node is left.
// A node that does not answer in its share of the time is skipped and named as unreachable.
//
// Read next: cluster/cluster.h (Lookup and Members, on which it stands).
#ifndef TROUPE_CLUSTER_OPERATORS_ACTOR_SERVICE_H_
#define TROUPE_CLUSTER_OPERATORS_ACTOR_SERVICE_H_

#include <functional>
#include <string>
#include <utility>

#include "cluster/cluster.h"
#include "cluster/operators/done.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe {

// Asks a node for one page of its own actors.
struct ListActorsHere {
  using Result = actor::v1::ListActorsResponse;
  actor::v1::ListActorsRequest request;
};

// Adds what a higher layer knows about an actor of this node to its entry in a listing.
using DescribeActor = std::function<void(actor::v1::ActorInfo& info)>;

// Lists the actors of its node. The agent is registered in the cluster as "node/" and the node's name.
class NodeAgent : public Actor<NodeAgent> {
 public:
  explicit NodeAgent(std::string node, DescribeActor describe = nullptr)
      : node_(std::move(node)), describe_(std::move(describe)) {}

  absl::StatusOr<actor::v1::ListActorsResponse> Handle(ListActorsHere list, Context& context);

 private:
  const std::string node_;
  const DescribeActor describe_;
};

// Thread-safe; no call blocks. The cluster must outlive this object and its calls.
class ActorService {
 public:
  explicit ActorService(Cluster& cluster) : cluster_(cluster) {}

  // Lets nodes ask each other. Call this before the cluster's Start.
  static void Expose(Cluster& cluster);
  // Spawns the agent of this node. Call this after the cluster's Start.
  absl::Status Start(DescribeActor describe = nullptr);

  // `done` is called once, by the timeout at the latest.
  void ListActors(const actor::v1::ListActorsRequest& request, Duration timeout,
                  Done<actor::v1::ListActorsResponse> done);

 private:
  class Listing;

  Cluster& cluster_;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_OPERATORS_ACTOR_SERVICE_H_
