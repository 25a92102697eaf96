#include "kvstore/admin/placement_observer.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "kvstore/admin/node_reporter.h"
#include "kvstore/admin/placement_snapshot.h"
#include "kvstore/admin/placement_upgrade.h"
#include "kvstore/placement/controller.h"
#include "kvstore/placement/placement.h"
#include "kvstore/store/fan_in.h"

namespace troupe {
namespace {

constexpr Duration kRecheckPause = absl::Milliseconds(50);

struct RemoteObservations {
  std::vector<std::optional<ShardState>> shards;
  std::optional<ShardState> map_group;
  std::map<std::string, NodeProfile> profiles;  // by node ID, of the members that have answered
  std::set<std::string> releases;
  bool backup_or_restore = false;
};

// A leader that has just taken over has not heard from its followers yet. So a voter on a live node counts as out of
// sync only if a second answer says so too.
void RecheckIfOutOfSync(Router& router, const ShardState& state, const NodeConditions& conditions, Instant deadline,
                        const std::shared_ptr<FanIn<RemoteObservations>>& answers) {
  const Instant when = router.executor().Now() + kRecheckPause;
  if (when + kRecheckPause > deadline || LiveVotersAreInSync(state, conditions)) return;
  (void)router.executor().RunAt(when, [&router, shard = state.shard, timeout = deadline - when, answers] {
    router.State(shard, timeout).Then([shard, answers](const absl::StatusOr<ShardState>& again) {
      if (!again.ok()) return;
      answers->Update([&](RemoteObservations& remote) {
        if (shard == kMapShard) remote.map_group = *again;
        for (std::optional<ShardState>& first : remote.shards) {
          if (first.has_value() && first->shard == shard) first = *again;
        }
      });
    });
  });
}

// Any node may serve one, also one without storage.
void AskWhatDefersSplits(Cluster& cluster, const std::shared_ptr<const ClusterMap>& map, Duration timeout,
                         const std::shared_ptr<FanIn<RemoteObservations>>& answers) {
  for (const swim::Member& member : cluster.Members()) {
    const absl::StatusOr<Address<NodeReporter>> reporter = cluster.Lookup<NodeReporter>(ReporterName(member.node.name));
    if (member.state != swim::State::kAlive || !reporter.ok()) continue;
    reporter->Ask(DescribeNode{}, timeout)
        .Then([answers, map](const absl::StatusOr<cluster::v1::NodeDescription>& node) {
          if (!node.ok()) return;
          const ClusterMap::Node* known = map->Find(node->info().node_id());
          answers->Update([&](RemoteObservations& remote) {
            remote.backup_or_restore |= node->serves_backup();
            if (known != nullptr && known->Stores()) remote.releases.insert(node->info().version());
          });
        });
  }
}

// Gossip and the shards' leaders notice only after a while that a node has stopped. An operator who relied on them
// could stop a second node meanwhile. So a member is up if it has answered, even a suspected one, and otherwise down.
void AddAnswersOfMembers(Cluster& cluster, const std::map<std::string, NodeProfile>& profiles,
                         PlacementSnapshot& snapshot) {
  for (const swim::Member& member : cluster.Members()) {
    if (!swim::IsActive(member.state)) continue;
    const ClusterMap::Node* const node = snapshot.map.Find(member.node.id);
    if (const auto profile = profiles.find(member.node.id); profile != profiles.end()) {
      if (node != nullptr) snapshot.conditions.liveness[node->number] = Liveness::kUp;
      const auto joining = std::ranges::find(snapshot.joining, member.node.name, &PlacementSnapshot::Joining::name);
      if (joining != snapshot.joining.end()) joining->storage = profile->second.storage;
      continue;
    }
    // A suspected member is down already, and gossip reports it.
    if (member.state != swim::State::kAlive) continue;
    if (member.node.id != cluster.self().id) {
      snapshot.silent.push_back(member.node);
    } else if (!cluster.health().Problems().contains(kStoppingSubject)) {
      continue;  // this node is up, since it answers the request for status
    }
    if (node == nullptr) continue;
    snapshot.conditions.liveness[node->number] = Liveness::kDown;
    snapshot.conditions.space.erase(node->number);
  }
}

void MarkDividing(const ClusterMap& published, const ShardMap& known, PlacementSnapshot& snapshot) {
  for (const auto& [shard, state] : snapshot.shards) {
    const bool is_new = known.ParentOf(shard).has_value() && !published.groups.contains(shard);
    if (is_new || known.IsRetired(shard)) snapshot.dividing.insert(shard);
  }
}

// A child's leader does not know which of its followers have their copy of the parent, and so can divide at once.
void NoteCopiesOfParents(uint32_t node, bool is_self, const Beats& beats, const ShardMap& known, Instant now,
                         PlacementSnapshot& snapshot) {
  for (const ShardId shard : snapshot.dividing) {
    std::optional<ShardState>& state = snapshot.shards.at(shard);
    if (!state.has_value()) continue;
    const ShardId parent = known.IsRetired(shard) ? shard : known.ParentOf(shard).value();
    for (CopyState& replica : state->copies) {
      if (replica.node != node) continue;
      replica.split = is_self ? beats.own_copy_status(parent) : beats.CopyStatusOf(node, parent, now);
    }
  }
}

}  // namespace

PlacementObserver::PlacementObserver(Cluster& cluster, Router& router, std::shared_ptr<const Beats> beats,
                                     Duration replace_after)
    : cluster_(cluster),
      router_(router),
      beats_(std::move(beats)),
      replace_after_(replace_after),
      started_(router.executor().Now()) {}

void PlacementObserver::Observe(Duration timeout, absl::AnyInvocable<void(PlacementSnapshot)> done) const {
  const std::shared_ptr<const ClusterMap> map = router_.routes().shared_map();
  // The local part comes last, so that a change during the wait cannot pass for balance.
  const auto answers = std::make_shared<FanIn<RemoteObservations>>(
      RemoteObservations(), [this, map, done = std::move(done)](RemoteObservations remote) mutable {
        PlacementSnapshot snapshot = ObserveLocally(remote.shards);
        MarkDividing(*map, router_.map(), snapshot);
        snapshot.map_group = std::move(remote.map_group);
        snapshot.mixed_releases = remote.releases.size() > 1;
        snapshot.backup_or_restore = remote.backup_or_restore;
        AddAnswersOfMembers(cluster_, remote.profiles, snapshot);
        done(std::move(snapshot));
      });
  const auto recheck = [&router = router_, conditions = Conditions(*map), deadline = router_.executor().Now() + timeout,
                        answers](const ShardState& state) {
    RecheckIfOutOfSync(router, state, conditions, deadline, answers);
  };
  router_.States(timeout).Then([answers, recheck](const absl::StatusOr<std::vector<std::optional<ShardState>>>& all) {
    if (!all.ok()) return;
    answers->Update([&](RemoteObservations& remote) { remote.shards = *all; });
    for (const std::optional<ShardState>& state : *all) {
      if (state.has_value()) recheck(*state);
    }
  });
  std::vector<ProfiledNode> members;
  for (const swim::Member& member : cluster_.Members()) {
    if (swim::IsActive(member.state)) members.push_back({.name = member.node.name, .id = member.node.id});
  }
  AskProfiles(members, timeout, [answers](const std::vector<ProfiledNode>& nodes) {
    for (const ProfiledNode& node : nodes) {
      if (!node.profile.has_value()) continue;
      answers->Update([&](RemoteObservations& remote) { remote.profiles[node.id] = *node.profile; });
    }
  });
  if (map->epoch == 0) return;
  if (map->ShardsPlanned() > map->ShardsWanted()) AskWhatDefersSplits(cluster_, map, timeout, answers);
  router_.State(kMapShard, timeout).Then([answers, recheck](const absl::StatusOr<ShardState>& state) {
    if (!state.ok()) return;
    answers->Update([&](RemoteObservations& remote) { remote.map_group = *state; });
    recheck(*state);
  });
}

PlacementSnapshot PlacementObserver::ObserveLocally(const std::vector<std::optional<ShardState>>& states) const {
  // The epoch that heartbeats are compared with rises just before the routes get the map.
  const bool peer_is_ahead = beats_->NodeWithNewerMap(router_.executor().Now()).has_value();
  const uint64_t announced = beats_->map_epoch();
  PlacementSnapshot snapshot{.map = router_.routes().map()};
  snapshot.newer_map_exists = peer_is_ahead || announced > snapshot.map.epoch;
  snapshot.shards = IndexByShard(router_.map(), states);
  MarkDividing(snapshot.map, router_.map(), snapshot);
  snapshot.conditions = Conditions(snapshot.map);
  const std::string self = cluster_.self().id;
  for (const ClusterMap::Node& node : snapshot.map.nodes) {
    const Beats::DiskNews disk =
        node.id == self ? beats_->own_disk() : beats_->DiskOf(node.number, router_.executor().Now());
    if (disk.room >= DiskRoom::kNone) snapshot.unwritable.insert(node.number);
    NoteCopiesOfParents(node.number, node.id == self, *beats_, router_.map(), router_.executor().Now(), snapshot);
  }
  for (const ProfiledNode& node : NodesNotIn(snapshot.map)) snapshot.joining.push_back({.name = node.name});
  for (const auto& [shard, leader] : Stalled()) snapshot.stalled.insert(shard);
  return snapshot;
}

StalledShards PlacementObserver::Stalled() const {
  StalledShards stalled = StalledAmong(beats_->Leaderships(router_.executor().Now()));
  std::erase_if(stalled, [shards = router_.map()](const auto& each) { return shards.IsRetired(each.first); });
  return stalled;
}

NodeConditions PlacementObserver::Conditions(const ClusterMap& map) const {
  return ConditionsOf(map, ObserveNodes(map, cluster_, *beats_, started_, replace_after_));
}

void PlacementObserver::AskProfiles(const std::vector<ProfiledNode>& nodes, Duration timeout,
                                    absl::AnyInvocable<void(std::vector<ProfiledNode>)> done) const {
  const auto answers = std::make_shared<FanIn<std::vector<ProfiledNode>>>(nodes, std::move(done));
  const std::vector<swim::Member> members = cluster_.Members();
  for (size_t i = 0; i < nodes.size(); ++i) {
    const std::string& id = nodes[i].id;
    // Another directory may have taken the name.
    if (std::ranges::none_of(members, [&](const swim::Member& member) { return member.node.id == id; })) continue;
    const absl::StatusOr<Address<Placement>> placement = cluster_.Lookup<Placement>(PlacementName(nodes[i].name));
    if (!placement.ok()) continue;
    placement->Ask(GetNodeProfile{}, timeout).Then([answers, i, id](absl::StatusOr<NodeProfile> profile) {
      if (!profile.ok() || profile->id != id) return;
      answers->Update([&](std::vector<ProfiledNode>& all) { all[i].profile = *std::move(profile); });
    });
  }
}

std::vector<ProfiledNode> PlacementObserver::NodesNotIn(const ClusterMap& map) const {
  std::vector<ProfiledNode> nodes;
  for (const swim::Member& member : cluster_.Members()) {
    if (member.state == swim::State::kAlive && map.Find(member.node.id) == nullptr) {
      nodes.push_back({.name = member.node.name, .id = member.node.id});
    }
  }
  return nodes;
}

}  // namespace troupe
