#include "cluster/membership/directory.h"

namespace troupe {

void Directory::SetSelf(const std::string& cluster_id, uint64_t generation) {
  MutexLock lock(mutex_);
  self_.cluster_id = cluster_id;
  if (self_.generation == generation) return;
  self_.generation = generation;
  registry_.SetGeneration(generation);
}

std::vector<swim::Member> Directory::Members() const {
  MutexLock lock(mutex_);
  std::vector<swim::Member> members;
  for (const auto& [name, member] : members_) members.push_back(member);
  return members;
}

size_t Directory::SetMembers(absl::FunctionRef<void(Visit)> visit_all) {
  MutexLock lock(mutex_);
  size_t changes = 0;
  auto known = members_.begin();
  auto take = [&](const swim::Member& member) TROUPE_REQUIRES(mutex_) {
    const std::string& name = member.node.name;
    for (; known != members_.end() && known->first < name; ++changes) known = members_.erase(known);
    if (known == members_.end() || known->first != name) {
      known = members_.emplace_hint(known, name, member);
      ++changes;
    } else if (known->second != member) {
      known->second = member;
      ++changes;
    }
    ++known;
  };
  visit_all(take);
  for (; known != members_.end(); ++changes) known = members_.erase(known);
  return changes;
}

std::map<std::string, Duration> Directory::RoundTrips() const {
  MutexLock lock(mutex_);
  std::map<std::string, Duration> of_members;
  for (const auto& [name, time] : round_trips_) {
    const auto member = members_.find(name);
    if (member != members_.end() && member->second.state == swim::State::kAlive) of_members.emplace(name, time);
  }
  return of_members;
}

void Directory::NoteRoundTrip(const std::string& member, Duration time) {
  MutexLock lock(mutex_);
  // Names come and go. Those that are not members any more are left out when there are far more than members.
  if (round_trips_.size() > 2 * members_.size() + 16) {
    std::erase_if(round_trips_,
                  [this](const auto& known) TROUPE_REQUIRES(mutex_) { return !members_.contains(known.first); });
  }
  round_trips_[member] = time;
}

bool Directory::IsMember(const NodeRun& run) const {
  MutexLock lock(mutex_);
  auto member = members_.find(run.name);
  return member != members_.end() && member->second.node.run() == run;
}

std::vector<registry::OwnerDigest> Directory::Digest() const {
  MutexLock lock(mutex_);
  std::vector<registry::OwnerDigest> digest;
  for (registry::OwnerDigest& known : registry_.Digest()) {
    const auto member = members_.find(known.owner.name);
    const bool gone = member == members_.end() || member->second.state == swim::State::kLeft;
    if (!gone || Active(known.owner)) digest.push_back(std::move(known));
  }
  return digest;
}

std::vector<registry::Delta> Directory::DeltasFor(std::vector<registry::OwnerDigest> theirs, size_t max_bytes) const {
  MutexLock lock(mutex_);
  // The first entry for a node counts.
  for (registry::OwnerDigest& known : registry_.Digest()) {
    if (!Active(known.owner)) theirs.push_back(std::move(known));
  }
  return registry_.DeltasFor(theirs, max_bytes);
}

void Directory::SetRaftPeers(std::set<std::string> addresses) {
  MutexLock lock(mutex_);
  raft_peers_ = std::move(addresses);
}

bool Directory::IsRaftPeer(const std::string& address) const {
  MutexLock lock(mutex_);
  return !raft_peers_.has_value() || raft_peers_->contains(address);
}

bool Directory::Active(const registry::Owner& owner) const {
  if (owner.name == self_.name) return owner == self_.run();
  auto member = members_.find(owner.name);
  return member != members_.end() && member->second.node.run() == owner && swim::IsActive(member->second.state);
}

absl::Status Directory::Claim(const std::string& name, uint64_t actor, const std::string& type, Instant now,
                              absl::FunctionRef<bool()> has_name) {
  MutexLock lock(mutex_);
  // The actor may have terminated since it was registered, and another one may have registered the name and claimed it.
  // That claim must stand.
  if (!has_name()) return absl::FailedPreconditionError("the actor has terminated");
  // If another actor of this node still has the claim, that actor has just terminated; otherwise the name could not
  // have been registered again.
  const auto own = registry_.Lookup(
      name, [this](const registry::Owner& owner) TROUPE_REQUIRES(mutex_) { return owner == self_.run(); });
  if (own.found.has_value()) registry_.Release(name, own.found->claim.actor, now);
  return registry_.Claim(name, actor, type, now);
}

std::optional<Directory::Holder> Directory::Find(std::string_view name) const {
  MutexLock lock(mutex_);
  const auto result =
      registry_.Lookup(name, [this](const registry::Owner& owner) TROUPE_REQUIRES(mutex_) { return Active(owner); });
  const auto& found = result.found.has_value() ? result.found : result.inactive;
  if (!found.has_value()) return std::nullopt;
  Holder holder{.node = {found->owner, ""},
                .actor = found->claim.actor,
                .type = found->claim.type,
                .here = found->owner.name == self_.name,
                .reachable = result.found.has_value()};
  if (auto member = members_.find(found->owner.name); member != members_.end()) {
    holder.node.address = member->second.node.address;
    holder.left = member->second.state == swim::State::kLeft;
    holder.restarted = member->second.node.generation > found->owner.generation && swim::IsActive(member->second.state);
  }
  return holder;
}

}  // namespace troupe
