#include "kvstore/admin/cluster_service.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/admin/backup_limit.h"
#include "kvstore/admin/backup_tracking.h"
#include "kvstore/admin/placement_remedies.h"
#include "kvstore/admin/placement_report.h"
#include "kvstore/admin/placement_warnings.h"
#include "kvstore/admin/restore_mark.h"
#include "kvstore/admin/space_report.h"
#include "kvstore/store/store.h"

namespace troupe {
namespace {

// A shard that does not report its state in this time counts as not serving. The caller's deadline is for the whole
// answer.
constexpr Duration kShardPatience = absl::Seconds(1);

cluster::v1::MemberState ToProto(swim::State state) {
  switch (state) {
    case swim::State::kAlive:
      return cluster::v1::MEMBER_STATE_ALIVE;
    case swim::State::kSuspect:
      return cluster::v1::MEMBER_STATE_SUSPECT;
    case swim::State::kDead:
      return cluster::v1::MEMBER_STATE_DEAD;
    case swim::State::kLeft:
      return cluster::v1::MEMBER_STATE_LEFT;
  }
  return cluster::v1::MEMBER_STATE_UNSPECIFIED;
}

google::protobuf::Duration ToProto(Duration duration) {
  google::protobuf::Duration out;
  const int64_t seconds = absl::ToInt64Seconds(duration);
  out.set_seconds(seconds);
  out.set_nanos(static_cast<int32_t>(absl::ToInt64Nanoseconds(duration - absl::Seconds(seconds))));
  return out;
}

void AddProblem(const Problem& problem, cluster::v1::GetStatusResponse& status) {
  cluster::v1::Problem& out = *status.add_problems();
  out.set_summary(problem.details.empty() ? problem.summary
                                          : absl::StrCat(problem.summary, " (", problem.details, ")"));
  out.set_remedy(problem.remedy);
  status.set_health(cluster::v1::HEALTH_DEGRADED);
}

void AppendWarning(const Problem& warning, cluster::v1::GetStatusResponse& status) {
  cluster::v1::Problem& out = *status.add_warnings();
  out.set_summary(warning.summary);
  out.set_remedy(warning.remedy);
}

Problem SilentNodeProblem(const swim::Node& node) {
  return {.summary = absl::StrCat("node ", node.name, " at ", node.address, " did not answer this request for status"),
          .remedy =
              "start it if it has stopped; if it runs and this lasts, check its load, and that the other nodes "
              "can reach it at that address, which is its --advertise"};
}

bool IsSilent(const PlacementSnapshot& snapshot, const swim::Node& node) {
  return std::ranges::count(snapshot.silent, node.id, &swim::Node::id) > 0;
}

// To a node whose own network is down, all others look dead. Restarting those would only do harm.
std::optional<Problem> IsolationProblem(Cluster& cluster) {
  const NodeIdentity self = cluster.self();
  bool has_peers = false;
  for (const swim::Member& member : cluster.Members()) {
    if (member.node.id == self.id || member.state == swim::State::kLeft) continue;
    // A refusal comes from the other host, so the network works, and the process there has ended.
    const bool refuses =
        absl::StrContains(absl::AsciiStrToLower(cluster.WhyUnreached(member.node.address)), "connection refused");
    if (member.state == swim::State::kAlive || refuses) return std::nullopt;
    has_peers = true;
  }
  if (!has_peers) return std::nullopt;
  return Problem{
      .summary = absl::StrCat("node ", self.name, " reaches no other node, so its own network may be down"),
      .remedy = absl::StrCat("check the network of ", self.name, " first, and ask another node for its status; the ",
                             "problems below are only what ", self.name, " sees, and the other nodes may be serving")};
}

// "node n1", or "nodes n1, n2, n3, n4, n5 and 2 more".
std::string NodesText(const std::set<std::string>& names) {
  constexpr size_t kMaxNames = 5;
  const size_t shown = std::min(names.size(), kMaxNames);
  return absl::StrCat(names.size() == 1 ? "node " : "nodes ",
                      absl::StrJoin(names.begin(), std::next(names.begin(), static_cast<std::ptrdiff_t>(shown)), ", "),
                      shown < names.size() ? absl::StrCat(" and ", names.size() - shown, " more") : "");
}

// Assigns each shard to one node, by name, so that a change of leader neither doubles nor omits its keys.
std::map<std::string, GetStorageStats> AssignKeyCounts(Cluster& cluster, const Routes& routes,
                                                       const StatesByShard& shards) {
  const std::shared_ptr<const ClusterMap> map = routes.shared_map();
  const std::string self = cluster.self().name;
  const auto leader_of = [&](const ShardState& state) { return routes.NodeNameOf(MakeReplicaId(state.leader, 0)); };
  std::map<std::string, GetStorageStats> requests;
  for (const auto& [shard, state] : shards) {
    std::string node;
    if (state.has_value()) {
      node = leader_of(*state);
    } else if (const ClusterMap::Group* group = map->GroupFor(shard)) {
      // Without a leader any member will do, and this node answers for certain.
      for (const raft::ReplicaId member : group->members) {
        const std::string name = routes.NodeNameOf(member);
        if (name == self || (node.empty() && cluster.Lookup<Store>(StoreName(name)).ok())) node = name;
      }
    }
    if (!node.empty()) requests[node].shards.insert(shard);
  }
  return requests;
}

// A decommission ends when the map removes the node. Gossip follows seconds later, once the node has stopped.
std::vector<swim::Member> MembersAfterRemovals(Cluster& cluster, const ClusterMap& map) {
  std::vector<swim::Member> members = cluster.Members();
  for (swim::Member& member : members) {
    const ClusterMap::Node* placed = map.Find(member.node.id);
    // The former directory of a replaced node is removed too, but its name is still a member's.
    const auto keeps_name = [&](const ClusterMap::Node& node) { return node.name == placed->name && !node.removed(); };
    if (placed != nullptr && std::ranges::none_of(map.nodes, keeps_name)) member.state = swim::State::kLeft;
  }
  return members;
}

// Gossip does not outlast a restart, so only the map knows a node that has been down since `started`.
std::vector<swim::Member> MembersWithMissingNodes(Cluster& cluster, const Routes& routes, Instant started) {
  const auto name_of = [](const swim::Member& member) { return member.node.name; };
  const std::vector<std::string> missing = routes.UnknownNodes();
  const std::shared_ptr<const ClusterMap> map = routes.shared_map();
  std::vector<swim::Member> members = MembersAfterRemovals(cluster, *map);
  for (const ClusterMap::Node& node : map->nodes) {
    if (std::ranges::count(missing, node.name) == 0 || !map->HasReplicas(node)) continue;
    if (std::ranges::count(members, node.name, name_of) > 0) continue;
    members.push_back({.node = {{node.name, node.id}, /*address=*/""}, .state = swim::State::kDead, .since = started});
  }
  std::ranges::sort(members, {}, name_of);
  return members;
}

void AddTransactionLocks(const ShardMap& map, const StatesByShard& shards, cluster::v1::GetStatusResponse& status) {
  constexpr uint64_t kStuckAfterMs = 10'000;
  const ShardState* oldest = nullptr;
  for (const auto& [id, shard] : shards) {
    if (!shard.has_value()) continue;
    status.set_transaction_locks(status.transaction_locks() + shard->intents);
    status.set_requests_waiting_for_locks(status.requests_waiting_for_locks() + shard->lock_waiters);
    if (shard->oldest_intent_ms > status.oldest_transaction_lock_ms()) {
      status.set_oldest_transaction_lock_ms(shard->oldest_intent_ms);
      oldest = &*shard;
    }
  }
  if (status.oldest_transaction_lock_ms() < kStuckAfterMs) return;
  cluster::v1::Problem& warning = *status.add_warnings();
  warning.set_summary(absl::StrCat("a transaction has kept keys in ", ShardName(oldest->shard), " locked for ",
                                   oldest->oldest_intent_ms / 1000, " s; its outcome is decided in ",
                                   ShardName(oldest->oldest_intent_home)));
  const ShardId home = oldest->oldest_intent_home;
  const std::vector<ShardId> deciders = map.IsValid(home) ? map.LiveShardsOf(home) : std::vector<ShardId>();
  const auto silent = std::ranges::find_if(
      deciders, [&](ShardId shard) { return shards.contains(shard) && !shards.at(shard).has_value(); });
  warning.set_remedy(silent == deciders.end() ? "send fewer transactions for the same key, or give their keys one {tag}"
                                              : absl::StrCat("restore the quorum of ", ShardName(*silent),
                                                             "; the locks then end by themselves"));
}

void SetPlacementFields(const cluster::v1::Placement& placement, cluster::v1::GetStatusResponse& status) {
  const auto active =
      std::count_if(placement.moves().begin(), placement.moves().end(), [](const auto& move) { return move.active(); });
  status.set_balanced(placement.balanced());
  status.set_under_replicated_shards(static_cast<uint32_t>(placement.under_replicated_shards_size()));
  status.set_moves_active(static_cast<uint32_t>(active));
  status.set_moves_planned(static_cast<uint32_t>(placement.moves_size() - active));
  status.set_rebalancing_paused(placement.paused());
  status.set_replication_factor(placement.replication_factor());
  status.set_cluster_version(placement.cluster_version());
  status.set_supported_cluster_version(kNewestClusterVersion);
  status.set_wanted_shards(std::max(placement.wanted_shards(), status.shards()));
  status.set_split(placement.split().description());
  if (placement.split().remedy().empty()) return;
  AppendWarning({.summary = placement.split().description(), .remedy = placement.split().remedy()}, status);
}

}  // namespace

// A status in the making. The callbacks that add something share it, and the last one that ends sends it off.
class ClusterService::Gathering {
 public:
  Gathering(cluster::v1::GetStatusResponse status, Done<cluster::v1::GetStatusResponse> done)
      : status_(std::move(status)), done_(std::move(done)) {}
  ~Gathering() {
    // A cluster that is backed up to a repository does not depend on archives.
    const std::optional<Problem> limit = BackupLimitWarning(actor_bytes_);
    if (limit.has_value() && !status_.has_backup()) AddWarning(*limit);
    for (const auto& [warning, nodes] : warned_nodes_) {
      cluster::v1::Problem& out = *status_.add_warnings();
      out.set_summary(absl::StrCat(NodesText(nodes), ": ", warning.first));
      out.set_remedy(warning.second);
    }
    done_(std::move(status_));
  }

