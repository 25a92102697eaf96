// Whole nodes in one thread, in virtual time, from one seed. The first that is started bootstraps the cluster; the
// others join it.
//
// Each is a TroupeNode, the same code that troupe-node runs, on a DeterministicExecutor, a SimDisk and a SimNetwork.
// Killing it destroys all that it has in memory, and a part of what its disk had not synced.
#ifndef TROUPE_SERVER_TESTING_SIM_MACHINES_H_
#define TROUPE_SERVER_TESTING_SIM_MACHINES_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "actor/executor/deterministic_executor.h"
#include "server/node/node.h"
#include "server/testing/sim_disk.h"
#include "server/testing/sim_network.h"

namespace troupe::sim {

class SimMachines {
 public:
  // The longest time that a start may take.
  static constexpr Duration kStartTimeout = absl::Minutes(1);

  explicit SimMachines(uint64_t seed);
  virtual ~SimMachines() { DestroyNodes(); }

  // Process-level verbs. Starting a node that runs, or killing one that does not, does nothing.
  virtual void Start(const std::string& name);
  void Kill(const std::string& name);
  // The node's next write to its logs fails, half of the time after it has reached the disk, and the node ends itself.
  void FailDisk(const std::string& name);
  bool up(const std::string& name) const;
  // Lets nothing pass between the node and any other, until Heal.
  void Isolate(const std::string& name);
  void Heal() { network_.Heal(); }
  // Sets the round trip between all nodes, which varies by up to a millisecond.
  void SetRoundTrip(Duration round_trip);
  // Adds this to the round trip between the node and the others.
  void SetDistance(const std::string& name, Duration added) { network_.model().distance[AddressOf(name)] = added / 2; }
  // Stops the node for a while, as SIGSTOP does.
  void Freeze(const std::string& name, Duration duration) {
    if (machines_.contains(name)) simulator_.Freeze(machines_[name].number, duration);
  }
  // Lets the node's time of day jump, if it is up.
  void SetWallTime(const std::string& name, absl::Time now) {
    if (up(name)) machines_[name].executor->SetWallTime(now);
  }

  // Makes the machine, whose node must be down, one with an empty disk, as --reinitialize does.
  void Replace(const std::string& name);
  // Kills the node and gives it an empty volume. The previous volume is kept, detached.
  void Wipe(const std::string& name);
  // Like Wipe, but the node then starts without --join, and so bootstraps another cluster.
  void WipeAndForgetJoin(const std::string& name);
  // Kills the node and swaps its volume with detached(name)[which].
  void Remount(const std::string& name, size_t which = 0);
  // Adds a snapshot of the node's volume to its detached ones, and returns its index. Remounting it is a rollback.
  size_t Snapshot(const std::string& name);
  // Makes `clone` a machine that is down, and has a snapshot of the node's volume. It runs under the node's name, at
  // its own address, and is told to join the other clones.
  void Clone(const std::string& name, const std::string& clone);
  std::vector<const MemoryDisk*> detached(const std::string& name) const;

