// A TroupeNode with the real world around it: threads, RocksDB, the gRPC port and the HTTP port. Node and NodeMain both
// take it through the same steps: the public functions from Open to StopActors, in their order.
#ifndef TROUPE_SERVER_RUNTIME_NODE_RUNTIME_H_
#define TROUPE_SERVER_RUNTIME_NODE_RUNTIME_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "actor/base/mutex.h"
#include "actor/executor/thread_executor.h"
#include "cluster/transport/tcp_transport.h"
#include "server/access/access_control.h"
#include "server/etcd/etcd_server.h"
#include "server/grpc/grpc_server.h"
#include "server/http/door.h"
#include "server/http/metrics_listener.h"
#include "server/node/node.h"
#include "server/runtime/backup_size_monitor.h"
#include "server/runtime/bootstrap.h"
#include "server/runtime/budgets.h"
#include "server/runtime/disk_monitor.h"
#include "server/runtime/limit_monitor.h"
#include "server/runtime/loopback_monitor.h"
#include "server/runtime/node_files.h"
#include "server/runtime/node_options.h"
#include "server/runtime/node_tls.h"
#include "server/runtime/node_tracing.h"
#include "server/runtime/pinning.h"
#include "server/runtime/resources.h"
#include "server/runtime/stop_progress.h"
#include "server/runtime/sync_monitor.h"
#include "server/runtime/tls_monitor.h"
#include "server/websocket/websocket_server.h"

namespace troupe {

class NodeRuntime {
 public:
  // `options.config` must have been checked. Only a process that is stopped by signals has a `stop_progress`.
  NodeRuntime(
      NodeOptions options, const App& app,
      std::function<StopProgress()> stop_progress = [] { return StopProgress::kRunning; })
      : options_(std::move(options)),
        stop_progress_(std::move(stop_progress)),
        thread_placement_(PlaceNodeThreads(ExecutorOptionsFor(app), options_.config)),
        executor_(ExecutorOptionsFor(app), thread_placement_.value_or(ThreadPlacement())) {}
  // Allowed after Open has failed or both steps of the stop have succeeded.
  ~NodeRuntime() = default;

  // Takes the ports and the data directory, and starts the node, which begins to contact its peers. With
  // bootstrap_expect, a new node first blocks until it is elected or finds a cluster.
  absl::Status Open(const ParsedConfig& parsed, const App& app);
  // Blocks until the node is in its cluster.
  absl::Status AwaitReady();
  absl::Status StartApp();
  absl::Status Serve();

  // The two steps of a graceful stop, which share config.stop_timeout and may follow any step after Open. The first
  // hands work over and finishes calls. The second ends the actors and their threads, and closes the data directory.
  // Both fail with kDeadlineExceeded, and the second with kDataLoss if the directory is incomplete.
  absl::Status StopServing(const char* cause = "stopping");
  absl::Status StopActors();

  // Whether the log's disk still has writes pending after a short wait. Call it between the two steps.
  bool DiskHangs() const;

  bool decommissioned() const;
  // Blocks until the node is decommissioned, and then calls StopServing and on_decommissioned. A later StopServing
  // returns the same result. EndWaitForDecommission, from another thread, makes it return without all that.
  void StopServingOnceDecommissioned();
  void EndWaitForDecommission();

  // These are valid once Open has succeeded.
  TroupeNode& node() { return *node_; }
  const NodeFiles& files() const { return files_; }
  bool first_join() const { return first_join_; }
  const std::string& address() const { return grpc_->address(); }
  std::string http_address() const { return http_ == nullptr ? "" : http_->address(); }
  std::string metrics_address() const { return metrics_ == nullptr ? "" : metrics_->address(); }
  std::string etcd_address() const { return etcd_ == nullptr ? "" : etcd_->address(); }
  const Resources& resources() const { return resources_; }
  Duration stop_timeout() const;

 private:
  ThreadExecutorOptions ExecutorOptionsFor(const App& app) const;
  absl::Status LoadTls();
  absl::Status Listen();
  absl::Status ListenForEtcd();
  absl::Status ListenForHttp();
  absl::Status OpenFiles();
  absl::StatusOr<bool> Elect(DataDir& directory);
  absl::Status CheckJoinTimeout(const absl::Status& waiting) const;
  void StartNode(const ParsedConfig& parsed, const App& app);
  // Runs once a second, on a thread that may block.
  DiskRoom RunMonitors();
  void CheckLoopback();
  void ReportNotReady(const std::string& reason);
  void OnDecommissioned();
  void LeaveIfDispensable(Duration timeout);
  void OnRejected(const absl::Status& reason);
  [[noreturn]] void OnDiskFailure(const absl::Status& reason) const;
  absl::Status rejection() const;

  const NodeOptions options_;
  const std::function<StopProgress()> stop_progress_;
  const Resources detected_ = DetectResources();
  const Resources resources_ = WithOverrides(detected_, options_.config);
  const ThreadCounts threads_ = ThreadCountsFor(resources_.processors);
  const MemoryBudgets budgets_ = MemoryBudgetsFor(resources_.memory_bytes);
  const absl::StatusOr<ThreadPlacement> thread_placement_;  // Open returns its error
  mutable Mutex mutex_;
  absl::Status rejection_ TROUPE_GUARDED_BY(mutex_);
  bool serving_ TROUPE_GUARDED_BY(mutex_) = false;
  bool decommissioned_ TROUPE_GUARDED_BY(mutex_) = false;
  bool wait_ended_ TROUPE_GUARDED_BY(mutex_) = false;
  std::optional<LimitMonitor> limit_monitor_ TROUPE_GUARDED_BY(mutex_);  // while the node serves
  BackupSizeMonitor backup_size_;
  SyncMonitor sync_;
  std::optional<LoopbackMonitor> loopback_monitor_;  // set once the node listens
  CondVar changed_;
  bool first_join_ = false;
  Instant waiting_since_;  // the election and the join each get join_timeout
  std::optional<absl::Status> stopped_serving_;
  Instant stop_began_;
  NodeFacts facts_;

  // Each uses those before it. The servers also use the node, but only until StopServing.
  NodeTls tls_;
  AccessControl access_{TlsModeOf(options_.config)};
  Bootstrap bootstrap_;
  TcpTransport transport_{threads_.transport_loops};
  std::unique_ptr<GrpcServer> grpc_;
  std::unique_ptr<WebSocketServer> websocket_;  // null until Serve
  std::unique_ptr<Door> http_;                  // null if HTTP is off
  std::unique_ptr<MetricsListener> metrics_;
  std::unique_ptr<etcd::EtcdServer> etcd_;  // null if etcd's API is off
  ThreadExecutor executor_;
  NodeFiles files_;
  std::unique_ptr<DiskMonitor> disk_monitor_;
  std::unique_ptr<TroupeNode> node_;
  NodeTracing tracing_;
  std::optional<ApiBackend> api_;
  std::unique_ptr<TlsMonitor> tls_monitor_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_NODE_RUNTIME_H_
