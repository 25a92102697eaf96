#include "kvstore/service/cluster_service.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/store.h"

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

// Assigns each shard to one node, by name, so that a change of leader neither doubles nor omits its keys.
std::map<std::string, GetStorageStats> AssignKeyCounts(Cluster& cluster, const Routes& routes,
                                                       const std::vector<std::optional<ShardState>>& shards) {
  const ClusterMap map = routes.map();
  const std::string self = cluster.self().name;
  const auto leader_of = [&](const ShardState& state) { return routes.NodeNameOf(MakeReplicaId(state.leader, 0)); };
  if (map.version < kScaleOutVersion) {
    // A node of release 0.2 always counts all shards, and one that leads a shard holds them all.
    const auto led = std::ranges::find_if(shards, [](const auto& shard) { return shard.has_value(); });
    return {{led == shards.end() ? self : leader_of(**led), {}}};
  }
  std::map<std::string, GetStorageStats> requests;
  for (ShardId shard = 0; shard < shards.size(); ++shard) {
    std::string node;
    if (shards[shard].has_value()) {
      node = leader_of(*shards[shard]);
    } else if (const auto group = map.groups.find(shard); group != map.groups.end()) {
      // Without a leader any member will do, and this node answers for certain.
      for (const raft::ReplicaId member : group->second.members) {
        const std::string name = routes.NodeNameOf(member);
        if (name == self || (node.empty() && cluster.Lookup<Store>(StoreName(name)).ok())) node = name;
      }
    }
    if (!node.empty()) requests[node].shards.insert(shard);
  }
  return requests;
}

}  // namespace

// A status in the making. The callbacks that add something share it, and the last one that ends sends it off.
class ClusterService::Gathering {
 public:
  Gathering(cluster::v1::GetStatusResponse status, Done<cluster::v1::GetStatusResponse> done)
      : status_(std::move(status)), done_(std::move(done)) {}
  ~Gathering() { done_(std::move(status_)); }

  void Add(const Problem& problem) {
    MutexLock lock(mutex_);
    AddProblem(problem, status_);
  }
  void AddStats(const StateStats& stats) {
    MutexLock lock(mutex_);
    status_.set_approximate_keys(status_.approximate_keys() + stats.approximate_keys);
    status_.set_approximate_bytes(status_.approximate_bytes() + stats.approximate_bytes);
  }

 private:
  Mutex mutex_;
  cluster::v1::GetStatusResponse status_ TROUPE_GUARDED_BY(mutex_);
  Done<cluster::v1::GetStatusResponse> done_;
};

void ClusterService::GetStatus(const cluster::v1::GetStatusRequest&, Duration timeout,
                               Done<cluster::v1::GetStatusResponse> done) {
  // Two waits follow one another, so each may take half of the time.
  const Duration patience = std::min(timeout / 2, kShardPatience);
  router_.States(patience).Then(
      [this, patience, done = std::move(done)](absl::StatusOr<std::vector<std::optional<ShardState>>> shards) mutable {
        if (!shards.ok()) return done(shards.status());
        const auto gathering = std::make_shared<Gathering>(StatusOf(*shards), std::move(done));
        AskForProblems(gathering, patience);
        AskForStats(gathering, *shards, patience);
      });
}

void ClusterService::AskForProblems(const std::shared_ptr<Gathering>& gathering, Duration timeout) {
  for (const swim::Member& member : cluster_.Members()) {
    if (member.state != swim::State::kAlive || member.node.id == cluster_.self().id) continue;
    absl::StatusOr<Address<Store>> store = cluster_.Lookup<Store>(StoreName(member.node.name));
    if (!store.ok()) continue;
    store->Ask(GetOwnProblems{}, timeout).Then([gathering](const absl::StatusOr<std::vector<Problem>>& problems) {
      if (!problems.ok()) return;
      for (const Problem& problem : *problems) gathering->Add(problem);
    });
  }
}

void ClusterService::AskForStats(const std::shared_ptr<Gathering>& gathering,
                                 const std::vector<std::optional<ShardState>>& shards, Duration timeout) {
  for (const auto& [node, request] : AssignKeyCounts(cluster_, router_.routes(), shards)) {
    absl::StatusOr<Address<Store>> store = cluster_.Lookup<Store>(StoreName(node));
    if (!store.ok()) continue;
    store->Ask(request, timeout).Then([gathering, name = node](const absl::StatusOr<StateStats>& stats) {
      if (stats.ok()) return gathering->AddStats(*stats);
      gathering->Add({.summary = "the store does not say how much it holds",
                      .remedy = absl::StrCat("look into the log of node ", name, "; if it goes on, restart the node"),
                      .details = std::string(stats.status().message())});
    });
  }
}

