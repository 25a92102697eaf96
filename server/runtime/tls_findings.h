// The rules for what a node reports about its TLS setup. Pure functions; tls_monitor.h applies them.
#ifndef TROUPE_SERVER_RUNTIME_TLS_FINDINGS_H_
#define TROUPE_SERVER_RUNTIME_TLS_FINDINGS_H_

#include <string>
#include <vector>

#include "absl/time/time.h"
#include "cluster/health/health.h"
#include "cluster/tls/tls_context.h"
#include "kvstore/auth/policy_source.h"
#include "server/config/node_config.h"

namespace troupe {

struct TlsFinding {
  enum class Level { kFine, kWarning, kProblem };

  std::string subject;
  Level level = Level::kFine;
  // For kFine, the summary is what to log if the subject had a warning or a problem before.
  Problem text;
};

// Returns one finding each for the certificate, the CA and the reload. A certificate draws a warning in its last 30
// days or the last quarter of its lifetime, whichever is shorter, and is a problem once it has expired.
std::vector<TlsFinding> AssessTls(const TlsState& state, const std::string& node, absl::Time now);
// The same for a client port's own files. `port_flags` is as in TlsOptions.
std::vector<TlsFinding> AssessPortTls(const TlsState& state, const std::string& port_flags, const std::string& node,
                                      absl::Time now);

// Warns of open ports, and of each setting that could look like more protection than it is.
std::vector<TlsFinding> AssessExposure(const NodeConfig& config, bool etcd_auth_enabled);
// False until the node has loaded its users.
bool EtcdAuthEnabled(const PolicySource& policy);

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_TLS_FINDINGS_H_
