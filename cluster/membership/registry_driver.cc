#include "cluster/membership/registry_driver.h"

#include <glog/logging.h>

#include <algorithm>
#include <limits>
#include <optional>
#include <set>

#include "cluster/health/capacity.h"
#include "cluster/membership/registry_wire.h"

namespace troupe {
namespace {

constexpr size_t kMaxDeltaBytes = 256 << 10;
// A new name is pushed to this many peers at once; the others learn it from the digests.
constexpr size_t kPushTo = 8;
constexpr Capacity kRegisteredNames{.what = "registered actor names",
                                    .remedy = "register fewer names, or use virtual actors"};

// Draws `count` different numbers below `size`, or returns all of them if there are no more than that.
std::set<size_t> DrawPlaces(size_t count, size_t size, Random& random) {
  std::set<size_t> places;
  if (size <= count) {
    for (size_t i = 0; i < size; ++i) places.insert(i);
    return places;
  }
  while (places.size() < count) places.insert(random.Below(size));
  return places;
}

}  // namespace

RegistryDriver::RegistryDriver(Directory& directory, Transport& transport, const RemoteActors& actors, Random random)
    : directory_(directory), transport_(transport), actors_(actors), random_(random) {}

// Names of this node.

bool RegistryDriver::Claimed(NameClaimed claimed, const std::vector<swim::Node>& live) {
  const ActorId id = claimed.actor->id();
  // The loss may be that of the next actor to have the name, whose own message is still to come.
  if (const auto lost = lost_early_.find(claimed.name); lost != lost_early_.end() && lost->second.first == id) {
    if (claimed.on_lost) claimed.on_lost(std::move(lost->second.second));
    lost_early_.erase(lost);
  }
  std::vector<Name>& names = names_[id];
  names.push_back({std::move(claimed.name), std::move(claimed.on_lost)});
  const bool is_first = names.size() == 1;
  Push(live);
  TellLost();
  return is_first;
}

void RegistryDriver::Terminated(ActorId actor, Instant now, const std::vector<swim::Node>& live) {
  const auto ended = names_.extract(actor);
  if (ended.empty()) return;
  directory_.WithRegistry([&](registry::Registry& registry) {
    for (const Name& name : ended.mapped()) registry.Release(name.name, actor.value, now);
  });
  Push(live);
}

const RegistryDriver::Name* RegistryDriver::Find(ActorId actor, const std::string& name) const {
  const auto names = names_.find(actor);
  if (names == names_.end()) return nullptr;
  for (const Name& held : names->second) {
    if (held.name == name) return &held;
  }
  return nullptr;
}

void RegistryDriver::TellLost() {
  for (const registry::Registry::LostName& lost : directory_.TakeLostNames()) {
    NameLost loss{lost.ours.name, lost.winner.owner.name};
    LOG(WARNING) << "the name " << loss.name << " belongs to an actor on node " << loss.winner;
    const ActorId actor{lost.ours.actor};
    if (const Name* held = Find(actor, loss.name)) {
      if (held->on_lost) held->on_lost(std::move(loss));
    } else {
      std::string name = loss.name;
      lost_early_.insert_or_assign(std::move(name), std::pair(actor, std::move(loss)));
    }
  }
}

// Exchanges with peers.

void RegistryDriver::Push(const std::vector<swim::Node>& live) {
  const std::optional<registry::Delta> delta = directory_.WithRegistry(
      [&](registry::Registry& registry) { return registry.OwnSince(pushed_version_, kMaxDeltaBytes); });
  if (live.empty() || !delta.has_value()) return;
  pushed_version_ = delta->to_version();
  for (size_t place : DrawPlaces(kPushTo, live.size(), random_)) SendDeltas(live[place].address, {*delta});
}

void RegistryDriver::SendDigest(const std::string& peer, bool answer_with_digest) {
  internal::v1::ActorFrame frame = actors_.NewFrame();
  internal::v1::RegistryDigest& digest = *frame.mutable_registry_digest();
  ToProto(directory_.Digest(), digest);
  digest.set_answer_with_digest(answer_with_digest);
  Send(peer, frame);
}

void RegistryDriver::Send(const std::string& peer, const internal::v1::ActorFrame& frame) {
  // A node that has not yet saved which cluster it is in would be taken for a stranger. The next digest tells what this
  // frame would have told.
  if (!frame.cluster_id().empty()) (void)transport_.Send(peer, Lane::kActors, frame.SerializeAsString());
}

void RegistryDriver::SendDigestToOne(const std::vector<swim::Node>& live) {
  if (!live.empty()) SendDigest(live[random_.Below(live.size())].address, /*answer_with_digest=*/true);
}

void RegistryDriver::SendDeltas(const std::string& peer, const std::vector<registry::Delta>& deltas) {
  internal::v1::ActorFrame frame = actors_.NewFrame();
  ToProto(deltas, *frame.mutable_registry_deltas());
  Send(peer, frame);
}

void RegistryDriver::Receive(const std::string& peer, const internal::v1::ActorFrame& frame, const NodeRun& self) {
  if (frame.has_registry_digest()) {
    const std::vector<registry::OwnerDigest> digest = FromProto(frame.registry_digest());
    for (const registry::OwnerDigest& known : digest) {
      const bool is_ours = known.owner.id == self.id && known.owner.generation == self.generation;
      if (is_ours) known_of_ours_[frame.from_id()] = known.max_version;
    }
    // The deltas are sent even when they are empty, since a node that joins waits for them.
    SendDeltas(peer, directory_.DeltasFor(digest, kMaxDeltaBytes));
    if (frame.registry_digest().answer_with_digest()) SendDigest(peer, /*answer_with_digest=*/false);
    return;
  }
  for (const registry::Delta& delta : FromProto(frame.registry_deltas())) {
    // Without this check a peer could fill the memory with names of nodes that never existed. A new node that is not
    // known here yet loses nothing: its names are told again.
    if (!directory_.IsMember(delta.owner)) continue;
    directory_.WithRegistry([&](registry::Registry& registry) { registry.Apply(delta); });
  }
  TellLost();
}

// Members that come and go.

void RegistryDriver::Joined(const swim::Node& node) {
  known_of_ours_.erase(node.id);
  directory_.WithRegistry([&](registry::Registry& registry) { registry.Recall(node.name); });
}

void RegistryDriver::Forgotten(const swim::Node& node, Instant now) {
  Gone(node);
  directory_.WithRegistry([&](registry::Registry& registry) { registry.Forget(node, now); });
}

void RegistryDriver::Collect(Instant now, const std::vector<swim::Node>& live) {
  uint64_t passed = std::numeric_limits<uint64_t>::max();
  // Only live nodes stay in the map: a digest may come from a node that is dead, or that never was a member.
  std::map<std::string, uint64_t> known_of_ours;
  for (const swim::Node& node : live) {
    const auto known = known_of_ours_.find(node.id);
    const uint64_t version = known == known_of_ours_.end() ? 0 : known->second;
    passed = std::min(passed, version);
    known_of_ours.emplace(node.id, version);
  }
  known_of_ours_ = std::move(known_of_ours);
  directory_.WithRegistry([&](registry::Registry& registry) {
    registry.Collect(now, passed);
    kRegisteredNames.Report(registry.sizes().own_entries, registry::kMaxEntries);
  });
}

}  // namespace troupe
