// A whole node without a process around it: its actors, its store and the logic of its services, built from an Env.
// The main header of server/: production (server/runtime) gives it threads and RocksDB and puts gRPC in front; a
// test gives it a simulator and a disk in memory, and runs it, or several, in one thread.
//
// Read next: kvstore/store/store.h, durable/actors/virtual_runtime.h, server/runtime/node_runtime.h.
#ifndef TROUPE_SERVER_NODE_NODE_H_
#define TROUPE_SERVER_NODE_NODE_H_

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "actor/actor.h"
#include "actor/base/random.h"
#include "actor/executor/executor.h"
#include "cluster/cluster.h"
#include "cluster/node_identity.h"
#include "cluster/operators/actor_service.h"
#include "cluster/transport/transport.h"
#include "kvstore/admin/backup_service.h"
#include "kvstore/admin/cluster_service.h"
#include "kvstore/admin/placement_service.h"
#include "kvstore/auth/node_auth.h"
#include "kvstore/placement/node_conditions.h"
#include "kvstore/service/kv_service.h"
#include "kvstore/service/router.h"
#include "kvstore/storage/disk.h"
#include "kvstore/storage/disk_space.h"
#include "kvstore/store/store_budget.h"
#include "server/node/quarantine.h"
#include "server/node/quorum_contact.h"

namespace troupe {

// Their headers would add a second to the compile time of every file that uses a node.
class App;
class Beats;
class AppHost;
class ClusterClock;
class DurableTopics;
class LagMonitor;
class LaneMeter;
class LeaseService;
class LockService;
class Placement;
class PubSub;
class RaftInbox;
class SnapshotInbox;
class StatePools;
class Store;
class TxnService;
class VersionRaise;
class VirtualRuntime;
class WatchService;
class WorkerPools;
namespace etcd {
class EtcdService;
}  // namespace etcd

// The shards of a cluster whose directories have format 5 or less, and so do not store that number.
inline constexpr ShardId kLegacyShards = 64;

// Where a node stands in the placement of replicas.
struct PlacementSettings {
  std::string zone;
  bool storage = true;
  Duration replace_after = kDefaultReplaceAfter;  // that of the map group's leader counts
  // These count only on the node that bootstraps a cluster. See ClusterMap.
  uint32_t replication_factor = kDefaultReplicationFactor;
  uint32_t awaited_nodes = 0;
  bool auto_split = false;
};

// How quickly gossip declares a node dead. See swim::Config.
struct GossipSettings {
  Duration period = swim::Config().probe_period;
  // Rounded up to whole periods. Zero stands for the default number of periods.
  Duration suspect_timeout;
};

// Everything in the outside world that a node touches. All of it must outlive the node.
struct Env {
  Executor& executor;  // threads, timers, the clock
  Random random;
  Transport& transport;
  NodeMemory& memory;
  Disk disk;                                                // the node serves the copies of shards that are here
  std::function<void(const absl::Status& reason)> refused;  // ends the process when the cluster refuses this node
  ShardId shards = kLegacyShards;                           // counts until the disk or a map tells the number
  size_t max_log_bytes = 64 << 20;                          // see StoreSurroundings
  uint64_t snapshot_rate = 64 << 20;                        // see Snapshots
  std::function<DiskRoom(Measurement)> look_at_disk = [](Measurement) { return DiskRoom::kEnough; };  // so is this
  const App* app = nullptr;  // the program's own actors, if any; copied, and started by app_host().Start()
  PlacementSettings placement = {};
  // The directory's format, which on the bootstrap node becomes the cluster version. `save_format` raises it durably.
  uint32_t format = kNewestClusterVersion;
  std::function<absl::Status(uint32_t format)> save_format = [](uint32_t) { return absl::OkStatus(); };
  // Called once, on any thread, when the node has been decommissioned. The caller should leave gossip and stop.
  std::function<void()> decommissioned = [] {};
  StoreBudget budget = {};
  // The node follows the users only if it has TLS or etcd's API, since no other node authenticates callers.
  bool tls = false;
  std::string etcd_address = {};                  // the advertised HOST:PORT of etcd's API; empty if that is off
  RandomBytes secure_random = SecureRandomBytes;  // for tokens
  GossipSettings gossip = {};
  Probation probation = {};
  SaveProbation save_probation = [](const Probation&) { return absl::OkStatus(); };
  // The version that the node names in its gossip. A test lowers it to stand for an earlier release.
  uint32_t gossiped_version = kNewestClusterVersion;
};

// Adds the types of durable/actors/reserved_types.h, as each node does. Validate the result before starting one.
App WithReservedTypes(App app);

class TroupeNode {
 public:
  // `seeds` are the addresses of nodes to join, or to find again. A node joins when its identity has no cluster id.
  TroupeNode(NodeIdentity identity, std::vector<std::string> seeds, NodeFacts facts, Env env);

