// Clusters of Troupe and of etcd behind one interface, for workloads that run the same code against both.
#ifndef TROUPE_BENCH_HARNESS_COMPARED_CLUSTER_H_
#define TROUPE_BENCH_HARNESS_COMPARED_CLUSTER_H_

#include <sys/types.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "bench/harness/bench_keys.h"
#include "bench/harness/load_result.h"
#include "bench/harness/node_process.h"
#include "bench/kv/store_connection.h"

namespace troupe {

// Three nodes, which are frozen except during Use.
class ComparedCluster {
 public:
  static constexpr size_t kNodes = 3;

  virtual ~ComparedCluster() = default;

  // Thaws the nodes, awaits their health, runs `work`, and freezes them again. An error names the store.
  absl::Status Use(const std::function<absl::Status()>& work);

  // What the names of its results begin with: "kv3" or "etcd".
  virtual std::string name() const = 0;
  virtual pid_t pid(size_t node) const = 0;
  double ResidentMib(size_t node) const;

  // Returns once one node may fail, and the leaders are known.
  virtual absl::Status AwaitHealth() = 0;
  // The node that led the key when AwaitHealth ran.
  virtual size_t LeaderOf(const std::string& key) = 0;
  virtual std::unique_ptr<StoreConnection> Connect(size_t node) const = 0;

  virtual absl::Status Fill(const BenchKeys& keys) = 0;
  // Sets kPlainKeys in a closed loop, in the store's fastest way: in sessions for Troupe, and unary for etcd.
  virtual LoadResult RunSets(int callers, absl::Duration duration) = 0;

  // Both return when the process has exited.
  virtual void Kill(size_t node) = 0;
  virtual void Stop(size_t node) = 0;
  // May return before the node serves.
  virtual absl::Status Restart(size_t node) = 0;

  virtual void SetFrozen(bool frozen) = 0;
};

// Starts clusters in temporary directories, and owns both.
class ClusterLauncher {
 public:
  // `etcd` is the path of its server, or empty to go without. `stop` must outlive the launcher.
  ClusterLauncher(std::string etcd, const std::atomic<bool>& stop) : etcd_(std::move(etcd)), stop_(stop) {}

  // Starts an empty cluster of each store. Troupe's comes first, and its nodes get `node_flags`.
  absl::StatusOr<std::vector<ComparedCluster*>> StartEach(const std::vector<std::string>& node_flags = {});
  // As for ScratchDirectory.
  void KeepLogsOnFailure(const absl::Status& outcome, uint64_t failed_calls);

 private:
  template <typename Store, typename Setting>
  absl::Status Start(const Setting& setting, std::vector<ComparedCluster*>& started);

  const std::string etcd_;
  const std::atomic<bool>& stop_;
  std::vector<std::unique_ptr<ScratchDirectory>> directories_;
  std::vector<std::unique_ptr<ComparedCluster>> clusters_;  // destroyed before their directories
};

}  // namespace troupe

#endif  // TROUPE_BENCH_HARNESS_COMPARED_CLUSTER_H_
