// Keeps the cluster's map. Each node has one such actor. That of the node which leads the map group gives numbers to
// new nodes, plans where copies belong, and tells the map to all others; each node's own takes the map and tells the
// store here.
#ifndef TROUPE_KVSTORE_PLACEMENT_PLACEMENT_H_
#define TROUPE_KVSTORE_PLACEMENT_PLACEMENT_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actor/actor.h"
#include "cluster/cluster.h"
#include "kvstore/placement/cluster_map.h"
#include "kvstore/placement/planner.h"
#include "kvstore/replica/replica.h"

namespace troupe {

// Comes several times a second: everything here is done again until it is done.
struct LookAtMap {};
// The map as the map group has it.
struct TakeMap {
  ClusterMap map;
};
// The answer comes when this node has a map.
struct AwaitMap {};

class Placement : public Actor<Placement> {
 public:
  // Asks the leaders of all shards for their state, within a timeout.
  using Survey = std::function<Future<std::vector<std::optional<ShardState>>>(Duration)>;

  // `take` is called in this actor's turns with each newer map.
  Placement(Cluster* cluster, ShardId shards, Survey survey, std::function<void(const ClusterMap&)> take)
      : cluster_(*cluster), shards_(shards), survey_(std::move(survey)), take_(std::move(take)) {}

  void Started(Context& context);

  void Handle(LookAtMap, Context& context);
  void Handle(TakeMap taken, Context&) { Take(taken.map); }
  void Handle(AwaitMap, Reply<void> reply, Context&);

 private:
  void Take(const ClusterMap& map);
  // Returns whether there is something to improve.
  bool Improve(const ClusterMap& map, bool exists, Context& context);
  void Replace(const ClusterMap& map, std::vector<LiveNode> live, const Address<Replica>& group, Context& context);
  void Write(const ClusterMap& planned, const Condition& unchanged, const Address<Replica>& group, Context& context);
  void ReportIfWaiting(const ClusterMap& map);
  // Returns whether all know the map already.
  bool TellOthers(const ClusterMap& map, Context& context);
  std::vector<swim::Member> Live() const;

  Cluster& cluster_;
  const ShardId shards_;
  const Survey survey_;
  const std::function<void(const ClusterMap&)> take_;

  uint64_t epoch_ = 0;                           // that of the newest map
  using Run = std::pair<std::string, uint64_t>;  // a node's id and generation
  bool looking_ = false;                         // whether the map group is being asked
  std::map<Run, uint64_t> told_;                 // the epoch that each run of a node has heard of
  std::vector<Run> settled_with_;                // those who lived when the last look found nothing to do
  int looks_left_out_ = 0;
  std::vector<Reply<void>> waiting_;
};

// The name under which the placement of a node is registered.
std::string PlacementName(std::string_view node);

// Lets maps come in from other nodes. Called before the cluster starts.
void ExposePlacement(Cluster& cluster);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_PLACEMENT_H_
