#include "kvstore/placement/controller.h"

#include <glog/logging.h>

#include <algorithm>

#include "kvstore/placement/map_events.h"
#include "kvstore/placement/operator_changes.h"
#include "kvstore/placement/split_orders.h"

namespace troupe {
namespace {

constexpr Duration kIdleTick = absl::Milliseconds(200);
constexpr Duration kBusyTick = absl::Milliseconds(40);
// After a start or a change of the map, more is likely to follow. A long transfer needs no close watch.
constexpr Duration kBusyFor = absl::Seconds(2);
constexpr Duration kAskTimeout = absl::Seconds(2);
// Heartbeats tell of an operator's change sooner. A read ends the map group's quiescence.
constexpr Duration kRereadInterval = absl::Seconds(5);
// How long a split waits for live replicas that are still dividing, so that the next one does not leave them behind.
constexpr Duration kTimeToDivide = absl::Seconds(2);

}  // namespace

NodeObservations ObserveNodes(const ClusterMap& map, Cluster& cluster, const Beats& beats, Instant watching_since,
                              Duration replace_after) {
  NodeObservations observed{.members = cluster.Members(),
                            .now = cluster.system().executor().Now(),
                            .watching_since = watching_since,
                            .replace_after = replace_after};
  const std::string self = cluster.self().id;
  for (const ClusterMap::Node& node : map.nodes) {
    if (beats.Heard(node.number, observed.now)) observed.heard.insert(node.number);
    const Beats::DiskNews disk = node.id == self ? beats.own_disk() : beats.DiskOf(node.number, observed.now);
    if (disk.room != DiskRoom::kEnough) observed.full_disks.insert(node.number);
    if (!disk.fit()) observed.unfit.insert(node.number);
    if (auto space = node.id == self ? beats.own_space() : beats.SpaceOf(node.number, observed.now)) {
      observed.space[node.number] = std::move(space);
    }
    if (map.ShardsPlanned() == map.shards()) continue;
    const ShardId splitting = map.shard_map().next_to_split();
    const split::CopyStatus copy =
        node.id == self ? beats.own_copy_status(splitting) : beats.CopyStatusOf(node.number, splitting, observed.now);
    if (copy == split::CopyStatus::kNeedsSpace) observed.split_lacks_space.insert(node.number);
  }
  return observed;
}

bool LiveVotersAreInSync(const ShardState& state, const NodeConditions& conditions) {
  return std::ranges::none_of(
      state.copies, [&](const CopyState& each) { return each.voter && !each.ready && conditions.IsUp(each.node); });
}

void PlacementController::Started(Context& context) {
  busy_until_ = context.Now() + kBusyFor;
  context.After(absl::ZeroDuration(), ControllerTick{});
}

void PlacementController::Handle(ControllerTick, Context& context) {
  context.After(context.Now() < busy_until_ ? kBusyTick : kIdleTick, ControllerTick{});
  Step(context);
}

void PlacementController::Step(Context& context) {
  if (!*host_.leads_map) {
    leading_since_.reset();
    return ForgetAsFollower(context);
  }
  if (!leading_since_.has_value()) {
    leading_since_ = context.Now();
    next_read_ = Instant();
  }
  if (awaiting_map_) return;
  if (context.Now() >= next_read_ || host_.beats->map_epoch() > map_.epoch) return ReadMap(context);
  ContactPeers(context);
  AskMovingShards(context);
  AskSplittingShard(context);
  AskNewChildren(context);
  PlanNextMap(context);
}

absl::StatusOr<Address<Replica>> PlacementController::MapReplica(Context& context) const {
  return context.system().Lookup<Replica>(ReplicaName(kMapShard, host_.self.name));
}

void PlacementController::ReadMap(Context& context) {
  const absl::StatusOr<Address<Replica>> replica = MapReplica(context);
  if (!replica.ok()) return;
  awaiting_map_ = true;
  context.Then(replica->Ask(ReadKey{kMapKey}, kAskTimeout), [this, context](absl::StatusOr<KeyReading> read) mutable {
    awaiting_map_ = false;
    if (!read.ok()) return;
    if (!read->record.has_value()) return WriteMap(FoundingMap(host_.settings, host_.self), context);
    absl::StatusOr<ClusterMap> map = DecodeClusterMap(read->record->value, read->record->version);
    if (!map.ok()) return context.Fail(map.status());
    if (map->version < kOldestServingVersion) {
      LOG(INFO) << "raising the cluster from version " << map->version << " to " << kOldestServingVersion;
      RaiseVersion(*map, kOldestServingVersion);
      return WriteMap(*std::move(map), context);
    }
    Adopt(*std::move(map), context);
    ForgetRemovedNodes(map_, context);
  });
}

void PlacementController::WriteMap(ClusterMap next, Context& context) {
  const absl::StatusOr<Address<Replica>> replica = MapReplica(context);
  if (!replica.ok()) return;
  awaiting_map_ = true;
  next_read_ = Instant();  // unless the write succeeds
  const Condition unchanged = next.epoch == 0 ? Condition::IfAbsent() : Condition::IfVersion(next.epoch);
  Future<std::vector<WriteOutcome>> written =
      replica->Ask(OneWrite({kMapKey, EncodeClusterMap(next), unchanged}), kAskTimeout);
  context.Then(std::move(written), [this, context, next = std::move(next)](const auto& outcomes) mutable {
    awaiting_map_ = false;
    if (!outcomes.ok() || !outcomes->front().condition_held) return;
    next.epoch = outcomes->front().version;
    for (NodeEvent& event : DescribeMapChange(map_, next)) host_.cluster.health().events().Add(std::move(event));
    Adopt(std::move(next), context);
    ForgetRemovedNodes(map_, context);
  });
}

void PlacementController::Adopt(ClusterMap map, Context& context) {
  if (map.epoch != map_.epoch) busy_until_ = context.Now() + kBusyFor;
  map_ = std::move(map);
  next_read_ = context.Now() + kRereadInterval;
  planned_for_ = {};
  std::erase_if(publish_at_, [this](const auto& child) { return child.first < map_.shard_map().end(); });
  host_.placement.Tell(TakeMap{map_});
  ContactPeers(context);
}

void PlacementController::ContactPeers(Context& context) {
  std::map<std::string, Peer> live;
  for (const swim::Member& member : host_.cluster.Members()) {
    if (member.state != swim::State::kAlive) continue;
    const Peer& before = peers_[member.node.id];
    Peer& peer = live[member.node.id];
    peer = before.generation == member.node.generation ? before : Peer{member.node.generation};
    if (!peer.asking) Contact(member.node, peer, context);
  }
  peers_ = std::move(live);
}

void PlacementController::Contact(const swim::Node& node, Peer& peer, Context& context) {
  const bool admitted = map_.Find(node.id) != nullptr;
  if (peer.profile.has_value() && (peer.epoch >= map_.epoch || !admitted)) return;
  const absl::StatusOr<Address<Placement>> placement = host_.cluster.Lookup<Placement>(PlacementName(node.name));
  if (!placement.ok()) return;
  // Null if the node has died or restarted meanwhile.
  const auto answered = [this, node]() -> Peer* {
    const auto found = peers_.find(node.id);
    if (found == peers_.end() || found->second.generation != node.generation) return nullptr;
    found->second.asking = false;
    return &found->second;
  };
  peer.asking = true;
  if (peer.profile.has_value()) {
    return context.Then(placement->Ask(TakeMap{map_}, kAskTimeout),
                        [answered, epoch = map_.epoch](const absl::Status& taken) {
                          if (Peer* peer = answered(); peer != nullptr && taken.ok()) peer->epoch = epoch;
                        });
  }
  context.Then(placement->Ask(GetNodeProfile{}, kAskTimeout),
               [this, context, answered, node](absl::StatusOr<NodeProfile> profile) mutable {
                 Peer* peer = answered();
                 if (peer == nullptr || !profile.ok() || profile->id != node.id) return;
                 profile->name = node.name;
                 peer->profile = *std::move(profile);
                 ++reports_;
                 context.After(kBusyTick, StepSoon{});
               });
}

void PlacementController::AskMovingShards(Context& context) {
  for (const auto& [shard, group] : map_.groups) {
    if (!group.Moving() || !asked_.insert(shard).second) continue;
    context.Then(host_.ask_shard(shard, kAskTimeout), [this, id = shard](const absl::StatusOr<ShardState>& state) {
      asked_.erase(id);
      if (!state.ok() || state->settled_epoch <= settled_[id]) return;
      settled_[id] = state->settled_epoch;
      ++reports_;
    });
  }
}

void PlacementController::AskSplittingShard(Context& context) {
  const std::optional<ShardId> shard = map_.SplittingShard();
  if (!shard.has_value() || host_.known_shards().IsRetired(*shard)) return;
  if (std::exchange(asking_splitting_shard_, true)) return;
  context.Then(host_.ask_shard(*shard, kAskTimeout), [this](const absl::StatusOr<ShardState>& state) {
    asking_splitting_shard_ = false;
    if (!state.ok()) return;
    const std::pair reported(state->shard, state->split_attempt);
    if (reported <= split_attempt_) return;
    split_attempt_ = reported;
    ++reports_;
  });
}

// A child's leader answers only after it has committed an entry.
void PlacementController::AskNewChildren(Context& context) {
  const ShardMap published = map_.shard_map();
  if (!host_.known_shards().IsRetired(published.next_to_split())) return;
  for (const ShardId child : published.ChildrenOf(published.next_to_split())) {
    if (!asked_.insert(child).second) continue;
    context.Then(host_.ask_shard(child, kAskTimeout), [this, context, child](const absl::StatusOr<ShardState>& state) {
      asked_.erase(child);
      if (!state.ok() || !leading_since_.has_value()) return;
      const Instant now = context.Now();
      Instant& publish_at = publish_at_.try_emplace(child, now + kTimeToDivide).first->second;
      if (LiveVotersAreInSync(*state, ConditionsOf(map_, Observe(map_)))) publish_at = now;
      busy_until_ = now + kBusyFor;
    });
  }
}

bool PlacementController::SplitIsDone(Instant now) const {
  const ShardMap published = map_.shard_map();
  return std::ranges::all_of(published.ChildrenOf(published.next_to_split()), [&](ShardId child) {
    const auto found = publish_at_.find(child);
    return found != publish_at_.end() && found->second <= now;
  });
}

NodeObservations PlacementController::Observe(const ClusterMap& map) const {
  NodeObservations observed = ObserveNodes(map, host_.cluster, *host_.beats, *leading_since_, host_.replace_after);
  for (const auto& [id, peer] : peers_) {
    const ClusterMap::Node* const node = map.Find(id);
    const bool has_report = node != nullptr && peer.profile.has_value() && peer.profile->space != nullptr;
    if (has_report) observed.space.try_emplace(node->number, peer.profile->space);  // unless a heartbeat had one
  }
  return observed;
}

void PlacementController::PlanNextMap(Context& context) {
  Inputs inputs{map_.epoch, reports_, ConditionsOf(map_, Observe(map_)), SplitIsDone(context.Now())};
  if (inputs == planned_for_) return;
  planned_for_ = std::move(inputs);
  std::vector<NodeProfile> live;
  for (const auto& [id, peer] : peers_) {
    if (peer.profile.has_value()) live.push_back(*peer.profile);
  }
  std::ranges::sort(live, {}, &NodeProfile::name);
  ClusterMap next = map_;
  AdmitNodes(next, live);
  if (planned_for_.split_is_done) PublishSplit(next);
  NodeObservations observed = Observe(next);
  auto& versions = observed.supported_versions.emplace();
  for (const NodeProfile& profile : live) versions[profile.id] = profile.supported_version;
  const NodeConditions conditions = ConditionsOf(next, observed);
  const auto [reporter, attempt] = split_attempt_;
  AdvanceSplitOrder(next, conditions, reporter == next.shard_map().next_to_split() ? attempt : 0);
  Reconcile(next, conditions, settled_);
  if (next != map_) WriteMap(std::move(next), context);
}

// A dead node cannot leave gossip by itself, whether it was decommissioned, or the map has dropped it as an application
// node or never admitted it.
void PlacementController::ForgetAsFollower(Context& context) {
  const Instant now = context.Now();
  if (now < next_read_) return;
  next_read_ = now + kRereadInterval;
  if (std::ranges::count(host_.cluster.Members(), swim::State::kDead, &swim::Member::state) == 0) return;
  // An outdated map may lack a node that holds replicas.
  if (!host_.beats->Leaderships(now).contains(kMapShard) || host_.beats->NodeWithNewerMap(now).has_value()) return;
  context.Then(host_.placement.Ask(GetMap{}, kAskTimeout), [this, context](const absl::StatusOr<TakeMap>& own) mutable {
    if (own.ok()) ForgetRemovedNodes(own->map, context);
  });
}

void PlacementController::ForgetRemovedNodes(const ClusterMap& map, Context& context) {
  for (const swim::Member& member : host_.cluster.Members()) {
    if (member.state != swim::State::kDead) continue;
    // Gossip has one entry for each name, which may stand for another directory that is expected back.
    const auto expected = [&](const auto& node) { return node.name == member.node.name && !node.removed(); };
    const bool dropped =
        context.Now() - member.since >= host_.replace_after && std::ranges::none_of(map.nodes, expected);
    const ClusterMap::Node* node = map.Find(member.node.id);
    if (!dropped && (node == nullptr || !node->removed())) continue;
    context.Then(host_.cluster.Forget(member.node.name, kAskTimeout), [](const absl::Status&) {});
  }
}

}  // namespace troupe
