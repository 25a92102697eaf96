// Three nodes on this machine, which the benchmark kills, freezes and restarts.
#ifndef TROUPE_BENCH_HARNESS_THREE_NODES_H_
#define TROUPE_BENCH_HARNESS_THREE_NODES_H_

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "bench/kv/load_generator.h"
#include "bench/harness/node_process.h"

namespace troupe {

class ThreeNodes {
 public:
  static constexpr size_t kNodes = 3;

  // `program` stands beside this one. Their data go to `directory`. Both must outlive the nodes, and so must `stop`.
  ThreeNodes(std::string program, std::string directory, const std::atomic<bool>& stop)
      : program_(std::move(program)), directory_(std::move(directory)), stop_(stop) {}

  // Returns once one node may fail. `seconds` says how long that took from the start of the third node on.
  absl::Status Start(double* seconds, int shards = 0, const std::vector<std::string>& flags = {});
  // The same, and then AwaitBalance.
  absl::Status StartBalanced(const std::vector<std::string>& flags = {});
  absl::Status AwaitHealth();
  // Returns once every node leads a shard.
  absl::Status AwaitLeaders();
  // Returns once no replica or leader has to move.
  absl::Status AwaitBalance();

  void Kill(size_t node) { nodes_[node]->Kill(); }
  // Asks the node to stop, and waits until it has.
  void Stop(size_t node) { nodes_[node].reset(); }
  absl::Status Restart(size_t node);
  void SetFrozen(size_t node, bool frozen) { nodes_[node]->SetFrozen(frozen); }
  // Both skip a node that is stopped.
  void SetAllFrozen(bool frozen);
  void KillAll();

  NodeProcess& process(size_t node) { return *nodes_[node]; }
  const std::string& name(size_t node) const { return settings_[node].name; }
  pid_t pid(size_t node) const { return nodes_[node]->pid(); }
  const std::vector<std::string>& endpoints() const { return endpoints_; }
  std::vector<std::string> http_addresses() const;
  // Unary calls, and the cluster's view of itself.
  LoadGenerator& load() { return *load_; }

 private:
  absl::Status Await(const std::string& what, const std::function<bool()>& condition);

  const std::string program_, directory_;
  const std::atomic<bool>& stop_;
  std::vector<std::unique_ptr<NodeProcess>> nodes_;
  std::vector<NodeSettings> settings_;
  std::vector<std::string> endpoints_;
  std::unique_ptr<LoadGenerator> load_;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_HARNESS_THREE_NODES_H_
