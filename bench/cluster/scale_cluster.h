// A cluster of node processes on this machine that the benchmark grows and shrinks.
#ifndef TROUPE_BENCH_CLUSTER_SCALE_CLUSTER_H_
#define TROUPE_BENCH_CLUSTER_SCALE_CLUSTER_H_

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "bench/harness/node_process.h"
#include "clients/cpp/client_options.h"
#include "clients/cpp/placement_api.h"

namespace troupe {

struct ClusterSetup {
  std::string name_prefix = "n";
  // More flags for the node with this name.
  std::function<std::vector<std::string>(const std::string& name)> flags = nullptr;
  ClientOptions admin = {.ordered_endpoints = true};
};

// Every change returns once the cluster is balanced again, or with kCancelled once `stop` is set.
class ScaleCluster {
 public:
  // `stop` must outlive the cluster.
  ScaleCluster(std::string directory, int shards, const std::atomic<bool>& stop, ClusterSetup setup = {})
      : directory_(std::move(directory)), shards_(shards), stop_(stop), setup_(std::move(setup)) {}

  // Starts the nodes n1, n2 and so on.
  absl::Status Start(int nodes = 3);
  // Starts the next node, and returns the number of shard replicas that began to move meanwhile.
  absl::StatusOr<int> AddNode();
  absl::Status Decommission(const std::string& name);

  int shards() const { return shards_; }
  std::vector<std::string> endpoints() const;
  std::vector<pid_t> pids() const;
  // Fails if a node has ended.
  absl::Status CheckRuns();
  // As it was after the last change.
  const cluster::v1::Placement& placement() const { return placement_; }
  // When the last change's replicas were all in place. Leaders may follow seconds later, whatever the amount of data.
  absl::Time replicas_placed() const { return replicas_placed_; }

  struct Memory {
    double first_mib = 0;
    double peak_mib = 0;
  };
  // Each node's resident memory, as sampled during the last change.
  const std::map<std::string, Memory>& memory() const { return memory_; }

 private:
  absl::Status StartNode();
  absl::Status AwaitBalance();
  void SampleMemory();

  const std::string directory_;
  const int shards_;
  const std::atomic<bool>& stop_;
  const ClusterSetup setup_;
  int started_ = 0;
  std::map<std::string, std::unique_ptr<NodeProcess>> nodes_;
  cluster::v1::Placement placement_;
  absl::Time replicas_placed_;
  std::map<std::string, Memory> memory_;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_CLUSTER_SCALE_CLUSTER_H_
