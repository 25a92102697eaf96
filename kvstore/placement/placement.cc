#include "kvstore/placement/placement.h"

#include <glog/logging.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "kvstore/replica/links/raft_links.h"
#include "kvstore/storage/node_space_wire.h"
#include "troupe/internal/v1/raft.pb.h"

namespace troupe {
namespace {

constexpr Duration kPause = absl::Milliseconds(200);
constexpr Duration kPullTimeout = absl::Seconds(2);
constexpr Duration kLeaveTimeout = absl::Seconds(2);
constexpr Duration kRaiseFormatTimeout = absl::Minutes(1);
// While replicas move, the map changes many times a second. Tombstones make it safe to restart from an older one.
constexpr Duration kSaveInterval = absl::Seconds(1);
constexpr char kReplacementSubject[] = "replacement";

// Whether an earlier data directory of this node holds replicas that cannot be rebuilt from others.
bool WaitsForPreviousDirectory(const ClusterMap& map, const ClusterMap::Node& self) {
  return std::ranges::any_of(map.groups, [&](const auto& entry) {
    const std::vector<raft::ReplicaId>& members = entry.second.members;
    if (members.size() != 1) return false;
    const ClusterMap::Node& holder = *map.Find(NodeOf(members.front()));
    return holder.name == self.name && holder.id != self.id;
  });
}

}  // namespace

template <>
struct WireFormat<TakeMap> {
  using Proto = internal::v1::ClusterMapUpdate;
  static constexpr std::string_view kName = "kv.TakeMap";
  static Proto ToProto(const TakeMap& taken) {
    Proto out;
    out.set_epoch(taken.map.epoch);
    out.set_row(EncodeClusterMap(taken.map));
    return out;
  }
  static absl::StatusOr<TakeMap> FromProto(const Proto& proto) {
    absl::StatusOr<ClusterMap> map = DecodeClusterMap(proto.row(), proto.epoch());
    if (!map.ok()) return map.status();
    return TakeMap{*std::move(map)};
  }
};

template <>
struct WireFormat<GetMap> {
  using Proto = internal::v1::PlacementGetMap;
  static constexpr std::string_view kName = "kv.GetMap";
  static Proto ToProto(GetMap) { return {}; }
  static absl::StatusOr<GetMap> FromProto(const Proto&) { return GetMap{}; }
};

template <>
struct WireFormat<GetNodeProfile> {
  using Proto = internal::v1::PlacementGetProfile;
  static constexpr std::string_view kName = "kv.GetNodeProfile";
  static Proto ToProto(GetNodeProfile) { return {}; }
  static absl::StatusOr<GetNodeProfile> FromProto(const Proto&) { return GetNodeProfile{}; }
};

template <>
struct WireFormat<NodeProfile> {
  using Proto = internal::v1::PlacementProfile;
  static Proto ToProto(const NodeProfile& profile) {
    Proto out;
    out.set_node_id(profile.id);
    out.set_zone(profile.zone);
    out.set_storage_off(!profile.storage);
    out.set_supported_version(profile.supported_version);
    out.set_directory_format(profile.directory_format);
    out.set_etcd_client_address(profile.etcd.client);
    out.set_etcd_peer_address(profile.etcd.peer);
    if (profile.space != nullptr) out.set_space(EncodeNodeSpace(*profile.space));
    return out;
  }
  static absl::StatusOr<NodeProfile> FromProto(const Proto& proto) {
    return NodeProfile{.id = proto.node_id(),
                       .zone = proto.zone(),
                       .storage = !proto.storage_off(),
                       .supported_version = proto.supported_version(),
                       .directory_format = proto.directory_format(),
                       .space = DecodeNodeSpace(proto.space()),
                       .etcd = {proto.etcd_client_address(), proto.etcd_peer_address()}};
  }
};

template <>
struct WireFormat<RaiseFormat> {
  using Proto = internal::v1::PlacementRaiseFormat;
  static constexpr std::string_view kName = "kv.RaiseFormat";
  static Proto ToProto(const RaiseFormat& raise) {
    Proto out;
    out.set_node_id(raise.node_id);
    out.set_format(raise.format);
    return out;
  }
  static absl::StatusOr<RaiseFormat> FromProto(const Proto& proto) {
    return RaiseFormat{proto.node_id(), proto.format()};
  }
};

template <>
struct WireFormat<ReserveForRestore> {
  using Proto = internal::v1::PlacementReserveForRestore;
  static constexpr std::string_view kName = "kv.ReserveForRestore";
  static Proto ToProto(ReserveForRestore reserve) {
    Proto out;
    out.set_bytes(reserve.bytes);
    return out;
  }
  static absl::StatusOr<ReserveForRestore> FromProto(const Proto& proto) { return ReserveForRestore{proto.bytes()}; }
};

template <>
struct WireFormat<RestoreClaim> {
  using Proto = internal::v1::PlacementRestoreClaim;
  static Proto ToProto(RestoreClaim claim) {
    Proto out;
    out.set_missing_bytes(claim.missing_bytes);
    return out;
  }
  static absl::StatusOr<RestoreClaim> FromProto(const Proto& proto) { return RestoreClaim{proto.missing_bytes()}; }
};

void ExposePlacement(Cluster& cluster) {
  cluster.Expose<Placement, TakeMap, GetMap, GetNodeProfile, RaiseFormat, ReserveForRestore>();
}

std::string PlacementName(std::string_view node) { return std::string("placement@").append(node); }

void Placement::Started(Context& context) {
  context.Every(kPause, LookAtMap{});
  saved_epoch_ = map_.epoch;
  if (map_.epoch > 0) Announce();
  if (!host_.raise->done()) context.After(host_.time_to_meet_peers, PeersMet{});
}

void Placement::Handle(PeersMet, Context& context) {
  if (!host_.raise->BeginToRaiseFormat()) return;
  context.Then(context.self().Ask(RaiseFormat{host_.self.id, kOldestServingVersion}, kRaiseFormatTimeout),
               [this](const absl::Status& raised) {
                 if (!raised.ok()) return host_.refused(raised);
                 host_.raise->OnFormatRaised();
               });
}

void Placement::Handle(TakeMap taken, Context& context) {
  RefuseIfTooOld(taken.map);
  Take(std::move(taken.map), context);
}

// Only an earlier release offers such a map. A node that has a newer one ignores it.
void Placement::RefuseIfTooOld(const ClusterMap& offered) const {
  if (map_.epoch > 0 || offered.version >= kOldestServingVersion) return;
  // Otherwise the cluster would report this node as dead.
  host_.cluster.Leave(kLeaveTimeout)
      .Then([refused = host_.refused,
             error = EarlierReleaseError(host_.raise->last_earlier_peer())](const absl::Status&) { refused(error); });
}

void Placement::Handle(LookAtMap, Context& context) {
  SaveIfDue(context.Now());
  PullIfBehind(context);
}

void Placement::Handle(GetMap, Reply<TakeMap> reply, Context&) {
  if (map_.epoch == 0) return reply(absl::UnavailableError("this node has no cluster map yet"));
  reply(TakeMap{map_});
}

NodeProfile Placement::Profile() const {
  NodeProfile profile = host_.self;
  profile.space = std::make_shared<const NodeSpace>(host_.space->Report());
  return profile;
}

// The controller puts a new node into the map as soon as it has the profile. So a node that joins an earlier release
// first looks at the cluster's version, and leaves no trace in the map if it cannot serve there.
void Placement::Handle(GetNodeProfile, Reply<NodeProfile> reply, Context& context) {
  if (host_.cluster.health().Problems().contains(kStoppingSubject)) {
    return reply(absl::UnavailableError("this node is stopping"));
  }
  const std::string peer = host_.raise->last_earlier_peer();
  const auto is_that_peer = [&](const swim::Member& member) {
    return member.node.name == peer && member.state == swim::State::kAlive;
  };
  if (map_.epoch > 0 || std::ranges::none_of(host_.cluster.Members(), is_that_peer)) return reply(Profile());
  const absl::StatusOr<Address<Placement>> placement = host_.cluster.Lookup<Placement>(PlacementName(peer));
  if (absl::IsNotFound(placement.status())) return reply(absl::UnavailableError("this node is still joining"));
  if (!placement.ok()) return reply(Profile());
  context.Then(placement->Ask(GetMap{}, kPullTimeout / 2),
               [this, reply = std::move(reply)](const absl::StatusOr<TakeMap>& theirs) mutable {
                 if (!theirs.ok() || theirs->map.version >= kOldestServingVersion) return reply(Profile());
                 reply(absl::FailedPreconditionError("the cluster's version is too old for this node"));
                 RefuseIfTooOld(theirs->map);
               });
}

void Placement::Handle(AwaitMap, Reply<void> reply, Context&) {
  if (Formed()) return reply(absl::OkStatus());
  std::erase_if(waiting_, [](const Reply<void>& earlier) { return !earlier.awaited(); });
  waiting_.push_back(std::move(reply));
}

void Placement::Handle(const RaiseFormat& raise, Reply<void> reply, Context& context) {
  if (raise.node_id != host_.self.id || raise.format > host_.self.supported_version) {
    return reply(absl::FailedPreconditionError(
        absl::StrCat("node ", host_.self.name, " has another directory, or does not support format ", raise.format)));
  }
  if (raise.format <= host_.self.directory_format) return reply(absl::OkStatus());
  context.RunBlocking([save = host_.save_format, format = raise.format] { return save(format); },
                      [this, format = raise.format, reply = std::move(reply)](absl::Status saved) mutable {
                        if (saved.ok()) host_.self.directory_format = std::max(host_.self.directory_format, format);
                        reply(std::move(saved));
                      });
}

void Placement::Take(ClusterMap map, Context& context) {
  if (map.epoch <= map_.epoch || map.version < kOldestServingVersion) return;
  if (map.version > host_.self.directory_format) {
    // An older release must refuse this directory before anything new is written to it.
    Future<void> raised = context.self().Ask(RaiseFormat{host_.self.id, map.version}, kRaiseFormatTimeout);
    return context.Then(std::move(raised), [this, context, map = std::move(map)](const absl::Status& done) mutable {
      if (done.ok()) return Take(std::move(map), context);
      LOG_EVERY_N(WARNING, 50) << "cannot raise the format of the data directory: " << done.message();
    });
  }
  const bool was_formed = Formed();
  const bool shards_change = map.shards() != map_.shards() || map.wanted_shards != map_.wanted_shards;
  map_ = std::move(map);
  // The first save also precedes the node's first replica in the log, and so tells a restart the number of shards.
  const ClusterMap::Node* self = map_.Find(host_.self.id);
  if (!was_formed || shards_change || (self != nullptr && self->removed())) next_save_ = Instant();
  SaveIfDue(context.Now());
  Announce();
}

void Placement::Announce() {
  host_.beats->SetMapEpoch(map_.epoch);
  ReportIfWaiting();
  host_.take(map_);
  if (!Formed()) return;
  for (Reply<void>& reply : std::exchange(waiting_, {})) reply(absl::OkStatus());
}

void Placement::SaveIfDue(Instant now) {
  if (saved_epoch_ == map_.epoch || now < next_save_) return;
  if (host_.beats->own_disk().room == DiskRoom::kNone && saved_epoch_ > 0) return;
  saved_epoch_ = map_.epoch;
  next_save_ = now + kSaveInterval;
  host_.writer.Write({.shard = kMapShard, .sync = true, .cluster_map = EncodeSavedMap(map_)}, [] {});
}

void Placement::PullIfBehind(Context& context) {
  const std::optional<uint32_t> node = host_.beats->NodeWithNewerMap(context.Now());
  if (pulling_ || !node.has_value()) return;
  const std::optional<Directory::Holder> holder = host_.cluster.Find(NodeName(*node));
  if (!holder.has_value()) return;
  const absl::StatusOr<Address<Placement>> peer = host_.cluster.Lookup<Placement>(PlacementName(holder->node.name));
  if (!peer.ok()) return;
  pulling_ = true;
  context.Then(peer->Ask(GetMap{}, kPullTimeout), [this, context](absl::StatusOr<TakeMap> pulled) mutable {
    pulling_ = false;
    if (pulled.ok()) Take(std::move(pulled->map), context);
  });
}

void Placement::ReportIfWaiting() {
  Health& health = host_.cluster.health();
  const ClusterMap::Node* self = map_.Find(host_.self.id);
  if (self == nullptr || !WaitsForPreviousDirectory(map_, *self)) {
    health.End(kReplacementSubject, "this node takes over the replicas of its previous data directory");
    return;
  }
  health.Report(
      host_.cluster.system().executor().Now(), kReplacementSubject,
      {.summary = absl::StrCat(
           "node ", self->name,
           " has changed its data directory, and waits until every shard has a quorum without the previous one"),
       .remedy = "start the other nodes; if that does not help, restart this node on its previous data directory (is "
                 "the volume mounted?), which may hold the only replica of some shards",
       .own = true});
}

}  // namespace troupe
