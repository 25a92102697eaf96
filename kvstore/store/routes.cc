#include "kvstore/store/routes.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/replica/links/raft_links.h"
#include "kvstore/replica/replica.h"

namespace troupe {
namespace {

// The confirmed members; the target while there are none.
std::vector<raft::ReplicaId> ConfirmedMembers(const ClusterMap& map, ShardId shard) {
  const ClusterMap::Group* const group = map.GroupFor(shard);
  if (group == nullptr) return {};
  return group->members.empty() ? group->target : group->members;
}

// A joining replica comes last: until its leader contacts it, it holds a request instead of refusing it.
std::vector<raft::ReplicaId> LikelyLeaders(const ClusterMap::Group& group) {
  std::vector<raft::ReplicaId> replicas = group.Replicas();
  const auto members_end = replicas.begin() + std::ssize(group.members);
  const auto preferred = std::find(replicas.begin(), members_end, group.leader);
  if (preferred != members_end) std::rotate(replicas.begin(), preferred, preferred + 1);
  return replicas;
}

}  // namespace

void Routes::SetMap(ClusterMap map) {
  auto shared = std::make_shared<const ClusterMap>(std::move(map));
  ReleasableMutexLock lock(mutex_);
  map_.swap(shared);
  const ShardMap before = shard_map(), published = map_->shard_map();
  const bool is_ahead = before.founding() == published.founding() && before.size() > published.size();
  if (!is_ahead) counts_ = ShardCounts{published.founding(), published.size()};
  knows_shards_ = true;
  restoring_ = map_->restoring;
  number_floor_ = map_->number_floor;
  has_origin_ = !map_->origin.empty();
  ++epoch_;
  lock.Unlock();
  AnnounceSplits(before, published);
}

void Routes::LearnSplit(ShardId parent) {
  ReleasableMutexLock lock(mutex_);
  const ShardMap before = shard_map();
  const std::optional<ShardMap> after = ShardMap::FromCounts(before.founding(), before.founding() + parent + 1);
  if (!knows_shards_ || !after.has_value() || before.IsRetired(parent)) return;
  counts_ = ShardCounts{after->founding(), after->size()};
  ++epoch_;
  lock.Unlock();
  AnnounceSplits(before, *after);
}

void Routes::LearnShard(ShardId shard) {
  if (!knows_shards_) return;
  const ShardMap shards = shard_map();
  if (shard >= shards.end() && shards.IsValid(shard)) LearnSplit(*shards.ParentOf(shard));
}

void Routes::AnnounceSplits(const ShardMap& before, const ShardMap& after) {
  if (!tell_) return;
  for (ShardId parent = before.next_to_split(); after.IsRetired(parent); ++parent) tell_(parent);
}

std::shared_ptr<const ClusterMap> Routes::shared_map() const {
  MutexLock lock(mutex_);
  return map_;
}

bool Routes::Change(Route& route, Leader leader) {
  if (route.leader.replica == leader.replica && route.leader.term == leader.term) return false;
  route.leader = leader;
  route.heard = false;
  route.cached.reset();
  ++epoch_;
  return true;
}

void Routes::SetLeader(ShardId shard, raft::ReplicaId leader, raft::Term term) {
  LearnShard(shard);
  {
    MutexLock lock(mutex_);
    Route& route = routes_[shard];
    route.led = leader != raft::kNobody;
    route.cached.reset();
    // A replica that is joining, leaving or cut off may know less than the heartbeats have told.
    if (term < route.leader.term) return;
    if (!Change(route, {leader, route.led ? term : route.leader.term}) || !route.led) return;
  }
  if (tell_) tell_(shard);
}

void Routes::SetLedBy(uint32_t node, const std::vector<std::pair<ShardId, raft::Term>>& shards) {
  std::vector<ShardId> changed;
  {
    MutexLock lock(mutex_);
    for (const auto& [shard, term] : shards) {
      const ClusterMap::Group* const group = map_->GroupFor(shard);
      const raft::ReplicaId replica = group == nullptr ? raft::kNobody : group->ReplicaOn(node);
      if (replica == raft::kNobody) continue;  // this node's map is behind; a later heartbeat will do
      Route& route = routes_[shard];
      if (term > route.leader.term || (term == route.leader.term && route.leader.replica == raft::kNobody)) {
        Change(route, {replica, term});
        changed.push_back(shard);
      }
      if (route.leader.replica != replica || route.heard) continue;
      route.heard = true;
      route.cached.reset();
    }
  }
  for (const auto& [shard, term] : shards) LearnShard(shard);
  if (!tell_) return;
  for (const ShardId shard : changed) tell_(shard);
}

bool Routes::IsLed(ShardId shard) const {
  MutexLock lock(mutex_);
  const auto route = routes_.find(shard);
  return route != routes_.end() && route->second.led;
}

bool Routes::ReachesCopies() const {
  std::set<uint32_t> nodes;
  const std::shared_ptr<const ClusterMap> map = shared_map();
  for (const auto& [shard, group] : map->groups) {
    for (const raft::ReplicaId copy : ConfirmedMembers(*map, shard)) nodes.insert(NodeOf(copy));
  }
  return nodes.empty() || std::any_of(nodes.begin(), nodes.end(), [this](uint32_t node) {
           const std::optional<Directory::Holder> holder = cluster_.Find(NodeName(node));
           return holder.has_value() && holder->reachable;
         });
}

Routes::Leader Routes::LeaderWithTerm(ShardId shard) const {
  MutexLock lock(mutex_);
  const auto route = routes_.find(shard);
  return route == routes_.end() ? Leader() : route->second.leader;
}

std::string Routes::NodeNameOf(raft::ReplicaId replica) const {
  const std::optional<Directory::Holder> holder = cluster_.Find(NodeName(NodeOf(replica)));
  if (holder.has_value()) return holder->node.name;
  MutexLock lock(mutex_);
  const ClusterMap::Node* node = map_->Find(NodeOf(replica));
  return node != nullptr ? node->name : absl::StrCat("node ", NodeOf(replica));
}

std::optional<Routes::Target> Routes::Choose(ShardId shard, const Route& route, const Tried& tried) const {
  const auto untried = [&](raft::ReplicaId replica) { return std::ranges::count(tried.nodes, NodeOf(replica)) == 0; };
  const auto [leader, term] = route.leader;
  if (leader != raft::kNobody && untried(leader)) {
    return Target{.replica = leader, .address = {}, .watched = route.led || route.heard, .term = term};
  }
  const ClusterMap::Group* const group = map_->GroupFor(shard);
  if (group == nullptr) return std::nullopt;
  for (const raft::ReplicaId replica : LikelyLeaders(*group)) {
    if (untried(replica)) return Target{.replica = replica, .address = {}, .guessed = true, .term = term};
  }
  return std::nullopt;
}

absl::StatusOr<Routes::Target> Routes::Find(ShardId shard, Tried& tried) {
  absl::Status why;
  while (true) {
    std::optional<Target> target;
    {
      MutexLock lock(mutex_);
      const Route& route = routes_[shard];
      if (std::exchange(tried.term, route.leader.term) != route.leader.term) tried.nodes.clear();
      if (route.cached.has_value() && tried.nodes.empty()) return *route.cached;
      target = Choose(shard, route, tried);
    }
    if (!target.has_value()) {
      return why.ok() ? absl::UnavailableError(absl::StrCat("no replica of ", ShardName(shard), " is known")) : why;
    }
    const std::string node = NodeNameOf(target->replica);
    absl::StatusOr<Address<Replica>> address = cluster_.Lookup<Replica>(ReplicaName(shard, node));
    if (!address.ok()) {
      why = absl::UnavailableError(address.status().message());
      Refused(shard, *target);
      tried.nodes.push_back(NodeOf(target->replica));
      continue;
    }
    target->address = *std::move(address);
    target->here = node == cluster_.self().name;
    MutexLock lock(mutex_);
    Route& route = routes_[shard];
    if (target->guessed) {
      // A local member is among the first to learn of an election.
      target->watched = target->here && std::ranges::count(ConfirmedMembers(*map_, shard), target->replica) > 0;
    } else if (route.leader.replica == target->replica && route.leader.term == target->term) {
      target->watched = route.led || route.heard;
      route.cached = target;
    }
    return *std::move(target);
  }
}

uint32_t Routes::OwnNumber() const {
  const std::shared_ptr<const ClusterMap> map = shared_map();
  const ClusterMap::Node* const self = map->Find(cluster_.self().id);
  return self == nullptr ? 0 : self->number;
}

std::vector<std::string> Routes::NodesOf(ShardId shard) const {
  std::vector<std::string> nodes;
  for (const raft::ReplicaId member : ConfirmedMembers(*shared_map(), shard)) nodes.push_back(NodeNameOf(member));
  // A node that has just founded a cluster knows no map yet.
  if (nodes.empty()) nodes.push_back(cluster_.self().name);
  return nodes;
}

std::vector<std::string> Routes::StayingNodesOf(ShardId shard) const {
  const std::shared_ptr<const ClusterMap> map = shared_map();
  std::vector<std::string> nodes;
  for (const raft::ReplicaId member : ConfirmedMembers(*map, shard)) {
    if (std::ranges::count(map->GroupFor(shard)->target, member) > 0) nodes.push_back(NodeNameOf(member));
  }
  return nodes.empty() ? NodesOf(shard) : nodes;
}

std::vector<Address<Replica>> Routes::Reachable(ShardId shard) const {
  std::vector<std::string> nodes = NodesOf(shard);
  const std::string self = cluster_.self().name;
  if (std::erase(nodes, self) > 0) nodes.push_back(self);
  std::vector<Address<Replica>> copies;
  for (const std::string& node : nodes) {
    absl::StatusOr<Address<Replica>> copy = cluster_.Lookup<Replica>(ReplicaName(shard, node));
    if (copy.ok()) copies.push_back(*std::move(copy));
  }
  return copies;
}

void Routes::Served(ShardId shard, const Target& target) {
  if (!target.guessed) return;
  MutexLock lock(mutex_);
  Route& route = routes_[shard];
  if (route.leader.replica == raft::kNobody) Change(route, {target.replica, route.leader.term});
}

void Routes::Refused(ShardId shard, const Target& target) {
  MutexLock lock(mutex_);
  Route& route = routes_[shard];
  // The replica may have been elected since it was asked.
  if (target.guessed || route.leader.replica != target.replica || route.leader.term != target.term) return;
  // The local replica reports when it stops leading. No heartbeat would bring it back if it were forgotten earlier.
  if (!target.here || !route.led) route.leader.replica = raft::kNobody;
  route.cached.reset();
}

std::string Routes::AddressOf(raft::ReplicaId replica) const {
  const std::optional<Directory::Holder> holder = cluster_.Find(NodeName(NodeOf(replica)));
  return holder.has_value() && holder->reachable ? holder->node.address : "";
}

Routes::Copies Routes::CopiesAmong(const std::vector<raft::ReplicaId>& replicas) const {
  Copies copies;
  for (raft::ReplicaId replica : replicas) {
    copies.nodes.push_back(NodeNameOf(replica));
    const std::optional<Directory::Holder> holder = cluster_.Find(NodeName(NodeOf(replica)));
    if (!holder.has_value() || !holder->reachable) copies.missing.push_back(copies.nodes.back());
  }
  return copies;
}

Routes::Copies Routes::CopiesOf(ShardId shard) const {
  const std::shared_ptr<const ClusterMap> map = shared_map();
  const ClusterMap::Group* const group = map->GroupFor(shard);
  if (group == nullptr) return {};
  const Copies members = CopiesAmong(ConfirmedMembers(*map, shard));
  // The shard may have reached its target before the map could confirm that, and have lost its quorum there.
  const Copies target = CopiesAmong(group->target);
  return !target.HasQuorum() && target.missing.size() > members.missing.size() ? target : members;
}

std::vector<std::string> Routes::MissingForQuorum(ShardId shard) const {
  Copies copies = CopiesOf(shard);
  if (copies.HasQuorum()) return {};
  return std::move(copies.missing);
}

std::vector<std::string> Routes::UnknownNodes() const {
  std::set<std::string> known = {cluster_.self().name};
  for (const swim::Member& member : cluster_.Members()) known.insert(member.node.name);
  const std::shared_ptr<const ClusterMap> map = shared_map();
  std::vector<std::string> names;
  for (const ClusterMap::Node& node : map->nodes) {
    // A node that changes its directory is in the map twice.
    if (!known.contains(node.name) && map->HasReplicas(node) && known.insert(node.name).second) {
      names.push_back(node.name);
    }
  }
  return names;
}

std::string Routes::Describe(ShardId shard) const {
  if (const raft::ReplicaId leader = LeaderOf(shard); leader != raft::kNobody) {
    return absl::StrCat(ShardName(shard), " on ", NodeNameOf(leader));
  }
  const Copies copies = CopiesOf(shard);
  std::string text = absl::StrCat(ShardName(shard), " has no leader");
  if (!copies.nodes.empty()) absl::StrAppend(&text, "; its replicas are on ", absl::StrJoin(copies.nodes, ", "));
  if (!copies.missing.empty()) {
    absl::StrAppend(&text, ", of which ", absl::StrJoin(copies.missing, ", "), " cannot be reached");
  }
  return text;
}

std::string Routes::Describe(ShardId shard, absl::string_view cause) const {
  const std::string text = Describe(shard);
  return absl::StartsWith(text, cause) ? text : absl::StrCat(text, " (", cause, ")");
}

}  // namespace troupe
