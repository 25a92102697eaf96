#include "kvstore/placement/planner.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string_view>
#include <tuple>
#include <utility>

#include "kvstore/placement/disk_model.h"

namespace troupe {
namespace {

using MoveReason = ReplicaMove::Reason;

// A replica that takes a smaller part of its disk frees nothing worth a move.
constexpr double kMinShareWorthMoving = 0.001;

size_t MapGroupSize(const ClusterMap& map, const NodeConditions& conditions) {
  std::set<std::string_view> names;  // a node that changes its directory is in the map twice
  size_t healthy = 0;
  for (const ClusterMap::Node& node : map.nodes) {
    if (!node.Stores()) continue;
    names.insert(node.name);
    healthy += conditions.Of(node.number) != Liveness::kFailed;
  }
  if (healthy >= 5 && names.size() >= 5) return 5;
  // With fewer storage nodes it shrinks only if the shards have a single replica too.
  const bool keeps_three = map.replication_factor > 1 && map.groups.at(kMapShard).target.size() >= 3;
  return names.size() >= 3 || keeps_three ? 3 : 1;
}

// The names under which a data directory has to return before some group has a quorum again. Two directories of one
// name cannot run together, so a replica that is placed on the other one would be cut off then.
std::set<std::string_view> AwaitedNames(const ClusterMap& map, const NodeConditions& conditions) {
  std::set<std::string_view> awaited;
  for (const auto& [shard, group] : map.groups) {
    if (conditions.HasQuorum(group)) continue;
    for (const raft::ReplicaId replica : group.Replicas()) {
      if (!conditions.IsUp(NodeOf(replica))) awaited.insert(map.Find(NodeOf(replica))->name);
    }
  }
  return awaited;
}

bool HasTransfer(const std::vector<SpaceClaim>& claims, ShardId shard) {
  return std::ranges::any_of(
      claims, [shard](const SpaceClaim& claim) { return claim.use == SpaceUse::kTransfer && claim.shard == shard; });
}

// Whether the members that are up, and do not wait for disk space, are too few for a quorum. The group then cannot add
// a replica. A group has no members just after an upgrade, and does not count as stuck then.
bool CannotCommit(ShardId shard, const ClusterMap::Group& group, const NodeConditions& conditions) {
  const size_t able = std::ranges::count_if(group.members, [&](raft::ReplicaId member) {
    const auto space = conditions.space.find(NodeOf(member));
    return conditions.IsUp(NodeOf(member)) &&
           (space == conditions.space.end() || space->second->WaitingTransferOf(shard) == nullptr);
  });
  return !group.members.empty() && able <= group.members.size() / 2;
}

// Works on a model of the targets, in which each planned move takes effect at once.
class MovePlanner {
 public:
  MovePlanner(const ClusterMap& map, const NodeConditions& conditions);

  void Plan();
  std::vector<ReplicaMove>& moves() { return moves_; }
  const std::map<ShardId, SpaceShortage>& shortages() const { return shortages_; }

 private:
  struct Shard;
  struct Host {
    uint32_t number = 0;
    int zone = 0;
    Liveness liveness = Liveness::kUp;
    bool stores = false;  // it is a storage node, and is not being decommissioned
    bool full = false;
    bool draining = false;
    bool provisional = false;    // another directory of its name is awaited
    std::vector<Shard*> shards;  // without the map group
    const NodeSpace* report = nullptr;
    DiskModel disk = DiskModel();

    bool up() const { return liveness == Liveness::kUp; }
    bool is_candidate() const { return up() && stores && !provisional; }
    bool LacksSpaceFor(ShardId shard) const { return report != nullptr && report->WaitingTransferOf(shard) != nullptr; }
    bool balances() const { return up() && stores && !draining; }
  };
  struct Shard {
    ShardId id = 0;
    const ClusterMap::Group* group = nullptr;
    size_t wanted = 0;
    bool has_quorum = false;
    bool busy = false;  // a move is running or planned, or the shard is splitting
    uint64_t bytes = 0;
    bool rebalances = false;  // it may move although nothing forces it to; see MayRebalance
    std::vector<Host*> hosts;

