#include "kvstore/routes.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/replica/raft_links.h"
#include "kvstore/replica/replica.h"

namespace troupe {

void Routes::SetMap(ClusterMap map) {
  MutexLock lock(mutex_);
  map_ = std::move(map);
  shards_ = map_.shards();
  ++epoch_;
}

ClusterMap Routes::map() const {
  MutexLock lock(mutex_);
  return map_;
}

void Routes::SetLeader(ShardId shard, raft::ReplicaId leader, raft::Term) {
  {
    MutexLock lock(mutex_);
    leaders_[shard] = leader;
    found_.erase(shard);
    ++epoch_;
    if (leader == raft::kNobody) {
      led_.erase(shard);
      return;
    }
    led_.insert(shard);
  }
  if (tell_) tell_(shard);
}

bool Routes::IsLed(ShardId shard) const {
  MutexLock lock(mutex_);
  return led_.contains(shard);
}

bool Routes::ReachesCopies() const {
  std::set<uint32_t> nodes;
  for (const ClusterMap all = map(); const auto& [shard, group] : all.groups) {
    for (const raft::ReplicaId copy : group.Replicas()) nodes.insert(NodeOf(copy));
  }
  return nodes.empty() || std::any_of(nodes.begin(), nodes.end(), [this](uint32_t node) {
           const std::optional<Directory::Holder> holder = cluster_.Find(NodeName(node));
           return holder.has_value() && holder->reachable;
         });
}

raft::ReplicaId Routes::LeaderOf(ShardId shard) const {
  MutexLock lock(mutex_);
  const auto leader = leaders_.find(shard);
  return leader == leaders_.end() ? raft::kNobody : leader->second;
}

std::string Routes::NodeNameOf(raft::ReplicaId replica) const {
  const std::optional<Directory::Holder> holder = cluster_.Find(NodeName(NodeOf(replica)));
  if (holder.has_value()) return holder->node.name;
  MutexLock lock(mutex_);
  const ClusterMap::Node* node = map_.Find(NodeOf(replica));
  return node != nullptr ? node->name : absl::StrCat("node ", NodeOf(replica));
}

absl::StatusOr<Routes::Target> Routes::Find(ShardId shard, int attempt) {
  raft::ReplicaId replica;
  {
    MutexLock lock(mutex_);
    if (auto found = found_.find(shard); found != found_.end()) return found->second;
    replica = leaders_[shard];
    if (auto group = map_.groups.find(shard); replica == raft::kNobody && group != map_.groups.end()) {
      const std::vector<raft::ReplicaId> replicas = group->second.Replicas();
      replica = replicas[static_cast<size_t>(attempt) % replicas.size()];
    }
  }
  if (replica == raft::kNobody)
    return absl::UnavailableError(absl::StrCat("no copy of ", ShardName(shard), " is known"));
  const std::string node = NodeNameOf(replica);
  absl::StatusOr<Address<Replica>> address = cluster_.Lookup<Replica>(ReplicaName(shard, node));
  Target target{replica, address.ok() ? *std::move(address) : Address<Replica>(), node == cluster_.self().name};
  if (!address.ok()) {
    Refused(shard, target);
    return absl::UnavailableError(address.status().message());
  }
  MutexLock lock(mutex_);
  if (leaders_[shard] == replica) found_[shard] = target;
  return target;
}

std::vector<std::string> Routes::NodesOf(ShardId shard) const {
  std::vector<std::string> nodes = CopiesOf(shard).nodes;
  // A node that has just founded a cluster knows no map yet.
  if (nodes.empty()) nodes.push_back(cluster_.self().name);
  return nodes;
}

std::vector<Address<Replica>> Routes::Reachable(ShardId shard) const {
  std::vector<std::string> nodes = NodesOf(shard);
  const std::string self = cluster_.self().name;
  std::erase(nodes, self);
  nodes.push_back(self);
  std::vector<Address<Replica>> copies;
  for (const std::string& node : nodes) {
    absl::StatusOr<Address<Replica>> copy = cluster_.Lookup<Replica>(ReplicaName(shard, node));
    if (copy.ok()) copies.push_back(*std::move(copy));
  }
  return copies;
}

void Routes::Served(ShardId shard, const Target& target) {
  MutexLock lock(mutex_);
  raft::ReplicaId& leader = leaders_[shard];
  if (leader != raft::kNobody) return;
  leader = target.replica;
  ++epoch_;
}

void Routes::Refused(ShardId shard, const Target& target) {
  MutexLock lock(mutex_);
  found_.erase(shard);
  raft::ReplicaId& leader = leaders_[shard];
  if (leader == target.replica) leader = raft::kNobody;
}

std::string Routes::AddressOf(raft::ReplicaId replica) const {
  const std::optional<Directory::Holder> holder = cluster_.Find(NodeName(NodeOf(replica)));
  return holder.has_value() && holder->reachable ? holder->node.address : "";
}

Routes::Copies Routes::CopiesOf(ShardId shard) const {
  std::vector<raft::ReplicaId> replicas;
  {
    MutexLock lock(mutex_);
    if (auto found = map_.groups.find(shard); found != map_.groups.end()) replicas = found->second.Replicas();
  }
  Copies copies;
  for (raft::ReplicaId replica : replicas) {
    copies.nodes.push_back(NodeNameOf(replica));
    const std::optional<Directory::Holder> holder = cluster_.Find(NodeName(NodeOf(replica)));
    if (!holder.has_value() || !holder->reachable) copies.missing.push_back(copies.nodes.back());
  }
  return copies;
}

std::vector<std::string> Routes::MissingForQuorum(ShardId shard) const {
  Copies copies = CopiesOf(shard);
  const size_t majority = copies.nodes.size() / 2 + 1;
  if (copies.nodes.size() - copies.missing.size() >= majority) return {};
  return std::move(copies.missing);
}

std::string Routes::Describe(ShardId shard) const {
  if (const raft::ReplicaId leader = LeaderOf(shard); leader != raft::kNobody) {
    return absl::StrCat(ShardName(shard), " on ", NodeNameOf(leader));
  }
  const Copies copies = CopiesOf(shard);
  std::string text = absl::StrCat(ShardName(shard), " has no leader");
  if (!copies.nodes.empty()) absl::StrAppend(&text, "; its copies are on ", absl::StrJoin(copies.nodes, ", "));
  if (!copies.missing.empty()) {
    absl::StrAppend(&text, ", of which ", absl::StrJoin(copies.missing, ", "), " cannot be reached");
  }
  return text;
}

}  // namespace troupe
