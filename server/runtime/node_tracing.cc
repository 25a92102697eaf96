#include "server/runtime/node_tracing.h"

#include <utility>

namespace troupe {

absl::Status NodeTracing::Configure(const NodeConfig& config) {
  sample_ratio_ = ParseRatio(config.trace_sample_ratio).value_or(0);
  settings_ = {.endpoint = config.otlp_endpoint, .ca_file = config.otlp_ca, .headers_file = config.otlp_headers_file};
  absl::StatusOr<OtlpFiles> files = LoadOtlpFiles(settings_);
  if (!files.ok()) return files.status();
  files_ = *std::move(files);
  return absl::OkStatus();
}

void NodeTracing::Attach(Cluster& cluster) {
  cluster.tracer().SetSampleRatio(sample_ratio_);
  service_.emplace(cluster);
}

void NodeTracing::StartExport(Cluster& cluster) {
  if (settings_.endpoint.empty()) return;
  exporter_.emplace(settings_, std::move(files_), cluster.self(),
                    OtlpExporter::Host{cluster.tracer(), cluster.health(), stats_});
}

void NodeTracing::StopExport(Duration timeout) {
  if (exporter_.has_value()) exporter_->Stop(timeout);
}

}  // namespace troupe
