#include "kvstore/placement/placement.h"

#include <glog/logging.h>

#include "absl/strings/str_cat.h"
#include "kvstore/placement/planner.h"
#include "kvstore/placement/replacement.h"
#include "troupe/internal/v1/raft.pb.h"

namespace troupe {
namespace {

constexpr Duration kPause = absl::Milliseconds(200);
constexpr Duration kPatience = absl::Seconds(2);
// While nothing changes, the map group may rest: a look would wake it.
constexpr int kLooksLeftOut = 25;
constexpr char kKey[] = "map";
constexpr char kReplacementSubject[] = "replacement";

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

void ExposePlacement(Cluster& cluster) { cluster.Expose<Placement, TakeMap>(); }

std::string PlacementName(std::string_view node) { return std::string("placement@").append(node); }

void Placement::Started(Context& context) { context.Every(kPause, LookAtMap{}); }

void Placement::Handle(AwaitMap, Reply<void> reply, Context&) {
  if (epoch_ > 0) return reply(absl::OkStatus());
  waiting_.push_back(std::move(reply));
}

std::vector<swim::Member> Placement::Live() const {
  std::vector<swim::Member> live = cluster_.Members();
  std::erase_if(live, [](const swim::Member& member) { return member.state != swim::State::kAlive; });
  return live;
}

void Placement::Handle(LookAtMap, Context& context) {
  const NodeIdentity self = cluster_.self();
  const absl::StatusOr<Address<Replica>> group = context.system().Lookup<Replica>(ReplicaName(kMapShard, self.name));
  if (looking_ || !group.ok()) return;
  std::vector<Run> live;
  for (const swim::Member& member : Live()) live.emplace_back(member.node.id, member.node.generation);
  if (live == settled_with_ && looks_left_out_++ < kLooksLeftOut) return;
  looks_left_out_ = 0;
  settled_with_.clear();
  looking_ = true;
  context.Then(group->Ask(ReadKey{kKey}, kPatience), [this, context, live](absl::StatusOr<KeyReading> read) mutable {
    looking_ = false;
    if (!read.ok()) {
      // Another node leads the map group, or none does.
      if (epoch_ > 0) settled_with_ = live;
      return;
    }
    const NodeIdentity self = cluster_.self();
    if (!read->record.has_value()) {
      Improve(FoundingMap(shards_, {self.id, self.name}), /*exists=*/false, context);
      return;
    }
    const absl::StatusOr<ClusterMap> map = DecodeClusterMap(read->record->value, read->record->version);
    if (!map.ok()) return context.Fail(map.status());
    Take(*map);
    const bool all_know = TellOthers(*map, context);
    if (!Improve(*map, /*exists=*/true, context) && all_know) settled_with_ = live;
  });
}

bool Placement::Improve(const ClusterMap& map, bool exists, Context& context) {
  std::vector<LiveNode> live;
  for (const swim::Member& member : Live()) live.push_back({member.node.id, member.node.name});
  const ClusterMap planned = Plan(map, live);
  const bool changes = !exists || planned != map;
  if (!changes && !ReplacementPending(map, live)) return false;
  const absl::StatusOr<Address<Replica>> group =
      context.system().Lookup<Replica>(ReplicaName(kMapShard, cluster_.self().name));
  if (!group.ok()) return true;
  if (changes) {
    Write(planned, exists ? Condition::IfVersion(map.epoch) : Condition::IfAbsent(), *group, context);
  } else {
    Replace(map, std::move(live), *group, context);
  }
  return true;
}

void Placement::Replace(const ClusterMap& map, std::vector<LiveNode> live, const Address<Replica>& group,
                        Context& context) {
  looking_ = true;
  context.Then(survey_(kPatience), [=, this, live = std::move(live)](absl::StatusOr<GroupStates> shards) mutable {
    context.Then(group.Ask(GetShardState{}, kPatience), [=, this](const absl::StatusOr<ShardState>& map_group) mutable {
      looking_ = false;
      if (!shards.ok() || !map_group.ok()) return;
      shards->emplace_back(*map_group);
      const ClusterMap planned = PlanReplacements(map, live, *shards);
      if (planned != map) Write(planned, Condition::IfVersion(map.epoch), group, context);
    });
  });
}

void Placement::Write(const ClusterMap& planned, const Condition& unchanged, const Address<Replica>& group,
                      Context& context) {
  looking_ = true;
  // Whatever comes of this write, the next look sees it.
  context.Then(group.Ask(OneWrite({kKey, EncodeClusterMap(planned), unchanged}), kPatience),
               [this, context](const absl::StatusOr<std::vector<WriteOutcome>>& written) mutable {
                 looking_ = false;
                 if (written.ok()) context.self().Tell(LookAtMap{});
               });
}

void Placement::ReportIfWaiting(const ClusterMap& map) {
  const ClusterMap::Node* self = map.Find(cluster_.self().id);
  if (self == nullptr || NodeToReplace(map, *self) == nullptr) {
    cluster_.health().End(kReplacementSubject, "this node takes over the replicas of its previous data directory");
    return;
  }
  cluster_.health().Report(
      cluster_.system().executor().Now(), kReplacementSubject,
      {.summary = absl::StrCat(
           "node ", self->name,
           " has changed its data directory, and waits until every shard has a quorum without the previous one"),
       .remedy = "start the other nodes; if that does not help, restart this node on its previous data directory (is "
                 "the volume mounted?), which may hold the only replica of some shards",
       .own = true});
}

void Placement::Take(const ClusterMap& map) {
  if (map.epoch <= epoch_) return;
  epoch_ = map.epoch;
  ReportIfWaiting(map);
  take_(map);
  for (Reply<void>& reply : std::exchange(waiting_, {})) reply(absl::OkStatus());
}

bool Placement::TellOthers(const ClusterMap& map, Context& context) {
  bool all_know = true;
  const std::string self = cluster_.self().id;
  for (const swim::Member& member : Live()) {
    const std::pair run(member.node.id, member.node.generation);
    if (member.node.id == self || told_[run] >= map.epoch) continue;
    all_know = false;
    const absl::StatusOr<Address<Placement>> other = cluster_.Lookup<Placement>(PlacementName(member.node.name));
    if (!other.ok()) continue;
    context.Then(other->Ask(TakeMap{map}, kPatience), [this, run, epoch = map.epoch](absl::Status taken) {
      if (taken.ok()) told_[run] = std::max(told_[run], epoch);
    });
  }
  return all_know;
}

}  // namespace troupe
