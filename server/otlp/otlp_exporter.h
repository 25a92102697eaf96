// Sends a node's spans to an OpenTelemetry collector, in batches. The exporter has its own thread and no queue: it
// follows the tracer's bounded buffer, so a slow or dead collector costs spans, and never delays a request.
//
// Read next: collector_client.h, otlp_encoding.cc.
#ifndef TROUPE_SERVER_OTLP_OTLP_EXPORTER_H_
#define TROUPE_SERVER_OTLP_OTLP_EXPORTER_H_

#include <cstdint>
#include <memory>
#include <stop_token>
#include <thread>
#include <vector>

#include "actor/base/mutex.h"
#include "actor/base/random.h"
#include "actor/base/time.h"
#include "cluster/health/health.h"
#include "cluster/node_identity.h"
#include "cluster/tracing/tracer.h"
#include "server/otlp/otlp_files.h"
#include "server/otlp/otlp_stats.h"

namespace troupe {

class CollectorClient;
class ExportWarning;

class OtlpExporter {
 public:
  // All of these must outlive the exporter.
  struct Host {
    const Tracer& tracer;
    Health& health;
    OtlpStats& stats;
  };

  OtlpExporter(const OtlpSettings& settings, OtlpFiles files, NodeIdentity node, Host host);
  ~OtlpExporter();
  OtlpExporter(const OtlpExporter&) = delete;
  OtlpExporter& operator=(const OtlpExporter&) = delete;

  // Exports the pending spans, until the first failure or for at most `timeout`, and ends the thread.
  void Stop(Duration timeout);

 private:
  void Run();
  // Returns false if it has failed while the exporter stops.
  bool Deliver(const std::vector<SpanRecord>& spans);
  // Moves the cursor forward, past spans that the tracer no longer has.
  void SkipTo(uint64_t first);
  void ReloadFiles();
  // Returns at once while the exporter stops, and says whether it does.
  bool PauseUnlessStopping(Duration time);

  const NodeIdentity node_;
  const Host host_;

  // Only the thread uses these.
  const std::unique_ptr<CollectorClient> collector_;
  const std::unique_ptr<ExportWarning> warning_;
  Random jitter_;
  uint64_t cursor_ = 0;  // the number of the next span to read

  Mutex mutex_;
  CondVar changed_;
  bool stopping_ TROUPE_GUARDED_BY(mutex_) = false;
  bool finished_ TROUPE_GUARDED_BY(mutex_) = false;
  std::stop_source abort_;
  std::thread thread_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_OTLP_OTLP_EXPORTER_H_