    bool IsOn(const Host& host) const { return std::ranges::count(hosts, &host) > 0; }
    ptrdiff_t InZone(int zone) const { return std::ranges::count(hosts, zone, &Host::zone); }
  };

  void DropSurplus(Shard& shard);
  void Repair(Shard& shard);
  void Grow(Shard& shard);
  void Evacuate(Shard& shard);
  void SpreadOverZones(Shard& shard);
  void EvenOutDisks();
  bool GiveLargestReplica(Host& source);
  void Balance();
  bool GiveOneReplica(Host& source, const std::vector<Host*>& by_load);
  // The replica that should move to even out the two hosts' numbers, or null.
  static Shard* ReplicaToGive(const Host& source, const Host& to);
  void ExplainEmptyHost(const Host& source, const Host& empty);
  static bool MayGiveToZoneOf(const Shard& shard, const Host& source, const Host& to);
  static double MaxFillAfterBalancing(const Host& source);
  static bool FitsForBalance(const Shard& shard, const Host& source, const Host& to);
  bool MayRebalance(const Shard& shard) const;
  static bool Fits(const Shard& shard, const Host& host);
  static bool KeepsZoneSpread(const Shard& shard, const Host& from, const Host& to);
  // Records that the shard would move to the host if that had the space.
  void NoteShortage(const Shard& shard, const Host& host, uint64_t missing_for_fill = 0);
  // For a replica that has to move or be added, and has no Destination.
  void NoteShortages(const Shard& shard);
  // The best node for a replica that replaces the one on `from`, or is added if that is null. Null if there is none.
  Host* Destination(const Shard& shard, const Host* from);
  void Move(Shard& shard, Host* from, Host* to, MoveReason reason);

