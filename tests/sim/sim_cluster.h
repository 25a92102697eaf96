// The front door of the simulation: whole nodes in one thread, under virtual time, from one seed.
//
//   SimCluster cluster(/*seed=*/7);
//   cluster.Start("n1");
//   EXPECT_TRUE(cluster.Set("n1", "user:1", "ada").ok());
//   cluster.Kill("n1");
//   cluster.Start("n1");
//   EXPECT_EQ(cluster.Get("n1", "user:1"), "ada");
//
// The first node that is started bootstraps the cluster; the others join it.
//
// A node here is apps/node's TroupeNode, the same code that troupe-node runs, on a DeterministicExecutor, a
// MemoryDisk and a SimNetwork; its requests pass through protobuf as they would on the wire. Killing it destroys the
// TroupeNode with all it has in memory and under way, and a part of what the disk had not synced; the rest of the
// MemoryDisk and what the node was told to remember stay for the next start.
#ifndef TROUPE_TESTS_SIM_SIM_CLUSTER_H_
#define TROUPE_TESTS_SIM_SIM_CLUSTER_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "actor/executor/deterministic_executor.h"
#include "apps/node/node.h"
#include "tests/sim/plan.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_network.h"

namespace troupe::sim {

// One request of a plan, from call to return.
struct Operation {
  PlanLine line;
  Instant called;
  Instant returned;
  // The service's answer. kUnavailable promises that nothing was done, unless the request was cut off.
  absl::Status status;
  // For a set, cas or get that succeeded: the key's version.
  uint64_t version = 0;
  // For a set, cas, get or del that succeeded: the shard, and its revision.
  uint32_t shard = 0;
  uint64_t revision = 0;
  // For a get: the value. For a list: keys and values, "key=value", separated by spaces.
  std::string result;
  // The node was killed, or ended itself, before it answered.
  bool cut_off = false;
};

class SimCluster {
 public:
  explicit SimCluster(uint64_t seed);
  ~SimCluster();

  // Process-level verbs. Starting a node that runs, or killing one that does not, does nothing.
  void Start(const std::string& name);
  void Kill(const std::string& name);
  // The node's next write to its logs fails, half of the time after it has reached the disk, and the node ends itself.
  void FailDisk(const std::string& name);
  bool up(const std::string& name) const;
  // Lets nothing pass between the node and any other, until Heal.
  void Isolate(const std::string& name);
  void Heal() { network_.Heal(); }
  // Stops the node for a while, as SIGSTOP does.
  void Freeze(const std::string& name, Duration duration) {
    if (machines_.contains(name)) simulator_.Freeze(machines_[name].number, duration);
  }
  // Lets the node's time of day jump, if it is up.
  void SetWallTime(const std::string& name, absl::Time now) {
    if (up(name)) machines_[name].executor->SetWallTime(now);
  }

  // Makes the machine, whose node must be down, one with an empty disk, as --replace-copy does.
  void Replace(const std::string& name);
  // Kills the node and gives it an empty volume. The previous volume is kept, detached.
  void Wipe(const std::string& name);
  // Kills the node and swaps its volume with detached(name)[which].
  void Remount(const std::string& name, size_t which = 0);
  std::vector<const MemoryDisk*> detached(const std::string& name) const;

  // Requests, each run until it is answered. The node must be up.
  absl::StatusOr<kv::v1::SetResponse> Set(const std::string& node, const std::string& key, const std::string& value);
  // The value, or an error as its code's name in angle brackets, "<NOT_FOUND>".
  std::string Get(const std::string& node, const std::string& key);
  // The members as `node` sees them: "n1 alive, n2 dead". Empty while it is down.
  std::string Members(const std::string& node);
  // Runs until all `nodes` have this view of the cluster. Returns false if they do not within `limit` of virtual time.
  bool AwaitMembers(const std::vector<std::string>& nodes, const std::string& view, Duration limit);

  // How many copies on this node have a state that came from another node, and not by the log alone.
  int snapshots(const std::string& name);
  // How many nodes may fail, as `node` says; runs until it has answered.
  int NodesMayFail(const std::string& node);

  // Runs a whole plan, with requests that overlap as their times say, and returns its operations in the order of their
  // returns.
  std::vector<Operation> Run(const Plan& plan);

