// Reloads a node's TLS files once a second, and keeps the node's warnings and problems about TLS up to date.
#ifndef TROUPE_SERVER_RUNTIME_TLS_MONITOR_H_
#define TROUPE_SERVER_RUNTIME_TLS_MONITOR_H_

#include <memory>
#include <optional>
#include <string>
#include <thread>

#include "actor/base/mutex.h"
#include "cluster/health/health.h"
#include "cluster/tls/tls_context.h"
#include "server/config/node_config.h"

namespace troupe {

// Thread-safe. It has its own thread, because reading the files may block and must work before the node has started.
class TlsMonitor {
 public:
  // `tls` is null if TLS is off.
  TlsMonitor(const NodeConfig& config, std::shared_ptr<TlsContext> tls);
  ~TlsMonitor();

  // Until this is called, findings only go to the log. `health` must outlive the monitor.
  void ReportTo(Health& health);

 private:
  void Run();
  void ReportFindings() TROUPE_REQUIRES(mutex_);

  const std::string node_;
  const std::optional<Problem> mode_warning_;
  const std::shared_ptr<TlsContext> tls_;
  Health log_only_;
  Mutex mutex_;
  Health* health_ TROUPE_GUARDED_BY(mutex_) = &log_only_;
  bool stopping_ TROUPE_GUARDED_BY(mutex_) = false;
  CondVar stop_requested_;
  std::thread thread_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_TLS_MONITOR_H_