  void Add(const Problem& problem) {
    MutexLock lock(mutex_);
    AddProblem(problem, status_);
  }
  void AddWarning(const std::string& node, const cluster::v1::Problem& warning) {
    MutexLock lock(mutex_);
    warned_nodes_[{warning.summary(), warning.remedy()}].insert(node);
  }
  void AddWarning(const Problem& warning) {
    MutexLock lock(mutex_);
    AppendWarning(warning, status_);
  }
  void AddStats(const StateStats& stats) {
    MutexLock lock(mutex_);
    status_.set_approximate_keys(status_.approximate_keys() + stats.approximate_keys);
    status_.set_approximate_bytes(status_.approximate_bytes() + stats.approximate_bytes);
    status_.set_keyspace_keys(status_.keyspace_keys() + stats.keyspace_keys);
    actor_bytes_ += stats.actor_bytes;
  }

 private:
  Mutex mutex_;
  cluster::v1::GetStatusResponse status_ TROUPE_GUARDED_BY(mutex_);
  uint64_t actor_bytes_ TROUPE_GUARDED_BY(mutex_) = 0;
  // By summary and remedy.
  std::map<std::pair<std::string, std::string>, std::set<std::string>> warned_nodes_ TROUPE_GUARDED_BY(mutex_);
  Done<cluster::v1::GetStatusResponse> done_;
};

void ClusterService::GetStatus(const cluster::v1::GetStatusRequest&, Duration timeout,
                               Done<cluster::v1::GetStatusResponse> done) {
  // Two waits follow one another, so each may take half of the time.
  const Duration patience = std::min(timeout / 2, kShardPatience);
  observer_.Observe(patience, [this, patience, done = std::move(done)](const PlacementSnapshot& snapshot) mutable {
    const auto gathering = std::make_shared<Gathering>(StatusOf(snapshot), std::move(done));
    AskForProblems(gathering, snapshot, patience);
    AskForWarnings(gathering, snapshot, patience);
    AskForStats(gathering, snapshot, patience);
    if (snapshot.map.restoring) return;  // that is a problem, and not only a warning
    FindUnfinishedRestore(router_, snapshot.shards, patience,
                          [gathering](const Problem& warning) { gathering->AddWarning(warning); });
  });
}

void ClusterService::AskForProblems(const std::shared_ptr<Gathering>& gathering, const PlacementSnapshot& snapshot,
                                    Duration timeout) {
  for (const swim::Member& member : cluster_.Members()) {
    if (member.state != swim::State::kAlive || member.node.id == cluster_.self().id) continue;
    if (IsSilent(snapshot, member.node)) continue;
    absl::StatusOr<Address<Store>> store = cluster_.Lookup<Store>(StoreName(member.node.name));
    if (!store.ok()) continue;
    store->Ask(GetOwnProblems{}, timeout)
        .Then([gathering, node = member.node](const absl::StatusOr<std::vector<Problem>>& problems) {
          if (!problems.ok()) return gathering->Add(SilentNodeProblem(node));
          for (const Problem& problem : *problems) gathering->Add(problem);
        });
  }
}

// A node that does not answer adds none.
void ClusterService::AskForWarnings(const std::shared_ptr<Gathering>& gathering, const PlacementSnapshot& snapshot,
                                    Duration timeout) {
  if (application_warnings_) {
    application_warnings_(timeout, [gathering](const absl::StatusOr<std::vector<Problem>>& warnings) {
      if (!warnings.ok()) return;
      for (const Problem& warning : *warnings) gathering->AddWarning(warning);
    });
  }
  for (const swim::Member& member : cluster_.Members()) {
    if (member.state != swim::State::kAlive || IsSilent(snapshot, member.node)) continue;
    absl::StatusOr<Address<NodeReporter>> reporter = cluster_.Lookup<NodeReporter>(ReporterName(member.node.name));
    if (!reporter.ok()) continue;
    reporter->Ask(DescribeNode{}, timeout)
        .Then([gathering, name = member.node.name](const absl::StatusOr<cluster::v1::NodeDescription>& description) {
          if (!description.ok()) return;
          for (const cluster::v1::Problem& warning : description->warnings()) gathering->AddWarning(name, warning);
        });
  }
}

void ClusterService::AskForStats(const std::shared_ptr<Gathering>& gathering, const PlacementSnapshot& snapshot,
                                 Duration timeout) {
  for (const auto& [node, request] : AssignKeyCounts(cluster_, router_.routes(), snapshot.shards)) {
    absl::StatusOr<Address<Store>> store = cluster_.Lookup<Store>(StoreName(node));
    if (!store.ok()) continue;
    store->Ask(request, timeout).Then([gathering, name = node](const absl::StatusOr<StateStats>& stats) {
      if (stats.ok()) return gathering->AddStats(*stats);
      gathering->Add({.summary = "the store does not say how much it holds",
                      .remedy = absl::StrCat("check the log of node ", name, "; if it persists, restart the node"),
                      .details = std::string(stats.status().message())});
    });
  }
}

cluster::v1::GetStatusResponse ClusterService::StatusOf(const PlacementSnapshot& snapshot) const {
  const ReplicationHealth replication = AssessReplication(snapshot);
  cluster::v1::GetStatusResponse status;
  status.set_cluster_id(cluster_.self().cluster_id);
  status.set_health(cluster::v1::HEALTH_OK);
  if (const std::optional<Problem> isolation = IsolationProblem(cluster_)) AddProblem(*isolation, status);
  for (const swim::Node& node : snapshot.silent) AddProblem(SilentNodeProblem(node), status);
  AddProblems(snapshot, status);
  for (const std::string& node : router_.routes().UnknownNodes()) {
    AddProblem({.summary = MissingNodeProblem(node).summary, .remedy = LostNodeRemedy(snapshot, node)}, status);
    status.set_nodes(status.nodes() + 1);
  }
  for (const Problem& outage : PlacementOutages(snapshot)) AddProblem(outage, status);
  if (snapshot.map.restoring) AddProblem(RestoringProblem(), status);
  // Shards that do not serve are the worse problem, and have their own remedy.
  const std::optional<Problem> under_replication = UnderReplicationProblem(snapshot, replication);
  if (under_replication.has_value() && replication.serving_shards == snapshot.shards.size()) {
    AddProblem(*under_replication, status);
  }
  AddTransactionLocks(router_.map(), snapshot.shards, status);
  status.set_shards(static_cast<uint32_t>(snapshot.shards.size()));
  SetPlacementFields(ReportPlacement(snapshot, replication), status);
  for (const PlacementWarning& warning : PlacementWarnings(snapshot, replication)) {
    if (!warning.expected) AppendWarning(warning.text, status);
  }
  for (const Problem& warning : SpaceWarnings(snapshot)) AppendWarning(warning, status);
  AddBackupStatus(snapshot.shards, status);
  for (const auto& [shard, state] : snapshot.shards) {
    status.set_history_bytes(status.history_bytes() + snapshot.conditions.SizeOf(shard).history_bytes);
  }
  *status.mutable_node() = DescribeSelf(cluster_, facts_);
  for (const swim::Member& member : MembersAfterRemovals(cluster_, snapshot.map)) {
    if (member.state == swim::State::kLeft) continue;
    status.set_nodes(status.nodes() + 1);
    const bool alive = member.state == swim::State::kAlive && !IsSilent(snapshot, member.node);
    if (alive) status.set_nodes_alive(status.nodes_alive() + 1);
  }
  status.set_nodes_may_fail(static_cast<uint32_t>(replication.nodes_may_fail));
  status.set_copies_per_shard(static_cast<uint32_t>(replication.fewest_voters));
  // During a restore the shards have leaders, but every call for data is refused.
  status.set_shards_serving(snapshot.map.restoring ? 0 : static_cast<uint32_t>(replication.serving_shards));
  const ActorSystemStats actors = cluster_.system().stats();
  status.set_actors(actors.alive);
  status.set_actor_restarts(actors.restarts);
  status.set_dead_letters(actors.dead_letters);
  return status;
}

void ClusterService::AddProblems(const PlacementSnapshot& snapshot, cluster::v1::GetStatusResponse& status) const {
  std::map<std::string, Problem> problems = cluster_.health().Problems();
  // Gossip reports a dead node, but only the map tells what can be done about it.
  for (const swim::Member& member : cluster_.Members()) {
    const auto reported = problems.find("node " + member.node.name);
    if (member.state != swim::State::kDead || reported == problems.end()) continue;
    reported->second.remedy = LostNodeRemedy(snapshot, member.node.name);
  }
  for (const auto& [subject, problem] : problems) {
    if (!IsRecomputedForStatus(subject)) AddProblem(problem, status);
  }
  if (const auto stalled = StalledShardsProblem(observer_.Stalled(), router_.routes(), cluster_.self().name)) {
    AddProblem(*stalled, status);
  }
  const StatesByShard& shards = snapshot.shards;
  const auto is_silent = [](const auto& shard) { return !shard.second.has_value(); };
  const auto out = std::ranges::find_if(shards, is_silent);
  if (out == shards.end()) return;
  const auto count = std::count_if(out, shards.end(), is_silent);
  const ShardId first = out->first;
  AddProblem({.summary = absl::StrCat(count, " of ", shards.size(), " shards do not serve; ",
                                      router_.routes().Describe(first)),
              .remedy = NoLeaderRemedy(snapshot, first)},
             status);
}

std::string ClusterService::NameOf(uint32_t node) const { return router_.routes().NodeNameOf(MakeReplicaId(node, 0)); }

void ClusterService::ListMembers(const cluster::v1::ListMembersRequest&, Duration,
                                 Done<cluster::v1::ListMembersResponse> done) {
  const Instant now = cluster_.system().executor().Now();
  // A node has known itself since it began, and no state is older than that.
  const Duration uptime = now - facts_.started;
  cluster::v1::ListMembersResponse response;
  response.set_asked(cluster_.self().name);
  const std::shared_ptr<const ClusterMap> map = router_.routes().shared_map();
  for (const swim::Member& member : MembersWithMissingNodes(cluster_, router_.routes(), facts_.started)) {
    cluster::v1::MemberInfo& out = *response.add_members();
    out.set_name(member.node.name);
    out.set_state(ToProto(member.state));
    out.set_address(member.node.address);
    out.set_node_id(member.node.id);
    out.set_generation(member.node.generation);
    out.set_incarnation(member.incarnation);
    *out.mutable_since() = ToProto(std::min(now - member.since, uptime));
    const ClusterMap::Node* placed = map->Find(member.node.id);
    out.set_drained(placed != nullptr && placed->state == ClusterMap::NodeState::kDraining);
  }
  done(std::move(response));
}

void ClusterService::ForgetMember(const cluster::v1::ForgetMemberRequest& request, Duration timeout,
                                  Done<cluster::v1::ForgetMemberResponse> done) {
  cluster_.Forget(request.name(), timeout).Then([done = std::move(done)](absl::Status forgotten) mutable {
    if (!forgotten.ok()) return done(std::move(forgotten));
    done(cluster::v1::ForgetMemberResponse());
  });
}

void ClusterService::GetShardMap(const cluster::v1::GetShardMapRequest&, Duration timeout,
                                 Done<cluster::v1::GetShardMapResponse> done) {
  router_.States(std::min(timeout, kShardPatience))
      .Then([this, done = std::move(done)](absl::StatusOr<std::vector<std::optional<ShardState>>> states) mutable {
        if (!states.ok()) return done(states.status());
        cluster::v1::GetShardMapResponse response;
        const std::shared_ptr<const ClusterMap> map = router_.routes().shared_map();
        response.set_epoch(map->epoch);
        const StalledShards stalled = observer_.Stalled();
        const NodeConditions conditions = observer_.Conditions(*map);
        const ShardMap known = router_.map();
        const StatesByShard shards = IndexByShard(known, *states);
        for (const ShardId shard : known.WithSize(static_cast<int>(shards.size())).shards()) {
          const SlotRange range = known.RangeOf(shard);
          cluster::v1::Shard& out = *response.add_shards();
          out.set_id(shard);
          out.set_first_slot(range.first);
          out.set_last_slot(range.last);
          out.set_size_bytes(conditions.SizeOf(shard).bytes);
          out.set_history_bytes(conditions.SizeOf(shard).history_bytes);
          const std::optional<ShardState>& state = shards.at(shard);
          out.set_serving(state.has_value() && !stalled.contains(shard));
          if (state.has_value()) {
            out.set_leader(NameOf(state->leader));
            out.set_revision(state->revision);
            out.set_term(state->term);
            out.set_reads(state->reads);
            for (const CopyState& copy : state->copies) {
              out.add_copies(NameOf(copy.node));
              cluster::v1::ShardCopy& of_copy = *out.add_copy_states();
              of_copy.set_node(NameOf(copy.node));
              of_copy.set_ready(copy.ready);
              of_copy.set_entries_behind(copy.entries_behind);
              if (conditions.space.contains(copy.node))
                of_copy.set_size_bytes(conditions.space.at(copy.node)->SizeOf(shard).bytes);
              out.set_entries_behind(std::max(out.entries_behind(), copy.entries_behind));
            }
          } else if (const ClusterMap::Group* group = map->GroupFor(shard)) {
            for (raft::ReplicaId copy : KnownMembers(*group)) out.add_copies(router_.routes().NodeNameOf(copy));
          }
        }
        done(std::move(response));
      });
}

}  // namespace troupe
