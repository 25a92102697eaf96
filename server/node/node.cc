#include "server/node/node.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/app/app_host.h"
#include "cluster/operators/trace_service.h"
#include "cluster/pubsub/pubsub.h"
#include "cluster/tracing/tracer.h"
#include "cluster/workers/worker_pools.h"
#include "durable/actors/inspect/type_reporter.h"
#include "durable/actors/inspect/type_warnings.h"
#include "durable/actors/type_stats.h"
#include "durable/actors/virtual_runtime.h"
#include "durable/messaging/change_log.h"
#include "durable/messaging/durable_topics.h"
#include "durable/messaging/lag_monitor.h"
#include "durable/messaging/rate_limiters.h"
#include "durable/messaging/state_pools.h"
#include "kvstore/admin/auto_splitter.h"
#include "kvstore/admin/verifier.h"
#include "kvstore/etcd/admin/keyspace_count.h"
#include "kvstore/etcd/admin/keyspace_warnings.h"
#include "kvstore/etcd/etcd_service.h"
#include "kvstore/leases/lease_service.h"
#include "kvstore/locks/lock_service.h"
#include "kvstore/placement/controller.h"
#include "kvstore/placement/placement.h"
#include "kvstore/placement/version_raise.h"
#include "kvstore/store/shard_wire.h"
#include "kvstore/store/store.h"
#include "kvstore/txn/txn_service.h"
#include "kvstore/watch/watch_service.h"

namespace troupe {
namespace {

// Time for a decommissioned node to save that it is, and to erase its last replicas.
constexpr Duration kCleanUpTime = absl::Seconds(1);
// The first step of version_raise.h lasts so many probe periods, and at least so many seconds.
constexpr int kPeriodsToMeetPeers = 3;

// The store has one listener, and several services need it.
class ShardListeners final : public ShardListener {
 public:
  explicit ShardListeners(std::vector<std::shared_ptr<ShardListener>> listeners) : listeners_(std::move(listeners)) {}

  void OnLeadershipGained(ShardId shard, SlotRange slots, raft::Term term) override {
    for (const auto& listener : listeners_) listener->OnLeadershipGained(shard, slots, term);
  }
  void OnLeadershipLost(ShardId shard) override {
    for (const auto& listener : listeners_) listener->OnLeadershipLost(shard);
  }
  void OnClockJumped(ShardId shard) override {
    for (const auto& listener : listeners_) listener->OnClockJumped(shard);
  }
  void OnSystemRowWritten(ShardId shard, const KeyWrite& write) override {
    for (const auto& listener : listeners_) listener->OnSystemRowWritten(shard, write);
  }
  void OnAttemptOverdue(ShardId shard, const UnfinishedAttempt& attempt) override {
    for (const auto& listener : listeners_) listener->OnAttemptOverdue(shard, attempt);
  }
  void OnYieldWanted(const UnfinishedAttempt& attempt) override {
    for (const auto& listener : listeners_) listener->OnYieldWanted(attempt);
  }
  void OnCall(ShardId shard, const ConfirmedState* confirmed, ListenerCall& call,
              Reply<ListenerAnswer>& reply) override {
    for (const auto& listener : listeners_) listener->OnCall(shard, confirmed, call, reply);
  }

