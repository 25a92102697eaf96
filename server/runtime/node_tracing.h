// What a node does with its spans: it serves them through TraceService, and exports them if it has a collector.
#ifndef TROUPE_SERVER_RUNTIME_NODE_TRACING_H_
#define TROUPE_SERVER_RUNTIME_NODE_TRACING_H_

#include <optional>

#include "absl/status/status.h"
#include "cluster/cluster.h"
#include "cluster/operators/trace_service.h"
#include "server/config/node_config.h"
#include "server/otlp/otlp_exporter.h"

namespace troupe {

// Call the functions in their order. The cluster must outlive this object.
class NodeTracing {
 public:
  // Fails if a file for the collector is unusable.
  absl::Status Configure(const NodeConfig& config);
  void Attach(Cluster& cluster);
  // Call this once the node is in its cluster, whose ID the spans carry.
  void StartExport(Cluster& cluster);
  void StopExport(Duration timeout);

  const OtlpStats& stats() const { return stats_; }
  const TraceService& service() const { return *service_; }

 private:
  double sample_ratio_ = 0;
  OtlpSettings settings_;
  OtlpFiles files_;
  OtlpStats stats_;
  std::optional<TraceService> service_;
  std::optional<OtlpExporter> exporter_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_NODE_TRACING_H_
