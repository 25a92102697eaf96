// Each node's copy of the cluster map. The actor takes newer maps from the controller or from any peer, saves them so
// that a restarted node can route without a map leader, and passes them on within the node.
#ifndef TROUPE_KVSTORE_PLACEMENT_PLACEMENT_H_
#define TROUPE_KVSTORE_PLACEMENT_PLACEMENT_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "actor/actor.h"
#include "cluster/cluster.h"
#include "kvstore/placement/cluster_map.h"
#include "kvstore/placement/reconcile.h"
#include "kvstore/placement/version_raise.h"
#include "kvstore/replica/host/beats.h"
#include "kvstore/storage/log_writer.h"
#include "kvstore/storage/space_account.h"

namespace troupe {

// Comes several times a second: everything here is done again until it is done.
struct LookAtMap {};
// Ends the first step of version_raise.h.
struct PeersMet {};
// A map that the map group has committed. One that is not newer than the node's is ignored.
struct TakeMap {
  ClusterMap map;
};
// kUnavailable if the node has no map yet.
struct GetMap {
  using Result = TakeMap;
};
// The answer comes when this node has a map, and the cluster has formed.
struct AwaitMap {};
// The profile's name is not set.
struct GetNodeProfile {
  using Result = NodeProfile;
};
// The answer comes when the directory durably has at least this format. kFailedPrecondition: the node has another ID,
// or does not support the format.
struct RaiseFormat {
  std::string node_id;
  uint32_t format = 0;
};

// As SpaceAccount::ReserveForRestore.
struct RestoreClaim {
  uint64_t missing_bytes = 0;
};
struct ReserveForRestore {
  using Result = RestoreClaim;
  uint64_t bytes = 0;
};

// The subject of the problem that a node reports from the moment when it begins to stop. The node then gives no
// profile, so that `status` counts it as down while it still hands its shards over.
inline constexpr char kStoppingSubject[] = "stopping";

struct PlacementHost {
  Cluster& cluster;
  LogWriter& writer;
  std::shared_ptr<SpaceAccount> space;
  std::shared_ptr<Beats> beats;
  NodeProfile self;
  // Records a higher directory format. It may block.
  std::function<absl::Status(uint32_t format)> save_format;
  // Called in the actor's turns with each newer map.
  std::function<void(const ClusterMap&)> take;
  std::shared_ptr<VersionRaise> raise;
  // How long the first step of version_raise.h lasts.
  Duration time_to_meet_peers;
  // Ends the process.
  std::function<void(const absl::Status& reason)> refused;
};

class Placement : public Actor<Placement> {
 public:
  Placement(PlacementHost host, ClusterMap saved) : host_(std::move(host)), map_(std::move(saved)) {}

  void Started(Context& context);

  void Handle(LookAtMap, Context& context);
  void Handle(PeersMet, Context& context);
  void Handle(TakeMap taken, Context& context);
  void Handle(GetMap, Reply<TakeMap> reply, Context&);
  void Handle(AwaitMap, Reply<void> reply, Context&);
  void Handle(GetNodeProfile, Reply<NodeProfile> reply, Context& context);
  void Handle(ReserveForRestore reserve, Reply<RestoreClaim> reply, Context&) {
    reply(RestoreClaim{host_.space->ReserveForRestore(reserve.bytes)});
  }
  void Handle(const RaiseFormat& raise, Reply<void> reply, Context& context);

 private:
  NodeProfile Profile() const;
  void RefuseIfTooOld(const ClusterMap& offered) const;
  void Take(ClusterMap map, Context& context);
  void Announce();
  void SaveIfDue(Instant now);
  void PullIfBehind(Context& context);
  void ReportIfWaiting();
  bool Formed() const { return map_.epoch > 0 && map_.awaited_nodes == 0; }

  PlacementHost host_;
  ClusterMap map_;
  uint64_t saved_epoch_ = 0;
  Instant next_save_;
  bool pulling_ = false;
  std::vector<Reply<void>> waiting_;
};

// The name under which the placement of a node is registered.
std::string PlacementName(std::string_view node);

// Lets other nodes send the messages above. Called before the cluster starts.
void ExposePlacement(Cluster& cluster);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_PLACEMENT_H_