  // Ends all actors at once, without their hooks. Callers that still wait get an answer now, while the services that it
  // passes through are still there. For an orderly end, call system().Shutdown first.
  ~TroupeNode();

  // The answer comes when the services may be called. A node with copies needs leaders for them, but waits no longer
  // than 2 s for that. A new node needs to know where the shards are, and a new cluster needs its awaited nodes.
  // An old cluster needs a higher version.
  Future<void> Ready(Duration timeout);
  // Whether Ready waits for a map, and so for other nodes, which may take any time.
  bool awaits_map() const { return awaits_map_; }
  // Whether the node is still raising an old cluster (kvstore/placement/version_raise.h).
  bool raises_version() const;

  // Lets other nodes lead the shards, so that a stop interrupts nobody. The answer comes when they do. Calls to virtual
  // actors that cannot be delivered end soon after this.
  Future<void> HandOver(Duration timeout);

  KvService& kv() { return kv_; }
  TxnService& transactions() { return *transactions_; }
  WatchService& watch() { return *watch_; }
  LeaseService& leases() { return *leases_; }
  LockService& locks() { return *locks_; }
  etcd::EtcdService& etcd() { return *etcd_; }
  BackupService& backup() { return backup_; }
  ClusterService& cluster_service() { return cluster_service_; }
  PlacementService& placement_service() { return placement_service_; }
  const PlacementObserver& placement_observer() const { return placement_observer_; }
  ActorService& actor_service() { return actor_service_; }
  NodeAuth& auth() { return auth_; }
  VirtualRuntime& virtual_actors() { return *virtual_actors_; }
  PubSub& pubsub() { return *pubsub_; }
  WorkerPools& worker_pools() { return *worker_pools_; }
  DurableTopics& durable_topics() { return *durable_topics_; }
  const LagMonitor& lag_monitor() const { return *lag_monitor_; }
  StatePools& state_pools() { return *state_pools_; }
  AppHost& app_host() { return *app_host_; }
  NodeIdentity identity() const { return cluster_.self(); }
  std::vector<swim::Member> members() const { return cluster_.Members(); }

  ActorSystem& system() { return *system_; }
  Cluster& cluster() { return cluster_; }
  Health& health() { return cluster_.health(); }
  const Quarantine& quarantine() const { return quarantine_; }

  // A quarantined node has none, so it sends its clients to other nodes.
  QuorumContact quorum_contact();

  // This node's copy of the cluster map.
  ClusterMap map() const { return routes_.map(); }

 private:
  // The public constructor reads the saved map.
  TroupeNode(NodeIdentity identity, std::vector<std::string> seeds, NodeFacts facts, Env& env, const ClusterMap& saved);
  void StartPlacement(const Env& env, const ClusterMap& saved, bool knows_peers,
                      std::shared_ptr<std::atomic<bool>> leads_map);
  void LearnShardsOnDisk();
  void StartMessaging(Random random);
  void OnMap(const ClusterMap& map);

  std::unique_ptr<ActorSystem> system_;
  const std::shared_ptr<VersionRaise> raise_;
  const LogStore& logs_;
  const std::unique_ptr<LaneMeter> transport_;
  Quarantine quarantine_;
  Cluster cluster_;
  const std::function<void(const absl::Status& reason)> refused_;
  const std::function<void()> decommissioned_;
  bool has_map_ = false;  // these two belong to the Placement actor
  bool removed_ = false;
  const std::shared_ptr<ClusterClock> clock_;
  const std::shared_ptr<Beats> beats_;
  Routes routes_;
  Router router_;
  // These two are about the start.
  const bool has_copies_;
  const bool awaits_map_;
  std::atomic<bool> has_replicas_ = has_copies_;  // follows the map
  Address<Store> store_;
  Address<Placement> placement_;
  std::unique_ptr<RaftInbox> raft_inbox_;
  std::unique_ptr<SnapshotInbox> snapshot_inbox_;
  KvService kv_;
  std::unique_ptr<TxnService> transactions_;
  std::unique_ptr<WatchService> watch_;
  std::unique_ptr<LeaseService> leases_;
  std::unique_ptr<LockService> locks_;
  std::unique_ptr<etcd::EtcdService> etcd_;
  BackupService backup_;
  PlacementObserver placement_observer_;
  ClusterService cluster_service_;
  PlacementService placement_service_;
  ActorService actor_service_;
  NodeAuth auth_;
  std::unique_ptr<AppHost> app_host_;
  std::unique_ptr<VirtualRuntime> virtual_actors_;
  std::unique_ptr<PubSub> pubsub_;
  std::unique_ptr<WorkerPools> worker_pools_;
  std::unique_ptr<DurableTopics> durable_topics_;
  std::shared_ptr<LagMonitor> lag_monitor_;
  std::unique_ptr<StatePools> state_pools_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_NODE_NODE_H_
