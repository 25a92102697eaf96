#include "kvstore/store/store_health.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/storage/sync_latency.h"

namespace troupe {
namespace {

// A problem that comes and goes, such as a full disk, is one problem until it was away for so long.
constexpr Duration kLasts = absl::Seconds(10);
// Damage shows only when it is read. So the problem ends when nobody has met it for so long.
constexpr Duration kDamageLasts = absl::Hours(1);
// For a problem that each Look reports.
constexpr Duration kUntilNextLook = absl::Seconds(2);
// Enough for an election, and for gossip to reach a node that has started.
constexpr int kPatientLooks = 3;
// A disk looks slow as well when the others were last measured at a quieter time. All nodes then probe theirs once a
// second, and their medians are current when half of the samples are new.
constexpr int kLooksUntilDisksCompare = SyncLatency::kWindow / 2 + 4;
// A dial may time out on a busy peer, and a node that has just started may not know a peer's new address yet.
constexpr Duration kUndialableUntilReported = absl::Seconds(4);
constexpr int kLooksUntilDiskHangs = 5;
constexpr size_t kMaxNamedShards = 8;

constexpr char kStalledSubject[] = "stalled shards";
constexpr char kMissingSubject[] = "missing node ";

const char* FullDiskRemedy(DiskRoom room, const Disk& disk) {
  if (disk.space->volumes().value_or(VolumeSpace()).filled_by_others) {
    return "this node's data is a small part of the disk: remove other files to free space, or enlarge the disk, and "
           "the node resumes by itself; or restart the node with a smaller size as --disk-reserve";
  }
  // Without any space, deletes are rejected too.
  if (room == DiskRoom::kNone) return "enlarge it, or remove other files from it; the node resumes by itself";
  return "free space on it, or remove keys and compact any etcd keyspaces; the node resumes by itself";
}

// A voter forgets a silent leader when it campaigns. A replica that is joining, leaving or on standby never campaigns,
// so the leader that it knows counts only while some node's heartbeats say that the shard is led.
bool HasLeader(const Routes& routes, const std::map<ShardId, Beats::Leadership>& leaders, ShardId shard) {
  if (!routes.IsLed(shard)) return false;
  const std::shared_ptr<const ClusterMap> map = routes.shared_map();
  const ClusterMap::Group* const group = map->GroupFor(shard);
  if (group == nullptr || leaders.contains(shard)) return true;
  const raft::ReplicaId own = group->ReplicaOn(routes.OwnNumber());
  return std::ranges::count(group->members, own) > 0 && std::ranges::count(group->target, own) > 0;
}

}  // namespace

StalledShards StalledAmong(std::map<ShardId, Beats::Leadership> leaders) {
  std::erase_if(leaders, [](const auto& each) { return each.second.row.stall == Beats::Stall::kNone; });
  return leaders;
}

bool IsReplicated(const ClusterMap& map) {
  return !map.groups.empty() &&
         std::ranges::all_of(map.groups, [](const auto& each) { return each.second.members.size() > 1; });
}

bool IsRecomputedForStatus(std::string_view subject) {
  return subject == kShardsSubject || subject == kStalledSubject || subject.starts_with(kMissingSubject);
}

std::optional<Problem> StalledShardsProblem(const StalledShards& stalled, const Routes& routes,
                                            const std::string& self) {
  if (stalled.empty()) return std::nullopt;
  std::vector<std::string> named;
  for (const auto& [shard, leader] : stalled) {
    if (named.size() == kMaxNamedShards) {
      named.push_back(absl::StrCat("and ", stalled.size() - kMaxNamedShards, " more"));
      break;
    }
    named.push_back(absl::StrCat(ShardName(shard), " on ",
                                 leader.node == 0 ? self : routes.NodeNameOf(MakeReplicaId(leader.node, 0)),
                                 leader.row.stall == Beats::Stall::kCommit ? " cannot commit" : " cannot apply"));
  }
  return Problem{.summary = "shards have a leader, but complete no writes",
                 .remedy = "run `troupe shards`, and check the disks and logs of these shards' leaders and followers",
                 .details = absl::StrJoin(named, ", ")};
}

Problem MissingNodeProblem(const std::string& node) {
  return {.summary = absl::StrCat("node ", node, " is missing: it holds replicas, but has not been heard from"),
          .remedy = absl::StrCat("start ", node,
                                 " again, or check the network; if it is lost for good, add a node unless the others "
                                 "can take its replicas, and run `troupe decommission ",
                                 node, "`")};
}

void StoreHealth::Look(const std::vector<ShardId>& shards) {
  const Instant now = Now();
  Health& health = cluster_.health();
  std::map<ShardId, Beats::Leadership> leaders = beats_.Leaderships(now);
  std::erase_if(leaders, [this](const auto& each) { return routes_.HasSplit(each.first); });
  const StalledShards stalled = StalledAmong(leaders);
  if (std::optional<Problem> problem = StalledShardsProblem(stalled, routes_, cluster_.self().name)) {
    health.Report(now, kStalledSubject, *std::move(problem), kUntilNextLook);
  }
  std::erase_if(leaders, [&](const auto& each) { return each.first == kMapShard || stalled.contains(each.first); });
  const bool replicas_serve = LookAtReplicas(shards, stalled);
  health.SetStoreServes(shards.empty() ? LookAtRemoteLeaders(leaders.size()) : replicas_serve);
  LookAtNodes();
  LookAtDirectories();
  LookAtWorkers();
  LookAtLogWriter();
  LookAtPacing();
}

void StoreHealth::LookAtLogWriter() {
  const Instant now = Now();
  Health& health = cluster_.health();
  const size_t waiting = disk_.writer.queued_bytes();
  const uint64_t rounds = disk_.writer.rounds().micros.count();
  const bool stuck = std::exchange(log_rounds_, rounds) == rounds && waiting > 0;
  looks_at_stuck_log_ = stuck ? looks_at_stuck_log_ + 1 : 0;
  if (looks_at_stuck_log_ >= kLooksUntilDiskHangs) {
    health.Report(now, "hung disk",
                  {.summary = absl::StrCat("the disk of node ", cluster_.self().name, " hangs"),
                   .remedy = "check the disk; if the node exits, start it again once the disk works",
                   .details = absl::StrCat("no sync has finished for ", looks_at_stuck_log_, " s"),
                   .own = true},
                  kUntilNextLook);
  }
  if (waiting > max_queued_log_bytes_) {
    health.Report(
        now, "log disk",
        {.summary = absl::StrCat("the disk of node ", cluster_.self().name, " does not keep up with the writes"),
         .remedy = "look at what else uses the disk, or send less",
         .details = absl::StrCat(waiting >> 20, " MiB wait"),
         .own = true},
        kLasts);
  }
}

bool StoreHealth::LookAtReplicas(const std::vector<ShardId>& shards, const StalledShards& stalled) {
  const Instant now = Now();
  const std::map<ShardId, Beats::Leadership> leaders = beats_.Leaderships(now);
  bool serves = false;
  size_t silent = 0;
  ShardId first = 0;
  std::erase_if(leaderless_, [&](const auto& each) { return !std::ranges::binary_search(shards, each.first); });
  for (ShardId shard : shards) {
    if (HasLeader(routes_, leaders, shard)) {
      leaderless_.erase(shard);
      serves |= !stalled.contains(shard);
      continue;
    }
    if (now - leaderless_.try_emplace(shard, now).first->second < kWithoutLeader) continue;
    if (silent++ == 0) first = shard;
  }
  if (silent > 0) {
    cluster_.health().Report(
        now, kShardsSubject,
        {.summary = "shards have no leader, so they serve nobody",
         .remedy = "start the nodes that are missing; if there are none, look into the nodes' logs",
         .details = absl::StrCat(silent, " of ", shards.size(), "; ", routes_.Describe(first))},
        absl::Seconds(3));
  }
  return serves;
}

bool StoreHealth::LookAtRemoteLeaders(size_t working_leaders) {
  looks_without_leaders_ = working_leaders == 0 ? std::min(looks_without_leaders_ + 1, kPatientLooks) : 0;
  return looks_without_leaders_ < kPatientLooks && routes_.ReachesCopies();
}

void StoreHealth::LookAtNodes() {
  Health& health = cluster_.health();
  for (const uint32_t node : beats_.HungNodes(Now())) {
    health.ReportHungWorkers(Now(), routes_.NodeNameOf(MakeReplicaId(node, 0)));
  }
  looks_ = std::min(looks_ + 1, kPatientLooks);
  if (looks_ < kPatientLooks) return;
  for (const std::string& node : routes_.UnknownNodes()) {
    health.Report(Now(), kMissingSubject + node, MissingNodeProblem(node), kUntilNextLook);
  }
}

// Without a quorum, a node on a new directory cannot enter the map, and so cannot report this itself.
void StoreHealth::LookAtDirectories() {
  const std::shared_ptr<const ClusterMap> map = routes_.shared_map();
  if (routes_.MissingForQuorum(kMapShard).empty()) return;
  for (const swim::Member& member : cluster_.Members()) {
    if (member.state != swim::State::kAlive || map->Find(member.node.id) != nullptr) continue;
    const std::string& name = member.node.name;
    const auto had_replicas = [&](const ClusterMap::Node& node) { return node.name == name && map->HasReplicas(node); };
    if (std::ranges::none_of(map->nodes, had_replicas)) continue;
    cluster_.health().Report(
        Now(), "directory of " + name,
        {.summary = absl::StrCat("node ", name,
                                 " has changed its data directory, and there is no quorum without the previous one"),
         .remedy = absl::StrCat("restart ", name, " on its previous data directory (is the volume mounted?)")},
        kUntilNextLook);
  }
}

// BeatSender reports it when no shared worker is left to run this.
void StoreHealth::LookAtWorkers() {
  Health& health = cluster_.health();
  const std::string node = cluster_.self().name;
  if (const std::vector<std::string> actors = health.workers().BlockedActors(); !actors.empty()) {
    health.Report(Now(), "blocked workers",
                  {.summary = absl::StrCat("some worker threads of node ", node, " hang"),
                   .remedy = "move work that blocks out of these actors' handlers; if they stay, restart the node",
                   .details = absl::StrCat("in ", absl::StrJoin(actors, ", ")),
                   .own = true},
                  kUntilNextLook);
  }
  for (const std::string& dispatcher : health.workers().HungDispatchers()) {
    health.Report(Now(), absl::StrCat("dispatcher ", dispatcher),
                  {.summary = absl::StrCat("the worker threads of dispatcher ", dispatcher, " on node ", node,
                                           " hang, so its actors do not run"),
                   .remedy = "look for handlers that block or never return; if they stay, restart the node",
                   .own = true},
                  kUntilNextLook);
  }
}

void StoreHealth::LookAtDisk(const Beats::DiskNews& disk) {
  const std::string node = cluster_.self().name;
  if (disk.room == DiskRoom::kLow || disk.room == DiskRoom::kNone) {
    cluster_.health().Report(Now(), "disk room",
                             {.summary = absl::StrCat("the disk of node ", node, " is nearly full"),
                              .remedy = FullDiskRemedy(disk.room, disk_),
                              .details = disk.room == DiskRoom::kNone ? "it takes no writes at all"
                                                                      : "it takes no writes that need more space",
                              .own = true},
                             kLasts);
  }
  LOG_IF(INFO, disk.slow && looks_at_slow_disk_ == 0)
      << "node " << node << " hands over its shards, because its disk seems slow: " << disk.round_micros / 1000
      << " ms for a write with its sync";
  looks_at_slow_disk_ = disk.slow ? std::min(looks_at_slow_disk_ + 1, kLooksUntilDisksCompare) : 0;
  if (looks_at_slow_disk_ == kLooksUntilDisksCompare) {
    cluster_.health().Report(
        Now(), "disk speed",
        {.summary = absl::StrCat("the disk of node ", node, " is far slower than those of the others"),
         .remedy = "look at what else uses the disk, or replace it; other nodes lead its shards",
         .details = absl::StrCat(disk.round_micros / 1000, " ms for a write with its sync"),
         .own = true},
        kLasts);
  }
}

void StoreHealth::LookAtLinks(const std::set<uint32_t>& unreachable) {
  for (const uint32_t number : unreachable) {
    const std::string self = cluster_.self().name;
    const std::string peer = routes_.NodeNameOf(MakeReplicaId(number, 0));
    cluster_.health().Report(
        Now(), absl::StrCat("link to ", peer),
        {.summary = absl::StrCat("node ", self, " and node ", peer, " are both up, but cannot reach each other"),
         .remedy = "check their --advertise, and the network and firewalls between them, in both directions; other "
                   "nodes lead their shards",
         .own = true},
        absl::Seconds(1));
  }
}

void StoreHealth::ReadsHang() {
  cluster_.health().Report(Now(), "hung reads",
                           {.summary = absl::StrCat("reads from the disk of node ", cluster_.self().name, " hang"),
                            .remedy = "check the disk; other nodes lead its shards, if they have replicas",
                            .own = true},
                           kLasts);
}

void StoreHealth::LookAtStuckLanes(const std::set<uint32_t>& peers) {
  for (const uint32_t number : peers) {
    const std::string self = cluster_.self().name;
    const std::string peer = routes_.NodeNameOf(MakeReplicaId(number, 0));
    cluster_.health().Report(
        Now(), absl::StrCat("lanes to ", peer),
        {.summary = absl::StrCat("messages between node ", std::min(self, peer), " and node ", std::max(self, peer),
                                 " do not arrive, although heartbeats do"),
         .remedy = "check that the network between them passes large packets, and that all its links have the same MTU",
         .own = true},
        kUntilNextLook);
  }
}

// Each lane has its own connection. If a peer advertises a wrong address, or a firewall blocks one direction, only the
// lanes that the peer has dialled itself work. Heartbeats may be among those, so LookAtLinks would find nothing.
void StoreHealth::LookAtLanes(Transport& transport) {
  const std::map<uint32_t, Instant> before = std::exchange(undialable_, {});
  const std::shared_ptr<const ClusterMap> map = routes_.shared_map();
  for (const ClusterMap::Node& node : map->nodes) {
    if (!beats_.Heard(node.number, Now())) continue;
    const std::optional<Directory::Holder> peer = cluster_.Find(NodeName(node.number));
    const std::string reason = peer.has_value() ? transport.RedialFailedLanes(peer->node.address) : "";
    if (reason.empty()) continue;
    const Instant since = undialable_[node.number] = before.contains(node.number) ? before.at(node.number) : Now();
    if (Now() - since < kUndialableUntilReported) continue;
    const std::string name = routes_.NodeNameOf(MakeReplicaId(node.number, 0));
    cluster_.health().Report(
        Now(), absl::StrCat("connections to ", name),
        {.summary = absl::StrCat("node ", name, " is up, but node ", cluster_.self().name, " cannot connect to ", name,
                                 "'s advertised address, so some messages are lost"),
         .remedy = absl::StrCat("unless ", name,
                                " is stopping, check its --advertise and its TLS settings, and the network and "
                                "firewalls between the two nodes"),
         .details = reason,
         .own = true},
        kUntilNextLook);
  }
}

void StoreHealth::Healed(ShardId shard, const std::string& text) {
  const std::string copy = ReplicaName(shard, cluster_.self().name);
  LOG(WARNING) << "the replica " << copy << " " << text;
  cluster_.health().events().Add({NodeEvent::Kind::kCopy, copy, text});
}

void StoreHealth::Paced(ShardId shard, raft::ReplicaId follower) {
  cluster_.health().events().Add({NodeEvent::Kind::kCopy, ReplicaName(shard, routes_.NodeNameOf(follower)),
                                  "is catching up, and its shard takes fewer writes until it is in sync"});
}

void StoreHealth::HoldsWrites(raft::ReplicaId follower) {
  MutexLock lock(mutex_);
  writes_held_at_[NodeOf(follower)] = Now();
}

void StoreHealth::LookAtPacing() {
  Health& health = cluster_.health();
  MutexLock lock(mutex_);
  for (auto held = writes_held_at_.begin(); held != writes_held_at_.end();) {
    const std::string node = routes_.NodeNameOf(MakeReplicaId(held->first, 0));
    if (Now() - held->second > kLasts) {
      health.EndWarning(kPacingSubject + node, absl::StrCat("writes no longer wait for node ", node));
      held = writes_held_at_.erase(held);
      continue;
    }
    health.Warn(kPacingSubject + node,
                {.summary = absl::StrCat("large writes are slowed, so that a replica on node ", node, " can catch up"),
                 .remedy = absl::StrCat("check the disk and network of ", node,
                                        ", or raise --snapshot-rate; to prefer the writes to that replica, run `troupe "
                                        "rebalance --pacing=off`")});
    ++held;
  }
}

void StoreHealth::Outrun(ShardId shard, raft::ReplicaId follower) {
  const std::string node = routes_.NodeNameOf(follower);
  cluster_.health().Report(
      Now(), absl::StrCat("catch-up of ", node),
      {.summary = absl::StrCat("a replica on node ", node, " cannot catch up: writes outrun its snapshot transfer"),
       .remedy = absl::StrCat("check the disk and network of ", node, ", raise --snapshot-rate, ",
                              routes_.shared_map()->unpaced_catch_up ? "turn pacing on again, " : "", "or write less"),
       .details = ShardName(shard),
       .own = true},
      kUntilNextLook);
}

void StoreHealth::Failed(const absl::Status& error) {
  const std::string node = cluster_.self().name;
  if (absl::IsDataLoss(error)) {
    cluster_.health().Report(
        Now(), "store files",
        {.summary = absl::StrCat("the store of node ", node, " has damaged data"),
         .remedy = IsReplicated(*routes_.shared_map())
                       ? "check the disk, and start the node again, with --reinitialize if it refuses"
                       : "keep the directory, which may have the only replica, and restore a backup into a new cluster",
         .details = std::string(error.message()),
         .own = true},
        kDamageLasts);
  } else if (absl::IsResourceExhausted(error)) {
    cluster_.health().Report(Now(), "state disk",
                             {.summary = absl::StrCat("the disk of node ", node, " is full"),
                              .remedy = "free space on it; the node resumes by itself",
                              .details = std::string(error.message()),
                              .own = true},
                             kLasts);
  }
}

}  // namespace troupe