  const size_t replication_factor_;
  std::vector<Host> hosts_;
  std::vector<Shard> shards_;  // the map group first
  std::vector<ReplicaMove> moves_;
  std::map<ShardId, SpaceShortage> shortages_;
};

MovePlanner::MovePlanner(const ClusterMap& map, const NodeConditions& conditions)
    : replication_factor_(map.replication_factor) {
  const std::set<std::string_view> awaited = AwaitedNames(map, conditions);
  std::map<std::string_view, int> zones;
  for (const ClusterMap::Node& node : map.nodes) {
    hosts_.push_back({.number = node.number,
                      .zone = zones.try_emplace(node.zone, static_cast<int>(zones.size())).first->second,
                      .liveness = conditions.Of(node.number),
                      .stores = node.Stores(),
                      .full = conditions.full_disks.contains(node.number),
                      .draining = node.state == ClusterMap::NodeState::kDraining,
                      .provisional = awaited.contains(node.name)});
    if (const auto space = conditions.space.find(node.number); space != conditions.space.end()) {
      hosts_.back().report = space->second.get();
      hosts_.back().disk = DiskModel(space->second.get());
    }
  }
  const std::optional<ShardId> splitting = map.SplittingShard();
  for (const auto& [id, group] : map.groups) {
    const size_t wanted = id == kMapShard ? MapGroupSize(map, conditions) : replication_factor_;
    shards_.insert(id == kMapShard ? shards_.begin() : shards_.end(),
                   {id, &group, wanted, conditions.HasQuorum(group), group.Moving() || id == splitting,
                    conditions.SizeOf(id).bytes});
  }
  for (Shard& shard : shards_) {
    const bool is_stuck = CannotCommit(shard.id, *shard.group, conditions);
    for (const raft::ReplicaId replica : shard.group->target) {
      Host& host = *std::ranges::lower_bound(hosts_, NodeOf(replica), {}, &Host::number);
      shard.hosts.push_back(&host);
      if (shard.id != kMapShard) host.shards.push_back(&shard);
      const bool has_space = host.report == nullptr || host.report->replicas.contains(shard.id) ||
                             HasTransfer(host.report->running, shard.id);
      // A replica that cannot fit, or cannot be added, reserves nothing. So it must not keep others from moving here.
      const bool will_take_space = !has_space && !host.LacksSpaceFor(shard.id) && !is_stuck;
      if (will_take_space) {
        host.disk.Receive(shard.bytes);
      } else {
        host.disk.Keep(shard.bytes);
      }
    }
  }
}

void MovePlanner::Plan() {
  for (Shard& shard : shards_) {
    if (!shard.has_quorum) continue;
    DropSurplus(shard);
    Repair(shard);
    Grow(shard);
  }
  for (Shard& shard : shards_) {
    if (shard.has_quorum) Evacuate(shard);
  }
  for (Shard& shard : shards_) {
    shard.rebalances = MayRebalance(shard);
    if (shard.rebalances) SpreadOverZones(shard);
  }
  EvenOutDisks();
  Balance();
}

void MovePlanner::DropSurplus(Shard& shard) {
  const auto dispensability = [&](const Host* host) {
    return std::tuple(!host->up(), !host->stores, shard.InZone(host->zone), host->draining, host->shards.size());
  };
  while (shard.hosts.size() > shard.wanted) {
    Move(shard, std::ranges::max(shard.hosts, {}, dispensability), nullptr, MoveReason::kSurplus);
  }
}

void MovePlanner::Repair(Shard& shard) {
  for (Host* host : std::vector(shard.hosts)) {
    const std::vector<raft::ReplicaId>& members = shard.group->members;  // none just after an upgrade
    const bool confirmed = members.empty() || std::ranges::count(members, host->number, NodeOf) > 0;
    const bool lost = host->liveness == Liveness::kFailed || (!host->up() && !host->stores);
    const bool stalled =
        (!confirmed && (host->liveness == Liveness::kStalled || host->full)) || host->LacksSpaceFor(shard.id);
    if (!lost && !stalled) continue;
    Host* to = Destination(shard, host);
    if (to != nullptr) {
      Move(shard, host, to, MoveReason::kRepair);
    } else {
      NoteShortages(shard);
    }
  }
}

// An even number of voters tolerates no more failures than one fewer, so a group grows by two.
void MovePlanner::Grow(Shard& shard) {
  if (shard.hosts.size() >= shard.wanted) return;
  const auto is_free = [&](const Host& host) { return host.is_candidate() && !shard.IsOn(host) && Fits(shard, host); };
  const size_t possible = std::min(shard.wanted, shard.hosts.size() + std::ranges::count_if(hosts_, is_free));
  const size_t size = possible % 2 == 1 ? possible : possible - 1;
  while (shard.hosts.size() < size) Move(shard, nullptr, Destination(shard, nullptr), MoveReason::kRepair);
  const auto is_candidate = [&](const Host& host) { return host.is_candidate() && !shard.IsOn(host); };
  const ptrdiff_t next_step = shard.hosts.size() % 2 == 1 ? 2 : 1;
  if (shard.hosts.size() < shard.wanted && std::ranges::count_if(hosts_, is_candidate) >= next_step)
    NoteShortages(shard);
}

void MovePlanner::Evacuate(Shard& shard) {
  for (Host* host : std::vector(shard.hosts)) {
    if (host->stores) continue;
    Host* to = Destination(shard, host);
    if (to != nullptr) {
      Move(shard, host, to, MoveReason::kDecommission);
    } else {
      NoteShortages(shard);
    }
  }
}

// A shard that waits for enough nodes to be replicated stays where it is: otherwise the loss of any node would lose
// data.
bool MovePlanner::MayRebalance(const Shard& shard) const {
  return shard.has_quorum && std::ranges::all_of(shard.hosts, &Host::up) &&
         (shard.hosts.size() > 1 || replication_factor_ == 1);
}

void MovePlanner::SpreadOverZones(Shard& shard) {
  const auto crowding = [&](const Host* host) { return std::pair(shard.InZone(host->zone), host->shards.size()); };
  while (true) {
    Host* from = std::ranges::max(shard.hosts, {}, crowding);
    if (shard.InZone(from->zone) < 2) return;
    Host* to = Destination(shard, from);
    if (to == nullptr || shard.InZone(from->zone) < shard.InZone(to->zone) + 2) return;
    Move(shard, from, to, MoveReason::kZoneSpread);
  }
}

// A standby, or a replica that was leaving the host, is there already and needs no space. The map is small, and a full
// cluster needs it to add nodes, but it does not go to a disk that is full already.
bool MovePlanner::Fits(const Shard& shard, const Host& host) {
  if (host.LacksSpaceFor(shard.id)) return false;
  if (std::ranges::count(shard.group->members, host.number, NodeOf) > 0) return true;
  if (NodeOf(shard.group->standby) == host.number) return true;
  return !host.full && (shard.id == kMapShard || host.disk.MissingFor(shard.bytes) == 0);
}

bool MovePlanner::KeepsZoneSpread(const Shard& shard, const Host& from, const Host& to) {
  return to.zone == from.zone || shard.InZone(to.zone) < shard.InZone(from.zone);
}

void MovePlanner::NoteShortage(const Shard& shard, const Host& host, uint64_t missing_for_fill) {
  SpaceShortage shortage{shard.id, host.number, PeakBytes(shard.bytes), host.disk.MissingFor(shard.bytes)};
  if (missing_for_fill > shortage.missing_bytes) {
    shortage.needed_bytes = host.disk.SpareAfterAdding(missing_for_fill);
    shortage.missing_bytes = missing_for_fill;
  }
  if (shard.id == kMapShard || shortage.missing_bytes == 0) return;
  const auto [known, is_new] = shortages_.try_emplace(shard.id, shortage);
  if (shortage.missing_bytes < known->second.missing_bytes) known->second = shortage;
}

void MovePlanner::NoteShortages(const Shard& shard) {
  for (const Host& host : hosts_) {
    if (host.is_candidate() && !shard.IsOn(host) && !Fits(shard, host)) NoteShortage(shard, host);
  }
}

// Each move lowers the fill of the fuller of two disks, so this ends.
void MovePlanner::EvenOutDisks() {
  std::vector<Host*> crowded;
  for (Host& host : hosts_) {
    if (host.up() && host.stores && host.disk.Fill() > DiskModel::kCrowdedFill) crowded.push_back(&host);
  }
  while (!crowded.empty()) {
    const auto fullest = std::ranges::max_element(crowded, {}, [](const Host* host) { return host->disk.Fill(); });
    if (!GiveLargestReplica(**fullest) || (*fullest)->disk.Fill() <= DiskModel::kCrowdedFill) crowded.erase(fullest);
  }
}

bool MovePlanner::GiveLargestReplica(Host& source) {
  const bool urgent = source.full || source.disk.Fill() > DiskModel::kNearlyFullFill;
  const double max_fill = source.disk.Fill() - (urgent ? DiskModel::kMinUrgentGain : DiskModel::kMinGain);
  // If other programs have filled the disk, even the smallest replicas leave it.
  const double min_share = source.disk.Fill() > 1 ? 0 : kMinShareWorthMoving;
  std::vector<Shard*> by_size = source.shards;
  std::ranges::stable_sort(by_size, std::greater(), &Shard::bytes);
  for (Shard* shard : by_size) {
    if (source.disk.Fill(shard->bytes) - source.disk.Fill() <= min_share) break;
    if (!shard->rebalances) continue;
    Host* best = nullptr;
    for (Host& to : hosts_) {
      if (!to.is_candidate() || !to.disk.measured() || shard->IsOn(to) || !KeepsZoneSpread(*shard, source, to))
        continue;
      if (!Fits(*shard, to) || to.disk.Fill(shard->bytes) > max_fill) continue;
      if (best == nullptr || to.disk.Fill(shard->bytes) < best->disk.Fill(shard->bytes)) best = &to;
    }
    if (best == nullptr) continue;
    Move(*shard, &source, best, MoveReason::kDiskSpace);
    return true;
  }
  return false;
}

// Each move goes from the fullest node that can give to the emptiest that can take, so few replicas move twice.
void MovePlanner::Balance() {
  std::vector<Host*> by_load;
  for (Host& host : hosts_) {
    if (host.balances()) by_load.push_back(&host);
  }
  const auto load = [](const Host* host) { return std::pair(host->shards.size(), host->number); };
  for (bool moved = true; moved;) {
    moved = false;
    std::vector<Host*> sources = by_load;
    std::ranges::sort(by_load, {}, load);
    while (!sources.empty()) {
      const auto source = std::ranges::max_element(sources, {}, load);
      if (!GiveOneReplica(**source, by_load)) {
        sources.erase(source);
        continue;
      }
      moved = true;
      // Only two loads have changed, so this insertion sort has little to do.
      for (auto next = by_load.begin() + 1; next != by_load.end(); ++next) {
        for (auto at = next; at != by_load.begin() && load(*at) < load(*(at - 1)); --at) std::iter_swap(at, at - 1);
      }
    }
  }
}

bool MovePlanner::GiveOneReplica(Host& source, const std::vector<Host*>& by_load) {
  std::set<int> closed_zones;  // moving any of the source's replicas there would worsen its spread
  for (Host* to : by_load) {
    if (to->shards.size() + 2 > source.shards.size()) return false;
    if (!to->is_candidate() || to->full || closed_zones.contains(to->zone)) continue;
    if (Shard* const shard = ReplicaToGive(source, *to)) {
      Move(*shard, &source, to, MoveReason::kBalance);
      return true;
    }
    const auto may_go_there = [&](const Shard* shard) { return MayGiveToZoneOf(*shard, source, *to); };
    if (std::ranges::none_of(source.shards, may_go_there)) closed_zones.insert(to->zone);
    if (to->shards.empty()) ExplainEmptyHost(source, *to);
  }
  return false;
}

// A shard that is busy already is the second choice, because its moves run one after the other.
MovePlanner::Shard* MovePlanner::ReplicaToGive(const Host& source, const Host& to) {
  Shard* first_busy = nullptr;
  for (Shard* shard : source.shards) {
    if (shard->busy && first_busy != nullptr) continue;
    if (!MayGiveToZoneOf(*shard, source, to) || shard->IsOn(to) || !FitsForBalance(*shard, source, to)) continue;
    if (!shard->busy) return shard;
    first_busy = shard;
  }
  return first_busy;
}

// A node that was added in vain deserves an explanation. One that has taken what it can hold does not.
void MovePlanner::ExplainEmptyHost(const Host& source, const Host& empty) {
  const Shard* smallest = nullptr;
  for (const Shard* shard : source.shards) {
    if (MayGiveToZoneOf(*shard, source, empty) && (smallest == nullptr || shard->bytes < smallest->bytes)) {
      smallest = shard;
    }
  }
  if (smallest == nullptr) return;
  NoteShortage(*smallest, empty, empty.disk.MissingForFill(smallest->bytes, MaxFillAfterBalancing(source)));
}

bool MovePlanner::MayGiveToZoneOf(const Shard& shard, const Host& source, const Host& to) {
  return shard.rebalances && KeepsZoneSpread(shard, source, to);
}

// Above this, a move for space would undo the move.
double MovePlanner::MaxFillAfterBalancing(const Host& source) {
  return std::max(DiskModel::kComfortableFill, source.disk.Fill() - DiskModel::kMinUrgentGain);
}

bool MovePlanner::FitsForBalance(const Shard& shard, const Host& source, const Host& to) {
  return Fits(shard, to) && to.disk.Fill(shard.bytes) <= MaxFillAfterBalancing(source);
}

MovePlanner::Host* MovePlanner::Destination(const Shard& shard, const Host* from) {
  const auto cost = [&](const Host& host) {
    const ptrdiff_t neighbours = shard.InZone(host.zone) - (from != nullptr && from->zone == host.zone ? 1 : 0);
    const bool needs_transfer = shard.group->ReplicaOn(host.number) == raft::kNobody;
    const double crowding = std::max(host.disk.Fill(shard.bytes), DiskModel::kComfortableFill);
    return std::tuple(neighbours, needs_transfer, host.draining, crowding, host.shards.size());
  };
  Host* best = nullptr;
  decltype(cost(*best)) lowest;
  for (Host& host : hosts_) {
    if (!host.is_candidate() || shard.IsOn(host) || !Fits(shard, host)) continue;
    if (const auto its = cost(host); best == nullptr || its < lowest) std::tie(best, lowest) = std::pair(&host, its);
  }
  return best;
}

void MovePlanner::Move(Shard& shard, Host* from, Host* to, MoveReason reason) {
  if (from != nullptr) {
    std::erase(shard.hosts, from);
    std::erase(from->shards, &shard);
    from->disk.Release(shard.bytes);
  }
  if (to != nullptr) {
    shard.hosts.push_back(to);
    if (shard.id != kMapShard) to->shards.push_back(&shard);
    to->disk.Receive(shard.bytes);
  }
  shard.busy = true;
  moves_.push_back({shard.id, from != nullptr ? from->number : 0, to != nullptr ? to->number : 0, reason});
}

MoveReason InferReason(const ClusterMap& map, const NodeConditions& conditions, uint32_t from, uint32_t to) {
  if (from == 0) return MoveReason::kRepair;
  if (!map.Find(from)->Stores()) return MoveReason::kDecommission;
  if (to == 0) return MoveReason::kSurplus;
  if (conditions.IsUp(from) && conditions.full_disks.contains(from)) return MoveReason::kDiskSpace;
  return conditions.Of(from) == Liveness::kFailed ? MoveReason::kRepair : MoveReason::kBalance;
}

}  // namespace

std::vector<ReplicaMove> PlanMoves(const ClusterMap& map, const NodeConditions& conditions) {
  MovePlanner planner(map, conditions);
  planner.Plan();
  return std::move(planner.moves());
}

std::vector<SpaceShortage> MoveShortages(const ClusterMap& map, const NodeConditions& conditions) {
  MovePlanner planner(map, conditions);
  planner.Plan();
  std::vector<SpaceShortage> shortages;
  for (const auto& [shard, shortage] : planner.shortages()) shortages.push_back(shortage);
  return shortages;
}

std::vector<ReplicaMove> RunningMoves(const ClusterMap& map, const NodeConditions& conditions) {
  std::vector<ReplicaMove> moves;
  for (const auto& [shard, group] : map.groups) {
    if (group.members.empty()) continue;  // after an upgrade, it only has to confirm its target
    std::vector<raft::ReplicaId> joining = group.target;
    for (const raft::ReplicaId member : group.members) std::erase(joining, member);
    for (size_t i = 0; i < std::max(joining.size(), group.leaving.size()); ++i) {
      const uint32_t from = i < group.leaving.size() ? NodeOf(group.leaving[i]) : 0;
      const uint32_t to = i < joining.size() ? NodeOf(joining[i]) : 0;
      moves.push_back({shard, from, to, InferReason(map, conditions, from, to)});
    }
  }
  return moves;
}

}  // namespace troupe