  // Fewer than in production, since each costs ticks. It stays as it is from the first start on.
  ShardId shards = 8;
  // So little that logs are cut all the time, and replicas that come back late need a snapshot.
  size_t max_log_bytes = 4096;
  // The bytes per second at which a node sends snapshots.
  uint64_t snapshot_rate = 64 << 20;
  // The application of every node, if any. A test starts it with node(name)->app_host().Start().
  const App* app = nullptr;
  // The same for each node, read at each start.
  std::function<const App*(const std::string& name)> app_of = [this](const auto&) { return app; };
  StoreBudget budget;
  // Whether some nodes have disks that take ten times as long.
  bool slow_disks = false;
  // The node whose disk takes 40 times as long as those of the others. A disk in memory follows changes at once.
  std::string slowest_disk;
  // For the nodes that start from now on.
  DeterministicExecutorOptions executor_options;
  // By node: the mean time of a sync, in place of the above. A disk in memory follows changes at once.
  std::map<std::string, Duration> sync_times;
  // By node: the free space that it finds, once a second. Writes succeed regardless.
  std::map<std::string, DiskRoom> disk_rooms;
  // By node: the bytes of keys and values that its disk holds, in place of the above. Logs take no space. Here too,
  // writes succeed regardless.
  std::map<std::string, uint64_t> disk_capacities;
  DiskReserve disk_reserve = {.bytes = 32 << 10, .percent = 0};
  // A planted bug: nodes learn only whether their disks are full, and their SpaceAccount lets everything fit.
  bool hides_free_space = false;
  // The format of the first node's directory, and so the version of the cluster.
  uint32_t founding_format = kNewestClusterVersion;
  // By node: Env::gossiped_version, read at each start.
  std::map<std::string, uint32_t> gossiped_versions;
  // Whether the nodes follow the users and roles, as those with TLS do.
  bool tls = false;
  // The settings of each node, read at each start.
  std::function<PlacementSettings(const std::string& name)> placement = [](const auto&) { return PlacementSettings(); };
  // Whether a new node knows the addresses of all others, and not only that of the first.
  bool joins_any_node = false;

  // Makes the disk of each machine.
  std::function<std::unique_ptr<SimDisk>()> make_disk = NewMemoryDisk;
  // If it is set, it is called at each start before the node exists, and may rewrite the stores.
  std::function<void(const std::string& name, const Disk&)> on_open;
  // The format of the node's directory.
  uint32_t& format(const std::string& name) { return machines_.at(name).memory.format; }
  // What is on the machines' disks, which must be in memory.
  std::vector<const MemoryDisk*> disks() const;
  std::map<std::string, const MemoryDisk*> disks_by_node() const;
  // The stores of a node that is up, including what they have not written yet.
  const Disk& open_disk(const std::string& name) const { return *machines_.at(name).open_disk; }
  // Whether the node was decommissioned, and has stopped for that.
  bool left(const std::string& name) const { return machines_.contains(name) && machines_.at(name).left; }
  // The node's number in the simulator; 0 if it has never been started.
  uint32_t number(const std::string& name) const { return machines_.contains(name) ? machines_.at(name).number : 0; }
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

 protected:
  void DestroyNodes();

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
    std::optional<std::string> SavedLineage() const override { return lineage; }
    absl::Status SaveLineage(const std::string& saved) override {
      lineage = saved;
      return absl::OkStatus();
    }
    std::string lineage;
    std::string cluster_id;
    uint64_t generation = 0;
    std::vector<std::string> peers;
    uint32_t format = kOldestClusterVersion;
    Probation probation;
    bool without_join = false;
  };
  struct Volume {
    int serial = 0;  // part of the node's ID
    Memory memory;
    std::unique_ptr<SimDisk> disk;
  };
  struct Machine : Volume {
    uint32_t number = 0;
    uint64_t run = 0;
    std::string original;  // the node that it is a clone of, if any
    std::vector<Volume> detached;
    std::string refused;  // why the cluster refused the node, or its disk did
    bool left = false;
    int disks = 1;  // how many the machine has had
    // These are set while the node is up.
    std::unique_ptr<DeterministicExecutor> executor;
    std::unique_ptr<Transport> transport;
    std::optional<Disk> open_disk;
    std::vector<DiskRoom> rooms;  // as in AssessVolumes
    std::unique_ptr<TroupeNode> node;
    std::shared_ptr<bool> ready;  // whether its services may be called
  };

  static std::string AddressOf(const std::string& name) { return name + ":7101"; }
  Volume CopyOf(const std::string& name);
  DiskRoom LookAtDisk(const std::string& name);
  Duration SyncOf(const std::string& name) const;

  Simulator simulator_;
  SimNetwork network_;
  std::map<std::string, Machine> machines_;
};

}  // namespace troupe::sim

#endif  // TROUPE_SERVER_TESTING_SIM_MACHINES_H_