  // Fewer than in production, since each costs ticks. It stays as it is from the first start on.
  ShardId shards = 8;
  // So little that logs are cut all the time, and replicas that come back late need a snapshot.
  size_t max_log_bytes = 4096;
  // The bytes per second at which a node sends snapshots.
  uint64_t snapshot_rate = 64 << 20;
  // The application of every node, if any. A test starts it with node(name)->app_host().Start().
  const App* app = nullptr;
  // Whether some nodes have disks that take ten times as long.
  bool slow_disks = false;
  // The node whose disk takes 40 times as long as those of the others. A disk in memory follows changes at once.
  std::string slowest_disk;
  // The format of the first node's directory, and so the version of the cluster.
  uint32_t founding_format = kNewestClusterVersion;
  // Whether the nodes follow the users and roles, as those with TLS do.
  bool tls = false;
  // The settings of each node, read at each start.
  std::function<PlacementSettings(const std::string& name)> placement = [](const auto&) { return PlacementSettings(); };
  // Whether a new node knows the addresses of all others, and not only that of the first.
  bool joins_any_node = false;
  // Verbs of plans that a test adds or overrides.
  std::map<std::string, std::function<void(const PlanLine&)>> verbs;
  // Called with each operation of a plan when it returns.
  std::function<void(const Operation&)> returned = [](const Operation&) {};

  // Makes the disk of each machine.
  std::function<std::unique_ptr<SimDisk>()> make_disk = NewMemoryDisk;
  // What is on the machines' disks, which must be in memory.
  std::vector<const MemoryDisk*> disks() const;
  std::map<std::string, const MemoryDisk*> disks_by_node() const;
  // Whether the node was decommissioned, and has stopped for that.
  bool left(const std::string& name) const { return machines_.contains(name) && machines_.at(name).left; }
  // How many times the node was started.
  uint64_t runs(const std::string& name) { return machines_[name].run; }

  Simulator& simulator() { return simulator_; }
  SimNetwork& network() { return network_; }
  // Null while the node is down.
  TroupeNode* node(const std::string& name);
  // Whether the node's services may be called.
  bool ready(const std::string& name);
  // Why the cluster refused the node, or its disk did; empty if none did.
  std::string refused(const std::string& name) const {
    return machines_.contains(name) ? machines_.at(name).refused : "";
  }

 private:
  // The data directory of a node, which remembers what the cluster told it.
  struct Memory final : NodeMemory {
    absl::Status SaveIdentity(const std::string& cluster, uint64_t granted) override {
      cluster_id = cluster;
      generation = granted;
      return absl::OkStatus();
    }
    absl::Status SavePeers(const std::vector<std::string>& addresses) override {
      peers = addresses;
      return absl::OkStatus();
    }
    std::string cluster_id;
    uint64_t generation = 0;
    std::vector<std::string> peers;
    uint32_t format = kOldestClusterVersion;
  };
  struct Volume {
    int serial = 0;  // part of the node's ID
    Memory memory;
    std::unique_ptr<SimDisk> disk;
  };
  struct Machine : Volume {
    uint32_t number = 0;
    uint64_t run = 0;
    std::vector<Volume> detached;
    std::string refused;  // why the cluster refused the node, or its disk did
    bool left = false;
    int disks = 1;  // how many the machine has had
    // These are set while the node is up.
    std::unique_ptr<DeterministicExecutor> executor;
    std::unique_ptr<Transport> transport;
    std::unique_ptr<TroupeNode> node;
    std::shared_ptr<bool> ready;  // whether its services may be called
  };
  // Takes the answer: an operation of which only that part is set which the services know.
  using Finish = std::function<void(Operation)>;

  // The longest time that a start may take.
  static constexpr Duration kStartTimeout = absl::Minutes(1);

  TroupeNode& ReadyNode(const std::string& name);
  std::string AddressOf(const std::string& name) const { return name + ":7101"; }
  void Do(const PlanLine& line);
  void Request(TroupeNode& node, const PlanLine& line, Finish finish);
  template <typename Response>
  static Operation AnswerOf(const absl::StatusOr<Response>& response);
  Duration SyncOf(const std::string& name) const;

  Simulator simulator_;
  SimNetwork network_;
  std::map<std::string, Machine> machines_;
  std::vector<Operation> operations_;
  size_t outstanding_ = 0;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_SIM_CLUSTER_H_
