// Server processes on this machine, which a benchmark starts, freezes, kills and restarts.
#ifndef TROUPE_BENCH_HARNESS_CLUSTER_H_
#define TROUPE_BENCH_HARNESS_CLUSTER_H_

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "bench/harness/bench_run.h"
#include "bench/harness/node_process.h"
#include "clients/cpp/client_options.h"
#include "clients/cpp/placement_api.h"
#include "kvstore/keyspace/slots.h"
#include "troupe/cluster/v1/cluster.grpc.pb.h"

namespace troupe {

class DelayedLinks;

// The nodes of any system, numbered from 0. Everything that waits returns kCancelled once `stop` is set.
class ProcessCluster {
 public:
  // `stop` must outlive the cluster.
  explicit ProcessCluster(const std::atomic<bool>& stop) : stop_(stop) {}
  // Kills the nodes: their data are not kept, and a frozen or blocked one would delay a clean stop.
  ~ProcessCluster();

  // Starts a program that serves at `endpoint`, and does not wait until it does.
  absl::Status AddProgram(const std::vector<std::string>& arguments, const std::string& log, std::string endpoint = "");

  // Both return when the process has exited.
  void Kill(size_t node) { process(node).Kill(); }
  void Stop(size_t node) { nodes_[node].process.reset(); }
  // Stops the node first, if it runs.
  absl::Status Restart(size_t node);
  // Applies to all nodes.
  void SetFrozen(bool frozen);

  // Fails if a node has exited.
  absl::Status CheckRuns();
  // Repeats `probe` until it succeeds. Fails with its last error after `timeout`, and at once if a node exits.
  absl::Status Await(const std::string& what, absl::Duration timeout, absl::Duration interval,
                     const std::function<absl::Status()>& probe);

  size_t size() const { return nodes_.size(); }
  NodeProcess& process(size_t node) const { return *nodes_[node].process; }
  pid_t pid(size_t node) const { return process(node).pid(); }
  const std::string& endpoint(size_t node) const { return nodes_[node].endpoint; }
  std::vector<std::string> endpoints() const;

  // The sum and the maximum over all nodes of a function such as CpuSeconds.
  double Sum(double (*of)(pid_t)) const;
  double Max(double (*of)(pid_t)) const;

 protected:
  struct Node {
    std::string name;
    std::string endpoint;
    std::function<absl::StatusOr<std::unique_ptr<NodeProcess>>(const Node&)> start;
    std::unique_ptr<NodeProcess> process;  // null while it is stopped
  };

  const std::atomic<bool>& stop_;
  std::vector<Node> nodes_;
};

struct ClusterSetup {
  std::string program = "troupe-node";  // an absolute path, or a name in the directory of this program
  std::string name_prefix = "n";        // followed by 1, 2 and so on
  int shards = 0;                       // 0 for the default
  std::vector<std::string> flags;       // "{name}" stands for the node's name
  ClientOptions admin = {.ordered_endpoints = true};
  DelayedLinks* links = nullptr;  // if set, the nodes advertise its relays; it must outlive the cluster
  bool baseline = false;          // runs config.baseline_node, with a "b" before each name
};

// Starting or restarting one of these nodes returns when it serves.
class TroupeCluster : public ProcessCluster {
 public:
  static constexpr size_t kNodes = 3;

  // `directory` takes the data and logs, and must outlive the cluster.
  TroupeCluster(std::string directory, const std::atomic<bool>& stop, ClusterSetup setup = {})
      : ProcessCluster(stop), directory_(std::move(directory)), setup_(std::move(setup)) {}
  // The nodes are in the run's directory, and their program is its config.troupe_node instead of setup.program.
  explicit TroupeCluster(const BenchRun& run, ClusterSetup setup = {})
      : TroupeCluster(run.directory, run.stop, std::move(setup)) {
    setup_.program = setup_.baseline ? run.config.baseline_node : run.config.troupe_node;
    if (setup_.baseline) setup_.name_prefix.insert(0, "b");
    if (setup_.shards == 0) setup_.shards = run.config.shards;
  }

  absl::Status AddNodes(size_t count);
  // AddNodes, followed by AwaitHealth or AwaitBalance.
  absl::Status StartHealthy();
  absl::Status StartBalanced(size_t nodes = kNodes);
  // Returns once the others are balanced without the node. The nodes after it move up.
  absl::Status Decommission(size_t node);
  // Returns once the cluster map has that many shards. Leaders may still move. It passes their current number to
  // `on_poll` every 100 ms.
  absl::Status SplitTo(
      uint32_t shards, const std::function<void(uint32_t)>& on_poll = [](uint32_t) {});

  // Whether one node may fail, as the last node sees it.
  absl::Status CheckHealth();
  absl::Status AwaitHealth();
  // AwaitHealth, and then until every node leads a shard, as far as there are shards.
  absl::Status AwaitLeaders();
  // Returns once no replica or leader has to move. It calls `on_poll` every 50 ms.
  absl::Status AwaitBalance(const std::function<void()>& on_poll = [] {});

  const std::string& name(size_t node) const { return nodes_[node].name; }
  // The node that led the key's shard when AwaitLeaders returned.
  size_t LeaderOf(const std::string& key) const { return leader_of_slot_[SlotOf(key)]; }
  // As it was when AwaitBalance returned.
  const cluster::v1::Placement& placement() const { return placement_; }
  // When AwaitBalance found all replicas in place. Leaders may follow seconds later, whatever the amount of data.
  absl::Time replicas_placed() const { return replicas_placed_; }

 private:
  // Returns a default response if the node does not answer.
  template <typename Request, typename Response>
  Response Query(size_t node, grpc::Status (cluster::v1::ClusterService::Stub::*method)(grpc::ClientContext*,
                                                                                        const Request&, Response*));
  absl::Status FindLeaders();

  const std::string directory_;
  ClusterSetup setup_;
  int started_ = 0;
  std::map<std::string, std::unique_ptr<cluster::v1::ClusterService::Stub>> stubs_;  // by endpoint
  std::vector<size_t> leader_of_slot_ = std::vector<size_t>(kSlots);
  cluster::v1::Placement placement_;
  absl::Time replicas_placed_;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_HARNESS_CLUSTER_H_
