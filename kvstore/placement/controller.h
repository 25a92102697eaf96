// Writes the cluster map. Every node has this actor, but only the one beside the map group's leader acts: it gathers
// what the nodes and shards report, lets reconcile.h compute the next map, commits it and sends it to all nodes. It
// keeps nothing that a new leader cannot learn again.
#ifndef TROUPE_KVSTORE_PLACEMENT_CONTROLLER_H_
#define TROUPE_KVSTORE_PLACEMENT_CONTROLLER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actor/actor.h"
#include "cluster/cluster.h"
#include "kvstore/placement/node_conditions.h"
#include "kvstore/placement/placement.h"
#include "kvstore/placement/reconcile.h"
#include "kvstore/replica/host/beats.h"
#include "kvstore/replica/replica.h"

namespace troupe {

struct ControllerHost {
  Cluster& cluster;
  Address<Placement> placement;  // this node's
  std::shared_ptr<Beats> beats;
  std::shared_ptr<const std::atomic<bool>> leads_map;
  // Asks the leader of a group for its state.
  std::function<Future<ShardState>(ShardId, Duration timeout)> ask_shard;
  // The shards that this node routes to. They include a split that is not published yet.
  std::function<ShardMap()> known_shards;
  // For the first map of a new cluster.
  ClusterSettings settings;
  NodeProfile self;
  Duration replace_after = kDefaultReplaceAfter;
};

// What a node sees of the others now.
NodeObservations ObserveNodes(const ClusterMap& map, Cluster& cluster, const Beats& beats, Instant watching_since,
                              Duration replace_after);

bool LiveVotersAreInSync(const ShardState& state, const NodeConditions& conditions);

struct ControllerTick {};
// A step between two ticks, so that a new node need not wait for the next.
struct StepSoon {};

class PlacementController : public Actor<PlacementController> {
 public:
  explicit PlacementController(ControllerHost host) : host_(std::move(host)) {}

  void Started(Context& context);
  void Handle(ControllerTick, Context& context);
  void Handle(StepSoon, Context& context) { Step(context); }

 private:
  // What is known of one run of a live node.
  struct Peer {
    uint64_t generation = 0;
    std::optional<NodeProfile> profile;
    uint64_t epoch = 0;  // the newest epoch that it has taken
    bool asking = false;
  };
  // All that the next map depends on. While it stays the same, nothing needs to be planned.
  struct Inputs {
    uint64_t epoch = 0;
    uint64_t reports = 0;
    NodeConditions conditions;
    bool split_is_done = false;
    bool operator==(const Inputs&) const = default;
  };

  void Step(Context& context);
  void ReadMap(Context& context);
  void WriteMap(ClusterMap next, Context& context);
  void Adopt(ClusterMap map, Context& context);
  void ContactPeers(Context& context);
  void Contact(const swim::Node& node, Peer& peer, Context& context);
  void AskMovingShards(Context& context);
  void AskSplittingShard(Context& context);
  void AskNewChildren(Context& context);
  bool SplitIsDone(Instant now) const;
  NodeObservations Observe(const ClusterMap& map) const;
  void PlanNextMap(Context& context);
  void ForgetRemovedNodes(const ClusterMap& map, Context& context);
  // Gossip tells no newcomer of the dead, so the leader may not know all that this node does.
  void ForgetAsFollower(Context& context);
  absl::StatusOr<Address<Replica>> MapReplica(Context& context) const;

  const ControllerHost host_;
  std::optional<Instant> leading_since_;
  ClusterMap map_;
  Instant next_read_;
  Instant busy_until_;
  bool awaiting_map_ = false;          // a read or write of the map is in flight
  std::map<std::string, Peer> peers_;  // by node ID
  std::set<ShardId> asked_;            // the shards whose answers are outstanding
  std::map<ShardId, uint64_t> settled_;
  bool asking_splitting_shard_ = false;
  std::pair<ShardId, uint32_t> split_attempt_;  // the last shard that reported one; shards split in ascending order
  std::map<ShardId, Instant> publish_at_;       // for the unpublished children that serve
  uint64_t reports_ = 0;                        // counts the changes of the profiles, `settled_` and `split_attempt_`
  Inputs planned_for_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_CONTROLLER_H_
