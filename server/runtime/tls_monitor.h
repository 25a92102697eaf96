// Reloads a node's TLS files once a second, and keeps the node's warnings and problems about TLS and open ports up to
// date.
#ifndef TROUPE_SERVER_RUNTIME_TLS_MONITOR_H_
#define TROUPE_SERVER_RUNTIME_TLS_MONITOR_H_

#include <memory>
#include <thread>
#include <vector>

#include "actor/base/mutex.h"
#include "cluster/health/health.h"
#include "cluster/tls/tls_context.h"
#include "kvstore/auth/policy_source.h"
#include "server/config/node_config.h"
#include "server/runtime/tls_findings.h"

namespace troupe {

// Thread-safe. It has its own thread, because reading the files may block and must work before the node has started.
class TlsMonitor {
 public:
  TlsMonitor(NodeConfig config, std::vector<std::shared_ptr<TlsContext>> contexts);
  ~TlsMonitor();

  // Until this is called, findings only go to the log. Both arguments must outlive the monitor.
  void ReportTo(Health& health, const PolicySource& policy);

 private:
  void Run();
  void ReportFindings() TROUPE_REQUIRES(mutex_);
  void Report(const std::vector<TlsFinding>& findings) TROUPE_REQUIRES(mutex_);

  const NodeConfig config_;
  const std::vector<std::shared_ptr<TlsContext>> contexts_;
  Health log_only_;
  Mutex mutex_;
  Health* health_ TROUPE_GUARDED_BY(mutex_) = &log_only_;
  const PolicySource* policy_ TROUPE_GUARDED_BY(mutex_) = nullptr;
  bool stopping_ TROUPE_GUARDED_BY(mutex_) = false;
  CondVar stop_requested_;
  std::thread thread_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_TLS_MONITOR_H_
