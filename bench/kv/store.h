// Clusters of Troupe and etcd behind one interface, for workloads that run the same code against them.
#ifndef TROUPE_BENCH_KV_STORE_H_
#define TROUPE_BENCH_KV_STORE_H_

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "bench/harness/bench_run.h"
#include "bench/harness/cluster.h"
#include "bench/kv/bench_keys.h"
#include "bench/kv/store_connection.h"

namespace troupe {

// Three nodes of Troupe or etcd.
class ComparedStore {
 public:
  static constexpr size_t kNodes = 3;

  virtual ~ComparedStore() = default;

  // What the names of its results begin with: "kv3", "baseline" or "etcd".
  virtual std::string name() const = 0;
  virtual ProcessCluster& nodes() = 0;
  // A closed loop, in the store's fastest way: in sessions for Troupe, and unary at each member in turn for etcd.
  virtual LoadResult Run(const CallPlan& calls, absl::Duration duration) = 0;

  // Thaws the nodes, awaits their health, runs `work`, and freezes them again. An error names the store.
  absl::Status Use(const std::function<absl::Status()>& work);
  // One caller reads random keys, each from its leader. It may do so while another thread is in Run.
  absl::StatusOr<LoadResult> GetFromLeaders(const BenchKeys& keys, absl::Duration duration,
                                            const std::atomic<bool>& stop);

  // Returns once one node may fail, and the leaders are known.
  virtual absl::Status AwaitHealth() = 0;
  // The node that led the key when AwaitHealth ran.
  virtual size_t LeaderOf(const std::string& key) = 0;
  virtual std::unique_ptr<StoreConnection> Connect(size_t node) = 0;
  virtual absl::Status Fill(const BenchKeys& keys) = 0;

 private:
  Random read_keys_{1};
};

using ComparedStores = std::vector<std::unique_ptr<ComparedStore>>;

// Uses one store after the other, `turns` times, until `work` fails.
absl::Status UseInTurns(const BenchRun& run, const ComparedStores& stores, size_t turns,
                        const std::function<absl::Status(ComparedStore&, size_t turn)>& work);

// Measures one run of STORE.WORKLOAD on each of StartStores' stores: in turns, but in step with a baseline.
absl::Status MeasureStores(const BenchRun& run, const ComparedStores& stores, const std::string& workload,
                           const CallPlan& calls);

// Starts empty clusters of Troupe, of config.baseline_node and of `etcd`, unless such a path is empty. They are left
// frozen. Clusters in the same directory need different name prefixes.
absl::StatusOr<ComparedStores> StartStores(const BenchRun& run, const std::string& etcd, ClusterSetup setup = {});

// Starts three members with no keys, and default settings except for a larger quota. The paths of their data and
// logs begin with `path_prefix`.
absl::StatusOr<std::unique_ptr<ComparedStore>> StartEtcd(const std::string& program, const std::string& path_prefix,
                                                         const std::atomic<bool>& stop);

// Starts three nodes with these flags, which get the same calls as etcd at their etcd endpoint. `with_login`
// enables authentication, which Connect does not support.
absl::StatusOr<std::unique_ptr<ComparedStore>> StartTroupeAsEtcd(const BenchRun& run, const std::string& name,
                                                                 std::vector<std::string> flags = {},
                                                                 bool with_login = false);

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_STORE_H_