 private:
  const std::vector<std::shared_ptr<ShardListener>> listeners_;
};

// The times that depend on the network keep their proportions to the period.
swim::Config SwimConfigOf(const Env& env) {
  const GossipSettings& gossip = env.gossip;
  swim::Config config{.version = env.gossiped_version};
  const double scale = absl::FDivDuration(gossip.period, config.probe_period);
  config.probe_period = gossip.period;
  config.probe_timeout *= scale;
  config.gossip_period *= scale;
  config.gossip_to_the_dead *= std::max(scale, 1.0);
  config.join_answer_limit *= std::max(scale, 1.0);
  if (gossip.suspect_timeout > absl::ZeroDuration()) {
    config.suspicion_alpha = static_cast<int>(absl::Ceil(gossip.suspect_timeout, gossip.period) / gossip.period);
  }
  return config;
}

// A map that cannot be read is fetched again.
ClusterMap SavedMapOf(const Env& env) { return DecodeSavedMap(env.disk.logs.SavedMap()).value_or(ClusterMap()); }

// Until it has saved a map, the bootstrap node has a replica of every shard, and none has split.
int FoundingShardsOf(const Env& env, const ClusterMap& saved) {
  if (saved.epoch > 0) return saved.shard_map().founding();
  const std::map<ShardId, Copy> replicas = env.disk.logs.Copies();
  const bool bootstrapped = replicas.size() > 1 && NodeOf(replicas.begin()->second.replica) == kFounder;
  return bootstrapped ? static_cast<int>(replicas.size()) - 1 : env.shards;
}

bool IsUsable(const ClusterMap& saved) { return saved.epoch > 0 && saved.version >= kOldestServingVersion; }

// A directory of a higher format belongs to a cluster that is new, or that an operator has finalized since.
bool MustRaiseVersion(const Env& env, const ClusterMap& saved) {
  return !IsUsable(saved) && env.format <= kOldestServingVersion && !env.disk.logs.Copies().empty();
}

// Whether the node must not serve before it has the map of a cluster that has formed.
bool AwaitsMap(const Env& env, const ClusterMap& saved) {
  if (IsUsable(saved)) return saved.awaited_nodes > 0;
  // Only a node that has just bootstrapped a cluster knows the shards without a map: it has them all.
  const bool bootstraps_alone = saved.epoch == 0 && env.placement.awaited_nodes == 0 && !env.disk.logs.Copies().empty();
  return !bootstraps_alone || MustRaiseVersion(env, saved);
}

TurnCounts CountTurns(const durable::TypeStatsTable& table) {
  TurnCounts counts;
  for (const auto& [type, stats] : table.All()) {
    counts.all += stats->turns;
    counts.failed += stats->failed_turns;
  }
  return counts;
}

std::vector<Problem> WarningsOfLedShards(etcd::EtcdService& keyspaces, const LagMonitor& consumers) {
  std::vector<Problem> warnings = etcd::KeyspaceWarnings(keyspaces);
  for (Problem& warning : consumers.Warnings()) warnings.push_back(std::move(warning));
  return warnings;
}

VirtualRuntime::SpareDisk SpareDiskOf(const Env& env) {
  return [account = env.disk.space, stores_messages = env.placement.storage]() -> std::optional<uint64_t> {
    const NodeSpace space = account->Report();
    if (!stores_messages || !space.spare_bytes.has_value()) return std::nullopt;
    return std::max<int64_t>(0, *space.spare_bytes - static_cast<int64_t>(space.reserved_bytes));
  };
}

}  // namespace

App WithReservedTypes(App app) {
  DurableTopics::AddActorType(app);
  StatePools::AddActorType(app);
  RateLimiters::AddActorType(app);
  return app;
}

TroupeNode::TroupeNode(NodeIdentity identity, std::vector<std::string> seeds, NodeFacts facts, Env env)
    : TroupeNode(std::move(identity), std::move(seeds), std::move(facts), env, SavedMapOf(env)) {}

TroupeNode::TroupeNode(NodeIdentity identity, std::vector<std::string> seeds, NodeFacts facts, Env& env,
                       const ClusterMap& saved)
    : system_(std::make_unique<ActorSystem>(env.executor)),
      raise_(std::make_shared<VersionRaise>(MustRaiseVersion(env, saved))),
      logs_(env.disk.logs),
      transport_(std::make_unique<LaneMeter>(env.transport)),
      quarantine_(*transport_, facts),
      cluster_({.self = std::move(identity),
                .seeds = seeds,
                .refused = env.refused,
                .swim = SwimConfigOf(env),
                .random = env.random.Split("cluster"),
                .is_storage_node = [this, storage = env.placement.storage] { return storage || has_replicas_; },
                .check_earlier_release = std::bind_front(&VersionRaise::OnEarlierRelease, raise_)},
               *system_, quarantine_, env.memory),
      refused_(env.refused),
      decommissioned_(env.decommissioned),
      clock_(std::make_shared<ClusterClock>(env.disk.logs.clock())),
      beats_(std::make_shared<Beats>(clock_)),
      routes_(cluster_, ShardMap::Founding(FoundingShardsOf(env, saved))),
      router_(cluster_, routes_, env.random.Split("router"), env.budget),
      has_copies_(!env.disk.logs.Copies().empty()),
      awaits_map_(AwaitsMap(env, saved)),
      kv_(router_),
      transactions_(std::make_unique<TxnService>(cluster_, router_, *clock_, env.random.Split("transactions"))),
      watch_(std::make_unique<WatchService>(cluster_, router_, WatchLimits::For(env.budget))),
      leases_(std::make_unique<LeaseService>(cluster_, router_, env.random.Split("leases"))),
      locks_(std::make_unique<LockService>(cluster_, kv_, *leases_, *watch_)),
      etcd_(std::make_unique<etcd::EtcdService>(cluster_, router_, env.disk, env.random.Split("etcd"))),
      backup_(cluster_, router_, kv_.txn_writer()),
      placement_observer_(cluster_, router_, beats_, env.placement.replace_after),
      cluster_service_(cluster_, router_, placement_observer_, facts),
      placement_service_(cluster_, router_, placement_observer_),
      actor_service_(cluster_),
      auth_(cluster_, router_, {.tls = env.tls, .etcd = !env.etcd_address.empty()}, env.secure_random),
      app_host_(std::make_unique<AppHost>(cluster_, WithReservedTypes(env.app == nullptr ? App() : *env.app))),
      virtual_actors_(std::make_unique<VirtualRuntime>(cluster_, router_, app_host_->app(), SpareDiskOf(env),
                                                       env.budget.active_actor_bytes,
                                                       env.random.Split("virtual actors"))) {
  EventLog& events = cluster_.health().events();
  system_->OnActorFailure([&events](const ActorFailure& failure) {
    events.Add(
        {NodeEvent::Kind::kActor, failure.actor, absl::StrCat(failure.consequence, ": ", failure.reason.message())});
  });
  system_->OnStall([&events, &watchdog = cluster_.health().workers()](const Stall& stall) {
    watchdog.OnStall(stall.actor, stall.over);
    events.Add({NodeEvent::Kind::kStall, stall.actor,
                absl::StrCat(stall.over ? "held a thread for " : "has been holding a thread for ",
                             absl::FormatDuration(stall.lasted), " with ",
                             stall.message_type.empty() ? "a hook or continuation" : stall.message_type)});
  });
  kv_.txn_writer().UseCrossShardCalls(*transactions_);
  ExposeStore(cluster_);
  ExposePlacement(cluster_);
  ActorService::Expose(cluster_);
  ChangeLog::Expose(cluster_);
  NodeReporter::Expose(cluster_);
  PubSub::Expose(cluster_);
  TraceService::Expose(cluster_);
  WorkerPools::Expose(cluster_);
  durable::TypeReporter::Expose(cluster_);
  cluster_service_.set_application_warnings(std::bind_front(&durable::FindTypeWarnings, std::ref(*virtual_actors_)));
  app_host_->registry().set_virtual_calls(&virtual_actors_->router());
  quarantine_.Attach(cluster_, env.probation, env.save_probation);
  cluster_.Start();
  cluster_.RequireVersion(kOldestServingVersion);
  if (IsUsable(saved)) {
    routes_.SetMap(saved);
    LearnShardsOnDisk();
  }
  transactions_->Start();
  watch_->Start();
  virtual_actors_->Start();
  durable::TypeReporter::Start(cluster_, *virtual_actors_);
  lag_monitor_ = LagMonitor::Start(*system_, router_, virtual_actors_->owners());
  kv_.txn_writer().UseLeases(leases_->guards());
  const auto leads_map = std::make_shared<std::atomic<bool>>(false);
  const SnapshotLimits snapshot_limits{.rate = env.snapshot_rate,
                                       .import_bytes = env.budget.snapshot_import_bytes,
                                       .window_bytes = env.budget.snapshot_window_bytes};
  const Address<Snapshots> snapshots = system_->Spawn<Snapshots>(SpawnOptions{}, &cluster_, transport_.get(), env.disk,
                                                                 snapshot_limits, env.random.Split("snapshots"));
  snapshot_inbox_ = std::make_unique<SnapshotInbox>(snapshots);
  cluster_.Serve(Lane::kBulk, *snapshot_inbox_);
  const auto listener = std::make_shared<ShardListeners>(
      std::vector{leases_->listener(), virtual_actors_->listener(), transactions_->listener(), etcd_->listener()});
  const auto cut_off = [this](const std::set<std::string>& nodes) { virtual_actors_->hosts().SetCutOff(nodes); };
  const auto terms = std::make_shared<TermExchange>(cluster_, *transport_, env.random.Split("terms"));
  store_ = system_->Spawn<Store>(SpawnOptions{},
                                 StoreSurroundings{.cluster = cluster_,
                                                   .routes = routes_,
                                                   .transport = *transport_,
                                                   .links = std::make_shared<RaftLinks>(cluster_, *transport_, clock_),
                                                   .terms = terms,
                                                   .beats = beats_,
                                                   .clock = clock_,
                                                   .snapshots = snapshots,
                                                   .disk = env.disk,
                                                   .seed = env.random.Split("store").Next(),
                                                   .look_at_disk = env.look_at_disk,
                                                   .max_log_bytes = env.max_log_bytes,
                                                   .leads_map = leads_map,
                                                   .budget = env.budget,
                                                   .listener = listener,
                                                   .cut_off = cut_off,
                                                   .copy_rate = env.snapshot_rate,
                                                   .count_keyspace_keys = etcd::CountKeyspaceKeys,
                                                   .raise = raise_});
  StartPlacement(env, IsUsable(saved) ? saved : ClusterMap(), /*knows_peers=*/!seeds.empty(), leads_map);
  system_->Spawn<Verifier>(SpawnOptions{}, &cluster_, &router_);
  raft_inbox_ = std::make_unique<RaftInbox>(store_, cluster_, routes_, beats_, terms, env.budget.raft_inbox_bytes);
  cluster_.Serve(Lane::kRaft, *raft_inbox_);
  cluster_.Serve(Lane::kBeats, *raft_inbox_);
  facts.turns = [this] { return CountTurns(virtual_actors_->stats()); };
  facts.serves_backup = [this] { return backup_.InUse(); };
  facts.warnings = [this] { return WarningsOfLedShards(*etcd_, *lag_monitor_); };
  // These cannot fail: no other actor has these names here yet.
  (void)actor_service_.Start([host = app_host_.get()](actor::v1::ActorInfo& info) { host->Describe(info); });
  (void)cluster_.Register(PlacementName(cluster_.self().name), placement_);
  (void)cluster_.Register(ReporterName(cluster_.self().name),
                          system_->Spawn<NodeReporter>(SpawnOptions{}, &cluster_, &kv_.stats(), std::move(facts)));
  auth_.Start();
  StartMessaging(env.random.Split("messaging"));
}

void TroupeNode::StartMessaging(Random random) {
  const BackingNode backing{*system_, router_, *virtual_actors_};
  durable_topics_ = std::make_unique<DurableTopics>(backing);
  state_pools_ = std::make_unique<StatePools>(backing);
  pubsub_ = std::make_unique<PubSub>(cluster_);
  worker_pools_ = std::make_unique<WorkerPools>(cluster_, /*run=*/random.Next());
}

void TroupeNode::StartPlacement(const Env& env, const ClusterMap& saved, bool knows_peers,
                                std::shared_ptr<std::atomic<bool>> leads_map) {
  const NodeIdentity identity = cluster_.self();
  const NodeProfile self{
      .id = identity.id,
      .name = identity.name,
      .zone = env.placement.zone,
      .storage = env.placement.storage,
      .directory_format = env.format,
      .etcd = env.etcd_address.empty() ? EtcdAddresses() : EtcdAddresses{env.etcd_address, identity.address}};
  const Duration time_to_meet_peers =
      knows_peers ? kPeriodsToMeetPeers * std::max(env.gossip.period, absl::Seconds(1)) : absl::ZeroDuration();
  placement_ = system_->Spawn<Placement>(SpawnOptions{},
                                         PlacementHost{.cluster = cluster_,
                                                       .writer = env.disk.writer,
                                                       .space = env.disk.space,
                                                       .beats = beats_,
                                                       .self = self,
                                                       .save_format = env.save_format,
                                                       .take = [this](const ClusterMap& map) { OnMap(map); },
                                                       .raise = raise_,
                                                       .time_to_meet_peers = time_to_meet_peers,
                                                       .refused = env.refused},
                                         saved);
  const ClusterSettings settings{static_cast<ShardId>(router_.map().founding()), env.placement.replication_factor,
                                 env.placement.awaited_nodes, env.placement.auto_split};
  system_->Spawn<AutoSplitter>(SpawnOptions{},
                               AutoSplitterHost{cluster_, routes_, placement_observer_, placement_service_, leads_map});
  system_->Spawn<PlacementController>(
      SpawnOptions{},
      ControllerHost{.cluster = cluster_,
                     .placement = placement_,
                     .beats = beats_,
                     .leads_map = std::move(leads_map),
                     .ask_shard = [this](ShardId shard, Duration timeout) { return router_.State(shard, timeout); },
                     .known_shards = [this] { return router_.map(); },
                     .settings = settings,
                     .self = self,
                     .replace_after = env.placement.replace_after});
}

// A replica divides before the map has its children.
void TroupeNode::LearnShardsOnDisk() {
  for (const auto& [shard, replica] : logs_.Copies()) routes_.LearnShard(shard);
}

bool TroupeNode::raises_version() const { return !raise_->done(); }

void TroupeNode::OnMap(const ClusterMap& map) {
  const bool first = !std::exchange(has_map_, true);
  const ClusterMap::Node* self = map.Find(cluster_.self().id);
  const bool removed = self != nullptr && self->removed();
  if (removed && map.SuccessorOf(*self) != nullptr) {
    return refused_(absl::FailedPreconditionError(
        absl::StrCat("this directory is that of a former ", self->name,
                     ", whose place another one has taken\n  the data is with the other nodes: start ", self->name,
                     " on its new directory, and delete this one")));
  }
  if (removed && first) {
    return refused_(absl::FailedPreconditionError(
        absl::StrCat("node ", self->name,
                     " was decommissioned\n  delete its directory; to add it to the cluster again, start it with "
                     "--join and an empty --data-dir")));
  }
  cluster_.RequireVersion(map.version);
  has_replicas_ = self != nullptr && map.HasReplicas(*self);
  routes_.SetMap(map);
  if (first) {
    LearnShardsOnDisk();
    raise_->OnMap();
  }
  store_.Tell(CarryOutMap{map});
  if (!removed || std::exchange(removed_, true)) return;
  Executor& executor = system_->executor();
  (void)executor.RunAt(executor.Now() + kCleanUpTime, decommissioned_);
}

TroupeNode::~TroupeNode() {
  cluster_.Stop();
  system_.reset();
  cluster_.tracer().Close();
}

QuorumContact TroupeNode::quorum_contact() {
  if (quarantine_.active()) return QuorumContact::kNone;
  return MeasureQuorumContact(*routes_.shared_map(), identity().id, *beats_, system_->executor().Now());
}

Future<void> TroupeNode::HandOver(Duration timeout) {
  Executor& executor = system_->executor();
  auto [future, reply] = MakeFuture<void>(executor, executor.Now() + timeout);
  virtual_actors_->BeginStop(timeout / 4).Then([store = store_, reply = std::move(reply)](const absl::Status&) mutable {
    store.Forward(troupe::HandOver{}, std::move(reply));
  });
  return std::move(future);
}

Future<void> TroupeNode::Ready(Duration timeout) {
  if (awaits_map_ && !raises_version()) return placement_.Ask(AwaitMap{}, timeout);
  // The store answers only after the version has been raised.
  return has_copies_ ? store_.Ask(AwaitStore{}, timeout) : cluster_.Joined(timeout);
}

}  // namespace troupe
