#include "apps/node/node.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/app_host.h"
#include "kvstore/placement/placement.h"
#include "kvstore/service/verifier.h"
#include "kvstore/shard_wire.h"
#include "kvstore/store.h"

namespace troupe {

TroupeNode::TroupeNode(NodeIdentity identity, std::vector<std::string> seeds, NodeFacts facts, Env env)
    : system_(std::make_unique<ActorSystem>(env.executor)),
      cluster_({.self = std::move(identity),
                .seeds = std::move(seeds),
                .refused = env.refused,
                .random = env.random.Split("cluster")},
               *system_, env.transport, env.memory),
      refused_(env.refused),
      routes_(cluster_),
      router_(cluster_, routes_, ShardMap::Founding(env.shards), env.random.Split("router")),
      has_copies_(!env.disk.logs.Copies().empty()),
      is_member_(!cluster_.self().cluster_id.empty()),
      kv_(router_),
      backup_(cluster_, router_),
      cluster_service_(cluster_, router_, facts),
      actor_service_(cluster_),
      app_host_(std::make_unique<AppHost>(cluster_, env.app == nullptr ? App() : *env.app)) {
  EventLog& events = cluster_.health().events();
  system_->OnActorFailure([&events](const ActorFailure& failure) {
    events.Add(
        {NodeEvent::Kind::kActor, failure.actor, absl::StrCat(failure.consequence, ": ", failure.reason.message())});
  });
  system_->OnStall([&events](const Stall& stall) {
    events.Add({NodeEvent::Kind::kStall, stall.actor,
                absl::StrCat(stall.over ? "held a thread for " : "has been holding a thread for ",
                             absl::FormatDuration(stall.lasted), " with ", stall.message_type)});
  });
  ExposeStore(cluster_);
  ExposePlacement(cluster_);
  ActorService::Expose(cluster_);
  NodeReporter::Expose(cluster_);
  cluster_.Start();
  const auto clock = std::make_shared<ClusterClock>(env.disk.logs.clock());
  const auto beats = std::make_shared<Beats>(clock);
  const Address<Snapshots> snapshots = system_->Spawn<Snapshots>(SpawnOptions{}, &cluster_, &env.transport, env.disk,
                                                                 env.snapshot_rate, env.random.Split("snapshots"));
  snapshot_inbox_ = std::make_unique<SnapshotInbox>(snapshots);
  cluster_.Serve(Lane::kBulk, *snapshot_inbox_);
  store_ = system_->Spawn<Store>(SpawnOptions{},
                                 StoreSurroundings{.cluster = cluster_,
                                                   .routes = routes_,
                                                   .transport = env.transport,
                                                   .links = std::make_shared<RaftLinks>(cluster_, env.transport, clock),
                                                   .beats = beats,
                                                   .clock = clock,
                                                   .snapshots = snapshots,
                                                   .disk = env.disk,
                                                   .seed = env.random.Split("store").Next(),
                                                   .look_at_disk = env.look_at_disk,
                                                   .max_log_bytes = env.max_log_bytes},
                                 router_.map());
  const auto take_map = [this, refused = refused_](const ClusterMap& map) {
    const ClusterMap::Node* self = map.Find(cluster_.self().id);
    if (self != nullptr && map.IsReplaced(*self)) {
      return refused(absl::FailedPreconditionError(
          absl::StrCat("this directory is that of a former ", self->name,
                       ", whose place another one has taken\n  the data is with the other nodes: start ", self->name,
                       " on its new directory, and delete this one")));
    }
    routes_.SetMap(map);
    store_.Tell(CarryOutMap{map});
  };
  const auto survey = [this](Duration timeout) { return router_.States(timeout); };
  placement_ = system_->Spawn<Placement>(SpawnOptions{}, &cluster_, env.shards, survey, take_map);
  system_->Spawn<Verifier>(SpawnOptions{}, &cluster_, &router_);
  raft_inbox_ = std::make_unique<RaftInbox>(store_, cluster_, beats);
  cluster_.Serve(Lane::kRaft, *raft_inbox_);
  cluster_.Serve(Lane::kBeats, *raft_inbox_);
  // These cannot fail: no other actor has these names here yet.
  (void)actor_service_.Start([host = app_host_.get()](actor::v1::ActorInfo& info) { host->Describe(info); });
  (void)cluster_.Register(PlacementName(cluster_.self().name), placement_);
  (void)cluster_.Register(ReporterName(cluster_.self().name),
                          system_->Spawn<NodeReporter>(SpawnOptions{}, &cluster_, &kv_.stats(), std::move(facts)));
}

TroupeNode::~TroupeNode() {
  cluster_.Stop();
  system_.reset();
}

Future<void> TroupeNode::HandOver(Duration timeout) { return store_.Ask(troupe::HandOver{}, timeout); }

Future<void> TroupeNode::Ready(Duration timeout) {
  if (has_copies_) return store_.Ask(AwaitStore{}, timeout);
  return is_member_ ? cluster_.Joined(timeout) : placement_.Ask(AwaitMap{}, timeout);
}

}  // namespace troupe