cluster::v1::GetStatusResponse ClusterService::StatusOf(const std::vector<std::optional<ShardState>>& shards) const {
  const ClusterMap map = router_.routes().map();
  const std::vector<swim::Member> members = cluster_.Members();
  // A node that has lost its disk comes back under another id. Its old copies are gone, though somebody has its name.
  const auto is_lost = [&](uint32_t number) {
    const ClusterMap::Node* node = map.Find(number);
    return node != nullptr && std::any_of(members.begin(), members.end(), [&](const swim::Member& member) {
             return member.node.name == node->name && member.node.id != node->id;
           });
  };
  size_t serving = 0, copies = SIZE_MAX, may_fail = SIZE_MAX;
  for (const std::optional<ShardState>& shard : shards) {
    if (!shard.has_value()) continue;
    ++serving;
    size_t voters = 0, ready = 0;
    for (const CopyState& copy : shard->copies) {
      voters += copy.voter;
      ready += copy.voter && copy.ready && !is_lost(copy.node);
    }
    const size_t majority = voters / 2 + 1;
    copies = std::min(copies, voters);
    may_fail = std::min(may_fail, ready - std::min(ready, majority));
  }
  size_t wanted = 1;
  for (const auto& [shard, group] : map.groups) wanted = std::max(wanted, shard == kMapShard ? 1 : group.target.size());
  // The map takes a moment to want copies on nodes that have just joined.
  const auto alive = std::count_if(members.begin(), members.end(),
                                   [](const swim::Member& member) { return member.state == swim::State::kAlive; });
  if (static_cast<size_t>(alive) >= 3 && map.replication_factor > 1) wanted = std::max<size_t>(wanted, 3);
  const bool complete = copies >= wanted && may_fail >= (wanted - 1) / 2;
  if (serving < shards.size()) may_fail = 0;
  // Without any leader, the map still says how many copies there are.
  if (serving == 0) copies = map.groups.empty() ? 0 : wanted;
  cluster::v1::GetStatusResponse status;
  status.set_cluster_id(cluster_.self().cluster_id);
  status.set_health(serving == shards.size() ? cluster::v1::HEALTH_OK : cluster::v1::HEALTH_DEGRADED);
  AddProblems(shards, status);
  if (!complete && status.problems().empty()) {
    AddProblem({.summary = absl::StrCat("some shards lack one of their ", wanted, " copies, or it is behind"),
                .remedy = static_cast<size_t>(alive) < wanted
                              ? "start the missing node again, or one of its name with --join and an empty --data-dir"
                              : "wait: the copies are being made; if it goes on, look into the nodes' logs"},
               status);
  }
  *status.mutable_node() = DescribeSelf(cluster_, facts_);
  for (const swim::Member& member : members) {
    if (member.state == swim::State::kLeft) continue;
    status.set_nodes(status.nodes() + 1);
    if (member.state == swim::State::kAlive) status.set_nodes_alive(status.nodes_alive() + 1);
  }
  status.set_nodes_may_fail(static_cast<uint32_t>(may_fail));
  status.set_copies_per_shard(static_cast<uint32_t>(copies));
  status.set_shards(static_cast<uint32_t>(router_.map().size()));
  status.set_shards_serving(static_cast<uint32_t>(serving));
  const ActorSystemStats actors = cluster_.system().stats();
  status.set_actors(actors.alive);
  status.set_actor_restarts(actors.restarts);
  status.set_dead_letters(actors.dead_letters);
  return status;
}

void ClusterService::AddProblems(const std::vector<std::optional<ShardState>>& shards,
                                 cluster::v1::GetStatusResponse& status) const {
  for (const auto& [subject, problem] : cluster_.health().Problems()) {
    // The shards have just been asked themselves.
    if (subject != kShardsSubject) AddProblem(problem, status);
  }
  const auto out = std::find_if(shards.begin(), shards.end(), [](const auto& shard) { return !shard.has_value(); });
  if (out == shards.end()) return;
  const auto count = std::count_if(out, shards.end(), [](const auto& shard) { return !shard.has_value(); });
  const auto first = static_cast<ShardId>(out - shards.begin());
  AddProblem({.summary = absl::StrCat(count, " of ", shards.size(), " shards do not serve; ",
                                      router_.routes().Describe(first)),
              .remedy = "start the nodes that are missing; if there are none, look into the nodes' logs"},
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
  for (const swim::Member& member : cluster_.Members()) {
    cluster::v1::MemberInfo& out = *response.add_members();
    out.set_name(member.node.name);
    out.set_state(ToProto(member.state));
    out.set_address(member.node.address);
    out.set_node_id(member.node.id);
    out.set_generation(member.node.generation);
    out.set_incarnation(member.incarnation);
    *out.mutable_since() = ToProto(std::min(now - member.since, uptime));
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
        const ClusterMap map = router_.routes().map();
        response.set_epoch(map.epoch);
        for (ShardId shard = 0; shard < router_.map().size(); ++shard) {
          const SlotRange range = router_.map().RangeOf(shard);
          cluster::v1::Shard& out = *response.add_shards();
          out.set_id(shard);
          out.set_first_slot(range.first);
          out.set_last_slot(range.last);
          const std::optional<ShardState>& state = (*states)[shard];
          out.set_serving(state.has_value());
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
              out.set_entries_behind(std::max(out.entries_behind(), copy.entries_behind));
            }
          } else if (auto group = map.groups.find(shard); group != map.groups.end()) {
            for (raft::ReplicaId copy : group->second.Replicas()) out.add_copies(router_.routes().NodeNameOf(copy));
          }
        }
        done(std::move(response));
      });
}

}  // namespace troupe
