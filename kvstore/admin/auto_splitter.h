// Splits shards as the cluster grows. Every node has this actor, but only the one beside the map group's leader acts.
//
// It measures the cluster, and writes the number that placement/split_policy.h chooses into the map as a plan. It then
// orders that plan's splits one by one, so that none begins after a node has failed or a backup has begun.
#ifndef TROUPE_KVSTORE_ADMIN_AUTO_SPLITTER_H_
#define TROUPE_KVSTORE_ADMIN_AUTO_SPLITTER_H_

#include <atomic>
#include <memory>
#include <utility>

#include "actor/actor.h"
#include "kvstore/admin/placement_service.h"
#include "kvstore/placement/split_policy.h"

namespace troupe {

// All of it must outlive the actor.
struct AutoSplitterHost {
  Cluster& cluster;
  const Routes& routes;
  const PlacementObserver& observer;
  PlacementService& service;
  std::shared_ptr<const std::atomic<bool>> leads_map;
};

struct AutoSplitTick {};

class AutoSplitter : public Actor<AutoSplitter> {
 public:
  explicit AutoSplitter(AutoSplitterHost host) : host_(std::move(host)) {}

  void Started(Context& context);
  void Handle(AutoSplitTick, Context& context);

 private:
  // Each of these ends by scheduling the next tick.
  void Plan(const ClusterMap& map, Context& context);
  void OrderNextSplit(Context& context);
  void Await(Future<void> change, Context& context);

  const AutoSplitterHost host_;
  SustainedNeed need_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_AUTO_SPLITTER_H_
